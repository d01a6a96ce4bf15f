//! The gates of a task: handles the watermarks, barriers and ends of their channels.

use std::sync::Arc;

use millrace_types::{Barrier, CheckpointId, EventTime, Timestamp};

use crate::aligner::{AlignerCommand, BarrierAligner};
use crate::orders::Orders;
use crate::progress::Input;
use crate::protocol::{Alignment, TaskBody, TaskProtocol};
use crate::valve::WatermarkValve;

/// A task that has gates.
pub trait GatedBody: TaskBody {
    /// Stops reading a channel.
    fn block(&mut self, channel: usize);

    /// Resumes reading all channels.
    fn unblock_all(&mut self);

    /// Applies a change of a gate to the operators.
    fn apply(&mut self, input: Input) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Declines a checkpoint that a newer checkpoint has subsumed.
    fn decline(
        &mut self,
        checkpoint: CheckpointId,
        newer: CheckpointId,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Abandons a snapshot that is still capturing records, if its checkpoint was aborted.
    fn give_up(&mut self, orders: &Orders) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Waits for the results of asynchronous operators.
    fn finish_answers(&mut self) -> impl Future<Output = Result<(), Self::Error>> + Send;
}

/// An item of a channel other than records.
#[derive(Debug, Clone)]
pub enum Signal {
    /// No record with this timestamp or an earlier one follows.
    Watermark(EventTime),
    /// The channel becomes idle or active.
    Status {
        /// Whether it is idle from now on.
        idle: bool,
    },
    /// A checkpoint's barrier.
    Barrier(Arc<Barrier>),
    /// A barrier is on its way.
    Announced {
        barrier: Arc<Barrier>,
        /// Whether it has overtaken records.
        overtaking: bool,
    },
    /// The end of the channel.
    End,
}

/// The gates of a task.
#[derive(Debug)]
pub struct Gates {
    valves: Vec<WatermarkValve>,
    /// For each channel of the task: its gate, and its index within that gate.
    channels: Vec<(usize, usize)>,
    aligner: BarrierAligner,
}

impl Gates {
    /// Returns gates with these numbers of channels, and whether those idle together. The task numbers the channels of all gates consecutively.
    pub fn new(gates: impl IntoIterator<Item = (usize, bool)>) -> Self {
        let mut valves = Vec::new();
        let mut channels = Vec::new();
        for (gate, (count, idle_together)) in gates.into_iter().enumerate() {
            valves.push(if idle_together {
                WatermarkValve::idling_together(count)
            } else {
                WatermarkValve::new(count)
            });
            channels.extend((0..count).map(|channel| (gate, channel)));
        }
        let aligner = BarrierAligner::new(channels.len());
        Self { valves, channels, aligner }
    }

    /// Returns when to call [`Self::on_time`] next.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.aligner.next_deadline()
    }

    /// Switches checkpoints to unaligned when their alignment timeout has passed.
    ///
    /// # Errors
    /// If the body fails.
    pub async fn on_time<B: GatedBody>(
        &mut self,
        now: Timestamp,
        protocol: &mut TaskProtocol,
        body: &mut B,
    ) -> Result<(), B::Error> {
        let mut commands = Vec::new();
        self.aligner.on_time(now, &mut commands);
        execute(commands, self.valves.len(), protocol, body).await
    }

    /// Executes orders while input is processed.
    ///
    /// # Errors
    /// If the body fails.
    pub async fn handle_orders<B: GatedBody>(
        &mut self,
        orders: Orders,
        now: Timestamp,
        protocol: &mut TaskProtocol,
        body: &mut B,
    ) -> Result<(), B::Error> {
        protocol.handle_orders(&orders, body).await?;
        let mut commands = Vec::new();
        for aborted in &orders.aborted {
            self.aligner.aborted(*aborted, &mut commands);
        }
        if let Some(upto) = orders.aborted_upto {
            self.aligner.aborted_upto(upto, &mut commands);
        }
        body.give_up(&orders).await?;
        for barrier in orders.triggers.into_values() {
            self.aligner.triggered(&Arc::new(barrier), now, &mut commands);
        }
        execute(commands, self.valves.len(), protocol, body).await
    }

    /// Handles a signal from a channel.
    ///
    /// # Errors
    /// If the body fails.
    pub async fn take<B: GatedBody>(
        &mut self,
        channel: usize,
        signal: Signal,
        now: Timestamp,
        protocol: &mut TaskProtocol,
        body: &mut B,
    ) -> Result<(), B::Error> {
        let (gate, of_gate) = self.channels[channel];
        let valve = &mut self.valves[gate];
        let mut commands = Vec::new();
        let progress = match signal {
            Signal::Watermark(watermark) => valve.watermark(of_gate, watermark),
            Signal::Status { idle } => valve.status(of_gate, idle),
            Signal::End => valve.end(of_gate),
            Signal::Barrier(barrier) => {
                self.aligner.barrier(channel, &barrier, now, &mut commands);
                return execute(commands, self.valves.len(), protocol, body).await;
            }
            Signal::Announced { barrier, overtaking } => {
                self.aligner.announced(&barrier, overtaking, now, &mut commands);
                return execute(commands, self.valves.len(), protocol, body).await;
            }
        };
        if progress.idle == Some(false) {
            body.apply(Input::GateActive { gate }).await?;
        }
        if let Some(watermark) = progress.watermark {
            body.apply(Input::GateWatermark { gate, watermark }).await?;
        }
        if progress.idle == Some(true) {
            body.apply(Input::GateIdle { gate }).await?;
        }
        if progress.ended {
            body.apply(Input::GateEnded { gate }).await?;
        }
        // A task that is ending skips checkpoints. The JobMaster starts a new checkpoint without this task.
        if matches!(signal, Signal::End) && (!body.has_ended() || body.ends_by_checkpoint()) {
            self.aligner.ended(channel, now, &mut commands);
            execute(commands, self.valves.len(), protocol, body).await?;
        }
        Ok(())
    }
}

async fn execute<B: GatedBody>(
    commands: Vec<AlignerCommand>,
    gates: usize,
    protocol: &mut TaskProtocol,
    body: &mut B,
) -> Result<(), B::Error> {
    for command in commands {
        match command {
            AlignerCommand::Block { channel } => body.block(channel),
            AlignerCommand::UnblockAll => body.unblock_all(),
            AlignerCommand::Decline { checkpoint, subsumed_by } => body.decline(checkpoint, subsumed_by).await?,
            AlignerCommand::TakeSnapshot { barrier, unaligned, in_flight } => {
                if barrier.drain {
                    // The task stops after this savepoint, so it must emit its asynchronous results first.
                    body.finish_answers().await?;
                    if body.has_ended() && !body.ends_by_checkpoint() {
                        // The task is ending: the savepoint is taken without it.
                        continue;
                    }
                    // A producer that stays for the savepoint keeps its channels open, but has sent all its records.
                    // The operators here have to finish, or those after them would never get the last watermark.
                    protocol.stay_for_savepoint();
                    body.apply(Input::Drain).await?;
                    for gate in 0..gates {
                        body.apply(Input::GateEnded { gate }).await?;
                    }
                    body.finish_answers().await?;
                }
                protocol.take(&barrier, Alignment { unaligned, in_flight }, body).await?;
            }
        }
    }
    Ok(())
}
