//! An entry of a sorted state. It shares its buffer with its neighbours.

use std::ops::Range;
use std::rc::Rc;

#[derive(Clone)]
pub(crate) struct Entry {
    pub(super) bytes: Rc<Vec<u8>>,
    pub(super) place: Place,
}

/// Where an entry is in its buffer. The value follows the key.
#[derive(Clone)]
pub(super) struct Place {
    pub key: Range<usize>,
    pub end: usize,
    pub expiry: i64,
}

impl Place {
    /// Appends an entry whose value is the concatenation of `value`.
    #[inline]
    pub fn append(bytes: &mut Vec<u8>, key: &[u8], value: &[&[u8]], expiry: i64) -> Self {
        let start = bytes.len();
        millrace::raw::append(bytes, key);
        value.iter().for_each(|part| millrace::raw::append(bytes, part));
        Self { key: start..start + key.len(), end: bytes.len(), expiry }
    }
}

#[inline(always)]
pub(super) fn length_of(value: &[&[u8]]) -> usize {
    value.iter().map(|part| part.len()).sum()
}

impl Entry {
    pub fn new(key: &[u8], value: &[&[u8]], expiry: i64) -> Self {
        let mut bytes = Vec::with_capacity(key.len() + length_of(value));
        Self { place: Place::append(&mut bytes, key, value, expiry), bytes: Rc::new(bytes) }
    }

    /// Returns a copy that does not keep its neighbours in memory.
    pub fn detached(&self) -> Self {
        Self::new(self.key(), &[self.value()], self.place.expiry)
    }

    #[inline]
    pub fn key(&self) -> &[u8] {
        &self.bytes[self.place.key.clone()]
    }

    #[inline]
    pub fn value(&self) -> &[u8] {
        &self.bytes[self.place.key.end..self.place.end]
    }

    /// Returns the count with which the value begins, and the rest of the value.
    #[inline]
    pub fn counted(&self) -> (i64, &[u8]) {
        self.value().split_first_chunk().map_or((0, &[]), |(count, rest)| (i64::from_le_bytes(*count), rest))
    }
}
