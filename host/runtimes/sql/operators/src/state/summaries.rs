//! What an operator has worked out from a key's state, and keeps so that the next batch need not read that state again.

use hashbrown::HashTable;
use millrace::raw::allocated_bytes;

use super::backend::{Cache, GROWTH_BYTES_MAX};
use super::keys::{are_equal, hash};

pub(crate) struct Summaries<T> {
    known: HashTable<(Box<[u8]>, T)>,
    /// The size of the heap above which nothing more is kept until the operator returns.
    allocated_bytes_max: Option<usize>,
}

impl<T> Default for Summaries<T> {
    fn default() -> Self {
        Self { known: HashTable::new(), allocated_bytes_max: None }
    }
}

impl<T> Summaries<T> {
    #[inline(always)]
    pub fn get(&self, key: &[u8]) -> Option<&T> {
        self.known.iter_hash(hash(0, key)).find(|(known, _)| are_equal(known, key)).map(|(_, summary)| summary)
    }

    #[inline]
    pub fn take(&mut self, key: &[u8]) -> Option<T> {
        if self.known.is_empty() {
            return None;
        }
        Some(self.known.find_entry(hash(0, key), |(known, _)| are_equal(known, key)).ok()?.remove().0.1)
    }

    /// Keeps a summary, if there is room.
    pub fn offer(&mut self, key: &[u8], summary: T) {
        if allocated_bytes() <= *self.allocated_bytes_max.get_or_insert(allocated_bytes() + GROWTH_BYTES_MAX) {
            let entry = self.known.entry(hash(0, key), |(known, _)| are_equal(known, key), |(known, _)| hash(0, known));
            entry.insert((key.into(), summary));
        }
    }
}

impl<T> Cache for Summaries<T> {
    fn flush(&mut self) {}

    fn bytes(&self) -> usize {
        0
    }

    fn evict_part(&mut self) {}

    fn objects(&self) -> usize {
        self.known.len()
    }

    fn release(&mut self) {
        self.known = HashTable::new();
    }

    fn tidy(&mut self) {
        self.allocated_bytes_max = None;
    }
}
