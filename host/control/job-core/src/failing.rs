//! Failures of tasks, deployments, slots and whole TaskManagers. The restart strategy handles the first failure. Until
//! the job has restarted or ended, further failures are recorded as concurrent exceptions.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_types::{AllocationId, AttemptId, Failure, FailureKind, JobStatus, TaskManagerId};

use crate::core::JobCore;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::exceptions::ExceptionEntry;
use crate::phase::Phase;
use crate::rescales::RescaleCause;
use crate::task::Task;

/// Reason given for aborted checkpoints.
const ABORT_REASON: &str = "tasks have failed";

/// Number of checkpoints after which a job counts as recovered. A job that keeps failing may still complete one.
const CHECKPOINTS_TO_RECOVER: u32 = 3;

impl JobCore {
    /// Fails a region; `task` is the task that caused the failure, if any. The caller then handles the ended tasks.
    pub(crate) fn fail(&mut self, failure: &Failure, region: usize, task: Option<Task>, out: &mut Vec<Command>) {
        let under_way = self.restart_under_way().filter(|_| !self.is_new_failure(region));
        let failed_to_start = self.failed_to_start(failure, task);
        let permanent = failure.kind.is_permanent() && !self.coordinator.undoes_upgrade() && !failed_to_start;
        if self.coordinator.until_recovered == 0 {
            self.failures_in_a_row = 0;
        }
        self.coordinator.until_recovered = CHECKPOINTS_TO_RECOVER;
        let entry = self.exception(failure.clone(), task);
        let max = self.job.spec.options.exceptions_max;
        let history = Arc::make_mut(&mut self.job.view.exceptions);
        match (&self.job.phase, under_way) {
            (Phase::Initializing | Phase::Waiting | Phase::Running | Phase::Restarting { .. }, None) => {
                history.add_root(entry, max);
                match self.restart_delay(failure, region, task) {
                    Some(delay_ms) => {
                        self.avoid(failure, task, out);
                        self.job.view.restarts += 1;
                        self.begin_rescale(RescaleCause::RecoverableFailover);
                        self.restart_region(region, self.job.now.plus_ms(delay_ms), ABORT_REASON, out);
                    }
                    None => self.stop(JobStatus::Failing, out),
                }
            }
            (_, Some(_)) if permanent || self.coordinator.is_lost(region) => {
                history.add_root(entry, max);
                self.stop(JobStatus::Failing, out);
            }
            (_, Some(restart_at)) => {
                history.add_concurrent(entry, max);
                if !(self.job.pending.contains(&region) && self.has_stopped(region)) {
                    self.restart_region(region, restart_at, ABORT_REASON, out);
                }
            }
            (Phase::Stopping(_), None) => history.add_concurrent(entry, max),
            // Nothing of the region was deployed yet, or the job's end is decided.
            (Phase::Adopting(_) | Phase::Persisting { .. } | Phase::Ended, None) => {
                self.job.drop_message(DropReason::TooLate)
            }
        }
    }

    /// Fails the job regardless of its restart strategy.
    pub(crate) fn fail_permanently(&mut self, failure: Failure, out: &mut Vec<Command>) {
        self.note_exception(failure);
        self.stop(JobStatus::Failing, out);
    }

    /// Fails all regions that have not finished, for a reason that concerns the job as a whole.
    pub(crate) fn fail_everywhere(&mut self, failure: &Failure, out: &mut Vec<Command>) {
        let ended = |region: &usize| {
            self.job.tasks_of(*region).into_iter().all(|task| self.job.subtask(task).state.is_terminal())
        };
        let regions: Vec<_> = (0..self.job.regions.count()).filter(|region| !ended(region)).collect();
        self.fail_regions(failure, &regions, out);
    }

    /// Fails several regions with a single failure.
    pub(crate) fn fail_regions(&mut self, failure: &Failure, regions: &[usize], out: &mut Vec<Command>) {
        if let [first, others @ ..] = regions {
            self.fail(failure, *first, None, out);
            if let Some(restart_at) = self.restart_under_way() {
                others.iter().for_each(|region| self.restart_region(*region, restart_at, ABORT_REASON, out));
            }
        }
        self.tasks_ended(out);
    }

