//! Feeds a chain from other tasks: the records, watermarks, barriers and ends of its gates.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_graph::StreamNode;
use millrace_network::{Gate, InFlight, Item, Received};
use millrace_protocol::{InputGate, Rerouting, TaskGauge, UpgradeOrder};
use millrace_task_core::{Alignment, GatedBody, Gates, Input, Orders, Signal, TaskBody, TaskProtocol};
use millrace_types::{
    BATCH_BYTES, BUFFER_TIMEOUT_MS, Barrier, CheckpointId, Failure, FailureKind, NodeId, TaskManagerId, Timestamp,
};
use millrace_wire::{BatchView, HEADER_BYTES};
use tokio::time::Instant;

use crate::metrics::rows_in;
use crate::run::alignment::Alignments;
use crate::run::chain::Chain;
use crate::run::checkpoints::{Operators, Participation, SnapshotExtras, Snapshots, end};
use crate::run::gathering::{Gathered, PAUSE_MAX, gather, join};
use crate::run::guest::Demand;
use crate::run::orders::OrderBox;
use crate::run::shared::{TaskError, steady_clock};
use crate::run::snapshot::{OvertakenRecords, Snapshot};
use crate::time_account::Activity;

/// Maximum size of the in-flight records in one unaligned checkpoint of a task, in bytes.
const CAPTURED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// If a batch takes this long, its cost may be fixed, so the task tries larger ones.
const SLOW_BATCH: Duration = Duration::from_millis(100);

/// Held watermarks are released once the task has waited this long for input in total, since there is no backlog then.
const HOLD_WAIT_MAX: Duration = Duration::from_millis(BUFFER_TIMEOUT_MS);

/// One gate of the deployment, and the operator that it leads to.
struct Entry {
    node: NodeId,
    uid: String,
    port: u32,
    rerouting: Rerouting,
}

/// All gates of a task, read through one queue.
pub(crate) struct Inputs {
    gates: Gates,
    intake: Intake,
    /// Whether the producer of each channel is on this TaskManager.
    is_local: Vec<bool>,
}

/// Receives the records of all gates, and captures in-flight records for snapshots.
struct Intake {
    gate: Gate,
    entries: Vec<Entry>,
    /// Index of the entry that each channel of the queue belongs to.
    entry_of: Vec<usize>,
    /// The checkpoints that wait for more barriers.
    alignments: Alignments,
    /// An unaligned snapshot that still waits for barriers. It includes the records that arrive ahead of them.
    unfinished: Option<Snapshot>,
    subtask: u32,
    /// Whether the last item was already queued when the task asked for it.
    is_behind: bool,
    was_last_batch_slow: bool,
    /// How long the task has waited for input while its chain has held watermarks.
    waited_while_holding: Duration,
}

/// A task that receives its input from other tasks.
struct InputTask<'a> {
    intake: &'a mut Intake,
    operators: Operators<'a>,
}

impl Inputs {
    /// Returns the inputs of a task. `gate` has the channels of all `inputs`, one after the other; `here` is the id of
    /// this TaskManager.
    pub(crate) fn new(
        gate: Gate,
        inputs: &[InputGate],
        nodes: &[(NodeId, StreamNode)],
        subtask: u32,
        here: &TaskManagerId,
    ) -> Self {
        let channels = inputs.iter().flat_map(|input| &input.channels);
        let is_local = channels.map(|channel| channel.task_manager == *here).collect();
        let entry = |input: &InputGate| Entry {
            node: input.target,
            uid: nodes
                .iter()
                .find(|(node, _)| *node == input.target)
                .map(|(_, node)| node.uid.clone())
                .unwrap_or_default(),
            port: input.target_port,
            rerouting: Rerouting::of(input.partitioning),
        };
        let entry_of = inputs.iter().enumerate().flat_map(|(at, input)| input.channels.iter().map(move |_| at));
        let intake = Intake {
            gate,
            entries: inputs.iter().map(entry).collect(),
            entry_of: entry_of.collect(),
            alignments: Alignments::default(),
            unfinished: None,
            subtask,
            is_behind: false,
            was_last_batch_slow: false,
            waited_while_holding: Duration::ZERO,
        };
        Self {
            gates: Gates::new(inputs.iter().map(|input| (input.channels.len(), input.idles_together))),
            intake,
            is_local,
        }
    }

    /// Waits until all producers are connected.
    pub(crate) async fn connected(&self) -> Result<(), TaskError> {
        Ok(self.intake.gate.connected().await?)
    }

