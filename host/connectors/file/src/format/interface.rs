//! What sources and sinks need of a format.

use std::ops::Range;
use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::{Chunk, Field, RowType};
use millrace_wire::BatchBuilder;
use serde::{Deserialize, Serialize};

use crate::file_system::Input;

/// A part of a file. It owns the lines, blocks or row groups that begin in its range, wherever they end.
#[derive(Clone)]
pub struct Piece {
    pub input: Arc<dyn Input>,
    pub path: String,
    /// The length of the file.
    pub bytes: u64,
    pub range: Range<u64>,
}

impl Piece {
    /// Returns the error for a file that violates its format, or exceeds a limit.
    pub fn unreadable(&self, format: &str, reason: impl std::fmt::Display) -> ConnectorError {
        ConnectorError::Service {
            message: format!("cannot read \"{}\" as {format}: {reason}", self.path),
            remedy: "check \"format\"; or replace the file, remove it, or exclude it from \"paths\" (SQL: 'path')",
        }
    }

    /// Returns the error for a file whose types cannot become the declared ones.
    pub fn misfit(&self, reason: String) -> ConnectorError {
        ConnectorError::Types { what: format!("\"{}\"", self.path), reason }
    }
}

/// Where reading goes on. Checkpoints store it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The first byte of a line or a block, or the number of a row group.
    pub block: u64,
    /// Number of rows that were read of it.
    pub rows: u64,
}

/// The unread rows of a piece.
pub trait Rows: Send {
    /// Appends the next record, or goes on without one. Returns false at the end.
    fn next(&mut self, out: &mut BatchBuilder) -> Result<bool, ConnectorError>;

    /// Returns whether [`Self::next`] has a row without reading, and so needs no blocking thread.
    fn is_ready(&self) -> bool;

    /// Returns whether the last call of [`Self::next`] has set a row aside.
    fn has_skipped(&self) -> bool;

    /// Returns the declared fields that the file lacks.
    fn lacking(&self) -> Vec<String>;

    /// Returns the types that the wanted fields have in the file.
    fn stored_type(&self) -> Result<RowType, String>;

    fn position(&self) -> Position;
}

/// The fields of a schema that a file has.
#[derive(Clone)]
pub struct Columns {
    pub schema: Arc<RowType>,
    pub positions: Arc<[usize]>,
}

impl Columns {
    pub fn without(schema: &Arc<RowType>, left_out: &[usize]) -> Self {
        let positions = (0..schema.fields().len()).filter(|position| !left_out.contains(position)).collect();
        Self { schema: Arc::clone(schema), positions }
    }

    pub fn iter(&self) -> impl Iterator<Item = (usize, &Field)> {
        self.positions.iter().map(|&position| (position, &self.schema.fields()[position]))
    }
}

pub trait OutputFormat: Send + Sync {
    /// Returns how many bytes an encoder should hold before it is flushed.
    fn block_bytes(&self) -> usize;

    fn begin(&self) -> Result<Box<dyn Encoder>, String>;
}

/// The rows that a sink gets.
pub struct Records<'a> {
    /// One for each row, unless they have come as a chunk.
    pub payloads: &'a [&'a [u8]],
    /// Their values, if the sink has a schema.
    pub chunk: Option<&'a Chunk>,
}

impl Records<'_> {
    pub fn typed(&self) -> Result<&Chunk, String> {
        self.chunk.ok_or_else(|| "the format needs a schema".to_owned())
    }
}

/// Encodes one file. After an error, the file must be discarded.
pub trait Encoder: Send {
    /// Takes some of the records.
    fn write(&mut self, records: &Records<'_>, rows: Range<usize>) -> Result<(), String>;

    /// Returns about how much memory the file needs.
    fn held_bytes(&self) -> usize;

    /// Returns the part of that memory which a flush would free.
    fn unflushed_bytes(&self) -> usize {
        self.held_bytes()
    }

    /// Returns the next bytes of the file, and frees that memory.
    fn flush(&mut self) -> Result<Vec<u8>, String>;

    /// Returns the last bytes of the file, and what is known about the columns that have ids.
    fn finish(&mut self) -> Result<(Vec<u8>, Vec<ColumnStatistics>), String> {
        Ok((self.flush()?, Vec::new()))
    }
}

/// What lets the readers of a table skip a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColumnStatistics {
    pub id: i32,
    pub nulls: u64,
    /// No value is below the first or above the second. Integers are little-endian, and text is UTF-8.
    pub bounds: Option<(Vec<u8>, Vec<u8>)>,
}
