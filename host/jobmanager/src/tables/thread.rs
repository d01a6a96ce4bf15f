//! Runs a query on a thread of its own, since guests never run on those of the control plane.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::error::DispatcherError;

pub(crate) const RUNNING_MAX: Duration = Duration::from_secs(60);
/// Maximum size of a query's state, and of the rows between its operators.
pub(crate) const MEMORY_BYTES_MAX: u64 = 256 * 1024 * 1024;

pub(crate) fn too_much(limit: &str) -> DispatcherError {
    DispatcherError::Invalid(format!(
        "the query needs more than {limit}: narrow it with WHERE, or keep its result in a materialized table"
    ))
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

/// Keeps a query at its share of a processor.
#[derive(Clone, Copy)]
pub(crate) struct Throttle {
    began: Instant,
    percent: Option<u64>,
}

impl Throttle {
    pub(crate) async fn pause(self) {
        let due = self.percent.map(|percent| self.began + processor_time().mul_f64(100.0 / percent.max(1) as f64));
        if let Some(due) = due.filter(|due| *due > Instant::now()) {
            tokio::time::sleep_until(due).await;
        }
    }
}

/// The thread ends if the future is dropped. `ended` gets the processor time that it took.
pub(crate) async fn run<T: Send + 'static>(
    percent: Option<u64>,
    query: impl AsyncFnOnce(Throttle) -> Result<T, DispatcherError> + Send + 'static,
    ended: impl FnOnce(Duration) + Send + 'static,
) -> Result<T, DispatcherError> {
    let (mut sender, receiver) = oneshot::channel();
    let work = move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let outcome = runtime.ok().and_then(|runtime| {
            runtime.block_on(async {
                let query = Box::pin(query(Throttle { began: Instant::now(), percent }));
                tokio::select! {
                    outcome = tokio::time::timeout(RUNNING_MAX, query) => Some(outcome),
                    () = sender.closed() => None,
                }
            })
        });
        ended(processor_time());
        let _nobody_waits = outcome.map(|outcome| sender.send(outcome));
    };
    let no_thread = |error| DispatcherError::Unavailable(format!("the query cannot get a thread: {error}"));
    std::thread::Builder::new().name("query".to_owned()).spawn(work).map_err(no_thread)?;
    let outcome = receiver.await.map_err(|_| DispatcherError::Internal("the query's thread was aborted".to_owned()))?;
    outcome.map_err(|_| too_much(&format!("{} s", RUNNING_MAX.as_secs())))?
}
