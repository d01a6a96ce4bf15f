//! Runs the requests of one subtask.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::task::{JoinError, JoinSet};

use super::queue::{AsyncQueue, Ready, RequestId, ResultOrder};
use crate::ConnectorError;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AsyncRow {
    /// Milliseconds since 1970; `None` if the row has no time.
    pub timestamp: Option<i64>,
    pub payload: Bytes,
}

/// Requests results for rows. Shared by all requests of a subtask.
#[async_trait]
pub trait AsyncFunction: Send + Sync + 'static {
    /// Returns the name of the service, for messages.
    fn service(&self) -> &str;

    /// Returns the results for a row: none, one or several records, which get the row's time. The future is dropped at
    /// the timeout or when the task ends; after a failure the row may be requested again.
    ///
    /// # Errors
    /// If there is no answer. This fails the task.
    async fn invoke(&self, row: AsyncRow) -> Result<Vec<Bytes>, ConnectorError>;

    /// Handles a row whose request timed out. By default, returns an error that fails the task.
    ///
    /// # Errors
    /// [`ConnectorError::Timeout`].
    fn timed_out(&self, _row: AsyncRow, after: Duration) -> Result<Vec<Bytes>, ConnectorError> {
        Err(ConnectorError::Timeout { service: self.service().to_owned(), after })
    }

    /// Returns how many failures have become results since the last call.
    fn take_failures(&self) -> u64 {
        0
    }
}

/// The result order, concurrency limit and timeout of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AsyncSettings {
    pub order: ResultOrder,
    /// Maximum number of rows in flight or waiting to be emitted; Flink's default is 100.
    pub capacity: NonZeroUsize,
    /// Time limit of a request; `None` for no limit.
    pub timeout: Option<Duration>,
}

/// The next event to emit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AsyncEvent {
    /// The results of a row.
    Results {
        /// The row's timestamp. The results inherit it.
        timestamp: Option<i64>,
        records: Vec<Bytes>,
    },
    /// A watermark, after all rows that came before it.
    Watermark(i64),
}

type Results = (Option<i64>, Vec<Bytes>);
type Answer = (RequestId, Result<Results, ConnectorError>);

/// An event that waits for room.
enum Waiting {
    Row(AsyncRow),
    Watermark(i64),
}

/// The requests of one subtask. Aborts those in flight when dropped.
pub struct AsyncRequests {
    function: Arc<dyn AsyncFunction>,
    timeout: Option<Duration>,
    queue: AsyncQueue<AsyncRow, Results>,
    running: JoinSet<Answer>,
    /// Events that wait for room in the queue, in order. Restored rows come first.
    waiting: VecDeque<Waiting>,
    /// The error of a failed request, until it is returned.
    failed: Option<ConnectorError>,
    /// Whether waiting rows stay where they are, even if there is room.
    is_paused: bool,
}

impl AsyncRequests {
    /// Starts with `restored`, this subtask's share of an [`AsyncRequests::snapshot`]. Sends no request yet. All other
    /// methods must be called within a Tokio runtime.
    ///
    /// # Errors
    /// [`ConnectorError::BadSnapshot`].
    pub fn new(
        function: Arc<dyn AsyncFunction>,
        settings: AsyncSettings,
        restored: &[Bytes],
    ) -> Result<Self, ConnectorError> {
        let row =
            |bytes: &Bytes| postcard::from_bytes(bytes).map(Waiting::Row).map_err(|_| ConnectorError::BadSnapshot);
        Ok(Self {
            function,
            timeout: settings.timeout,
            queue: AsyncQueue::new(settings.order, settings.capacity),
            running: JoinSet::new(),
            waiting: restored.iter().map(row).collect::<Result<_, _>>()?,
            failed: None,
            is_paused: false,
        })
    }

    /// Returns whether no event is waiting for room in the queue. The waiting list is unbounded, so the caller must
    /// limit the rows that it offers while this is false.
    pub fn has_room(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns whether nothing is in flight or waiting.
    pub fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.queue.is_empty() && self.failed.is_none()
    }

