//! Batches: many records in one byte string, in the layout of `sdk/wit/millrace.wit`.

mod copy;
mod read;
mod utf8;
mod vector;
mod write;

pub use copy::Room;
pub(crate) use copy::{
    WORDS_BYTES_MAX, Words, append, append_packed, is_packed_ascii, overwrite, pack, pack_front, packed_bytes,
    packed_count, put_packed, put_packed_counted, short_word, text,
};
pub(crate) use read::Place;
pub use read::{BatchError, BatchReader, Row, Rows};
#[doc(hidden)]
pub use utf8::utf8;
pub(crate) use vector::Vector;
pub use write::BatchWriter;

/// The first four bytes of a batch.
const MAGIC: [u8; 4] = *b"MRB1";
/// Rows carry a timestamp.
const TIMESTAMPED: u32 = 1;
/// Rows carry a key.
const KEYED: u32 = 2;
/// Size of the header in front of the rows, in bytes.
const HEADER_BYTES: usize = 16;

/// The timestamp of a record that has none.
pub const NO_TIMESTAMP: i64 = i64::MIN;
