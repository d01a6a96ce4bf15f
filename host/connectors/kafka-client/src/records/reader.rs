//! Reads the record batches of a fetch response.

use std::collections::BTreeSet;

use bytes::Bytes;
use millrace_formats::varint;

use super::{
    ATTRIBUTES_AT, COMPRESSION_MASK, CONTROL, COUNT_AT, CRC_AT, Compression, FIRST_TIMESTAMP_AT, HEADER_BYTES,
    LAST_OFFSET_AT, LEADER_EPOCH_AT, LENGTH_AT, LOG_APPEND_TIME, MAX_TIMESTAMP_AT, PRODUCER_ID_AT, TRANSACTIONAL,
    VERSION, VERSION_AT,
};
use crate::error::KafkaError;
use crate::position::known_epoch;

/// The type of a control record that ends an aborted transaction.
const ABORT: i16 = 0;

/// A record. It borrows the bytes that the broker sent, unless they were compressed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record<'a> {
    /// Position in the partition.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    pub key: Option<&'a [u8]>,
    /// `None` for a tombstone, which deletes its key from a compacted topic.
    pub value: Option<&'a [u8]>,
    pub headers: Headers<'a>,
}

/// The headers of a record: names and values, in order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Headers<'a> {
    count: usize,
    bytes: &'a [u8],
}

impl<'a> Iterator for Headers<'a> {
    type Item = (&'a [u8], Option<&'a [u8]>);

    fn next(&mut self) -> Option<Self::Item> {
        self.count = self.count.checked_sub(1)?;
        Some((field(&mut self.bytes)??, field(&mut self.bytes)?))
    }
}

/// An aborted transaction, as listed in a fetch response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Aborted {
    pub first_offset: i64,
    pub producer: i64,
}

/// Fetched records of a partition, read one by one.
#[derive(Debug, Clone)]
pub struct Fetched {
    /// The partition, for errors.
    name: String,
    /// The batches that are not opened yet. All are complete.
    batches: Bytes,
    /// The offset after the last batch.
    end: i64,
    /// The leader epochs of the batch that was opened last, and of the last batch.
    epoch: Option<i32>,
    last_epoch: Option<i32>,
    largest_batch_bytes: usize,
    /// The next offset to read; earlier records are skipped.
    next_offset: i64,
    /// Aborted transactions that begin at later offsets, in descending order.
    aborted: Vec<Aborted>,
    /// Producers whose records are being skipped.
    skipped: BTreeSet<i64>,
    current: Option<Batch>,
}

#[derive(Debug, Clone)]
struct Batch {
    origin: Origin,
    /// The offset after the batch's last record, even if compaction has removed that record.
    end: i64,
    /// Number of unread records.
    left: u32,
    records: Bytes,
    /// Position of the next record in `records`.
    at: usize,
}

/// The base offset and timestamp of a batch, to which its records are relative.
#[derive(Debug, Clone, Copy)]
struct Origin {
    offset: i64,
    timestamp: i64,
    /// The time at which the broker stored the batch, if it replaces the timestamps of the records.
    stored_at: Option<i64>,
}

fn be<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    bytes.get(at..).and_then(<[u8]>::first_chunk).copied().unwrap_or([0; N])
}

/// Returns the length of the batch that begins with these bytes.
fn batch_bytes(header: &[u8]) -> usize {
    u32::from_be_bytes(be(header, LENGTH_AT)) as usize + LENGTH_AT + 4
}

/// Returns the offset after a batch's last record, even if compaction has removed that record.
fn batch_end(batch: &[u8]) -> i64 {
    let last = i64::from(i32::from_be_bytes(be(batch, LAST_OFFSET_AT)));
    i64::from_be_bytes(be(batch, 0)).saturating_add(last + 1)
}

fn batch_epoch(batch: &[u8]) -> Option<i32> {
    known_epoch(i32::from_be_bytes(be(batch, LEADER_EPOCH_AT)))
}

fn unreadable(partition: &str, offset: i64, what: &str) -> KafkaError {
    KafkaError::Malformed(format!("the batch at offset {offset} of {partition} {what}"))
}

/// Takes a length-prefixed byte string off the front. The inner `None` is Kafka's null.
#[inline(always)]
fn field<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    let length = varint::take(bytes)?;
    let Ok(length) = usize::try_from(length) else { return Some(None) };
    let (field, rest) = bytes.split_at_checked(length)?;
    *bytes = rest;
    Some(Some(field))
}