    /// Discards all input until every channel has ended. Use this when the producers have no more records to send.
    pub(crate) async fn discard(&mut self) -> Result<(), TaskError> {
        let gate = &mut self.intake.gate;
        while !gate.is_finished() {
            gate.recv().await?;
            gate.take_capture();
        }
        Ok(())
    }

    /// Processes all input to its end.
    pub(crate) async fn run(
        &mut self,
        chain: &mut Chain,
        snapshots: &mut Snapshots,
        participation: &mut Participation,
    ) -> Result<(), TaskError> {
        let shared = Arc::clone(&participation.shared);
        let Self { gates, intake, is_local } = self;
        loop {
            let operators = Operators { chain, snapshots, shared: &shared };
            let mut task = InputTask { intake, operators };
            participation.wait_while_paused(&mut task).await?;
            if task.has_ended() {
                participation.await_last_checkpoint(&mut task).await?;
                break;
            }
            let protocol = &mut participation.protocol;
            if let Some(orders) = participation.orders.take() {
                gates.handle_orders(orders, steady_clock(), protocol, &mut task).await?;
                continue;
            }
            task.operators.chain.forward_results().await?;
            if task.has_ended() {
                continue;
            }
            if task.intake.gate.is_finished() && !task.operators.chain.awaits_answers() {
                return Err(Failure::new(
                    FailureKind::Internal,
                    "the input has ended, but the operators have not finished",
                )
                .into());
            }
            let mut received = task.next(gates.next_deadline(), &participation.orders).await?;
            let postponed = task.process_backlog(&mut received, is_local).await?;
            for Received { channel, item } in received.into_iter().chain(postponed) {
                match signal_of(item) {
                    Ok(batch) => task.process(&[(channel, batch)], is_local).await?,
                    Err(signal) => {
                        task.barrier_arrived(&signal, protocol);
                        gates.take(channel, signal, steady_clock(), protocol, &mut task).await?;
                    }
                }
            }
            // Timers must not fire after a stop savepoint or a move, which has recorded them as pending.
            let timer = task.operators.chain.next_deadline().filter(|_| !protocol.is_paused());
            if timer.is_some_and(|deadline| deadline <= Instant::now()) {
                task.operators.chain.on_time().await?;
            }
            if gates.next_deadline().is_some_and(|deadline| deadline <= steady_clock()) {
                gates.on_time(steady_clock(), protocol, &mut task).await?;
            }
            if task.intake.unfinished.is_some() {
                task.intake.end_capture(task.operators.snapshots).await?;
            }
            shared.take_turns().await;
        }
        end(chain, snapshots).await?;
        // A producer ends its channels only when it learns that the stop savepoint is complete. It may learn that later
        // than this task.
        self.discard().await
    }
}

/// Separates batches, which go to the operators, from signals, which go to the protocol.
fn signal_of(item: Item) -> Result<BatchView, Signal> {
    match item {
        Item::Batch(batch) => Ok(batch),
        Item::Watermark(watermark) => Err(Signal::Watermark(watermark)),
        Item::Status { idle } => Err(Signal::Status { idle }),
        Item::Barrier(barrier) => Err(Signal::Barrier(barrier)),
        Item::Announced { barrier, overtaking } => Err(Signal::Announced { barrier, overtaking }),
        Item::EndOfInput => Err(Signal::End),
    }
}

