//! The operators of a task, driven by the production `ChainProgress` as the TaskManager's `Chain` does it.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::Partitioning;
use millrace_protocol::{OutputEdge, Rerouting, SnapshotStats, TaskDeployment, UpgradeId};
use millrace_task_core::{ChainProgress, Command, Input, OperatorParts, OvertakenRecords, Snapshot};
use millrace_types::{
    Alignment, Barrier, CheckpointId, Digest, Failure, FailureKind, KeyGroupRange, NodeId, SnapshotKind,
};

use super::counter::Counter;
use super::sink::Sink;
use super::{Env, TaskError};
use crate::graph;
use crate::plane::Item;
use crate::rows::{Entries, Row, Sealed, key_group};

/// The function of an operator.
#[derive(Debug)]
pub(crate) enum Work {
    Source,
    Relay,
    Count(Box<Counter>),
    /// `None` until it is opened.
    Sink(Option<Sink>),
}

#[derive(Debug)]
pub(crate) struct Operator {
    pub(crate) node: NodeId,
    pub(crate) uid: String,
    pub(crate) work: Work,
}

#[derive(Debug)]
struct Output {
    edge: OutputEdge,
    /// Channel that gets the next row of a round-robin distribution.
    next: usize,
    /// The consuming operator and its port.
    target: (&'static str, u32),
}

#[derive(Debug)]
pub(crate) struct Chain {
    progress: ChainProgress,
    pub(crate) operators: Vec<Operator>,
    /// The chained successors of each operator, by position.
    chained: Vec<Vec<usize>>,
    outputs: Vec<Output>,
    ended: bool,
    outputs_ended: bool,
    /// Whether the job takes periodic checkpoints.
    periodic: bool,
    /// Whether the disk with the counter's state is gone. The next seal notices.
    pub(crate) has_lost_disk: bool,
    code: Digest,
    /// Code that the operators are prepared to run.
    prepared: Option<(UpgradeId, Digest)>,
    /// Whether a checkpoint was aborted during an upgrade. Other tasks may already have sent records from the new code;
    /// all tasks will be restored.
    gave_up: bool,
}

impl Chain {
    pub(crate) fn new(task: &TaskDeployment) -> Self {
        let vertex = &task.vertex;
        let gates: Vec<NodeId> = task.inputs.iter().map(|input| input.target).collect();
        let outputs: Vec<NodeId> = task.outputs.iter().map(|output| output.source).collect();
        let progress = ChainProgress::new(vertex, &gates, &outputs);
        let range = KeyGroupRange::of_subtask(task.attempt.subtask, vertex.parallelism, vertex.max_parallelism);
        let work = |node: NodeId, uid: &str| match uid {
            source if source.starts_with(graph::SOURCE) => Work::Source,
            graph::RELAY => Work::Relay,
            graph::COUNT => Work::Count(Box::new(Counter::new(node, range, vertex.max_parallelism))),
            _ => Work::Sink(None),
        };
        let operators: Vec<_> = vertex
            .nodes
            .iter()
            .map(|(node, stream)| Operator { node: *node, uid: stream.uid.clone(), work: work(*node, &stream.uid) })
            .collect();
        let position = |node: NodeId| operators.iter().position(|operator| operator.node == node);
        let mut chained = vec![Vec::new(); operators.len()];
        for edge in &vertex.chained_edges {
            if let (Some(from), Some(to)) = (position(edge.source), position(edge.target)) {
                chained[from].push(to);
            }
        }
        let uid = |node: NodeId| position(node).map_or("", |at| operators[at].uid.as_str());
        let outputs = task
            .outputs
            .iter()
            .map(|edge| Output {
                edge: edge.clone(),
                next: 0,
                target: target_of(uid(edge.source), task.outputs[0].partitioning),
            })
            .collect();
        let progress = progress.unwrap_or_else(|error| panic!("{error}"));
        let code = task.graph_digest;
        let periodic = task.settings.checkpoints.periodic;
        Self {
            progress,
            operators,
            chained,
            outputs,
            ended: false,
            outputs_ended: false,
            has_lost_disk: false,
            periodic,
            code,
            prepared: None,
            gave_up: false,
        }
    }

