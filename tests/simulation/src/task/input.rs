//! Feeds a chain from other tasks, through the production `Gates`, as the TaskManager's `Inputs` does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_protocol::{ChannelId, CheckpointDecline, Rerouting, TaskDeployment, ToJobManager, UpgradeOrder};
use millrace_task_core::{
    Alignment, GatedBody, Gates, Input, Orders, OvertakenRecords, Signal, Snapshot, TaskBody, TaskProtocol,
};
use millrace_types::{Barrier, CheckpointId, Failure, FailureKind, NodeId};

use super::body::{Operators, at_once};
use super::writer::Writer;
use super::{Env, TaskError};
use crate::plane::Item;
use crate::rows::{Row, Sealed};

/// One gate of the deployment.
#[derive(Debug)]
struct Entry {
    node: NodeId,
    uid: String,
    port: u32,
    rerouting: Rerouting,
}

/// A snapshot that was taken before all barriers arrived.
#[derive(Debug)]
struct Capture {
    snapshot: Snapshot<Sealed>,
    channels: BTreeSet<usize>,
    rows: BTreeMap<usize, Vec<Row>>,
}

#[derive(Debug)]
pub(crate) struct Inputs {
    gates: Gates,
    pub(crate) intake: Intake,
}

/// A task's input channels, and the in-flight rows captured for a snapshot.
#[derive(Debug)]
pub(crate) struct Intake {
    pub(crate) channels: Vec<ChannelId>,
    entries: Vec<Entry>,
    entry_of: Vec<usize>,
    blocked: Vec<bool>,
    ended: Vec<bool>,
    capture: Option<Capture>,
    subtask: u32,
}

/// A task with input from other tasks.
pub(crate) struct InputTask<'a, 'e> {
    pub(crate) intake: &'a mut Intake,
    pub(crate) operators: Operators<'a, 'e>,
}

impl Inputs {
    pub(crate) fn new(task: &TaskDeployment) -> Self {
        let mut entries = Vec::new();
        let mut entry_of = Vec::new();
        let mut channels = Vec::new();
        for (at, input) in task.inputs.iter().enumerate() {
            let uid =
                task.vertex.nodes.iter().find(|(node, _)| *node == input.target).map(|(_, node)| node.uid.clone());
            entries.push(Entry {
                node: input.target,
                uid: uid.unwrap_or_default(),
                port: input.target_port,
                rerouting: Rerouting::of(input.partitioning),
            });
            entry_of.extend(input.channels.iter().map(|_| at));
            channels.extend(input.channels.iter().map(|channel| channel.id));
        }
        let count = channels.len();
        let intake = Intake {
            subtask: task.attempt.subtask,
            channels,
            entries,
            entry_of,
            blocked: vec![false; count],
            ended: vec![false; count],
            capture: None,
        };
        Self { gates: Gates::new(task.inputs.iter().map(|input| (input.channels.len(), input.idles_together))), intake }
    }

    /// Discards all input. Returns whether all channels have ended.
    pub(crate) fn discard(&mut self, env: &mut Env<'_>) -> Result<bool, TaskError> {
        let Intake { channels, ended, .. } = &mut self.intake;
        for (id, ended) in channels.iter().zip(&mut *ended) {
            let channel = env.plane.get(id);
            *ended |= channel.items.contains(&Item::End);
            channel.items.clear();
            if channel.broken && !*ended {
                return Err(TaskError::PeerGone);
            }
        }
        Ok(ended.iter().all(|ended| *ended))
    }

    /// Takes one step. Returns whether there was anything to do.
    pub(crate) fn run(
        &mut self,
        orders: Option<Orders>,
        protocol: &mut TaskProtocol,
        operators: Operators<'_, '_>,
    ) -> Result<bool, TaskError> {
        let mut task = InputTask { intake: &mut self.intake, operators };
        let now = task.operators.env.now;
        if let Some(orders) = orders {
            at_once(self.gates.handle_orders(orders, now, protocol, &mut task))?;
            return Ok(true);
        }
        let mut announced = Vec::new();
        task.operators.env.plane.visit_inputs(&task.intake.channels, |position, channel| {
            while let Some((barrier, overtaking)) = channel.announced.pop_front() {
                announced.push((position, Signal::Announced { barrier, overtaking }));
            }
        });
        if !announced.is_empty() {
            for (channel, signal) in announced {
                at_once(self.gates.take(channel, signal, now, protocol, &mut task))?;
            }
            return Ok(true);
        }
        if self.gates.next_deadline().is_some_and(|deadline| deadline <= now) {
            at_once(self.gates.on_time(now, protocol, &mut task))?;
            return Ok(true);
        }
        let Some((channel, item)) = task.next()? else { return Ok(false) };
        let signal = match item {
            Item::Row(row, code) => {
                task.process(channel, row, code)?;
                return Ok(true);
            }
            Item::Watermark(watermark) => Signal::Watermark(watermark),
            Item::Idle(idle) => Signal::Status { idle },
            Item::Barrier(barrier) => {
                task.barrier_arrived(channel, barrier.checkpoint);
                Signal::Barrier(barrier)
            }
            Item::End => {
                task.intake.ended[channel] = true;
                task.captured(channel);
                Signal::End
            }
        };
        at_once(self.gates.take(channel, signal, now, protocol, &mut task))?;
        Ok(true)
    }
}

