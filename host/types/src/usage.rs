//! The resources that guests use, for invoices.

use std::ops::{AddAssign, Sub};

use serde::{Deserialize, Serialize};

/// Amounts that only grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Usage {
    /// Processor time of guests, in microseconds.
    pub processor_us: u64,
    /// Linear memory over time, in kibibytes times milliseconds.
    pub memory_kib_ms: u64,
    /// Records that tasks received from other tasks, and those that sources read.
    pub records: u64,
    /// Total size of these records, in bytes.
    pub bytes: u64,
    /// State in checkpoints over time, in kibibytes times milliseconds.
    pub state_kib_ms: u64,
}

impl AddAssign for Usage {
    fn add_assign(&mut self, more: Self) {
        let Self { processor_us, memory_kib_ms, records, bytes, state_kib_ms } = more;
        self.processor_us = self.processor_us.saturating_add(processor_us);
        self.memory_kib_ms = self.memory_kib_ms.saturating_add(memory_kib_ms);
        self.records = self.records.saturating_add(records);
        self.bytes = self.bytes.saturating_add(bytes);
        self.state_kib_ms = self.state_kib_ms.saturating_add(state_kib_ms);
    }
}

impl Sub for Usage {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        Self {
            processor_us: self.processor_us.saturating_sub(earlier.processor_us),
            memory_kib_ms: self.memory_kib_ms.saturating_sub(earlier.memory_kib_ms),
            records: self.records.saturating_sub(earlier.records),
            bytes: self.bytes.saturating_sub(earlier.bytes),
            state_kib_ms: self.state_kib_ms.saturating_sub(earlier.state_kib_ms),
        }
    }
}
