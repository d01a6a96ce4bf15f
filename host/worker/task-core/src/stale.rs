//! Reasons for dropping messages, and their counts.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Reason for dropping a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StaleReason {
    Epoch,
    OtherTaskManager,
    UnknownSlot,
    SlotOccupied,
    Draining,
    UnknownAllocation,
    AllocationOfAnotherJob,
    DuplicateAttempt,
    UnknownAttempt,
    OtherSource,
}

impl StaleReason {
    /// Returns the reason's name in metrics and logs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Epoch => "stale-epoch",
            Self::OtherTaskManager => "other-task-manager",
            Self::UnknownSlot => "unknown-slot",
            Self::SlotOccupied => "slot-occupied",
            Self::Draining => "draining",
            Self::UnknownAllocation => "unknown-allocation",
            Self::AllocationOfAnotherJob => "allocation-of-another-job",
            Self::DuplicateAttempt => "duplicate-attempt",
            Self::UnknownAttempt => "unknown-attempt",
            Self::OtherSource => "other-source",
        }
    }
}

/// Counts dropped messages by reason. Cheap to clone; all clones share the counts.
#[derive(Debug, Clone, Default)]
pub struct StaleCounts(Arc<Mutex<BTreeMap<StaleReason, u64>>>);

impl StaleCounts {
    pub fn count(&self, reason: StaleReason) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(reason).or_default() += 1;
    }

    pub fn by_name(&self) -> BTreeMap<&'static str, u64> {
        let counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        counts.iter().map(|(reason, count)| (reason.as_str(), *count)).collect()
    }
}