impl InputTask<'_, '_> {
    /// Takes an item from a random channel that has one.
    fn next(&mut self) -> Result<Option<(usize, Item)>, TaskError> {
        let Operators { chain, env, .. } = &mut self.operators;
        if !chain.has_room(env) {
            return Ok(None);
        }
        let Intake { channels, blocked, ended, .. } = &self.intake;
        let mut full = Vec::new();
        let mut broken = false;
        env.plane.visit_inputs(channels, |position, channel| {
            if blocked[position] || ended[position] {
                return;
            }
            broken |= channel.broken;
            if !channel.items.is_empty() {
                full.push(position);
            }
        });
        if full.is_empty() {
            return if broken { Err(TaskError::PeerGone) } else { Ok(None) };
        }
        let channel = env.rng.one_of(&full);
        Ok(env.plane.get(&channels[channel]).items.pop_front().map(|item| (channel, item)))
    }

    fn process(&mut self, channel: usize, row: Row, code: millrace_types::Digest) -> Result<(), TaskError> {
        let Operators { chain, env, .. } = &mut self.operators;
        chain.check_code(code);
        let gate = self.intake.entry_of[channel];
        if let Some(capture) = &mut self.intake.capture
            && capture.channels.contains(&channel)
        {
            capture.rows.entry(gate).or_default().push(row);
        }
        chain.process(self.intake.entries[gate].node, row, env)
    }

    /// Records that all rows before a channel's barrier have arrived.
    fn captured(&mut self, channel: usize) {
        let Some(capture) = &mut self.intake.capture else { return };
        capture.channels.remove(&channel);
        if capture.channels.is_empty() {
            self.intake.end_capture(self.operators.uploads, self.operators.env);
        }
    }

    fn barrier_arrived(&mut self, channel: usize, checkpoint: CheckpointId) {
        let capturing = self.intake.capture.as_ref().map(|capture| capture.snapshot.barrier.checkpoint);
        if capturing.is_some_and(|capturing| capturing <= checkpoint) {
            self.captured(channel);
        }
    }
}

impl Intake {
    fn end_capture(&mut self, uploads: &mut Writer, env: &mut Env<'_>) {
        let Some(Capture { mut snapshot, rows, .. }) = self.capture.take() else { return };
        for (gate, rows) in rows {
            let Entry { uid, port, rerouting, .. } = &self.entries[gate];
            let target_uid = uid.clone();
            let target_port = *port;
            let rerouting = *rerouting;
            let target_subtask = self.subtask;
            let batches = rows.into_iter().map(Row::encode).collect();
            snapshot.overtaken.push(OvertakenRecords { target_uid, target_port, target_subtask, rerouting, batches });
        }
        uploads.take(snapshot, env);
    }

    /// Hands over a snapshot that cannot be completed, since the state changes in it must not be lost.
    fn give_up_capture(&mut self, uploads: &mut Writer, env: &mut Env<'_>) {
        let Some(Capture { snapshot, .. }) = self.capture.take() else { return };
        let refused = Some(Failure::new(FailureKind::Checkpoint, "the checkpoint was abandoned"));
        uploads.take(Snapshot { refused, ..snapshot }, env);
    }
}

impl TaskBody for InputTask<'_, '_> {
    type Error = TaskError;

    fn has_ended(&self) -> bool {
        self.operators.has_ended()
    }

    fn ends_by_checkpoint(&self) -> bool {
        self.operators.ends_by_checkpoint()
    }

    async fn upgrade(&mut self, order: &UpgradeOrder) -> Result<(), TaskError> {
        self.operators.upgrade(order).await
    }

    async fn commit(&mut self, completed: CheckpointId) -> Result<(), TaskError> {
        self.operators.commit(completed).await
    }

    async fn stop(&mut self, savepoint: CheckpointId) -> Result<(), TaskError> {
        self.operators.stop(savepoint).await
    }

    async fn snapshot(&mut self, barrier: &Arc<Barrier>, alignment: Alignment) -> Result<(), TaskError> {
        self.intake.give_up_capture(self.operators.uploads, self.operators.env);
        if alignment.in_flight.is_empty() {
            return self.operators.snapshot(barrier, alignment).await;
        }
        let snapshot = self.operators.take(barrier)?;
        let channels = alignment.in_flight.into_iter().collect();
        self.intake.capture = Some(Capture { snapshot, channels, rows: BTreeMap::new() });
        Ok(())
    }
}

impl GatedBody for InputTask<'_, '_> {
    fn block(&mut self, channel: usize) {
        self.intake.blocked[channel] = true;
    }

    fn unblock_all(&mut self) {
        self.intake.blocked.fill(false);
    }

    async fn apply(&mut self, input: Input) -> Result<(), TaskError> {
        self.operators.chain.apply(input, self.operators.env)
    }

    async fn decline(&mut self, checkpoint: CheckpointId, newer: CheckpointId) -> Result<(), TaskError> {
        let message = format!("checkpoint {newer} came before checkpoint {checkpoint} was complete");
        let failure = Failure::new(FailureKind::Checkpoint, message);
        let decline = CheckpointDecline { attempt: self.operators.attempt, checkpoint, subsumed: true, failure };
        self.operators.env.outbound.push(ToJobManager::CheckpointDeclined(decline));
        Ok(())
    }

    async fn give_up(&mut self, orders: &Orders) -> Result<(), TaskError> {
        let capturing = self.intake.capture.as_ref().map(|capture| capture.snapshot.barrier.checkpoint);
        if capturing.is_some_and(|checkpoint| orders.has_aborted(checkpoint)) {
            self.intake.give_up_capture(self.operators.uploads, self.operators.env);
        }
        Ok(())
    }

    async fn finish_answers(&mut self) -> Result<(), TaskError> {
        // The simulation has no async I/O operators.
        Ok(())
    }
}
