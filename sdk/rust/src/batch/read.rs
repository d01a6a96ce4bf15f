//! Reads batches. A batch is checked once, in advance; after that, rows are slices.

use std::fmt;
use std::ops::Range;

use super::{HEADER_BYTES, KEYED, MAGIC, NO_TIMESTAMP, TIMESTAMPED};
use crate::data::{Data, DecodeError, Reader};

/// The reason why bytes are not a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BatchError {
    /// Shorter than a header.
    Truncated {
        /// The number of bytes.
        bytes: usize,
    },
    /// The first four bytes are not `MRB1`.
    Magic,
    /// An unknown flag is set.
    Flags(u32),
    /// The header's offset of the row index does not fit the length and the number of rows.
    Index {
        /// The offset of the index.
        offset: u32,
        /// The number of rows.
        rows: u32,
        /// The length of the batch.
        bytes: usize,
    },
    /// A row ends before its start, or past the end of the row data.
    RowEnd {
        /// The row, from 0.
        row: u32,
    },
    /// The last row does not end where the row index begins.
    Gap,
    /// A row is too short for its timestamp, or for its key.
    ShortRow {
        /// The row, from 0.
        row: u32,
    },
}

impl fmt::Display for BatchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("malformed batch: ")?;
        match self {
            Self::Truncated { bytes } => write!(f, "the batch has {bytes} bytes, but its header needs 16"),
            Self::Magic => f.write_str("it does not begin with MRB1"),
            Self::Flags(flags) => write!(f, "unknown flags {flags:#x}"),
            Self::Index { offset, rows, bytes } => {
                write!(f, "an index of {rows} rows at offset {offset} does not end a batch of {bytes} bytes")
            }
            Self::RowEnd { row } => write!(f, "the end of row {row} is out of order or out of bounds"),
            Self::Gap => f.write_str("the last row does not end at the row index"),
            Self::ShortRow { row } => write!(f, "row {row} is too short for its timestamp or key"),
        }
    }
}

impl std::error::Error for BatchError {}

/// A row of a batch.
#[derive(Debug, Clone, Copy)]
pub struct Row<'a> {
    /// Milliseconds since 1970, or [`NO_TIMESTAMP`].
    pub timestamp: i64,
    /// The key's bytes; empty if the batch has no keys.
    pub key: &'a [u8],
    /// The record, in the format of the edge.
    pub payload: &'a [u8],
    /// Key and payload, and all rows after them.
    whole: &'a [u8],
}

impl<'a> Row<'a> {
    /// Returns the payload and all that follows it in the batch, for readers that load more than a byte at a time.
    #[inline(always)]
    pub fn payload_onwards(&self) -> &'a [u8] {
        self.whole.get(self.key.len()..).unwrap_or_default()
    }

    /// Decodes the key.
    #[inline(always)]
    pub(crate) fn decode_key<T: Data>(&self) -> Result<T, DecodeError> {
        Self::decode(self.whole, self.key.len())
    }

    /// Decodes the payload.
    #[inline(always)]
    pub(crate) fn decode_payload<T: Data>(&self) -> Result<T, DecodeError> {
        Self::decode(self.whole.get(self.key.len()..).unwrap_or_default(), self.payload.len())
    }

    #[inline(always)]
    fn decode<T: Data>(whole: &'a [u8], count: usize) -> Result<T, DecodeError> {
        let mut input = Reader::within(whole, count);
        let value = T::decode(&mut input)?;
        input.end()?;
        Ok(value)
    }
}

/// A checked batch.
#[derive(Debug, Clone, Copy)]
pub struct BatchReader<'a> {
    bytes: &'a [u8],
    index: &'a [u8],
    flags: u32,
}

fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    match bytes.get(offset..).and_then(<[u8]>::first_chunk) {
        Some(chunk) => u32::from_le_bytes(*chunk),
        // Unreachable, because callers check the bounds. `u32::MAX` is never a valid row end.
        None => u32::MAX,
    }
}

/// The position of a row in a batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Place {
    row: usize,
    offset: usize,
}

impl Place {
    /// The position of the first row.
    pub const FIRST: Self = Self { row: 0, offset: HEADER_BYTES };
}

