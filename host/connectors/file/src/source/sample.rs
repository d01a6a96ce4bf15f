//! Reads the beginnings of some CSV or JSON files, from which SQL infers their columns. It also reads the end of a CSV
//! file, because a report has its totals there. All functions block.

use std::io::{self, Cursor, Read};
use std::ops::Range;
use std::path::Path;

use millrace_connector_api::ConnectorError;
use millrace_formats::sample::SampledFile;

use super::options::FileFormat;
use super::reading::Reading;
use crate::file_system::Found;
use crate::text::compression::{Bytes, Codec};
use crate::text::content::{Content, Store, is_truncated};
use crate::text::foreign::check_is_text;
use crate::text::json_syntax::{JsonLayout, gap_length, indentation, layout_of, tidy, value};
use crate::text::text_form::{HEAD_BYTES, TextForm, Transcoder};

/// Limits of a whole sample. Bytes are counted after decompression.
const SAMPLE_BYTES_MAX: usize = 2 * 1024 * 1024;
const SAMPLE_FILES_MAX: usize = 8;

/// Limits what is read of a compressed file that yields little or no text.
const STORED_BYTES_MAX: u64 = 4 * SAMPLE_BYTES_MAX as u64;

/// How much is read of a file's end. The number is even, so that the read begins at a code unit of UTF-16.
const ENDING_BYTES: u64 = 16 * 1024;

/// Samples the first file, the last one, and others at even distances between them.
pub fn read(reading: &Reading, mut files: Vec<Found>) -> Result<Vec<SampledFile>, ConnectorError> {
    files.retain(|file| file.bytes > 0);
    files.sort_by(|one, other| one.path.cmp(&other.path));
    if files.is_empty() {
        return Err(ConnectorError::no_schema("its path has no file with data to infer them from"));
    }

    let count = files.len().min(SAMPLE_FILES_MAX);
    let mut remaining_bytes = SAMPLE_BYTES_MAX;
    let mut sample = Vec::new();
    for index in 0..count {
        let file = &files[index * (files.len() - 1) / (count - 1).max(1)];
        let head = Head::read(reading, file, remaining_bytes / (count - index))?;
        remaining_bytes -= head.text.len();

        let options = &reading.options;
        let text = if options.format == FileFormat::Csv { head.lines() } else { head.json_records(options.multiline) };
        let unusable = |why: &str| ConnectorError::no_schema(format!("\"{}\" {why}", file.path));
        if text.is_empty() && !head.is_whole {
            let bytes = head.text.len();
            return Err(unusable(&format!("has no complete record in the {bytes} bytes that are sampled")));
        }
        if !options.skips_undecodable() && std::str::from_utf8(&text).is_err() {
            return Err(unusable(
                "has invalid characters; set 'csv.charset' or 'json.charset' to its encoding, such as 'windows-1252'",
            ));
        }

        let needs_ending = options.format == FileFormat::Csv && !head.is_whole;
        let ending = if needs_ending { read_ending(reading, file, head.form)? } else { String::new() };
        sample.push(SampledFile { path: file.path.clone(), text: String::from_utf8_lossy(&text).into_owned(), ending });
    }
    Ok(sample)
}

/// Opens a file, of which the caller will read `range`.
fn open(reading: &Reading, file: &Found, range: Range<u64>) -> Result<Store, ConnectorError> {
    // A local file may be a log that grows meanwhile, which a piece would report as a lost file.
    if reading.options.is_local_text() {
        return Ok(Content::open(&reading.roots.resolve(&file.path)?, &reading.roots)?.0.store);
    }
    Ok(Store::Once(reading.piece(file, range)?.0))
}

/// Returns the last whole lines of a file. A compressed file gives none, since all of it would have to be read.
fn read_ending(reading: &Reading, file: &Found, form: TextForm) -> Result<String, ConnectorError> {
    let path = Path::new(&file.path);
    let codec = reading.options.codec(Codec::of_name(path));
    if codec != Codec::None {
        return Ok(String::new());
    }

    let start = file.bytes.saturating_sub(ENDING_BYTES);
    let content = Content { store: open(reading, file, start..file.bytes)?, codec, length: file.bytes };
    let stream = content.stream_from(start).map_err(ConnectorError::io("read", path))?;
    let mut bytes = Vec::new();
    is_truncated(decoded(stream, form).read_to_end(&mut bytes)).map_err(ConnectorError::io("read", path))?;

    let text = String::from_utf8_lossy(&bytes);
    let whole_lines: Vec<_> = text.split(char::from(form.line_end)).skip(1).collect();
    Ok(whole_lines.join("\n"))
}

