//! The current leader, and the parts that a member has whether it leads or not.

use std::sync::Arc;

use millrace_metadata::{MemberAddresses, MemberId, MetadataHandle};
use millrace_sandbox::Sandbox;
use millrace_storage::BlobStore;
use millrace_types::{LeaderEpoch, TaskManagerId};
use tokio::sync::watch;

use crate::leadership::control_server::ControlServerSlot;
use crate::leadership::ledger::beginning::Outdated;
use crate::leadership::own_storage::OwnStorage;
use crate::options::JobManagerOptions;
use crate::resources::gateway::TaskManagerGateway;
use crate::services::Services;

/// The current leader, as of the last change that this process has handled.
#[derive(Clone)]
pub enum Lead {
    /// This process.
    Here(Arc<Services>),
    /// Another member.
    Elsewhere { member: MemberId, addresses: MemberAddresses },
    /// No leader is known, or the elected leader is still starting.
    Nowhere,
}

/// The parts of a member that exist whether it leads or not.
pub(crate) struct Member {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) metadata: MetadataHandle,
    pub(crate) blobs: BlobStore,
    pub(crate) storage: OwnStorage,
    pub(crate) sandbox: Sandbox,
    pub(crate) lead: watch::Sender<Lead>,
    pub(crate) control_server: ControlServerSlot,
    pub(crate) outdated: Arc<Outdated>,
    /// The newest epoch in which this process has failed to send its heartbeats.
    pub(crate) stalled_epoch: watch::Sender<Option<LeaderEpoch>>,
    /// This process's own TaskManager, once it can be reached.
    pub(crate) local: watch::Sender<Option<(TaskManagerId, Arc<dyn TaskManagerGateway>)>>,
}

impl Member {
    /// Publishes that this process leads, after making its own TaskManager reachable.
    pub(crate) fn leads_with(&self, services: Arc<Services>) {
        // Hold the borrow until the leader is published, so that a TaskManager that connects meanwhile finds it.
        let local = self.local.borrow();
        if let Some((id, gateway)) = &*local {
            services.jobs.gateways.insert(id.clone(), gateway.clone());
        }
        self.lead.send_replace(Lead::Here(services));
    }
}
