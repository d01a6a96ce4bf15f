//! The RUNNING status, and the handling of task reports (states and counters) in any status.

use std::sync::Arc;

use millrace_protocol::{TaskReport, TaskStats};
use millrace_types::{AttemptId, ExecutionState, Failure, FailureKind, JobStatus};

use crate::core::JobCore;
use crate::dropped::DropReason;
use crate::event::Command;
use crate::task::Task;
use crate::vertex_view::combine;

impl JobCore {
    pub(crate) fn task_reported(&mut self, report: TaskReport, out: &mut Vec<Command>) {
        let task = match self.job.live_task(&report.attempt) {
            Ok(task) => task,
            Err(reason) => return self.job.drop_message(reason),
        };
        self.merge_stats(task, &report.stats);
        if !report.final_notes.is_empty() {
            self.job.subtask_mut(task).final_notes = Arc::new(report.final_notes);
        }
        if !report.accumulators.is_empty() {
            self.job.subtask_mut(task).accumulators = Arc::new(report.accumulators);
        }
        self.job.keeps_checkpoints |= report.has_uncommitted && self.job.view.status == JobStatus::Cancelling;
        let canceling = self.job.subtask(task).state == ExecutionState::Canceling;
        match report.state {
            ExecutionState::Initializing | ExecutionState::Running => self.task_advanced(task, report.state),
            // The task finished before it heard of the cancellation: it ends as canceled, as in Flink.
            ExecutionState::Finished if canceling => self.task_canceled(task, out),
            ExecutionState::Finished => {
                self.job.enter(task, ExecutionState::Finished);
                self.coordinator.finished_during_checkpoints(&mut self.job, task, out);
                self.tasks_ended(out);
            }
            ExecutionState::Canceled if canceling => self.task_canceled(task, out),
            ExecutionState::Canceled => {
                let failure = Failure::new(FailureKind::Internal, "the task was cancelled, but not by the JobMaster");
                self.task_failed(task, &failure, out);
            }
            ExecutionState::Failed => {
                if report.suspects_record {
                    self.suspected.insert(task.vertex, report.attempt);
                }
                let unexplained = || Failure::new(FailureKind::Internal, "the task failed without reporting a cause");
                self.task_failed(task, &report.failure.unwrap_or_else(unexplained), out);
            }
            ExecutionState::Canceling if canceling => {}
            _ => self.job.drop_message(DropReason::OutOfOrder),
        }
    }

    /// Advances a task's state. Ignores reports that arrive out of order.
    fn task_advanced(&mut self, task: Task, state: ExecutionState) {
        let present = self.job.subtask(task).state;
        let forwards = match state {
            ExecutionState::Initializing => present == ExecutionState::Deploying,
            _ => matches!(present, ExecutionState::Deploying | ExecutionState::Initializing),
        };
        if forwards {
            self.job.enter(task, state);
            self.note_start();
        } else {
            self.job.drop_message(DropReason::OutOfOrder);
        }
    }

    pub(crate) fn stats_updated(&mut self, stats: &[(AttemptId, TaskStats)]) {
        for (attempt, stats) in stats {
            match self.job.live_task(attempt) {
                Ok(task) => {
                    let earlier = self.job.subtask(task).stats;
                    self.coordinator.note_progress(&mut self.job, task, &earlier, stats);
                    self.merge_stats(task, stats);
                }
                // The task ended while the heartbeat was on its way.
                Err(reason) => self.job.drop_message(reason),
            }
        }
    }

    /// Merges counters by taking the maximum. Counters only grow, so the order of messages does not matter.
    fn merge_stats(&mut self, task: Task, stats: &TaskStats) {
        let merged = combine(&self.job.subtask(task).stats, stats, u64::max);
        if merged != self.job.subtask(task).stats {
            self.job.subtask_mut(task).stats = merged;
        }
    }
}
