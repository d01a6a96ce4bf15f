//! Counts dropped messages by reason.

use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DropReason {
    /// The message is from or about an unregistered TaskManager.
    UnknownTaskManager,
    /// The message names a slot that its TaskManager does not have.
    UnknownSlot,
    /// The message names a grant that is not the slot's current grant.
    StaleAllocation,
}

/// Number of dropped messages for each reason.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Dropped(BTreeMap<DropReason, u64>);

impl Dropped {
    pub(crate) fn count(&mut self, reason: DropReason) {
        *self.0.entry(reason).or_default() += 1;
    }

    pub fn of(&self, reason: DropReason) -> u64 {
        self.0.get(&reason).copied().unwrap_or(0)
    }
}
