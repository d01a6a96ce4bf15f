//! Reads container files. A piece owns the blocks that follow a marker which begins in its range.

use std::io;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use millrace_connector_api::ConnectorError;
use millrace_formats::avro::Schema;
use millrace_formats::typed::{Chunk, RowType};
use millrace_wire::BatchBuilder;
use serde_json::Value;

use super::container::{Container, MARKER_BYTES};
use crate::format::emitter::{Emitter, Wanted};
use crate::format::interface::{Piece, Position, Rows};
use crate::format::window::{AHEAD_BYTES_MIN, Window};

/// Maximum length of the JSON that [`read_all`] parses, in bytes.
const ALL_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The size at which the rows of a block become a chunk, in bytes.
const CHUNK_BYTES: usize = 256 * 1024;

/// Returns all values of a file that is in memory.
pub fn read_all(path: &str, content: Bytes) -> Result<Vec<Value>, ConnectorError> {
    let path = path.to_owned();
    let bytes = content.len() as u64;
    let piece = Piece { input: Arc::new(content), path, bytes, range: 0..bytes };
    let mut rows = AvroRows::open(&piece, Wanted::default(), None)?;
    let (mut values, mut json_bytes) = (Vec::new(), 0);
    while rows.has_value()? {
        rows.take_json()?;
        json_bytes += rows.json.len();
        if json_bytes > ALL_BYTES_MAX {
            return Err(piece.unreadable("Avro", format!("its JSON form has more than {ALL_BYTES_MAX} bytes")));
        }
        values.push(serde_json::from_slice(&rows.json).map_err(|error| piece.unreadable("Avro", error))?);
    }
    Ok(values)
}

/// Passes on the JSON of each value of a file that is in memory, as if its schema had no logical types. Returns the schema.
pub fn read_plain(
    path: &str,
    content: Bytes,
    mut each: impl FnMut(&[u8]) -> Result<(), String>,
) -> Result<Value, ConnectorError> {
    let (path, bytes) = (path.to_owned(), content.len() as u64);
    let piece = Piece { input: Arc::new(content), path, bytes, range: 0..bytes };
    let mut rows = AvroRows::open(&piece, Wanted::default(), None)?;
    rows.schema = plain_schema(&rows.described).map_err(|reason| piece.unreadable("Avro", reason))?;
    while rows.has_value()? {
        rows.take_json()?;
        each(&rows.json).map_err(|reason| piece.unreadable("Avro", reason))?;
    }
    Ok(rows.described)
}

/// Parses a schema without its logical types, so that each value can be read and written again exactly.
pub fn plain_schema(described: &Value) -> Result<Schema, String> {
    fn plain(value: &Value) -> Value {
        match value {
            Value::Array(items) => items.iter().map(plain).collect(),
            Value::Object(members) => {
                let kept = members.iter().filter(|(name, _)| *name != "logicalType");
                kept.map(|(name, member)| (name.clone(), plain(member))).collect()
            }
            other => other.clone(),
        }
    }
    Schema::parse([plain(described).to_string().as_str()])
}

pub struct AvroRows {
    piece: Piece,
    container: Container,
    schema: Schema,
    described: Value,
    /// The names of the fields.
    names: Vec<String>,
    /// The declared fields that do not come from the path.
    declared: Option<Arc<RowType>>,
    emitter: Emitter,
    file: Window,
    /// That of the next row to emit.
    position: Position,
    /// The unread values of the block, and their number.
    values: Bytes,
    left: u64,
    json: Vec<u8>,
}

impl AvroRows {
    pub fn open(piece: &Piece, wanted: Wanted, resumed: Option<Position>) -> Result<Self, ConnectorError> {
        let mut rows = Self::begin(piece.clone(), wanted, resumed).map_err(|error| piece.unreadable("Avro", error))?;
        if let Some(declared) = &rows.declared {
            rows.schema.check(declared).map_err(|reason| piece.misfit(reason))?;
        }
        for _ in 0..resumed.map_or(0, |position| position.rows) {
            if rows.has_value()? {
                rows.take_json()?;
            }
        }
        Ok(rows)
    }

