//! The state that all parts of the core share: the job's specification, tasks and public view.
//!
//! Invariant: a task's state changes only in [`Job::enter`] and [`Job::renew`], so that the number of unfinished tasks
//! is right.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_graph::SlotSharing;
use millrace_protocol::TaskOrder;
use millrace_types::{AttemptId, ExecutionState, Failure, JobStatus, TaskManagerId, Timestamp, VertexId};

use crate::checkpoints::CheckpointsView;
use crate::dropped::DropReason;
use crate::event::{Command, WriteId};
use crate::phase::Phase;
use crate::regions::Regions;
use crate::rescales::{RescaleEnd, SchedulerState};
use crate::spec::JobSpec;
use crate::task::Task;
use crate::vertex_view::SubtaskView;
use crate::view::JobView;

/// A job and its tasks. The parts of the core read it, and change tasks through it.
#[derive(Debug)]
pub(crate) struct Job {
    pub spec: JobSpec,
    /// Only the core changes the phase.
    pub phase: Phase,
    pub sharing: SlotSharing,
    pub regions: Regions,
    pub vertex_positions: BTreeMap<VertexId, usize>,
    pub view: JobView,
    /// Regions to deploy next.
    pub pending: BTreeSet<usize>,
    /// Number of subtasks whose state is not terminal.
    pub unfinished: u32,
    pub now: Timestamp,
    pub writes: u64,
    /// Whether a cancellation must leave the checkpoints, whatever the options say.
    pub keeps_checkpoints: bool,
}

impl Job {
    /// Returns all tasks, in the order of the vertices.
    pub(crate) fn all_tasks(&self) -> Vec<Task> {
        let vertices = self.spec.graph.vertices.iter().enumerate();
        vertices.flat_map(|(vertex, job)| (0..job.parallelism).map(move |subtask| Task { vertex, subtask })).collect()
    }

    /// Returns the tasks that have not ended.
    pub(crate) fn unfinished_tasks(&self) -> Vec<Task> {
        self.all_tasks().into_iter().filter(|task| !self.subtask(*task).state.is_terminal()).collect()
    }

    /// Returns the tasks of a region.
    pub(crate) fn tasks_of(&self, region: usize) -> Vec<Task> {
        let subtasks = |vertex: usize| (0..self.spec.graph.vertices[vertex].parallelism).map(move |n| (vertex, n));
        let vertices = self.regions.vertices(region).iter().copied();
        vertices.flat_map(subtasks).map(|(vertex, subtask)| Task { vertex, subtask }).collect()
    }

    /// Returns the tasks to deploy next, including those that have to end first.
    pub(crate) fn pending_tasks(&self) -> Vec<Task> {
        self.pending.iter().flat_map(|region| self.tasks_of(*region)).collect()
    }

    pub(crate) fn region_of(&self, task: Task) -> usize {
        self.regions.of_vertex(task.vertex)
    }

    pub(crate) fn subtask(&self, task: Task) -> &SubtaskView {
        &self.view.vertices[task.vertex].subtasks[task.subtask as usize]
    }

    pub(crate) fn subtask_mut(&mut self, task: Task) -> &mut SubtaskView {
        &mut Arc::make_mut(&mut self.view.vertices[task.vertex]).subtasks[task.subtask as usize]
    }

    /// Changes the state of a task.
    pub(crate) fn enter(&mut self, task: Task, state: ExecutionState) {
        let now = self.now;
        self.subtask_mut(task).enter(state, now);
        if state.is_terminal() {
            self.unfinished -= 1;
        }
    }

    /// Records a task's failure. The task ends as canceled if it was being cancelled, otherwise as failed.
    pub(crate) fn enter_failed(&mut self, task: Task, failure: &Failure) {
        let canceling = self.subtask(task).state == ExecutionState::Canceling;
        // Nobody knows whether it has committed the newest checkpoint.
        self.keeps_checkpoints |= self.view.status == JobStatus::Cancelling;
        self.subtask_mut(task).fail(failure);
        self.enter(task, if canceling { ExecutionState::Canceled } else { ExecutionState::Failed });
    }

    /// Prepares a task that has ended to run again, under the next attempt number.
    pub(crate) fn renew(&mut self, task: Task) {
        let now = self.now;
        let max = self.spec.options.attempts_max;
        self.subtask_mut(task).renew(now, max);
        self.unfinished += 1;
        self.enter(task, ExecutionState::Scheduled);
    }

    pub(crate) fn attempt_id(&self, task: Task) -> AttemptId {
        AttemptId {
            job: self.spec.job,
            vertex: self.spec.graph.vertices[task.vertex].id,
            subtask: task.subtask,
            attempt: self.subtask(task).attempt,
        }
    }

