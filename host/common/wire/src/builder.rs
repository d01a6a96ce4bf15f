//! Writes batches.

use bytes::Bytes;

use millrace_types::BATCH_BYTES;

use crate::batch::BatchView;
use crate::flags::{BatchFlags, HEADER_BYTES, MAGIC};

/// Maximum memory that a builder reserves for its next batch: twice the target size of a batch.
const RESERVE_BYTES_MAX: usize = 2 * BATCH_BYTES as usize;

/// Maximum length of a row that is copied as a block of fixed size, in bytes.
const SHORT_ROW_BYTES: usize = 48;

/// Writes batches with the same flags, one after the other.
///
/// An empty builder holds no memory, so that a task can afford one for each of its channels. With the next row it
/// reserves about as much as the last batch needed.
#[derive(Debug)]
pub struct BatchBuilder {
    flags: BatchFlags,
    /// Space for the header, followed by the rows. Not allocated until the first row arrives.
    buffer: Vec<u8>,
    ends: Vec<u32>,
    reserve_bytes: usize,
    reserve_rows: usize,
}

impl BatchBuilder {
    /// Returns a builder for batches with these flags.
    pub fn new(flags: BatchFlags) -> Self {
        Self { flags, buffer: Vec::new(), ends: Vec::new(), reserve_bytes: 0, reserve_rows: 0 }
    }

    /// Returns a builder that expects this many bytes of rows in its first batch.
    pub fn with_capacity(flags: BatchFlags, bytes: usize) -> Self {
        Self { reserve_bytes: bytes.min(RESERVE_BYTES_MAX), ..Self::new(flags) }
    }

    /// Returns the flags, which say whether rows have timestamps and keys.
    pub fn flags(&self) -> BatchFlags {
        self.flags
    }

    /// Returns the number of rows so far.
    pub fn rows(&self) -> usize {
        self.ends.len()
    }

    /// Returns whether there are no rows so far.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Returns the length of the batch that [`Self::finish`] would return now, in bytes.
    #[inline]
    pub fn byte_len(&self) -> usize {
        self.buffer.len().max(HEADER_BYTES) + 4 * self.ends.len()
    }

    /// Appends a row.
    ///
    /// # Panics
    /// If the row's timestamp and key do not match the builder's flags, or if the batch grows beyond 4 GiB: callers
    /// finish a batch long before.
    #[inline(always)]
    pub fn push(&mut self, timestamp: Option<i64>, key: Option<&[u8]>, payload: &[u8]) {
        self.begin_row(timestamp, key, payload.len());
        self.write(payload);
        self.end_row();
    }

    /// Appends a row whose payload is a tag byte and further bytes, as the functions for state and timers expect.
    pub(crate) fn push_tagged(&mut self, timestamp: Option<i64>, key: Option<&[u8]>, tag: u8, rest: &[u8]) {
        self.begin_row(timestamp, key, 1 + rest.len());
        self.write(&[tag]);
        self.write(rest);
        self.end_row();
    }

    /// Appends a complete encoded row of a batch with the same flags: [`crate::Row::bytes`].
    ///
    /// # Panics
    /// If the batch grows beyond 4 GiB.
    pub fn push_encoded(&mut self, row: &[u8]) {
        debug_assert!(row.len() >= self.flags.row_bytes_min() as usize, "a row of another builder's flags");
        self.make_room(row.len());
        self.write(row);
        self.end_row();
    }

    /// Appends the row in the first `len` bytes of `rows`. `rows` must be [`crate::Rows::encoded`] of a batch with the
    /// same flags. A short row is copied as a fixed-size block and then truncated, which is faster than an exact copy.
    ///
    /// # Panics
    /// If the batch grows beyond 4 GiB.
    #[inline]
    pub fn push_front(&mut self, rows: &[u8], len: usize) {
        let end = self.buffer.len() + len;
        match rows.first_chunk::<SHORT_ROW_BYTES>() {
            Some(front) if len <= SHORT_ROW_BYTES && self.room() >= SHORT_ROW_BYTES => {
                self.write(front);
                self.buffer.truncate(end);
                self.end_row();
            }
            _ => self.push_encoded(rows.get(..len).unwrap_or(rows)),
        }
    }

