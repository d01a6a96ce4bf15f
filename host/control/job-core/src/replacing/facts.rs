//! What a replacement knows of the cluster's jobs.

use std::collections::BTreeMap;

use millrace_types::{BundleId, JobId, JobStatus, RemedyCodes, SnapshotKind, Timestamp, TriggerId};

use crate::declared::{End, Run, Version};

/// The jobs of a tenant as they are now.
pub trait Jobs {
    /// Returns `None` if the cluster does not know the job.
    fn job(&self, job: JobId) -> Option<JobFacts>;

    /// Returns whether this leader has passed an upgrade to the job's JobMaster.
    fn has_requested_upgrade(&self, job: JobId, trigger: TriggerId) -> bool;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobFacts {
    /// As recorded, so an end is durable.
    pub status: JobStatus,
    pub ended_at: Option<Timestamp>,
    pub bundle: BundleId,
    pub args: Vec<String>,
    pub env: BTreeMap<String, String>,
    /// Whether all its tasks run, so that it can take a checkpoint.
    pub is_healthy: bool,
    pub is_periodic: bool,
    pub is_checkpointing: bool,
    /// When it last finished work that a checkpoint was waiting for.
    pub progressed_at: Option<Timestamp>,
    pub restarts: u32,
    /// The kind and the folder of what it would restart from, unless that is what it started from.
    pub newest: Option<(SnapshotKind, String)>,
    /// The parallelism that was required while it ran, by the uid of each vertex's first operator.
    pub scaled: BTreeMap<String, u32>,
    /// Its last failure, or what it waits for.
    pub trouble: Option<String>,
    /// What the remedy of that failure recommends.
    pub remedies: RemedyCodes,
}

impl JobFacts {
    /// Returns whether the job has everything of a version that can change at a barrier.
    pub(super) fn has_code_of(&self, version: &Version) -> bool {
        self.bundle == version.bundle && self.args == version.args && self.env == version.env
    }

    pub(super) fn has_stop_savepoint(&self) -> bool {
        matches!(self.newest, Some((SnapshotKind::Savepoint { stop: true }, _)))
    }

    /// Returns whether the job's newest code has completed a checkpoint, or its whole input. The checkpoint of an
    /// upgrade has the state of the code before, which is not the trial's if that came `in_place`.
    pub(super) fn has_proved_itself(&self, in_place: bool) -> bool {
        self.status == JobStatus::Finished
            || self.newest.as_ref().is_some_and(|(kind, _)| !in_place || *kind != SnapshotKind::Upgrade)
    }
}

impl Run {
    /// Notes how the run has ended, if it has.
    pub fn note_end(&mut self, jobs: &dyn Jobs) {
        if self.end.is_some() {
            return;
        }
        let Some(job) = jobs.job(self.job) else {
            self.end = Some(End::Unknown);
            return;
        };
        let has_stopped = job.has_stop_savepoint();
        let JobFacts { status, ended_at, newest, scaled, .. } = job;
        self.end = Some(match status {
            _ if !status.is_terminal() => return,
            JobStatus::Finished if !has_stopped => End::Completed,
            _ => End::Interrupted { status, state: newest.map(|(_, folder)| folder).or_else(|| self.from.clone()) },
        });
        self.ended_at = ended_at;
        if !scaled.is_empty() {
            self.scaled = scaled;
        }
    }
}
