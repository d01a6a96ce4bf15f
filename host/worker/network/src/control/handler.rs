//! The options and the handlers of the server for TaskManagers.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use millrace_protocol::{CallError, LeaderAnswer, LeaderRequest, ToJobManager};
use millrace_tls::PeerTls;
use millrace_types::{Digest, Failure, LeaderEpoch, ProtocolVersion, TaskManagerId, TenantId};
use tonic::codegen::http;

use crate::control::link::TaskManagerLink;

/// Maximum number of concurrent connections, including those that have not registered yet.
const CONNECTIONS_MAX: usize = 2_048;

#[derive(Debug, Clone)]
pub struct ControlServerOptions {
    /// The address to listen on; port 0 selects a free one.
    pub listen: SocketAddr,
    /// Interval between the JobManager's heartbeats to a TaskManager.
    pub heartbeat_interval: Duration,
    /// A TaskManager's connection is closed after this long without a message.
    pub heartbeat_timeout: Duration,
    /// TLS settings for connections from TaskManagers and other members.
    pub tls: PeerTls,
}

/// Finds the leader that currently accepts TaskManagers.
pub trait ControlHandler: Send + Sync + 'static {
    /// Returns the leader's handler if this process is the leader. Otherwise the error holds the leader's address for
    /// TaskManagers, if known.
    ///
    /// A session never changes its leader: the same handler gets all messages of the session.
    fn leader(&self) -> Result<Arc<dyn LeaderHandler>, Option<String>>;
}

/// Handles the messages of TaskManagers for a leader.
#[async_trait]
pub trait LeaderHandler: Send + Sync + 'static {
    fn epoch(&self) -> LeaderEpoch;

    /// Returns the version that the cluster speaks.
    fn version(&self) -> ProtocolVersion;

    /// Returns the `HOST:PORT` at which each JobManager of the group accepts TaskManagers, including the leader.
    fn job_managers(&self) -> Vec<String>;

    /// Registers a connected TaskManager. On an error, the server refuses the TaskManager and sends it the error text.
    /// The handler must refuse a second connection with the same id.
    fn connected(&self, id: &TaskManagerId, link: TaskManagerLink) -> Result<(), String>;

    /// Handles a message from a connected TaskManager. Its next message waits until this call returns.
    async fn received(&self, id: &TaskManagerId, message: ToJobManager);

    /// Called when the connection of a TaskManager has ended.
    async fn disconnected(&self, id: &TaskManagerId, reason: &str);

    /// Called instead of [`Self::disconnected`] if the leader itself has sent no heartbeats for too long. The TaskManager is
    /// probably well, and keeps its tasks while it looks for a leader with a newer epoch.
    async fn stalled(&self);

    /// Returns the bytes of a component.
    async fn component(&self, tenant: &TenantId, digest: &Digest) -> Result<Bytes, Failure>;

    /// Answers a call of a connector.
    async fn call(&self, request: LeaderRequest) -> Result<LeaderAnswer, CallError>;
}

/// A server's counts of open connections and of refusals.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ControlServerStats {
    /// Open streams of messages.
    pub connections: usize,
    /// Connections and messages that were refused, by reason.
    pub refused: BTreeMap<&'static str, u64>,
}

/// Serves an additional gRPC method, unknown to the control protocol, on the same address.
#[derive(Clone)]
pub struct Mounted {
    /// The path, as `/package.Service/Method`.
    pub path: &'static str,
    pub answer: Arc<dyn Fn(HttpRequest) -> BoxFuture<'static, HttpResponse> + Send + Sync>,
}

/// A raw request, before decoding.
pub type HttpRequest = http::Request<tonic::body::Body>;

/// A raw response, after encoding.
pub type HttpResponse = http::Response<tonic::body::Body>;

/// The state that the server and its sessions share.
pub(crate) struct Shared {
    pub handler: Arc<dyn ControlHandler>,
    pub mounted: Option<Mounted>,
    pub options: ControlServerOptions,
    connections: AtomicUsize,
    refused: Mutex<BTreeMap<&'static str, u64>>,
}

impl Shared {
    pub(crate) fn new(
        handler: Arc<dyn ControlHandler>,
        mounted: Option<Mounted>,
        options: ControlServerOptions,
    ) -> Self {
        Self { handler, mounted, options, connections: AtomicUsize::new(0), refused: Mutex::default() }
    }

    pub(crate) fn stats(&self) -> ControlServerStats {
        let refused = self.refused.lock().unwrap_or_else(PoisonError::into_inner).clone();
        ControlServerStats { connections: self.connections.load(Ordering::Acquire), refused }
    }

    pub(crate) fn refuse(&self, reason: &'static str) {
        *self.refused.lock().unwrap_or_else(PoisonError::into_inner).entry(reason).or_default() += 1;
    }

    /// Counts a connection while the guard exists; `None` if there are too many.
    pub(crate) fn admit(self: &Arc<Self>) -> Option<Admission> {
        let admission = Admission(Arc::clone(self));
        let present = self.connections.fetch_add(1, Ordering::AcqRel);
        (present < CONNECTIONS_MAX).then_some(admission)
    }
}

pub(crate) struct Admission(Arc<Shared>);

impl Drop for Admission {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::AcqRel);
    }
}
