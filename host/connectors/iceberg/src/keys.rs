//! The keys of rows as bytes, and the files in which subtasks list keys for their committer.
//!
//! Invariant: a value has the same bytes in a wider type, so a key outlasts the promotion of its fields.

use std::io::Read;

use bytes::Bytes;
use millrace_formats::typed::{Cell, Chunk, Layout, RowType};
use millrace_formats::varint;

/// Maximum length of a list of keys, in bytes. A subtask holds less than half of this.
pub const LIST_BYTES_MAX: u64 = 512 * 1024 * 1024;

const NULL: u8 = 0;
const INTEGER: u8 = 1;
const BYTES: u8 = 2;
const OTHER: u8 = 3;

/// Returns the positions of the key's fields.
pub fn positions(schema: &RowType, names: &[String]) -> Result<Vec<usize>, String> {
    names
        .iter()
        .map(|name| schema.position(name).ok_or_else(|| format!("the key field {name:?} does not exist")))
        .collect()
}

/// Replaces `key` by the values of some columns in a row.
pub fn set(key: &mut Vec<u8>, chunk: &Chunk, columns: &[usize], row: usize) {
    key.clear();
    columns.iter().for_each(|column| put(key, chunk.get(*column, row)));
}

fn put(out: &mut Vec<u8>, cell: Cell<'_>) {
    let mut other = |bytes: &[u8]| {
        out.push(OTHER);
        out.extend_from_slice(bytes);
    };
    match cell {
        Cell::Null => out.push(NULL),
        Cell::Boolean(truth) => other(&[truth.into()]),
        Cell::Float(number) => put(out, Cell::Double(number.into())),
        Cell::Double(number) => other(&if number.is_nan() { f64::NAN } else { number }.to_le_bytes()),
        Cell::Decimal(digits) => other(&digits.to_le_bytes()),
        Cell::Instant(seconds, nanos) => other(&(i128::from(seconds) << 32 | i128::from(nanos)).to_le_bytes()),
        Cell::Integer(number) => {
            out.push(INTEGER);
            varint::put(out, number);
        }
        Cell::Bytes(bytes) => {
            out.push(BYTES);
            put_sized(out, bytes);
        }
        Cell::Nested(column, row) => {
            let items = match column.layout {
                Layout::List => column.offsets[row] as usize..column.offsets[row + 1] as usize,
                _ => row..row + 1,
            };
            other(&(items.len() as u32).to_le_bytes());
            items.for_each(|item| column.children.iter().for_each(|child| put(out, child.get(item))));
        }
    }
}

/// A value that can be compared with the bounds of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bound<'a> {
    Integer(i64),
    Bytes(&'a [u8]),
}

impl<'a> Bound<'a> {
    /// Returns the first value of a key.
    pub fn of_key(key: &'a [u8]) -> Option<Self> {
        match key.split_first()? {
            (&INTEGER, mut rest) => varint::take(&mut rest).map(Self::Integer),
            (&BYTES, mut rest) => take_sized(&mut rest).map(Self::Bytes),
            _ => None,
        }
    }

    /// Reads a bound in a manifest, of the same type as this one.
    pub fn read_alike<'b>(self, stored: &'b [u8]) -> Option<Bound<'b>> {
        match (self, stored.len()) {
            (Self::Bytes(_), _) => Some(Bound::Bytes(stored)),
            (_, 4) => Some(Bound::Integer(i32::from_le_bytes(stored.try_into().ok()?).into())),
            _ => Some(Bound::Integer(i64::from_le_bytes(stored.try_into().ok()?))),
        }
    }
}

fn put_sized(out: &mut Vec<u8>, bytes: &[u8]) {
    varint::put(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

fn take_sized<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = varint::take(rest)?.try_into().ok()?;
    rest.split_off(..length)
}

/// Returns the content of a file: a frame of Zstandard with a checksum, which holds each key after its length.
pub fn encode_list<'a>(keys: impl Iterator<Item = &'a [u8]>) -> std::io::Result<Bytes> {
    let mut list = Vec::new();
    keys.for_each(|key| put_sized(&mut list, key));
    let mut compressor = zstd::bulk::Compressor::new(1)?;
    compressor.include_checksum(true)?;
    compressor.compress(&list).map(Bytes::from)
}

/// Passes on the keys of a file. Returns `None` if it is damaged.
pub fn decode_list(content: &[u8], mut each: impl FnMut(&[u8])) -> Option<()> {
    let mut list = Vec::new();
    let read = zstd::Decoder::with_buffer(content).ok()?.take(LIST_BYTES_MAX).read_to_end(&mut list);
    let mut rest = &list[..read.ok().filter(|bytes| (1..LIST_BYTES_MAX).contains(&(*bytes as u64)))?];
    while !rest.is_empty() {
        each(take_sized(&mut rest)?);
    }
    Some(())
}
