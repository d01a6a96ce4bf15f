//! The protocol of a task for checkpoints, savepoints and its own end.
//!
//! The TaskManager runs this code with real operators, and the simulation runs it with small stand-ins. So the
//! simulation tests the production code. The protocol is asynchronous because real operators are. It awaits only its
//! [`TaskBody`].
//!
//! Invariants:
//! - A task commits prepared output only when the JobMaster says so. A task with transactional sinks ends only after it
//!   has committed a snapshot taken after the end of its input.
//! - A task whose input a drain has ended stays until the savepoint is complete, so that a new job gets its state.
//! - After the barrier of a savepoint that stops the job, or of a move, nothing is processed unless it is aborted.

use std::sync::Arc;

use millrace_protocol::UpgradeOrder;
use millrace_types::{Barrier, CheckpointId, SnapshotKind};

use crate::orders::Orders;

/// How the barriers of a snapshot were aligned.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Alignment {
    /// The barrier did not wait for all channels.
    pub unaligned: bool,
    /// The channels whose barrier has yet to arrive. Items ahead of the barrier belong to the snapshot.
    pub in_flight: Vec<usize>,
}

/// The operations that the checkpoint protocol needs from a task.
pub trait TaskBody: Send {
    /// Reason why the task cannot continue.
    type Error: Send;

    /// Returns whether all input was processed.
    fn has_ended(&self) -> bool;

    /// Returns whether there are sinks whose output waits for checkpoints.
    fn ends_by_checkpoint(&self) -> bool;

    /// Prepares a code upgrade, or discards a prepared upgrade.
    fn upgrade(&mut self, order: &UpgradeOrder) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Commits the output that was prepared up to a checkpoint, which makes the output visible.
    fn commit(&mut self, completed: CheckpointId) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Stops processing, because the stop savepoint is complete.
    fn stop(&mut self, savepoint: CheckpointId) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Takes a snapshot, forwards the barrier, and starts to make the snapshot durable.
    fn snapshot(
        &mut self,
        barrier: &Arc<Barrier>,
        alignment: Alignment,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;
}

/// A task that reads a source.
pub trait SourceBody: TaskBody {
    /// Ends a source that is still reading. Later snapshots have the positions at which it stopped.
    fn drain(&mut self) -> impl Future<Output = Result<(), Self::Error>> + Send;
}

/// The state of a task in the checkpoint protocol.
#[derive(Debug, Default)]
pub struct TaskProtocol {
    /// The newest checkpoint that was taken or aborted here. Orders to trigger an older one are stale.
    newest: Option<CheckpointId>,
    /// The first snapshot that was taken after the end of all input.
    last: Option<CheckpointId>,
    /// The stop savepoint that the task took part in. Cleared if the savepoint is aborted.
    stopping: Option<CheckpointId>,
    /// The move that the task took part in. The task ends when it is complete, and resumes if it is aborted.
    moving: Option<CheckpointId>,
    /// The newest checkpoint that the task has committed.
    committed: Option<CheckpointId>,
    /// The task has stopped after a savepoint.
    has_stopped: bool,
    /// A drain has ended the task's input.
    is_drained: bool,
    /// Orders that arrived while the task was paused. The task executes them when it resumes.
    put_aside: Orders,
}

impl TaskProtocol {
    /// Returns whether a barrier, or the order to trigger a checkpoint, is new.
    pub fn is_new(&self, checkpoint: CheckpointId) -> bool {
        self.newest.is_none_or(|newest| checkpoint > newest)
    }

    /// Returns whether the task waits for the outcome of a stop savepoint or a move. A paused task processes nothing,
    /// and passes its orders to [`Self::handle_orders_paused`].
    pub fn is_paused(&self) -> bool {
        (self.stopping.is_some() && !self.has_stopped) || self.moving.is_some()
    }

    /// Returns whether the task has committed its move. It then ends as canceled, since its input has not ended.
    pub fn has_moved(&self) -> bool {
        self.moving.is_some() && self.moving <= self.committed
    }

    /// Executes orders while the task is paused. Returns the postponed orders once the task resumes.
    ///
    /// # Errors
    /// If the body fails.
    pub async fn handle_orders_paused<B: TaskBody>(
        &mut self,
        mut orders: Orders,
        body: &mut B,
    ) -> Result<Option<Orders>, B::Error> {
        self.handle_orders(&orders, body).await?;
        // `handle_orders` has executed these two, so do not postpone them.
        (orders.completed, orders.upgrade) = (None, None);
        self.put_aside.join(orders);
        Ok((!self.is_paused()).then(|| std::mem::take(&mut self.put_aside)))
    }