impl InputTask<'_> {
    /// Returns the next item; `None` if a deadline passed, an order arrived or results are ready.
    async fn next(&mut self, alignment: Option<Timestamp>, orders: &OrderBox) -> Result<Option<Received>, TaskError> {
        let gate = &mut self.intake.gate;
        let chain = &mut *self.operators.chain;
        let metrics = &self.operators.shared.metrics;
        let takes = chain.has_room();
        chain.takes_input(takes);
        let (queued, queued_max) = gate.queued();
        metrics.set(TaskGauge::InputQueue, queued as u64);
        metrics.set(TaskGauge::InputQueueMax, queued_max as u64);
        let queued = if takes { gate.try_recv()? } else { None };
        self.intake.is_behind = queued.is_some();
        if queued.is_some() {
            return Ok(queued);
        }
        // Queued input could show that a source is no longer idle.
        if takes && gate.queued().0 == 0 && chain.release_held().await? {
            return Ok(None);
        }

        let began = Instant::now();
        let is_holding = takes && chain.holds_watermarks();
        let release = is_holding.then(|| began + HOLD_WAIT_MAX.saturating_sub(self.intake.waited_while_holding));
        let deadline = [chain.next_deadline(), alignment.map(instant_of), release].into_iter().flatten().min();
        // A task that has no room for input counts as busy, since it causes backpressure.
        metrics.switch(if takes { Activity::Idle } else { Activity::Busy });
        let is_finished = gate.is_finished();
        let received = tokio::select! {
            received = gate.recv(), if takes && !is_finished => received,
            () = chain.answered() => Ok(None),
            () = orders.arrived() => Ok(None),
            () = self.operators.shared.asked_to_rest.notified() => Ok(None),
            () = sleep_until(deadline) => Ok(None),
        };
        metrics.switch(Activity::Busy);

        if is_holding {
            self.intake.waited_while_holding += began.elapsed();
            if self.intake.waited_while_holding >= HOLD_WAIT_MAX {
                chain.release_watermarks().await?;
            }
        }
        Ok(received?)
    }

    /// If the chain wants more than the received batch, takes it and processes it together with further ones. Returns the
    /// other items that have arrived meanwhile.
    async fn process_backlog(
        &mut self,
        received: &mut Option<Received>,
        is_local: &[bool],
    ) -> Result<Vec<Received>, TaskError> {
        let Some(Received { channel, item: Item::Batch(batch) }) = received else { return Ok(Vec::new()) };
        let mut demand = self.operators.chain.demand();
        if let Some(wanted_bytes) = self.operators.chain.portion_bytes().filter(|_| self.intake.was_last_batch_slow) {
            let wanted_bytes = wanted_bytes.min(BATCH_BYTES as usize);
            demand = demand.and(Demand { wanted_bytes, wait_max: PAUSE_MAX, ..Demand::ANY });
        }
        if demand.wanted_bytes <= batch.byte_len() {
            return Ok(Vec::new());
        }

        let first = (*channel, batch.clone());
        *received = None;
        let Gathered { batches, postponed } =
            gather(&mut self.intake.gate, &self.intake.entry_of, first, demand, self.intake.is_behind).await?;
        Box::pin(self.process(&batches, is_local)).await?;
        Ok(postponed)
    }

    /// Passes batches of one gate to the operators as a single batch. Each comes with its channel.
    async fn process(&mut self, batches: &[(usize, BatchView)], is_local: &[bool]) -> Result<(), TaskError> {
        let [(channel, first), rest @ ..] = batches else { return Ok(()) };
        let gate = self.intake.entry_of[*channel];
        for (channel, batch) in batches {
            self.operators.shared.metrics.count_in(gate, rows_in(batch), batch.byte_len(), is_local[*channel]);
            self.intake.alignments.processed(batch.byte_len());
        }

        let Entry { node, port, .. } = self.intake.entries[gate];
        let joined = join(first, rest.iter().map(|(_, batch)| batch));
        let chain = &mut *self.operators.chain;
        let is_small = chain.portion_bytes().is_some() && joined.byte_len() < BATCH_BYTES as usize / 2;
        if is_small && !chain.holds_watermarks() {
            chain.hold_watermarks();
            self.intake.waited_while_holding = Duration::ZERO;
        }

        let portion = chain.begin_portion();
        chain.process(node, port, &joined).await?;
        self.intake.was_last_batch_slow = chain.end_portion(portion, joined.byte_len() as u64) >= SLOW_BATCH;
        chain.count_held((joined.byte_len() - HEADER_BYTES) as u64, BATCH_BYTES).await
    }

    /// Notes the arrival of a checkpoint's first barrier.
    fn barrier_arrived(&mut self, signal: &Signal, protocol: &TaskProtocol) {
        if let Signal::Barrier(barrier) | Signal::Announced { barrier, .. } = signal
            && protocol.is_new(barrier.checkpoint)
        {
            self.intake.alignments.barrier_arrived(barrier.checkpoint, Instant::now());
        }
    }
}

