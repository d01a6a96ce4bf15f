//! Completes or aborts checkpoints. To complete a checkpoint, the coordinator stores its metadata, writes its pointer,
//! notifies the tasks and deletes old checkpoints.
//!
//! Invariants:
//! - Pointers are written one at a time, in the order of ids.
//! - A failed write of a pointer may have taken effect: the pointer is read back before anything else happens to its
//!   checkpoint.

use std::sync::Arc;

use millrace_protocol::TaskOrder;
use millrace_types::{CheckpointId, ExecutionState, Failure, FailureKind, SnapshotKind};

use super::acknowledging::files_of;
use super::completed::{CompletedCheckpoint, StoredCheckpoint};
use super::coordinator::{Coordinator, Pending, Retained, Stage};
use super::progress::STILL_WORKING;
use crate::counted::counted;
use crate::dropped::DropReason;
use crate::event::{Command, SnapshotLocation, WriteId};
use crate::job::Job;
use crate::phase::Phase;
use crate::task::Task;

impl Coordinator {
    pub(crate) fn checkpoint_stored(
        &mut self,
        job: &mut Job,
        id: CheckpointId,
        result: Result<Box<str>, String>,
        out: &mut Vec<Command>,
    ) {
        let stage = self.pending.get(&id).map(|pending| &pending.stage);
        let Some(Stage::Storing(checkpoint)) = stage else {
            // The checkpoint was aborted in the meantime, and no pointer leads to the stored metadata. A job that has
            // ended issues no more commands.
            let abandoned = self.abandoned.remove(&id) && !matches!(job.phase, Phase::Ended);
            if let (true, Ok(location)) = (abandoned, result) {
                out.push(Command::DeleteCheckpoint { checkpoint: id, location });
            }
            return job.drop_message(DropReason::AlreadyAnswered);
        };
        let checkpoint = checkpoint.clone();
        let location = match result {
            Ok(location) => location,
            Err(why) => {
                return self.checkpoint_failed(job, id, &format!("its metadata could not be written: {why}"), out);
            }
        };
        let stored = StoredCheckpoint { checkpoint, location };
        if stored.checkpoint.kind == (SnapshotKind::Savepoint { stop: false }) {
            // A plain savepoint gets no pointer, since the user may delete it. The job therefore never restarts from
            // it, and its prepared transactions are committed only with the next checkpoint.
            self.complete(job, &stored, out);
        } else if let Some(pending) = self.pending.get_mut(&id) {
            pending.stage = Stage::Stored(stored);
        }
    }

    /// Starts to write the next pointer, unless the outcome of an earlier write is still unknown.
    pub(crate) fn persist_next(&mut self, job: &mut Job, out: &mut Vec<Command>) {
        if self.unsettled().is_some() || !job.is_ongoing() {
            return;
        }
        let stored = self.pending.values().find_map(|pending| match &pending.stage {
            Stage::Stored(stored) => Some(stored.clone()),
            _ => None,
        });
        let Some(stored) = stored else { return };
        let id = stored.checkpoint.id;

        // A checkpoint cannot subsume an earlier savepoint that stops the job, whose pointer would then come too late.
        let is_storing_stop = |pending: &Pending| {
            pending.barrier.kind == (SnapshotKind::Savepoint { stop: true })
                && matches!(pending.stage, Stage::Storing(_))
        };
        if self.pending.range(..id).any(|(_, earlier)| is_storing_stop(earlier)) {
            return;
        }

        let write = job.next_write();
        let mut retained = self.retained_with(job, id);
        retained.push(id);
        debug_assert!(retained.is_sorted(), "the newest pointer comes last");
        let upgrades = self.pending.get(&id).is_some_and(Pending::is_upgrade);
        let upgrade = self.upgrade.as_ref().filter(|_| upgrades).map(|upgrade| upgrade.request);
        let location = stored.location.clone();
        let is_move = self.pending.get(&id).is_some_and(|pending| pending.barrier.kind == SnapshotKind::Move);
        out.push(Command::PersistCheckpoint { write, checkpoint: id, location, retained, upgrade, is_move });
        if let Some(pending) = self.pending.get_mut(&id) {
            pending.stage = Stage::Persisting(stored, write);
        }
    }

