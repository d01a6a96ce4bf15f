//! Stores the entries of one state in memory, by key group and then by state key. Tracks which entries have changed.
//!
//! If the state is new, or was not read between two seals, batches of tracked changes go to the
//! [log](crate::store::log) instead. The first read applies them.
//!
//! Invariant: while changes are tracked, each entry that changed since the last seal is in the log or on its slot's
//! change list. An existing entry's epoch keeps it from being listed twice.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};
use std::sync::Arc;

use millrace_types::KeyGroup;
use millrace_wire::{BatchView, Change};

use crate::address::Space;
use crate::error::Refusal;
use crate::expiry::Sweep;
use crate::key::Key;
use crate::limits::StateLimits;
use crate::store::arena::{Arena, Run};
use crate::store::batches::Batches;
use crate::store::entries::Entries;
use crate::store::log::{Log, LogMerge};

/// A list of changes is deduplicated only above this length. Deletes cause the duplicates.
const CHANGES_UNSORTED_MAX: usize = 4096;

#[derive(Debug)]
struct Value {
    bytes: Vec<u8>,
    /// The table's epoch at the last tracked change; 0: there was none.
    epoch: u32,
}

#[derive(Debug, Default)]
struct Slot {
    entries: BTreeMap<Key, Value>,
    changed: Vec<Key>,
    /// Length at which the list is next searched for duplicates.
    tidy_at: usize,
}

impl Slot {
    fn note(&mut self, key: Key) {
        self.changed.push(key);
        if self.changed.len() >= self.tidy_at.max(CHANGES_UNSORTED_MAX) {
            self.changed.sort_unstable();
            self.changed.dedup();
            self.tidy_at = 2 * self.changed.len();
        }
    }

    /// Takes the changed entries, in order.
    fn take_changed(&mut self) -> Option<Run> {
        let mut changed = std::mem::take(&mut self.changed);
        self.tidy_at = 0;
        changed.sort_unstable();
        changed.dedup();
        let mut arena = Arena::default();
        for key in &changed {
            let key = key.as_slice();
            arena.push(key, self.entries.get(key).map(|value| value.bytes.as_slice()));
        }
        (!changed.is_empty()).then(|| Run::in_order(arena))
    }
}

/// The range of a scan.
pub(crate) struct ScanRange<'a> {
    pub(crate) slots: RangeInclusive<usize>,
    pub(crate) prefix: &'a [u8],
    /// The slot and the key after which to start.
    pub(crate) after: Option<(usize, &'a [u8])>,
}

/// The entries of one state.
#[derive(Debug)]
pub(crate) struct Table {
    space: Space,
    slots: Vec<Slot>,
    /// Counts the seals, from 1. An entry with another epoch has not changed since the last seal.
    epoch: u32,
    /// The slot that is swept next, and the key to continue after; `None`: from its beginning.
    swept: (usize, Option<Key>),
    log: Log,
    /// Whether changes go to the log.
    is_logging: bool,
    /// Whether the state was read since the last seal.
    is_read: bool,
    /// The size change from merging and applying the log since the last write.
    owed: Growth,
}

/// Bytes that a change removed and added, including the overhead of each entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    pub(crate) before: u64,
    pub(crate) after: u64,
}

impl Growth {
    /// Returns a total after the change.
    pub(crate) fn applied_to(self, total_bytes: u64) -> u64 {
        total_bytes.saturating_add(self.after).saturating_sub(self.before)
    }

    /// Returns the sum of both.
    pub(crate) fn and(self, more: Self) -> Self {
        Self { before: self.before + more.before, after: self.after + more.after }
    }
}

