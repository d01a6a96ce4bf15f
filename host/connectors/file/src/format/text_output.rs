//! Writes lines, CSV and JSON lines. Each block is compressed by itself, so an open file needs no compressor's memory.

use std::io::Write;

use flate2::write::GzEncoder;
use millrace_formats::typed::{Cell, Kind, Row};

use super::interface::{Columns, Encoder, OutputFormat};
use crate::local::SinkCompression;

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
    fn write(&mut self, payload: &[u8], row: &Row) -> Result<(), String> {
        let (start, text) = (self.text.len(), &mut self.text);
        match &self.rows {
            // In JSON, a line end can only stand between tokens.
            TextRows::Json if payload.contains(&b'\n') => {
                text.extend(payload.iter().filter(|it| !b"\r\n".contains(it)))
            }
            TextRows::Json | TextRows::Lines => text.extend_from_slice(payload),
            TextRows::FirstField => match row.fields().first() {
                None | Some(Cell::Null) => {}
                Some(cell) => row.put_text(&Kind::String, *cell, text),
            },
            TextRows::Csv(columns) => {
                for (position, field) in columns.iter() {
                    match row.fields()[position] {
                        Cell::Null => {}
                        cell => put_field(text, |text| row.put_text(&field.of.kind, cell, text)),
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
