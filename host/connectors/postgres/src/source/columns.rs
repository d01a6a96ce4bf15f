//! Collects the rows of a snapshot as typed columns.

use std::sync::Arc;

use millrace_formats::typed::{self, Cell, Chunk, RowType};
use millrace_types::RECORD_BYTES_MAX;

use crate::catalog::Column;
use crate::to_json::convert;
use crate::types::Kind;

/// A chunk is complete at this length, in bytes.
const CHUNK_BYTES: usize = 256 * 1024;

pub struct Columns {
    pub chunk: Chunk,
    /// For each declared field: its place in the server's rows, and its type there.
    stored: Vec<(usize, Kind)>,
    bytes: usize,
}

impl Columns {
    /// Returns `None` if a field is not published, or has the form that only JSON gives it: an array, or a string of another type.
    pub fn new(declared: &RowType, columns: &[Column], trims_char: bool) -> Option<Self> {
        let find = |field: &typed::Field| {
            let at = columns.iter().position(|column| column.name == field.name)?;
            let is_direct = match field.of.kind {
                typed::Kind::String => matches!(columns[at].kind, Kind::Text | Kind::Char | Kind::Numeric | Kind::Uuid),
                _ => field.of.kind.is_scalar(),
            };
            is_direct.then(|| (at, columns[at].kind.as_read(trims_char)))
        };
        let stored = declared.fields().iter().map(find).collect::<Option<_>>()?;
        Some(Self { chunk: Chunk::new(Arc::new(declared.clone())), stored, bytes: 0 })
    }

    /// Appends a row. Returns false if it does not fit: its JSON then says why.
    pub fn push(&mut self, values: &[Option<&[u8]>]) -> bool {
        let Chunk { schema, rows } = &mut self.chunk;
        let bytes = self.stored.iter().map(|(at, _)| 16 + values[*at].map_or(0, <[u8]>::len)).sum::<usize>();
        let mut fields = schema.fields().iter().zip(&mut rows.children).zip(&self.stored);
        let fits = bytes < RECORD_BYTES_MAX as usize / 2
            && fields.all(|((field, column), (at, kind))| match values[*at].map(str::from_utf8) {
                None => field.of.is_nullable && column.push(Cell::Null).is_ok(),
                Some(Ok(text)) => convert(kind, &field.of.kind, text, |cell| column.push(cell)) == Ok(Ok(())),
                Some(Err(_)) => false,
            });
        if fits {
            rows.end_row(true);
            self.bytes += bytes;
        } else {
            rows.truncate(rows.len);
        }
        fits
    }

    pub fn is_full(&self) -> bool {
        self.bytes >= CHUNK_BYTES
    }

    /// Returns the rows so far as a record, if there are any.
    pub fn take(&mut self) -> Option<Vec<u8>> {
        let mut record = Vec::new();
        (!self.chunk.is_empty()).then(|| self.chunk.encode(&mut record))?;
        self.chunk.rows.truncate(0);
        self.bytes = 0;
        Some(record)
    }
}