impl Table {
    pub(crate) fn new(space: Space) -> Self {
        Self {
            space,
            slots: (0..space.slots()).map(|_| Slot::default()).collect(),
            epoch: 1,
            swept: (0, None),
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
                Some(value) => set(slot, key, value, self.epoch, !was_sealed),
                None => delete(slot, key, self.epoch, !was_sealed),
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
                let replaced = self.slots[slot].entries.remove(key);
                self.owed.before += replaced.map_or(0, |value| StateLimits::cost(key, value.bytes.len()));
            });
        }
    }

    pub(crate) fn owed(&self) -> Growth {
        self.owed
    }

    /// Visits all entries with their key groups, in order. Returns their size, including overhead.
    pub(crate) fn visit_all(&mut self, mut visit: impl FnMut(KeyGroup, &[u8], &[u8])) -> u64 {
        self.settle();
        let mut cost = 0;
        for (at, slot) in self.slots.iter().enumerate() {
            for (key, value) in &slot.entries {
                visit(self.space.group(at), key.as_slice(), &value.bytes);
                cost += StateLimits::cost(key.as_slice(), value.bytes.len());
            }
        }
        cost
    }

    pub(crate) fn space(&self) -> Space {
        self.space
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

    pub(crate) fn get(&mut self, slot: usize, key: &[u8]) -> Option<&[u8]> {
        self.settle_for_reading();
        let value = self.slots.get(slot)?.entries.get(key)?;
        Some(&value.bytes)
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
        let epoch = self.epoch;
        let Some(slot) = self.slots.get_mut(slot) else {
            return Ok(owed);
        };
        let made = match change {
            Change::Set(bytes) => {
                limits.check_entry(key, bytes.len())?;
                set(slot, key, bytes, epoch, tracked)
            }
            Change::Delete => delete(slot, key, epoch, tracked),
            Change::DeletePrefix => delete_prefix(slot, key, epoch, tracked),
            Change::Append(bytes) => append(slot, key, bytes, epoch, tracked, limits)?,
        };
        Ok(owed.and(made))
    }

    /// Returns all entries of a non-keyed state. Such a state never uses the log.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        debug_assert!(!self.is_logging, "changes may be in the log");
        let entries = self.slots.iter().flat_map(|slot| &slot.entries);
        entries.map(|(key, value)| (key.as_slice(), value.bytes.as_slice()))
    }

    /// Visits the entries of some slots whose keys begin with `prefix` and come after `after`, in order, until `visit`
    /// returns false.
    pub(crate) fn scan(
        &mut self,
        slots: RangeInclusive<usize>,
        prefix: &[u8],
        after: Option<(usize, &[u8])>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) {
        // A scan of an empty state does not count as a read: a new instance scans its states, but may never read again.
        if self.is_logging && prefix.is_empty() && self.log.is_empty() && !self.has_tree_entries() {
            return;
        }
        self.settle_for_reading();
        for slot in slots {
            let Some(Slot { entries, .. }) = self.slots.get(slot) else { return };
            let from = match after {
                Some((first, after)) if slot == first && after >= prefix => Bound::Excluded(after),
                _ => Bound::Included(prefix),
            };
            for (key, value) in entries.range::<[u8], _>((from, Bound::Unbounded)) {
                let key = key.as_slice();
                if !key.starts_with(prefix) {
                    break;
                }
                if !visit(key, &value.bytes) {
                    return;
                }
            }
        }
    }

    /// Continues to drop expired entries. Returns false if the budget ran out; the next sweep resumes at that point.
    /// Drops need no tracking: changed entries are already on their slot's list. For the others, see [`crate::expiry`].
    pub(crate) fn sweep(&mut self, sweep: &mut Sweep) -> bool {
        self.settle_for_reading();
        let (first, mut after) = std::mem::take(&mut self.swept);
        for (at, slot) in self.slots.iter_mut().enumerate().skip(first) {
            let from = after.as_ref().map_or(Bound::Unbounded, |key| Bound::Excluded(key.as_slice()));
            let mut entries = slot.entries.range::<[u8], _>((from, Bound::Unbounded));
            let mut expired = Vec::new();
            let mut last = None;
            let mut stopped = true;
            while sweep.goes_on() {
                let Some((key, value)) = entries.next() else {
                    stopped = false;
                    break;
                };
                if sweep.drops(&value.bytes) {
                    expired.push(key.clone());
                }
                last = Some(key);
            }
            let last = last.cloned();
            for key in expired {
                if let Some(value) = slot.entries.remove(&key) {
                    sweep.freed_bytes += StateLimits::cost(key.as_slice(), value.bytes.len());
                }
            }
            if stopped {
                self.swept = (at, last.or(after));
                return false;
            }
            after = None;
        }
        true
    }

    /// Takes the changes since the last time. Adds a merge to `merges` if another thread should do one.
    pub(crate) fn take_changes(&mut self, merges: &mut Vec<Arc<LogMerge>>) -> Entries {
        let taken = if self.is_logging {
            self.end_merge();
            let batches = self.log.seal();
            // A merge travels with a segment, and only changes make one.
            if !batches.is_empty() {
                merges.extend(self.log.begin_merge(self.space));
            }
            Entries::Logged(self.space, batches)
        } else {
            let changed = |(at, slot): (usize, &mut Slot)| Some((self.space.group(at), slot.take_changed()?));
            Entries::Sorted(self.slots.iter_mut().enumerate().filter_map(changed).collect())
        };
        self.is_logging = !std::mem::take(&mut self.is_read);
        self.next_epoch();
        taken
    }

    /// Forgets which entries have changed.
    pub(crate) fn forget_changes(&mut self) {
        self.settle();
        for slot in &mut self.slots {
            slot.changed = Vec::new();
        }
        self.next_epoch();
    }

    fn next_epoch(&mut self) {
        // The epoch wraps after four billion seals. An entry from the first epoch might then look recently changed.
        self.epoch = self.epoch.wrapping_add(1).max(1);
    }

    /// Copies all entries, by key group.
    pub(crate) fn copy(&mut self) -> Entries {
        self.settle();
        let mut copied = Vec::new();
        for (at, slot) in self.slots.iter().enumerate().filter(|(_, slot)| !slot.entries.is_empty()) {
            let mut arena = Arena::default();
            slot.entries.iter().for_each(|(key, value)| arena.push(key.as_slice(), Some(&value.bytes)));
            copied.push((self.space.group(at), Run::in_order(arena)));
        }
        Entries::Sorted(copied)
    }
}

