//! Rows as typed columns, and the record that carries them over an edge. `docs/connect/typed-rows.md` has its bytes.
//!
//! Invariant: [`Chunk::decode`] returns only chunks whose buffers and values fit their schema, whoever wrote the record.

use std::ops::Range;
use std::sync::Arc;

use super::column::{Cell, Column, Layout};
use super::schema::RowType;
use super::validate::validate_fields;

/// No JSON begins with a zero.
const MAGIC: [u8; 4] = *b"\0MC1";

/// Each buffer begins at a multiple of this, as Arrow asks.
const ALIGNMENT: usize = 8;

const DAMAGED: &str = "the buffers of a chunk do not fit its schema";

#[derive(Debug, Clone)]
pub struct Chunk {
    pub schema: Arc<RowType>,
    /// The rows, none of which is null. Its children are the columns.
    pub rows: Column,
}

impl Chunk {
    pub fn new(schema: Arc<RowType>) -> Self {
        let columns = schema.fields().iter().map(|field| Column::new(&field.of.kind)).collect();
        Self { schema, rows: Column::with_children(Layout::Struct, columns) }
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.rows.len
    }

    pub fn is_empty(&self) -> bool {
        self.rows.len == 0
    }

    #[inline(always)]
    pub fn get(&self, column: usize, row: usize) -> Cell<'_> {
        self.rows.children[column].get(row)
    }

    #[must_use]
    pub fn slice(&self, rows: Range<usize>) -> Self {
        let mut part = Self::new(Arc::clone(&self.schema));
        part.rows.extend(&self.rows, rows);
        part
    }

    /// Returns the number of rows that a record claims, if it is a chunk.
    #[inline]
    pub fn rows_of(record: &[u8]) -> Option<u32> {
        record.strip_prefix(&MAGIC)?.first_chunk().copied().map(u32::from_le_bytes)
    }

    pub fn encode(&self, out: &mut Vec<u8>) {
        let schema = self.schema.text();
        out.reserve(self.rows.byte_len() + schema.len() + 64 * self.rows.children.len());
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&(self.len() as u32).to_le_bytes());
        put_buffer(out, schema.as_bytes());
        self.rows.children.iter().for_each(|column| put_column(out, column));
    }

    /// Reads and validates a record. Its schema need not be parsed if it is the `expected` one.
    pub fn decode(record: &[u8], expected: &Arc<RowType>) -> Result<Self, String> {
        let rows = Self::rows_of(record).ok_or("it is not a chunk of columns")? as usize;
        let rest = &mut &record[2 * MAGIC.len()..];
        let mut chunk = Self::new(match take_buffer(rest).ok_or(DAMAGED)? {
            text if text == expected.text().as_bytes() => Arc::clone(expected),
            text => Arc::new(String::from_utf8_lossy(text).parse().map_err(|error| format!("its schema: {error}"))?),
        });
        chunk.rows.len = rows;
        let taken = chunk.rows.children.iter_mut().try_for_each(|column| take_column(rest, column, rows));
        taken.filter(|()| rest.is_empty()).ok_or(DAMAGED)?;
        validate_fields(&chunk.rows, &chunk.schema, &|_| true).map(|()| chunk)
    }
}

fn put_buffer(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&(bytes.len() as u64).to_le_bytes());
    out.extend_from_slice(bytes);
    out.resize(out.len() + bytes.len().next_multiple_of(ALIGNMENT) - bytes.len(), 0);
}

fn put_column(out: &mut Vec<u8>, column: &Column) {
    put_buffer(out, &column.validity);
    put_buffer(out, column.offsets.iter().map(|offset| offset.to_le_bytes()).collect::<Vec<_>>().as_flattened());
    put_buffer(out, &column.values);
    column.children.iter().for_each(|child| put_column(out, child));
}

fn take_buffer<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(u64::from_le_bytes(rest.split_off(..ALIGNMENT)?.try_into().ok()?)).ok()?;
    rest.split_off(..length.checked_next_multiple_of(ALIGNMENT)?).map(|padded| &padded[..length])
}

/// Recurses as deep as the schema is nested, which is limited.
fn take_column(rest: &mut &[u8], column: &mut Column, rows: usize) -> Option<()> {
    let (validity, (offsets, odd), values) = (take_buffer(rest)?, take_buffer(rest)?.as_chunks(), take_buffer(rest)?);
    let offsets: Vec<u32> = offsets.iter().copied().map(u32::from_le_bytes).collect();
    let are_offsets_right = match column.layout.has_offsets() {
        true => offsets.len().checked_sub(1) == Some(rows) && offsets[0] == 0 && offsets.is_sorted(),
        false => offsets.is_empty(),
    };
    let inner = offsets.last().map_or(rows, |end| *end as usize);
    let value_bytes = if column.layout == Layout::Bytes { inner } else { column.layout.value_bytes(rows)? };
    let is_validity_right = validity.is_empty() || validity.len() == rows.div_ceil(8);
    (are_offsets_right && odd.is_empty() && is_validity_right && values.len() == value_bytes).then_some(())?;
    (column.len, column.validity, column.offsets, column.values) = (rows, validity.to_vec(), offsets, values.to_vec());
    column.children.iter_mut().try_for_each(|child| take_column(rest, child, inner))
}
