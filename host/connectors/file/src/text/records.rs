//! Turns the lines of a file, or the records of a JSON document, into rows.

use millrace_connector_api::ConnectorError;
use millrace_formats::json::Reader;
use millrace_formats::line::{Line, LineEnd, Malformed};
use millrace_formats::text::write_string;
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::BatchBuilder;
use serde::de::IgnoredAny;

use super::csv_records::{CsvRecords, QuotedLines};
use super::json_columns::JsonColumns;
use super::json_syntax::{is_untidy, tidy};
use super::text_form::BYTE_ORDER_MARK;
use crate::partition::{LINE_FIELD, Partition};
use crate::source::counts::Counts;

pub struct Records {
    pub kind: RecordKind,
    partition: Partition,
    /// Buffers for a row, and for JSON without its comments.
    row: Vec<u8>,
    tidied: Vec<u8>,
}

pub enum RecordKind {
    Lines,
    JsonLines,
    Json { columns: JsonColumns, is_unchecked: bool },
    Csv(Box<CsvRecords>),
}

impl Records {
    pub fn new(kind: RecordKind, partition: Partition) -> Self {
        Self { kind, partition, row: Vec::new(), tidied: Vec::new() }
    }

    pub fn is_json(&self) -> bool {
        matches!(self.kind, RecordKind::JsonLines | RecordKind::Json { .. })
    }

    /// Returns whether a record has begun but not ended.
    #[inline]
    pub fn is_open(&self) -> bool {
        matches!(&self.kind, RecordKind::Csv(csv) if csv.parser.is_open())
    }

    /// Returns whether a tidy JSON object becomes a row as it is, provided that it needs no validation.
    pub fn passes_json_objects(&self) -> bool {
        let is_complete = match &self.kind {
            RecordKind::Json { columns, .. } => columns.is_settled(),
            RecordKind::JsonLines => true,
            RecordKind::Lines | RecordKind::Csv(_) => false,
        };
        is_complete && self.partition.is_empty()
    }

    /// Appends the row that a line completes, if any.
    #[inline]
    pub fn take(
        &mut self,
        path: &str,
        line: Line<'_>,
        checks_json: bool,
        out: &mut BatchBuilder,
    ) -> Result<(), ConnectorError> {
        let Self { kind, partition, row, tidied } = self;
        row.clear();

        // The copy may borrow from the buffers.
        let mut line = line;
        // Partition fields are added to a checked object. Any other text is wrapped in an object that has them.
        let is_wrapped = match kind {
            RecordKind::Csv(csv) => {
                let completed = csv.take(path, line, partition, row)?;
                return completed.map_or(Ok(()), |position| push(path, position, row, out));
            }
            RecordKind::Lines => true,
            RecordKind::JsonLines => {
                if !matches!(line.content, [b'{', ..]) {
                    line.content = line.content.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line.content);
                    if line.content.trim_ascii().is_empty() {
                        return Ok(());
                    }
                }
                if checks_json {
                    check_json(path, line)?;
                }
                false
            }
            RecordKind::Json { columns, is_unchecked } => {
                if is_untidy(line.content) {
                    line.content = tidy_line(line.content, tidied);
                    if line.content.is_empty() {
                        return Ok(());
                    }
                }
                if checks_json {
                    check_json(path, line)?;
                }
                line.content = columns.complete(line.content);
                *is_unchecked
            }
        };

