//! Triggering of checkpoints: when one starts, and which tasks are triggered directly.

use std::collections::BTreeSet;

use millrace_graph::Partitioning;
use millrace_protocol::TaskOrder;
use millrace_types::{Alignment, AttemptId, Barrier, CheckpointId, ExecutionState, SnapshotKind, Timestamp};

use super::coordinator::{Coordinator, Pending, Request, Stage};
use super::view::{CheckpointStatus, CheckpointView};
use crate::event::Command;
use crate::job::Job;
use crate::sources::Sources;
use crate::task::Task;

impl Coordinator {
    /// Runs after each step: reserves ids, writes pointers and triggers the next checkpoint.
    pub(crate) fn advance(&mut self, job: &mut Job, sources: &Sources, out: &mut Vec<Command>) {
        self.reserve_ids(job, out);
        self.persist_next(job, out);
        self.publish_backfill(job);
        self.take_upgrade(job, sources, out);
        while self.snapshot_due(job).is_some_and(|due| due <= job.now)
            && self.tasks_can_snapshot(job)
            && let Some(id) = self.ids.take()
        {
            let request = self.requests.pop_front();
            let unrequested = if self.moving.is_wanted { SnapshotKind::Move } else { SnapshotKind::Checkpoint };
            let kind = request.as_ref().map_or(unrequested, Request::kind);
            self.trigger(job, sources, id, kind, request, out);
        }
        self.store_held(job, out);
    }

    /// Returns when the next checkpoint is due, considering only time and other checkpoints.
    fn snapshot_due(&self, job: &Job) -> Option<Timestamp> {
        let held = self.pending.values().filter(|pending| pending.is_held()).count();
        let concurrent = (self.pending.len() - held) as u32;
        if !job.is_running() || concurrent >= job.spec.checkpoints.max_concurrent {
            return None;
        }
        // No other checkpoint runs beside that of an upgrade or a move.
        if (self.upgrade_is_due() && held == 0) || self.is_moving() {
            return None;
        }
        if !self.requests.is_empty() {
            return Some(job.now);
        }
        if self.moving.is_wanted {
            return self.pending.is_empty().then_some(job.now);
        }
        // Take no periodic checkpoints while the job is stopping with a savepoint.
        let interval_ms = job.spec.checkpoints.interval_ms.filter(|_| self.stop.is_none())?;
        if self.at_once {
            return Some(job.now);
        }
        let paused = self.ended_at.map(|ended| ended.plus_ms(job.spec.checkpoints.min_pause_ms));
        // The pause also holds back an early checkpoint that is the first after a start.
        let shortest_ms = job.spec.checkpoints.interval_ms_min.max(job.spec.checkpoints.min_pause_ms);
        let interval_ms = if self.may_slow_down(job) { self.pace.slowed_interval_ms(interval_ms) } else { interval_ms };
        Some(self.pace.due(job.spec.job, self.triggered_at, interval_ms, shortest_ms)).max(paused)
    }

    /// A held savepoint waits for the next checkpoint.
    fn may_slow_down(&self, job: &Job) -> bool {
        job.spec.options.is_between_streams && self.pending.is_empty()
    }

    /// Returns whether all tasks run or have finished, and a checkpoint of them is useful.
    pub(crate) fn tasks_can_snapshot(&self, job: &Job) -> bool {
        let asked = self.requests.front();
        let mut running = 0;
        let mut finished = 0;
        for task in job.all_tasks() {
            match job.subtask(task).state {
                ExecutionState::Running => running += 1,
                ExecutionState::Finished => finished += 1,
                _ => return false,
            }
        }
        let is_awaited = self.pending.values().any(Pending::is_held);
        let wanted = asked.is_some() || self.at_once || self.moving.is_wanted || is_awaited;
        // A request that stops the job is served even if all tasks have finished, and so are the requests before it.
        let stops = self.requests.iter().any(|request| request.stop.is_some());
        (running > 0 || stops) && (finished == 0 || wanted || job.spec.checkpoints.after_tasks_finish)
    }

    /// Returns the next deadline of the checkpoints.
    pub(crate) fn checkpoint_deadline(&self, job: &Job) -> Option<Timestamp> {
        let due = self.snapshot_due(job).filter(|_| self.ids.has_next() && self.tasks_can_snapshot(job));
        let pending = self.pending.values().filter_map(|pending| match pending.stage {
            Stage::Persisting(..) => None,
            Stage::Reading(_, retry_at) => retry_at,
            _ => Some(pending.deadline),
        });
        let ids = self.ids.retry_at().filter(|_| job.is_ongoing());
        pending.chain(due).chain(ids).chain(self.upgrade_deadline()).min()
    }

    pub(crate) fn trigger(
        &mut self,
        job: &mut Job,
        sources: &Sources,
        id: CheckpointId,
        kind: SnapshotKind,
        request: Option<Request>,
        out: &mut Vec<Command>,
    ) {
        let barrier = Barrier {
            checkpoint: id,
            triggered_at: job.now,
            kind,
            drain: request.as_ref().and_then(|request| request.stop).is_some_and(|stop| stop.drain),
            alignment: alignment_at(job, kind),
            folder: request.as_ref().and_then(|request| request.folder.clone()),
        };
        // Tasks that an aborted savepoint has drained no longer read their input, so no barrier would reach them.
        let repeats_drain = barrier.drain && self.stop.as_ref().is_some_and(|stop| stop.drained);
        if barrier.drain {
            self.drain(job, out);
        }
        let finished = |task: &Task| job.subtask(*task).state == ExecutionState::Finished;
        let (finished, awaited): (BTreeSet<_>, BTreeSet<_>) = job.all_tasks().into_iter().partition(finished);
        for task in &awaited {
            if repeats_drain || producers_finished(job, *task, &finished) {
                job.order(*task, TaskOrder::TriggerCheckpoint(barrier.clone()), out);
            }
        }
        show_begun(job, &barrier, &awaited);
        let complete = awaited.is_empty();
        let deadline = job.now.plus_ms(job.spec.checkpoints.timeout_ms);
        let pending = Pending {
            barrier,
            stage: Stage::Collecting,
            awaited,
            acknowledged: Default::default(),
            finished,
            request,
            deadline,
        };
        debug_assert!(self.pending.last_key_value().is_none_or(|(last, _)| *last < id));
        self.pending.insert(id, pending);
        if !kind.is_savepoint() {
            self.triggered_at = job.now;
            self.at_once = false;
            self.pace.triggered(id);
        }
        if complete {
            self.all_acknowledged(job, sources, id, out);
        }
    }