    /// Executes orders about upgrades and earlier checkpoints.
    pub(crate) async fn handle_orders<B: TaskBody>(&mut self, orders: &Orders, body: &mut B) -> Result<(), B::Error> {
        self.newest = self.newest.max(orders.aborted.last().copied()).max(orders.aborted_upto);
        if let Some(order) = &orders.upgrade {
            body.upgrade(order).await?;
        }
        if let Some(completed) = orders.completed {
            body.commit(completed).await?;
            self.committed = self.committed.max(Some(completed));
            if let Some(savepoint) = self.stopping.filter(|savepoint| *savepoint <= completed && !self.has_stopped) {
                body.stop(savepoint).await?;
                self.has_stopped = true;
            }
        }
        if !self.has_stopped && self.stopping.is_some_and(|savepoint| orders.has_aborted(savepoint)) {
            self.stopping = None;
        }
        // A new leader aborts the move even if it was complete: the task then simply goes on from it.
        self.moving.take_if(|checkpoint| orders.has_aborted(*checkpoint));
        Ok(())
    }

    /// Takes part in a checkpoint.
    pub(crate) async fn take<B: TaskBody>(
        &mut self,
        barrier: &Arc<Barrier>,
        alignment: Alignment,
        body: &mut B,
    ) -> Result<(), B::Error> {
        let checkpoint = barrier.checkpoint;
        self.newest = self.newest.max(Some(checkpoint));
        if body.has_ended() {
            self.last.get_or_insert(checkpoint);
        }
        body.snapshot(barrier, alignment).await?;
        match barrier.kind {
            SnapshotKind::Savepoint { stop: true } => self.stopping = Some(checkpoint),
            SnapshotKind::Move => self.moving = Some(checkpoint),
            _ => {}
        }
        Ok(())
    }

    /// Executes orders while a source is read.
    ///
    /// # Errors
    /// If the body fails.
    pub async fn handle_orders_reading<B: SourceBody>(&mut self, orders: Orders, body: &mut B) -> Result<(), B::Error> {
        self.handle_orders(&orders, body).await?;
        for barrier in orders.triggers.into_values() {
            // Drains only at the stop savepoint, so that earlier checkpoints in the same orders see the source at its
            // current position.
            if orders.drain && barrier.kind == (SnapshotKind::Savepoint { stop: true }) {
                self.drain(body).await?;
            }
            if self.is_new(barrier.checkpoint) && (!body.has_ended() || self.awaits_checkpoint(body)) {
                self.take(&Arc::new(barrier), Alignment::default(), body).await?;
            }
        }
        if orders.drain { self.drain(body).await } else { Ok(()) }
    }

    async fn drain<B: SourceBody>(&mut self, body: &mut B) -> Result<(), B::Error> {
        if body.has_ended() {
            return Ok(());
        }

        self.stay_for_savepoint();
        body.drain().await
    }

    /// Keeps a drained task from ending before a savepoint has its state, even if the first attempt is aborted.
    pub(crate) fn stay_for_savepoint(&mut self) {
        self.is_drained = true;
    }

    /// Returns whether the task must wait for a final snapshot after the end of input.
    pub fn awaits_checkpoint<B: TaskBody>(&self, body: &B) -> bool {
        (body.ends_by_checkpoint() || self.is_drained) && !self.has_stopped
    }

    /// Executes orders after the end of all input. Returns whether the task may end now.
    ///
    /// # Errors
    /// If the body fails.
    pub async fn handle_orders_ending<B: TaskBody>(&mut self, orders: Orders, body: &mut B) -> Result<bool, B::Error> {
        self.handle_orders(&orders, body).await?;
        let is_committed = self.last.is_some_and(|last| Some(last) <= orders.completed);
        for barrier in orders.triggers.into_values() {
            if !is_committed && !self.has_stopped && self.is_new(barrier.checkpoint) {
                self.take(&Arc::new(barrier), Alignment::default(), body).await?;
            }
        }
        Ok(is_committed || self.has_stopped)
    }
}
