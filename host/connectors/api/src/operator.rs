//! The interface between a native operator and the task that runs it.

use std::sync::Arc;

use crate::async_io::{AsyncFunction, AsyncSettings};

/// An operator that sends a request for each record. The task runs it with [`AsyncRequests`](crate::AsyncRequests).
pub struct AsyncOperator {
    /// Makes the requests.
    pub function: Arc<dyn AsyncFunction>,
    pub settings: AsyncSettings,
}
