//! The state of a code upgrade in progress. `upgrading.rs` has its steps.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_protocol::{TaskSamples, UpgradeId};
use millrace_types::{CheckpointId, Timestamp};

use crate::event::{JobCode, RequestId};
use crate::task::Task;

/// Progress of an upgrade.
#[derive(Debug)]
pub(crate) enum UpgradeStage {
    /// Some tasks have not reported yet that they are ready. Once none is awaited, the new code is being tried.
    Asking { awaited: BTreeSet<Task>, deadline: Timestamp },
    /// All tasks are ready. If the job had no checkpoint for a rollback, it takes checkpoint `first`.
    Ready { first: Option<CheckpointId> },
    /// The upgrade's checkpoint is in progress.
    Taking,
}

/// An upgrade in progress.
#[derive(Debug)]
pub(crate) struct Upgrade {
    pub request: RequestId,
    pub id: UpgradeId,
    /// New code, with the graph as the job runs it; `None`: only compatibility is checked.
    pub code: Option<Arc<JobCode>>,
    /// Graph at the requested parallelism, if the adaptive scheduler may have changed the parallelism.
    pub desired: Option<Arc<JobGraph>>,
    pub stage: UpgradeStage,
    pub allow_non_restored_state: bool,
    /// The samples that tasks have sent so far.
    pub samples: Vec<TaskSamples>,
    /// Describes the state that could not be shown to be compatible.
    pub unverified: Vec<String>,
}
