//! Kafka's batches of records, format version 2.
//!
//! ```text
//! offset  size  field
//! 0       8     offset of the first record
//! 8       4     length of all that follows
//! 12      4     epoch of the partition's leader
//! 16      1     2, the version of the format
//! 17      4     CRC-32C of all that follows
//! 21      2     attributes: compression, transactional, control
//! 23      4     offset of the last record, counted from the first
//! 27      8     timestamp of the first record
//! 35      8     the largest timestamp
//! 43      8     the producer's id
//! 51      2     the producer's epoch
//! 53      4     sequence number of the first record
//! 57      4     number of records
//! 61            the records, compressed together
//! ```

mod compression;
mod reader;
#[cfg(test)]
mod reader_tests;
mod writer;

pub use compression::Compression;
pub(crate) use reader::Aborted;
pub use reader::{Fetched, Headers, Record};
pub(crate) use writer::{BatchWriter, Stamp, record_bytes_max};

pub(crate) const LENGTH_AT: usize = 8;
pub(crate) const LEADER_EPOCH_AT: usize = 12;
pub(crate) const VERSION_AT: usize = 16;
pub(crate) const CRC_AT: usize = 17;
pub(crate) const ATTRIBUTES_AT: usize = 21;
pub(crate) const LAST_OFFSET_AT: usize = 23;
pub(crate) const FIRST_TIMESTAMP_AT: usize = 27;
pub(crate) const MAX_TIMESTAMP_AT: usize = 35;
pub(crate) const PRODUCER_ID_AT: usize = 43;
pub(crate) const PRODUCER_EPOCH_AT: usize = 51;
pub(crate) const SEQUENCE_AT: usize = 53;
pub(crate) const COUNT_AT: usize = 57;
pub(crate) const HEADER_BYTES: usize = 61;

pub(crate) const VERSION: u8 = 2;
pub(crate) const COMPRESSION_MASK: i16 = 0b111;
pub(crate) const LOG_APPEND_TIME: i16 = 1 << 3;
pub(crate) const TRANSACTIONAL: i16 = 1 << 4;
pub(crate) const CONTROL: i16 = 1 << 5;
