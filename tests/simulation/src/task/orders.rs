//! The queue of a task's orders, like the TaskManager's `OrderBox`, but without threads.

use millrace_protocol::TaskOrder;
use millrace_task_core::Orders;

/// Orders that have arrived since the task last looked.
#[derive(Debug, Default)]
pub(crate) struct OrderBox(Option<Orders>);

impl OrderBox {
    pub(crate) fn put(&mut self, order: TaskOrder) {
        self.0.get_or_insert_default().add(order);
    }

    /// Puts unprocessed orders back at the front of the queue.
    pub(crate) fn requeue(&mut self, taken: Orders) {
        let since = self.0.replace(taken);
        self.0.get_or_insert_default().join(since.unwrap_or_default());
    }

    pub(crate) fn take(&mut self) -> Option<Orders> {
        self.0.take()
    }
}
