//! Handles tasks that acknowledge or decline a checkpoint.
//!
//! Invariant: an acknowledgement is validated before it becomes part of a checkpoint: paths stay within the folder,
//! uids are the task's own, and splits were assigned to its reader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_protocol::{CheckpointAck, CheckpointDecline, DataCounts, SubtaskSnapshot};
use millrace_types::{CheckpointId, SnapshotKind};

use super::completed::{CompletedCheckpoint, InFlightState, OperatorState, VertexStats, operator_blobs};
use super::coordinator::{Acknowledged, Coordinator, Pending, Stage};
use crate::dropped::DropReason;
use crate::event::Command;
use crate::job::Job;
use crate::sources::Sources;
use crate::task::Task;

/// Maximum length of a file's path within the folder, in bytes.
const PATH_BYTES_MAX: usize = 4_096;

impl Coordinator {
    pub(crate) fn checkpoint_acknowledged(
        &mut self,
        job: &mut Job,
        sources: &Sources,
        ack: CheckpointAck,
        out: &mut Vec<Command>,
    ) {
        let task = match job.live_task(&ack.attempt) {
            Ok(task) => task,
            Err(reason) => return job.drop_message(reason),
        };
        if let Err(what) = check_snapshot(job, sources, task, &ack) {
            let why = format!("{} sent an invalid acknowledgement: {what}", job.task_name(task));
            return self.declined(job, ack.checkpoint, task, &why, out);
        }
        self.delete_replaced_files(&ack, out);
        let waits = |pending: &&mut Pending| pending.awaited.contains(&task);
        let Some(pending) = self.pending.get_mut(&ack.checkpoint).filter(waits) else {
            // These files are garbage if the checkpoint was aborted, but not if it completed. A completed savepoint has
            // its own folder, which the job does not clean up.
            let is_retained = self.retained.iter().any(|kept| kept.id() == ack.checkpoint);
            let is_known = is_retained || self.pending.contains_key(&ack.checkpoint);
            if self.ids.was_used(ack.checkpoint) && !is_known {
                self.garbage.note(files_of(&ack.snapshot), ack.checkpoint);
            }
            return job.drop_message(DropReason::UnknownCheckpoint);
        };
        pending.awaited.remove(&task);
        let complete = pending.awaited.is_empty();
        let at = job.now;
        let stats = ack.stats;
        pending.acknowledged.insert(task, Acknowledged { at, snapshot: ack.snapshot, stats });
        let vertex = ack.attempt.vertex;
        job.checkpoints_view().update(ack.checkpoint, |view| view.acknowledge(vertex, task.subtask, at, &stats));
        if complete {
            self.all_acknowledged(job, sources, ack.checkpoint, out);
        }
    }

    pub(crate) fn checkpoint_declined(&mut self, job: &mut Job, decline: &CheckpointDecline, out: &mut Vec<Command>) {
        match job.live_task(&decline.attempt) {
            Ok(task) => {
                let why = format!("{} declined it: {}", job.task_name(task), decline.failure);
                if decline.subsumed {
                    // Not an error: a newer checkpoint has subsumed this one.
                    return self.abort(job, decline.checkpoint, &why, out);
                }
                self.declined(job, decline.checkpoint, task, &why, out);
            }
            Err(reason) => job.drop_message(reason),
        }
    }

    fn declined(&mut self, job: &mut Job, id: CheckpointId, task: Task, why: &str, out: &mut Vec<Command>) {
        let waits = |pending: &Pending| pending.awaited.contains(&task);
        if self.pending.get(&id).is_some_and(waits) {
            self.failed_on.clone_from(&job.subtask(task).task_manager);
            self.checkpoint_failed(job, id, why, out);
        } else {
            job.drop_message(DropReason::UnknownCheckpoint);
        }
    }