    /// Returns the earlier checkpoints to retain beside a new one: the newest ones that every region can read.
    fn retained_with(&self, job: &Job, id: CheckpointId) -> Vec<CheckpointId> {
        let readable = self.retained.iter().filter(|kept| kept.unreadable.is_empty() && kept.id() < id);
        let ids: Vec<_> = readable.map(Retained::id).collect();
        let room = job.spec.checkpoints.retained_max.saturating_sub(1) as usize;
        ids[ids.len().saturating_sub(room)..].to_vec()
    }

    /// Handles the completion of a write. Returns whether it was the write of a pointer.
    pub(crate) fn pointer_written(&mut self, job: &mut Job, written: WriteId, out: &mut Vec<Command>) -> bool {
        let found = self.pending.values().find_map(|pending| match &pending.stage {
            Stage::Persisting(stored, write) if *write == written => Some(stored.clone()),
            _ => None,
        });
        found.is_some_and(|stored| {
            self.complete(job, &stored, out);
            true
        })
    }

    /// Handles a failed write. Returns whether it was the write of a pointer.
    pub(crate) fn pointer_write_failed(&mut self, failed: WriteId, out: &mut Vec<Command>) -> bool {
        for (id, pending) in &mut self.pending {
            if let Stage::Persisting(stored, write) = &pending.stage
                && *write == failed
            {
                pending.stage = Stage::Reading(stored.clone(), None);
                out.push(Command::ReadPointer { checkpoint: *id });
                return true;
            }
        }
        false
    }

    pub(crate) fn pointer_read(
        &mut self,
        job: &mut Job,
        id: CheckpointId,
        result: &Result<bool, String>,
        out: &mut Vec<Command>,
    ) {
        let retry_at = job.now.plus_ms(job.spec.options.persist_retry_ms);
        let pending = self.pending.get_mut(&id);
        let Some(Pending { stage: Stage::Reading(stored, retry @ None), .. }) = pending else {
            return job.drop_message(DropReason::AlreadyAnswered);
        };
        match result {
            Err(_) => *retry = Some(retry_at),
            Ok(true) => {
                let stored = stored.clone();
                self.complete(job, &stored, out);
            }
            Ok(false) => {
                // The read is ordered after the write, so this result is final. If the store could still apply the
                // write, records would be lost: a job that restarts in between removes output that this checkpoint
                // covers.
                if let Some(pending) = self.pending.get_mut(&id) {
                    pending.stage = Stage::Collecting;
                }
                self.checkpoint_failed(job, id, "its pointer could not be written to the metadata store", out);
            }
        }
    }

    /// Aborts checkpoints that take too long, and retries reads of pointers.
    pub(crate) fn checkpoints_deadline(&mut self, job: &mut Job, out: &mut Vec<Command>) {
        let now = job.now;
        let timeout_ms = job.spec.checkpoints.timeout_ms;
        let mut late = Vec::new();
        for (id, pending) in &mut self.pending {
            match &mut pending.stage {
                Stage::Persisting(..) => {}
                Stage::Reading(_, retry) if retry.is_some_and(|at| at <= now) => {
                    *retry = None;
                    out.push(Command::ReadPointer { checkpoint: *id });
                }
                Stage::Reading(..) => {}
                _ if pending.deadline <= now => {
                    let silent = pending.awaited.first().and_then(|task| job.subtask(*task).task_manager.clone());
                    late.push((*id, pending.awaited.len(), silent, pending.barrier.triggered_at));
                }
                _ => {}
            }
        }
        self.upgrade_overdue(job, out);
        for (id, missing, silent, triggered_at) in late {
            self.failed_on = silent;
            let have = if missing == 1 { "has" } else { "have" };
            let tasks = counted(missing, "task");
            let mut why = format!("it was not complete after {timeout_ms} ms: {tasks} {have} not acknowledged it");
            if !job.spec.checkpoints.progress_extends_timeout
                && job.checkpoints_view().progressed_at > Some(triggered_at)
            {
                why = format!("{why}. {STILL_WORKING}");
            }
            self.checkpoint_failed(job, id, &why, out);
        }
    }

