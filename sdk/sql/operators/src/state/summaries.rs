//! What an operator has worked out from a key's state, and keeps so that the next batch need not read that state again.

use hashbrown::HashMap;

use super::backend::Cache;

pub(crate) struct Summaries<T>(pub HashMap<Vec<u8>, T>);

impl<T> Default for Summaries<T> {
    fn default() -> Self {
        Self(HashMap::new())
    }
}

impl<T> Summaries<T> {
    #[inline]
    pub fn take(&mut self, key: &[u8]) -> Option<T> {
        if self.0.is_empty() { None } else { self.0.remove(key) }
    }
}

impl<T> Cache for Summaries<T> {
    fn flush(&mut self) {}

    fn bytes(&self) -> usize {
        0
    }

    fn evict_part(&mut self) {}

    fn objects(&self) -> usize {
        self.0.len()
    }

    fn release(&mut self) {
        self.0 = HashMap::new();
    }
}