    /// Prepares the new code of an upgrade.
    pub(crate) fn prepare(&mut self, id: UpgradeId, code: Option<Digest>) {
        self.prepared = code.map(|code| (id, code));
    }

    /// Discards prepared code.
    pub(crate) fn forget(&mut self, id: UpgradeId) {
        self.prepared.take_if(|(prepared, _)| *prepared == id);
    }

    /// Records that a checkpoint was aborted.
    pub(crate) fn give_up(&mut self) {
        self.gave_up |= self.prepared.is_some();
    }

    /// Switches to the prepared code.
    fn swap(&mut self) {
        let Some((_, code)) = self.prepared.take() else {
            panic!("the barrier of an upgrade came to a task that is not ready");
        };
        self.code = code;
    }

    /// Checks that a record's sender and receiver run the same code: an upgrade's barrier separates old from new.
    pub(crate) fn check_code(&self, sent_by: Digest) {
        assert!(sent_by == self.code || self.gave_up, "a record came past the barrier of an upgrade");
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended
    }

    /// Returns whether all outputs accept more items.
    pub(crate) fn has_room(&self, env: &mut Env<'_>) -> bool {
        let credit = env.scenario.credit;
        let mut channels = self.outputs.iter().flat_map(|output| &output.edge.channels);
        channels.all(|channel| env.plane.get(&channel.id).items.len() < credit)
    }

    fn position(&self, node: NodeId) -> usize {
        let found = self.operators.iter().position(|operator| operator.node == node);
        found.unwrap_or_else(|| panic!("node {node} is not part of the task"))
    }

    /// Processes input for an operator.
    pub(crate) fn process(&mut self, node: NodeId, row: Row, env: &mut Env<'_>) -> Result<(), TaskError> {
        self.feed(self.position(node), row, env)?;
        self.advance(env)
    }

    fn feed(&mut self, at: usize, row: Row, env: &mut Env<'_>) -> Result<(), TaskError> {
        match &mut self.operators[at].work {
            Work::Source => panic!("a source got input"),
            Work::Relay => self.emit(at, row, env),
            Work::Count(counter) => {
                if env.faulty && env.rng.chance(env.scenario.chances.operator_fails) {
                    return Err(Failure::new(FailureKind::Trap, "the operator fails on this row").into());
                }
                let Row::Read(record) = row else { panic!("{row:?} came to the counter") };
                let mut out = Vec::new();
                counter.process(record, env.scenario, &mut out);
                out.into_iter().try_for_each(|row| self.emit(at, row, env))
            }
            Work::Sink(sink) => {
                let sink = sink.as_mut().unwrap_or_else(|| panic!("a sink that is not open got input"));
                sink.write(row, env);
                Ok(())
            }
        }
    }

    /// Passes an operator's output down the chain, and to other tasks.
    pub(crate) fn emit(&mut self, at: usize, row: Row, env: &mut Env<'_>) -> Result<(), TaskError> {
        for target in self.chained[at].clone() {
            self.feed(target, row, env)?;
        }
        let node = self.operators[at].node;
        for output in self.outputs.iter_mut().filter(|output| output.edge.source == node) {
            let channels = &output.edge.channels;
            let channel = match output.edge.partitioning {
                Partitioning::Hash => {
                    let group = key_group(row.key(env.scenario.keys), output.edge.target_max_parallelism);
                    let edge = &output.edge;
                    KeyGroupRange::subtask_of(group, edge.target_parallelism, edge.target_max_parallelism) as usize
                }
                _ => {
                    output.next = (output.next + 1) % channels.len();
                    output.next
                }
            };
            if !env.plane.push(&channels[channel].id, Item::Row(row, self.code)) {
                return Err(TaskError::PeerGone);
            }
        }
        Ok(())
    }

