//! Reads container files. A piece owns the blocks that follow a marker which begins in its range.

use std::io;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use millrace_connector_api::ConnectorError;
use millrace_formats::AvroSchema;
use millrace_wire::BatchBuilder;
use serde_json::Value;

use super::container::{Container, MARKER_BYTES};
use crate::format::interface::{InputFormat, Piece, Position, Rows};
use crate::format::window::{AHEAD_BYTES_MIN, Window};

/// Maximum length of the JSON that [`read_all`] parses, in bytes.
const ALL_BYTES_MAX: usize = 64 * 1024 * 1024;

pub struct AvroInput;

impl InputFormat for AvroInput {
    fn open(&self, piece: Piece, resumed: Option<Position>) -> Result<Box<dyn Rows>, ConnectorError> {
        let mut rows = AvroRows::open(&piece, resumed).map_err(|error| piece.unreadable("Avro", error))?;
        for _ in 0..resumed.map_or(0, |position| position.rows) {
            rows.next_value()?;
        }
        Ok(Box::new(rows))
    }
}

/// Returns all values of a file that is in memory.
pub fn read_all(path: &str, content: Bytes) -> Result<Vec<Value>, ConnectorError> {
    let (path, bytes) = (path.to_owned(), content.len() as u64);
    let piece = Piece { input: Arc::new(content), path, bytes, range: 0..bytes, constants: Vec::new() };
    let mut rows = AvroRows::open(&piece, None).map_err(|error| piece.unreadable("Avro", error))?;
    let (mut values, mut json_bytes) = (Vec::new(), 0);
    while rows.next_value()? {
        json_bytes += rows.json.len();
        if json_bytes > ALL_BYTES_MAX {
            return Err(piece.unreadable("Avro", format!("as JSON it has more than {ALL_BYTES_MAX} bytes")));
        }
        values.push(serde_json::from_slice(&rows.json).map_err(|error| piece.unreadable("Avro", error))?);
    }
    Ok(values)
}

struct AvroRows {
    piece: Piece,
    container: Container,
    schema: AvroSchema,
    /// Replaces the closing brace of each row; empty if the values are not records.
    row_end: Vec<u8>,
    file: Window,
    position: Position,
    /// The unread values of the block, and their number.
    values: Bytes,
    left: u64,
    json: Vec<u8>,
}

impl AvroRows {
    fn open(piece: &Piece, resumed: Option<Position>) -> io::Result<Self> {
        let ahead_bytes = if piece.range.start == 0 { piece.range.end } else { AHEAD_BYTES_MIN };
        let mut file = Window::new(piece, 0, piece.bytes, ahead_bytes);
        let (container, text) = Container::take_header(&mut file)?;
        let schema = AvroSchema::parse([text.as_str()]).map_err(io::Error::other)?.with_times_as_text();
        let described: Value = serde_json::from_str(&text).unwrap_or_default();
        let row_end = match described["fields"].as_array().filter(|fields| !fields.is_empty()) {
            Some(fields) => piece.row_end(|name| fields.iter().any(|field| field["name"] == name)),
            None if piece.constants.is_empty() => Vec::new(),
            None => return Err(io::Error::other("its values are not records, as \"partitions\" needs")),
        };
        if let Some(position) = resumed {
            file = Window::of_piece(piece, position.block);
        } else if piece.range.start + MARKER_BYTES as u64 > file.position() {
            file = Window::of_piece(piece, piece.range.start);
            pass_marker(&mut file, &container.marker, piece.range.end)?;
        }
        let (position, piece) = (Position { block: file.position(), rows: 0 }, piece.clone());
        Ok(Self { piece, container, schema, row_end, file, position, values: Bytes::new(), left: 0, json: Vec::new() })
    }

    /// Reads the next value into `json`. Returns false at the end.
    fn next_value(&mut self) -> Result<bool, ConnectorError> {
        let Self { piece, file, position, .. } = self;
        let wrong =
            |block: u64, reason: &str| piece.unreadable("Avro", format!("in the block at byte {block}: {reason}"));
        while self.left == 0 {
            if !self.values.is_empty() {
                return Err(wrong(position.block, "it has bytes after its last value"));
            }
            *position = Position { block: file.position(), rows: 0 };
            if file.remaining() == 0 || position.block >= piece.range.end + MARKER_BYTES as u64 {
                return Ok(false);
            }
            let block = self.container.take_block(file);
            (self.left, self.values) = block.map_err(|error| wrong(position.block, &error.to_string()))?;
        }
        self.json.clear();
        let mut rest = &self.values[..];
        self.schema.read_next(&mut rest, &mut self.json).map_err(|reason| wrong(position.block, &reason))?;
        self.values.advance(self.values.len() - rest.len());
        (self.left, position.rows) = (self.left - 1, position.rows + 1);
        Ok(true)
    }
}

/// Goes past the next marker that begins before `end`, or else to a position that the piece does not own.
fn pass_marker(file: &mut Window, marker: &[u8], end: u64) -> io::Result<()> {
    while file.position() < end {
        let (position, bytes) = (file.position(), file.peek(MARKER_BYTES)?);
        let (found, searched) = (bytes.windows(MARKER_BYTES).position(|it| it == marker), bytes.len());
        match found {
            Some(at) => {
                file.seek(position + (at + MARKER_BYTES) as u64);
                return Ok(());
            }
            None if searched < MARKER_BYTES => break,
            None => file.seek(position + (searched + 1 - MARKER_BYTES) as u64),
        }
    }
    file.seek(end + MARKER_BYTES as u64);
    Ok(())
}

impl Rows for AvroRows {
    fn next(&mut self, out: &mut BatchBuilder) -> Result<bool, ConnectorError> {
        if !self.next_value()? {
            return Ok(false);
        }
        if !self.row_end.is_empty() {
            self.json.pop();
            self.json.extend_from_slice(&self.row_end);
        }
        out.push(None, None, &self.json);
        Ok(true)
    }

    fn position(&self) -> Position {
        self.position
    }
}
