//! Publishes a job's results without waiting for the interval.
//!
//! Tables are published when all source readers have caught up with their initial backlog, and when input reaches a job
//! that has been idle. Streams are published when their sink reports output (decision 124).

use millrace_graph::JobVertex;
use millrace_types::{AttemptId, CheckpointId, ExecutionState};

use super::coordinator::Coordinator;
use super::view::Backfill;
use crate::job::Job;
use crate::task::Task;

impl Job {
    /// Returns whether the job's source readers should report when they have caught up.
    pub(crate) fn publishes_early(&self) -> bool {
        self.spec.graph.vertices.iter().any(JobVertex::keeps_table)
    }
}

impl Coordinator {
    /// Notes a reader that has yet to catch up.
    pub(crate) fn await_backfill(&mut self, job: &mut Job, reader: Task) {
        self.catching_up.insert(reader);
        job.checkpoints_view().backfill = Backfill::Reading;
    }

    pub(crate) fn caught_up(&mut self, job: &mut Job, attempt: &AttemptId) {
        match job.live_task(attempt) {
            Ok(_) if self.catching_up.is_empty() => self.pace.hurry(),
            Ok(reader) => drop(self.catching_up.remove(&reader)),
            Err(reason) => job.drop_message(reason),
        }
    }

    pub(crate) fn output_pending(&mut self, job: &mut Job, attempt: &AttemptId, after: Option<CheckpointId>) {
        if let Err(reason) = job.live_task(attempt) {
            return job.drop_message(reason);
        }
        if !job.spec.options.commits_cheaply {
            return;
        }

        // A checkpoint in progress may still be written, and use up the time before it.
        if self.pending.is_empty() {
            self.pace.earn(job.now, job.spec.checkpoints.interval_ms.unwrap_or_default());
        }
        self.pace.output_pending(after);
    }

    /// Asks for a checkpoint once every reader has caught up or has reached the end of its input.
    pub(super) fn publish_backfill(&mut self, job: &mut Job) {
        if job.view.checkpoints.backfill != Backfill::Reading {
            return;
        }

        let is_behind = |reader: &Task| {
            // A rescale may have removed the subtask.
            let subtask = job.view.vertices[reader.vertex].subtasks.get(reader.subtask as usize);
            subtask.is_some_and(|subtask| subtask.state != ExecutionState::Finished)
                && !self.awaiting.contains(&job.attempt_id(*reader))
        };
        if job.is_running() && !self.catching_up.iter().any(is_behind) {
            self.catching_up.clear();
            job.checkpoints_view().backfill = Backfill::ReadAfter(self.ids.last_before());
            self.at_once = true;
        }
    }
}
