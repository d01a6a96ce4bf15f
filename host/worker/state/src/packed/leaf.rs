//! A few neighbouring entries of a packed map, in one buffer.

use crate::search::{compare, preload};

/// A leaf is split when it has this many entries or bytes. So a long value soon has a leaf of its own, where it grows
/// in place.
const ENTRIES_MAX: usize = 64;
const BYTES_MAX: usize = 8 * 1024;

/// A search preloads a buffer up to this length. Most of a longer one is values.
const PRELOADED_BYTES_MAX: usize = 2048;

/// The bit of a value's length that holds the mark. Entries are much shorter than 2 GiB.
const MARK: u32 = 1 << 31;

#[derive(Debug, Clone, Copy)]
pub(crate) struct PackedEntry<'a> {
    pub key: &'a [u8],
    pub value: &'a [u8],
    pub is_marked: bool,
}

/// Where an entry's key is in the buffer. Its value follows.
#[derive(Debug, Clone, Copy)]
struct Slot {
    start: u32,
    key_end: u32,
    marked_len: u32,
}

impl Slot {
    fn value_len(self) -> usize {
        (self.marked_len & !MARK) as usize
    }

    fn end(self) -> usize {
        self.key_end as usize + self.value_len()
    }

    fn byte_len(self) -> usize {
        self.end() - self.start as usize
    }
}

#[derive(Debug)]
pub(super) struct Leaf {
    /// In the order of the keys.
    slots: Vec<Slot>,
    bytes: Vec<u8>,
    /// The part of the buffer that entries use.
    live_bytes: usize,
    /// False only if no entry is marked.
    has_marks: bool,
}

impl Leaf {
    pub fn new(first: PackedEntry<'_>) -> Self {
        let mut leaf = Self::with_capacity(1, 0);
        leaf.insert(0, first);
        leaf
    }

    fn with_capacity(entries: usize, bytes: usize) -> Self {
        Self { slots: Vec::with_capacity(entries), bytes: Vec::with_capacity(bytes), live_bytes: 0, has_marks: false }
    }

    pub fn len(&self) -> usize {
        self.slots.len()
    }

    #[inline]
    pub fn search(&self, key: &[u8]) -> Result<usize, usize> {
        preload(&self.slots, |slot| slot.start as usize);
        if self.bytes.len() <= PRELOADED_BYTES_MAX {
            preload(&self.bytes, |byte| usize::from(*byte));
        }
        self.slots.binary_search_by(|slot| compare(&self.bytes[slot.start as usize..slot.key_end as usize], key))
    }

