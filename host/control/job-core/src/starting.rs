//! Tasks that fail to start although their code has run before. The machine is then the likelier cause: its compiler was
//! killed, its memory is short, or it lacks an option. So the job tries again, elsewhere if it can.

use millrace_types::{ExecutionState, Failure, FailureKind};

use crate::core::JobCore;
use crate::starts::Starts;
use crate::task::Task;

impl JobCore {
    /// Notes if all tasks run.
    pub(crate) fn note_start(&mut self) {
        if self.job.is_running() && self.job.tasks_run() {
            let tasks = self.job.unfinished_tasks().into_iter();
            let ran_on = tasks.filter_map(|task| self.job.subtask(task).task_manager.clone()).collect();
            self.starts = Starts { has_run: true, ran_on, move_retries: None };
        }
    }

    fn has_started(&self, task: Task) -> bool {
        self.job.subtask(task).timestamps.contains_key(&ExecutionState::Running)
    }

    /// Returns whether a failure may be due to the TaskManager on which a task was to start.
    pub(crate) fn failed_to_start(&self, failure: &Failure, task: Option<Task>) -> bool {
        use FailureKind::{
            Compile, Connector, Internal, InvalidApplication, Memory, NoResources, NonDeterministicGraph, Storage,
        };
        let may_be_local = matches!(
            failure.kind,
            Compile
                | Connector
                | Internal
                | InvalidApplication
                | Memory
                | NoResources
                | NonDeterministicGraph
                | Storage
        );
        may_be_local && self.starts.has_run && task.is_some_and(|task| !self.has_started(task))
    }

    /// Returns the pause before a job that has stopped to move tries again; `None` if its restart strategy decides.
    pub(crate) fn move_retry_delay(&mut self, region: usize) -> Option<u64> {
        let may_have_written =
            || self.job.tasks_of(region).into_iter().any(|task| self.writes(task) && self.has_started(task));
        let would_repeat = self.job.spec.options.repeats_output && may_have_written();
        if would_repeat {
            return None;
        }

        self.starts.move_retries.as_mut()?.next_pause_ms()
    }

    fn writes(&self, task: Task) -> bool {
        let nodes = &self.job.spec.graph.vertices[task.vertex].nodes;
        nodes.iter().any(|(_, node)| matches!(node.kind, millrace_graph::NodeKind::NativeSink(_)))
    }
}