        if partition.is_empty() {
            return push(path, line.position, line.content, out);
        }
        if is_wrapped {
            row.push(b'{');
            write_string(LINE_FIELD, row);
            row.push(b':');
            write_string(line.content, row);
            row.push(b'}');
            partition.add_to(row, |_| false);
        } else if let Err(error) = extend_object(path, line, partition, row) {
            // If the source does not check records, the operator that decodes this one reports it.
            return if checks_json { Err(error) } else { push(path, line.position, line.content, out) };
        }
        push(path, line.position, row, out)
    }

    /// Takes a line with invalid bytes. Returns its error once its record has ended.
    pub fn take_invalid(&mut self, path: &str, line: Line<'_>, error: ConnectorError) -> Result<(), ConnectorError> {
        let RecordKind::Csv(csv) = &mut self.kind else { return Err(error) };
        csv.invalid_text.get_or_insert(error);
        csv.take(path, line, &self.partition, &mut self.row).map(drop)
    }

    /// Returns whether nothing that is appended to a line without a line end can change its record. That holds for a
    /// JSON object, array or string that is closed, or that is already wrong.
    pub fn is_decided(&self, line: &[u8]) -> bool {
        self.is_json()
            && matches!(line.trim_ascii_end().last(), Some(b'}' | b']' | b'"'))
            && !serde_json::from_slice::<IgnoredAny>(line).is_err_and(|error| error.is_eof())
    }

    /// Describes the lines of the CSV record that has just failed.
    pub fn take_failed_lines(&mut self) -> QuotedLines {
        let RecordKind::Csv(csv) = &mut self.kind else { return QuotedLines::default() };
        std::mem::take(&mut csv.failed_lines)
    }

    /// Returns what CSV records have shown since the last call.
    pub fn take_counts(&mut self) -> Counts {
        let RecordKind::Csv(csv) = &mut self.kind else { return Counts::default() };
        std::mem::take(&mut csv.counts)
    }

    /// Forgets the record that has begun.
    pub fn reset(&mut self) {
        if let RecordKind::Csv(csv) = &mut self.kind {
            csv.parser.reset();
            csv.invalid_text = None;
        }
    }

    /// Fails if the file ends inside a record.
    pub fn finish(&self, path: &str) -> Result<(), ConnectorError> {
        let RecordKind::Csv(csv) = &self.kind else { return Ok(()) };
        csv.parser.finish().map_err(|error| ConnectorError::malformed(path, error))
    }
}

/// Returns the value on a line. Copies it only if more than white space has to be removed.
#[cold]
fn tidy_line<'a>(line: &'a [u8], buffer: &'a mut Vec<u8>) -> &'a [u8] {
    let trimmed = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line).trim_ascii();
    if !is_untidy(trimmed) {
        return trimmed;
    }

    buffer.clear();
    tidy(trimmed, buffer);
    buffer
}

/// Writes a JSON object together with the partition fields that it lacks.
fn extend_object(path: &str, line: Line<'_>, partition: &Partition, row: &mut Vec<u8>) -> Result<(), ConnectorError> {
    let object = line.content.trim_ascii();
    let text = String::from_utf8_lossy(object);
    let mut reader = Reader::new(&text, ());
    let mut names = Vec::new();

    let read = reader.members(|reader, name| reader.skip().map(|_| names.push(name.to_owned())));
    if read.and_then(|()| reader.end()).is_err() {
        let reason = "it is not a JSON object, which \"partitions\" requires";
        let remedy = "correct the line, or read the file with the format \"lines\" (SQL: 'raw')";
        return Err(ConnectorError::bad_record(path, line.position, reason, remedy));
    }

    row.extend_from_slice(if names.is_empty() { b"{}" } else { object });
    partition.add_to(row, |name| names.iter().any(|own| own == name));
    Ok(())
}

#[inline]
fn push(path: &str, position: u64, row: &[u8], out: &mut BatchBuilder) -> Result<(), ConnectorError> {
    if row.len() > RECORD_BYTES_MAX as usize {
        return Err(ConnectorError::malformed(path, Malformed::too_long(position)));
    }
    out.push(None, None, row);
    Ok(())
}

fn check_json(path: &str, line: Line<'_>) -> Result<(), ConnectorError> {
    let checked: Result<IgnoredAny, _> = serde_json::from_slice(line.content);
    checked.map(|_| ()).map_err(|error| {
        let remedy = if line.end == LineEnd::None && error.is_eof() {
            "the last line may be incomplete: if a program is still writing the file, run the job again later"
        } else {
            "correct the record, or skip it with \"undecodable\" (SQL: the format's 'ignore-parse-errors'); if records \
             span or share lines, use the format \"json\" with \"multiline\" (SQL: the format's 'multiline')"
        };
        ConnectorError::bad_record(path, line.position, format!("it is not one JSON value ({error})"), remedy)
    })
}