    /// Stores the checkpoint's metadata, since all tasks have acknowledged it.
    pub(crate) fn all_acknowledged(
        &mut self,
        job: &mut Job,
        sources: &Sources,
        id: CheckpointId,
        out: &mut Vec<Command>,
    ) {
        let Some(pending) = self.pending.get(&id) else { return };
        debug_assert!(pending.awaited.is_empty(), "checkpoint {id} lacks acknowledgements");
        let mut checkpoint = assembled(job, sources, pending);
        if let Err(why) = self.keep_tables(job, pending, &mut checkpoint.operators) {
            return self.checkpoint_failed(job, id, why, out);
        }
        if self.is_unchanged(job, pending, &checkpoint) {
            return self.complete_unchanged(job, &checkpoint, out);
        }

        let checkpoint = Arc::new(checkpoint);
        let Some(pending) = self.pending.get_mut(&id) else { return };
        if job.spec.options.journals_rows && checkpoint.kind == (SnapshotKind::Savepoint { stop: false }) {
            (pending.stage, self.at_once) = (Stage::Held(checkpoint), true);
        } else {
            pending.stage = Stage::Storing(Arc::clone(&checkpoint));
            out.push(Command::StoreCheckpoint { checkpoint });
        }
    }

    /// Stores the savepoints that the job can no longer go back behind. A savepoint has a journal's rows in files. A
    /// restart from an earlier checkpoint would write those rows to other files, and a start from the savepoint would
    /// then publish them a second time.
    pub(crate) fn store_held(&mut self, job: &Job, out: &mut Vec<Command>) {
        let newest = self.retained.last().map(|newest| newest.id());
        for (id, pending) in &mut self.pending {
            if let Stage::Held(checkpoint) = &pending.stage
                && (newest > Some(*id) || job.unfinished == 0)
            {
                out.push(Command::StoreCheckpoint { checkpoint: Arc::clone(checkpoint) });
                pending.stage = Stage::Storing(Arc::clone(checkpoint));
            }
        }
    }
}

fn check_snapshot(job: &Job, sources: &Sources, task: Task, ack: &CheckpointAck) -> Result<(), String> {
    let vertex = &job.spec.graph.vertices[task.vertex];
    for (uid, snapshot) in &ack.snapshot.operators {
        let Some((node, _)) = vertex.nodes.iter().find(|(_, node)| node.uid == *uid) else {
            return Err(format!("it has no operator \"{uid}\""));
        };
        if let Some(reader) = &snapshot.reader {
            let Some(assigner) = sources.assigner(*node) else {
                return Err(format!("operator \"{uid}\" is not a source"));
            };
            assigner.check(ack.attempt, reader)?;
        }
    }
    let uids: BTreeSet<&str> =
        job.spec.graph.vertices.iter().flat_map(|vertex| &vertex.nodes).map(|(_, node)| &*node.uid).collect();
    if let Some(unknown) = ack.snapshot.in_flight.iter().find(|records| !uids.contains(&*records.target_uid)) {
        return Err(format!("it has records for \"{}\", which is not an operator", unknown.target_uid));
    }
    let within =
        |path: &str| path.len() <= PATH_BYTES_MAX && path.split('/').all(|part| !matches!(part, "" | "." | ".."));
    match files_of(&ack.snapshot).find(|path| !within(path)) {
        Some(path) => {
            Err(format!("\"{}\" is not a path within the directory", path.chars().take(80).collect::<String>()))
        }
        None => Ok(()),
    }
}

