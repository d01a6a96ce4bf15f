//! Adds up an operator's memory over time, for the tenant's bill.
//!
//! Sampling at each report would miss an instance that wakes and rests between two reports.

use std::time::Instant;

const BYTE_MICROSECONDS_PER_KIB_MS: u128 = 1024 * 1000;

#[derive(Debug)]
pub(crate) struct MemoryMeter {
    counted_until: Instant,
    byte_microseconds: u128,
}

impl MemoryMeter {
    pub(crate) fn new(now: Instant) -> Self {
        Self { counted_until: now, byte_microseconds: 0 }
    }

    /// Counts the time since the last call, during which the memory had this size.
    pub(crate) fn count(&mut self, bytes: u64, now: Instant) {
        self.byte_microseconds += u128::from(bytes) * now.saturating_duration_since(self.counted_until).as_micros();
        self.counted_until = now;
    }

    /// Returns what was counted since the last call, in KiB times milliseconds.
    pub(crate) fn take_kib_ms(&mut self) -> u64 {
        let counted = std::mem::take(&mut self.byte_microseconds);
        u64::try_from(counted / BYTE_MICROSECONDS_PER_KIB_MS).unwrap_or(u64::MAX)
    }
}
