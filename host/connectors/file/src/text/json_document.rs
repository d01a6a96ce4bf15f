//! Takes the records of a JSON file that does not have one record on each line.
//!
//! Invariant: a new reader can resume at the end of any record. What follows the record says whether it was in an
//! array, so offsets need no further state.

use millrace_connector_api::ConnectorError;
use millrace_types::RECORD_BYTES_MAX;

use super::json_syntax::{JsonLayout, gap_length, indentation, layout_of, may_hide_records, tidy, value};
use super::lines::LineReader;

/// Returns the layout of a file and its first record, or `None` if its writer has not got that far. Takes no text.
pub async fn read_layout(lines: &mut LineReader) -> Result<Option<(JsonLayout, Vec<u8>)>, ConnectorError> {
    loop {
        let head = lines.rest();
        let text = &head[gap_length(head)..];
        let is_whole = || text.is_empty() || value(text, 0, false).is_some();
        let is_final = head.len() > RECORD_BYTES_MAX as usize || lines.is_complete() || lines.has_ended() && is_whole();

        if let Some((layout, first)) = layout_of(head, is_final) {
            let mut record = Vec::new();
            tidy(first, &mut record);
            return Ok(Some((layout, record)));
        }
        if lines.has_ended() {
            return Ok(None);
        }
        lines.peek_further().await?;
    }
}

/// The result of [`JsonDocument::next`].
pub enum Element {
    /// The record at this position is in [`JsonDocument::record`].
    Record(u64),
    /// The record at this position is malformed. Reading can continue after it.
    Bad(u64, ConnectorError),
    NeedMore,
    /// The file ends before its writer has finished the next record.
    Unfinished,
    /// No further record begins in the split.
    End,
}

pub struct JsonDocument {
    layout: JsonLayout,
    /// Whether an array is known to be open. A `[` then begins an element.
    is_in_array: bool,
    /// The last record, on one line.
    pub record: Vec<u8>,
}

impl JsonDocument {
    pub fn new(layout: JsonLayout) -> Self {
        Self { layout, is_in_array: false, record: Vec::new() }
    }

    /// Takes the next record, if it begins before `end`.
    pub fn next(&mut self, path: &str, lines: &mut LineReader, end: u64) -> Result<Element, ConnectorError> {
        loop {
            let (gap, text) = lines.rest().split_at(gap_length(lines.rest()));
            let position = lines.position() + gap.len() as u64;

            match text.first() {
                None if lines.has_ended() => return Ok(self.finish(path, lines, position, end)),
                None if gap.len() > RECORD_BYTES_MAX as usize => return Err(too_long(path, lines.position())),
                None => return Ok(Element::NeedMore),
                Some(_) if position >= end => return Ok(Element::End),
                Some(b',') => self.is_in_array |= self.layout == JsonLayout::Array,
                Some(b']') => self.is_in_array = false,
                Some(b'[') if !self.is_in_array => self.is_in_array = true,
                Some(_) => return self.take_record(path, lines, gap.len()),
            }
            lines.drop_front(gap.len() + 1);
        }
    }

    fn take_record(&mut self, path: &str, lines: &mut LineReader, gap_bytes: usize) -> Result<Element, ConnectorError> {
        let (gap, text) = lines.rest().split_at(gap_bytes);
        let position = lines.position() + gap_bytes as u64;
        let is_final = lines.is_complete() || text.len() > RECORD_BYTES_MAX as usize;
        let Some(found) = value(text, indentation(gap).unwrap_or(0), is_final) else {
            return Ok(if lines.has_ended() { Element::Unfinished } else { Element::NeedMore });
        };
        if found.length > RECORD_BYTES_MAX as usize {
            return Err(too_long(path, position));
        }

        // The next record keeps its indentation.
        let own = text[..found.length].trim_ascii_end();
        self.record.clear();
        let has_stray_quote = tidy(own, &mut self.record);

        let is_next_on_own_line = found.length < text.len() && indentation(&text[own.len()..found.length]).is_some();
        let is_end_unclear = if found.is_closed { has_stray_quote } else { !is_next_on_own_line };
        if is_end_unclear && may_hide_records(own) {
            let reason = "a bracket or a quote is not closed, so it is not clear where the next record begins";
            let remedy = "correct the record; it cannot be skipped without losing the records after it";
            return Err(ConnectorError::bad_record(path, position, reason, remedy));
        }

        let element = if !found.is_closed {
            // A truncated file is one error, not a second one for its array.
            self.is_in_array &= found.length < text.len();
            let reason = "it is not one JSON value (a bracket or a quote is not closed)";
            Element::Bad(position, ConnectorError::bad_record(path, position, reason, REMEDY))
        } else if let Err(error) = simdutf8::compat::from_utf8(own) {
            Element::Bad(position, lines.invalid_text(position, position + error.valid_up_to() as u64))
        } else {
            Element::Record(position)
        };
        lines.drop_front(gap_bytes + own.len());
        Ok(element)
    }

    /// Handles the end of the file, which is at `position`.
    fn finish(&mut self, path: &str, lines: &LineReader, position: u64, end: u64) -> Element {
        if lines.is_truncated {
            return Element::Unfinished;
        }
        // The rest of a monitored file belongs to later splits.
        if !self.is_in_array || lines.opened.is_monitored || position > end {
            return Element::End;
        }

        self.is_in_array = false;
        self.record.clear();
        let reason = "the file ends before its JSON array is closed";
        Element::Bad(position, ConnectorError::bad_record(path, position, reason, REMEDY))
    }
}

const REMEDY: &str = "check that the file is complete and correct it, or skip malformed records with \"undecodable\" \
                      (SQL: 'json.ignore-parse-errors')";

fn too_long(path: &str, position: u64) -> ConnectorError {
    let remedy = "if the records are in an array inside one large object, extract them with `jq -c '.FIELD[]' FILE`";
    ConnectorError::bad_record(path, position, format!("it is longer than {RECORD_BYTES_MAX} bytes"), remedy)
}
