//! The upgrade of a job by its id, which is stored as a declaration so that any leader can complete it.

use std::collections::BTreeSet;

use millrace_types::{Failure, JobId, TriggerId};
use serde::{Deserialize, Serialize};

/// A job's newest upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// The id with which its client asks for the outcome.
    pub trigger: TriggerId,
    /// The upgraded job, and those that this upgrade and its earlier ones may have started. Only one may continue.
    pub jobs: BTreeSet<JobId>,
    /// Why the code is not replaced at a barrier; empty if it is.
    pub reason: String,
    pub is_from_checkpoint: bool,
    /// The parent folder of the savepoint.
    pub target: Option<String>,
    /// Why the job was left unchanged.
    pub refusal: Option<Failure>,
    /// Whether no new job may start. With a `reason`, the code is then only checked.
    #[serde(default)]
    pub keeps_job: bool,
    /// The checkpoint at whose barrier the code was replaced, if the leader lived to note it.
    #[serde(default)]
    pub checkpoint: Option<u64>,
    /// The job's earlier upgrades, oldest first.
    #[serde(default)]
    pub earlier: Vec<FinishedUpgrade>,
}

impl Upgrade {
    /// Creates an upgrade that restarts its job from a savepoint.
    pub fn new(trigger: TriggerId, reason: String) -> Self {
        Self {
            trigger,
            jobs: BTreeSet::new(),
            reason,
            is_from_checkpoint: false,
            target: None,
            refusal: None,
            keeps_job: false,
            checkpoint: None,
            earlier: Vec::new(),
        }
    }
}

/// What a client learns of an [`Upgrade`] that has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishedUpgrade {
    pub trigger: TriggerId,
    pub reason: String,
    pub keeps_job: bool,
    pub checkpoint: Option<u64>,
    /// The job that had the state afterwards, and what it started from.
    pub job: JobId,
    pub from: Option<String>,
    pub unverified: Vec<String>,
    pub failure: Option<Failure>,
}
