//! A TaskManager whose JobManagers are other processes. It finds the leader, registers, serves, and looks for the next
//! leader when the connection is lost.
//!
//! Invariants:
//! - A new leader may adopt running tasks: they outlive the connection to the leader that deployed them, for a limited
//!   time.
//! - For a leader, a closed connection means a dead TaskManager. If the TaskManager finds the same leader again, it
//!   stops all tasks and registers anew under a new id.
//! - Only connectors that call the leader wait for one. While there is no leader, [`PresenceTracker`] records the tasks' messages, which are
//!   then dropped. The next leader gets a summary.

use std::collections::VecDeque;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::Delivery;
use millrace_connector_api::Leader;
use millrace_network::control::{ComponentClient, ControlEvent};
use millrace_protocol::{CallError, LeaderAnswer, LeaderRequest, ToJobManager, ToTaskManager};
use millrace_sandbox::Sandbox;
use millrace_task_core::PresenceTracker;
use millrace_types::{Digest, Failure, FailureKind, LeaderEpoch, TaskManagerId, TenantId};
use tokio::sync::mpsc;

use crate::components::ComponentSource;
use crate::drain::{DrainSwitch, StopRequest};
use crate::error::TaskManagerError;
use crate::handle::{Inbound, TaskManagerHandle};
use crate::leaders::{Connection, Leaders, OUTBOUND_MAX};
use crate::options::{RemoteOptions, TaskManagerOptions};
use crate::service::TaskManager;

/// Maximum size of a component, in bytes. The JobManagers' limit for bundles is lower.
const COMPONENT_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// Maximum wait between rounds in which no leader was found.
const RETRY_MAX: Duration = Duration::from_secs(2);

/// Maximum wait between rounds while tasks are running without a leader.
const RETRY_ORPHANED_MAX: Duration = Duration::from_millis(100);

/// Called with the handle and the leader's address each time the TaskManager registers under a new id.
pub type OnRegistered = Box<dyn Fn(&TaskManagerHandle, &str) + Send + Sync>;

/// Serves the JobManagers until `stop` completes, and then drains if it says so. The TaskManager registers under ids that
/// begin with `options.id`.
///
/// # Errors
/// If no leader accepts this TaskManager within the registration timeout, or it cannot be started.
pub async fn serve(
    options: TaskManagerOptions,
    remote: RemoteOptions,
    sandbox: Sandbox,
    stop: impl Future<Output = StopRequest> + Send,
    on_registered: OnRegistered,
) -> Result<(), TaskManagerError> {
    let mut stop = std::pin::pin!(async {
        if stop.await == StopRequest::Drain && !remote.drain.timeout.is_zero() {
            options.drain.drain_to_exit(remote.drain).await;
        }
    });
    let mut leaders = Leaders::new(&remote);
    loop {
        let id = TaskManagerId(format!("{}-{:08x}", options.id, rand::random::<u32>()));
        let connection = tokio::select! {
            () = &mut stop => return Ok(()),
            found = leaders.find(&id, LeaderEpoch(0), remote.registration_timeout, RETRY_MAX) => found?,
        };
        let components = Arc::new(RemoteLeader::new(connection.client.components()));
        let (outbound, from_tasks) = mpsc::channel(OUTBOUND_MAX);
        let policy = options.policy.clone().with_leader(components.clone());
        let life = TaskManagerOptions { id, policy, ..options.clone() };
        let handle = TaskManager::start(life, sandbox.clone(), components.clone(), outbound)?;
        tracing::info!(id = %handle.id(), jobmanager = %connection.jobmanager, "connected to the JobManager");
        on_registered(&handle, &connection.jobmanager);
        let tracker = PresenceTracker::new(|sink| {
            millrace_connector_registry::sink(sink).is_ok_and(|sink| sink.properties().delivery == Delivery::ToClient)
        });
        let drain = options.drain.clone();
        let mut life = Life { handle, components, from_tasks, tracker, drain, newest: LeaderEpoch(0) };
        let ended = tokio::select! {
            () = &mut stop => None,
            error = life.live(connection, &mut leaders, remote.orphan_timeout) => Some(error),
        };
        life.end().await;
        match ended {
            None => return Ok(()),
            Some(error) => tracing::warn!(%error, "this TaskManager's registration has ended; stopping its tasks"),
        }
    }
}

/// A TaskManager under one id, which serves one leader after another.
struct Life {
    handle: TaskManagerHandle,
    components: Arc<RemoteLeader>,
    from_tasks: mpsc::Receiver<ToJobManager>,
    tracker: PresenceTracker,
    drain: DrainSwitch,
    /// Epoch of the newest leader that it was connected to.
    newest: LeaderEpoch,
}

