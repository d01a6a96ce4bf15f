//! Planned restarts: the job leaves a TaskManager that drains, or changes its parallelism.
//!
//! The job first gets the new slots. Its tasks then stop at the barrier of a checkpoint, commit it, and start again from
//! it.
//!
//! Invariants:
//! - A move replays no record, records no exception, and does not count as a restart. It needs no periodic checkpoints.
//! - If the checkpoint fails, the tasks go on where they are.
//! - A slot of a draining TaskManager is released as soon as no region needs it.

use std::collections::BTreeSet;

use millrace_protocol::Draining;
use millrace_types::{AllocationId, ExecutionState, Timestamp};

use crate::core::JobCore;
use crate::event::Command;
use crate::task::Task;

/// The pause before a job tries again to move, after the checkpoint for that has failed.
const RETRY_MS: u64 = 5_000;

impl JobCore {
    /// Notes that the TaskManager of these slots begins or ceases to drain.
    pub(crate) fn slots_draining(&mut self, allocations: &[AllocationId], draining: Draining, out: &mut Vec<Command>) {
        self.slots.set_draining(allocations, draining);
        // The replacements are no longer needed.
        let slots = if draining == Draining::No { self.slots.remove_surplus() } else { Vec::new() };
        if !slots.is_empty() {
            out.push(Command::ReleaseSlots { slots });
        }
    }

    /// Releases the slots of draining TaskManagers that no region needs.
    pub(crate) fn release_drained(&mut self, out: &mut Vec<Command>) {
        if !self.job.is_ongoing() || self.slots.draining() == Draining::No {
            return;
        }
        let job = &self.job;
        let needs_slot = |(vertex, subtask): &(usize, u32)| {
            let task = Task { vertex: *vertex, subtask: *subtask };
            let region = job.region_of(task);
            // The output of a finished task may still be on its way to the others of its region.
            let runs = !job.pending.contains(&region) && job.is_active(region);
            runs || job.subtask(task).state == ExecutionState::Canceling
        };
        let slots = self.slots.remove_drained(|shared| job.sharing.members(shared).iter().any(needs_slot));
        if !slots.is_empty() {
            self.slots.lose(&slots.iter().map(|(_, allocation)| *allocation).collect::<BTreeSet<_>>());
            out.push(Command::ReleaseSlots { slots });
            self.update_slots_needed(out);
        }
    }

    /// Restarts the tasks if they have stopped for a move.
    pub(crate) fn finish_move(&mut self, out: &mut Vec<Command>) {
        if std::mem::take(&mut self.coordinator.moving.is_complete) && self.job.is_ongoing() {
            // They commit and then end by themselves. Cancelled at once, they would leave transactions open for as long as
            // the job waits for slots, and a Kafka broker aborts those in the end.
            for task in self.job.unfinished_tasks() {
                if self.job.subtask(task).state == ExecutionState::Running {
                    self.job.enter(task, ExecutionState::Canceling);
                }
            }
            if let Some(scaling) = &mut self.scaling {
                scaling.stopped_to_move();
            }
            self.restart_as_planned("the job is moving to other slots", out);
        }
    }

    /// Runs after each step, and decides whether the job wants to move.
    pub(crate) fn review_move(&mut self, out: &mut Vec<Command>) {
        self.release_drained(out);
        let wants = self.is_paused || self.wants_to_leave() || self.wants_to_rescale();
        self.coordinator.moving.is_wanted = wants && self.move_deadline().is_none() && self.can_restart_as_planned();
    }

    /// Restarts all regions that have not ended, from the newest checkpoint.
    pub(crate) fn restart_as_planned(&mut self, why: &str, out: &mut Vec<Command>) {
        self.starts.move_retries.get_or_insert_default();
        // A failure may have begun a restart while the checkpoint's pointer was being written.
        let restart_at = self.restart_under_way().unwrap_or(self.job.now);
        for region in 0..self.job.regions.count() {
            if self.job.is_active(region) && !self.job.pending.contains(&region) {
                self.restart_region(region, restart_at, why, out);
            }
        }
        self.tasks_ended(out);
    }

    pub(crate) fn wants_to_leave(&self) -> bool {
        match self.slots.draining() {
            Draining::No => false,
            Draining::WhenReplaced => self.slots.held() >= self.slots.needed_by(&self.job),
            Draining::Now => true,
        }
    }

    /// Returns when the job may try again to move, if that is in the future.
    pub(crate) fn move_deadline(&self) -> Option<Timestamp> {
        let retry_at = self.coordinator.moving.failed_at?.plus_ms(RETRY_MS);
        Some(retry_at).filter(|at| *at > self.job.now && self.job.is_running())
    }

    /// Returns whether the job may restart now: no task is starting, the job is not about to end, and no request of the
    /// user is in progress.
    pub(crate) fn can_restart_as_planned(&self) -> bool {
        let (job, coordinator) = (&self.job, &self.coordinator);
        let asked = !coordinator.requests.is_empty() || coordinator.pending.values().any(|one| one.request.is_some());
        let awaits = |task: &Task| coordinator.awaiting.contains(&job.attempt_id(*task));
        let ends = coordinator.stop.is_some() || job.unfinished_tasks().iter().all(awaits);
        // The attempt number must not overflow.
        let has_attempts = job.all_tasks().iter().all(|task| job.subtask(*task).attempt < u32::MAX);
        job.is_running() && job.tasks_run() && has_attempts && !asked && !ends && coordinator.upgrade.is_none()
    }
}
