//! Runs a query on a thread of its own, since guests never run on those of the control plane.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::LazyLock;
use std::task::ready;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep};

use crate::error::DispatcherError;

pub(crate) const RUNNING_MAX: Duration = Duration::from_secs(60);
/// Maximum size of a query's state, and of the rows between its operators.
pub(crate) const MEMORY_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Only its pool of blocking threads is used. A new thread for each query would cost more than a look-up.
static THREADS: LazyLock<std::io::Result<Runtime>> =
    LazyLock::new(|| Builder::new_current_thread().thread_name("query").build());

pub(crate) fn too_much(limit: &str) -> DispatcherError {
    DispatcherError::Invalid(format!(
        "the query needs more than {limit}: narrow it with WHERE, or keep its result in a materialized table"
    ))
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

/// Keeps a query at its share of a processor, by a pause wherever it yields. A guest does so after each slice.
async fn throttled<T>(percent: Option<u64>, query: impl Future<Output = T>) -> T {
    let Some(percent) = percent else { return query.await };
    let began = Instant::now();
    let used_before = processor_time();
    let mut query = pin!(query);
    let mut pause = pin!(None);
    let outcome = poll_fn(|cx| {
        if let Some(pause) = pause.as_mut().as_pin_mut() {
            ready!(Sleep::poll(pause, cx));
        }
        let polled = query.as_mut().poll(cx);
        let due = began + processor_time().saturating_sub(used_before).mul_f64(100.0 / percent.max(1) as f64);
        pause.set((due > Instant::now()).then(|| tokio::time::sleep_until(due)));
        polled
    })
    .await;
    if let Some(pause) = pause.as_pin_mut() {
        pause.await;
    }
    outcome
}

/// The query ends if the future is dropped. `ended` gets the processor time that it took.
pub(crate) async fn run<T: Send + 'static>(
    percent: Option<u64>,
    query: impl AsyncFnOnce() -> Result<T, DispatcherError> + Send + 'static,
    ended: impl FnOnce(Duration) + Send + 'static,
) -> Result<T, DispatcherError> {
    let (mut sender, receiver) = oneshot::channel();
    let work = move || {
        let used_before = processor_time();
        let runtime = Builder::new_current_thread().enable_time().build();
        let outcome = runtime.ok().and_then(|runtime| {
            runtime.block_on(async {
                let query = throttled(percent, Box::pin(query()));
                tokio::select! {
                    outcome = tokio::time::timeout(RUNNING_MAX, query) => Some(outcome),
                    () = sender.closed() => None,
                }
            })
        });
        ended(processor_time().saturating_sub(used_before));
        let _nobody_waits = outcome.map(|outcome| sender.send(outcome));
    };
    let no_thread = |error| DispatcherError::Unavailable(format!("cannot start a thread for the query: {error}"));
    THREADS.as_ref().map_err(no_thread)?.spawn_blocking(work);
    let outcome = receiver.await.map_err(|_| DispatcherError::Internal("the query's thread was aborted".to_owned()))?;
    outcome.map_err(|_| too_much(&format!("{} s", RUNNING_MAX.as_secs())))?
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The clock moves only by pauses.
    #[tokio::test(start_paused = true)]
    async fn a_query_that_only_computes_pauses_before_its_end() {
        let began = Instant::now();
        let work = Duration::from_millis(5);
        let query = async {
            let end = processor_time() + work;
            while processor_time() < end {}
            tokio::task::yield_now().await;
            began.elapsed()
        };
        assert!(throttled(Some(10), query).await >= 10 * work);
    }
}