fn decoded(stream: Bytes, form: TextForm) -> Bytes {
    match form.encoding {
        Some(encoding) => Box::new(Transcoder::new(stream, encoding)),
        None => stream,
    }
}

/// The beginning of a file's text.
struct Head {
    text: Vec<u8>,
    form: TextForm,
    /// Whether the file has no further text.
    is_whole: bool,
}

impl Head {
    fn read(reading: &Reading, file: &Found, bytes_max: usize) -> Result<Self, ConnectorError> {
        let path = Path::new(&file.path);
        let options = &reading.options;
        let store = open(reading, file, 0..bytes_max as u64)?;
        let codec = options.codec(Codec::of_name(path));
        let content = Content { store, codec, length: file.bytes.min(STORED_BYTES_MAX) };

        let read = content.stream().and_then(|stream| read_up_to(stream, bytes_max));
        let (mut bytes, has_ended) = read.map_err(ConnectorError::io("read", path))?;
        let mut form = TextForm::of_head(&bytes, options.encoding());
        check_is_text(path, &bytes[..bytes.len().min(HEAD_BYTES)], form.encoding)?;

        let stream = decoded(Box::new(Cursor::new(bytes.split_off(form.begin as usize))), form);
        let (text, is_all_decoded) = read_up_to(stream, bytes_max).map_err(ConnectorError::io("read", path))?;

        let has_quotes = options.format == FileFormat::Csv;
        form.find_line_end(text.as_slice(), has_quotes).map_err(ConnectorError::io("read", path))?;
        Ok(Self { text, form, is_whole: has_ended && is_all_decoded })
    }

    /// Returns the complete lines, separated by line feeds.
    fn lines(&self) -> Vec<u8> {
        let line_end = self.form.line_end;
        let length = if self.is_whole { Some(self.text.len()) } else { memchr::memrchr(line_end, &self.text) };
        let complete = &self.text[..length.unwrap_or(0)];
        complete.iter().map(|byte| if *byte == line_end { b'\n' } else { *byte }).collect()
    }

    /// Returns the complete records, each on one line.
    fn json_records(&self, multiline: Option<bool>) -> Vec<u8> {
        let mut records = Vec::new();
        let mut add = |record: &[u8]| {
            tidy(record, &mut records);
            records.push(b'\n');
        };

        let is_document = !matches!(layout_of(&self.text, true), Some((JsonLayout::Lines, _)));
        if !multiline.unwrap_or(is_document) {
            self.lines().split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).for_each(add);
            return records;
        }

        let mut rest = self.text.as_slice();
        let mut is_in_array = false;
        loop {
            let (gap, text) = rest.split_at(gap_length(rest));
            let mut length = 1;
            match text.first() {
                None => break,
                Some(b',') => {}
                Some(b']') => is_in_array = false,
                Some(b'[') if !is_in_array => is_in_array = true,
                Some(_) => {
                    let Some(found) = value(text, indentation(gap).unwrap_or(0), self.is_whole) else { break };
                    length = found.length.max(1);
                    add(&text[..length]);
                }
            }
            rest = &text[length..];
        }
        records
    }
}

/// Also returns whether the stream has ended properly before the limit.
fn read_up_to(stream: Bytes, bytes_max: usize) -> io::Result<(Vec<u8>, bool)> {
    let mut bytes = Vec::new();
    let is_cut = is_truncated(stream.take(bytes_max as u64).read_to_end(&mut bytes))?;
    let has_ended = !is_cut && bytes.len() < bytes_max;
    Ok((bytes, has_ended))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cut_off(text: &str, line_end: u8) -> Head {
        Head { text: text.into(), form: TextForm { line_end, ..TextForm::of_head(b"", None) }, is_whole: false }
    }

    #[test]
    fn a_record_that_the_limit_cuts_off_is_left_out() {
        assert_eq!(cut_off("day\r2026-01-31\r2026-0", b'\r').lines(), b"day\n2026-01-31");
        for json in ["{\"a\": 1}\n{\"a\": 2", "[\n  {\n    \"a\": 1\n  },\n  {\"a\": 2"] {
            assert_eq!(cut_off(json, b'\n').json_records(None), b"{\"a\":1}\n");
        }
    }
}
