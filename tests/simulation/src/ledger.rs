//! Checks for invariants across all processes and their restarts.

use std::collections::{BTreeMap, BTreeSet};

use millrace_protocol::{CheckpointAck, OperatorSnapshot, SubtaskSnapshot};
use millrace_types::{AttemptId, CheckpointId, JobId, VertexId};

use crate::rows::{Record, Split};

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// Checkpoints and stop-savepoints whose pointer was ever in the metadata store, and their unchanged successors.
    durable: BTreeSet<(JobId, CheckpointId)>,
    /// Highest checkpoint id that any leader has used.
    highest_checkpoint: BTreeMap<JobId, CheckpointId>,
    /// Highest deployed attempt of each subtask.
    deployed: BTreeMap<(JobId, VertexId, u32), u32>,
    /// Number of subtasks with which each attempt of a vertex was deployed.
    parallelism: BTreeMap<(JobId, VertexId, u32), u32>,
    /// Acknowledgements delivered to the current JobMaster.
    acknowledged: BTreeMap<CheckpointId, BTreeMap<AttemptId, SubtaskSnapshot>>,
    /// Whether a fault has damaged a checkpoint: then the job may fall back to an earlier one, or fail.
    pub(crate) damaged: bool,
    /// Whether the user has upgraded the code. If that meets the end of the input, it fails and the job restarts.
    pub(crate) upgraded: bool,
    /// Locations of the stop-savepoints whose pointers are durable.
    stops: BTreeMap<(JobId, CheckpointId), Box<str>>,
    /// Attempts that have stopped after a savepoint.
    stopped: BTreeMap<AttemptId, CheckpointId>,
    /// Splits that were ever read from.
    begun: BTreeSet<(u8, u16)>,
    /// Records that were read, in seeds without faults.
    records: BTreeSet<Record>,
    /// The checkpoints that were triggered for a move.
    pub(crate) moves: BTreeSet<(JobId, CheckpointId)>,
}

impl Ledger {
    /// Records that a split is read. Returns whether all splits of its source have been read from.
    pub(crate) fn read(&mut self, split: Split, splits: u16) -> bool {
        self.begun.insert((split.source, split.number));
        self.begun.range((split.source, 0)..=(split.source, u16::MAX)).count() == usize::from(splits)
    }

    /// Checks that a record is read for the first time.
    pub(crate) fn check_no_replay(&mut self, record: Record) {
        assert!(self.records.insert(record), "{record:?} is replayed, although nothing has failed");
    }

    pub(crate) fn new_leader(&mut self) {
        self.acknowledged.clear();
    }

    pub(crate) fn pointer_stored(&mut self, job: JobId, checkpoint: CheckpointId) {
        self.durable.insert((job, checkpoint));
    }

    pub(crate) fn stop_stored(&mut self, job: JobId, savepoint: CheckpointId, location: &str) {
        self.stops.insert((job, savepoint), location.into());
    }

    pub(crate) fn stopped(&mut self, attempt: AttemptId, savepoint: CheckpointId) {
        self.stopped.insert(attempt, savepoint);
    }

    /// Returns the savepoint after which the current attempts of a job have stopped, if any.
    pub(crate) fn stop_of(&self, job: JobId, is_present: impl Fn(&AttemptId) -> bool) -> Option<Box<str>> {
        let mut of_job = self.stopped.iter().filter(|(attempt, _)| attempt.job == job && is_present(attempt));
        of_job.find_map(|(_, savepoint)| self.stops.get(&(job, *savepoint)).cloned())
    }

    /// Returns the number of subtasks with which an attempt of a vertex was deployed, if it was.
    pub(crate) fn parallelism_of(&self, job: JobId, vertex: VertexId, attempt: u32) -> Option<u32> {
        self.parallelism.get(&(job, vertex, attempt)).copied()
    }

    /// Returns whether an attempt was ever deployed.
    pub(crate) fn was_deployed(&self, attempt: AttemptId) -> bool {
        let highest = self.deployed.get(&(attempt.job, attempt.vertex, attempt.subtask));
        highest.is_some_and(|highest| *highest >= attempt.attempt)
    }

    /// Checks a commit: a sink was notified that a checkpoint is complete, or restores it.
    pub(crate) fn check_commit(&self, job: JobId, checkpoint: CheckpointId) {
        assert!(
            self.durable.contains(&(job, checkpoint)),
            "a sink commits for checkpoint {checkpoint}, whose pointer is not durable"
        );
    }

    /// Checks that a JobMaster begins a checkpoint under an unused id.
    pub(crate) fn check_new_checkpoint(&mut self, job: JobId, checkpoint: CheckpointId) {
        let highest = self.highest_checkpoint.insert(job, checkpoint);
        assert!(highest < Some(checkpoint), "checkpoint {checkpoint} follows {highest:?}");
    }

    pub(crate) fn check_deployment(&mut self, attempt: AttemptId, parallelism: u32) {
        let number = (attempt.job, attempt.vertex, attempt.attempt);
        let known = *self.parallelism.entry(number).or_insert(parallelism);
        assert_eq!(known, parallelism, "{attempt:?} has two parallelisms");
        let subtask = (attempt.job, attempt.vertex, attempt.subtask);
        let before = self.deployed.insert(subtask, attempt.attempt);
        assert!(before < Some(attempt.attempt), "{attempt:?} is deployed after attempt {before:?}");
    }

    pub(crate) fn acknowledged(&mut self, ack: &CheckpointAck) {
        // An idle reader keeps rotating its splits, and their order is not part of a checkpoint.
        let mut snapshot = ack.snapshot.clone();
        for reader in snapshot.operators.values_mut().filter_map(|operator| operator.reader.as_mut()) {
            reader.held.sort_by_key(|split| split.id);
        }
        self.acknowledged.entry(ack.checkpoint).or_default().insert(ack.attempt, snapshot);
    }

    /// Checks that a checkpoint without a pointer has the same snapshots as the stored one, from the same attempts.
    pub(crate) fn check_unchanged(&mut self, job: JobId, checkpoint: CheckpointId, stored: Option<CheckpointId>) {
        let stored = stored.and_then(|stored| self.acknowledged.get(&stored));
        for (attempt, snapshot) in self.acknowledged[&checkpoint].iter().filter(|(attempt, _)| attempt.job == job) {
            let mut durable = stored.and_then(|snapshots| snapshots.get(attempt)).cloned();
            if let Some(durable) = &mut durable {
                drop_committed_output(durable, snapshot);
            }
            assert_eq!(
                Some(snapshot),
                durable.as_ref(),
                "{checkpoint} has changes, and is announced without a pointer"
            );
        }
        self.durable.insert((job, checkpoint));
    }

    /// Returns whether an attempt had processed all input at a checkpoint; `None` if it has not acknowledged it.
    pub(crate) fn had_finished(&self, checkpoint: CheckpointId, attempt: AttemptId) -> Option<bool> {
        Some(self.acknowledged.get(&checkpoint)?.get(&attempt)?.finished)
    }
}

/// Removes the output from a stored snapshot that its sinks no longer have in a later one.
fn drop_committed_output(stored: &mut SubtaskSnapshot, later: &SubtaskSnapshot) {
    stored.operators.retain(|uid, operator| {
        let later = later.operators.get(uid);
        if later.is_none_or(|later| later.committables.is_empty()) {
            operator.committables.clear();
        }
        later.is_some() || *operator != OperatorSnapshot::default()
    });
}