    /// Returns Flink's name of a task: `Source: lines -> split (1/2)`.
    pub(crate) fn task_name(&self, task: Task) -> String {
        let vertex = &self.spec.graph.vertices[task.vertex];
        format!("{} ({}/{})", vertex.name, task.subtask + 1, vertex.parallelism)
    }

    /// Returns the task of an attempt, if the attempt is current, was deployed and has not ended.
    pub(crate) fn live_task(&self, attempt: &AttemptId) -> Result<Task, DropReason> {
        if attempt.job != self.spec.job {
            return Err(DropReason::UnknownTask);
        }
        let vertex = *self.vertex_positions.get(&attempt.vertex).ok_or(DropReason::UnknownTask)?;
        let subtasks = &self.view.vertices[vertex].subtasks;
        let subtask = subtasks.get(attempt.subtask as usize).ok_or(DropReason::UnknownTask)?;
        if subtask.attempt != attempt.attempt {
            return Err(DropReason::StaleAttempt);
        }
        if subtask.state.is_terminal() {
            return Err(DropReason::TaskEnded);
        }
        if subtask.task_manager.is_none() {
            return Err(DropReason::NotDeployed);
        }
        Ok(Task { vertex, subtask: attempt.subtask })
    }

    /// Returns the unfinished tasks that were deployed to a TaskManager.
    pub(crate) fn unfinished_on(&self, task_manager: &TaskManagerId) -> Vec<Task> {
        let mut tasks = self.unfinished_tasks();
        tasks.retain(|task| self.subtask(*task).task_manager.as_ref() == Some(task_manager));
        tasks
    }

    /// Returns whether the job's tasks are deployed, and none of them is being stopped.
    pub(crate) fn is_running(&self) -> bool {
        matches!(self.phase, Phase::Running)
    }

    /// Says why a job that is not running takes no savepoint or upgrade, and how to keep its state.
    pub(crate) fn why_no_snapshot(&self) -> String {
        let why = format!("the job is {}: its tasks must be running", self.view.status);
        if self.view.status != JobStatus::Restarting {
            return why;
        }
        format!(
            "{why}. If the job keeps restarting, `millrace cancel --keep-checkpoints` saves its state for `millrace \
             run -s`"
        )
    }

    /// Returns whether the job has started and is not failing, cancelling or ending.
    pub(crate) fn is_ongoing(&self) -> bool {
        matches!(self.phase, Phase::Waiting | Phase::Running | Phase::Restarting { .. })
    }

    /// Returns whether all tasks run or have finished.
    pub(crate) fn tasks_run(&self) -> bool {
        use ExecutionState::{Finished, Running};
        self.all_tasks().into_iter().all(|task| matches!(self.subtask(task).state, Running | Finished))
    }

    /// Returns whether a task reads the job's input.
    pub(crate) fn is_source(&self, task: Task) -> bool {
        self.spec.graph.edges.iter().all(|edge| edge.target_vertex != task.vertex)
    }

    /// Returns whether a region runs or will run again.
    pub(crate) fn is_active(&self, region: usize) -> bool {
        let ended = |task: Task| self.subtask(task).state.is_terminal();
        self.pending.contains(&region) || !self.tasks_of(region).into_iter().all(ended)
    }

    /// Sends an order to a task, if it was deployed.
    pub(crate) fn order(&self, task: Task, order: TaskOrder, out: &mut Vec<Command>) {
        if let Some(task_manager) = self.subtask(task).task_manager.clone() {
            out.push(Command::Order { task_manager, attempt: self.attempt_id(task), order });
        }
    }

    /// Returns the public view of the checkpoints.
    pub(crate) fn checkpoints_view(&mut self) -> &mut CheckpointsView {
        Arc::make_mut(&mut self.view.checkpoints)
    }

    /// Ends the rescale that is in progress, if there is one.
    pub(crate) fn end_rescale(&mut self, end: RescaleEnd) {
        if self.view.rescales.in_progress().is_none() {
            return;
        }
        let history = Arc::make_mut(&mut self.view.rescales);
        if let (RescaleEnd::Succeeded, Some(current)) = (end, history.current()) {
            for (vertex, running) in current.vertices.iter_mut().zip(&self.spec.graph.vertices) {
                vertex.after = Some(running.parallelism);
            }
        }
        history.end(end, self.now);
    }

    /// Records a change of the scheduler's state in the rescale that is in progress.
    pub(crate) fn note_scheduler(&mut self, state: SchedulerState) {
        if self.view.rescales.in_progress().is_some() {
            Arc::make_mut(&mut self.view.rescales).enter(state, self.now);
        }
    }

    pub(crate) fn drop_message(&mut self, reason: DropReason) {
        self.view.dropped.count(reason);
    }

    pub(crate) fn next_write(&mut self) -> WriteId {
        self.writes += 1;
        WriteId(self.writes)
    }
}
