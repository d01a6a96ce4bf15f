//! Finds the rows of a key whose range overlaps a given one. Only a key with many rows that is searched again and again has an index.
//!
//! An entry's key is the number of bits in the range's length, the range's lower end, and the key of the row. So a search reads
//! little more than its matches, however different the lengths are. The entry with the empty key says that the index is complete.
//! With a time to live it expires before all others, and the index is then built again.

use millrace::Result;

use super::ranges::Range;
use crate::state::{Cache, Scope, SortedState, States, Summaries, compare};

/// A key gets an index at this search of all its rows.
const SEARCHES_MAX: u32 = 4;
/// With more candidates, reading all rows costs little more.
const CANDIDATES_MAX: usize = 32 * 1024;
const PREFIX_BYTES: usize = 9;

pub(super) struct RangeIndex {
    entries: SortedState,
    searches: Summaries<u32>,
}

fn prefix(bits: u8, lower: u64) -> [u8; PREFIX_BYTES] {
    let mut prefix = [bits; PREFIX_BYTES];
    prefix[1..].copy_from_slice(&lower.to_be_bytes());
    prefix
}

fn entry_key(range: &Range, row_key: &[u8]) -> Vec<u8> {
    let bits = u64::BITS - range.end().saturating_sub(*range.start()).leading_zeros();
    [&prefix(bits as u8, *range.start()), row_key].concat()
}

impl RangeIndex {
    pub fn new(states: &mut States<'_, '_>, name: &str, may_expire: bool) -> Self {
        Self {
            entries: SortedState::declare(states, &format!("{name}-by-range"), may_expire),
            searches: Summaries::default(),
        }
    }

    pub fn exists(&mut self, scope: Scope<'_>) -> Result<bool> {
        Ok(self.entries.get(scope, &[])?.is_some())
    }

    /// Counts a search without an index. If that was one too many, begins an index, to which the caller has to add all rows.
    pub fn begins(&mut self, scope: Scope<'_>) -> Result<bool> {
        let searches = self.searches.take(scope.key).unwrap_or(0) + 1;
        if searches < SEARCHES_MAX {
            self.searches.offer(scope.key, searches);
            return Ok(false);
        }
        self.entries.clear(scope)?;
        self.entries.put(scope, &[], &[&[0]]).map(|()| true)
    }

    pub fn put(&mut self, scope: Scope<'_>, range: &Range, row_key: &[u8]) -> Result<()> {
        self.entries.put(scope, &entry_key(range, row_key), &[&range.end().to_le_bytes()])
    }

    pub fn delete(&mut self, scope: Scope<'_>, range: &Range, row_key: &[u8]) -> Result<()> {
        self.entries.delete(scope, &entry_key(range, row_key))
    }

    pub fn clear(&mut self, scope: Scope<'_>) -> Result<()> {
        self.entries.clear(scope)
    }

    /// Returns the keys of the rows that overlap any of the ranges, in order, unless they are too many.
    pub fn search(&mut self, scope: Scope<'_>, ranges: &[Range]) -> Result<Option<Vec<Vec<u8>>>> {
        let mut found = Vec::new();
        for range in ranges {
            let first =
                |bits: u8| prefix(bits, range.start().saturating_sub(u64::MAX.unbounded_shr(64 - u32::from(bits))));
            let mut cursor = self.entries.seek(scope, Some(&[]))?;
            while let Some(entry) = self.entries.next(&mut cursor)? {
                let Some(([bits, lower @ ..], row_key)) = entry.key().split_first_chunk::<PREFIX_BYTES>() else {
                    continue;
                };
                if compare(&entry.key()[..PREFIX_BYTES], &first(*bits)).is_lt() {
                    cursor = self.entries.seek(scope, Some(&first(*bits)))?;
                } else if u64::from_be_bytes(*lower) > *range.end() {
                    cursor = self.entries.seek(scope, Some(&[bits + 1]))?;
                } else if entry.counted().0 as u64 >= *range.start() {
                    found.push(row_key.to_vec());
                }
                if found.len() > CANDIDATES_MAX {
                    return Ok(None);
                }
            }
        }
        found.sort_unstable_by(|one, other| compare(one, other));
        found.dedup();
        Ok(Some(found))
    }

    pub fn caches(&mut self) -> [&mut dyn Cache; 2] {
        [&mut self.entries, &mut self.searches]
    }
}