    /// Returns whether a region's failure counts as new: the region has already stopped and waits to be deployed again.
    fn is_new_failure(&self, region: usize) -> bool {
        matches!(self.job.phase, Phase::Waiting) && self.job.pending.contains(&region)
    }

    /// Fails a task, and with it its region.
    pub(crate) fn task_failed(&mut self, task: Task, failure: &Failure, out: &mut Vec<Command>) {
        let annotated = self.coordinator.note_unreadable(&self.job, task, failure);
        let failure = annotated.as_ref().unwrap_or(failure);
        self.job.enter_failed(task, failure);
        // A task failure does not fail a job that the user is cancelling.
        if self.job.view.status != JobStatus::Cancelling {
            self.fail(failure, self.job.region_of(task), Some(task), out);
        }
        self.tasks_ended(out);
    }

    pub(crate) fn deploy_failed(&mut self, attempt: &AttemptId, failure: &Failure, out: &mut Vec<Command>) {
        match self.job.live_task(attempt) {
            Ok(task) => self.task_failed(task, failure, out),
            Err(reason) => self.job.drop_message(reason),
        }
    }

    pub(crate) fn slots_lost(&mut self, allocations: &[AllocationId], out: &mut Vec<Command>) {
        let mut lost = BTreeSet::new();
        for allocation in allocations {
            if self.slots.remove(*allocation) {
                lost.insert(*allocation);
            } else {
                self.job.drop_message(DropReason::UnknownAllocation);
            }
        }
        let failure = Failure::new(FailureKind::TaskManagerLost, "the TaskManager revoked the task's slot")
            .with_remedy("check the TaskManager's log for the reason");
        self.slots_gone(&lost, &self.slots.unfinished_under(&self.job, &lost), &failure, out);
    }

    pub(crate) fn task_manager_lost(&mut self, task_manager: &TaskManagerId, reason: &str, out: &mut Vec<Command>) {
        let lost = self.slots.remove_task_manager(task_manager).into_iter().collect();
        let failure =
            Failure::new(FailureKind::TaskManagerLost, format!("TaskManager {task_manager} was lost: {reason}"))
                .with_remedy("check that TaskManager's log; restart it if its process has exited");
        self.slots_gone(&lost, &self.job.unfinished_on(task_manager), &failure, out);
    }

    /// Handles the loss of slots and of the tasks in them.
    pub(crate) fn slots_gone(
        &mut self,
        lost: &BTreeSet<AllocationId>,
        tasks: &[Task],
        failure: &Failure,
        out: &mut Vec<Command>,
    ) {
        self.slots.lose(lost);
        let mut regions = BTreeSet::new();
        tasks.iter().for_each(|task| self.job.enter_failed(*task, failure));
        // Mark all lost tasks as ended first, so that the job does not try to cancel them.
        for task in tasks {
            let region = self.job.region_of(*task);
            if self.job.view.status != JobStatus::Cancelling && regions.insert(region) {
                self.fail(failure, region, Some(*task), out);
            }
        }
        if !lost.is_empty() && self.job.is_ongoing() {
            self.replace_lost_slots(out);
        }
        self.tasks_ended(out);
    }

    /// Records a global failure without consulting the restart strategy.
    pub(crate) fn note_exception(&mut self, failure: Failure) {
        let entry = self.exception(failure, None);
        let max = self.job.spec.options.exceptions_max;
        Arc::make_mut(&mut self.job.view.exceptions).add_root(entry, max);
    }

    fn exception(&self, failure: Failure, task: Option<Task>) -> ExceptionEntry {
        ExceptionEntry {
            task_name: task.map(|task| self.job.task_name(task)),
            attempt: task.map(|task| self.job.attempt_id(task)),
            task_manager: task.and_then(|task| self.job.subtask(task).task_manager.clone()),
            ..ExceptionEntry::of_job(failure, self.job.now)
        }
    }
}