    /// Processes a row that a source has read.
    pub(crate) fn read(&mut self, node: NodeId, row: Row, time: i64, env: &mut Env<'_>) -> Result<(), TaskError> {
        self.emit(self.position(node), row, env)?;
        self.apply(Input::Emitted { node, watermark: time }, env)
    }

    /// Applies a change of the inputs' watermarks, idleness or ends.
    pub(crate) fn apply(&mut self, input: Input, env: &mut Env<'_>) -> Result<(), TaskError> {
        self.progress.apply(input).map_err(Failure::from)?;
        self.advance(env)
    }

    fn advance(&mut self, env: &mut Env<'_>) -> Result<(), TaskError> {
        while let Some(command) = self.progress.next_command() {
            match command {
                Command::FireTimers { node, upto } => {
                    let at = self.position(node);
                    let mut out = Vec::new();
                    if let Work::Count(counter) = &mut self.operators[at].work {
                        counter.fire(upto, &mut out);
                    }
                    out.into_iter().try_for_each(|row| self.emit(at, row, env))?;
                }
                Command::DeliverWatermark { node, watermark } => {
                    let at = self.position(node);
                    if let Work::Count(counter) = &mut self.operators[at].work {
                        counter.watermark(watermark);
                    }
                }
                // A transactional sink finishes with its last checkpoint.
                Command::Finish { .. } => {}
                Command::ForwardWatermark { node, watermark } => {
                    self.push_all(Some(node), &Item::Watermark(watermark), env)?;
                }
                Command::ForwardStatus { node, idle } => self.push_all(Some(node), &Item::Idle(idle), env)?,
                // The outputs stay open until the task ends, for the barrier of its last snapshot.
                Command::EndOutputs => self.ended = true,
            }
        }
        Ok(())
    }

    /// Sends an item to all channels of one operator, or of all operators.
    fn push_all(&self, node: Option<NodeId>, item: &Item, env: &mut Env<'_>) -> Result<(), TaskError> {
        let outputs = self.outputs.iter().filter(|output| node.is_none_or(|node| output.edge.source == node));
        for channel in outputs.flat_map(|output| &output.edge.channels) {
            if !env.plane.push(&channel.id, item.clone()) {
                return Err(TaskError::PeerGone);
            }
        }
        Ok(())
    }

    /// Takes a snapshot of all operators and forwards the barrier.
    pub(crate) fn snapshot(
        &mut self,
        barrier: &Arc<Barrier>,
        env: &mut Env<'_>,
    ) -> Result<Snapshot<Sealed>, TaskError> {
        self.advance(env)?;
        let mut parts = BTreeMap::new();
        for operator in &mut self.operators {
            let mut part = OperatorParts::default();
            match &mut operator.work {
                Work::Source | Work::Relay => continue,
                Work::Count(_) if self.has_lost_disk => {
                    return Err(Failure::new(FailureKind::Storage, "the state's scratch file is gone").into());
                }
                Work::Count(counter) => {
                    // A backend also seals a base after it has lost track of its changes.
                    part.sealed = counter.seal(!self.periodic || env.rng.chance(30));
                    part.operator_state =
                        env.scenario.operator_state.then(|| Counter::operator_state(barrier.checkpoint));
                }
                Work::Sink(Some(sink)) => part.committables = sink.prepare(barrier.checkpoint, env),
                Work::Sink(None) => panic!("a sink that is not open takes part in a checkpoint"),
            }
            parts.insert(operator.uid.clone(), part);
        }
        let overtaken = self.push_barrier(barrier, env)?;
        if barrier.kind == SnapshotKind::Upgrade && !self.ended {
            self.swap();
        }
        Ok(Snapshot {
            barrier: (**barrier).clone(),
            finished: self.ended,
            operators: parts,
            overtaken,
            refused: None,
            stats: SnapshotStats::default(),
            taken_at: env.now,
        })
    }

    /// Returns the true state of the counter, if the task has it.
    pub(crate) fn truth(&self) -> Option<Entries> {
        self.operators.iter().find_map(|operator| match &operator.work {
            Work::Count(counter) => Some(counter.truth()),
            _ => None,
        })
    }

