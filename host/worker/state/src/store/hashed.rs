//! A hash table of bytes to bytes whose entries lie back to back. Each entry has a mark.
//!
//! Invariant: the index has exactly the entries that are not dead, and `marked` has all that are marked.

use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use hashbrown::HashTable;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::packed::PackedEntry;

/// The lengths of the key and of the value, and the room for the value with the flags.
const HEADER_BYTES: usize = 12;
const MARKED: usize = 1 << 30;
const DEAD: usize = 1 << 31;
/// The entries move together when the dead ones take the buffer's length divided by this.
const DEAD_DIVISOR: usize = 3;

/// Tenants choose the keys, and must not know which of them collide.
static SEED: LazyLock<u64> = LazyLock::new(|| RandomState::new().hash_one(()));

#[inline]
fn hash(key: &[u8]) -> u64 {
    xxh3_64_with_seed(key, *SEED)
}

#[derive(Clone, Copy)]
struct Header {
    key_len: usize,
    value_len: usize,
    room: usize,
    flags: usize,
}

impl Header {
    #[inline]
    fn read(bytes: &[u8], at: usize) -> Self {
        let words = bytes[at..at + HEADER_BYTES].as_chunks().0;
        let word = |index: usize| u32::from_le_bytes(words[index]) as usize;
        Self { key_len: word(0), value_len: word(1), room: word(2) % MARKED, flags: word(2) & (MARKED | DEAD) }
    }

    #[inline]
    fn write(self, bytes: &mut [u8], at: usize) {
        let words = [self.key_len, self.value_len, self.room | self.flags].map(|word| (word as u32).to_le_bytes());
        bytes[at..at + HEADER_BYTES].copy_from_slice(words.as_flattened());
    }

    #[inline]
    fn value_offset(self) -> usize {
        HEADER_BYTES + self.key_len
    }

    #[inline]
    fn size(self) -> usize {
        self.value_offset() + self.room
    }
}

#[inline]
fn entry_at(bytes: &[u8], at: usize) -> PackedEntry<'_> {
    let header = Header::read(bytes, at);
    let (key, value) = bytes[at + HEADER_BYTES..][..header.key_len + header.value_len].split_at(header.key_len);
    PackedEntry { key, value, is_marked: header.flags == MARKED }
}

#[derive(Debug, Default)]
pub(super) struct HashedMap {
    bytes: Vec<u8>,
    index: HashTable<usize>,
    marked: Vec<usize>,
    dead_bytes: usize,
}

impl HashedMap {
    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<PackedEntry<'_>> {
        self.index.iter_hash(hash(key)).map(|at| entry_at(&self.bytes, *at)).find(|entry| entry.key == key)
    }

    /// Reads where a key's entry may be. The processor waits for the memory of many such calls at the same time.
    #[inline]
    pub fn touch(&self, key: &[u8]) -> usize {
        self.index.iter_hash(hash(key)).next().map_or(0, |at| self.bytes[*at].into())
    }

    /// Sets a value or appends to it, and sets its mark. Returns the length of the old value.
    pub fn write(&mut self, PackedEntry { key, value, is_marked }: PackedEntry<'_>, appends: bool) -> Option<usize> {
        if self.index.len() == self.index.capacity() {
            self.rebuild();
        }
        let Self { bytes, index, marked, dead_bytes } = self;
        let end = bytes.len();
        let found = index.entry(hash(key), |at| entry_at(bytes, *at).key == key, |at| hash(entry_at(bytes, *at).key));
        let at = found.or_insert(end).into_mut();
        let old = (*at < end).then(|| Header::read(bytes, *at));
        let kept = old.filter(|_| appends).map_or(0, |old| old.value_len);
        let flags = if is_marked { MARKED } else { 0 };
        let mut new = Header { key_len: key.len(), value_len: kept + value.len(), room: 0, flags };
        // A value that has shrunk to a half gives its room back.
        let fitting = old.filter(|old| (old.room / 2..=old.room).contains(&new.value_len));
        if let Some(old) = fitting {
            new.room = old.room;
            bytes[*at + new.value_offset() + kept..][..value.len()].copy_from_slice(value);
        } else {
            // A value that has grown is likely to grow again.
            new.room = new.value_len + old.filter(|old| old.room < new.value_len).map_or(0, |old| old.room / 4);
            bytes.extend_from_slice(&[0; HEADER_BYTES]);
            bytes.extend_from_slice(key);
            if let Some(old) = old {
                let start = *at + old.value_offset();
                bytes.extend_from_within(start..start + kept);
                Header { flags: DEAD, ..old }.write(bytes, *at);
                *dead_bytes += old.size();
            }
            bytes.extend_from_slice(value);
            bytes.resize(end + new.size(), 0);
            *at = end;
        }
        new.write(bytes, *at);
        if is_marked && fitting.is_none_or(|old| old.flags != MARKED) {
            marked.push(*at);
        }
        self.drop_dead();
        old.map(|old| old.value_len)
    }

    /// Removes an entry. Returns the length of its value.
    pub fn remove(&mut self, key: &[u8]) -> Option<usize> {
        let (at, _) = self.index.find_entry(hash(key), |at| entry_at(&self.bytes, *at).key == key).ok()?.remove();
        let header = Header::read(&self.bytes, at);
        Header { flags: DEAD, ..header }.write(&mut self.bytes, at);
        self.dead_bytes += header.size();
        self.drop_dead();
        Some(header.value_len)
    }

    #[inline]
    fn drop_dead(&mut self) {
        if self.dead_bytes > self.bytes.len() / DEAD_DIVISOR {
            self.rebuild();
            self.bytes.shrink_to(2 * self.bytes.len());
        }
    }

    /// Moves the entries together, and indexes them again. It reads them in order, while the index by itself would miss the
    /// processor's cache for each.
    fn rebuild(&mut self) {
        let Self { bytes, index, marked, dead_bytes } = self;
        *index = HashTable::with_capacity(index.len() + index.len() / 2 + 1);
        *dead_bytes = 0;
        marked.clear();
        let mut from = 0;
        let mut to = 0;
        while from < bytes.len() {
            let header = Header::read(bytes, from);
            if header.flags != DEAD {
                if from > to {
                    bytes.copy_within(from..from + header.size(), to);
                }
                index.insert_unique(hash(entry_at(bytes, to).key), to, |at| hash(entry_at(bytes, *at).key));
                marked.extend((header.flags == MARKED).then_some(to));
                to += header.size();
            }
            from += header.size();
        }
        bytes.truncate(to);
    }

    /// Returns the entries in an order that does not depend on the seed.
    pub fn entries(&self) -> impl Iterator<Item = PackedEntry<'_>> {
        let exists = |at: usize| (at < self.bytes.len()).then_some(at);
        let places = std::iter::successors(exists(0), move |at| exists(at + Header::read(&self.bytes, *at).size()));
        places.filter(|at| Header::read(&self.bytes, *at).flags != DEAD).map(|at| entry_at(&self.bytes, at))
    }

    /// Visits the marked entries, and removes their marks.
    pub fn take_marks(&mut self, mut visit: impl FnMut(PackedEntry<'_>)) {
        for at in std::mem::take(&mut self.marked) {
            let header = Header::read(&self.bytes, at);
            if header.flags == MARKED {
                visit(entry_at(&self.bytes, at));
                Header { flags: 0, ..header }.write(&mut self.bytes, at);
            }
        }
    }
}
