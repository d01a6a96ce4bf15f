//! Connects TaskManagers in other processes to this JobManager.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::Leader;
use millrace_network::control::{ControlHandler, LeaderHandler, TaskManagerLink};
use millrace_protocol::{
    Answer, CallError, LeaderAnswer, LeaderRequest, LogRequest, Question, ToJobManager, ToTaskManager,
};
use millrace_resource_core::Input as ResourceInput;
use millrace_types::{Digest, Failure, LeaderEpoch, ProtocolVersion, TaskManagerId, TenantId, VersionRange};
use tokio::runtime::Handle;
use tokio::sync::watch;

use crate::job::registry::JobRegistry;
use crate::leadership::lead::Lead;
use crate::leadership::own_storage::OwnStorage;
use crate::monitoring::job_logs::JobLogs;
use crate::monitoring::metering::Meters;
use crate::planning::bundle_store::BundleStore;
use crate::records::Records;
use crate::resources::gateway::{GatewayError, Gateways, TaskManagerGateway};
use crate::resources::resource_manager::ResourceManager;
use crate::resources::{router, task_failures};
use crate::tenancy::calls::Calls;

/// Accepts remote TaskManagers while this process is the leader.
#[derive(Clone)]
pub(crate) struct ControlEndpoint {
    pub(crate) lead: watch::Receiver<Lead>,
    /// Reports the epoch of a leader that its TaskManagers have given up on.
    pub(crate) stalled_epoch: watch::Sender<Option<LeaderEpoch>>,
}

impl ControlHandler for ControlEndpoint {
    fn leader(&self) -> Result<Arc<dyn LeaderHandler>, Option<String>> {
        match &*self.lead.borrow() {
            Lead::Here(services) => {
                let services = &services.jobs;
                Ok(Arc::new(Handler {
                    endpoint: self.clone(),
                    records: services.records.clone(),
                    gateways: services.gateways.clone(),
                    bundles: services.bundles.clone(),
                    resources: services.resources.clone(),
                    registry: services.registry.clone(),
                    meters: services.monitoring.meters.clone(),
                    logs: services.monitoring.logs.clone(),
                    calls: services.calls.clone(),
                    own_storage: services.own_storage.clone(),
                    runtime: services.runtime.clone(),
                }))
            }
            Lead::Elsewhere { addresses, .. } => Err(Some(addresses.rpc.clone()).filter(|rpc| !rpc.is_empty())),
            Lead::Nowhere => Err(None),
        }
    }
}

/// The leader's side of a session.
#[derive(Clone)]
struct Handler {
    endpoint: ControlEndpoint,
    records: Records,
    gateways: Gateways,
    bundles: BundleStore,
    resources: ResourceManager,
    registry: JobRegistry,
    meters: Meters,
    logs: Arc<JobLogs>,
    calls: Calls,
    own_storage: OwnStorage,
    runtime: Handle,
}

impl Handler {
    async fn route(&self, message: ToJobManager) {
        router::route(message, &self.resources, &self.registry, &self.meters, &self.logs).await;
    }
}

#[async_trait]
impl LeaderHandler for Handler {
    fn epoch(&self) -> LeaderEpoch {
        self.records.epoch
    }

    fn version(&self) -> ProtocolVersion {
        self.records.metadata().version()
    }

    fn job_managers(&self) -> Vec<String> {
        let members = self.records.metadata().status().members.into_iter().map(|member| member.addresses.rpc);
        members.filter(|rpc| !rpc.is_empty()).collect()
    }

    fn connected(&self, id: &TaskManagerId, link: TaskManagerLink) -> Result<(), String> {
        let gateway = Arc::new(RemoteGateway { id: id.clone(), link });
        if self.gateways.insert_new(id.clone(), gateway) {
            tracing::info!(task_manager = %id, "a TaskManager has connected");
            Ok(())
        } else {
            Err("a TaskManager of this id is connected already: use a new id for every start".to_owned())
        }
    }

    async fn received(&self, id: &TaskManagerId, mut message: ToJobManager) {
        let Some(failure) = task_failures::failure_in(&mut message) else { return self.route(message).await };
        let missing = task_failures::missing_state(failure);
        task_failures::name_machine(failure, id);
        let Some(file) = missing else { return self.route(message).await };

        // The storage may be slow, and the heartbeats behind this message must not wait. Nothing depends on the order of
        // a task's last report.
        let handler = self.clone();
        self.runtime.spawn(async move {
            if !handler.own_storage.lacks(&file).await {
                task_failures::failure_in(&mut message).into_iter().for_each(task_failures::blame_machine);
            }
            handler.route(message).await;
        });
    }

    async fn disconnected(&self, id: &TaskManagerId, reason: &str) {
        tracing::warn!(task_manager = %id, reason, "a TaskManager's connection has ended");
        self.gateways.remove(id);
        self.logs.hurry();
        let lost = ResourceInput::TaskManagerLost { task_manager: id.clone(), reason: reason.to_owned() };
        self.resources.send(lost).await;
    }

    async fn stalled(&self) {
        let epoch = self.epoch();
        self.endpoint.stalled_epoch.send_modify(|newest| *newest = Some(epoch).max(*newest));

        // The session stays until the tenure has ended, so that no JobMaster finds its TaskManager unreachable.
        let mut lead = self.endpoint.lead.clone();
        let _ = lead.wait_for(|lead| !matches!(lead, Lead::Here(leader) if leader.epoch() == epoch)).await;
    }

    async fn component(&self, tenant: &TenantId, digest: &Digest) -> Result<Bytes, Failure> {
        self.bundles.component(tenant, *digest).await
    }

    async fn call(&self, request: LeaderRequest) -> Result<LeaderAnswer, CallError> {
        if request.task.is_none() {
            return Err(CallError::Unavailable("only tasks may call from another process".to_owned()));
        }
        self.calls.call(request).await
    }
}

/// A TaskManager at the other end of a connection.
struct RemoteGateway {
    id: TaskManagerId,
    link: TaskManagerLink,
}

impl RemoteGateway {
    fn unreachable(&self, reason: String) -> GatewayError {
        GatewayError { task_manager: self.id.clone(), reason }
    }
}

#[async_trait]
impl TaskManagerGateway for RemoteGateway {
    async fn send(&self, message: ToTaskManager) -> Result<(), GatewayError> {
        self.link.send(message).await.map_err(|error| self.unreachable(error.to_string()))
    }

    async fn task_log(&self, wanted: &LogRequest) -> Result<String, GatewayError> {
        self.link.task_log(wanted).await.map_err(|reason| self.unreachable(reason))
    }

    async fn process_log(&self, bytes_max: u64) -> Result<String, GatewayError> {
        self.link.process_log(bytes_max).await.map_err(|reason| self.unreachable(reason))
    }

    async fn ask(&self, question: &Question, timeout: Duration) -> Result<Answer, GatewayError> {
        self.link.ask(question, timeout).await.map_err(|reason| self.unreachable(reason))
    }

    fn refuse(&self, reason: &str) {
        self.link.close(reason);
    }

    fn versions(&self) -> Option<VersionRange> {
        Some(self.link.versions())
    }
}