impl<'a> BatchReader<'a> {
    /// Checks a batch.
    pub fn new(bytes: &'a [u8]) -> Result<Self, BatchError> {
        let batch = Self::checked(bytes)?;
        batch.check_rows(bytes.len() - batch.index.len())?;
        Ok(batch)
    }

    /// Reads a batch whose rows the host has already checked. Reading a malformed row panics.
    pub(crate) fn checked(bytes: &'a [u8]) -> Result<Self, BatchError> {
        if bytes.len() < HEADER_BYTES {
            return Err(BatchError::Truncated { bytes: bytes.len() });
        }
        if bytes[..4] != MAGIC {
            return Err(BatchError::Magic);
        }
        let flags = u32_at(bytes, 4);
        if flags & !(TIMESTAMPED | KEYED) != 0 {
            return Err(BatchError::Flags(flags));
        }
        let rows = u32_at(bytes, 8);
        let offset = u32_at(bytes, 12);
        let ends_batch = u64::from(offset) + 4 * u64::from(rows) == bytes.len() as u64;
        if !ends_batch || (offset as usize) < HEADER_BYTES {
            return Err(BatchError::Index { offset, rows, bytes: bytes.len() });
        }
        Ok(Self { bytes, index: &bytes[offset as usize..], flags })
    }

    fn check_rows(&self, offset: usize) -> Result<(), BatchError> {
        let timestamp_bytes = if self.is_timestamped() { 8 } else { 0 };
        let mut start = HEADER_BYTES;
        for (row, end) in self.index.as_chunks::<4>().0.iter().enumerate() {
            let end = u32::from_le_bytes(*end) as usize;
            let row = row as u32;
            if end < start || end > offset {
                return Err(BatchError::RowEnd { row });
            }
            let mut needed = timestamp_bytes;
            if self.is_keyed() {
                needed += 4;
                if end - start >= needed {
                    needed = needed.saturating_add(u32_at(self.bytes, start + timestamp_bytes) as usize);
                }
            }
            if end - start < needed {
                return Err(BatchError::ShortRow { row });
            }
            start = end;
        }
        if start == offset { Ok(()) } else { Err(BatchError::Gap) }
    }

    /// Returns the number of rows.
    pub fn len(&self) -> usize {
        self.index.len() / 4
    }

    /// Returns whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// Returns whether rows carry timestamps.
    pub fn is_timestamped(&self) -> bool {
        self.flags & TIMESTAMPED != 0
    }

    /// Returns whether rows carry keys.
    pub fn is_keyed(&self) -> bool {
        self.flags & KEYED != 0
    }

    /// Returns the timestamp of a row, or [`NO_TIMESTAMP`].
    #[inline(always)]
    pub(crate) fn timestamp(&self, row: usize) -> i64 {
        if !self.is_timestamped() {
            return NO_TIMESTAMP;
        }
        let bytes = self.bytes.get(self.start(row)..).and_then(<[u8]>::first_chunk);
        bytes.map_or(NO_TIMESTAMP, |bytes| i64::from_le_bytes(*bytes))
    }

    /// Returns the offset of a row.
    #[inline(always)]
    fn start(&self, row: usize) -> usize {
        row.checked_sub(1).map_or(HEADER_BYTES, |before| u32_at(self.index, 4 * before) as usize)
    }

    /// Returns a row.
    ///
    /// # Panics
    /// Panics if the row does not exist.
    #[inline(always)]
    pub(crate) fn row(&self, row: usize) -> Row<'a> {
        let place = Place { row, offset: self.start(row) };
        self.rows_from(place).next().expect("the row is there")
    }

    /// Returns the rows, in order.
    pub fn rows(&self) -> Rows<'a> {
        self.rows_from(Place::FIRST)
    }

    /// Returns the rows after a row.
    pub(crate) fn rows_after(&self, row: usize) -> Rows<'a> {
        self.rows_from(Place { row: row + 1, offset: self.start(row + 1) })
    }

    /// Returns the rows from a position on.
    pub(crate) fn rows_from(&self, place: Place) -> Rows<'a> {
        let ends = self.index.as_chunks::<4>().0.get(place.row..).unwrap_or_default();
        Rows { batch: *self, ends: ends.iter(), start: place.offset }
    }
}