    fn complete(&mut self, job: &mut Job, stored: &StoredCheckpoint, out: &mut Vec<Command>) {
        let id = stored.checkpoint.id;
        let Some(pending) = self.pending.remove(&id) else { return };
        debug_assert!(pending.awaited.is_empty(), "checkpoint {id} lacks acknowledgements");
        job.checkpoints_view().complete(&stored.checkpoint, &stored.location);
        self.ended_at = Some(job.now);
        self.count_written(job, pending.barrier.kind, &stored.checkpoint);
        if stored.checkpoint.kind != (SnapshotKind::Savepoint { stop: false }) {
            let subsumed = |pending: &Pending| pending.is_checkpoint() && !pending.is_unsettled();
            let older = self.pending.range(..id).filter(|(_, pending)| subsumed(pending));
            let older: Vec<_> = older.map(|(id, _)| *id).collect();
            for older in older {
                self.abort(job, older, &format!("it was subsumed by checkpoint {id}"), out);
            }
            self.announce(job, &pending, out);
            self.retain(job, stored, out);
        }
        if pending.is_upgrade() {
            self.upgraded(job, id, out);
        }
        if let Some(request) = pending.request {
            let at = SnapshotLocation { checkpoint: id, location: stored.location.clone() };
            self.taken(job, &request, at, out);
        }
    }

    /// Completes a checkpoint for which the newest retained one stands.
    pub(super) fn complete_unchanged(
        &mut self,
        job: &mut Job,
        checkpoint: &CompletedCheckpoint,
        out: &mut Vec<Command>,
    ) {
        let Some(Retained { stored, .. }) = self.retained.last_mut() else { return };
        let Some(pending) = self.pending.remove(&checkpoint.id) else { return };
        // Output that is committed by now must not count as state that an upgrade would lose.
        if stored.checkpoint.operators != checkpoint.operators {
            Arc::make_mut(&mut stored.checkpoint).operators.clone_from(&checkpoint.operators);
        }
        job.checkpoints_view().complete(checkpoint, &stored.location);
        self.ended_at = Some(job.now);

        self.pace.unchanged();
        self.pace.earn(checkpoint.triggered_at, job.spec.checkpoints.interval_ms.unwrap_or_default());

        self.announce(job, &pending, out);
        self.delete_unused_files(checkpoint.id, out);
    }

    /// Counts a completed checkpoint as a success, and tells the tasks to commit it.
    fn announce(&mut self, job: &Job, pending: &Pending, out: &mut Vec<Command>) {
        self.failures = 0;
        self.failed_on = None;
        self.until_recovered = self.until_recovered.saturating_sub(1);

        let id = pending.barrier.checkpoint;
        let is_move = pending.barrier.kind == SnapshotKind::Move;
        self.moving.is_complete |= is_move;
        let order = if is_move { TaskOrder::MoveCompleted(id) } else { TaskOrder::CheckpointCompleted(id) };
        let holds_tables = pending.needs_tables_later();
        let has_ended = |task| pending.acknowledged.get(&task).is_some_and(|taken| taken.snapshot.finished);
        notify(job, &order, |task| !(holds_tables && job.keeps_table(task) && has_ended(task)), out);
    }

    /// Retains a checkpoint, and deletes the checkpoints that it subsumes. Their pointers are already gone.
    fn retain(&mut self, job: &mut Job, stored: &StoredCheckpoint, out: &mut Vec<Command>) {
        let id = stored.checkpoint.id;
        let keep = self.retained_with(job, id);
        self.retained.push(Retained::new(stored.clone()));
        let dropped = self.retained.extract_if(.., |kept| kept.id() != id && !keep.contains(&kept.id()));
        let mut dropped: Vec<_> = dropped.map(|kept| kept.stored).collect();
        for old in dropped.iter().filter(|old| old.checkpoint.folder.is_none()) {
            self.garbage.note(old.checkpoint.files(), old.checkpoint.id);
        }
        dropped.retain(|old| old.checkpoint.kind == SnapshotKind::Checkpoint);
        if self.claimed {
            dropped.extend(self.start_from.take().map(|start| start.stored));
        }
        for StoredCheckpoint { checkpoint, location } in dropped {
            job.checkpoints_view().discarded(&location);
            out.push(Command::DeleteCheckpoint { checkpoint: checkpoint.id, location });
        }
        // A savepoint does not show which of the job's files the running tasks will refer to again.
        if stored.checkpoint.kind == SnapshotKind::Checkpoint {
            self.delete_unused_files(id, out);
            self.list_files(out);
        }
    }

