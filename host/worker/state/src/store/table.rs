//! Stores the entries of one state in memory, by key group and then by state key. Tracks which entries have changed.
//!
//! If the state is new, or was not read between two seals, batches of tracked changes go to the
//! [log](crate::store::log) instead. The first read applies them.
//!
//! Invariant: while changes are tracked, each entry that changed since the last seal is in the log or known to its slot.

use std::sync::Arc;

use millrace_wire::{BatchView, Change};

use crate::address::Space;
use crate::error::Refusal;
use crate::expiry::Sweep;
use crate::limits::StateLimits;
use crate::packed::PackedMap;
use crate::store::arena::{Arena, Run};
use crate::store::batches::Batches;
use crate::store::entries::Entries;
use crate::store::log::{Log, LogMerge};
use crate::store::slot::{Growth, Slot};

/// The entries of one state.
#[derive(Debug)]
pub(crate) struct Table {
    space: Space,
    slots: Vec<Slot>,
    /// The slot and the key that are swept next.
    swept: (usize, Vec<u8>),
    log: Log,
    /// Whether changes go to the log.
    is_logging: bool,
    /// Whether the state was read since the last seal.
    is_read: bool,
    /// The size change from merging and applying the log since the last write.
    owed: Growth,
}

impl Table {
    pub(crate) fn new(space: Space) -> Self {
        Self {
            space,
            slots: (0..space.slots()).map(|_| Slot::default()).collect(),
            swept: (0, Vec::new()),
            log: Log::default(),
            is_logging: matches!(space, Space::Keyed { .. }),
            is_read: false,
            owed: Growth::default(),
        }
    }

    /// Applies the log before a read.
    fn settle_for_reading(&mut self) {
        self.is_read = true;
        if self.is_logging {
            self.settle();
        }
    }

    /// Applies the log. Until the next seal, changes go to the trees.
    fn settle(&mut self) {
        self.is_logging = false;
        if self.log.is_empty() {
            return;
        }
        self.owed.before += self.log.cost();
        self.log.drain(self.space, |slot, key, value, was_sealed| {
            let slot = &mut self.slots[slot];
            let growth = match value {
                Some(value) => slot.set(key, value, !was_sealed),
                None => slot.delete(key, !was_sealed),
            };
            self.owed = self.owed.and(growth);
        });
    }

    fn has_tree_entries(&self) -> bool {
        self.slots.iter().any(|slot| !slot.entries.is_empty())
    }

    /// Uses the result of the log's merge, if it is ready.
    fn end_merge(&mut self) {
        let before = self.log.cost();
        let Some(merged) = self.log.end_merge() else { return };
        self.owed = self.owed.and(Growth { before, after: self.log.cost() });
        if self.has_tree_entries() {
            merged.for_each(self.space, |slot, key, _| {
                self.owed.before += self.slots[slot].delete(key, false).before;
            });
        }
    }

    pub(crate) fn owed(&self) -> Growth {
        self.owed
    }

    /// Removes and returns the entries of each slot.
    pub(crate) fn take_entries(&mut self) -> impl Iterator<Item = PackedMap> + use<> {
        self.settle();
        std::mem::replace(self, Self::new(self.space)).slots.into_iter().map(|slot| slot.entries.into_sorted())
    }

    /// Adds a restored or converted entry, which is no change. Fastest if the keys of each slot ascend.
    #[inline]
    pub(crate) fn load(&mut self, slot: usize, key: &[u8], value: &[u8]) -> Growth {
        (self.is_logging, self.is_read) = (false, true);
        Growth::of(key, self.slots[slot].entries.load(key, value), Some(value.len()))
    }

    /// Applies the log, so that the size of the state is known exactly. Returns how the size has changed.
    pub(crate) fn settle_accounts(&mut self) -> Growth {
        self.settle();
        std::mem::take(&mut self.owed)
    }

    /// Merges the log if the backend's size exceeds `bytes_max`. Returns the new size. This is much cheaper than
    /// applying the log to the trees.
    pub(crate) fn compact(&mut self, total_bytes: u64, bytes_max: u64) -> u64 {
        // The result of a background merge is free, so it comes first.
        self.end_merge();
        if self.owed.applied_to(total_bytes) > bytes_max {
            self.log.merge_now(self.space);
            self.end_merge();
        }
        std::mem::take(&mut self.owed).applied_to(total_bytes)
    }

    /// Adds a batch of tracked changes to the log. Returns `None` if the changes have to be applied one by one instead.
    pub(crate) fn log(&mut self, changes: &BatchView, limits: &StateLimits) -> Result<Option<Growth>, Refusal> {
        if !self.is_logging {
            return Ok(None);
        }
        let Some(changes) = Batches::check(changes, self.space, limits)? else { return Ok(None) };
        self.log.append(&changes);
        Ok(Some(std::mem::take(&mut self.owed).and(Growth { before: 0, after: changes.cost() })))
    }

