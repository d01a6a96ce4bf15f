//! Reads the record batches of a fetch response.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{
    ATTRIBUTES_AT, COMPRESSION_MASK, CONTROL, COUNT_AT, CRC_AT, Compression, FIRST_TIMESTAMP_AT, HEADER_BYTES,
    LAST_OFFSET_AT, LENGTH_AT, LOG_APPEND_TIME, MAX_TIMESTAMP_AT, PRODUCER_ID_AT, TRANSACTIONAL, VERSION, VERSION_AT,
};
use crate::error::KafkaError;
use crate::varint;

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
    batches: Bytes,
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
    pub(crate) fn new(batches: Bytes, next_offset: i64, mut aborted: Vec<Aborted>) -> Self {
        aborted.sort_unstable_by(|a, b| b.cmp(a));
        Self { batches, next_offset, aborted, skipped: BTreeSet::new(), current: None }
    }

    /// Returns the offset of the next record to read.
    pub fn next_offset(&self) -> i64 {
        self.next_offset
    }

    /// Returns the size of the batches that are not opened yet, in bytes.
    pub(crate) fn unread_bytes(&self) -> usize {
        self.batches.len()
    }

    /// Returns the offset after the last complete batch, or `None` if there is none.
    pub(crate) fn end(&self) -> Option<i64> {
        let mut rest = self.batches.as_ref();
        let mut end = None;
        while rest.len() >= HEADER_BYTES {
            let length = u32::from_be_bytes(be(rest, LENGTH_AT)) as usize + LENGTH_AT + 4;
            let Some((batch, after)) = rest.split_at_checked(length) else { break };
            let last = i64::from(i32::from_be_bytes(be(batch, LAST_OFFSET_AT)));
            end = Some(i64::from_be_bytes(be(batch, 0)) + last + 1);
            rest = after;
        }
        end
    }

    /// Returns the next record, or `None` at the end.
    ///
    /// # Errors
    /// If the bytes are damaged, or in a format older than Kafka 0.11.
    #[inline]
    pub fn next_record(&mut self) -> Result<Option<Record<'_>>, KafkaError> {
        let Some((batch, next_offset)) = self.open_batch()? else { return Ok(None) };
        let record = batch.next_record()?;
        *next_offset = record.offset + 1;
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
                next = offset + 1;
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

    /// Opens the next batch that has records to read. Ignores a truncated last batch, which the next fetch returns
    /// again.
    fn next_batch(&mut self) -> Result<Option<Batch>, KafkaError> {
        while let Some(header) = self.batches.get(..HEADER_BYTES) {
            let length = u32::from_be_bytes(be(header, LENGTH_AT)) as usize + LENGTH_AT + 4;
            if header[VERSION_AT] != VERSION {
                let version = header[VERSION_AT];
                return Err(KafkaError::Malformed(format!("records of format {version}, older than Kafka 0.11")));
            }
            if length < HEADER_BYTES || length > self.batches.len() {
                break;
            }
            let batch = self.batches.split_to(length);
            if let Some(batch) = self.open(&batch)? {
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    /// Opens a batch. Returns `None` if it has no records to read, or they were read before.
    fn open(&mut self, batch: &Bytes) -> Result<Option<Batch>, KafkaError> {
        let first_offset = i64::from_be_bytes(be(batch, 0));
        let damaged = |what: &str| KafkaError::Malformed(format!("the batch at offset {first_offset} {what}"));
        if crc32c::crc32c(&batch[ATTRIBUTES_AT..]) != u32::from_be_bytes(be(batch, CRC_AT)) {
            return Err(damaged("is damaged: its checksum is wrong"));
        }
        let attributes = i16::from_be_bytes(be(batch, ATTRIBUTES_AT));
        let end = first_offset + i64::from(i32::from_be_bytes(be(batch, LAST_OFFSET_AT))) + 1;
        if end <= self.next_offset {
            return Ok(None);
        }
        let producer = i64::from_be_bytes(be(batch, PRODUCER_ID_AT));
        while let Some(aborted) = self.aborted.pop_if(|aborted| aborted.first_offset < end) {
            self.skipped.insert(aborted.producer);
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
        let mut opened = Batch { origin, end, left: u32::from_be_bytes(be(batch, COUNT_AT)), records, at: 0 };
        let is_control = attributes & CONTROL != 0;
        if is_control {
            if opened.is_abort()? {
                self.skipped.remove(&producer);
            }
            self.next_offset = end;
            return Ok(None);
        }
        if attributes & TRANSACTIONAL != 0 && self.skipped.contains(&producer) {
            self.next_offset = end;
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchWriter, Stamp};

    fn batch(first_offset: i64, producer: i64, values: &[&str], compression: Compression) -> Vec<u8> {
        let mut writer = BatchWriter::new(compression, Vec::new());
        for (at, value) in values.iter().enumerate() {
            let headers = [(&b"h"[..], Some(&b"1"[..])), (b"none", None)];
            writer.append(1_000 + at as i64, Some(b"key"), Some(value.as_bytes()), headers.into_iter());
        }
        let stamp = Stamp { producer, epoch: 0, sequence: 0, is_transactional: producer >= 0 };
        let mut bytes = writer.finish(&stamp).unwrap().to_vec();
        bytes[..8].copy_from_slice(&first_offset.to_be_bytes());
        bytes
    }

    /// Returns the control batch that a broker writes at the end of a transaction.
    fn marker(offset: i64, producer: i64, kind: i16) -> Vec<u8> {
        let mut writer = BatchWriter::new(Compression::None, Vec::new());
        let key = [&[0, 0][..], &kind.to_be_bytes()].concat();
        writer.append(0, Some(&key), Some(b"\0\0\0\0\0\0"), std::iter::empty());
        let mut bytes =
            writer.finish(&Stamp { producer, epoch: 0, sequence: 0, is_transactional: true }).unwrap().to_vec();
        bytes[..8].copy_from_slice(&offset.to_be_bytes());
        bytes[ATTRIBUTES_AT + 1] |= CONTROL as u8;
        let crc = crc32c::crc32c(&bytes[ATTRIBUTES_AT..]);
        bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
        bytes
    }

    /// Reads all records, alternating between single reads and several at once.
    fn read(fetched: &mut Fetched) -> Vec<(i64, String)> {
        let mut found = Vec::new();
        let mut add = |record: &Record<'_>| {
            found.push((record.offset, String::from_utf8(record.value.unwrap().to_vec()).unwrap()));
        };
        while let Some(record) = fetched.next_record().unwrap() {
            add(&record);
            let mut room = 2;
            let take = |record: Record<'_>| {
                room -= 1;
                if room >= 0 {
                    add(&record);
                }
                room >= 0
            };
            if fetched.read_while(take).unwrap() {
                break;
            }
        }
        found
    }

    #[test]
    fn records_come_back_with_all_that_they_have() {
        for compression in [Compression::None, Compression::Lz4] {
            let bytes = batch(100, -1, &["a", "", "c"], compression);
            let mut fetched = Fetched::new(Bytes::from(bytes), 101, Vec::new());
            assert!(!fetched.read_while(|_| false).unwrap(), "one that is refused comes again");
            let record = fetched.next_record().unwrap().unwrap();
            assert_eq!((record.offset, record.timestamp), (101, 1_001), "the first one was read before");
            assert_eq!((record.key, record.value), (Some(&b"key"[..]), Some(&b""[..])));
            let headers: Vec<_> = record.headers.collect();
            assert_eq!(headers, [(&b"h"[..], Some(&b"1"[..])), (b"none", None)]);
            assert_eq!(read(&mut fetched), [(102, "c".to_owned())]);
            assert_eq!(fetched.next_offset(), 103);
        }
    }

    #[test]
    fn records_of_aborted_transactions_are_skipped_until_their_end() {
        let none = Compression::None;
        let log = [
            batch(0, 7, &["gone"], none),
            batch(1, 8, &["kept"], none),
            marker(2, 7, ABORT),
            batch(3, 7, &["kept, too"], none),
            marker(4, 8, 1),
            marker(5, 7, 1),
        ];
        let aborted = vec![Aborted { first_offset: 0, producer: 7 }];
        let mut fetched = Fetched::new(Bytes::from(log.concat()), 0, aborted);
        assert_eq!(read(&mut fetched), [(1, "kept".to_owned()), (3, "kept, too".to_owned())]);
        assert_eq!(fetched.next_offset(), 6, "after the last marker");
    }

    #[test]
    fn damage_is_an_error_and_a_part_of_a_batch_is_none() {
        let bytes = batch(0, -1, &["a", "b"], Compression::None);
        let mut cut = Fetched::new(Bytes::from(bytes[..bytes.len() - 1].to_vec()), 0, Vec::new());
        assert_eq!(read(&mut cut), []);
        let mut damaged = bytes;
        *damaged.last_mut().unwrap() ^= 1;
        let error = Fetched::new(Bytes::from(damaged), 0, Vec::new()).next_record().unwrap_err();
        assert!(error.to_string().contains("checksum"), "{error}");
    }
}
