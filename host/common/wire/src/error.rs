//! Errors in batches.

use crate::flags::{BatchFlags, HEADER_BYTES};

/// An error in an encoded batch. Offsets count from the batch's first byte, rows from 0.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The header is cut off.
    #[error("the batch has {len} bytes, but its header alone needs {HEADER_BYTES}")]
    Header {
        /// The batch's length, in bytes.
        len: usize,
    },
    /// The batch does not begin with the magic bytes of this version.
    #[error("the batch begins with {found:02x?} at offset 0 instead of \"MRB1\"")]
    Magic {
        /// The first four bytes.
        found: [u8; 4],
    },
    /// A flag that does not exist.
    #[error("the batch has the flags {found:#010x} at offset 4, but only TIMESTAMPED (1) and KEYED (2) exist")]
    UnknownFlags {
        /// All flags.
        found: u32,
    },
    /// The row index does not lie between the rows and the end of the batch.
    #[error(
        "the batch has {len} bytes, but by its header (offsets 8 and 12) it has {rows} rows with their index at \
         offset {index}: the index must begin at {HEADER_BYTES} or later, at {HEADER_BYTES} if there are no rows, \
         and end with the batch"
    )]
    Index {
        /// The batch's length, in bytes.
        len: usize,
        /// The number of rows that the header states.
        rows: u32,
        /// The offset of the index that the header states.
        index: u32,
    },
    /// A row ends before it begins, or beyond the row data.
    #[error("row {row} begins at offset {start} and ends, by the row index, at {end}; the rows end at {rows_end}")]
    RowEnd {
        row: usize,
        /// The row's start offset.
        start: u32,
        /// The row's end offset.
        end: u32,
        /// The offset at which the row data ends.
        rows_end: u32,
    },
    /// A row has no room for its timestamp or the length of its key.
    #[error("row {row} at offset {start} has {len} bytes; with the batch's flags it needs at least {needed}")]
    RowTooShort {
        row: usize,
        /// The row's start offset.
        start: u32,
        /// The row's length, in bytes.
        len: u32,
        /// The minimum length, in bytes.
        needed: u32,
    },
    /// A key reaches beyond its row.
    #[error("row {row} at offset {start} declares a key of {key_len} bytes but has only {room} for it")]
    Key {
        row: usize,
        /// The row's start offset.
        start: u32,
        /// The length of the key that the row states, in bytes.
        key_len: u32,
        /// The number of bytes in the row for key and payload.
        room: u32,
    },
    /// There are extra bytes between the last row and the index.
    #[error("the last row ends at offset {end}, but the row index begins at {index}")]
    LastRow {
        /// Where the last row ends.
        end: u32,
        /// Where the index begins.
        index: u32,
    },
    /// A row exceeds the record size limit.
    #[error("row {row} at offset {start} has {len} bytes; a record may have at most {max}")]
    RecordTooLong {
        row: usize,
        /// The row's start offset.
        start: u32,
        /// The row's length, in bytes.
        len: u32,
        /// The limit, in bytes.
        max: u32,
    },
    /// The call expects a batch with other flags.
    #[error("the batch is {found}, but {call} takes one that is {expected}")]
    Flags {
        /// The function of the guest contract.
        call: &'static str,
        expected: BatchFlags,
        /// The flags of the batch.
        found: BatchFlags,
    },
    /// A row's payload has the wrong format for the call.
    #[error("row {row}: {call} takes {expected}, and the payload {found}")]
    Payload {
        /// The function of the guest contract.
        call: &'static str,
        row: usize,
        /// A description of the expected payload.
        expected: &'static str,
        /// A description of the actual payload. It completes the sentence "the payload ...".
        found: String,
    },
}