fn assembled(job: &Job, sources: &Sources, pending: &Pending) -> CompletedCheckpoint {
    let mut operators: BTreeMap<String, OperatorState> = BTreeMap::new();
    let mut in_flight = Vec::new();
    let mut stats: BTreeMap<_, VertexStats> = BTreeMap::new();
    for (at, vertex) in job.spec.graph.vertices.iter().enumerate() {
        let of_vertex = |task: &&Task| task.vertex == at;
        let finished = pending.finished.iter().filter(of_vertex).map(|task| task.subtask);
        let begun = OperatorState {
            parallelism: vertex.parallelism,
            max_parallelism: vertex.max_parallelism,
            finished: finished.collect(),
            ..OperatorState::default()
        };
        operators.extend(vertex.nodes.iter().map(|(_, node)| (node.uid.clone(), begun.clone())));
    }
    // Positions of each source's readers.
    let mut readers: BTreeMap<&str, BTreeMap<u32, _>> = BTreeMap::new();
    for (task, taken) in &pending.acknowledged {
        let vertex = &job.spec.graph.vertices[task.vertex];
        let of_vertex = stats.entry(vertex.id).or_default();
        of_vertex.parallelism = vertex.parallelism;
        of_vertex.subtasks.insert(task.subtask, (taken.at, taken.stats));
        if taken.snapshot.finished {
            for (_, node) in &vertex.nodes {
                operators.entry(node.uid.clone()).or_default().finished.insert(task.subtask);
            }
        }
        for (uid, snapshot) in &taken.snapshot.operators {
            let mut snapshot = snapshot.clone();
            if let Some(reader) = snapshot.reader.take() {
                readers.entry(uid).or_default().insert(task.subtask, reader);
            }
            let operator = operators.entry(uid.clone()).or_default();
            operator.subtasks.insert(task.subtask, snapshot);
        }
        let consumes = |uid: &str| vertex.nodes.iter().any(|(_, node)| node.uid == uid);
        in_flight.extend(taken.snapshot.in_flight.iter().map(|records| InFlightState {
            subtask: task.subtask,
            at_consumer: consumes(&records.target_uid),
            records: records.clone(),
        }));
    }
    for (vertex, node, source) in job.spec.graph.sources() {
        if let (Some(assigner), Some(operator)) = (sources.assigner(node), operators.get_mut(&source.uid)) {
            debug_assert_eq!(operator.parallelism, job.spec.graph.vertices[vertex].parallelism);
            let none = BTreeMap::new();
            let positions = readers.get(&*source.uid).unwrap_or(&none);
            operator.source = Some(assigner.state(positions, &operator.ended_subtasks()));
        }
    }
    note_finished_tasks(job, pending, &mut operators);
    super::default_uids::note_origins(&job.spec.graph, &mut operators);
    CompletedCheckpoint {
        id: pending.barrier.checkpoint,
        // The checkpoint of an upgrade or a move is restored like any other checkpoint.
        kind: if pending.is_checkpoint() { SnapshotKind::Checkpoint } else { pending.barrier.kind },
        triggered_at: pending.barrier.triggered_at,
        completed_at: job.now,
        folder: pending.barrier.folder.clone(),
        operators,
        in_flight,
        stats,
    }
}

/// A finished task takes no snapshot, so its watermarks and its counts of dropped rows come from its last report.
fn note_finished_tasks(job: &Job, pending: &Pending, operators: &mut BTreeMap<String, OperatorState>) {
    for task in &pending.finished {
        for (id, node) in &job.spec.graph.vertices[task.vertex].nodes {
            let counts = job.subtask(*task).accumulators.get(id).map(DataCounts::of).unwrap_or_default();
            let mut notes = job.subtask(*task).final_notes.get(&node.uid).cloned().unwrap_or_default();
            counts.write_notes(&mut notes);

            if !notes.is_empty()
                && let Some(operator) = operators.get_mut(&node.uid)
            {
                operator.subtasks.entry(task.subtask).or_default().fingerprints.extend(notes);
            }
        }
    }
}

/// Returns the files that a snapshot refers to.
pub(crate) fn files_of(snapshot: &SubtaskSnapshot) -> impl Iterator<Item = &str> {
    let blobs = snapshot.operators.values().flat_map(operator_blobs);
    blobs.chain(snapshot.in_flight.iter().map(|records| &records.batches)).filter_map(|blob| blob.path())
}
