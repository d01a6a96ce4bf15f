//! The JobManager of one process: a member of a group with one leader.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use millrace_connector_api::Leader;
use millrace_metadata::{MetadataHandle, PEER_PATH, PeerEndpoint};
use millrace_network::control::{ControlServer, ControlServerOptions, Mounted};
use millrace_protocol::{CallError, LeaderAnswer, LeaderRequest, ToJobManager};
use millrace_sandbox::{MemoryBudget, Sandbox};
use millrace_storage::BlobStore;
use millrace_types::Quota;
use millrace_types::TaskManagerId;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use crate::error::DispatcherError;
use crate::leadership::control_server::ControlServerSlot;
use crate::leadership::group::Group;
use crate::leadership::lead::{Lead, Member};
use crate::leadership::leading;
use crate::leadership::own_storage::OwnStorage;
use crate::options::JobManagerOptions;
use crate::resources::gateway::TaskManagerGateway;
use crate::resources::router;
use crate::resources::task_managers::ControlEndpoint;
use crate::services::Services;

/// Maximum number of messages from this process's own TaskManager that wait to be routed.
const INBOX_MAX: usize = 4_096;

/// A running JobManager. Dropping it ends its leadership.
pub struct JobManager {
    member: Arc<Member>,
    leading: JoinHandle<()>,
}

impl Drop for JobManager {
    fn drop(&mut self) {
        self.close();
        // The task owns the runtime of the tenure.
        self.leading.abort();
    }
}

impl JobManager {
    /// Starts a JobManager. Whenever the metadata group elects it, the JobManager begins a new leader epoch, cleans up
    /// after earlier leaders, and resumes the unfinished jobs.
    ///
    /// Must be called within a Tokio runtime.
    pub fn start(options: JobManagerOptions, metadata: MetadataHandle, blobs: BlobStore, sandbox: Sandbox) -> Self {
        let tenants = metadata.clone();
        sandbox.memory_budget().use_quotas(move |tenant| tenants.state().quota(tenant, Quota::Memory));

        let member = Arc::new(Member {
            storage: OwnStorage::new(&options, metadata.clone(), blobs.clone()),
            options: Arc::new(options),
            metadata,
            blobs,
            sandbox,
            lead: watch::Sender::new(Lead::Nowhere),
            control_server: ControlServerSlot::default(),
            outdated: Arc::default(),
            stalled_epoch: watch::Sender::new(None),
            local: watch::Sender::new(None),
        });
        let this = member.clone();
        let leading = tokio::spawn(async move {
            tokio::select! {
                () = leading::run(this.clone()) => {}
                () = this.storage.watch() => {}
                () = crate::housekeeping::forget_code(&this.metadata, &this.sandbox) => {}
            }
        });
        Self { member, leading }
    }

    /// Returns a channel with the current leader. It is updated once this process has handled a change of leader.
    pub fn lead(&self) -> watch::Receiver<Lead> {
        self.member.lead.subscribe()
    }

    /// Returns the budget for the memory that this process spends on requests.
    pub fn memory_budget(&self) -> MemoryBudget {
        self.member.sandbox.memory_budget().clone()
    }

    /// Returns the group that this JobManager is a member of.
    pub fn group(&self) -> Group {
        Group::new(self.member.metadata.clone(), self.member.control_server.clone(), self.member.storage.clone())
    }

    /// Waits until this process leads, and returns its services.
    ///
    /// # Errors
    /// If the metadata store was closed.
    pub async fn leads(&self) -> Result<Arc<Services>, DispatcherError> {
        let mut lead = self.lead();
        let here = lead.wait_for(|lead| matches!(lead, Lead::Here(_))).await;
        match here.as_deref() {
            Ok(Lead::Here(services)) => Ok(services.clone()),
            _ => Err(DispatcherError::Unavailable("the JobManager has stopped".to_owned())),
        }
    }

    /// Makes this process's own TaskManager reachable. The TaskManager registers by itself, and only with the leader in
    /// this process.
    pub fn connect(&self, id: TaskManagerId, gateway: Arc<dyn TaskManagerGateway>) {
        self.member.local.send_modify(|local| {
            *local = Some((id.clone(), gateway.clone()));
            // Done before the waiting tasks are notified, so that they find the gateway.
            if let Lead::Here(services) = &*self.member.lead.borrow() {
                services.jobs.gateways.insert(id, gateway);
            }
        });
    }

    /// Returns the channel for messages from this process's own TaskManager. Messages wait until this process leads.
    /// They also wait for [`Self::connect`], since the JobManager answers them with requests to the TaskManager.
    pub fn inbox(&self) -> mpsc::Sender<ToJobManager> {
        let (inbox, mut messages) = mpsc::channel(INBOX_MAX);
        let mut lead = self.lead();
        let mut local = self.member.local.subscribe();
        tokio::spawn(async move {
            if local.wait_for(Option::is_some).await.is_err() {
                return;
            }
            while let Some(message) = messages.recv().await {
                let services = match lead.wait_for(|lead| matches!(lead, Lead::Here(_))).await.as_deref() {
                    Ok(Lead::Here(services)) => services.jobs.clone(),
                    _ => return,
                };
                let monitoring = &services.monitoring;
                router::route(message, &services.resources, &services.registry, &monitoring.meters, &monitoring.logs)
                    .await;
            }
        });
        inbox
    }

    /// Returns the leader for the connectors of this process's own TaskManager.
    pub fn leader(&self) -> Arc<dyn Leader> {
        Arc::new(LocalLeader(self.lead()))
    }

    /// Listens for TaskManagers of other processes and for other members until [`Self::close`], and returns the
    /// address. TaskManagers receive a heartbeat every `heartbeat_interval`.
    ///
    /// # Errors
    /// If the address cannot be listened on.
    pub fn listen(
        &self,
        address: SocketAddr,
        heartbeat_interval: Duration,
        peers: PeerEndpoint,
    ) -> Result<SocketAddr, DispatcherError> {
        let heartbeat_timeout = Duration::from_millis(self.member.options.resources.heartbeat_timeout_ms);
        let tls = self.member.options.tls.clone();
        let options = ControlServerOptions { listen: address, heartbeat_interval, heartbeat_timeout, tls };
        let answer = move |request| -> futures::future::BoxFuture<'static, _> {
            let peers = peers.clone();
            Box::pin(async move { peers.answer(request).await })
        };
        let mounted = Mounted { path: PEER_PATH, answer: Arc::new(answer) };
        let endpoint = ControlEndpoint { lead: self.lead(), stalled_epoch: self.member.stalled_epoch.clone() };
        let server = ControlServer::bind(options, Arc::new(endpoint), Some(mounted));
        let server = server.map_err(|error| DispatcherError::Unavailable(error.to_string()))?;
        let address = server.address();
        self.member.control_server.open(server);
        Ok(address)
    }

    /// Closes the connections to TaskManagers of other processes and to other members.
    pub fn close(&self) {
        self.member.control_server.close();
    }
}

struct LocalLeader(watch::Receiver<Lead>);

#[async_trait]
impl Leader for LocalLeader {
    async fn call(&self, request: LeaderRequest) -> Result<LeaderAnswer, CallError> {
        let lead = self.0.borrow().clone();
        match lead {
            Lead::Here(services) => services.jobs.calls.call(request).await,
            Lead::Elsewhere { .. } | Lead::Nowhere => {
                Err(CallError::Unavailable("this process is not the leader".to_owned()))
            }
        }
    }
}
