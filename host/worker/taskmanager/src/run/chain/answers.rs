//! Handles the asynchronous operators of a chain.
//!
//! Invariants:
//! - The task reads input only while there is room for requests, so only the output of a few calls ever waits for room.
//! - Results are emitted between two calls of the operators, and pass down the chain before anything else happens.

use std::task::Poll;
use std::time::Duration;

use millrace_task_core::Input;
use millrace_types::{BATCH_BYTES, Failure, MAX_EVENT_TIME};
use tokio::time::{Instant, timeout_at};

use super::Chain;
use crate::run::asynchronous::{AsyncOutput, AsyncSegment};
use crate::run::segment::Segment;
use crate::run::shared::TaskError;

/// The accumulator with the failures that a lookup has emitted as results.
const FAILED_LOOKUPS: &str = "numFailedLookups";

/// After emitting results for this long, the task attends to its orders.
const FORWARDING_TIME_MAX: Duration = Duration::from_secs(1);

/// How long a job that stops waits for its requests in flight. Its successor repeats the remaining ones.
const LAST_ANSWERS_WAIT: Duration = Duration::from_secs(30);

impl Chain {
    fn asynchronous_mut(&mut self) -> impl Iterator<Item = &mut AsyncSegment> {
        self.segments.iter_mut().filter_map(|segment| match segment {
            Segment::Async(segment) => Some(segment.as_mut()),
            _ => None,
        })
    }

    fn asynchronous(&self) -> impl Iterator<Item = &AsyncSegment> {
        self.segments.iter().filter_map(|segment| match segment {
            Segment::Async(segment) => Some(segment.as_ref()),
            _ => None,
        })
    }

    /// Returns whether the task may read input: no row is waiting to start its request.
    pub(crate) fn has_room(&self) -> bool {
        self.asynchronous().all(AsyncSegment::has_room)
    }

    /// Returns whether more output will follow without further input.
    pub(crate) fn awaits_answers(&self) -> bool {
        self.asynchronous().any(AsyncSegment::is_pending)
    }

    /// Waits until there are results to [emit](Self::forward_results). Cancel-safe.
    pub(crate) async fn answered(&mut self) {
        std::future::poll_fn(|cx| {
            // Polls every asynchronous operator, so that each can wake the task.
            let mut asked = Poll::Pending;
            for segment in self.asynchronous_mut() {
                if segment.poll_answered(cx).is_ready() {
                    asked = Poll::Ready(());
                }
            }
            asked
        })
        .await;
    }

    /// Emits the available results, and the watermarks after them.
    pub(crate) async fn forward_results(&mut self) -> Result<(), TaskError> {
        if !self.is_asynchronous {
            return Ok(());
        }

        let began = Instant::now();
        while began.elapsed() < FORWARDING_TIME_MAX && self.forward_batch().await? {
            self.note_watermarks(false)?;
            self.advance().await?;
        }
        self.advance().await
    }

    /// Starts no further requests, and emits the results of those in flight, so that a savepoint does not repeat them.
    pub(super) async fn pause_requests(&mut self) -> Result<(), TaskError> {
        self.asynchronous_mut().for_each(|segment| segment.requests.set_paused(true));

        let deadline = Instant::now() + LAST_ANSWERS_WAIT;
        while self.asynchronous().any(|segment| segment.requests.has_started())
            && Instant::now() < deadline
            && timeout_at(deadline, self.answered()).await.is_ok()
        {
            self.forward_batch().await?;
        }
        Ok(())
    }

    pub(super) fn resume_requests(&mut self) {
        self.asynchronous_mut().for_each(|segment| segment.requests.set_paused(false));
    }

    /// Waits for the results of all rows before the final watermark, and emits them. Returns at once if the final
    /// watermark has not arrived.
    pub(crate) async fn finish_answers(&mut self) -> Result<(), TaskError> {
        while self.awaits_last_answers() {
            self.answered().await;
            self.forward_results().await?;
        }
        Ok(())
    }

    fn awaits_last_answers(&self) -> bool {
        let has_all = |segment: &AsyncSegment| self.progress.input_watermark(segment.node) == Some(MAX_EVENT_TIME);
        self.asynchronous().any(|segment| segment.is_pending() && has_all(segment))
    }

    /// Waits until there is room for requests. Watermarks that are emitted meanwhile are forwarded later.
    pub(crate) async fn room(&mut self) -> Result<(), TaskError> {
        while !self.has_room() {
            self.answered().await;
            self.forward_batch().await?;
        }
        Ok(())
    }

    /// Emits about one batch of each operator. Returns whether any row or watermark was emitted.
    async fn forward_batch(&mut self) -> Result<bool, TaskError> {
        let mut any = false;
        for at in 0..self.segments.len() {
            let portion = self.begin_portion();
            let Segment::Async(segment) = &mut self.segments[at] else { continue };
            let node = segment.node;
            let bytes_max = if self.slow_start.is_some() { segment.results.bytes() } else { usize::MAX };
            let AsyncOutput { rows, bytes, watermark } =
                segment.forward_results(bytes_max.min(BATCH_BYTES as usize)).await?;

            let failures = segment.requests.take_failures();
            if failures > 0 {
                self.metrics.add_count(node, FAILED_LOOKUPS, failures);
            }
            if rows {
                self.metrics.count_call();
                self.settle().await?;
                let (took, requests) = self.cost_of(portion);
                if let Segment::Async(segment) = &mut self.segments[at] {
                    segment.results.processed(bytes as u64, took, requests);
                }
            }
            if let Some(watermark) = watermark {
                self.watermarks_changed = true;
                self.progress.apply(Input::Emitted { node, watermark }).map_err(Failure::from)?;
            }
            any |= rows || watermark.is_some();
        }
        Ok(any)
    }

    /// Tells `ChainProgress` which operators have pending output.
    pub(super) fn note_pending(&mut self) -> Result<(), TaskError> {
        for segment in &mut self.segments {
            if let Segment::Async(segment) = segment
                && segment.known_pending != segment.is_pending()
            {
                segment.known_pending = !segment.known_pending;
                let input = Input::Pending { node: segment.node, pending: segment.known_pending };
                self.progress.apply(input).map_err(Failure::from)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
#[path = "answers_tests.rs"]
mod tests;
