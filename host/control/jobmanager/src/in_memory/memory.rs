//! Counts the memory that a run takes outside its instances: its state, and the rows between its operators.

use std::sync::Arc;

use millrace_sandbox::Charge;
use millrace_types::format_bytes;

/// The limit of one run.
const BYTES_MAX: u64 = 256 * 1024 * 1024;

pub(crate) struct RunMemory {
    charge: Charge,
    bytes_max: u64,
}

impl RunMemory {
    /// Returns an account that is part of the current work in the memory budget. `bytes_max` can only lower its limit.
    pub(crate) fn with_limit(bytes_max: u64) -> Arc<Self> {
        Arc::new(Self { charge: Charge::to_current_work(), bytes_max: bytes_max.min(BYTES_MAX) })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.charge.bytes()
    }

    pub(crate) fn add(&self, bytes: u64) {
        self.charge.add(bytes);
    }

    pub(crate) fn remove(&self, bytes: u64) {
        self.charge.remove(bytes);
    }

    /// Describes the limit if it is exceeded.
    pub(crate) fn exceeded_limit(&self) -> Option<String> {
        (self.bytes() > self.bytes_max).then(|| format_bytes(self.bytes_max))
    }
}
