//! Segments: immutable files of entries. Checkpoints consist of them, and the disk backend reads them in place.
//!
//! # Layout
//! Integers are little-endian, except within keys.
//!
//! ```text
//! 8     "MRSTATE" and a zero byte
//! 4     version: 3
//! …     the nodes of trees, each after its children (`node.rs`), and blocks (`blocks.rs`)
//! …     footer
//! 8     offset of the footer
//! 8     length of the footer
//! 8     xxh3_64 of the footer
//! 4     version: 3
//! 8     "MRSTEND" and a zero byte
//! ```
//!
//! A state's entries are either in a tree, by key group (two bytes, big-endian) and state key, or in unsorted blocks.
//! The timers of each clock have a tree too, with the keys of `timer.rs` and empty values. The footer:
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
//! 2, 2  the first and the last key group of the writer
//! 40    the five fields of `Counts`
//! 20    for each state, then for event time and processing time: a link to the root, or zeros
//! 4     for each of the two clocks, the number of its floors (`floors.rs`); for each, in order:
//!       2   the first key group that it applies to
//!       4   length of the key
//!       …   the key
//! ```
//!
//! In version 2, the footer ends after the blocks, and sorted blocks take the place of trees. Version 1 has only those.
//!
//! Invariant: entries are read only after the checksum of their node or block was verified, and no bytes cause a panic.

pub(crate) mod blocks;
pub(crate) mod cache;
pub(crate) mod cursor;
mod entry;
mod error;
mod fields;
pub(crate) mod filter;
pub(crate) mod floors;
mod footer;
pub(crate) mod lookup;
mod node;
mod output;
mod reader;
mod source;
mod tree_builder;
pub(crate) mod tree_cursor;
mod unsorted;
mod writer;

pub(crate) use entry::Entry;
pub use error::{SegmentError, SegmentFault};
pub(crate) use footer::{Counts, SegmentState};
pub use output::SegmentSink;
pub(crate) use reader::Segment;
pub use source::{FileSource, SegmentInput, SegmentSource};
pub use writer::SegmentSummary;
pub(crate) use writer::{SegmentWriter, Stamp};

/// The state number of the blocks of timers.
const TIMERS: u32 = u32::MAX;

/// The key group of an unsorted block.
const UNSORTED: u16 = u16::MAX;

/// Maximum length of a segment's unsorted blocks, in bytes. Readers have to sort them in memory, so the writer sorts
/// larger changes itself.
pub(crate) const UNSORTED_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Maximum length of a chunk of an encoded segment, in bytes.
pub const SEGMENT_CHUNK_BYTES: usize = 1024 * 1024;

/// How much a reader of a whole segment asks for at once, in bytes.
pub const SEQUENTIAL_READ_BYTES: usize = 128 * 1024;

/// Maximum length of a footer, in bytes: enough for some hundred gigabytes of blocks.
const FOOTER_BYTES_MAX: u64 = 256 * 1024 * 1024;

const MAGIC: [u8; 8] = *b"MRSTATE\0";
const END_MAGIC: [u8; 8] = *b"MRSTEND\0";
const VERSION: u32 = 3;
const OLDEST_VERSION: u32 = 1;
const HEADER_BYTES: u64 = 12;
const TRAILER_BYTES: u64 = 36;
