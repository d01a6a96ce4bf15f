//! Stores the entries of one state in memory, by key group and then by state key. Tracks which entries have changed.
//!
//! If the state is new, or was not read between two seals, tracked changes go to the [log](crate::store::log) of their
//! slot instead. The first read applies them.
//!
//! Invariant: while changes are tracked, each entry that changed since the last seal is in its slot's log or on its
//! slot's change list. An existing entry's epoch keeps it from being listed twice.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};
use std::sync::Arc;

use millrace_types::KeyGroup;
use millrace_wire::Change;

use crate::address::Space;
use crate::error::{Refusal, show_key};
use crate::expiry::Sweep;
use crate::key::Key;
use crate::limits::StateLimits;
use crate::segment::Entry;
use crate::store::arena::{Arena, Run};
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
    log: Log,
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
    fn take_changed(&mut self) -> Option<Arc<Run>> {
        let mut changed = std::mem::take(&mut self.changed);
        self.tidy_at = 0;
        changed.sort_unstable();
        changed.dedup();
        let mut arena = Arena::default();
        for key in &changed {
            let key = key.as_slice();
            arena.push(key, self.entries.get(key).map(|value| value.bytes.as_slice()));
        }
        (!changed.is_empty()).then(|| Arc::new(Run::in_order(arena)))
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
    /// Whether changes go to the logs.
    is_logging: bool,
    /// Whether the state was read since the last seal.
    is_read: bool,
    /// The size change from merging and applying the logs since the last write.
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
            is_logging: matches!(space, Space::Keyed { .. }),
            is_read: false,
            owed: Growth::default(),
        }
    }

    /// Applies the logs before a read.
    fn settle_for_reading(&mut self) {
        self.is_read = true;
        if self.is_logging {
            self.settle();
        }
    }

    /// Applies the logs. Until the next seal, changes go to the trees.
    fn settle(&mut self) {
        if !std::mem::take(&mut self.is_logging) {
            return;
        }
        for slot in &mut self.slots {
            if slot.log.is_empty() {
                continue;
            }
            let mut log = std::mem::take(&mut slot.log);
            self.owed.before += log.cost();
            log.drain(|key, value, was_sealed| {
                let growth = match value {
                    Some(value) => set(slot, key, value, self.epoch, !was_sealed),
                    None => delete(slot, key, self.epoch, !was_sealed),
                };
                self.owed = self.owed.and(growth);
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

    /// Applies the logs, so that the size of the state is known exactly. Returns how the size has changed.
    pub(crate) fn settle_accounts(&mut self) -> Growth {
        self.settle();
        std::mem::take(&mut self.owed)
    }

    /// Merges logs, slot by slot, until the backend's size is at most `bytes_max`. Returns the new size. This is much
    /// cheaper than applying the logs to the trees.
    pub(crate) fn compact(&mut self, total_bytes: u64, bytes_max: u64) -> u64 {
        // The results of background merges are free, so they come first.
        self.slots.iter_mut().for_each(|slot| end_merge(slot, &mut self.owed));
        for slot in &mut self.slots {
            if self.owed.applied_to(total_bytes) <= bytes_max {
                break;
            }
            slot.log.merge_now();
            end_merge(slot, &mut self.owed);
        }
        std::mem::take(&mut self.owed).applied_to(total_bytes)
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
        let is_plain = matches!(change, Change::Set(_) | Change::Delete);
        if self.is_logging && !(is_plain && tracked) {
            self.settle_for_reading();
        }
        let owed = std::mem::take(&mut self.owed);
        let epoch = self.epoch;
        let Some(slot) = self.slots.get_mut(slot) else {
            return Ok(owed);
        };
        let made = match change {
            Change::Set(bytes) => {
                check_entry(key, bytes.len(), limits)?;
                if self.is_logging {
                    slot.log.push(key, Some(bytes));
                    Growth { before: 0, after: StateLimits::cost(key, bytes.len()) }
                } else {
                    set(slot, key, bytes, epoch, tracked)
                }
            }
            Change::Delete if self.is_logging => {
                slot.log.push(key, None);
                Growth { before: 0, after: StateLimits::cost(key, 0) }
            }
            Change::Delete => delete(slot, key, epoch, tracked),
            Change::DeletePrefix => delete_prefix(slot, key, epoch, tracked),
            Change::Append(bytes) => append(slot, key, bytes, epoch, tracked, limits)?,
        };
        Ok(owed.and(made))
    }

    /// Returns all entries of a non-keyed state. Such a state never uses the logs.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        debug_assert!(!self.is_logging, "changes may be in the logs");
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
        let is_empty = |slot: &Slot| slot.entries.is_empty() && slot.log.is_empty();
        if self.is_logging && prefix.is_empty() && self.slots.iter().all(is_empty) {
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

    /// Takes the entries that changed since the last time, by key group. Adds the merges that other threads should do.
    pub(crate) fn take_changes(&mut self, merges: &mut Vec<Arc<LogMerge>>) -> Vec<(KeyGroup, Arc<Run>)> {
        let mut taken = Vec::new();
        for (at, slot) in self.slots.iter_mut().enumerate() {
            let changes = if self.is_logging { seal_log(slot, &mut self.owed, merges) } else { slot.take_changed() };
            if let Some(changes) = changes {
                taken.push((self.space.group(at), changes));
            }
        }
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
    pub(crate) fn copy(&mut self) -> Vec<(KeyGroup, Arc<Run>)> {
        self.settle();
        let mut copied = Vec::new();
        for (at, slot) in self.slots.iter().enumerate().filter(|(_, slot)| !slot.entries.is_empty()) {
            let mut arena = Arena::default();
            slot.entries.iter().for_each(|(key, value)| arena.push(key.as_slice(), Some(&value.bytes)));
            copied.push((self.space.group(at), Arc::new(Run::in_order(arena))));
        }
        copied
    }
}

/// Returns a slot's logged changes since the last seal. The log keeps them. Adds a merge to `merges` if one is due.
fn seal_log(slot: &mut Slot, owed: &mut Growth, merges: &mut Vec<Arc<LogMerge>>) -> Option<Arc<Run>> {
    end_merge(slot, owed);
    let changes = slot.log.seal()?;
    merges.extend(slot.log.begin_merge());
    Some(changes)
}

/// Uses the result of a slot's merge, if it is ready. Adds the size change to `owed`.
fn end_merge(slot: &mut Slot, owed: &mut Growth) {
    let Slot { entries, log, .. } = slot;
    owed.before += log.cost();
    for run in log.end_merge() {
        if entries.is_empty() {
            break;
        }
        for key in run.changes().map(Entry::key) {
            let replaced = entries.remove(key);
            owed.before += replaced.map_or(0, |value| StateLimits::cost(key, value.bytes.len()));
        }
    }
    owed.after += log.cost();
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
        check_entry(key, bytes.len(), limits)?;
        return Ok(set(slot, key, bytes, epoch, tracked));
    };
    let before = StateLimits::cost(key, value.bytes.len());
    check_entry(key, value.bytes.len() + bytes.len(), limits)?;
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

/// Refuses an entry that is too long to be read back.
#[inline(always)]
pub(crate) fn check_entry(key: &[u8], value_len: usize, limits: &StateLimits) -> Result<(), Refusal> {
    let len = (key.len() + value_len) as u64;
    let max = limits.entry_bytes_max;
    if len <= u64::from(max) { Ok(()) } else { Err(Refusal::EntryTooLong { key: show_key(key), len, max }) }
}

#[cfg(test)]
mod tests;
