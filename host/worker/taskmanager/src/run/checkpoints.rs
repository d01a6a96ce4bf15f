//! Takes the snapshots of a task and hands them over to be made durable, as the task's protocol says.
//!
//! Invariant: a snapshot is taken between two calls of the operators, when all their output has passed down the chain.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_protocol::{
    CheckpointDecline, DataCounts, Note, ReaderSnapshot, SnapshotStats, ToJobManager, UpgradeOrder,
};
use millrace_task_core::{Orders, TaskBody, TaskProtocol};
use millrace_types::{
    Accumulated, Alignment, Barrier, CheckpointId, CrashPoints, Failure, FailureKind, NodeId, SnapshotKind,
};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use crate::run::alignment::Begun;
use crate::run::chain::Chain;
use crate::run::orders::OrderBox;
use crate::run::shared::{TaskError, TaskShared, steady_clock};
use crate::run::snapshot::Snapshot;
use crate::run::upgrade::Upgrades;
use crate::run::uploads::Uploads;
use crate::time_account::Activity;

/// The accumulator in which SQL counts the rows that it leaves out while their sums are out of range.
const WITHHELD_ROWS: &str = "millrace.sql.numRowsWithheld";

/// A task's state in its protocol with the JobMaster.
pub(crate) struct Participation {
    pub orders: OrderBox,
    pub protocol: TaskProtocol,
    pub outbound: mpsc::Sender<ToJobManager>,
    pub shared: Arc<TaskShared>,
}

/// Takes snapshots.
pub(crate) struct Snapshots {
    pub outbound: mpsc::Sender<ToJobManager>,
    pub uploads: Uploads,
    pub crash_points: CrashPoints,
    pub upgrades: Upgrades,
    /// The uid of each of the task's operators.
    pub uids: BTreeMap<NodeId, String>,
}

/// Parts of a snapshot that do not come from the operators.
#[derive(Debug, Default)]
pub(crate) struct SnapshotExtras {
    /// The source's uid and the position of its reader.
    pub reader: Option<(String, ReaderSnapshot)>,
    /// Whether a drain has ended the reader before the end of its input.
    pub is_drained: bool,
    /// The barrier alignment before the snapshot, if there was any.
    pub begun: Option<Begun>,
    pub unaligned: bool,
}

/// The operators of a task while it runs.
pub(crate) struct Operators<'a> {
    pub chain: &'a mut Chain,
    pub snapshots: &'a mut Snapshots,
    pub shared: &'a TaskShared,
}

impl Operators<'_> {
    pub(crate) async fn upgrade(&mut self, order: &UpgradeOrder) -> Result<(), TaskError> {
        self.snapshots.upgrades.apply_order(order, self.chain).await
    }

    pub(crate) async fn commit(&mut self, completed: CheckpointId) -> Result<(), TaskError> {
        self.snapshots.uploads.completed(completed);
        self.chain.commit(completed, &self.snapshots.crash_points).await?;
        self.shared.uncommitted.send_replace(self.chain.uncommitted());
        Ok(())
    }

    /// Takes a snapshot, forwards the barrier, and hands the snapshot over to be written.
    pub(crate) async fn snapshot(&mut self, barrier: &Arc<Barrier>, extras: SnapshotExtras) -> Result<(), TaskError> {
        let snapshot = self.begin_snapshot(barrier, extras).await?;
        self.snapshots.submit_snapshot(snapshot).await?;
        self.chain.drained().await
    }

    /// Takes a snapshot and forwards the barrier. An unaligned barrier waits until its timeout, then overtakes the
    /// unsent output. The overtaken output becomes part of the snapshot.
    pub(crate) async fn begin_snapshot(
        &mut self,
        barrier: &Arc<Barrier>,
        extras: SnapshotExtras,
    ) -> Result<Snapshot, TaskError> {
        let mut snapshot = self.take(barrier, extras).await?;
        let (SnapshotKind::Checkpoint, Alignment::Unaligned { timeout_ms }) = (barrier.kind, barrier.alignment) else {
            return Ok(snapshot);
        };
        let waited_ms = steady_clock().since_ms(barrier.triggered_at);
        let time_left = Duration::from_millis(timeout_ms.saturating_sub(waited_ms));
        let sent = if snapshot.stats.unaligned { None } else { timeout(time_left, self.chain.drained()).await.ok() };
        match sent {
            Some(sent) => sent?,
            None => {
                self.shared.metrics.switch(Activity::Busy);
                snapshot.overtaken.append(&mut self.chain.overtake(barrier)?);
                snapshot.stats.unaligned |= !snapshot.overtaken.is_empty();
            }
        }
        Ok(snapshot)
    }

    /// Takes a snapshot and pushes the barrier to the outputs. Output without credit is sent later.
    async fn take(&mut self, barrier: &Arc<Barrier>, extras: SnapshotExtras) -> Result<Snapshot, TaskError> {
        let began = Instant::now();
        let mut operators = self.chain.snapshot(barrier).await?;
        self.shared.uncommitted.send_replace(self.chain.uncommitted());
        if barrier.kind == SnapshotKind::Upgrade && !self.chain.has_ended() {
            self.snapshots.upgrades.swap(self.chain).await?;
        }
        // New code has read the state before it took over.
        let guests = self.chain.segments_in_order().filter_map(|segment| segment.guest().ok());
        guests.for_each(|guest| guest.sign(&mut operators));
        if let Some((uid, reader)) = extras.reader {
            let source = operators.entry(uid).or_default();
            source.reader = Some(reader);
            if extras.is_drained {
                Note::Drained.mark(&mut source.fingerprints);
            }
        }
        for (node, accumulators) in self.shared.metrics.accumulators() {
            let counts = DataCounts::of(&accumulators);
            if !counts.is_empty()
                && let Some(uid) = self.snapshots.uids.get(&node)
            {
                counts.write_notes(&mut operators.entry(uid.clone()).or_default().fingerprints);
            }
        }
        let refused = self.decline_if_rows_are_withheld(barrier.checkpoint).await;

        let first_barrier = extras.begun.map_or(began, |begun| begun.at);
        let since_trigger = steady_clock().since_ms(barrier.triggered_at);
        let stats = SnapshotStats {
            start_delay_ms: since_trigger.saturating_sub(millis(first_barrier.elapsed())),
            alignment_ms: millis(began - first_barrier),
            sync_ms: millis(began.elapsed()),
            processed_bytes: extras.begun.map_or(0, |begun| begun.processed_bytes),
            unaligned: extras.unaligned,
            ..SnapshotStats::default()
        };
        self.chain.note_checkpoint(&stats);
        Ok(Snapshot {
            barrier: (**barrier).clone(),
            operators,
            finished: self.chain.has_ended(),
            overtaken: Vec::new(),
            refused,
            stats,
            taken_at: steady_clock(),
        })
    }

    /// Declines a checkpoint that would publish a result without some of its rows, and returns the reason.
    ///
    /// This does not count as a failed checkpoint. Within seconds, the operator either emits the rows or fails the job.
    async fn decline_if_rows_are_withheld(&mut self, checkpoint: CheckpointId) -> Option<Failure> {
        let operators = self.shared.metrics.accumulators();
        let withholds_rows = operators.values().any(|accumulators| {
            accumulators.iter().any(|entry| matches!(entry, (WITHHELD_ROWS, Accumulated::LongCounter(1..))))
        });
        if !withholds_rows {
            return None;
        }

        let message = "a SUM, VAR_* or STDDEV_* currently exceeds the range of its integer type";
        let failure = Failure::new(FailureKind::Checkpoint, message);
        self.snapshots.leave_to_later_checkpoint(checkpoint, failure.clone(), self.shared).await;
        Some(failure)
    }
}

