//! What sources and sinks need of a format.

use std::ops::Range;
use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::{Field, Row, RowType};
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
    /// Fields to add to each row unless the file has them: the name, and `"NAME":VALUE`.
    pub constants: Vec<(String, Vec<u8>)>,
}

impl Piece {
    /// Returns the error for a file that violates its format, or exceeds a limit.
    pub fn unreadable(&self, format: &str, reason: impl std::fmt::Display) -> ConnectorError {
        ConnectorError::Service {
            message: format!("cannot read \"{}\" as {format}: {reason}", self.path),
            remedy: "check \"format\"; replace or remove the file, or leave it out of \"paths\"",
        }
    }

    /// Returns what ends the JSON of each row: the constants that the file lacks, and the closing brace.
    pub fn row_end(&self, has_field: impl Fn(&str) -> bool) -> Vec<u8> {
        let lacking = self.constants.iter().filter(|(name, _)| !has_field(name));
        lacking.flat_map(|(_, member)| b",".iter().chain(member)).chain(b"}").copied().collect()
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

pub trait InputFormat: Send + Sync {
    /// Returns whether several readers can share a file.
    fn can_split(&self, _path: &str) -> bool {
        true
    }

    /// Opens a piece at a position that its rows have had, or else at its first row.
    fn open(&self, piece: Piece, resumed: Option<Position>) -> Result<Box<dyn Rows>, ConnectorError>;
}

/// The unread rows of a piece.
pub trait Rows: Send {
    /// Appends the next row, or goes on without one. Returns false at the end.
    fn next(&mut self, out: &mut BatchBuilder) -> Result<bool, ConnectorError>;

    /// Returns whether [`Self::next`] has a row without reading or decoding, and so needs no blocking thread.
    fn is_ready(&self) -> bool {
        false
    }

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

/// Encodes one file. After an error, the file must be discarded.
pub trait Encoder: Send {
    /// Takes a record. `row` has its values if the sink has a schema.
    fn write(&mut self, payload: &[u8], row: &Row) -> Result<(), String>;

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
