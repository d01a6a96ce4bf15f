//! Adopts the tasks after all have been reported, and rebuilds the old leader's view of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_graph::{JobGraph, SlotSharing};
use millrace_protocol::{ReaderPresence, SplitRequest, TaskOrder};
use millrace_types::{AttemptId, CheckpointId, ExecutionState, JobStatus, NodeId};

use super::adoption::{Adoption, Found, Refusal};
use crate::core::JobCore;
use crate::deployment::Places;
use crate::event::Command;
use crate::split_assigner::SplitAssigner;
use crate::task::Task;
use crate::vertex_view::{SubtaskView, VertexView};

impl JobCore {
    /// Returns the graph at the parallelism at which the job runs.
    pub(super) fn adopted_graph(&self, parallelism: &BTreeMap<usize, u32>) -> Result<JobGraph, Refusal> {
        let runs_at = |vertex: usize| parallelism.get(&vertex).copied().unwrap_or(0);
        let graph = match &self.scaling {
            Some(_) => self.job.spec.graph.resized(runs_at),
            None => (*self.job.spec.graph).clone(),
        };
        match graph.vertices.iter().enumerate().find(|(at, vertex)| vertex.parallelism != runs_at(*at)) {
            Some((at, vertex)) => {
                Err(format!("{} runs at a parallelism of {}, which does not fit the job", vertex.name, runs_at(at)))
            }
            None => Ok(graph),
        }
    }

    /// Returns the splits of the sources as their readers reported them.
    pub(super) fn adopted_splits(&self, adoption: &Adoption) -> Result<BTreeMap<NodeId, SplitAssigner>, Refusal> {
        let mut adopted = BTreeMap::new();
        for (vertex, node, source) in self.job.spec.graph.sources() {
            let Some(assigner) = self.sources.assigner(node) else { continue };
            let newest = self.coordinator.ladder().next_back();
            let restored = newest.is_some_and(|kept| {
                kept.stored.checkpoint.operators.get(&source.uid).is_some_and(|state| state.source.is_some())
            });
            let mut readers: BTreeMap<AttemptId, &ReaderPresence> = BTreeMap::new();
            for (_, found) in adoption.tasks.iter().filter(|(task, _)| task.vertex == vertex) {
                let reader = found.presence.reader.as_ref().filter(|reader| reader.node == node);
                let reader =
                    reader.ok_or_else(|| format!("a task of source \"{}\" does not report its splits", source.name))?;
                readers.insert(found.presence.attempt, reader);
            }
            let assigner = assigner.clone().adopt(&readers, restored);
            adopted.insert(node, assigner.map_err(|why| format!("source \"{}\": {why}", source.name))?);
        }
        Ok(adopted)
    }

    /// Returns the checkpoint that each region's tasks started from. Fails if the tasks of a region do not agree.
    pub(super) fn restored_by_region(&self, adoption: &Adoption) -> Result<BTreeMap<usize, CheckpointId>, Refusal> {
        let mut regions: BTreeMap<usize, Option<CheckpointId>> = BTreeMap::new();
        for (task, found) in &adoption.tasks {
            let from = found.presence.restored_from;
            if *regions.entry(self.job.region_of(*task)).or_insert(from) != from {
                return Err("tasks that exchange records were restored from different checkpoints".to_owned());
            }
        }
        Ok(regions.into_iter().filter_map(|(region, from)| Some((region, from?))).collect())
    }