impl Snapshots {
    /// Hands over a snapshot, to be made durable and acknowledged.
    pub(crate) async fn submit_snapshot(&self, snapshot: Snapshot) -> Result<(), TaskError> {
        self.uploads.take(snapshot).await
    }

    /// Declines a checkpoint that a newer checkpoint has subsumed.
    pub(crate) async fn decline(&self, checkpoint: CheckpointId, newer: CheckpointId, shared: &TaskShared) {
        let message = format!("checkpoint {newer} arrived before checkpoint {checkpoint} was complete");
        let failure = Failure::new(FailureKind::Checkpoint, message);
        self.leave_to_later_checkpoint(checkpoint, failure, shared).await;
    }

    /// Makes the JobMaster abort a checkpoint without counting it as failed.
    async fn leave_to_later_checkpoint(&self, checkpoint: CheckpointId, failure: Failure, shared: &TaskShared) {
        let decline = CheckpointDecline { attempt: shared.attempt, checkpoint, subsumed: true, failure };
        // If the receiver is gone, nobody needs the message.
        let _ = self.outbound.send(ToJobManager::CheckpointDeclined(decline)).await;
    }
}

impl Participation {
    /// Waits for orders.
    async fn next_orders(&self) -> Orders {
        loop {
            self.shared.metrics.switch(Activity::Idle);
            self.orders.arrived().await;
            self.shared.metrics.switch(Activity::Busy);
            if let Some(orders) = self.orders.take() {
                return orders;
            }
        }
    }

    /// If the task has taken part in a stop savepoint or a move, waits for the outcome.
    pub(crate) async fn wait_while_paused<B: TaskBody<Error = TaskError>>(
        &mut self,
        body: &mut B,
    ) -> Result<(), TaskError> {
        while self.protocol.is_paused() {
            let orders = self.next_orders().await;
            if let Some(put_aside) = self.protocol.handle_orders_paused(orders, body).await? {
                self.orders.requeue(put_aside);
            }
            if self.protocol.has_moved() {
                return Err(TaskError::Moved);
            }
        }
        Ok(())
    }

    /// Waits for the final checkpoint after the end of input, if the sinks or a drain need it.
    pub(crate) async fn await_last_checkpoint<B: TaskBody<Error = TaskError>>(
        &mut self,
        body: &mut B,
    ) -> Result<(), TaskError> {
        if self.protocol.awaits_checkpoint(body) {
            let message = ToJobManager::AwaitingCheckpoint { attempt: self.shared.attempt };
            // If the receiver is gone, no checkpoint can complete, and this task is ended.
            let _ = self.outbound.send(message).await;
        }
        while self.protocol.awaits_checkpoint(body) {
            let orders = self.next_orders().await;
            if self.protocol.handle_orders_ending(orders, body).await? {
                break;
            }
            self.wait_while_paused(body).await?;
        }
        Ok(())
    }
}

/// Ends the outputs and the sinks of a task that does not have to wait for anything.
pub(crate) async fn end(chain: &mut Chain, snapshots: &mut Snapshots) -> Result<(), TaskError> {
    chain.end_outputs().await?;
    chain.publish().await?;
    // The JobMaster must get the acknowledgements before it learns that the task has ended.
    snapshots.uploads.finished().await;
    Ok(())
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
