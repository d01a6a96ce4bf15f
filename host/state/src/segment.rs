//! Segments: immutable files of entries, and how they are read.
//!
//! # Layout
//! All integers are little-endian.
//!
//! ```text
//! 8     "MRSTATE" and a zero byte
//! 4     version: 2
//! …     blocks, back to back: entries of one state and one key group, about 64 KiB
//! …     footer
//! 8     offset of the footer
//! 8     length of the footer
//! 8     xxh3_64 of the footer
//! 4     version: 2
//! 8     "MRSTEND" and a zero byte
//! ```
//!
//! An entry is a tag byte (0 delete, 1 set), the state key and, for a set, the value. Key and value are each prefixed
//! with their length as `u32`. Blocks are ordered by (state, key group). Within one state and key group, keys are
//! unique and sorted by their bytes. The footer:
//!
//! ```text
//! 4     max parallelism
//! 1     1 if it is a base: entries that it lacks do not exist; else 0
//! 4     number of states; for each, in the order of their names:
//!       1   1 if its values expire, else 0
//!       4   length of the name
//!       …   the name
//! 4     number of blocks; for each, in their order:
//!       4   state: its position in the list, or 0xffffffff for the timers, which come last
//!       2   key group, or 0xffff if the block is unsorted
//!       8   offset
//!       4   length
//!       4   number of entries
//!       8   xxh3_64 of the block
//! ```
//!
//! An unsorted block is a batch as a guest passed it to `put`, with changes of any key groups. Its rows only set and
//! delete, and later rows win. The blocks of a state are either all sorted or all unsorted, and timers are always
//! sorted. Version 1 differs only in having no unsorted blocks.
//!
//! Timers are entries with empty values; their "state keys" are one byte for the clock (0 event time, 1 processing
//! time), the timestamp big-endian with its sign bit flipped, `u32` the length of the key, the key, the namespace.
//!
//! Invariants:
//! - Entries are read only after the checksum of their block was verified, and no bytes cause a panic.
//! - A reader holds only the footer, one block, and the unsorted blocks of one state in memory.

mod cursor;
mod entry;
mod error;
mod footer;
mod source;
mod unsorted;
mod writer;

pub(crate) use cursor::Cursor;
pub(crate) use entry::Entry;
pub use error::{SegmentError, SegmentFault};
pub(crate) use footer::SegmentState;
pub use source::{FileSource, SegmentInput, SegmentSource};
pub use writer::{SegmentSink, SegmentSummary};
pub(crate) use writer::{SegmentWriter, Stamp};

/// The state number of timers.
pub(crate) const TIMERS: u32 = u32::MAX;

/// The key group of an unsorted block.
const UNSORTED: u16 = u16::MAX;

/// Maximum length of a segment's unsorted blocks, in bytes. Readers have to sort them in memory, so the writer sorts
/// larger changes itself.
pub(crate) const UNSORTED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Maximum length of a chunk of an encoded segment, in bytes.
pub const SEGMENT_CHUNK_BYTES: usize = 1024 * 1024;

/// Target size of a block, in bytes.
const BLOCK_BYTES: usize = 64 * 1024;

/// Maximum length of a footer, in bytes: enough for some hundred gigabytes of blocks.
const FOOTER_BYTES_MAX: u64 = 256 * 1024 * 1024;

const MAGIC: [u8; 8] = *b"MRSTATE\0";
const END_MAGIC: [u8; 8] = *b"MRSTEND\0";
const VERSION: u32 = 2;
const OLDEST_VERSION: u32 = 1;
const HEADER_BYTES: u64 = 12;
const TRAILER_BYTES: u64 = 36;

/// Where an entry belongs: state number and key group.
pub(crate) type Section = (u32, u16);