impl Fetched {
    /// Takes the complete batches at the front of these bytes. The next fetch returns the rest again. Returns `None` if
    /// no batch has offsets from `next_offset` on.
    ///
    /// # Errors
    /// If the first batch is damaged, or in a format older than Kafka 0.11.
    pub(crate) fn new(
        name: String,
        mut batches: Bytes,
        next_offset: i64,
        mut aborted: Vec<Aborted>,
    ) -> Result<Option<Self>, KafkaError> {
        let mut rest = batches.as_ref();
        let (mut end, mut last_epoch, mut largest_batch_bytes) = (next_offset, None, 0);
        while let Some(&version) = rest.get(VERSION_AT) {
            let length = batch_bytes(rest);
            if version != VERSION || length < HEADER_BYTES {
                if end > next_offset {
                    break;
                }
                let what = match version {
                    VERSION => "is damaged: it is shorter than its header".to_owned(),
                    _ => format!("has format {version}, but only format {VERSION} (Kafka 0.11 and later) is supported"),
                };
                return Err(unreadable(&name, i64::from_be_bytes(be(rest, 0)), &what));
            }
            let Some((batch, after)) = rest.split_at_checked(length) else { break };
            end = end.max(batch_end(batch));
            last_epoch = batch_epoch(batch);
            largest_batch_bytes = largest_batch_bytes.max(length);
            rest = after;
        }
        let complete = batches.len() - rest.len();
        batches.truncate(complete);
        aborted.sort_unstable_by(|a, b| b.cmp(a));
        Ok((end > next_offset).then(|| Self {
            name,
            batches,
            end,
            epoch: None,
            last_epoch,
            largest_batch_bytes,
            next_offset,
            aborted,
            skipped: BTreeSet::new(),
            current: None,
        }))
    }

    /// Takes one whole batch, whatever has become of its transaction.
    ///
    /// # Errors
    /// If the bytes are no such batch.
    pub(crate) fn of_batch(batch: Bytes) -> Result<Self, KafkaError> {
        let name = "a partition that the sink writes";
        let first_offset = i64::from_be_bytes(be(&batch, 0));
        let fetched = Self::new(name.to_owned(), batch, first_offset, Vec::new())?;
        fetched.ok_or_else(|| unreadable(name, first_offset, "is incomplete"))
    }

    /// Returns the offset of the next record to read.
    pub fn next_offset(&self) -> i64 {
        self.next_offset
    }

    /// Returns the size of the batches that are not opened yet, in bytes.
    pub(crate) fn unread_bytes(&self) -> usize {
        self.batches.len()
    }

    /// Returns the leader epoch that belongs to [`Self::next_offset`], or `None` if nothing was read yet.
    pub fn epoch(&self) -> Option<i32> {
        self.epoch
    }

    /// Returns the leader epoch that [`Self::epoch`] will return when all records are read.
    pub fn last_epoch(&self) -> Option<i32> {
        self.last_epoch
    }

    /// Returns the offset after the last batch.
    pub(crate) fn end(&self) -> i64 {
        self.end
    }

    pub(crate) fn largest_batch_bytes(&self) -> usize {
        self.largest_batch_bytes
    }