impl Life {
    /// Serves leaders until this id can no longer be used. Returns the reason.
    async fn live(&mut self, first: Connection, leaders: &mut Leaders, orphan_timeout: Duration) -> String {
        let mut connection = first;
        loop {
            let epoch = connection.client.epoch();
            if epoch <= self.newest {
                return format!("the leader of epoch {} has already declared it lost", epoch.0);
            }
            self.newest = epoch;
            self.components.follow(connection.client.components());
            self.handle.resend_logs();
            self.drain.set_has_leader(true);
            let lost = self.exchange_messages(&mut connection, leaders).await;
            self.drain.set_has_leader(false);
            drop(connection);
            if self.handle.has_stopped() {
                return lost;
            }
            tracing::warn!(reason = %lost, "the leading JobManager is lost; tasks continue and wait for the next one");
            connection = match self.next_leader(leaders, orphan_timeout).await {
                Ok(connection) => connection,
                Err(error) => return format!("no leader was found within {} s: {error}", orphan_timeout.as_secs()),
            };
            tracing::info!(jobmanager = %connection.jobmanager, epoch = connection.client.epoch().0, "another leader");
        }
    }

    /// Looks for the next leader, and meanwhile records the messages of tasks.
    async fn next_leader(
        &mut self,
        leaders: &mut Leaders,
        orphan_timeout: Duration,
    ) -> Result<Connection, TaskManagerError> {
        let id = self.handle.id().clone();
        let mut finding = std::pin::pin!(leaders.find(&id, self.newest, orphan_timeout, RETRY_ORPHANED_MAX));
        loop {
            tokio::select! {
                found = &mut finding => return found,
                message = self.from_tasks.recv() => match message {
                    Some(message) => self.tracker.record_sent(&message),
                    None => return Err(TaskManagerError::Stopped),
                },
            }
        }
    }

    /// Introduces the TaskManager, then forwards messages in both directions until the connection ends. Neither
    /// direction waits for the other.
    async fn exchange_messages(&mut self, connection: &mut Connection, leaders: &mut Leaders) -> String {
        let mut outgoing = VecDeque::from(self.tracker.introduction());
        let mut incoming: Option<ToTaskManager> = None;
        loop {
            tokio::select! {
                event = connection.client.recv(), if incoming.is_none() => match event {
                    Ok(ControlEvent::Message(message)) => {
                        self.tracker.record_received(&message);
                        incoming = Some(*message);
                    }
                    Ok(ControlEvent::JobManagers(addresses)) => leaders.learn(addresses),
                    Ok(ControlEvent::FetchLog { request, log }) => {
                        let handle = self.handle.clone();
                        let answers = connection.client.log_answers();
                        tokio::spawn(async move {
                            let text = handle.log(log).await;
                            answers.answer(request, text.map_err(|error| error.to_string())).await;
                        });
                    }
                    Ok(ControlEvent::Ask { request, question }) => {
                        let handle = self.handle.clone();
                        let answers = connection.client.log_answers();
                        tokio::spawn(async move {
                            let answer = handle.ask(*question).await;
                            answers.answer_question(request, answer).await;
                        });
                    }
                    Err(error) => return error.to_string(),
                },
                permit = self.handle.reserve(), if incoming.is_some() => match (permit, incoming.take()) {
                    (Ok(permit), Some(message)) => permit.send(Inbound::Message(message)),
                    _ => return TaskManagerError::Stopped.to_string(),
                },
                message = self.from_tasks.recv(), if outgoing.is_empty() => match message {
                    Some(message) => {
                        self.tracker.record_sent(&message);
                        outgoing.push_back(message);
                    }
                    None => return TaskManagerError::Stopped.to_string(),
                },
                permit = connection.to_leader.reserve(), if !outgoing.is_empty() => match (permit, outgoing.pop_front()) {
                    (Ok(permit), Some(message)) => permit.send(message),
                    _ => return "its stream of messages has ended".to_owned(),
                },
            }
        }
    }

    /// Stops all tasks. Their messages are discarded.
    async fn end(self) {
        let Self { handle, mut from_tasks, .. } = self;
        // Never completes: tasks that do not end in time are left behind, and may still send messages.
        let ignoring = async {
            while from_tasks.recv().await.is_some() {}
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = handle.shutdown() => {}
            () = ignoring => {}
        }
    }
}

/// Fetches components from the current leader, and sends it the calls of connectors.
struct RemoteLeader(RwLock<ComponentClient>);

impl RemoteLeader {
    fn new(client: ComponentClient) -> Self {
        Self(RwLock::new(client))
    }

    /// Switches to another leader.
    fn follow(&self, client: ComponentClient) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = client;
    }
}

#[async_trait]
impl ComponentSource for RemoteLeader {
    async fn fetch(&self, tenant: &TenantId, digest: &Digest) -> Result<Bytes, Failure> {
        let client = self.0.read().unwrap_or_else(PoisonError::into_inner).clone();
        let fetched = client.fetch(tenant, digest, COMPONENT_BYTES_MAX).await;
        fetched.map_err(|reason| {
            let message = format!("the component {digest} cannot be fetched from the JobManager: {reason}");
            Failure::new(FailureKind::TaskManagerLost, message)
        })
    }
}

#[async_trait]
impl Leader for RemoteLeader {
    async fn call(&self, request: LeaderRequest) -> Result<LeaderAnswer, CallError> {
        let client = self.0.read().unwrap_or_else(PoisonError::into_inner).clone();
        client.call(request).await
    }
}
