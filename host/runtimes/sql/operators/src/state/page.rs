//! A part of a large sorted map, in one buffer.
//!
//! Invariant: a page has all entries whose keys are between its bounds.

use std::cell::Cell;
use std::cmp::Ordering;
use std::collections::VecDeque;
use std::rc::Rc;

use super::backend::Backend;
use super::entry::{Entry, Place, length_of};
use super::keys::compare;

/// A page is split beyond these. An insertion moves the places after it, and copies the bytes if an entry is in use.
const ENTRIES_MAX: usize = 128;
const BYTES_MAX: usize = 16 * 1024;
/// The SDK's allocator keeps smaller blocks for their size alone.
const CAPACITY_MIN: usize = 2048;

#[derive(Clone)]
pub(super) struct Cached {
    pub place: Place,
    pub has_changed: bool,
    pub is_stored: bool,
}

#[derive(Default)]
pub(super) struct Page {
    /// The keys are above the one bound, and at most the other. `None` is no bound.
    pub above: Option<Vec<u8>>,
    pub upto: Option<Vec<u8>>,
    pub bytes: Rc<Vec<u8>>,
    pub entries: VecDeque<Cached>,
    pub dead_bytes: usize,
    pub has_changes: bool,
    pub is_used: bool,
    /// Where the last search has ended.
    pub recent: Cell<usize>,
}

impl Page {
    /// Returns the size of its buffers.
    pub fn size(&self) -> usize {
        let bounds: usize = self.above.iter().chain(&self.upto).map(Vec::len).sum();
        2 * size_of::<Self>() + bounds + self.bytes.capacity() + self.entries.capacity() * size_of::<Cached>()
    }

    #[inline(always)]
    fn key(&self, cached: &Cached) -> &[u8] {
        &self.bytes[cached.place.key.clone()]
    }

    #[inline]
    pub fn entry(&self, position: usize) -> Entry {
        Entry { bytes: Rc::clone(&self.bytes), place: self.entries[position].place.clone() }
    }

    /// Most maps are queues, so the ends are tried first, and then the place of the last search.
    pub fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let order = |position: usize| self.entries.get(position).map(|cached| compare(self.key(cached), key));
        let recent = self.recent.get();
        let found = match order(self.entries.len().wrapping_sub(1)) {
            None | Some(Ordering::Less) => Err(self.entries.len()),
            _ if order(0) == Some(Ordering::Equal) => Ok(0),
            _ => match order(recent) {
                Some(Ordering::Equal) => Ok(recent),
                Some(Ordering::Greater) if order(recent.wrapping_sub(1)).is_none_or(Ordering::is_lt) => Err(recent),
                _ => self.entries.binary_search_by(|cached| compare(self.key(cached), key)),
            },
        };
        self.recent.set(found.unwrap_or_else(|position| position));
        found
    }

    /// Returns the position of the entry.
    pub fn put(&mut self, key: &[u8], value: &[&[u8]], expiry: i64) -> usize {
        let found = self.find(key);
        let length = key.len() + length_of(value);
        if self.bytes.len() + length > self.bytes.capacity() || Rc::strong_count(&self.bytes) > 1 {
            self.pack(length + ((self.bytes.len() - self.dead_bytes) / 2).min(BYTES_MAX));
        }
        let place = Place::append(Rc::make_mut(&mut self.bytes), key, value, expiry);
        self.has_changes = true;
        match found {
            Ok(position) => {
                let cached = &mut self.entries[position];
                self.dead_bytes += cached.place.end - cached.place.key.start;
                *cached = Cached { place, has_changed: true, is_stored: cached.is_stored };
            }
            Err(position) => self.entries.insert(position, Cached { place, has_changed: true, is_stored: false }),
        }
        found.unwrap_or_else(|position| position)
    }

    pub fn remove(&mut self, position: usize) -> Option<Cached> {
        self.entries.remove(position).inspect(|removed| self.dead_bytes += removed.place.end - removed.place.key.start)
    }

    /// Moves the entries to a new buffer with room for more.
    fn pack(&mut self, room: usize) {
        let capacity = (self.bytes.len() - self.dead_bytes + room).max(CAPACITY_MIN);
        let mut bytes = Vec::with_capacity(capacity);
        if self.dead_bytes == 0 {
            bytes.extend_from_slice(&self.bytes);
        } else {
            for Cached { place, .. } in &mut self.entries {
                let value = &self.bytes[place.key.end..place.end];
                *place = Place::append(&mut bytes, &self.bytes[place.key.clone()], &[value], place.expiry);
            }
        }
        self.bytes = Rc::new(bytes);
        self.dead_bytes = 0;
    }

    /// Returns the upper part of a page that is too large after a put at this position.
    pub fn split(&mut self, put: usize) -> Option<Self> {
        let count = self.entries.len();
        if count <= ENTRIES_MAX && self.bytes.len() - self.dead_bytes <= BYTES_MAX || count < 2 {
            return None;
        }
        // A map that only grows at its end has full pages.
        let entries = self.entries.split_off(if put == count - 1 { put } else { count / 2 });
        let moved: usize = entries.iter().map(|cached| cached.place.end - cached.place.key.start).sum();
        let bound = self.entries.back().map(|last| self.key(last).to_vec());
        let mut upper = Self {
            upto: std::mem::replace(&mut self.upto, bound.clone()),
            above: bound,
            bytes: Rc::clone(&self.bytes),
            entries,
            dead_bytes: self.bytes.len() - moved,
            has_changes: true,
            is_used: true,
            recent: Cell::new(0),
        };
        upper.pack((self.bytes.len() - self.dead_bytes).min(BYTES_MAX) - moved.min(BYTES_MAX));
        self.dead_bytes += moved;
        self.entries.shrink_to(ENTRIES_MAX + 1);
        Some(upper)
    }

    /// Sends the changed entries to the host. `state_key` has their scope.
    pub fn write_back(&mut self, state_key: &mut Vec<u8>, backend: &mut Backend) {
        if !std::mem::take(&mut self.has_changes) {
            return;
        }
        let scope_len = state_key.len();
        for cached in self.entries.iter_mut().filter(|cached| cached.has_changed) {
            let Place { key, end, expiry } = cached.place.clone();
            millrace::raw::append(state_key, &self.bytes[key.clone()]);
            backend.set(state_key, expiry, |out| millrace::raw::append(out, &self.bytes[key.end..end]));
            state_key.truncate(scope_len);
            cached.has_changed = false;
            cached.is_stored = true;
        }
    }
}
