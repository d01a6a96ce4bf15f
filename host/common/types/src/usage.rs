//! The resources that tenants use, for invoices.

use std::iter::Sum;
use std::ops::{AddAssign, Sub};

use serde::{Deserialize, Serialize};

/// Amounts that only grow. They are stored as a list, so a new one at the end needs no new format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(from = "Vec<u64>", into = "Vec<u64>")]
pub struct Usage {
    /// Processor time of guests, in microseconds.
    pub processor_us: u64,
    /// Linear memory over time, in kibibytes times milliseconds.
    pub memory_kib_ms: u64,
    /// Records that sources read.
    pub records: u64,
    /// Total size of these records, in bytes.
    pub bytes: u64,
    /// State in checkpoints over time.
    pub state_kib_ms: u64,
    /// Processor time of tasks outside their guests: connectors, state and exchanges.
    pub host_processor_us: u64,
    pub slot_ms: u64,
    /// State and timers of running tasks over time, in memory or on disk.
    pub live_state_kib_ms: u64,
    pub file_kib_ms: u64,
    pub savepoint_kib_ms: u64,
    pub stream_kib_ms: u64,
    /// Elapsed time that compiling uploads took.
    pub compile_ms: u64,
    /// Processor time that compiling uploads took, in microseconds.
    pub compile_processor_us: u64,
    /// Requests that wrote to the cluster's storage.
    pub storage_writes: u64,
}

impl Usage {
    fn amounts(&mut self) -> [&mut u64; 14] {
        [
            &mut self.processor_us,
            &mut self.memory_kib_ms,
            &mut self.records,
            &mut self.bytes,
            &mut self.state_kib_ms,
            &mut self.host_processor_us,
            &mut self.slot_ms,
            &mut self.live_state_kib_ms,
            &mut self.file_kib_ms,
            &mut self.savepoint_kib_ms,
            &mut self.stream_kib_ms,
            &mut self.compile_ms,
            &mut self.compile_processor_us,
            &mut self.storage_writes,
        ]
    }

    fn combined(mut self, mut other: Self, combine: fn(u64, u64) -> u64) -> Self {
        self.amounts().into_iter().zip(other.amounts()).for_each(|(own, other)| *own = combine(*own, *other));
        self
    }

    /// Returns the amount for keeping so many bytes for so long.
    pub fn kib_ms(bytes: u64, ms: u64) -> u64 {
        u64::try_from(u128::from(bytes) * u128::from(ms) / 1024).unwrap_or(u64::MAX)
    }
}

impl From<Vec<u64>> for Usage {
    fn from(stored: Vec<u64>) -> Self {
        let mut usage = Self::default();
        usage.amounts().into_iter().zip(stored).for_each(|(amount, stored)| *amount = stored);
        usage
    }
}

impl From<Usage> for Vec<u64> {
    fn from(mut usage: Usage) -> Self {
        usage.amounts().map(|amount| *amount).into()
    }
}

impl AddAssign for Usage {
    fn add_assign(&mut self, more: Self) {
        *self = self.combined(more, u64::saturating_add);
    }
}

impl Sum for Usage {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), |sum, part| sum.combined(part, u64::saturating_add))
    }
}

impl Sub for Usage {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        self.combined(earlier, u64::saturating_sub)
    }
}
