//! The first rows of a key. It follows single changes, at a cost that hardly depends on its size.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use millrace::Result;

use super::partition::Partitions;
use crate::state::{Entry, Scope, are_equal, compare};

/// A row, and the number of its copies before it.
struct Ranked(Entry, i64);

impl Ord for Ranked {
    fn cmp(&self, other: &Self) -> Ordering {
        compare(self.0.key(), other.0.key()).then(self.1.cmp(&other.1))
    }
}

impl PartialOrd for Ranked {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Ranked {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Ranked {}

/// A smaller top is read again for each batch, which costs less than keeping it.
const KEPT_ROWS_MIN: usize = 64;

pub(super) struct Top {
    rows: BTreeSet<Ranked>,
    size: usize,
    /// The rows that have left and come since [`Self::take_changes`]. A row can be among both.
    left: Vec<Entry>,
    come: Vec<Entry>,
}

impl Top {
    pub fn read(partitions: &mut Partitions, scope: Scope<'_>, size: usize) -> Result<Self> {
        let entries = partitions.between(scope, [None; 2], size)?;
        let is_kept = entries.len() >= KEPT_ROWS_MIN;
        let mut rows: Vec<Ranked> = Vec::with_capacity(entries.len());
        for entry in entries {
            rows.push(match rows.last().filter(|last| are_equal(last.0.key(), entry.key())) {
                Some(last) => Ranked(last.0.clone(), last.1 + 1),
                None => Ranked(if is_kept { entry.detached() } else { entry }, 0),
            });
        }
        Ok(Self { rows: BTreeSet::from_iter(rows), size, left: Vec::new(), come: Vec::new() })
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn is_worth_keeping(&self) -> bool {
        self.rows.len() >= KEPT_ROWS_MIN
    }

    /// Returns the sort key of the last row, unless there is room for more.
    pub fn last_if_full(&self) -> Option<&[u8]> {
        self.rows.last().filter(|_| self.rows.len() == self.size).map(|last| last.0.key())
    }

    pub fn rows(&self) -> Vec<Entry> {
        self.rows.iter().map(|ranked| ranked.0.clone()).collect()
    }

    /// Returns whether the row with this key is in the top, or would be.
    #[inline]
    pub fn reaches(&self, key: &[u8]) -> bool {
        self.rows.len() < self.size || self.rows.last().is_some_and(|last| compare(key, last.0.key()).is_le())
    }

    /// Returns the number of a row's copies in the top.
    fn copies(&self, entry: &Entry) -> i64 {
        let last = self.rows.range(..Ranked(entry.clone(), i64::MAX)).next_back();
        last.filter(|last| are_equal(last.0.key(), entry.key())).map_or(0, |last| last.1 + 1)
    }

    /// Adds a row that reaches the top. Only with deletes can it have copies.
    pub fn insert(&mut self, entry: Entry, may_have_copies: bool) {
        let copy = if may_have_copies { self.copies(&entry) } else { 0 };
        self.come.push(entry.clone());
        self.rows.insert(Ranked(entry, copy));
        if self.rows.len() > self.size {
            self.left.extend(self.rows.pop_last().map(|last| last.0));
        }
    }

    /// Follows the delete of a row that reaches the top, after the state has.
    pub fn remove(&mut self, entry: Entry, partitions: &mut Partitions, scope: Scope<'_>) -> Result<()> {
        let was_full = self.rows.len() == self.size;
        let copy = self.copies(&entry) - 1;
        self.left.extend(self.rows.take(&Ranked(entry, copy)).map(|removed| removed.0));
        if !was_full || self.rows.len() == self.size {
            return Ok(());
        }
        let last = self.rows.last();
        let stored = last.map(|last| partitions.rows.get(scope, last.0.key())).transpose()?.flatten();
        let next = match stored.filter(|stored| last.is_some_and(|last| stored.counted().0 > last.1 + 1)) {
            None => partitions.between(scope, [last.map(|last| last.0.key()), None], 1)?.pop(),
            further_copy => further_copy,
        };
        next.into_iter().for_each(|next| self.insert(next.detached(), true));
        Ok(())
    }

    /// Returns the rows that have left and those that have come, each in their order.
    pub fn take_changes(&mut self) -> [Vec<Entry>; 2] {
        [&mut self.left, &mut self.come].map(|rows| {
            rows.sort_unstable_by(|one, other| compare(one.key(), other.key()));
            std::mem::take(rows)
        })
    }
}