    /// Returns the next record, or `None` at the end.
    ///
    /// # Errors
    /// If the bytes are damaged.
    #[inline]
    pub fn next_record(&mut self) -> Result<Option<Record<'_>>, KafkaError> {
        let Some((batch, next_offset)) = self.open_batch()? else { return Ok(None) };
        let record = batch.next_record()?;
        *next_offset = record.offset.wrapping_add(1);
        Ok(Some(record))
    }

    /// Returns the batch that holds the next record, and a reference to `next_offset`. Returns `None` at the end.
    #[inline]
    fn open_batch(&mut self) -> Result<Option<(&mut Batch, &mut i64)>, KafkaError> {
        while self.current.as_ref().is_none_or(|batch| batch.left == 0) {
            if let Some(read) = self.current.take() {
                self.next_offset = self.next_offset.max(read.end);
            }
            self.current = self.next_batch()?;
            if self.current.is_none() {
                return Ok(None);
            }
        }
        Ok(self.current.as_mut().map(|batch| (batch, &mut self.next_offset)))
    }

    /// Passes records to `take` until it refuses one. That record stays unread. Returns whether all records were read.
    ///
    /// Faster than [`Self::next_record`] for many records, since it looks up the batch's state only once per batch.
    ///
    /// # Errors
    /// As for [`Self::next_record`].
    #[inline(never)]
    pub fn read_while(&mut self, mut take: impl FnMut(Record<'_>) -> bool) -> Result<bool, KafkaError> {
        while let Some((batch, next_offset)) = self.open_batch()? {
            let origin = batch.origin;
            let mut rest = batch.records.get(batch.at..).unwrap_or_default();
            let mut left = batch.left;
            let mut next = *next_offset;
            let mut stopped = None;
            while left > 0 {
                let Some((record, length)) = origin.record(rest) else {
                    stopped = Some(Err(origin.damaged()));
                    break;
                };
                let offset = record.offset;
                if !take(record) {
                    stopped = Some(Ok(false));
                    break;
                }
                rest = rest.get(length..).unwrap_or_default();
                left -= 1;
                next = offset.wrapping_add(1);
            }
            batch.at = batch.records.len() - rest.len();
            batch.left = left;
            *next_offset = next;
            if let Some(stopped) = stopped {
                return stopped;
            }
        }
        Ok(true)
    }

    /// Opens the next batch that has records to read.
    fn next_batch(&mut self) -> Result<Option<Batch>, KafkaError> {
        while !self.batches.is_empty() {
            let batch = self.batches.split_to(batch_bytes(&self.batches));
            let opened = self.open(&batch)?;
            self.epoch = batch_epoch(&batch);
            if opened.is_some() {
                return Ok(opened);
            }
            self.next_offset = self.next_offset.max(batch_end(&batch));
        }
        Ok(None)
    }

    /// Opens a batch. Returns `None` if it has no records to read.
    fn open(&mut self, batch: &Bytes) -> Result<Option<Batch>, KafkaError> {
        let first_offset = i64::from_be_bytes(be(batch, 0));
        let damaged = |what: &str| unreadable(&self.name, first_offset, what);
        if crc32c::crc32c(&batch[ATTRIBUTES_AT..]) != u32::from_be_bytes(be(batch, CRC_AT)) {
            return Err(damaged("is damaged: its checksum is wrong"));
        }
        let attributes = i16::from_be_bytes(be(batch, ATTRIBUTES_AT));
        let end = batch_end(batch);
        let producer = i64::from_be_bytes(be(batch, PRODUCER_ID_AT));
        while let Some(aborted) = self.aborted.pop_if(|aborted| aborted.first_offset < end) {
            self.skipped.insert(aborted.producer);
        }
        let is_control = attributes & CONTROL != 0;
        let count = u32::from_be_bytes(be(batch, COUNT_AT));
        // Compaction keeps the last batch of a producer even if it removes all records. That may be a marker, which
        // still ends the producer's transaction.
        if count == 0 && is_control {
            self.skipped.remove(&producer);
        }
        if count == 0 || (!is_control && attributes & TRANSACTIONAL != 0 && self.skipped.contains(&producer)) {
            return Ok(None);
        }
        let compression = Compression::from_attributes(attributes)
            .ok_or_else(|| damaged(&format!("uses the unknown compression codec {}", attributes & COMPRESSION_MASK)))?;
        let mut records = batch.slice(HEADER_BYTES..);
        if compression != Compression::None {
            let text = compression.decompress(&records);
            records = Bytes::from(text.map_err(|error| damaged(&format!("cannot be decompressed: {error}")))?);
        }
        let max_timestamp = i64::from_be_bytes(be(batch, MAX_TIMESTAMP_AT));
        let origin = Origin {
            offset: first_offset,
            timestamp: i64::from_be_bytes(be(batch, FIRST_TIMESTAMP_AT)),
            stored_at: (attributes & LOG_APPEND_TIME != 0).then_some(max_timestamp),
        };
        let mut opened = Batch { origin, end, left: count, records, at: 0 };
        if is_control {
            if opened.is_abort()? {
                self.skipped.remove(&producer);
            }
            return Ok(None);
        }
        opened.skip_to(self.next_offset)?;
        Ok(Some(opened))
    }
}

impl Batch {
    #[inline]
    fn next_record(&mut self) -> Result<Record<'_>, KafkaError> {
        let rest = self.records.get(self.at..).unwrap_or_default();
        let Some((record, length)) = self.origin.record(rest) else {
            return Err(self.origin.damaged());
        };
        self.left -= 1;
        self.at += length;
        Ok(record)
    }

    /// Skips the records before an offset.
    fn skip_to(&mut self, offset: i64) -> Result<(), KafkaError> {
        while self.left > 0 {
            let at = self.at;
            let left = self.left;
            if self.next_record()?.offset >= offset {
                self.at = at;
                self.left = left;
                break;
            }
        }
        Ok(())
    }

    /// Returns whether a control batch marks an aborted transaction.
    fn is_abort(&mut self) -> Result<bool, KafkaError> {
        let key = self.next_record()?.key.unwrap_or_default();
        Ok(i16::from_be_bytes(be(key, 2)) == ABORT)
    }
}

impl Origin {
    #[cold]
    fn damaged(self) -> KafkaError {
        KafkaError::Malformed(format!("a record of the batch at offset {} is damaged", self.offset))
    }

    /// Parses the record at the front of these bytes, and returns it with its length. Inlined, so that the record stays
    /// in registers.
    #[inline(always)]
    fn record(self, bytes: &[u8]) -> Option<(Record<'_>, usize)> {
        let mut rest = bytes;
        let length = usize::try_from(varint::take(&mut rest)?).ok()?;
        let end = bytes.len() - rest.len() + length;
        // Skips the attributes, one byte that is unused so far.
        let mut rest = rest.get(1..length)?;
        let timestamp = self.timestamp.wrapping_add(varint::take(&mut rest)?);
        let offset = self.offset.wrapping_add(varint::take(&mut rest)?);
        let key = field(&mut rest)?;
        let value = field(&mut rest)?;
        let count = usize::try_from(varint::take(&mut rest)?).ok()?;
        let timestamp = self.stored_at.unwrap_or(timestamp);
        Some((Record { offset, timestamp, key, value, headers: Headers { count, bytes: rest } }, end))
    }
}
