//! Chooses how many bytes to request from a source at once.
//!
//! Each poll has a fixed cost, so a fast chain needs large polls. But a barrier waits for the end of a poll, so a slow
//! chain needs small ones. The size therefore follows the time that the chain took for the last poll.

use std::ops::RangeInclusive;
use std::time::Duration;

use millrace_types::BATCH_BYTES;

/// The size grows while a poll would still take less than this.
const TARGET: Duration = Duration::from_millis(1);

/// A poll that takes longer than this has probably met backpressure.
const STALL: Duration = Duration::from_millis(20);

/// Number of polls that keep the minimum size at the start and after a stall. While buffers fill up, even a chain with
/// a slow consumer seems fast.
const CAUTIOUS_POLLS: u32 = 32;

/// A guest emits a poll's records in several batches.
const GUEST_BYTES: RangeInclusive<u32> = 4 * BATCH_BYTES..=16 * BATCH_BYTES;

/// A native source returns one batch, which should fit into the memory that a `BatchBuilder` reserves.
const NATIVE_BYTES: RangeInclusive<u32> = BATCH_BYTES..=2 * BATCH_BYTES - BATCH_BYTES / 8;

/// A guest's poll grows only up to the limit on a call's output divided by this, since its chain may multiply records.
const OUTPUT_DIVISOR: u64 = 256;

/// Caps a guest's poll, so that its growth does not make a job exceed a low limit on the output of a call.
pub(crate) fn within_output_limit(bytes: u32, output_bytes_max: u64) -> u32 {
    let allowed = u32::try_from(output_bytes_max / OUTPUT_DIVISOR).unwrap_or(u32::MAX);
    bytes.min(allowed.max(*GUEST_BYTES.start()))
}

#[derive(Debug)]
pub(crate) struct PollSize {
    bytes: u32,
    range: RangeInclusive<u32>,
    cautious_polls: u32,
}

impl PollSize {
    pub(crate) fn new(is_native: bool) -> Self {
        let range = if is_native { NATIVE_BYTES } else { GUEST_BYTES };
        Self { bytes: *range.start(), range, cautious_polls: CAUTIOUS_POLLS }
    }

    pub(crate) fn bytes(&self) -> u32 {
        self.bytes
    }

    /// Adjusts the size after a poll that left more to read. `took` includes the chain's work and any backpressure.
    pub(crate) fn adjust(&mut self, took: Duration) {
        if took > STALL {
            self.bytes = *self.range.start();
            self.cautious_polls = CAUTIOUS_POLLS;
        } else if self.cautious_polls > 0 {
            self.cautious_polls -= 1;
        } else if took > TARGET {
            self.bytes = (self.bytes / 2).max(*self.range.start());
        } else if took < TARGET / 2 {
            self.bytes = (self.bytes * 2).min(*self.range.end());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the size in batches after a poll of this duration.
    fn batches_after(size: &mut PollSize, micros: u64) -> u32 {
        size.adjust(Duration::from_micros(micros));
        size.bytes() / BATCH_BYTES
    }

    #[test]
    fn polls_grow_for_a_fast_chain_and_shrink_when_it_slows_down() {
        let mut size = PollSize { cautious_polls: 0, ..PollSize::new(false) };
        let sizes = [100, 200, 400, 700, 1500, 700, 3000, 3000].map(|micros| batches_after(&mut size, micros));
        assert_eq!(sizes, [8, 16, 16, 16, 8, 8, 4, 4]);
    }

    #[test]
    fn polls_stay_small_while_buffers_fill_up() {
        let mut size = PollSize::new(false);
        for _ in 0..2 {
            assert!((0..CAUTIOUS_POLLS).all(|_| batches_after(&mut size, 100) == 4));
            assert_eq!([100, 100, 50_000].map(|micros| batches_after(&mut size, micros)), [8, 16, 4]);
        }
    }

    #[test]
    fn polls_do_not_grow_under_a_low_output_limit() {
        let default = millrace_types::SandboxLimits::default().output_bytes_per_call_max;
        assert_eq!(within_output_limit(*GUEST_BYTES.end(), default), *GUEST_BYTES.end());
        assert_eq!(within_output_limit(*GUEST_BYTES.end(), 1 << 20), *GUEST_BYTES.start());
    }
}
