//! The threads that run queries and all other guests of a leader, so that heartbeats and requests never wait for those.
//!
//! The PostgreSQL port serves its connections on them too, so a key lookup never passes from one thread to another.

use std::sync::LazyLock;

use millrace_types::{Failure, FailureKind};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::error::DispatcherError;

/// One thread per processor, and a pool for [`on_own_thread`].
static THREADS: LazyLock<std::io::Result<Runtime>> =
    LazyLock::new(|| Builder::new_multi_thread().thread_name("query").enable_all().build());

fn threads() -> Result<&'static Runtime, DispatcherError> {
    THREADS
        .as_ref()
        .map_err(|error| DispatcherError::Unavailable(format!("cannot start the threads for queries: {error}")))
}

fn aborted() -> DispatcherError {
    DispatcherError::Internal("the query's thread was aborted".to_owned())
}

/// Runs work that yields regularly on the shared query threads. It ends if the future is dropped.
pub async fn on_query_threads<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> Result<T, DispatcherError> {
    let mut task = JoinSet::new();
    task.spawn_on(work, threads()?.handle());
    task.join_next().await.and_then(Result::ok).ok_or_else(aborted)
}

/// Like [`on_query_threads`], for guests whose errors are failures of the application.
pub(crate) async fn run_guests<T: Send + 'static>(
    work: impl Future<Output = Result<T, Failure>> + Send + 'static,
) -> Result<T, Failure> {
    on_query_threads(work).await.map_err(|error| Failure::new(FailureKind::Internal, error.to_string()))?
}

/// Runs a query that may compute for long without yielding, as in a sort. It ends if the future is dropped.
pub(crate) async fn on_own_thread<T: Send + 'static>(
    query: impl AsyncFnOnce() -> Result<T, DispatcherError> + Send + 'static,
) -> Result<T, DispatcherError> {
    let threads = threads()?;
    let (mut sender, receiver) = oneshot::channel();
    threads.spawn_blocking(move || {
        threads.handle().block_on(async {
            tokio::select! {
                outcome = Box::pin(query()) => drop(sender.send(outcome)),
                () = sender.closed() => {}
            }
        });
    });
    receiver.await.map_err(|_| aborted())?
}
