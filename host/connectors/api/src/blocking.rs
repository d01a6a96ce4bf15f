//! The only way to run blocking work.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::time::{ClockId, clock_gettime};

use crate::ConnectorError;

tokio::task_local! {
    /// Collects the processor time of the blocking work that a future starts, in nanoseconds.
    pub static BLOCKING_NS: Arc<AtomicU64>;
}

/// Returns the processor time that this thread has used, in nanoseconds.
pub fn thread_processor_ns() -> u64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    u64::try_from(time.tv_sec * 1_000_000_000 + time.tv_nsec).unwrap_or(0)
}

/// Runs file IO in a blocking thread, so that it does not hold up async workers.
///
/// The work runs to its end even if the future is dropped.
pub async fn blocking<T, F>(work: F) -> Result<T, ConnectorError>
where
    T: Send + 'static,
    F: FnOnce() -> Result<T, ConnectorError> + Send + 'static,
{
    let account = BLOCKING_NS.try_with(Arc::clone).ok();
    let measured = move || {
        let before = thread_processor_ns();
        let result = work();
        if let Some(account) = account {
            account.fetch_add(thread_processor_ns().saturating_sub(before), Ordering::Relaxed);
        }
        result
    };
    tokio::task::spawn_blocking(measured).await.unwrap_or(Err(ConnectorError::Interrupted))
}
