//! The entries of one state and key group.
//!
//! Invariant: an entry with a tracked change since the last seal is marked, or its key is among the deleted ones.

use crate::expiry::Sweep;
use crate::key::Key;
use crate::limits::StateLimits;
use crate::packed::PackedEntry;
use crate::store::arena::{Arena, Run};
use crate::store::map::Map;

/// Bytes that a change removed and added, including the overhead of each entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    pub(crate) before: u64,
    pub(crate) after: u64,
}

impl Growth {
    /// Returns the growth from a value of one length to one of another; `None`: there is no entry.
    pub(crate) fn of(key: &[u8], old_len: Option<usize>, new_len: Option<usize>) -> Self {
        let [before, after] = [old_len, new_len].map(|len| len.map_or(0, |len| StateLimits::cost(key, len)));
        Self { before, after }
    }

    /// Returns a total after the change.
    pub(crate) fn applied_to(self, total_bytes: u64) -> u64 {
        total_bytes.saturating_add(self.after).saturating_sub(self.before)
    }

    /// Returns the sum of both.
    pub(crate) fn and(self, more: Self) -> Self {
        Self { before: self.before + more.before, after: self.after + more.after }
    }
}

#[derive(Debug, Default)]
pub(super) struct Slot {
    pub entries: Map,
    deleted: Map,
}

impl Slot {
    pub fn set(&mut self, key: &[u8], value: &[u8], tracked: bool) -> Growth {
        Growth::of(key, self.entries.write(PackedEntry { key, value, is_marked: tracked }, false), Some(value.len()))
    }

    pub fn append(&mut self, key: &[u8], bytes: &[u8], tracked: bool) -> Growth {
        let old_len = self.entries.write(PackedEntry { key, value: bytes, is_marked: tracked }, true);
        Growth::of(key, old_len, Some(old_len.unwrap_or(0) + bytes.len()))
    }

    pub fn delete(&mut self, key: &[u8], tracked: bool) -> Growth {
        let old_len = self.entries.remove(key);
        if tracked && old_len.is_some() {
            self.deleted.write(PackedEntry { key, value: &[], is_marked: false }, false);
        }
        Growth::of(key, old_len, None)
    }

    pub fn delete_prefix(&mut self, prefix: &[u8], tracked: bool) -> Growth {
        let entries = self.entries.from(prefix).take_while(|entry| entry.key.starts_with(prefix));
        let keys: Vec<Key> = entries.map(|entry| entry.key.into()).collect();
        keys.iter().map(|key| self.delete(key.as_slice(), tracked)).fold(Growth::default(), Growth::and)
    }

    /// Drops expired entries from a key on. Returns the next key if the budget has run out before the end.
    pub fn sweep(&mut self, from: &[u8], sweep: &mut Sweep) -> Option<Vec<u8>> {
        let (mut expired, mut next) = (Vec::new(), None);
        for entry in self.entries.from(from) {
            if !sweep.goes_on() {
                next = Some(entry.key.to_vec());
                break;
            }
            if sweep.drops(entry.value) {
                expired.push((Key::from(entry.key), entry.is_marked));
            }
        }
        for (key, has_changed) in expired {
            sweep.freed_bytes += self.delete(key.as_slice(), has_changed).before;
        }
        next
    }

    pub fn take_changes(&mut self) -> Option<Run> {
        let mut changes = Arena::default();
        // The deletes come first, since a key may have been set again.
        std::mem::take(&mut self.deleted).entries().for_each(|entry| changes.push(entry.key, None));
        let is_sorted = changes.is_empty() && self.entries.is_sorted();
        self.entries.take_marks(|entry| changes.push(entry.key, Some(entry.value)));
        (!changes.is_empty()).then(|| if is_sorted { Run::in_order(changes) } else { Run::new(changes) })
    }

    pub fn forget_changes(&mut self) {
        self.deleted = Map::default();
        self.entries.take_marks(|_| {});
    }
}