    /// Aborts a checkpoint without counting a failure. Does nothing if its pointer may have been written.
    pub(crate) fn abort(&mut self, job: &mut Job, id: CheckpointId, why: &str, out: &mut Vec<Command>) {
        if self.pending.get(&id).is_none_or(Pending::is_unsettled) {
            return;
        }
        let Some(pending) = self.pending.remove(&id) else { return };
        self.ended_at = Some(job.now);
        let now = job.now;
        job.checkpoints_view().fail(id, now, why);
        if pending.is_checkpoint() {
            let files = pending.acknowledged.values().flat_map(|taken| files_of(&taken.snapshot));
            self.garbage.note(files, id);
            match pending.stage {
                Stage::Stored(StoredCheckpoint { location, .. }) => {
                    out.push(Command::DeleteCheckpoint { checkpoint: id, location });
                }
                Stage::Storing(_) => drop(self.abandoned.insert(id)),
                _ => {}
            }
        }
        notify(job, &TaskOrder::CheckpointAborted(id), |_| true, out);
        if pending.barrier.kind == SnapshotKind::Upgrade {
            self.upgrade_lost(why, out);
        }
        if let Some(request) = pending.request {
            self.refuse(job, &request, why, out);
        }
    }

    /// Aborts a checkpoint that has failed. Too many failures in a row fail the job; savepoints, upgrades and moves
    /// do not count.
    pub(crate) fn checkpoint_failed(&mut self, job: &mut Job, id: CheckpointId, why: &str, out: &mut Vec<Command>) {
        let kind = self.pending.get(&id).map(|pending| pending.barrier.kind);
        let counts = kind == Some(SnapshotKind::Checkpoint);
        if kind == Some(SnapshotKind::Move) {
            self.moving.failed_at = Some(job.now);
        }
        self.abort(job, id, why, out);
        // Further failures in the same step belong to the same job failure, and do not count after the restart.
        if !counts || self.exhausted.is_some() {
            return;
        }
        self.failures = self.failures.saturating_add(1);
        if self.failures > job.spec.checkpoints.tolerable_failures && job.is_running() {
            let message = format!("checkpoint {id} failed, exceeding the limit on consecutive failures: {why}");
            let failure = Failure::new(FailureKind::Checkpoint, message).with_remedy(
                "fix the cause, or tolerate more failures with execution.checkpointing.tolerable-failed-checkpoints",
            );
            self.failures = 0;
            self.exhausted = Some(failure);
        }
    }

    /// Aborts all checkpoints because tasks are being stopped, except one whose pointer may have been written.
    pub(crate) fn abort_all(&mut self, job: &mut Job, why: &str, out: &mut Vec<Command>) {
        self.give_up_checkpoints(job, why, out);
        self.not_stopped(why, out);
    }

    pub(crate) fn give_up_checkpoints(&mut self, job: &mut Job, why: &str, out: &mut Vec<Command>) {
        let ids: Vec<_> = self.pending.keys().copied().collect();
        ids.into_iter().for_each(|id| self.abort(job, id, why, out));
        self.give_up_upgrade(job, why, out);
        while let Some(request) = self.requests.pop_front() {
            self.refuse(job, &request, why, out);
        }
        self.at_once = false;
    }
}

/// Notifies running tasks of how a checkpoint ended.
fn notify(job: &Job, order: &TaskOrder, is_meant: impl Fn(Task) -> bool, out: &mut Vec<Command>) {
    let is_notified = |task: &Task| job.subtask(*task).state != ExecutionState::Canceling && is_meant(*task);
    for task in job.unfinished_tasks().into_iter().filter(is_notified) {
        job.order(task, order.clone(), out);
    }
}