    /// Aborts and retries the checkpoints that wait for a finished task, since they can never complete. Once all
    /// sources of a region have finished, tasks with transactions wait for one more checkpoint.
    pub(crate) fn finished_during_checkpoints(&mut self, job: &mut Job, task: Task, out: &mut Vec<Command>) {
        let waits = |pending: &Pending| pending.awaited.contains(&task);
        let over: Vec<_> = self.pending.iter().filter(|(_, p)| waits(p)).map(|(id, _)| *id).collect();
        for id in over {
            let request = self.pending.get_mut(&id).and_then(|pending| pending.request.take());
            match request {
                // A snapshot that the user requested is taken again.
                Some(request) => self.requests.push_front(request),
                None => self.at_once = true,
            }
            self.abort(
                job,
                id,
                &format!("{} finished before it acknowledged the checkpoint", job.task_name(task)),
                out,
            );
        }
        self.finished_during_upgrade(task, out);
        let tasks = job.tasks_of(job.region_of(task));
        let ended = |task: &Task| job.subtask(*task).state.is_terminal();
        let is_source = |task: &Task| job.is_source(*task);
        if tasks.iter().filter(|task| is_source(task)).all(ended) && !tasks.iter().all(ended) {
            self.at_once = true;
        }
    }

    /// Records that a task waits for its final checkpoint. If all running tasks wait, or wait for such a task, the
    /// checkpoint starts at once: waiting for the interval would gain nothing.
    pub(crate) fn awaiting_checkpoint(&mut self, job: &mut Job, attempt: AttemptId) {
        if let Err(reason) = job.live_task(&attempt) {
            return job.drop_message(reason);
        }
        let live: BTreeSet<AttemptId> = job.unfinished_tasks().into_iter().map(|task| job.attempt_id(task)).collect();
        let awaiting = &mut self.awaiting;
        awaiting.insert(attempt);
        awaiting.retain(|attempt| live.contains(attempt));
        // A task ends its outputs only after its final checkpoint, so those downstream cannot get to their own before.
        let (waiting, working): (Vec<Task>, Vec<Task>) =
            job.unfinished_tasks().into_iter().partition(|task| awaiting.contains(&job.attempt_id(*task)));
        let mut held: BTreeSet<usize> = BTreeSet::new();
        let mut upstream: Vec<usize> = waiting.iter().map(|task| task.vertex).collect();
        upstream.dedup();
        while let Some(vertex) = upstream.pop() {
            let edges = job.spec.graph.edges.iter().filter(|edge| edge.source_vertex == vertex);
            upstream.extend(edges.map(|edge| edge.target_vertex).filter(|target| held.insert(*target)));
        }
        if working.iter().all(|task| held.contains(&task.vertex)) {
            self.at_once = true;
        }
    }
}

/// Returns how channels are aligned. In-flight records of a broadcast exchange cannot be restored to a different number
/// of consumers. So a job with such an exchange uses aligned barriers if it may be rescaled. Flink also aligns barriers
/// on broadcast exchanges.
fn alignment_at(job: &Job, kind: SnapshotKind) -> Alignment {
    let broadcasts = || job.spec.graph.edges.iter().any(|edge| edge.partitioning == Partitioning::Broadcast);
    match job.spec.checkpoints.alignment(kind) {
        Alignment::Unaligned { .. } if job.spec.options.adaptive.is_some() && broadcasts() => Alignment::Aligned,
        alignment => alignment,
    }
}

/// Returns whether a task must be triggered directly: it has no inputs, or all its producers have finished.
fn producers_finished(job: &Job, task: Task, finished: &BTreeSet<Task>) -> bool {
    let graph = &job.spec.graph;
    let mut edges = graph.edges.iter().enumerate().filter(|(_, edge)| edge.target_vertex == task.vertex);
    edges.all(|(position, edge)| {
        let mut sources = graph.sources_of(position, task.subtask);
        sources.all(|subtask| finished.contains(&Task { vertex: edge.source_vertex, subtask }))
    })
}

fn show_begun(job: &mut Job, barrier: &Barrier, awaited: &BTreeSet<Task>) {
    let mut view = CheckpointView {
        id: barrier.checkpoint,
        kind: barrier.kind,
        status: CheckpointStatus::InProgress,
        unaligned: matches!(barrier.alignment, millrace_types::Alignment::Unaligned { .. }),
        triggered_at: job.now,
        acknowledged_at: None,
        failed_at: None,
        failure: None,
        location: None,
        discarded: false,
        vertices: Default::default(),
        subtasks: awaited.len() as u32,
        acknowledged: 0,
        stats: Default::default(),
    };
    for task in awaited {
        let vertex = &job.spec.graph.vertices[task.vertex];
        let taken = view.vertices.entry(vertex.id).or_default();
        std::sync::Arc::make_mut(taken).parallelism = vertex.parallelism;
    }
    job.checkpoints_view().begin(view);
}
