//! Copied entries, stored back to back: copying one costs no allocation.

use super::sort::latest_by_key;
use crate::limits::StateLimits;
use crate::segment::Entry;

/// Entries in the order in which they were added.
#[derive(Debug, Default)]
pub(crate) struct Arena {
    bytes: Vec<u8>,
    len: usize,
    cost: u64,
}

impl Arena {
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        Self { bytes: Vec::with_capacity(bytes), len: 0, cost: 0 }
    }

    /// Adds an entry; `None`: a delete.
    #[inline(always)]
    pub(crate) fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        Entry::encode(key, value, &mut self.bytes);
        self.len += 1;
        self.cost += StateLimits::cost(key, value.map_or(0, <[u8]>::len));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the size of the entries, including their overhead.
    pub(crate) fn cost(&self) -> u64 {
        self.cost
    }
}

/// A list of changes. If a key has several changes, the last change wins.
///
/// The reader of a run sorts the entries. That reader is usually a background thread, not the task.
#[derive(Debug, Default)]
pub(crate) struct Run {
    entries: Arena,
    /// Whether the entries are in order and have different keys.
    is_sorted: bool,
}

impl Run {
    pub(crate) fn new(entries: Arena) -> Self {
        Self { entries, is_sorted: false }
    }

    /// Returns a run of entries that are in order and have different keys.
    pub(crate) fn in_order(mut entries: Arena) -> Self {
        entries.bytes.shrink_to_fit();
        Self { entries, is_sorted: true }
    }

    /// Removes all entries but keeps their memory. Returns the arena, with room for at least this many bytes.
    pub(crate) fn reset(&mut self, bytes: usize) -> &mut Arena {
        self.is_sorted = false;
        self.entries.bytes.clear();
        self.entries.bytes.reserve(bytes);
        self.entries.len = 0;
        self.entries.cost = 0;
        &mut self.entries
    }

    /// Returns all changes in the order in which they were added.
    pub(crate) fn changes(&self) -> impl Iterator<Item = Entry<'_>> {
        let mut rest = self.entries.bytes.as_slice();
        std::iter::from_fn(move || {
            let entry = Entry::parse(rest).ok()?;
            rest = rest.get(entry.bytes.len()..)?;
            Some(entry)
        })
    }

    /// Returns the last change of each key, in the order of the keys.
    pub(crate) fn sorted(&self) -> Vec<Entry<'_>> {
        let mut changes = Vec::with_capacity(self.entries.len);
        changes.extend(self.changes());
        if self.is_sorted { changes } else { latest_by_key(&changes) }
    }

    /// Returns the size of the entries, including their overhead.
    pub(crate) fn cost(&self) -> u64 {
        self.entries.cost()
    }

    /// Applies changes to the result of an earlier merge. The result is sorted and has no deletes.
    pub(crate) fn merged(older: Option<&Self>, newer: &Self) -> Self {
        let older_bytes = older.map_or(0, |older| older.entries.bytes.len());
        let mut merged = Arena::with_capacity(older_bytes + newer.entries.bytes.len());
        let mut older = older.into_iter().flat_map(Self::changes).peekable();
        for change in newer.sorted() {
            while let Some(kept) = older.next_if(|old| old.key() < change.key()) {
                merged.push(kept.key(), kept.value());
            }
            older.next_if(|replaced| replaced.key() == change.key());
            if let Some(value) = change.value() {
                merged.push(change.key(), Some(value));
            }
        }
        older.for_each(|kept| merged.push(kept.key(), kept.value()));
        Self::in_order(merged)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    type Changes = Vec<(Vec<u8>, Option<u8>)>;

    fn changes() -> impl Strategy<Value = Changes> {
        // Keys share short or long prefixes, end in zeros, and differ in more bytes than a sorted word holds.
        let key = (prop_oneof![Just(0), Just(5), Just(60)], vec(0u8..2, 0..12));
        let key = key.prop_map(|(shared, rest)| [vec![0; shared], rest].concat());
        vec((key, any::<Option<u8>>()), 0..150)
    }

    fn run(changes: &Changes) -> Run {
        let mut arena = Arena::default();
        changes.iter().for_each(|(key, value)| arena.push(key, value.as_ref().map(std::slice::from_ref)));
        Run::new(arena)
    }

    fn entries(run: &Run) -> Vec<(Vec<u8>, Option<u8>)> {
        run.sorted().iter().map(|entry| (entry.key().to_vec(), entry.value().map(|value| value[0]))).collect()
    }

    proptest! {
        #[test]
        fn the_last_change_of_a_key_counts(all in [changes(), changes()]) {
            let runs: Vec<_> = all.iter().map(run).collect();
            for (run, changes) in runs.iter().zip(&all) {
                let expected: BTreeMap<_, _> = changes.iter().cloned().collect();
                prop_assert_eq!(entries(run), expected.into_iter().collect::<Vec<_>>());
            }
            let expected: BTreeMap<_, _> = all.into_iter().flatten().collect();
            let live: Vec<_> = expected.into_iter().filter(|(_, value)| value.is_some()).collect();
            prop_assert_eq!(entries(&Run::merged(Some(&Run::merged(None, &runs[0])), &runs[1])), live);
        }
    }
}
