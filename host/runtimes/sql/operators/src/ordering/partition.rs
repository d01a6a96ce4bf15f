//! The sorted rows of each key, for operators that compare a key's results before and after a batch.
//!
//! Without deletes, rows that tie are in the order of their arrival. With deletes they are in the order of their bytes,
//! by which they are found again.

use std::cmp::Ordering;

use millrace::Result;
use sql_scalar::Value;

use crate::codec::{PartialDecoder, Record};
use crate::keyed::Context;
use crate::row_key::RowIndex;
use crate::sort_key::{self, SortKey, of_int};
use crate::state::{Cache, Entry, Scope, SortedState, States, are_equal, compare, hash};

/// Maximum number of a key's rows that are compared.
pub const ROWS_MAX: usize = 100_000;

/// What an operator's input is like.
#[derive(Clone)]
pub struct Changes {
    pub takes_deletes: bool,
    /// The unique key of its rows, if their sender may forget them.
    pub forgotten_key: Option<Vec<usize>>,
}

pub(super) struct Partitions {
    pub rows: SortedState,
    pub index: RowIndex,
    pub order: Vec<SortKey>,
    pub takes_deletes: bool,
    pub newest_first: bool,
    decoder: PartialDecoder,
    /// The sorted columns and the window of the row that was read last, and its key.
    pub row: Vec<Value>,
    pub key: Vec<u8>,
}

impl Partitions {
    pub fn new(states: &mut States<'_, '_>, order: &[SortKey], window: Option<usize>, input: &Changes) -> Self {
        let rows = SortedState::new(states, "rows");
        let decoder = PartialDecoder::new(order.iter().map(|key| key.column).chain(window));
        Self {
            rows,
            order: order.to_vec(),
            index: RowIndex::new(states, "rows", input.forgotten_key.as_deref()),
            takes_deletes: input.takes_deletes,
            newest_first: false,
            row: vec![Value::Null; decoder.width()],
            decoder,
            key: Vec::new(),
        }
    }

    pub fn read(&mut self, row: &[u8], context: &Context) -> Result<()> {
        if self.takes_deletes {
            return self.read_deletable(row);
        }
        self.read_order(row)?;
        self.key.extend(of_int(context.next_sequence() * if self.newest_first { -1 } else { 1 }));
        Ok(())
    }

    /// Like [`Self::read`], for an input with deletes.
    pub fn read_deletable(&mut self, row: &[u8]) -> Result<()> {
        self.read_order(row)?;
        millrace::raw::append(&mut self.key, row);
        Ok(())
    }

    #[inline]
    fn read_order(&mut self, row: &[u8]) -> Result<()> {
        self.decoder.read(row, &mut self.row)?;
        sort_key::encode(&self.order, &self.row, &mut self.key);
        Ok(())
    }

    /// Returns whether a quick look shows that a row comes after the one at a position. It is for an input without deletes.
    pub fn is_clearly_after(&mut self, scope: Scope<'_>, row: &[u8], position: usize) -> Result<bool> {
        self.read_order(row)?;
        // This key lacks its sequence number, so a row that ties does not count as later.
        Ok(self.rows.small_key_at(scope, position)?.is_some_and(|other| compare(&self.key, other).is_gt()))
    }

    /// Adds or removes the row with a key. Returns `false` if there was none to remove.
    pub fn apply(&mut self, scope: Scope<'_>, key: &[u8], row: &[u8], weight: i64) -> Result<bool> {
        if self.takes_deletes {
            return self.rows.count(scope, key, weight, row);
        }
        self.rows.put(scope, key, &[&weight.to_le_bytes(), row]).map(|()| true)
    }

    pub fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.rows, self.index.cache()]
    }

    /// Returns a key's first rows within bounds, with an entry for each copy.
    pub fn between(&mut self, scope: Scope<'_>, [after, upto]: [Option<&[u8]>; 2], count: usize) -> Result<Vec<Entry>> {
        let mut rows = Vec::with_capacity(count.min(16));
        let mut cursor = self.rows.seek(scope, after)?;
        while rows.len() < count
            && let Some(entry) = self.rows.next(&mut cursor)?
            && upto.is_none_or(|upto| compare(entry.key(), upto).is_le())
        {
            for _ in 1..entry.counted().0.min((count - rows.len()) as i64) {
                rows.push(entry.clone());
            }
            rows.push(entry);
        }
        Ok(rows)
    }
}

/// Calls `process` with the records of each key, in their order.
pub(super) fn for_each_key(
    records: &[Record<'_>],
    mut process: impl FnMut(&[u8], &[Record<'_>]) -> Result<()>,
) -> Result<()> {
    let mut positions = hashbrown::HashTable::with_capacity(records.len());
    let mut groups: Vec<Vec<Record<'_>>> = Vec::with_capacity(records.len());
    for record in records {
        let key_of = |position: &usize| groups[*position][0].key;
        let entry = positions.entry(
            hash(0, record.key),
            |known| are_equal(key_of(known), record.key),
            |known| hash(0, key_of(known)),
        );
        let position = *entry.or_insert(groups.len()).get();
        if position == groups.len() {
            groups.push(Vec::with_capacity(4));
        }
        groups[position].push(*record);
    }
    groups.iter().try_for_each(|group| process(group[0].key, group))
}

/// Pairs the positions of two lists of rows. A row that is in both is paired with itself, and one that has left with one
/// that has come, as far as they go.
pub(super) fn align(before: &[Entry], after: &[Entry]) -> Vec<[Option<usize>; 2]> {
    let mut pairs = Vec::new();
    let mut left = Vec::new();
    let mut come = Vec::new();
    let mut old = 0;
    let mut new = 0;
    while old < before.len() && new < after.len() {
        let order = compare(before[old].key(), after[new].key());
        match order {
            Ordering::Less => left.push(old),
            Ordering::Greater => come.push(new),
            Ordering::Equal => pairs.push([Some(old), Some(new)]),
        }
        old += usize::from(order.is_le());
        new += usize::from(order.is_ge());
    }
    left.extend(old..before.len());
    come.extend(new..after.len());
    pairs.extend(
        (0..left.len().max(come.len())).map(|position| [left.get(position).copied(), come.get(position).copied()]),
    );
    pairs
}
