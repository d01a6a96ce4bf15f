//! The checkpoint ids that a job may use. `ids.rs` records new blocks of them.

use millrace_types::{CheckpointId, Timestamp};

use crate::event::WriteId;

/// Number of ids recorded at a time. An idle job uses ids too, and should rarely have to write for them.
pub(super) const BLOCK: u64 = 8_192;

/// The next id, the highest recorded id, and the write that records more.
#[derive(Debug)]
pub(crate) struct IdBlock {
    pub(super) next: u64,
    pub(super) recorded: u64,
    pub(super) write: Option<(u64, Result<WriteId, Timestamp>)>,
}

impl IdBlock {
    /// Starts above all ids that may have been used.
    pub fn new(recorded: u64, used: u64) -> Self {
        Self { next: recorded.max(used).saturating_add(1), recorded, write: None }
    }

    /// Returns the next id, unless it has to be recorded first.
    pub fn take(&mut self) -> Option<CheckpointId> {
        let id = Some(self.next).filter(|next| *next <= self.recorded)?;
        self.next += 1;
        Some(CheckpointId(id))
    }

    /// Returns whether [`Self::take`] would return an id.
    pub fn has_next(&self) -> bool {
        self.next <= self.recorded
    }

    /// Returns the highest id that may have been used.
    pub fn last_before(&self) -> CheckpointId {
        CheckpointId(self.next.saturating_sub(1))
    }

    /// Returns whether an id may have been used.
    pub fn was_used(&self, id: CheckpointId) -> bool {
        id.0 < self.next
    }

    /// Returns when a failed write is retried.
    pub fn retry_at(&self) -> Option<Timestamp> {
        self.write.and_then(|(_, write)| write.err())
    }

    pub(super) fn is_low(&self) -> bool {
        self.recorded < self.next.saturating_add(BLOCK / 2)
    }
}
