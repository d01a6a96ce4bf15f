//! Floors: how a segment says which timers have fired.
//!
//! Timers fire in the order of their keys. So one key, the floor, stands for the deletes of all lesser timers in
//! earlier segments, and a reader skips them without reading them. Subtasks advance separately, so after a rescale
//! the floor may differ between key groups.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_types::KeyGroupRange;

/// The floors of one clock. Each applies from its key group up to the next one's. An empty key ends no timer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Floors(pub(super) BTreeMap<u16, Bytes>);

impl Floors {
    pub fn new(groups: KeyGroupRange, floor: &[u8]) -> Self {
        let mut floors = Self::default();
        floors.raise(groups.start, groups.end + 1, &Bytes::copy_from_slice(floor));
        floors
    }

    pub fn of(&self, group: u16) -> &Bytes {
        static NONE: Bytes = Bytes::new();
        self.0.range(..=group).next_back().map_or(&NONE, |(_, floor)| floor)
    }

    pub fn lowest(&self, groups: KeyGroupRange) -> &Bytes {
        self.0.range(groups.start..=groups.end).map(|(_, floor)| floor).fold(self.of(groups.start), Ord::min)
    }

    /// Raises the floors of some key groups to those of `other`.
    pub fn include(&mut self, other: &Self, groups: KeyGroupRange) {
        let ends = other.0.keys().skip(1).chain([&u16::MAX]);
        for ((start, floor), end) in other.0.iter().zip(ends) {
            self.raise(groups.start.max(*start), (groups.end + 1).min(*end), floor);
        }
        let mut last = Bytes::new();
        self.0.retain(|_, floor| std::mem::replace(&mut last, floor.clone()) != *floor);
    }

    pub fn byte_len(&self) -> u64 {
        self.0.values().map(|floor| floor.len() as u64).sum()
    }

    fn raise(&mut self, start: u16, end: u16, floor: &Bytes) {
        if start >= end || floor.is_empty() {
            return;
        }
        for group in [start, end] {
            self.0.insert(group, self.of(group).clone());
        }
        self.0.range_mut(start..end).filter(|(_, old)| **old < *floor).for_each(|(_, old)| old.clone_from(floor));
    }
}
