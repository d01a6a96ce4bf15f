//! Writes record batches.

use std::io;

use bytes::Bytes;

use super::{
    ATTRIBUTES_AT, COUNT_AT, CRC_AT, Compression, FIRST_TIMESTAMP_AT, HEADER_BYTES, LAST_OFFSET_AT, LENGTH_AT,
    MAX_TIMESTAMP_AT, PRODUCER_EPOCH_AT, PRODUCER_ID_AT, SEQUENCE_AT, TRANSACTIONAL, VERSION, VERSION_AT,
};
use crate::varint;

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
}

impl BatchWriter {
    /// Creates an empty batch that reuses the memory of `spare`.
    pub(crate) fn new(compression: Compression, mut spare: Vec<u8>) -> Self {
        spare.clear();
        Self { compression, bytes: spare, count: 0, first_timestamp: 0, max_timestamp: 0 }
    }

    pub(crate) fn count(&self) -> i32 {
        self.count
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
