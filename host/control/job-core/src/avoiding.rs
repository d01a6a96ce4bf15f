//! A job gets away from a machine that may be the cause of its failures.
//!
//! The ResourceManager knows which TaskManagers lack the storage or a link, and tells the job to leave them. Other causes,
//! such as a full disk or a firewall in front of a database, show only as failures. So a job that keeps failing tries
//! other TaskManagers, less and less often.

use millrace_protocol::Draining;
use millrace_types::{AllocationId, Failure, FailureKind, TaskManagerId, Timestamp};

use crate::core::JobCore;
use crate::event::Command;
use crate::restart::RestartStrategy;
use crate::starts::Evacuation;
use crate::task::Task;

/// How long a job that has other slots tries to move at a barrier. The checkpoint for that may need the very storage or
/// link that has failed, so the job then restarts from its last one.
const EVACUATION_MOVE_MS: u64 = 5_000;

/// Returns after how many failures of a kind in a row the machine is suspected; `None` if it cannot be the cause.
fn failures_until_suspected(kind: FailureKind) -> Option<u32> {
    use FailureKind::{Contract, Deadline, FailedRecords, GuestError, Memory, OutputLimit, Quota, Trap};
    match kind {
        Contract | FailedRecords | OutputLimit | Quota | Trap => None,
        // The code is the usual cause, but it may also call a service that this machine does not reach.
        Deadline | GuestError | Memory => Some(4),
        _ => Some(2),
    }
}

impl JobCore {
    /// Asks for other slots after a failure, if its TaskManager is suspected.
    pub(crate) fn avoid(&mut self, failure: &Failure, task: Option<Task>, out: &mut Vec<Command>) {
        let of_checkpoint = self.coordinator.failed_on.take();
        let task_manager = match task {
            Some(task) => self.job.subtask(task).task_manager.clone(),
            None => of_checkpoint.filter(|_| failure.kind == FailureKind::Checkpoint),
        };

        let is_skipped = self.job.spec.settings.failed_records.skips && failure.kind == FailureKind::GuestError;
        if !is_skipped {
            self.failures_in_a_row = self.failures_in_a_row.saturating_add(1);
        }

        if let Some(task_manager) = task_manager.filter(|id| !is_skipped && self.suspects(id, failure, task)) {
            out.push(Command::ReplaceSlots { task_manager });
        }
    }

    fn suspects(&self, id: &TaskManagerId, failure: &Failure, task: Option<Task>) -> bool {
        if self.failed_to_start(failure, task) && !self.starts.ran_on.contains(id) {
            return true;
        }

        let failures = self.failures_in_a_row;
        let threshold = failures_until_suspected(failure.kind).filter(|_| !failure.exceeds_quota());
        // Each move compiles the code and downloads the state again, so moves become rarer if they do not help.
        threshold.is_some_and(|threshold| failures >= threshold) && failures.is_power_of_two()
    }

    /// Notes that the job cannot work in these slots. The ResourceManager provides others if it has any.
    pub(crate) fn slots_unusable(&mut self, allocations: &[AllocationId], reason: String) {
        self.slots.begin_leaving(allocations);
        let replaced_at = self.evacuation.take().and_then(|earlier| earlier.replaced_at);
        self.evacuation = Some(Evacuation { reason, replaced_at });
    }

    /// Restarts the job in its other slots, if it has not managed to move there.
    pub(crate) fn review_evacuation(&mut self, out: &mut Vec<Command>) {
        if self.slots.draining() == Draining::No {
            self.evacuation = None;
        }
        let can_leave = self.evacuation.is_some() && self.wants_to_leave() && self.job.is_running();
        let now = self.job.now;
        let Some(evacuation) = &mut self.evacuation else { return };
        evacuation.replaced_at = can_leave.then(|| evacuation.replaced_at.unwrap_or(now));

        let is_overdue = evacuation.replaced_at.is_some_and(|at| at.plus_ms(EVACUATION_MOVE_MS) <= now);
        let failure = Failure::new(FailureKind::TaskManagerLost, evacuation.reason.clone())
            .with_remedy("the job continues on other TaskManagers; `millrace cluster status` shows the health of each");
        if is_overdue && self.may_replay() && self.can_restart_as_planned() {
            self.note_exception(failure);
            self.job.view.restarts += 1;
            self.restart_as_planned("the job is leaving a TaskManager that does not work", out);
        }
    }

    /// Returns whether the job may go back to its last checkpoint, although none of its tasks has failed.
    fn may_replay(&self) -> bool {
        let options = &self.job.spec.options;
        let has_state = (0..self.job.regions.count()).all(|region| !self.coordinator.is_lost(region));
        options.restart_strategy != RestartStrategy::None && !options.repeats_output && has_state
    }

    /// Returns when the job gives up moving at a barrier, if that is in the future.
    pub(crate) fn evacuation_deadline(&self) -> Option<Timestamp> {
        let replaced_at = self.evacuation.as_ref()?.replaced_at?;
        Some(replaced_at.plus_ms(EVACUATION_MOVE_MS)).filter(|at| *at > self.job.now)
    }
}