impl TaskBody for InputTask<'_> {
    type Error = TaskError;

    fn has_ended(&self) -> bool {
        self.operators.chain.has_ended()
    }

    fn ends_by_checkpoint(&self) -> bool {
        self.operators.chain.ends_by_checkpoint()
    }

    async fn upgrade(&mut self, order: &UpgradeOrder) -> Result<(), TaskError> {
        self.operators.upgrade(order).await
    }

    async fn commit(&mut self, completed: CheckpointId) -> Result<(), TaskError> {
        self.operators.commit(completed).await
    }

    async fn stop(&mut self, _: CheckpointId) -> Result<(), TaskError> {
        self.operators.chain.stop();
        Ok(())
    }

    async fn snapshot(&mut self, barrier: &Arc<Barrier>, alignment: Alignment) -> Result<(), TaskError> {
        let Alignment { unaligned, in_flight } = alignment;
        let Self { intake, operators } = self;
        // Snapshots are handed over in the order in which they were sealed.
        if let Some(open) = intake.unfinished.as_ref().map(|open| open.barrier.checkpoint) {
            intake.end_capture(operators.snapshots).await?;
            intake.gate.abandon_capture(open);
            intake.give_up_capture(operators.snapshots, "a newer checkpoint has started").await?;
        }
        let extras = SnapshotExtras {
            begun: intake.alignments.taken(barrier.checkpoint),
            unaligned,
            reader: None,
            is_drained: false,
        };
        if in_flight.is_empty() {
            return operators.snapshot(barrier, extras).await;
        }
        intake.gate.begin_capture(barrier.checkpoint, &in_flight, CAPTURED_BYTES_MAX);
        intake.unfinished = Some(operators.begin_snapshot(barrier, extras).await?);
        Ok(())
    }
}

impl GatedBody for InputTask<'_> {
    fn block(&mut self, channel: usize) {
        self.intake.gate.block(channel);
    }

    fn unblock_all(&mut self) {
        self.intake.gate.unblock_all();
    }

    async fn apply(&mut self, input: Input) -> Result<(), TaskError> {
        self.operators.chain.apply(input).await
    }

    async fn decline(&mut self, checkpoint: CheckpointId, newer: CheckpointId) -> Result<(), TaskError> {
        self.operators.snapshots.decline(checkpoint, newer, self.operators.shared).await;
        Ok(())
    }

    async fn give_up(&mut self, orders: &Orders) -> Result<(), TaskError> {
        let capturing = self.intake.unfinished.as_ref().map(|snapshot| snapshot.barrier.checkpoint);
        if let Some(aborted) = capturing.filter(|checkpoint| orders.has_aborted(*checkpoint)) {
            self.intake.gate.abandon_capture(aborted);
            self.intake.give_up_capture(self.operators.snapshots, "it was aborted").await?;
        }
        Ok(())
    }

    async fn finish_answers(&mut self) -> Result<(), TaskError> {
        self.operators.chain.finish_answers().await
    }
}

impl Intake {
    /// Hands over a snapshot once all records ahead of its barriers have arrived.
    async fn end_capture(&mut self, snapshots: &Snapshots) -> Result<(), TaskError> {
        let Some((checkpoint, captured)) = self.gate.take_capture() else { return Ok(()) };
        let Some(mut snapshot) = self.unfinished.take_if(|snapshot| snapshot.barrier.checkpoint == checkpoint) else {
            return Ok(());
        };
        match captured {
            Ok(batches) => {
                let mut by_gate: BTreeMap<usize, Vec<Bytes>> = BTreeMap::new();
                for InFlight { channel, batch } in batches {
                    by_gate.entry(self.entry_of[channel]).or_default().push(batch.as_bytes().clone());
                }
                for (gate, batches) in by_gate {
                    let Entry { uid, port, rerouting, .. } = &self.entries[gate];
                    snapshot.overtaken.push(OvertakenRecords {
                        target_uid: uid.clone(),
                        target_port: *port,
                        target_subtask: self.subtask,
                        rerouting: *rerouting,
                        batches,
                    });
                }
            }
            Err(error) => snapshot.refused = Some(Failure::new(FailureKind::Checkpoint, error.to_string())),
        }
        snapshots.submit_snapshot(snapshot).await
    }

    /// Hands over a snapshot that cannot be completed, since the state changes in it must not be lost.
    async fn give_up_capture(&mut self, snapshots: &Snapshots, why: &str) -> Result<(), TaskError> {
        let Some(mut snapshot) = self.unfinished.take() else { return Ok(()) };
        let message = format!("checkpoint {} was abandoned: {why}", snapshot.barrier.checkpoint);
        snapshot.refused = Some(Failure::new(FailureKind::Checkpoint, message));
        snapshots.submit_snapshot(snapshot).await
    }
}

/// Converts a time of the steady clock to an instant.
fn instant_of(at: Timestamp) -> Instant {
    Instant::now() + Duration::from_millis(at.since_ms(steady_clock()))
}

/// Waits until the deadline, or forever without one.
pub(crate) async fn sleep_until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}