    /// Takes over the tasks without restarting them.
    pub(super) fn adopt(
        &mut self,
        adoption: Adoption,
        graph: JobGraph,
        slots: Places,
        splits: BTreeMap<NodeId, SplitAssigner>,
        out: &mut Vec<Command>,
    ) {
        if let Ok(restored) = self.restored_by_region(&adoption) {
            self.coordinator.restored_from = restored;
        }
        self.job.sharing = SlotSharing::of(&graph);
        self.job.spec.graph = Arc::new(graph);
        self.job.view.graph = Arc::clone(&self.job.spec.graph);
        self.show_adopted(&adoption);
        self.job.pending.clear();
        for (node, assigner) in splits {
            self.sources.set(&mut self.job, node, assigner);
        }
        self.restarts.deployed(self.job.now);
        if let Some(scaling) = &mut self.scaling {
            scaling.adopted(&self.job.spec.graph, self.job.now);
        }
        self.coordinator.triggered_at = self.job.now;
        // If a newer checkpoint was unreadable, take one at once: no usable checkpoint has the tasks' recent progress.
        self.coordinator.at_once = self.job.spec.lost.is_some();
        // The old leader may not have published a backfill that had just finished.
        self.coordinator.at_once |= self.job.publishes_early();
        if self.job.spec.options.commits_cheaply {
            self.coordinator.pace.assume_output();
        }
        for (reader, _) in adoption.tasks.iter().filter(|(_, found)| found.presence.is_catching_up) {
            self.coordinator.await_backfill(&mut self.job, *reader);
        }
        self.note_start();
        self.take_slots(&adoption, slots, out);
        self.note_takeover(true, "all its tasks were alive and continued from its newest checkpoint", out);
        let completed = self.coordinator.ladder().next_back().map(|kept| kept.id());
        let over = self.coordinator.ids.last_before();
        let has_stopped =
            self.coordinator.retained.last().is_some_and(|kept| kept.stored.checkpoint.kind.is_savepoint());
        for task in self.job.unfinished_tasks() {
            // The store of a table would end too early (`checkpoints/tables.rs`).
            let completed = completed.filter(|_| has_stopped || !self.job.keeps_table(task));
            self.job.order(task, TaskOrder::Adopt { completed, over }, out);
        }
        for Found { presence, .. } in adoption.tasks.into_values().filter(|found| !found.presence.state.is_terminal()) {
            if presence.awaits_checkpoint {
                self.coordinator.awaiting_checkpoint(&mut self.job, presence.attempt);
            }
            if let Some(reader) = presence.reader.filter(|reader| reader.requested) {
                let request = SplitRequest {
                    attempt: presence.attempt,
                    node: reader.node,
                    finished: Vec::new(),
                    report: None,
                    lookahead: None,
                };
                self.sources.request(&mut self.job, &request, out);
            }
        }
        self.tasks_ended(out);
    }

    fn show_adopted(&mut self, adoption: &Adoption) {
        let view = |(vertex, job_vertex): (usize, &millrace_graph::JobVertex)| {
            let subtask = |subtask| {
                let task = Task { vertex, subtask };
                adoption.tasks.get(&task).map_or_else(
                    || {
                        // Only the tasks of a region that has finished can be missing.
                        let attempt = self.attempts.recorded.get(vertex).copied().unwrap_or(0);
                        SubtaskView { state: ExecutionState::Finished, ..SubtaskView::new(attempt, self.job.now) }
                    },
                    |found| SubtaskView::adopted(&found.task_manager, &found.presence),
                )
            };
            Arc::new(VertexView { subtasks: (0..job_vertex.parallelism).map(subtask).collect() })
        };
        self.job.view.vertices = self.job.spec.graph.vertices.iter().enumerate().map(view).collect();
        let running = self.job.view.vertices.iter().flat_map(|vertex| &vertex.subtasks);
        let running_since = running.filter_map(|subtask| subtask.started_at()).min().unwrap_or(self.job.now);
        self.job.unfinished = self.job.unfinished_tasks().len() as u32;
        self.job.view.enter(JobStatus::Running, running_since);
        self.job.view.timestamps.remove(&JobStatus::Reconciling);
        self.job.view.waiting = None;
    }

    /// Keeps the slots that the tasks use and releases the others.
    fn take_slots(&mut self, adoption: &Adoption, slots: Places, out: &mut Vec<Command>) {
        let used: BTreeSet<_> = slots.values().cloned().collect();
        for (slot, allocation) in &used {
            out.push(Command::AcceptSlot { slot: slot.clone(), allocation: *allocation });
        }
        let strays: Vec<_> = adoption.slots.difference(&used).cloned().collect();
        if !strays.is_empty() {
            out.push(Command::ReleaseSlots { slots: strays });
        }
        self.slots.adopt(slots);
        self.request_slots_needed(out);
    }
}