    #[inline]
    pub fn entry(&self, at: usize) -> PackedEntry<'_> {
        let slot = self.slots[at];
        let (key, value) = self.bytes[slot.start as usize..slot.end()].split_at((slot.key_end - slot.start) as usize);
        PackedEntry { key, value, is_marked: slot.marked_len & MARK != 0 }
    }

    /// Makes room in the buffer. Doubling it would leave a third of all memory unused.
    #[inline]
    fn reserve(&mut self, more: usize) {
        if self.bytes.capacity() - self.bytes.len() < more {
            self.bytes.reserve_exact(more.max(self.bytes.len() / 2));
        }
    }

    #[inline(always)]
    fn insert(&mut self, at: usize, PackedEntry { key, value, is_marked }: PackedEntry<'_>) {
        self.reserve(key.len() + value.len());
        let (start, marked_len) = (self.bytes.len() as u32, value.len() as u32 | if is_marked { MARK } else { 0 });
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value);
        self.slots.insert(at, Slot { start, key_end: start + key.len() as u32, marked_len });
        self.live_bytes += key.len() + value.len();
        self.has_marks |= is_marked;
    }

    /// Adds an entry after all others. If the leaf is half full, returns the next leaf with the entry instead.
    #[inline(always)]
    pub fn push(&mut self, entry: PackedEntry<'_>) -> Option<Self> {
        if self.len() < ENTRIES_MAX / 2 && self.live_bytes + entry.value.len() < BYTES_MAX / 2 {
            self.insert(self.len(), entry);
            return None;
        }
        self.bytes.shrink_to_fit();
        let mut next = Self::with_capacity(self.len(), self.live_bytes.min(BYTES_MAX / 2));
        next.insert(0, entry);
        Some(next)
    }

    /// Sets a value or appends to it. Returns its old length.
    #[inline]
    pub fn write(&mut self, entry: PackedEntry<'_>, appends: bool) -> Option<usize> {
        let at = self.search(entry.key).inspect_err(|at| self.insert(*at, entry)).ok()?;
        let old = self.slots[at];
        let kept = old.start as usize..if appends { old.end() } else { old.key_end as usize };
        let mut start = kept.start;
        if let Some(room) = self.bytes[kept.end..old.end()].get_mut(..entry.value.len()) {
            room.copy_from_slice(entry.value);
        } else {
            if old.end() == self.bytes.len() {
                self.bytes.truncate(kept.end);
                self.reserve(entry.value.len());
            } else {
                start = self.bytes.len();
                self.reserve(kept.len() + entry.value.len());
                self.bytes.extend_from_within(kept.clone());
            }
            self.bytes.extend_from_slice(entry.value);
        }
        let len = kept.len() - entry.key.len() + entry.value.len();
        let marked_len = len as u32 | if entry.is_marked { MARK } else { 0 };
        self.slots[at] = Slot { start: start as u32, key_end: (start + entry.key.len()) as u32, marked_len };
        self.live_bytes = self.live_bytes + len - old.value_len();
        self.has_marks |= entry.is_marked;
        self.compact_if_sparse();
        Some(old.value_len())
    }

    pub fn remove(&mut self, key: &[u8]) -> Option<usize> {
        let slot = self.slots.remove(self.search(key).ok()?);
        self.live_bytes -= slot.byte_len();
        self.compact_if_sparse();
        Some(slot.value_len())
    }

    #[inline]
    fn compact_if_sparse(&mut self) {
        if self.bytes.len() > self.live_bytes + self.live_bytes / 2 {
            *self = self.copy(0..self.len());
        }
    }

    fn copy(&self, entries: std::ops::Range<usize>) -> Self {
        let bytes = self.slots[entries.clone()].iter().map(|slot| slot.byte_len()).sum();
        let mut copy = Self::with_capacity(entries.len(), bytes);
        entries.for_each(|at| copy.insert(copy.len(), self.entry(at)));
        copy
    }

    /// Returns the upper half of a full leaf.
    #[inline]
    pub fn split_if_full(&mut self) -> Option<Self> {
        (self.len() >= ENTRIES_MAX || (self.live_bytes > BYTES_MAX && self.len() > 1)).then(|| self.split())
    }

    /// Copies the shorter half, since the other one may have a very long value.
    fn split(&mut self) -> Self {
        let middle = self.len() / 2;
        let lower_bytes: usize = self.slots[..middle].iter().map(|slot| slot.byte_len()).sum();
        let moved = if 2 * lower_bytes < self.live_bytes { 0..middle } else { middle..self.len() };
        let mut other = self.copy(moved.clone());
        self.slots.drain(moved.clone());
        self.live_bytes -= other.live_bytes;
        self.compact_if_sparse();
        if moved.start == 0 {
            std::mem::swap(self, &mut other);
        }
        other
    }

    /// Copies the entries of the next leaf if both have few. Returns whether it has.
    pub fn absorb(&mut self, next: &Self) -> bool {
        let fits = self.len() + next.len() <= ENTRIES_MAX / 2 && self.live_bytes + next.live_bytes <= BYTES_MAX / 2;
        if fits {
            (0..next.len()).for_each(|at| self.insert(self.len(), next.entry(at)));
        }
        fits
    }

    pub fn take_marks(&mut self, visit: &mut impl FnMut(PackedEntry<'_>)) {
        if std::mem::take(&mut self.has_marks) {
            (0..self.len()).map(|at| self.entry(at)).filter(|entry| entry.is_marked).for_each(visit);
            self.slots.iter_mut().for_each(|slot| slot.marked_len &= !MARK);
        }
    }
}
