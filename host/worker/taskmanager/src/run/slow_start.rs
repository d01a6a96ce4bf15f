//! Keeps the polls of a source small until the program behind it has shown that it keeps up.
//!
//! A barrier waits for the current poll, and for the batches that are queued in front of a keyed program. At 20 ms for a
//! record, a queue of full batches could outlast the checkpoint's timeout.

use std::time::Duration;

use millrace_network::CHANNEL_ITEMS_MAX;
use millrace_types::BATCH_BYTES;

const FIRST_BYTES: u32 = 2 * 1024;
const BYTES_MIN: u32 = 256;

/// Backpressure shows a consumer's speed only once its queue is full.
const POLLS_TO_FILL_QUEUE: usize = 2 * CHANNEL_ITEMS_MAX;

/// This many queued batches should fit into one call deadline.
const BATCHES_PER_DEADLINE: u32 = 4;

#[derive(Debug)]
pub(crate) struct SlowStart {
    bytes: u32,
    deadline: Duration,
    /// Whether the next poll is exempt from the limit.
    is_exempt: bool,
    polls: usize,
    slowest: Duration,
}

impl SlowStart {
    /// With watermarks, the first poll has the usual size, so that no record of a small unsorted file is late.
    pub(crate) fn new(deadline: Duration, has_watermarks: bool) -> Self {
        Self { bytes: FIRST_BYTES, deadline, is_exempt: has_watermarks, polls: 0, slowest: Duration::ZERO }
    }

    /// Returns the size of the next poll, if it has to be smaller than usual.
    pub(crate) fn limit(&self) -> Option<u32> {
        (!self.is_exempt && self.bytes < BATCH_BYTES).then_some(self.bytes)
    }

    /// Notes how much a poll has read. `took` includes backpressure.
    pub(crate) fn polled(&mut self, bytes: u64, took: Duration) {
        let is_backlog = bytes >= u64::from(self.bytes / 2);
        if !is_backlog {
            return;
        }

        self.is_exempt = false;
        self.polls += 1;
        self.slowest = self.slowest.max(took);
        let is_too_slow = took > self.deadline;
        if !is_too_slow && self.polls < POLLS_TO_FILL_QUEUE {
            return;
        }

        let factor = (self.deadline / BATCHES_PER_DEADLINE).div_duration_f64(self.slowest);
        if is_too_slow || factor > 1.0 {
            self.bytes = ((f64::from(self.bytes) * factor) as u32).clamp(BYTES_MIN, BATCH_BYTES);
        }
        self.polls = 0;
        self.slowest = Duration::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit_after(start: &mut SlowStart, polls: usize, bytes: u64, took_ms: u64) -> Option<u32> {
        for _ in 0..polls {
            start.polled(bytes, Duration::from_millis(took_ms));
        }
        start.limit()
    }

    #[test]
    fn polls_follow_the_speed_of_the_consumer_on_a_backlog() {
        let mut start = SlowStart::new(Duration::from_secs(8), false);
        assert_eq!(limit_after(&mut start, 100, 50, 0), Some(2048), "a trickle proves nothing");
        assert_eq!(limit_after(&mut start, POLLS_TO_FILL_QUEUE, 2048, 1000), Some(4096));
        assert_eq!(limit_after(&mut start, POLLS_TO_FILL_QUEUE, 4096, 0), None);
        assert_eq!(limit_after(&mut start, 1, 65_536, 16_000), Some(8192));
    }

    #[test]
    fn the_first_poll_with_watermarks_is_not_limited() {
        let mut start = SlowStart::new(Duration::from_secs(8), true);
        assert_eq!(limit_after(&mut start, 3, 0, 0), None);
        assert_eq!(limit_after(&mut start, 1, 65_536, 0), Some(2048));
    }
}
