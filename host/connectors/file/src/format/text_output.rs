//! Writes lines, CSV and JSON lines. Each block is compressed by itself, so an open file needs no compressor's memory.

use std::io::Write;
use std::ops::Range;

use flate2::write::GzEncoder;
use millrace_formats::typed::{Cell, Kind};

use super::interface::{Columns, Encoder, OutputFormat, Records};
use crate::sink::options::SinkCompression;

/// Size of the text that is compressed and written at a time, in bytes.
const BLOCK_BYTES: usize = 1024 * 1024;

#[derive(Clone)]
pub enum TextRows {
    Lines,
    /// Records lose their line ends.
    Json,
    Csv(Columns),
    /// The line is the first field of a typed row.
    FirstField,
}

#[derive(Clone)]
pub struct TextOutput {
    rows: TextRows,
    compression: SinkCompression,
    /// The text since the last flush.
    text: Vec<u8>,
}

impl TextOutput {
    pub fn new(rows: TextRows, header: Option<&str>, compression: SinkCompression) -> Self {
        let mut text = header.unwrap_or_default().as_bytes().to_vec();
        if let (TextRows::Csv(columns), None) = (&rows, header) {
            for (_, field) in columns.iter() {
                put_field(&mut text, |text| text.extend_from_slice(field.name.as_bytes()));
                text.push(b',');
            }
            text.pop();
        }
        if header.is_some() || !text.is_empty() {
            text.push(b'\n');
        }
        Self { rows, compression, text }
    }
}

/// Appends a field of CSV, in quotes if it needs them. An empty one gets them, too, so that it differs from null.
fn put_field(out: &mut Vec<u8>, text: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    text(out);
    if out[start..].trim_ascii().is_empty()
        || out[start..].iter().any(|byte| matches!(byte, b',' | b'"' | b'\r' | b'\n'))
    {
        let text = out.split_off(start);
        out.push(b'"');
        out.extend(text.into_iter().flat_map(|byte| std::iter::repeat_n(byte, 1 + usize::from(byte == b'"'))));
        out.push(b'"');
    }
}

impl OutputFormat for TextOutput {
    fn block_bytes(&self) -> usize {
        BLOCK_BYTES
    }

    fn begin(&self) -> Result<Box<dyn Encoder>, String> {
        Ok(Box::new(self.clone()))
    }
}

impl Encoder for TextOutput {
    fn write(&mut self, records: &Records<'_>, rows: Range<usize>) -> Result<(), String> {
        for row in rows {
            let (start, text) = (self.text.len(), &mut self.text);
            match (&self.rows, records.payloads.get(row)) {
                // In JSON, a line end can only stand between tokens.
                (TextRows::Json, Some(payload)) if payload.contains(&b'\n') => {
                    text.extend(payload.iter().filter(|it| !b"\r\n".contains(it)))
                }
                (TextRows::Json | TextRows::Lines, Some(payload)) => text.extend_from_slice(payload),
                (TextRows::Json | TextRows::Lines, None) => records.typed()?.put_json(row, text),
                (TextRows::FirstField, _) => records.typed()?.get(0, row).put_text(&Kind::String, text),
                (TextRows::Csv(columns), _) => {
                    for (position, field) in columns.iter() {
                        match records.typed()?.get(position, row) {
                            Cell::Null => {}
                            cell => put_field(text, |text| cell.put_text(&field.of.kind, text)),
                        }
                        text.push(b',');
                    }
                    text.pop();
                    // Readers skip an empty line.
                    if text.len() == start {
                        text.extend_from_slice(b"\"\"");
                    }
                }
            }
            text.push(b'\n');
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        self.text.len()
    }

    fn flush(&mut self) -> Result<Vec<u8>, String> {
        let text = std::mem::take(&mut self.text);
        let compressed = match self.compression {
            SinkCompression::Gzip if !text.is_empty() => {
                let mut member = GzEncoder::new(Vec::new(), flate2::Compression::default());
                member.write_all(&text).and_then(|()| member.finish())
            }
            SinkCompression::Zstd if !text.is_empty() => zstd::bulk::compress(&text, zstd::DEFAULT_COMPRESSION_LEVEL),
            _ => Ok(text),
        };
        compressed.map_err(|error| error.to_string())
    }
}