    /// Appends all rows of a batch with one copy.
    ///
    /// # Panics
    /// If the batch's flags differ from the builder's (compare [`Self::flags`] first if a guest chose them), or if the
    /// result grows beyond 4 GiB.
    pub fn append(&mut self, batch: &BatchView) {
        assert_eq!(batch.flags(), self.flags, "a batch can only be appended to one of the same flags");
        if batch.is_empty() {
            return;
        }
        self.make_room(batch.row_bytes().len());
        let moved = (self.buffer.len() - HEADER_BYTES) as u32;
        self.write(batch.row_bytes());
        self.ends.extend(batch.row_ends().map(|end| end.wrapping_add(moved)));
    }

    /// Returns the batch and empties the builder. An empty builder returns a valid batch with no rows.
    pub fn finish(&mut self) -> Bytes {
        self.finish_view().into_bytes()
    }

    /// Returns the batch as a view, and empties the builder.
    pub fn finish_view(&mut self) -> BatchView {
        let rows = self.ends.len();
        let mut buffer = std::mem::take(&mut self.buffer);
        let ends = std::mem::take(&mut self.ends);
        let index = buffer.len().max(HEADER_BYTES);
        buffer.resize(index, 0);
        buffer.reserve_exact(4 * rows);
        buffer.extend(ends.iter().flat_map(|end| end.to_le_bytes()));

        let words =
            [MAGIC, self.flags.to_bits().to_le_bytes(), (rows as u32).to_le_bytes(), (index as u32).to_le_bytes()];
        for (slot, word) in buffer.as_chunks_mut::<4>().0.iter_mut().zip(words) {
            *slot = word;
        }
        self.reserve_bytes = (buffer.len() + buffer.len() / 16).min(RESERVE_BYTES_MAX);
        self.reserve_rows = rows.min(RESERVE_BYTES_MAX / 4);
        BatchView::trusted(Bytes::from(buffer), self.flags, index)
    }

    #[inline(always)]
    fn begin_row(&mut self, timestamp: Option<i64>, key: Option<&[u8]>, payload_len: usize) {
        let found = BatchFlags { timestamped: timestamp.is_some(), keyed: key.is_some() };
        assert!(found == self.flags, "a row must have what its batch's flags say");
        let key_len = key.map_or(0, <[u8]>::len);
        self.make_room(found.row_bytes_min() as usize + key_len + payload_len);
        if let Some(timestamp) = timestamp {
            self.write(&timestamp.to_le_bytes());
        }
        if let Some(key) = key {
            self.write(&(key_len as u32).to_le_bytes());
            self.write(key);
        }
    }

    #[inline(always)]
    fn write(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    #[inline(always)]
    fn room(&self) -> usize {
        self.buffer.capacity() - self.buffer.len()
    }

    #[inline(always)]
    fn make_room(&mut self, len: usize) {
        // Even a first row without bytes needs the header.
        if self.room() <= len {
            self.grow(len);
        }
    }

    /// Reserves space for a row, and for as many more as the last batch had.
    #[cold]
    fn grow(&mut self, len: usize) {
        let end = self.buffer.len().max(HEADER_BYTES);
        let most = u32::MAX as usize;
        assert!(end + len <= most, "a batch grew beyond 4 GiB");
        let capacity = self.reserve_bytes.max(2 * end).clamp(end + len, most);
        self.buffer.reserve_exact(capacity - self.buffer.len());
        self.buffer.resize(end, 0);
        self.ends.reserve(self.reserve_rows.saturating_sub(self.ends.len()));
    }

    #[inline(always)]
    fn end_row(&mut self) {
        // `grow` limits the length of the buffer.
        self.ends.push(self.buffer.len() as u32);
    }
}
