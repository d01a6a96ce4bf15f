//! The rows of a top-N that are far below the top. They stay unsorted until a flush, or until the top needs them. Most are
//! replaced before that, and never reach the sorted state.
//!
//! Invariant: while a key has a tail, its top is full and ends at or before the tail's bound, and the sorted state has all
//! rows up to that bound. Of the rows beyond it, each copy is either in that state or in the tail.

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use millrace::Result;

use super::partition::Partitions;
use super::top::Top;
use crate::state::{Scope, are_equal, compare, hash, wide};

/// This many rows after the top stay sorted, so that a row which leaves the top seldom needs the tail.
const RESERVE_ROWS: usize = 64;
/// The estimated memory of a row besides its bytes: its place in the table, and what the allocator adds.
const ROW_OVERHEAD_BYTES: usize = 48;

struct Unsorted {
    hash: u32,
    copies: i64,
    row: Box<[u8]>,
}

pub(super) struct Tail {
    key: Box<[u8]>,
    /// The sort key after which new rows stay unsorted.
    bound: Vec<u8>,
    /// The number of rows that have come before the bound since it was chosen.
    admitted: usize,
    rows: HashTable<Unsorted>,
    row_bytes: usize,
}

impl Tail {
    /// Begins the tail of a key that has rows below its top.
    pub fn begin(partitions: &mut Partitions, scope: Scope<'_>, top: &Top) -> Result<Option<Self>> {
        let Some(last) = top.last_if_full() else { return Ok(None) };
        // A small map is quick to change anyway.
        if !partitions.rows.is_large(scope)? {
            return Ok(None);
        }

        let reserve = partitions.between(scope, [Some(last), None], RESERVE_ROWS)?;
        let Some(bound) = reserve.last().map(|entry| entry.key().to_vec()) else { return Ok(None) };
        Ok(Some(Self { key: scope.key.into(), bound, admitted: 0, rows: HashTable::new(), row_bytes: 0 }))
    }

    /// Takes a new row if its sort key is beyond the bound, and returns whether it has.
    #[inline]
    pub fn insert(&mut self, sort_key: &[u8], row: &[u8]) -> bool {
        if compare(sort_key, &self.bound).is_le() {
            self.admitted += 1;
            return false;
        }

        let hash = hash(0, row) as u32;
        let is_it = |known: &Unsorted| known.hash == hash && are_equal(&known.row, row);
        match self.rows.entry(wide(hash), is_it, |known| wide(known.hash)) {
            Entry::Occupied(mut known) => known.get_mut().copies += 1,
            Entry::Vacant(place) => {
                place.insert(Unsorted { hash, copies: 1, row: row.into() });
                self.row_bytes += row.len() + ROW_OVERHEAD_BYTES;
            }
        }
        true
    }

    /// Removes a copy of a row, and returns whether it had one.
    #[inline]
    pub fn remove(&mut self, row: &[u8]) -> bool {
        let hash = hash(0, row) as u32;
        let is_it = |known: &Unsorted| known.hash == hash && are_equal(&known.row, row);
        let Ok(mut known) = self.rows.find_entry(wide(hash), is_it) else { return false };

        known.get_mut().copies -= 1;
        if known.get().copies == 0 {
            known.remove();
            self.row_bytes -= row.len() + ROW_OVERHEAD_BYTES;
        }
        true
    }

    /// Returns whether the row that would move up into the top is known without the tail.
    pub fn has_reserve(&self, partitions: &mut Partitions, top: &Top) -> Result<bool> {
        let bounds = [top.last_if_full(), Some(&self.bound[..])];
        Ok(!partitions.between(Scope::of(&self.key), bounds, 1)?.is_empty())
    }

    /// Moves the bound toward the top once many rows have come before it. Sums that grow would all end up there.
    pub fn tighten(&mut self, partitions: &mut Partitions, top: &Top) -> Result<()> {
        if self.admitted < RESERVE_ROWS {
            return Ok(());
        }
        self.admitted = 0;

        let bounds = [top.last_if_full(), Some(&self.bound[..])];
        let reserve = partitions.between(Scope::of(&self.key), bounds, RESERVE_ROWS)?;
        if let Some(last) = reserve.get(RESERVE_ROWS - 1) {
            self.bound = last.key().to_vec();
        }
        Ok(())
    }

    /// Moves the rows to the sorted state. This overwrites the row that `partitions` has read last.
    pub fn store(self, partitions: &mut Partitions) -> Result<()> {
        let mut rows = Vec::with_capacity(self.rows.len());
        for Unsorted { row, copies, .. } in self.rows {
            partitions.read_deletable(&row)?;
            rows.push((partitions.key.clone(), row, copies));
        }

        // In this order, each page of the state is visited once.
        rows.sort_unstable_by(|one, other| compare(&one.0, &other.0));
        for (sort_key, row, copies) in rows {
            partitions.rows.count(Scope::of(&self.key), &sort_key, copies, &row)?;
        }
        Ok(())
    }

    fn bytes(&self) -> usize {
        2 * size_of::<Self>() + self.key.len() + self.bound.len() + self.row_bytes
    }
}

/// The tails of all keys, except the one that is being changed.
#[derive(Default)]
pub(super) struct Tails {
    known: HashTable<Tail>,
    pub bytes: usize,
}

impl Tails {
    #[inline]
    pub fn take(&mut self, key: &[u8]) -> Option<Tail> {
        if self.known.is_empty() {
            return None;
        }

        let (tail, _) = self.known.find_entry(hash(0, key), |tail| are_equal(&tail.key, key)).ok()?.remove();
        self.bytes -= tail.bytes();
        Some(tail)
    }

    pub fn put(&mut self, tail: Tail) {
        self.bytes += tail.bytes();
        self.known.insert_unique(hash(0, &tail.key), tail, |tail| hash(0, &tail.key));
    }

    /// Moves all rows to the sorted state.
    pub fn store(&mut self, partitions: &mut Partitions) -> Result<()> {
        std::mem::take(self).known.into_iter().try_for_each(|tail| tail.store(partitions))
    }
}
