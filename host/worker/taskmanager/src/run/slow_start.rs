//! Keeps the batches of a source small until the downstream program has shown that it keeps up.
//!
//! A barrier waits for the current poll, and for the batches that are queued in front of a keyed program. At 20 ms for a
//! record, a queue of full batches could outlast the checkpoint's timeout.

use std::time::Duration;

use millrace_network::CHANNEL_ITEMS_MAX;
use millrace_types::BATCH_BYTES;

const FIRST_BYTES: u32 = 2 * 1024;
const BYTES_MIN: u32 = 256;

/// Backpressure shows a consumer's speed only once its queue is full.
const BATCHES_TO_FILL_QUEUE: u32 = 3 * CHANNEL_ITEMS_MAX as u32;

/// This many queued batches should fit into one call deadline.
const BATCHES_PER_DEADLINE: u32 = 4;

#[derive(Debug)]
pub(crate) struct SlowStart {
    bytes: u32,
    deadline: Duration,
    /// Watermarks advance between polls, so smaller polls would make more records late. They shrink only if one has
    /// taken longer than the deadline.
    has_watermarks: bool,
    has_exceeded_deadline: bool,
    /// The batches since the last change of the size, and the longest time that one of them has taken.
    batches: u32,
    slowest: Duration,
}

impl SlowStart {
    pub(crate) fn new(deadline: Duration, has_watermarks: bool) -> Self {
        let slowest = Duration::ZERO;
        Self { bytes: FIRST_BYTES, deadline, has_watermarks, has_exceeded_deadline: false, batches: 0, slowest }
    }

    /// Returns the limit on the batches for other tasks.
    pub(crate) fn batch_bytes(&self) -> u32 {
        if self.bytes < BATCH_BYTES { self.bytes } else { u32::MAX }
    }

    /// Returns the size of the next poll, if it has to be smaller than usual.
    pub(crate) fn poll_limit(&self) -> Option<u32> {
        let may_shrink = !self.has_watermarks || self.has_exceeded_deadline;
        (may_shrink && self.bytes < BATCH_BYTES).then_some(self.bytes)
    }

    /// Notes how much a poll has read. `took` includes backpressure.
    pub(crate) fn polled(&mut self, bytes: u64, took: Duration) {
        let batches = (bytes as f64 / f64::from(self.bytes)).round() as u32;
        if batches == 0 {
            return;
        }

        self.batches += batches;
        self.slowest = self.slowest.max(took / batches);
        let is_too_slow = took > self.deadline;
        self.has_exceeded_deadline |= is_too_slow;
        if !is_too_slow && self.batches < BATCHES_TO_FILL_QUEUE {
            return;
        }

        let factor = (self.deadline / BATCHES_PER_DEADLINE).div_duration_f64(self.slowest);
        if is_too_slow || factor > 1.0 {
            self.bytes = ((f64::from(self.bytes) * factor) as u32).clamp(BYTES_MIN, BATCH_BYTES);
        }
        self.batches = 0;
        self.slowest = Duration::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit_after(start: &mut SlowStart, polls: u32, bytes: u64, took_ms: u64) -> Option<u32> {
        for _ in 0..polls {
            start.polled(bytes, Duration::from_millis(took_ms));
        }
        start.poll_limit()
    }

    #[test]
    fn polls_follow_the_speed_of_the_consumer_on_a_backlog() {
        let mut start = SlowStart::new(Duration::from_secs(8), false);
        assert_eq!(limit_after(&mut start, 100, 50, 0), Some(2048), "a trickle proves nothing");
        assert_eq!(limit_after(&mut start, BATCHES_TO_FILL_QUEUE, 2048, 1000), Some(4096));
        assert_eq!(limit_after(&mut start, BATCHES_TO_FILL_QUEUE, 4096, 0), None);
        assert_eq!(limit_after(&mut start, 1, 65_536, 16_000), Some(8192));
    }

    #[test]
    fn with_watermarks_polls_shrink_only_after_one_has_exceeded_the_deadline() {
        let mut start = SlowStart::new(Duration::from_secs(8), true);
        assert_eq!(limit_after(&mut start, 1, 8192, 0), None);
        assert_eq!(start.batch_bytes(), 2048);
        assert_eq!(limit_after(&mut start, 1, 65_536, 32_000), Some(4096));
    }
}
