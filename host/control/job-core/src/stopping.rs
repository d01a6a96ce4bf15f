//! FAILING and CANCELLING: the job cancels every task, and repeats unconfirmed cancellations. A task that never
//! confirms loses its slot.

use millrace_types::{ExecutionState, Failure, FailureKind, JobStatus};

use crate::checkpoints::Retention;
use crate::core::JobCore;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::phase::{Phase, StopDeadlines};
use crate::rescales::RescaleEnd;
use crate::task::Task;

impl JobCore {
    pub(crate) fn cancel_requested(&mut self, out: &mut Vec<Command>) {
        if self.job.view.status != JobStatus::Cancelling && !matches!(self.job.phase, Phase::Persisting { .. }) {
            // Its owner may cancel a failing job only because it cannot be stopped.
            let is_well = self.job.is_running() && self.job.tasks_run() && self.coordinator.until_recovered == 0;
            self.job.keeps_checkpoints |= !is_well;
        }
        match self.job.phase {
            Phase::Initializing | Phase::Adopting(_) | Phase::Waiting | Phase::Running | Phase::Restarting { .. } => {
                self.stop(JobStatus::Cancelling, out);
            }
            // As in Flink, a failing job that is cancelled ends as canceled.
            Phase::Stopping(_) if self.job.view.status == JobStatus::Failing => {
                self.job.view.enter(JobStatus::Cancelling, self.job.now);
            }
            Phase::Stopping(_) => self.job.drop_message(DropReason::AlreadyAnswered),
            Phase::Persisting { .. } | Phase::Ended => self.job.drop_message(DropReason::TooLate),
        }
    }

    pub(crate) fn abandon(&mut self, failure: Failure, out: &mut Vec<Command>) {
        if matches!(self.job.phase, Phase::Initializing | Phase::Waiting | Phase::Running | Phase::Restarting { .. }) {
            self.job.spec.checkpoints.retention = Retention::RetainOnCancellation;
            self.fail_permanently(failure, out);
        }
    }

    /// Stops all tasks; `status` is FAILING or CANCELLING.
    pub(crate) fn stop(&mut self, status: JobStatus, out: &mut Vec<Command>) {
        let cancelled = status == JobStatus::Cancelling;
        self.job.end_rescale(if cancelled { RescaleEnd::JobCanceled } else { RescaleEnd::JobFailed });
        self.job.view.enter(status, self.job.now);
        self.job.view.waiting = None;
        self.change_phase(Phase::Stopping(self.stop_deadlines()));
        self.coordinator.abort_all(&mut self.job, "the job is being stopped", out);
        // Slots that are lost from now on should not be replaced.
        out.push(Command::RequestSlots { count: 0 });
        for task in self.job.unfinished_tasks() {
            self.stop_task(task, out);
        }
        self.end_if_all_ended(out);
    }

    /// Returns the time limits for tasks that are told to stop now.
    pub(crate) fn stop_deadlines(&self) -> StopDeadlines {
        let options = &self.job.spec.options;
        StopDeadlines {
            retry_at: self.job.now.plus_ms(options.cancel_retry_ms),
            give_up_at: self.job.now.plus_ms(options.cancel_timeout_ms),
        }
    }

    /// Tells a task to stop, unless it was already told or has ended. A task that was not deployed is canceled at once.
    pub(crate) fn stop_task(&mut self, task: Task, out: &mut Vec<Command>) {
        let subtask = self.job.subtask(task);
        if subtask.state.is_terminal() || subtask.state == ExecutionState::Canceling {
            return;
        }
        if subtask.task_manager.is_some() {
            self.job.enter(task, ExecutionState::Canceling);
            self.send_cancel(task, out);
        } else {
            self.job.enter(task, ExecutionState::Canceled);
        }
    }

    pub(crate) fn send_cancel(&self, task: Task, out: &mut Vec<Command>) {
        if let Some(task_manager) = self.job.subtask(task).task_manager.clone() {
            out.push(Command::CancelTask { task_manager, attempt: self.job.attempt_id(task) });
        }
    }

    pub(crate) fn task_canceled(&mut self, task: Task, out: &mut Vec<Command>) {
        self.job.enter(task, ExecutionState::Canceled);
        self.tasks_ended(out);
    }

    pub(crate) fn stopping_deadline(&mut self, out: &mut Vec<Command>) {
        let next = self.stop_deadlines();
        let Phase::Stopping(stop_deadlines) = &mut self.job.phase else { return };
        if self.job.now >= stop_deadlines.give_up_at {
            return self.give_up(out);
        }
        if self.job.now >= stop_deadlines.retry_at {
            stop_deadlines.retry_at = next.retry_at;
            for task in self.job.unfinished_tasks() {
                self.send_cancel(task, out);
            }
        }
    }

    /// Revokes the slots of tasks that did not stop. This ends the tasks, but the job does not wait for them.
    fn give_up(&mut self, out: &mut Vec<Command>) {
        let failure = self.did_not_stop();
        self.job.keeps_checkpoints = true;
        for task in self.job.unfinished_tasks() {
            self.job.subtask_mut(task).fail(&failure);
            self.job.enter(task, ExecutionState::Failed);
            self.fail(&failure, self.job.region_of(task), Some(task), out);
        }
        self.end_if_all_ended(out);
    }

    pub(crate) fn did_not_stop(&self) -> Failure {
        let waited_s = self.job.spec.options.cancel_timeout_ms / 1_000;
        Failure::new(FailureKind::Deadline, format!("the task did not stop within {waited_s} s of being told to"))
            .with_remedy("its slot was revoked; check the log of its TaskManager")
    }
}