    fn begin(piece: Piece, wanted: Wanted, resumed: Option<Position>) -> io::Result<Self> {
        let ahead_bytes = if piece.range.start == 0 { piece.range.end } else { AHEAD_BYTES_MIN };
        let mut file = Window::new(&piece, 0, piece.bytes, ahead_bytes);
        let (container, text) = Container::take_header(&mut file)?;
        let schema = Schema::parse([text.as_str()]).map_err(io::Error::other)?.with_times_as_text();
        let described: Value = serde_json::from_str(&text).unwrap_or_default();
        let fields = described["fields"].as_array();
        if fields.is_none() && !wanted.partition.is_empty() {
            return Err(io::Error::other(
                "\"partitions\" requires Avro records, but the file contains values of another type",
            ));
        }
        let names = fields.into_iter().flatten().filter_map(|field| Some(field["name"].as_str()?.to_owned())).collect();
        if let Some(position) = resumed {
            file = Window::of_piece(&piece, position.block);
        } else if piece.range.start + MARKER_BYTES as u64 > file.position() {
            file = Window::of_piece(&piece, piece.range.start);
            pass_marker(&mut file, &container.marker, piece.range.end)?;
        }
        let (position, declared, emitter) =
            (Position { block: file.position(), rows: 0 }, wanted.in_file(), Emitter::new(wanted));
        let (values, json) = Default::default();
        Ok(Self {
            piece,
            container,
            schema,
            described,
            names,
            declared,
            emitter,
            file,
            position,
            values,
            left: 0,
            json,
        })
    }

    fn wrong(&self, reason: &str) -> ConnectorError {
        self.piece.unreadable("Avro", format!("in the block at byte {}: {reason}", self.position.block))
    }

    /// Goes to the next block that has values, if this one has no more. Returns false at the end.
    fn has_value(&mut self) -> Result<bool, ConnectorError> {
        while self.left == 0 {
            if !self.values.is_empty() {
                return Err(self.wrong("it has bytes after its last value"));
            }
            self.position = Position { block: self.file.position(), rows: 0 };
            if self.file.remaining() == 0 || self.position.block >= self.piece.range.end + MARKER_BYTES as u64 {
                return Ok(false);
            }
            let block = self.container.take_block(&mut self.file);
            (self.left, self.values) = block.map_err(|error| self.wrong(&error.to_string()))?;
        }
        Ok(true)
    }

    /// Reads the next value into `json`, with the types of the file.
    fn take_json(&mut self) -> Result<(), ConnectorError> {
        self.json.clear();
        let mut rest = &self.values[..];
        self.schema.read_next(&mut rest, &mut self.json).map_err(|reason| self.wrong(&reason))?;
        self.values.advance(self.values.len() - rest.len());
        (self.left, self.position.rows) = (self.left - 1, self.position.rows + 1);
        Ok(())
    }

    /// Gives the emitter the next rows of the block, up to one that does not fit. Returns the reason if that is the first.
    fn load(&mut self, declared: Arc<RowType>) -> Result<(), String> {
        let (mut chunk, mut rest) = (Chunk::new(declared), &self.values[..]);
        while (chunk.len() as u64) < self.left && (chunk.len() % 16 > 0 || chunk.rows.byte_len() < CHUNK_BYTES) {
            let mut after = rest;
            match self.schema.read_row(&mut after, &mut chunk) {
                Ok(()) => rest = after,
                Err(reason) if chunk.is_empty() => return Err(reason),
                Err(_) => break,
            }
        }
        self.values.advance(self.values.len() - rest.len());
        self.left -= chunk.len() as u64;
        self.emitter.load(chunk);
        Ok(())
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
        if !self.emitter.is_ready() && !self.has_value()? {
            return Ok(false);
        }
        let Position { block, rows } = self.position;
        let origin = |piece: &Piece| format!("row {rows} of the block at byte {block} of \"{}\"", piece.path);
        match self.declared.clone().filter(|_| !self.emitter.is_ready()).map(|declared| self.load(declared)) {
            Some(Err(reason)) => {
                self.take_json()?;
                self.emitter.set_aside(&self.json, origin(&self.piece), &reason)?;
            }
            None if self.declared.is_none() => {
                self.take_json()?;
                self.emitter.wanted.partition.add_to(&mut self.json, |name| self.names.iter().any(|own| own == name));
                self.emitter.emit(&self.json, out, || origin(&self.piece))?;
            }
            _ => self.position.rows += self.emitter.next(out, || origin(&self.piece))? as u64,
        }
        Ok(true)
    }

    fn is_ready(&self) -> bool {
        self.emitter.is_ready()
    }

    fn has_skipped(&self) -> bool {
        self.emitter.has_skipped
    }

    fn lacking(&self) -> Vec<String> {
        let has = |name: &str| self.names.iter().any(|own| own.eq_ignore_ascii_case(name));
        self.emitter.wanted.lacking(has, self.schema.row_type().ok().as_ref())
    }

    fn stored_type(&self) -> Result<RowType, String> {
        self.schema.row_type()
    }

    fn position(&self) -> Position {
        self.position
    }
}
