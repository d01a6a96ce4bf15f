//! Reads lines, CSV and JSON lines from files that do not change. A position is a byte of the decompressed text.

use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_formats::{COLUMNS_MAX, CsvParser, Fed, Line, LineEnd, too_long};
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::BatchBuilder;

use super::interface::{InputFormat, Piece, Position, Rows};
use super::window::{AHEAD_BYTES_MIN, Window};
use crate::local::{Codec, CsvLayout, FileFormat, FileSourceOptions, Records};
use crate::partition::LINE_FIELD;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

pub struct TextInput(pub Arc<FileSourceOptions>);

impl TextInput {
    fn codec(&self, path: &str) -> Codec {
        self.0.codec(Codec::of_name(Path::new(path)))
    }

    /// Returns the columns of a CSV file and where its rows begin, unless it is blank.
    fn layout(&self, piece: &Piece) -> Result<Option<(CsvLayout, u64)>, ConnectorError> {
        let window = Window::new(piece, 0, piece.bytes, AHEAD_BYTES_MIN);
        let mut lines = Lines::new(piece, self.codec(&piece.path), window);
        let mut parser = CsvParser::new(self.0.delimiter(), self.0.multiline(), COLUMNS_MAX);
        for _ in 0..self.0.skip_lines {
            lines.next()?;
        }
        while let Some(line) = lines.next()? {
            if let Fed::Record(first) = parser.feed(&piece.path, line)?
                && !first.is_blank()
                && !self.0.is_empty_row(line.content)
            {
                let layout = CsvLayout::of(&piece.path, &first, &self.0)?;
                return Ok(Some((layout, if self.0.header() { lines.position } else { 0 })));
            }
        }
        parser.finish(&piece.path).map(|()| None)
    }
}

impl InputFormat for TextInput {
    fn can_split(&self, path: &str) -> bool {
        self.codec(path) == Codec::None && !self.0.multiline()
    }

    fn open(&self, piece: Piece, resumed: Option<Position>) -> Result<Box<dyn Rows>, ConnectorError> {
        let codec = self.codec(&piece.path);
        let mut end = if piece.range.end == piece.bytes { u64::MAX } else { piece.range.end };
        let (records, first) = match self.0.format {
            FileFormat::Csv => match self.layout(&piece)? {
                Some((layout, first)) => (Records::csv(layout, &self.0), first),
                None => {
                    end = 0;
                    (Records::Lines, 0)
                }
            },
            FileFormat::JsonLines => (Records::Json, 0),
            _ => (Records::Lines, 0),
        };
        let is_within_line = resumed.is_none() && piece.range.start > first;
        // Starts one byte early, so that skipping a line does not skip one that begins exactly at the start.
        let start = resumed.map_or(if is_within_line { piece.range.start - 1 } else { first }, |at| at.block);
        let mut lines =
            Lines::new(&piece, codec, Window::of_piece(&piece, if codec == Codec::None { start } else { 0 }));
        let skipped = io::copy(&mut (&mut lines.text).take(start - lines.position), &mut io::sink());
        lines.position += skipped.map_err(|error| lines.failed(&error))?;
        if is_within_line {
            lines.position += lines.text.skip_until(b'\n').map_err(|error| lines.failed(&error))? as u64;
        }
        Ok(Box::new(TextRows { path: piece.path, lines, records, end, constants: piece.constants }))
    }
}

struct Lines {
    path: String,
    text: BufReader<Box<dyn Read + Send + Sync>>,
    line: Vec<u8>,
    /// Where the next line begins.
    position: u64,
}

impl Lines {
    fn new(piece: &Piece, codec: Codec, window: Window) -> Self {
        let position = window.position();
        let text = BufReader::with_capacity(AHEAD_BYTES_MIN as usize, codec.decompress(window));
        Self { path: piece.path.clone(), text, line: Vec::new(), position }
    }

    /// The source's reader knows if the file system has failed, and reports that instead.
    fn failed(&self, error: &io::Error) -> ConnectorError {
        ConnectorError::Compression { path: self.path.clone(), reason: error.to_string() }
    }

    fn next(&mut self) -> Result<Option<Line<'_>>, ConnectorError> {
        self.line.clear();
        // Leaves room for the mark and the line end, and for one byte too many.
        let read = (&mut self.text).take(u64::from(RECORD_BYTES_MAX) + 6).read_until(b'\n', &mut self.line);
        let position = self.position;
        self.position += read.map_err(|error| self.failed(&error))? as u64;
        let line = self.line.strip_prefix(BYTE_ORDER_MARK).filter(|_| position == 0).unwrap_or(&self.line);
        let (content, end) = match line {
            [] => return Ok(None),
            [content @ .., b'\r', b'\n'] => (content, LineEnd::CarriageReturnNewline),
            [content @ .., b'\n'] => (content, LineEnd::Newline),
            content => (content, LineEnd::None),
        };
        if content.len() > RECORD_BYTES_MAX as usize {
            return Err(too_long(&self.path, position));
        }
        let remedy = "convert the file to UTF-8 with line feeds; set \"compression\" if it is compressed";
        if position == 0 && end == LineEnd::None && content.contains(&b'\r') {
            return Err(ConnectorError::bad_record(&self.path, 0, "its lines end with carriage returns", remedy));
        }
        if std::str::from_utf8(content).is_err() {
            return Err(ConnectorError::bad_record(&self.path, position, "it is not valid UTF-8", remedy));
        }
        Ok(Some(Line { content, position, end }))
    }
}

struct TextRows {
    path: String,
    lines: Lines,
    records: Records,
    end: u64,
    constants: Vec<(String, Vec<u8>)>,
}

/// Returns a JSON object with a line and the fields of its partition.
fn with_partition(path: &str, line: &Line<'_>, constants: &[(String, Vec<u8>)]) -> Result<Vec<u8>, ConnectorError> {
    let text = serde_json::Value::from(String::from_utf8_lossy(line.content));
    let mut row = format!("{{\"{LINE_FIELD}\":{text}").into_bytes();
    for (_, member) in constants {
        row.push(b',');
        row.extend_from_slice(member);
    }
    row.push(b'}');
    if row.len() > RECORD_BYTES_MAX as usize { Err(too_long(path, line.position)) } else { Ok(row) }
}

impl Rows for TextRows {
    fn next(&mut self, out: &mut BatchBuilder) -> Result<bool, ConnectorError> {
        while self.lines.position < self.end
            && let Some(line) = self.lines.next()?
        {
            if self.constants.is_empty() {
                self.records.take(&self.path, line, out)?;
            } else {
                out.push(None, None, &with_partition(&self.path, &line, &self.constants)?);
            }
            if !self.records.is_open() {
                return Ok(true);
            }
        }
        self.records.finish(&self.path).map(|()| false)
    }

    fn position(&self) -> Position {
        Position { block: self.lines.position, rows: 0 }
    }
}