    /// Sets whether no further requests are started. Those in flight continue.
    pub fn set_paused(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    /// Returns whether there are rows whose requests were sent, and whose results were not taken yet.
    pub fn has_started(&self) -> bool {
        self.queue.rows().next().is_some()
    }

    /// See [`AsyncFunction::take_failures`].
    pub fn take_failures(&self) -> u64 {
        self.function.take_failures()
    }

    /// Requests results for a row as soon as there is room.
    pub fn offer(&mut self, row: AsyncRow) {
        self.waiting.push_back(Waiting::Row(row));
        self.start_waiting();
    }

    /// Adds a watermark after all rows so far.
    pub fn watermark(&mut self, at: i64) {
        match self.waiting.back_mut() {
            // No row has come since the last watermark.
            Some(Waiting::Watermark(last)) => *last = at,
            _ => self.waiting.push_back(Waiting::Watermark(at)),
        }
        self.start_waiting();
    }

    fn start_waiting(&mut self) {
        while !self.is_paused
            && let Some(next) = self.waiting.pop_front()
        {
            match next {
                Waiting::Watermark(at) => self.queue.watermark(at),
                Waiting::Row(row) => match self.queue.push(row.clone()) {
                    Ok(id) => self.spawn(id, row),
                    Err(row) => return self.waiting.push_front(Waiting::Row(row)),
                },
            }
        }
    }

    fn spawn(&mut self, id: RequestId, row: AsyncRow) {
        let function = Arc::clone(&self.function);
        let timeout = self.timeout;
        self.running.spawn(async move {
            let timestamp = row.timestamp;
            let records = match timeout {
                None => function.invoke(row).await,
                Some(after) => match tokio::time::timeout(after, function.invoke(row.clone())).await {
                    Ok(records) => records,
                    Err(_) => function.timed_out(row, after),
                },
            };
            (id, records.map(|records| (timestamp, records)))
        });
    }

    fn answered(&mut self, answer: Result<Answer, JoinError>) {
        match answer {
            Ok((id, Ok(results))) => self.queue.complete(id, results),
            Ok((_, Err(error))) => self.failed = Some(error),
            // The function panicked, or the runtime is shutting down.
            Err(_) => self.failed = Some(ConnectorError::Interrupted),
        }
    }

    /// Waits until [`AsyncRequests::take`] has something to return.
    pub fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            self.start_waiting();
            if self.failed.is_some() || self.queue.is_ready() {
                return Poll::Ready(());
            }
            match self.running.poll_join_next(cx) {
                Poll::Ready(Some(answer)) => self.answered(answer),
                // Nothing has finished. If nothing is in flight, the caller polls again after it offers a row.
                Poll::Ready(None) | Poll::Pending => return Poll::Pending,
            }
        }
    }

    /// Returns the next event to emit, if it is complete.
    ///
    /// # Errors
    /// The error that the function returned. The task must then fail.
    pub fn take(&mut self) -> Result<Option<AsyncEvent>, ConnectorError> {
        while let Some(answer) = self.running.try_join_next() {
            self.answered(answer);
        }
        if let Some(error) = self.failed.take() {
            return Err(error);
        }
        let ready = self.queue.pop().map(|ready| match ready {
            Ready::Results((timestamp, records)) => AsyncEvent::Results { timestamp, records },
            Ready::Watermark(at) => AsyncEvent::Watermark(at),
        });
        self.start_waiting();
        Ok(ready)
    }

    /// Returns the rows whose results have not been emitted, in order. Each row is one element of a list state, so a
    /// restore may redistribute the rows.
    ///
    /// # Errors
    /// [`ConnectorError::BadSnapshot`].
    pub fn snapshot(&self) -> Result<Vec<Bytes>, ConnectorError> {
        let waiting = self.waiting.iter().filter_map(|waiting| match waiting {
            Waiting::Row(row) => Some(row),
            Waiting::Watermark(_) => None,
        });
        let rows = self.queue.rows().chain(waiting);
        rows.map(|row| postcard::to_stdvec(row).map(Bytes::from).map_err(|_| ConnectorError::BadSnapshot)).collect()
    }
}

#[cfg(test)]
#[path = "requests_tests.rs"]
mod tests;