    /// Brings the entries of a batch's keys into the processor's cache.
    #[inline]
    pub(crate) fn warm(&self, keys: &[(usize, &[u8])]) {
        let touched = keys.iter().filter_map(|(slot, key)| Some(self.slots.get(*slot)?.entries.touch(key)));
        std::hint::black_box(touched.fold(0, |all, one| all ^ one));
    }

    pub(crate) fn get(&mut self, slot: usize, key: &[u8]) -> Option<&[u8]> {
        self.settle_for_reading();
        Some(self.slots.get_mut(slot)?.entries.get(key)?.value)
    }

    /// Applies a change. The next seal includes it only if it is tracked.
    #[inline(always)]
    pub(crate) fn change(
        &mut self,
        slot: usize,
        key: &[u8],
        change: Change<'_>,
        limits: &StateLimits,
        tracked: bool,
    ) -> Result<Growth, Refusal> {
        if self.is_logging {
            self.settle_for_reading();
        }
        let owed = std::mem::take(&mut self.owed);
        let Some(slot) = self.slots.get_mut(slot) else {
            return Ok(owed);
        };
        let made = match change {
            Change::Set(bytes) => {
                limits.check_entry(key, bytes.len())?;
                slot.set(key, bytes, tracked)
            }
            Change::Delete => slot.delete(key, tracked),
            Change::DeletePrefix => slot.delete_prefix(key, tracked),
            Change::Append(bytes) => {
                limits.check_entry(key, slot.entries.get(key).map_or(0, |old| old.value.len()) + bytes.len())?;
                slot.append(key, bytes, tracked)
            }
        };
        Ok(owed.and(made))
    }

    /// Returns all entries of a non-keyed state, in any order. Such a state never uses the log.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        debug_assert!(!self.is_logging, "changes may be in the log");
        self.slots.iter().flat_map(|slot| slot.entries.entries()).map(|entry| (entry.key, entry.value))
    }

    /// Visits the entries of a slot whose keys begin with `prefix` and are at least `from`, in order. Returns false as
    /// soon as `visit` does.
    pub(crate) fn scan(
        &mut self,
        slot: usize,
        prefix: &[u8],
        from: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> bool,
    ) -> bool {
        // A scan of an empty state does not count as a read: a new instance scans its states, but may never read again.
        if prefix.is_empty() && self.log.is_empty() && self.slots[slot].entries.is_empty() {
            return true;
        }
        self.settle_for_reading();
        let mut entries = self.slots[slot].entries.from(from).take_while(|entry| entry.key.starts_with(prefix));
        entries.all(|entry| visit(entry.key, entry.value))
    }

    /// Continues to drop expired entries. Returns false if the budget ran out; the next sweep resumes at that point.
    pub(crate) fn sweep(&mut self, sweep: &mut Sweep) -> bool {
        self.settle_for_reading();
        let (first, mut from) = std::mem::take(&mut self.swept);
        for (at, slot) in self.slots.iter_mut().enumerate().skip(first) {
            let from = std::mem::take(&mut from);
            if let Some(next) = if sweep.goes_on() { slot.sweep(&from, sweep) } else { Some(from) } {
                self.swept = (at, next);
                return false;
            }
        }
        true
    }

    /// Takes the changes since the last time. Adds a merge to `merges` if another thread should do one.
    pub(crate) fn take_changes(&mut self, merges: &mut Vec<Arc<LogMerge>>) -> Entries {
        let taken = if self.is_logging {
            self.end_merge();
            let batches = self.log.seal();
            // A guest seldom writes a key twice between two seals without reading it, so merging a log's first changes
            // would free nothing.
            let has_earlier_changes = self.log.cost() > batches.cost();
            // A merge travels with a segment, and only changes make one.
            if has_earlier_changes && !batches.is_empty() {
                merges.extend(self.log.begin_merge(self.space));
            }
            Entries::Logged(self.space, batches)
        } else {
            let changed = |(at, slot): (usize, &mut Slot)| Some((self.space.group(at), slot.take_changes()?));
            Entries::Sorted(self.slots.iter_mut().enumerate().filter_map(changed).collect())
        };
        self.is_logging = !std::mem::take(&mut self.is_read);
        taken
    }

    /// Forgets which entries have changed.
    pub(crate) fn forget_changes(&mut self) {
        self.settle();
        self.slots.iter_mut().for_each(Slot::forget_changes);
    }

    /// Copies all entries, by key group.
    pub(crate) fn copy(&mut self) -> Entries {
        self.settle();
        let mut copied = Vec::new();
        for (at, slot) in self.slots.iter().enumerate().filter(|(_, slot)| !slot.entries.is_empty()) {
            let mut arena = Arena::default();
            slot.entries.entries().for_each(|entry| arena.push(entry.key, Some(entry.value)));
            let run = if slot.entries.is_sorted() { Run::in_order(arena) } else { Run::new(arena) };
            copied.push((self.space.group(at), run));
        }
        Entries::Sorted(copied)
    }
}

#[cfg(test)]
mod tests;
