//! Writes record batches.

use std::io;

use bytes::Bytes;
use millrace_formats::varint::{self, Short};

use super::{
    ATTRIBUTES_AT, COUNT_AT, CRC_AT, Compression, FIRST_TIMESTAMP_AT, HEADER_BYTES, LAST_OFFSET_AT, LENGTH_AT,
    MAX_TIMESTAMP_AT, PRODUCER_EPOCH_AT, PRODUCER_ID_AT, SEQUENCE_AT, TRANSACTIONAL, VERSION, VERSION_AT,
};

/// Identifies a batch, so that a broker recognizes it when it is sent twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub producer: i64,
    pub epoch: i16,
    /// Number of records that the producer has sent to the partition before.
    pub sequence: i32,
    pub is_transactional: bool,
}

/// A batch under construction.
#[derive(Debug)]
pub(crate) struct BatchWriter {
    compression: Compression,
    /// The header, which is filled in at the end, and the records.
    bytes: Vec<u8>,
    count: i32,
    first_timestamp: i64,
    max_timestamp: i64,
    /// Positions of the records whose timestamps must not be replaced.
    pinned: Vec<i32>,
}

impl BatchWriter {
    /// Creates an empty batch that reuses the memory of `spare`.
    pub(crate) fn new(compression: Compression, mut spare: Vec<u8>) -> Self {
        spare.clear();
        Self { compression, bytes: spare, count: 0, first_timestamp: 0, max_timestamp: 0, pinned: Vec::new() }
    }

    pub(crate) fn count(&self) -> i32 {
        self.count
    }

    /// Notes that the timestamp of the last record must not be replaced.
    pub(crate) fn pin_timestamp(&mut self) {
        self.pinned.push(self.count - 1);
    }

    pub(crate) fn pinned(&self) -> &[i32] {
        &self.pinned
    }

    /// Returns the uncompressed length, in bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    #[inline(always)]
    pub(crate) fn append<'a>(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone,
    ) {
        self.begin(timestamp);
        let timestamp = timestamp.wrapping_sub(self.first_timestamp);
        let header_count = headers.clone().count() as i64;
        let header_bytes: usize = headers.clone().map(|(name, value)| field_len(Some(name)) + field_len(value)).sum();
        let offset = i64::from(self.count);
        let length = 1
            + varint::len(timestamp)
            + varint::len(offset)
            + field_len(key)
            + field_len(value)
            + varint::len(header_count)
            + header_bytes;
        varint::put(&mut self.bytes, length as i64);
        // The attributes are always 0.
        self.bytes.push(0);
        varint::put(&mut self.bytes, timestamp);
        varint::put(&mut self.bytes, offset);
        put_field(&mut self.bytes, key);
        put_field(&mut self.bytes, value);
        varint::put(&mut self.bytes, header_count);
        for (name, value) in headers {
            put_field(&mut self.bytes, Some(name));
            put_field(&mut self.bytes, value);
        }
        self.count += 1;
    }

    /// Appends records that have only a timestamp and a value, and writes the same bytes as [`Self::append`]. Stops at
    /// the first record whose value would make the batch longer than `bytes_max`, or whose numbers are unusually large,
    /// and returns that record. The batch must not be empty.
    ///
    /// Faster than `append`, because it builds the fields before a value in two registers.
    #[inline(never)]
    pub(crate) fn append_values<'a>(
        &mut self,
        records: &mut impl Iterator<Item = (i64, &'a [u8])>,
        bytes_max: usize,
    ) -> Option<(i64, &'a [u8])> {
        debug_assert!(self.count > 0, "the first record sets the base timestamp");
        for (timestamp, value) in records {
            let prefix = prefix(timestamp.wrapping_sub(self.first_timestamp), self.count, value.len());
            let Some(prefix) = prefix.filter(|_| self.bytes.len() + value.len() <= bytes_max) else {
                return Some((timestamp, value));
            };
            for (word, len) in prefix {
                let end = self.bytes.len() + len;
                self.bytes.extend_from_slice(&word.to_le_bytes());
                self.bytes.truncate(end);
            }
            self.bytes.extend_from_slice(value);
            // The number of headers.
            self.bytes.push(0);
            self.max_timestamp = self.max_timestamp.max(timestamp);
            self.count += 1;
        }
        None
    }

    /// Updates the timestamps for the next record, and reserves the header before the first one.
    #[inline(always)]
    fn begin(&mut self, timestamp: i64) {
        if self.count == 0 {
            self.bytes.resize(HEADER_BYTES, 0);
            self.first_timestamp = timestamp;
            self.max_timestamp = timestamp;
        }
        self.max_timestamp = self.max_timestamp.max(timestamp);
    }

    /// Returns the finished batch, which can be sent repeatedly.
    pub(crate) fn finish(mut self, stamp: &Stamp) -> io::Result<Bytes> {
        if self.compression != Compression::None {
            let records = self.compression.compress(&self.bytes[HEADER_BYTES..])?;
            self.bytes.truncate(HEADER_BYTES);
            self.bytes.extend(records);
        }
        let attributes = self.compression.attributes() | if stamp.is_transactional { TRANSACTIONAL } else { 0 };
        let length = (self.bytes.len() - LENGTH_AT - 4) as u32;
        let mut put = |at: usize, bytes: &[u8]| self.bytes[at..at + bytes.len()].copy_from_slice(bytes);
        put(LENGTH_AT, &length.to_be_bytes());
        put(VERSION_AT - 4, &(-1i32).to_be_bytes());
        put(VERSION_AT, &[VERSION]);
        put(ATTRIBUTES_AT, &attributes.to_be_bytes());
        put(LAST_OFFSET_AT, &(self.count - 1).to_be_bytes());
        put(FIRST_TIMESTAMP_AT, &self.first_timestamp.to_be_bytes());
        put(MAX_TIMESTAMP_AT, &self.max_timestamp.to_be_bytes());
        put(PRODUCER_ID_AT, &stamp.producer.to_be_bytes());
        put(PRODUCER_EPOCH_AT, &stamp.epoch.to_be_bytes());
        put(SEQUENCE_AT, &stamp.sequence.to_be_bytes());
        put(COUNT_AT, &self.count.to_be_bytes());
        let crc = crc32c::crc32c(&self.bytes[ATTRIBUTES_AT..]);
        self.bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
        Ok(Bytes::from(self.bytes))
    }
}

