//! The interface between an operator's cache and its states, independent of their types.
//!
//! All states of an operator share the slots of its keys. Invariants: dirty entries are not evicted; a state that is
//! *complete* has every entry that the host has; entries and slots do not move during a call.

use crate::error::Result;

/// The cache of one keyed state.
pub(crate) trait CachedState {
    /// Returns the state's id in the host.
    fn id(&self) -> u32;
    /// Makes room for this many slots.
    fn grow(&mut self, slots: usize);
    /// Returns the size of a slot, used or not.
    fn slot_bytes(&self) -> usize;
    /// Returns the approximate size of the entries.
    fn weight(&self) -> usize;
    /// Returns the approximate size of the changed entries when they are written.
    fn dirty_weight(&self) -> usize;
    /// Returns whether a slot has changes that were not written to the host.
    fn is_dirty(&self, slot: u32) -> bool;
    /// Marks the state as complete: the cache holds every entry that the host has.
    fn set_complete(&mut self);
    /// Returns whether the cache holds every entry that the host has.
    fn is_complete(&self) -> bool;
    /// Adds an entry read from the host, unless there is a newer one.
    fn fill(&mut self, slot: u32, sub_key: &[u8], value: &[u8]) -> Result<()>;
    /// Announces slots that will be used next.
    fn want(&mut self, slots: &[u32]);
    /// Reads the announced entries that are missing.
    fn fetch(&mut self) -> Result<()>;
    /// Writes the oldest changes to the host until `dirty_weight` is at most `weight_max`.
    fn write_out(&mut self, weight_max: usize);
    /// Forgets a slot, which must have no unwritten changes.
    fn forget(&mut self, slot: u32);
    /// Returns whether a slot can be forgotten without having to read anything again.
    fn is_vacant(&self, slot: u32) -> bool;
    /// Keeps only the vacant slots. One virtual call serves all keys of a window that has ended.
    fn retain_vacant(&self, slots: &mut Vec<u32>) {
        slots.retain(|slot| self.is_vacant(*slot));
    }
    fn forget_all(&mut self, slots: &[u32]) {
        slots.iter().for_each(|slot| self.forget(*slot));
    }
    /// At the end of a call, frees entries that have no value in the cache or the host. Adds slots that may have become
    /// vacant to `vacated`.
    fn settle(&mut self, vacated: &mut Vec<u32>);
    /// Returns the number of steps in one sweep of this state's eviction clock; 0 if it has none.
    fn clock_steps(&self) -> usize {
        0
    }
    /// Advances this state's eviction clock by one entry. Evicts that entry if it is clean and was not recently used.
    fn evict_step(&mut self) {}
}

/// Number of bytes that one `scan` asks for.
pub(crate) const SCAN_BYTES: u32 = 256 * 1024;

/// A state of the subtask, which is kept in memory as a whole.
pub(crate) trait OperatorState {
    /// Writes all changes to the host.
    fn flush(&mut self);
}
