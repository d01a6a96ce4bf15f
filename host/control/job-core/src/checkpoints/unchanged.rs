//! Recognises a periodic checkpoint that would store the same state again. It completes without a write (decision 098).
//!
//! Invariant: such a checkpoint equals every retained one, and the running attempts have taken all of those. Restoring
//! any of them is therefore the same as restoring the unwritten one, whatever sources and sinks do when it completes.
//! The retained ones may also name output that has been committed since, because committing it again does nothing.

use millrace_protocol::OperatorSnapshot;
use millrace_types::SnapshotKind;

use super::completed::{CompletedCheckpoint, OperatorState};
use super::coordinator::{Coordinator, Pending};
use super::view::Backfill;
use crate::job::Job;

/// Even unchanged state is written this often, which replaces a `_metadata` file that was damaged or has expired.
const UNWRITTEN_MS_MAX: u64 = 3_600_000;

impl OperatorState {
    /// Returns whether this is what `earlier` becomes once its output is committed.
    fn is_committed_form_of(&self, earlier: &Self) -> bool {
        if earlier.subtasks.values().all(|snapshot| snapshot.committables.is_empty()) {
            return false;
        }

        let mut committed = earlier.clone();
        committed.subtasks.retain(|subtask, snapshot| {
            snapshot.committables.clear();
            self.subtasks.contains_key(subtask) || *snapshot != OperatorSnapshot::default()
        });
        *self == committed
    }
}

impl CompletedCheckpoint {
    fn has_same_state(&self, earlier: &Self, job: &Job) -> bool {
        // Other sinks may lose the means to recognise an old commit, so they should not have to repeat it.
        let ignores_commits = job.spec.options.commits_cheaply;
        let is_same = |(now, before): (&OperatorState, &OperatorState)| {
            now == before || (ignores_commits && now.is_committed_form_of(before))
        };

        // A new leader concludes from the participants which tasks have ended.
        self.stats.keys().eq(earlier.stats.keys())
            && self.in_flight == earlier.in_flight
            && self.operators.keys().eq(earlier.operators.keys())
            && self.operators.values().zip(earlier.operators.values()).all(is_same)
    }
}

impl Coordinator {
    /// Returns whether the newest retained checkpoint can stand for one that all tasks have acknowledged.
    pub(super) fn is_unchanged(&self, job: &Job, pending: &Pending, checkpoint: &CompletedCheckpoint) -> bool {
        let Some(newest) = self.retained.last().map(|newest| &newest.stored.checkpoint) else { return false };

        let is_periodic = pending.barrier.kind == SnapshotKind::Checkpoint && pending.request.is_none();
        // An earlier checkpoint may still replace the retained one, and a held savepoint waits for a later pointer.
        let is_oldest = self.pending.keys().next() == Some(&checkpoint.id);
        // The readers of a table tell from the pointer's id whether the backfill is complete.
        let ends_backfill = matches!(job.view.checkpoints.backfill, Backfill::ReadAfter(id) if newest.id <= id);

        is_periodic
            && is_oldest
            && !ends_backfill
            && self.equal_copies >= job.spec.checkpoints.retained_max
            && checkpoint.triggered_at.since_ms(newest.triggered_at) < UNWRITTEN_MS_MAX
            && checkpoint.has_same_state(newest, job)
    }

    /// Counts a snapshot that was written and is not retained yet.
    pub(super) fn count_written(&mut self, job: &Job, kind: SnapshotKind, checkpoint: &CompletedCheckpoint) {
        self.pace.written(checkpoint.triggered_at);

        let is_copy =
            self.retained.last().is_some_and(|newest| checkpoint.has_same_state(&newest.stored.checkpoint, job));
        self.equal_copies = match kind {
            SnapshotKind::Checkpoint if is_copy => self.equal_copies.saturating_add(1),
            SnapshotKind::Checkpoint => 1,
            // Only a later pointer shows that the job has continued after these.
            SnapshotKind::Savepoint { .. } | SnapshotKind::Upgrade | SnapshotKind::Move => 0,
        };
    }
}