fn set(slot: &mut Slot, key: &[u8], bytes: &[u8], epoch: u32, tracked: bool) -> Growth {
    let after = StateLimits::cost(key, bytes.len());
    let Some(value) = slot.entries.get_mut(key) else {
        if tracked {
            slot.note(key.into());
        }
        let epoch = if tracked { epoch } else { 0 };
        slot.entries.insert(key.into(), Value { bytes: bytes.to_vec(), epoch });
        return Growth { before: 0, after };
    };
    let before = StateLimits::cost(key, value.bytes.len());
    value.bytes.clear();
    // Frees excess capacity after a value has shrunk.
    value.bytes.shrink_to(2 * bytes.len());
    value.bytes.extend_from_slice(bytes);
    if tracked && value.epoch != epoch {
        value.epoch = epoch;
        slot.note(key.into());
    }
    Growth { before, after }
}

fn append(
    slot: &mut Slot,
    key: &[u8],
    bytes: &[u8],
    epoch: u32,
    tracked: bool,
    limits: &StateLimits,
) -> Result<Growth, Refusal> {
    let Some(value) = slot.entries.get_mut(key) else {
        limits.check_entry(key, bytes.len())?;
        return Ok(set(slot, key, bytes, epoch, tracked));
    };
    let before = StateLimits::cost(key, value.bytes.len());
    limits.check_entry(key, value.bytes.len() + bytes.len())?;
    value.bytes.extend_from_slice(bytes);
    if tracked && value.epoch != epoch {
        value.epoch = epoch;
        slot.note(key.into());
    }
    Ok(Growth { before, after: before + bytes.len() as u64 })
}

fn delete(slot: &mut Slot, key: &[u8], epoch: u32, tracked: bool) -> Growth {
    let Some(value) = slot.entries.remove(key) else {
        return Growth::default();
    };
    if tracked && value.epoch != epoch {
        slot.note(key.into());
    }
    Growth { before: StateLimits::cost(key, value.bytes.len()), after: 0 }
}

fn delete_prefix(slot: &mut Slot, prefix: &[u8], epoch: u32, tracked: bool) -> Growth {
    let onwards = slot.entries.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
    let keys = onwards.map(|(key, _)| key).take_while(|key| key.as_slice().starts_with(prefix));
    let keys: Vec<Key> = keys.cloned().collect();
    let before = keys.iter().map(|key| delete(slot, key.as_slice(), epoch, tracked).before).sum();
    Growth { before, after: 0 }
}

#[cfg(test)]
mod tests;
