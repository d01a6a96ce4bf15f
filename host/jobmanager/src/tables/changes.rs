//! Reads the rows in which two snapshots of a table differ, page by page. Without an earlier one, those are all rows.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use millrace_connector_api::table::split_value;
use millrace_state::{SegmentError, StateFiles};
use millrace_types::BATCH_BYTES;
use millrace_wire::{BatchBuilder, BatchFlags};

use super::snapshot::{Reading, TableSnapshot};
use crate::error::DispatcherError;

/// A page has about this many bytes of rows.
const PAGE_BYTES: usize = 512 * 1024;

/// A row that is added, removed, or replaced by one with the same key. Rows are JSON objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowChange {
    pub before: Option<Bytes>,
    pub after: Option<Bytes>,
}

enum Position {
    Address(Vec<u8>),
    /// The entries that are still wanted.
    Keys(BTreeSet<Vec<u8>>),
}

/// Where the old and the new row of a change are in its page. A missing row is empty.
type Places = [Range<usize>; 2];

#[derive(Default)]
struct Page {
    /// Each with how often it happens.
    changes: VecDeque<(Places, i64)>,
    rows: Vec<u8>,
    is_damaged: bool,
    next: Option<Position>,
}

pub struct TableChanges {
    earlier: Option<TableSnapshot>,
    later: TableSnapshot,
    /// Until the first page is read.
    start: Option<Position>,
    changes: VecDeque<(Places, i64)>,
    rows: Bytes,
    /// The next page is read while the current one is in use.
    ahead: Option<Reading<Page>>,
}

impl TableChanges {
    /// With `keys`, reads only the entries of [those keys](millrace_connector_api::table::Table::entry_key).
    pub fn new(earlier: Option<TableSnapshot>, later: TableSnapshot, keys: Option<BTreeSet<Vec<u8>>>) -> Self {
        let start = Some(keys.map_or(Position::Address(Vec::new()), Position::Keys));
        Self { earlier, later, start, changes: VecDeque::new(), rows: Bytes::new(), ahead: None }
    }

    /// Returns the snapshot that the changes lead to.
    pub fn later(&self) -> &TableSnapshot {
        &self.later
    }

    /// Takes the next change of the current page.
    pub fn pop(&mut self) -> Option<RowChange> {
        let [before, after] = self.pop_places()?.map(|place| (!place.is_empty()).then(|| self.rows.slice(place)));
        Some(RowChange { before, after })
    }

    fn pop_places(&mut self) -> Option<Places> {
        match self.changes.front_mut()? {
            (places, times @ 2..) => {
                *times -= 1;
                Some(places.clone())
            }
            _ => self.changes.pop_front().map(|(places, _)| places),
        }
    }

    /// Takes the new rows of the next changes. The batch is empty after the last one.
    pub(crate) async fn next_batch(&mut self) -> Result<BatchBuilder, DispatcherError> {
        let mut batch = BatchBuilder::new(BatchFlags::default());
        self.fill().await?;
        while batch.byte_len() < BATCH_BYTES as usize
            && let Some([_, after]) = self.pop_places()
        {
            batch.push(None, None, &self.rows[after]);
        }
        Ok(batch)
    }

    /// Reads pages until there is a change to [take](Self::pop). Returns false after the last one. After an error, or if
    /// the future is dropped, the reader is of no further use.
    pub async fn fill(&mut self) -> Result<bool, DispatcherError> {
        if let Some(start) = self.start.take() {
            self.begin_page(start).await;
        }
        while self.changes.is_empty()
            && let Some(reading) = self.ahead.take()
        {
            let Page { changes, rows, is_damaged, next } = reading.finish().await?;
            if is_damaged {
                let name = &self.later.table().name;
                return Err(DispatcherError::Internal(format!("a row of the table \"{name}\" is damaged")));
            }
            self.changes = changes;
            self.rows = rows.into();
            if let Some(next) = next {
                self.begin_page(next).await;
            }
        }
        Ok(!self.changes.is_empty())
    }

    async fn begin_page(&mut self, from: Position) {
        let read = move |later: &StateFiles, earlier: Option<&StateFiles>| {
            let mut page = Page::default();
            page.read(from, later, earlier).map(|next| Page { next, ..page })
        };
        self.ahead = Some(self.later.begin_reading(self.earlier.as_ref(), read).await);
    }
}

impl Page {
    fn read(
        &mut self,
        from: Position,
        later: &StateFiles,
        earlier: Option<&StateFiles>,
    ) -> Result<Option<Position>, SegmentError> {
        let next = match (from, earlier) {
            (Position::Address(from), None) => later.scan(&from, PAGE_BYTES, |value| self.add(None, Some(value)))?,
            (Position::Address(from), Some(earlier)) => {
                later.differences(earlier, &from, PAGE_BYTES, |old, new| self.add(old, new))?
            }
            (Position::Keys(mut keys), _) => {
                while self.rows.len() < PAGE_BYTES
                    && let Some(key) = keys.pop_first()
                {
                    let old = earlier.map(|earlier| earlier.get(&key)).transpose()?.flatten();
                    self.add(old.as_deref(), later.get(&key)?.as_deref());
                }
                return Ok((!keys.is_empty()).then_some(Position::Keys(keys)));
            }
        };
        Ok(next.map(Position::Address))
    }

    /// Adds what leads from one value of an entry to another.
    fn add(&mut self, old: Option<&[u8]>, new: Option<&[u8]>) {
        let split = |value: Option<_>| value.map_or(Some((0, &[][..])), split_value).filter(|(count, _)| *count >= 0);
        let Some(((removed, before), (added, after))) = split(old).zip(split(new)) else {
            self.is_damaged = true;
            return;
        };
        let paired = removed.min(added);
        if before != after {
            self.push(before, after, paired);
        }
        self.push(before, &[], removed - paired);
        self.push(&[], after, added - paired);
    }

    #[inline]
    fn push(&mut self, before: &[u8], after: &[u8], times: i64) {
        if times > 0 {
            let start = self.rows.len();
            let middle = start + before.len();
            self.rows.extend_from_slice(before);
            self.rows.extend_from_slice(after);
            self.changes.push_back(([start..middle, middle..self.rows.len()], times));
        }
    }
}
