//! Attempt numbers. A subtask never reuses a number, even after a JobManager restart, so the job can always recognize
//! messages of earlier attempts.
//!
//! Invariants:
//! - An attempt number is recorded before any task is deployed with it. The first numbers of a new job are recorded
//!   with the job itself. A later leader therefore knows the current attempts and adopts no others.
//! - Each number is used with only one parallelism of its vertex.

use millrace_types::{ExecutionState, Timestamp};

use crate::event::{Command, WriteId};
use crate::job::Job;
use crate::task::Task;

/// Recorded attempt numbers, and the write that changes them.
#[derive(Debug)]
pub(crate) struct AttemptRecord {
    /// Durably recorded numbers, by vertex.
    pub recorded: Vec<u32>,
    /// Numbers being written, with the write in progress or the time of the next try.
    write: Option<(Vec<u32>, Result<WriteId, Timestamp>)>,
}

impl AttemptRecord {
    pub fn new(recorded: Vec<u32>) -> Self {
        Self { recorded, write: None }
    }

    /// Returns when a failed write is retried.
    pub fn retry_at(&self) -> Option<Timestamp> {
        self.write.as_ref().and_then(|(_, write)| write.err())
    }

    /// Returns the highest number that has to be recorded before the waiting tasks are deployed.
    pub fn unrecorded(&self, job: &Job) -> Option<u32> {
        let wanted = wanted(job);
        if wanted == self.recorded { None } else { wanted.into_iter().max() }
    }

    /// Records the numbers needed next, while the job waits for other things. One that would repeat output records them
    /// last, so that the next leader can tell from them whether tasks have run.
    pub fn record(&mut self, job: &mut Job, out: &mut Vec<Command>) {
        if !job.spec.options.repeats_output {
            self.record_to_deploy(job, out);
        }
    }

    /// Records the numbers needed next, unless they are recorded or a write is in progress.
    pub fn record_to_deploy(&mut self, job: &mut Job, out: &mut Vec<Command>) {
        let attempts = wanted(job);
        if attempts != self.recorded && self.write.is_none() {
            let write = job.next_write();
            self.write = Some((attempts.clone(), Ok(write)));
            out.push(Command::PersistAttempts { write, attempts });
        }
    }

    /// Handles the completion of a write. Returns whether it was a write of attempt numbers.
    pub fn written(&mut self, written: WriteId) -> bool {
        match self.write.take() {
            Some((attempts, Ok(write))) if write == written => {
                self.recorded = attempts;
                true
            }
            other => {
                self.write = other;
                false
            }
        }
    }

    /// Handles a failed write. Returns whether it was a write of attempt numbers.
    pub fn write_failed(&mut self, job: &Job, failed: WriteId) -> bool {
        match &mut self.write {
            Some((_, write)) if *write == Ok(failed) => {
                *write = Err(job.now.plus_ms(job.spec.options.persist_retry_ms));
                true
            }
            _ => false,
        }
    }

    /// Retries a failed write when the retry is due, if the numbers are still needed.
    pub fn deadline(&mut self, job: &mut Job, out: &mut Vec<Command>) {
        if self.retry_at().is_some_and(|retry_at| retry_at <= job.now) {
            self.write = None;
            self.record_to_deploy(job, out);
        }
    }
}

/// Returns the attempt number that each vertex's tasks will have after the next deployment.
fn wanted(job: &Job) -> Vec<u32> {
    let of_vertex = |(vertex, subtasks): (usize, u32)| {
        let pending = job.pending.contains(&job.regions.of_vertex(vertex));
        let of_task = |subtask| {
            let subtask = job.subtask(Task { vertex, subtask });
            match subtask.state {
                ExecutionState::Created | ExecutionState::Scheduled => subtask.attempt,
                // The subtask will run again.
                _ if pending => subtask.attempt.saturating_add(1),
                _ => subtask.attempt,
            }
        };
        (0..subtasks).map(of_task).max().unwrap_or(0)
    };
    job.spec.graph.vertices.iter().map(|vertex| vertex.parallelism).enumerate().map(of_vertex).collect()
}
