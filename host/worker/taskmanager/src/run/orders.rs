//! Orders from the JobMaster to a running task.
//!
//! Invariant: checking for orders costs one atomic load. A task checks between two calls of its operators.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use millrace_protocol::TaskOrder;
use millrace_task_core::Orders;
use millrace_types::CheckpointId;
use tokio::sync::Notify;

#[derive(Debug, Default)]
struct Shared {
    waiting: AtomicBool,
    orders: Mutex<Orders>,
    /// The latest orders to abort, also those that were taken.
    aborts: Mutex<Orders>,
    /// The newest checkpoint that an order has called complete.
    completed: Mutex<Option<CheckpointId>>,
    arrived: Notify,
}

/// The queue of a task's orders. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct OrderBox(Arc<Shared>);

impl OrderBox {
    /// Adds an order.
    pub(crate) fn put(&self, order: TaskOrder) {
        if matches!(order, TaskOrder::CheckpointAborted(_) | TaskOrder::Adopt { .. }) {
            self.0.aborts.lock().unwrap_or_else(PoisonError::into_inner).add(order.clone());
        }
        {
            let mut orders = self.0.orders.lock().unwrap_or_else(PoisonError::into_inner);
            orders.add(order);
            let mut completed = self.0.completed.lock().unwrap_or_else(PoisonError::into_inner);
            *completed = orders.completed.max(*completed);
            self.0.waiting.store(true, Ordering::Release);
        }
        self.0.arrived.notify_one();
    }

    /// Returns whether the task was told to commit a checkpoint, or a later one.
    pub(crate) fn has_completed(&self, checkpoint: CheckpointId) -> bool {
        Some(checkpoint) <= *self.0.completed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether an incomplete checkpoint was aborted. The task may be waiting for it, and take no orders.
    pub(crate) fn has_aborted(&self, checkpoint: CheckpointId) -> bool {
        self.0.aborts.lock().unwrap_or_else(PoisonError::into_inner).has_aborted(checkpoint)
    }

    /// Puts back orders that were taken and not executed, ahead of newer ones.
    pub(crate) fn requeue(&self, mut taken: Orders) {
        if taken.is_empty() {
            return;
        }
        {
            let mut orders = self.0.orders.lock().unwrap_or_else(PoisonError::into_inner);
            taken.join(std::mem::take(&mut *orders));
            *orders = taken;
            self.0.waiting.store(true, Ordering::Release);
        }
        self.0.arrived.notify_one();
    }

    /// Takes all orders; `None` if there are none.
    pub(crate) fn take(&self) -> Option<Orders> {
        if !self.0.waiting.load(Ordering::Acquire) {
            return None;
        }
        let mut orders = self.0.orders.lock().unwrap_or_else(PoisonError::into_inner);
        self.0.waiting.store(false, Ordering::Release);
        Some(std::mem::take(&mut *orders))
    }

    /// Waits until there are orders to [take](Self::take). Cancel-safe; for one waiter.
    pub(crate) async fn arrived(&self) {
        while !self.0.waiting.load(Ordering::Acquire) {
            self.0.arrived.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use millrace_task_core::ORDERED_CHECKPOINTS_MAX;
    use millrace_types::{Alignment, Barrier, SnapshotKind, Timestamp};

    fn barrier(id: u64) -> Barrier {
        Barrier {
            checkpoint: CheckpointId(id),
            triggered_at: Timestamp(0),
            kind: SnapshotKind::Checkpoint,
            drain: false,
            alignment: Alignment::Aligned,
            folder: None,
        }
    }

    #[test]
    fn the_newest_completion_counts_and_what_was_aborted_is_not_begun() {
        let orders = OrderBox::default();
        assert!(orders.take().is_none());
        orders.put(TaskOrder::TriggerCheckpoint(barrier(3)));
        orders.put(TaskOrder::TriggerCheckpoint(barrier(4)));
        orders.put(TaskOrder::CheckpointCompleted(CheckpointId(2)));
        orders.put(TaskOrder::CheckpointCompleted(CheckpointId(1)));
        orders.put(TaskOrder::CheckpointAborted(CheckpointId(3)));
        let taken = orders.take().unwrap();
        assert_eq!(taken.triggers.into_keys().collect::<Vec<_>>(), [CheckpointId(4)]);
        assert_eq!((taken.completed, taken.aborted), (Some(CheckpointId(2)), [CheckpointId(3)].into()));
        assert_eq!([3, 4].map(|id| orders.has_aborted(CheckpointId(id))), [true, false]);
        assert!(orders.take().is_none());
    }

    #[test]
    fn a_task_that_never_looks_holds_a_bounded_number() {
        let orders = OrderBox::default();
        for id in 0..1000 {
            orders.put(TaskOrder::TriggerCheckpoint(barrier(id)));
            orders.put(TaskOrder::CheckpointAborted(CheckpointId(2000 + id)));
        }
        let taken = orders.take().unwrap();
        assert_eq!((taken.triggers.len(), taken.aborted.len()), (ORDERED_CHECKPOINTS_MAX, ORDERED_CHECKPOINTS_MAX));
        assert_eq!(taken.triggers.into_keys().next_back(), Some(CheckpointId(999)));
    }

    #[tokio::test]
    async fn whoever_waits_is_woken_and_not_for_what_was_taken() {
        let orders = OrderBox::default();
        orders.put(TaskOrder::DrainSource);
        orders.arrived().await;
        assert!(orders.take().unwrap().drain);
        let waiting = orders.clone();
        let waiter = tokio::spawn(async move { waiting.arrived().await });
        tokio::task::yield_now().await;
        assert!(!waiter.is_finished());
        orders.put(TaskOrder::CheckpointCompleted(CheckpointId(1)));
        waiter.await.unwrap();
    }
}
