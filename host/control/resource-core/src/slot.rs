//! The states of a slot.

use millrace_types::{AllocationId, JobId, Timestamp};

/// A grant of a slot to a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Grant {
    pub allocation: AllocationId,
    pub job: JobId,
}

/// The state of a slot, as far as the ResourceManager knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SlotState {
    Free,
    /// The TaskManager was asked to offer the slot to the job.
    Pending {
        grant: Grant,
        attempts: u32,
        retry_at: Timestamp,
    },
    /// The job holds the slot.
    Allocated {
        grant: Grant,
        since: Timestamp,
    },
    /// The TaskManager was asked to free the slot.
    Freeing {
        grant: Grant,
        /// From this time on, a heartbeat without the grant proves that the slot is free. If a slot request may still
        /// be in transit, this time lies in the future, so that heartbeats from before the grant are ignored. There is
        /// no delay if the TaskManager is known to have granted the slot or missed the request.
        silence_counts_from: Timestamp,
        retry_at: Timestamp,
    },
}

impl SlotState {
    pub fn grant(&self) -> Option<Grant> {
        match self {
            Self::Free => None,
            Self::Pending { grant, .. } | Self::Allocated { grant, .. } | Self::Freeing { grant, .. } => Some(*grant),
        }
    }

    /// Returns the job that holds the slot or is about to get it.
    pub fn holder(&self) -> Option<JobId> {
        match self {
            Self::Pending { grant, .. } | Self::Allocated { grant, .. } => Some(grant.job),
            Self::Free | Self::Freeing { .. } => None,
        }
    }

    pub fn is_under(&self, allocation: AllocationId) -> bool {
        self.grant().is_some_and(|grant| grant.allocation == allocation)
    }

    pub fn deadline(&self) -> Option<Timestamp> {
        match self {
            Self::Pending { retry_at, .. } | Self::Freeing { retry_at, .. } => Some(*retry_at),
            Self::Free | Self::Allocated { .. } => None,
        }
    }
}