/// Returns an upper limit of what a record adds to a batch, in bytes.
#[inline(always)]
pub(crate) fn record_bytes_max<'a>(
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) -> usize {
    /// The attributes, a timestamp and five lengths or counts.
    const RECORD_OVERHEAD_BYTES: usize = 1 + 10 + 5 * 5;
    let header_bytes: usize = headers.map(|(name, value)| field_len(Some(name)) + field_len(value)).sum();
    RECORD_OVERHEAD_BYTES + key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len) + header_bytes
}

/// Returns the bytes before the value of a record without key and headers, as two words and the number of bytes used in
/// each. Returns `None` if they do not fit.
#[inline(always)]
fn prefix(timestamp: i64, offset: i32, value_len: usize) -> Option<[(u64, usize); 2]> {
    /// The length -1, encoded.
    const NO_KEY: u64 = 1;
    let timestamp = Short::new(timestamp)?;
    let offset = Short::new(offset.into())?;
    let size = Short::new(value_len as i64)?;
    // The attributes, the missing key and the number of headers take one byte each.
    let length = Short::new((3 + timestamp.len + offset.len + size.len + value_len) as i64)?;
    // The value's size is not longer than the record's length, so both words fit if this does.
    if length.len > 3 {
        return None;
    }
    let first = length.bytes | timestamp.bytes << (8 * (length.len + 1));
    let second = offset.bytes | (NO_KEY | size.bytes << 8) << (8 * offset.len);
    Some([(first, length.len + 1 + timestamp.len), (second, offset.len + 1 + size.len)])
}

#[inline(always)]
fn field_len(field: Option<&[u8]>) -> usize {
    field.map_or(1, |field| varint::len(field.len() as i64) + field.len())
}

#[inline(always)]
fn put_field(out: &mut Vec<u8>, field: Option<&[u8]>) {
    match field {
        None => varint::put(out, -1),
        Some(field) => {
            varint::put(out, field.len() as i64);
            out.extend_from_slice(field);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAMP: Stamp = Stamp { producer: 1, epoch: 0, sequence: 0, is_transactional: false };

    fn append(writer: &mut BatchWriter, (timestamp, value): (i64, &[u8])) {
        writer.append(timestamp, None, Some(value), std::iter::empty());
    }

    /// Returns a batch with this many empty records at the time 0.
    fn begun(records: usize) -> BatchWriter {
        let mut writer = BatchWriter::new(Compression::None, Vec::new());
        (0..records).for_each(|_| append(&mut writer, (0, b"")));
        writer
    }

    #[test]
    fn values_get_the_same_bytes_as_single_records() {
        // Each number is tried around the points at which its encoding grows.
        let around = |bits: u32| (1 << bits) - 16..(1 << bits) + 2;
        let times = [6, 13, 20, 27].into_iter().flat_map(around).flat_map(|at| [at, -at]).chain([i64::MIN, i64::MAX]);
        let lengths = [6, 13, 20].into_iter().flat_map(around).chain([0]);
        let bytes = vec![b'v'; 2 << 20];
        let by_time = times.map(|at| (at, &bytes[..3]));
        let by_length = lengths.map(|length| (1 << 26, &bytes[..length as usize]));
        let records: Vec<_> = by_time.chain(by_length).collect();

        for earlier in [1, 8_100, 1 << 20] {
            let mut expected = begun(earlier);
            records.iter().for_each(|record| append(&mut expected, *record));
            let mut writer = begun(earlier);
            let mut unwritten = records.iter().copied();
            let mut refusals = 0;
            while let Some(refused) = writer.append_values(&mut unwritten, usize::MAX) {
                append(&mut writer, refused);
                refusals += 1;
            }
            assert!((1..records.len() / 8).contains(&refusals), "{refusals} records were refused");
            assert!(writer.finish(&STAMP).unwrap() == expected.finish(&STAMP).unwrap(), "after {earlier} records");
        }
    }

    #[test]
    fn values_stop_at_the_size_limit() {
        let mut writer = begun(1);
        let mut records = (1..).map(|timestamp| (timestamp, &[b'v'; 100][..]));
        let refused = writer.append_values(&mut records, writer.len() + 250);
        assert_eq!(refused.map(|(timestamp, _)| timestamp), Some(3));
        assert_eq!(writer.count(), 3);
    }
}
