//! The rows of one input of a regular join.
//!
//! A row of a side without deletes is stored under a sequence number. Otherwise the row is the entry's key. The value has the
//! number of its copies and of its matches.

use std::borrow::Cow;
use std::rc::Rc;

use millrace::Result;

use super::pair::Pair;
use super::range_index::RangeIndex;
use super::ranges::{Range, Ranges};
use crate::codec::{Record, damaged, take};
use crate::keyed::Context;
use crate::row_key::RowIndex;
use crate::state::{Cursor, Entry, Scope, Slot, SortedState};

pub(super) struct Side {
    pub rows: SortedState,
    pub takes_deletes: bool,
    pub expires: bool,
    pub index: RowIndex,
    pub by_range: Option<ByRange>,
}

pub(super) struct ByRange {
    pub index: RangeIndex,
    pub ranges: Rc<Ranges>,
    pub side: usize,
    pub pair: Pair,
}

impl ByRange {
    fn range_of(&mut self, row: &[u8]) -> Result<Option<Range>> {
        self.pair.set(self.side, row)?;
        Ok(self.ranges.stored(self.side, &self.pair.values))
    }
}

/// The rows of a key that a change is compared with.
pub(super) enum Candidates<'a> {
    All(Cursor<'a>),
    /// By their keys.
    Listed(std::vec::IntoIter<Vec<u8>>),
}

pub(super) struct Stored<'a> {
    pub copies: u32,
    pub matches: u32,
    pub row: &'a [u8],
}

impl Stored<'_> {
    #[inline]
    fn counts(&self) -> [u8; 8] {
        (u64::from(self.matches) << 32 | u64::from(self.copies)).to_le_bytes()
    }
}

impl Side {
    #[inline]
    pub fn parse<'a>(&self, entry: &'a Entry) -> Result<Stored<'a>> {
        self.parse_parts(entry.key(), entry.value())
    }

    #[inline]
    pub fn parse_parts<'a>(&self, key: &'a [u8], mut value: &'a [u8]) -> Result<Stored<'a>> {
        let copies = take(&mut value).map(u32::from_le_bytes).ok_or_else(damaged)?;
        let matches = take(&mut value).map(u32::from_le_bytes).ok_or_else(damaged)?;
        Ok(Stored { copies, matches, row: if self.takes_deletes { key } else { value } })
    }

    pub fn store(&mut self, scope: Scope<'_>, key: &[u8], stored: &Stored<'_>) -> Result<()> {
        if stored.copies == 0 {
            self.rows.delete(scope, key)?;
        } else {
            self.rows.put(scope, key, &[&stored.counts(), if self.takes_deletes { &[] } else { stored.row }])?;
        }
        self.update_range(scope, key, stored)
    }

    #[inline]
    fn update_range(&mut self, scope: Scope<'_>, key: &[u8], stored: &Stored<'_>) -> Result<()> {
        let Some(by_range) = &mut self.by_range else { return Ok(()) };
        if !by_range.index.exists(scope)? {
            return Ok(());
        }
        match by_range.range_of(stored.row)? {
            _ if stored.copies == 0 && self.rows.first(scope)?.is_none() => by_range.index.clear(scope),
            Some(range) if stored.copies == 0 => by_range.index.delete(scope, &range, key),
            Some(range) => by_range.index.put(scope, &range, key),
            None => Ok(()),
        }
    }

    /// Returns whether a key has an index of ranges, which it builds if that is due.
    pub fn has_ranges(&mut self, scope: Scope<'_>, context: &Context) -> Result<bool> {
        let Some(by_range) = &mut self.by_range else { return Ok(false) };
        if by_range.index.exists(scope)? {
            return Ok(true);
        }
        if !by_range.index.begins(scope)? {
            return Ok(false);
        }
        context.note_derived_state();
        let mut cursor = self.rows.seek(scope, None)?;
        while let Some(entry) = self.rows.next(&mut cursor)? {
            self.update_range(scope, entry.key(), &self.parse(&entry)?)?;
        }
        Ok(true)
    }

    #[inline(always)]
    pub fn next(&mut self, scope: Scope<'_>, candidates: &mut Candidates<'_>) -> Result<Option<Entry>> {
        match candidates {
            Candidates::All(cursor) => self.rows.next(cursor),
            // A row may have expired.
            Candidates::Listed(keys) => keys.find_map(|key| self.rows.get(scope, &key).transpose()).transpose(),
        }
    }

    /// Returns how often a side with deletes has a row.
    pub fn copies(&mut self, scope: Scope<'_>, row: &[u8]) -> Result<u32> {
        let Some(entry) = self.rows.get(scope, row)? else { return Ok(0) };
        Ok(self.parse(&entry)?.copies)
    }

    /// Removes a copy of a row, and returns its matches if it is known.
    pub fn remove(&mut self, scope: Scope<'_>, row: &[u8]) -> Result<Option<u32>> {
        let Some(entry) = self.rows.get(scope, row)? else { return Ok(None) };
        let stored = self.parse(&entry)?;
        self.store(scope, row, &Stored { copies: stored.copies - 1, ..stored })?;
        Ok(Some(stored.matches))
    }

    /// Adds a row to a side without deletes.
    #[inline(always)]
    fn append(&mut self, scope: Scope<'_>, slot: Option<Slot>, stored: &Stored<'_>, context: &Context) -> Result<()> {
        let key = context.next_sequence().to_be_bytes();
        self.rows.append(scope, slot, &key, &[&stored.counts(), stored.row])?;
        // Even a small map can have an index, which has outlived its expired rows.
        if self.by_range.is_some() { self.update_range(scope, &key, stored) } else { Ok(()) }
    }

    /// Adds the rows of inserts to a side that has no deletes and counts no matches.
    #[inline(never)]
    pub fn append_all(&mut self, records: &[Record<'_>], context: &Context) -> Result<()> {
        let mut remaining = Cow::Borrowed(records);
        if self.by_range.is_none() {
            remaining = self.rows.create_maps(records, |record| {
                let stored = Stored { copies: 1, matches: 0, row: record.inserted()? };
                Ok((context.next_sequence().to_be_bytes(), stored.counts(), stored.row))
            })?;
        }

        for (record, slot) in remaining.iter().zip(self.rows.slots(&remaining)?) {
            let stored = Stored { copies: 1, matches: 0, row: record.inserted()? };
            self.append(Scope::of(record.key), Some(slot), &stored, context)?;
        }
        Ok(())
    }

    /// Returns the number of the row's earlier copies, and the matches that they had.
    pub fn add(&mut self, scope: Scope<'_>, row: &[u8], matches: u32, context: &Context) -> Result<(u32, u32)> {
        if !self.takes_deletes {
            return self.append(scope, None, &Stored { copies: 1, matches, row }, context).map(|()| (0, 0));
        }
        let known = self.rows.get(scope, row)?.map(|entry| self.parse(&entry).map(|it| (it.copies, it.matches)));
        let known = known.transpose()?.unwrap_or_default();
        self.store(scope, row, &Stored { copies: known.0 + 1, matches, row })?;
        Ok(known)
    }

    /// Returns whether any row of this side matches the other row of a pair.
    pub fn has_match(&mut self, side: usize, scope: Scope<'_>, pair: &mut Pair) -> Result<bool> {
        let mut cursor = self.rows.seek(scope, None)?;
        while let Some(entry) = self.rows.next(&mut cursor)? {
            pair.set(side, self.parse(&entry)?.row)?;
            if pair.matches()? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
