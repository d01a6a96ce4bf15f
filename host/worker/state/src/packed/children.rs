//! The children of a node, with the keys that separate them. The keys lie apart, so that a search reads little memory.

use crate::key::Key;
use crate::search::{compare, preload};

/// A search preloads at most this many keys.
const PRELOADED_MAX: usize = 64;

#[derive(Debug)]
pub(super) struct Children<T> {
    /// The least key that belongs to each child but the first.
    bounds: Vec<Key>,
    nodes: Vec<T>,
}

impl<T> Default for Children<T> {
    fn default() -> Self {
        Self { bounds: Vec::new(), nodes: Vec::new() }
    }
}

impl<T> std::ops::Deref for Children<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.nodes
    }
}

impl<T> std::ops::DerefMut for Children<T> {
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.nodes
    }
}

impl<T> Children<T> {
    pub fn new(only: T) -> Self {
        Self { bounds: Vec::new(), nodes: vec![only] }
    }

    /// Returns the position of the child that a key belongs to.
    #[inline]
    pub fn position(&self, key: &[u8]) -> usize {
        if self.bounds.len() <= PRELOADED_MAX {
            preload(&self.bounds, |bound| usize::from(matches!(bound, Key::Long(_))));
        }
        self.bounds.partition_point(|bound| compare(bound.as_slice(), key).is_le())
    }

    pub fn insert_after(&mut self, at: usize, bound: Key, node: T) {
        self.bounds.insert(at, bound);
        self.nodes.insert(at + 1, node);
    }

    /// Removes a child. Its keys belong to the one before from now on, or to the next if it is the first.
    pub fn remove(&mut self, at: usize) {
        self.nodes.remove(at);
        if !self.bounds.is_empty() {
            self.bounds.remove(at.saturating_sub(1));
        }
    }

    /// Returns the upper half of at least two children, and its least key.
    pub fn split(&mut self) -> (Key, Self) {
        let middle = self.len() / 2;
        let upper = Self { bounds: self.bounds.split_off(middle), nodes: self.nodes.split_off(middle) };
        let bound = self.bounds.remove(middle - 1);
        self.bounds.shrink_to_fit();
        self.nodes.shrink_to_fit();
        (bound, upper)
    }
}