    fn push_barrier(&self, barrier: &Arc<Barrier>, env: &mut Env<'_>) -> Result<Vec<OvertakenRecords>, TaskError> {
        let overtakes_at = match (barrier.kind, barrier.alignment) {
            (SnapshotKind::Checkpoint, Alignment::Unaligned { timeout_ms }) => {
                Some(barrier.triggered_at.plus_ms(timeout_ms))
            }
            _ => None,
        };
        let overtakes = overtakes_at.is_some_and(|at| at <= env.now);
        let mut overtaken = Vec::new();
        for output in &self.outputs {
            let mut rows = Vec::new();
            for channel in &output.edge.channels {
                let id = channel.id;
                if !env.plane.push(&channel.id, Item::Barrier(Arc::clone(barrier))) {
                    return Err(TaskError::PeerGone);
                }
                let channel = env.plane.get(&channel.id);
                if overtakes && !channel.items.is_empty() {
                    rows.push((id.target_subtask, overtake(&mut channel.items, env.scenario.credit / 2)));
                }
                if overtakes_at.is_some() {
                    channel.announced.push_back((Arc::clone(barrier), overtakes));
                }
            }
            let (uid, port) = output.target;
            overtaken.extend(rows.into_iter().map(|(target_subtask, rows)| OvertakenRecords {
                target_uid: uid.to_owned(),
                target_port: port,
                target_subtask,
                rerouting: Rerouting::of(output.edge.partitioning),
                batches: rows.into_iter().map(Row::encode).collect(),
            }));
        }
        Ok(overtaken)
    }

    pub(crate) fn commit(&mut self, completed: CheckpointId, env: &mut Env<'_>) -> Result<(), TaskError> {
        self.sinks().try_for_each(|sink| sink.commit(completed, env))
    }

    pub(crate) fn ends_by_checkpoint(&self) -> bool {
        self.periodic && self.operators.iter().any(|operator| matches!(operator.work, Work::Sink(_)))
    }

    pub(crate) fn publish(&mut self, env: &mut Env<'_>) -> Result<(), TaskError> {
        self.sinks().try_for_each(|sink| sink.publish(env))
    }

    fn sinks(&mut self) -> impl Iterator<Item = &mut Sink> {
        self.operators.iter_mut().filter_map(|operator| match &mut operator.work {
            Work::Sink(sink) => sink.as_mut(),
            _ => None,
        })
    }

    /// Ends a task after a savepoint that stops the job.
    pub(crate) fn stop(&mut self) {
        self.ended = true;
    }

    pub(crate) fn end_outputs(&mut self, env: &mut Env<'_>) -> Result<(), TaskError> {
        if !std::mem::replace(&mut self.outputs_ended, true) {
            self.push_all(None, &Item::End, env)?;
        }
        self.ended = true;
        Ok(())
    }
}

/// Moves the barrier from the end of the queue ahead of all unsent items, but never past another barrier. Returns the
/// overtaken rows.
fn overtake(items: &mut std::collections::VecDeque<Item>, sent: usize) -> Vec<Row> {
    let Some(barrier) = items.pop_back() else { return Vec::new() };
    let last_barrier = items.iter().rposition(|item| matches!(item, Item::Barrier(_)));
    let at = sent.max(last_barrier.map_or(0, |at| at + 1)).min(items.len());
    items.insert(at, barrier);
    let later = items.iter().skip(at + 1);
    later.filter_map(|item| if let Item::Row(row, _) = item { Some(*row) } else { None }).collect()
}

/// Returns the operator and the port that an operator sends to.
fn target_of(uid: &str, partitioning: Partitioning) -> (&'static str, u32) {
    match (uid, partitioning) {
        (graph::COUNT, _) => (graph::SINK, 0),
        (graph::RELAY, _) | ("source-0", Partitioning::Hash) => (graph::COUNT, 0),
        ("source-1", _) => (graph::COUNT, 1),
        _ => (graph::RELAY, 0),
    }
}
