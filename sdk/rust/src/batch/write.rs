//! Writes batches in place, into a reusable buffer.

use std::mem::MaybeUninit;

use super::copy::{Room, append, append_counted};
use super::{HEADER_BYTES, KEYED, MAGIC, TIMESTAMPED};

/// Maximum capacity that a buffer retains between batches, in bytes.
const KEPT_BYTES_MAX: usize = 1 << 20;

/// A batch being written.
///
/// To write a row, call [`begin_row`](Self::begin_row), write the key (if any) and the payload, and call
/// [`end_row`](Self::end_row).
#[derive(Debug)]
pub struct BatchWriter {
    /// Header and rows; between `finish` and `clear`, the index too.
    bytes: Vec<u8>,
    ends: Vec<[u8; 4]>,
    flags: u32,
}

impl BatchWriter {
    /// Creates an empty batch.
    pub fn new(is_timestamped: bool, is_keyed: bool) -> Self {
        let mut writer = Self { bytes: Vec::new(), ends: Vec::new(), flags: 0 };
        writer.reset(is_timestamped, is_keyed);
        writer
    }

    /// Empties the batch, for rows with or without timestamps and keys.
    pub fn reset(&mut self, is_timestamped: bool, is_keyed: bool) {
        self.flags = if is_timestamped { TIMESTAMPED } else { 0 } | if is_keyed { KEYED } else { 0 };
        self.clear();
    }

    /// Empties the batch.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
        if self.bytes.capacity() > KEPT_BYTES_MAX {
            self.bytes.shrink_to(KEPT_BYTES_MAX);
        }
        self.bytes.extend_from_slice(&MAGIC);
        self.bytes.extend_from_slice(&[0; HEADER_BYTES - 4]);
    }

    /// Returns the number of rows.
    #[inline]
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Returns whether there are no rows.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Returns the size of the batch if it ended here.
    #[inline]
    pub fn size_bytes(&self) -> usize {
        self.bytes.len() + 4 * self.ends.len()
    }

    /// Returns whether rows carry timestamps.
    #[inline]
    pub fn is_timestamped(&self) -> bool {
        self.flags & TIMESTAMPED != 0
    }

    /// Begins a row; `timestamp` is ignored in batches without timestamps. Returns the row's offset.
    #[inline]
    pub fn begin_row(&mut self, timestamp: i64) -> usize {
        if self.is_timestamped() { self.begin_timed_row(timestamp) } else { self.begin_plain_row() }
    }

    /// Begins a row of a batch that has timestamps.
    #[inline]
    pub(crate) fn begin_timed_row(&mut self, timestamp: i64) -> usize {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&timestamp.to_le_bytes());
        start
    }

    /// Begins a row of a batch that has no timestamps.
    #[inline]
    pub(crate) fn begin_plain_row(&mut self) -> usize {
        self.bytes.len()
    }

    /// Writes the row's key, which comes first in a row of a keyed batch.
    #[inline(always)]
    pub fn key(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        append_counted(&mut self.bytes, write);
    }

    /// Returns the buffer, to append the row's payload.
    #[inline]
    pub fn payload(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    /// Ends the current row.
    #[inline]
    pub fn end_row(&mut self) {
        self.ends.push((self.bytes.len() as u32).to_le_bytes());
    }

    /// Writes a row of at most `room` bytes for each record. Stops at the first record that `write` rejects as not
    /// short. Returns the number of rows written.
    #[inline(always)]
    pub(crate) fn short_rows<V>(
        &mut self,
        records: impl ExactSizeIterator<Item = V>,
        room: usize,
        write: impl Fn(V, &mut Room<'_>) -> bool,
    ) -> usize {
        let count = records.len();
        self.bytes.reserve(count.saturating_mul(room));
        self.ends.reserve(count);
        let mut end = self.bytes.len();
        let bytes = self.bytes.as_mut_ptr().cast::<MaybeUninit<u8>>();
        let mut rows = 0;
        for (place, record) in self.ends.spare_capacity_mut()[..count].iter_mut().zip(records) {
            #[expect(unsafe_code, reason = "a slice of the remaining room would take two more registers")]
            // SAFETY: `room` bytes are reserved for each of the `count` rows, and no earlier row has used more.
            let mut front = Room::new(unsafe { std::slice::from_raw_parts_mut(bytes.add(end), room) });
            if !write(record, &mut front) {
                break;
            }
            end += front.used();
            place.write((end as u32).to_le_bytes());
            rows += 1;
        }
        #[expect(unsafe_code, reason = "as in `append`: one capacity check covers all rows")]
        // SAFETY: the bytes that `Room` counts as used are initialized, and so is each row's end offset.
        unsafe {
            self.bytes.set_len(end);
            self.ends.set_len(self.ends.len() + rows);
        }
        rows
    }

    /// Removes and returns the last row, which began at this offset.
    pub fn cut_row(&mut self, start: usize) -> Vec<u8> {
        self.ends.pop();
        self.bytes.split_off(start)
    }

    /// Appends a row that was cut from a batch with the same flags.
    pub fn paste_row(&mut self, row: &[u8]) {
        self.bytes.extend_from_slice(row);
        self.end_row();
    }

    /// Appends a whole row.
    #[inline]
    pub fn row(&mut self, timestamp: i64, key: &[u8], payload: &[u8]) {
        self.begin_row(timestamp);
        if self.flags & KEYED != 0 {
            self.key(|out| append(out, key));
        }
        append(&mut self.bytes, payload);
        self.end_row();
    }

    /// Returns the finished batch. Call `clear` or `reset` afterwards.
    pub fn finish(&mut self) -> &[u8] {
        let offset = self.bytes.len() as u32;
        self.bytes[4..8].copy_from_slice(&self.flags.to_le_bytes());
        self.bytes[8..12].copy_from_slice(&(self.ends.len() as u32).to_le_bytes());
        self.bytes[12..16].copy_from_slice(&offset.to_le_bytes());
        self.bytes.extend_from_slice(self.ends.as_flattened());
        &self.bytes
    }
}
