//! Limits the input that a task takes at once to what its chain has shown that it can finish soon.
//!
//! A barrier waits for the current poll or batch. At two seconds for a record, a full one would outlast any timeout.

use std::time::Duration;

/// How long the chain should need for one portion of input. It is half of a call's default deadline.
const PORTION_TIME: Duration = Duration::from_secs(5);

/// A service can slow down at any moment, so each request counts as taking at least this long.
const REQUEST_TIME_MIN: Duration = Duration::from_millis(500);

/// A portion is at most this many times as large as the largest one so far.
const GROWTH_MAX: u64 = 2;

#[derive(Debug)]
pub(crate) struct SlowStart {
    bytes: u64,
}

impl SlowStart {
    /// Begins with a single record.
    pub(crate) fn new() -> Self {
        Self { bytes: 1 }
    }

    /// Returns the size at which a portion is complete.
    pub(crate) fn bytes(&self) -> usize {
        usize::try_from(self.bytes).unwrap_or(usize::MAX)
    }

    /// Notes how long a portion has taken, including backpressure, and how many requests it has waited for.
    pub(crate) fn processed(&mut self, bytes: u64, took: Duration, requests: u64) {
        if bytes == 0 {
            return;
        }

        let took = took.max(REQUEST_TIME_MIN.saturating_mul(u32::try_from(requests).unwrap_or(u32::MAX)));
        let affordable = (bytes as f64 * PORTION_TIME.div_duration_f64(took)) as u64;
        if took > PORTION_TIME {
            self.bytes = self.bytes.min(affordable).max(1);
        } else {
            self.bytes = self.bytes.max(affordable.min(GROWTH_MAX * bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD_BYTES: usize = 100;

    /// Returns the records of each portion of a backlog.
    fn portions<const N: usize>(start: &mut SlowStart, ms_of: impl Fn(u64) -> u64) -> [u64; N] {
        [(); N].map(|()| {
            let records = start.bytes().div_ceil(RECORD_BYTES) as u64;
            start.processed(records * RECORD_BYTES as u64, Duration::from_millis(ms_of(records)), 0);
            records
        })
    }

    #[test]
    fn portions_double_until_they_take_five_seconds() {
        assert_eq!(portions(&mut SlowStart::new(), |records| records * 500), [1, 2, 4, 8, 10, 10]);
        assert_eq!(portions(&mut SlowStart::new(), |records| records * 60_000), [1, 1, 1]);
    }

    #[test]
    fn a_fixed_cost_for_each_portion_does_not_keep_them_small() {
        assert_eq!(portions(&mut SlowStart::new(), |_| 2_000), [1, 2, 4, 8, 16, 32]);
    }

    #[test]
    fn one_slow_portion_shrinks_the_next() {
        let mut start = SlowStart::new();
        assert_eq!(portions(&mut start, |_| 0), [1, 2, 4, 8, 16, 32]);
        assert_eq!(portions(&mut start, |records| records * 1_000), [64, 5, 5]);
    }

    #[test]
    fn fast_requests_do_not_let_a_portion_grow_beyond_ten_of_them() {
        let mut start = SlowStart::new();
        for _ in 0..20 {
            let records = start.bytes().div_ceil(RECORD_BYTES) as u64;
            start.processed(records * RECORD_BYTES as u64, Duration::ZERO, records);
        }
        assert_eq!(start.bytes(), 10 * RECORD_BYTES);
    }

    #[test]
    fn a_trickle_proves_nothing_about_a_backlog() {
        let mut start = SlowStart::new();
        for _ in 0..100 {
            start.processed(RECORD_BYTES as u64, Duration::ZERO, 0);
        }
        assert_eq!(start.bytes(), 2 * RECORD_BYTES);
    }
}
