//! What an operator has worked out from a key's state, and keeps so that the next batch need not read that state again.

use hashbrown::HashMap;
use millrace::raw::allocated_bytes;

use super::backend::{Cache, GROWTH_BYTES_MAX};

pub(crate) struct Summaries<T> {
    known: HashMap<Vec<u8>, T>,
    /// The size of the heap above which nothing more is kept until the operator returns.
    allocated_bytes_max: Option<usize>,
}

impl<T> Default for Summaries<T> {
    fn default() -> Self {
        Self { known: HashMap::new(), allocated_bytes_max: None }
    }
}

impl<T> Summaries<T> {
    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<&T> {
        self.known.get(key)
    }

    #[inline]
    pub fn take(&mut self, key: &[u8]) -> Option<T> {
        if self.known.is_empty() { None } else { self.known.remove(key) }
    }

    /// Keeps a summary, if there is room.
    pub fn offer(&mut self, key: &[u8], summary: T) {
        if allocated_bytes() <= *self.allocated_bytes_max.get_or_insert(allocated_bytes() + GROWTH_BYTES_MAX) {
            self.known.insert(key.to_vec(), summary);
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
        self.known = HashMap::new();
    }

    fn tidy(&mut self) {
        self.allocated_bytes_max = None;
    }
}
