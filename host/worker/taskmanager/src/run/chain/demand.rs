//! Tells a task how much input its chain should get at a time, and keeps small portions from making records late.
//!
//! A generated watermark advances between two portions, and never within one. So with small portions, it is held back
//! until the chain has got as much input as a portion usually has.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::Chain;
use crate::run::guest::Demand;
use crate::run::segment::Segment;
use crate::run::shared::TaskError;
use crate::run::slow_start::SlowStart;

/// Input that a chain is working on.
#[derive(Clone, Copy)]
pub(crate) struct Portion {
    began: Instant,
    requests_before: u64,
}

impl Chain {
    pub(crate) fn demand(&mut self) -> Demand {
        self.segments.iter_mut().map(Segment::demand).fold(Demand::ANY, Demand::and)
    }

    /// Gives the chain small portions of input until it has shown how fast it is.
    pub(crate) fn start_slowly(&mut self) {
        self.slow_start = Some(SlowStart::new());
    }

    /// Forgets the speed of this task and of its consumers, because they are about to run other code.
    pub(super) fn start_slowly_again(&mut self) {
        if self.slow_start.is_some() {
            self.start_slowly();
            self.segments.iter_mut().filter_map(Segment::outlet).for_each(|outlet| outlet.start_slowly());
        }
    }

    /// Returns how much input the chain can finish soon; `None` if its speed must not decide the size of portions.
    pub(crate) fn portion_bytes(&self) -> Option<usize> {
        self.slow_start.as_ref().map(SlowStart::bytes)
    }

    pub(crate) fn begin_portion(&self) -> Portion {
        Portion { began: Instant::now(), requests_before: self.metrics.finished_requests.load(Ordering::Relaxed) }
    }

    /// Returns how long a portion has taken, and how many requests it has waited for.
    pub(super) fn cost_of(&self, portion: Portion) -> (Duration, u64) {
        (portion.began.elapsed(), self.metrics.finished_requests.load(Ordering::Relaxed) - portion.requests_before)
    }

    /// Learns from a portion of input, and returns how long it has taken.
    pub(crate) fn end_portion(&mut self, portion: Portion, bytes: u64) -> Duration {
        let (took, requests) = self.cost_of(portion);

        // An asynchronous operator only queues its input. If that has to wait, the portion was large enough.
        if self.has_room()
            && let Some(slow_start) = &mut self.slow_start
        {
            slow_start.processed(bytes, took, requests);
        }
        took
    }

    /// Holds back the watermarks that the chain generates, because the next portion is small.
    pub(crate) fn hold_watermarks(&mut self) {
        if !self.generators.is_empty() && !self.holds_watermarks() {
            self.set_held_bytes(Some(0));
        }
    }

    pub(crate) fn holds_watermarks(&self) -> bool {
        self.held_bytes.is_some()
    }

    /// Counts input towards held watermarks, and releases them once there has been as much as usual.
    pub(crate) async fn count_held(&mut self, bytes: u64, usual_bytes: u32) -> Result<(), TaskError> {
        let Some(held_bytes) = &mut self.held_bytes else { return Ok(()) };
        *held_bytes += bytes;
        if *held_bytes >= u64::from(usual_bytes) { self.release_watermarks().await } else { Ok(()) }
    }

    pub(crate) async fn release_watermarks(&mut self) -> Result<(), TaskError> {
        if !self.holds_watermarks() {
            return Ok(());
        }

        self.set_held_bytes(None);
        self.note_watermarks(true)?;
        Box::pin(self.advance()).await
    }

    pub(super) fn set_held_bytes(&mut self, bytes: Option<u64>) {
        self.held_bytes = bytes;
        for outlet in self.segments.iter_mut().filter_map(Segment::outlet) {
            outlet.holds_watermarks = bytes.is_some();
        }
    }
}