/// The rows of a batch, in order.
#[derive(Debug, Clone)]
pub struct Rows<'a> {
    batch: BatchReader<'a>,
    ends: std::slice::Iter<'a, [u8; 4]>,
    start: usize,
}

impl<'a> Rows<'a> {
    /// Skips `count` rows of a keyed batch. Returns each key's length, and the rest of the batch starting at that key.
    ///
    /// # Panics
    /// Panics if there are fewer rows.
    #[inline(always)]
    pub(crate) fn take_keys(&mut self, count: usize) -> impl Iterator<Item = (usize, &'a [u8])> + use<'a> {
        let (ends, later) = self.ends.as_slice().split_at(count);
        let bytes = &self.batch.bytes[if self.batch.is_timestamped() { 8 } else { 0 }..];
        let mut start = self.start;
        self.start = ends.last().map_or(start, |end| u32::from_le_bytes(*end) as usize);
        self.ends = later.iter();
        ends.iter().map(move |end| {
            let (length, onwards) = bytes[start..].split_at(4);
            start = u32::from_le_bytes(*end) as usize;
            (u32_at(length, 0) as usize, onwards)
        })
    }

    /// Skips up to `count` rows. Returns their timestamps, if they have any, and their payloads.
    #[inline(always)]
    pub(crate) fn take_payloads(
        &mut self,
        count: usize,
    ) -> (Option<impl Iterator<Item = i64> + use<'a>>, impl Iterator<Item = &'a [u8]> + use<'a>) {
        let (ends, later) = self.ends.as_slice().split_at(count.min(self.len()));
        let first = self.start;
        self.start = ends.last().map_or(first, |end| u32::from_le_bytes(*end) as usize);
        self.ends = later.iter();
        let ranges = move || {
            let mut start = first;
            ends.iter().map(move |end| {
                let end = u32::from_le_bytes(*end) as usize;
                std::mem::replace(&mut start, end)..end
            })
        };
        let bytes = self.batch.bytes;
        let is_timed = self.batch.is_timestamped();
        let time =
            |row: Range<usize>| bytes[row.start..].first_chunk().map_or(NO_TIMESTAMP, |at| i64::from_le_bytes(*at));
        let skipped = if is_timed { 8 } else { 0 };
        let is_keyed = self.batch.is_keyed();
        let payload = move |row: Range<usize>| {
            let rest = &bytes[row.start + skipped..row.end];
            if is_keyed { &rest[4 + u32_at(rest, 0) as usize..] } else { rest }
        };
        (is_timed.then(|| ranges().map(time)), ranges().map(payload))
    }

    /// Returns the row that is `rows` rows ahead.
    ///
    /// # Panics
    /// Panics if the row does not exist.
    #[inline]
    pub(crate) fn ahead(&self, rows: usize) -> Row<'a> {
        self.batch.row(self.place().row + rows)
    }

    /// Returns the position of the next row.
    pub(crate) fn place(&self) -> Place {
        Place { row: self.batch.len() - self.ends.len(), offset: self.start }
    }
}

impl<'a> Iterator for Rows<'a> {
    type Item = Row<'a>;

    #[inline]
    fn next(&mut self) -> Option<Row<'a>> {
        let end = u32::from_le_bytes(*self.ends.next()?) as usize;
        let mut rest = &self.batch.bytes[self.start..end];
        let mut start = self.start;
        self.start = end;
        let mut timestamp = NO_TIMESTAMP;
        if self.batch.is_timestamped() {
            let (bytes, after) = rest.split_first_chunk()?;
            timestamp = i64::from_le_bytes(*bytes);
            rest = after;
            start += 8;
        }
        let mut key: &[u8] = &[];
        if self.batch.is_keyed() {
            let (length, after) = rest.split_first_chunk()?;
            (key, rest) = after.split_at_checked(u32::from_le_bytes(*length) as usize)?;
            start += 4;
        }
        Some(Row { timestamp, key, payload: rest, whole: self.batch.bytes.get(start..)? })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.ends.size_hint()
    }
}

impl ExactSizeIterator for Rows<'_> {}
