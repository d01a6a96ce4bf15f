//! Turns the lines of a file into rows.

use millrace_connector_api::ConnectorError;
use millrace_formats::csv::{CsvParser, CsvRecord, Fed};
use millrace_formats::json::Reader;
use millrace_formats::line::{Line, LineEnd, Malformed};
use millrace_formats::text::write_string;
use millrace_formats::typed::{Cell, Kind, RowType, parse_text};
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::{BatchBuilder, encode_fields};
use serde::de::IgnoredAny;

use super::csv_layout::CsvLayout;
use crate::partition::{LINE_FIELD, Partition};
use crate::source::options::FileSourceOptions;

pub struct Records {
    kind: RecordKind,
    partition: Partition,
    /// Buffer for a row.
    row: Vec<u8>,
}

pub enum RecordKind {
    Lines,
    Json,
    Csv(Box<CsvRecords>),
}

pub struct CsvRecords {
    parser: CsvParser,
    layout: CsvLayout,
    schema: Option<RowType>,
    null_literal: Option<String>,
    /// Whether a line with an open quote is surely a whole record.
    has_single_lines: bool,
    /// False if the number of fields is merely that of the first record, which may be the bad one.
    has_named_columns: bool,
    /// The delimiter, if lines that have nothing else are left out.
    empty_rows_of: Option<u8>,
}

impl RecordKind {
    pub fn csv(layout: CsvLayout, options: &FileSourceOptions) -> Self {
        Self::Csv(Box::new(CsvRecords {
            parser: CsvParser::new(options.syntax(), options.multiline(), layout.fields),
            layout,
            schema: options.schema.clone(),
            null_literal: options.null_literal.clone(),
            has_single_lines: options.rules_out_multiline(),
            has_named_columns: options.header() || options.columns.is_some(),
            empty_rows_of: options.skip_empty_rows.then(|| options.syntax().delimiter),
        }))
    }
}

impl Records {
    pub fn new(kind: RecordKind, partition: Partition) -> Self {
        Self { kind, partition, row: Vec::new() }
    }

    pub fn is_json(&self) -> bool {
        matches!(self.kind, RecordKind::Json)
    }

    /// Returns whether a record has begun but not ended.
    #[inline]
    pub fn is_open(&self) -> bool {
        matches!(&self.kind, RecordKind::Csv(csv) if csv.parser.is_open())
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
        let Self { kind, partition, row } = self;
        row.clear();
        match kind {
            RecordKind::Json if line.content.trim_ascii().is_empty() => return Ok(()),
            RecordKind::Json if checks_json || !partition.is_empty() => check_json(path, line)?,
            RecordKind::Json | RecordKind::Lines => {}
            RecordKind::Csv(csv) => return csv.take(path, line, partition, row, out),
        }
        if partition.is_empty() {
            out.push(None, None, line.content);
            return Ok(());
        }
        if let RecordKind::Json = kind {
            let (object, mut names) = (line.content.trim_ascii(), Vec::new());
            let text = String::from_utf8_lossy(object);
            let read =
                Reader::new(&text, ()).members(|reader, name| reader.skip().map(|_| names.push(name.to_owned())));
            let remedy = "correct the line, or read the file with the format \"lines\" (SQL: 'raw')";
            read.map_err(|_| {
                ConnectorError::bad_record(
                    path,
                    line.position,
                    "it is not a JSON object, which \"partitions\" requires",
                    remedy,
                )
            })?;
            row.extend_from_slice(if names.is_empty() { b"{}" } else { object });
            partition.add_to(row, |name| names.iter().any(|own| own == name));
        } else {
            row.extend_from_slice(format!("{{\"{LINE_FIELD}\":").as_bytes());
            write_string(line.content, row);
            row.push(b'}');
            partition.add_to(row, |_| false);
        }
        push(path, line.position, row, out)
    }

    /// Returns whether nothing that is appended to a line without a line end can change its record. That holds for a
    /// JSON object, array or string that is closed, or that is already wrong.
    pub fn is_decided(&self, line: &[u8]) -> bool {
        self.is_json()
            && matches!(line.trim_ascii_end().last(), Some(b'}' | b']' | b'"'))
            && !serde_json::from_slice::<IgnoredAny>(line).is_err_and(|error| error.is_eof())
    }

    /// Forgets a bad line, if the next record surely begins with the next line. Returns whether it does.
    /// `unparsed` is the line if the parser has not seen it.
    pub fn forget(&mut self, unparsed: Option<&[u8]>) -> bool {
        match &mut self.kind {
            RecordKind::Csv(csv) if !csv.has_named_columns && unparsed.is_none() => false,
            RecordKind::Csv(csv) => csv.parser.forget(unparsed, csv.has_single_lines),
            RecordKind::Lines | RecordKind::Json => true,
        }
    }

    /// Fails if the file ends inside a record.
    pub fn finish(&self, path: &str) -> Result<(), ConnectorError> {
        match &self.kind {
            RecordKind::Csv(csv) => csv.parser.finish().map_err(|error| ConnectorError::malformed(path, error)),
            RecordKind::Lines | RecordKind::Json => Ok(()),
        }
    }
}

impl CsvRecords {
    fn take(
        &mut self,
        path: &str,
        line: Line<'_>,
        partition: &Partition,
        row: &mut Vec<u8>,
        out: &mut BatchBuilder,
    ) -> Result<(), ConnectorError> {
        if let Some(delimiter) = self.empty_rows_of
            && line.content.iter().all(|byte| *byte == delimiter)
            && !self.parser.is_open()
            && !path.rsplit('/').next().is_some_and(|name| name.starts_with("part-"))
        {
            return Ok(());
        }
        let fed = self.parser.feed(line).map_err(|error| ConnectorError::malformed(path, error))?;
        let Fed::Record(record) = fed else { return Ok(()) };
        if record.len() != self.layout.fields {
            return if record.is_blank() { Ok(()) } else { Err(self.layout.mismatch(path, &record)) };
        }
        let wanted = &self.layout.wanted;
        if let Some(schema) = &self.schema {
            put_typed(schema, self.null_literal.as_deref(), &record, wanted, row).map_err(|reason| {
                let remedy = "correct the record, or the options \"schema\" and \"null-literal\" (SQL: the column \
                              types and 'csv.null-literal')";
                ConnectorError::bad_record(path, record.position, reason, remedy)
            })?;
            partition.add_to(row, |name| schema.position(name).is_some());
        } else {
            let fields = wanted.iter().map(|&at| record.field(at)).chain(partition.texts());
            // A column may be selected several times, and each selection has an entry in the row's table.
            encode_fields(fields, row)
                .map_err(|_| ConnectorError::malformed(path, Malformed::too_long(record.position)))?;
        }
        push(path, record.position, row, out)
    }
}

fn push(path: &str, position: u64, row: &[u8], out: &mut BatchBuilder) -> Result<(), ConnectorError> {
    if row.len() > RECORD_BYTES_MAX as usize {
        return Err(ConnectorError::malformed(path, Malformed::too_long(position)));
    }
    out.push(None, None, row);
    Ok(())
}

/// Turns the fields of a record into a typed row.
fn put_typed(
    schema: &RowType,
    null: Option<&str>,
    record: &CsvRecord<'_>,
    wanted: &[usize],
    out: &mut Vec<u8>,
) -> Result<(), String> {
    for (field, at) in schema.fields().iter().zip(wanted) {
        let (kind, text, mut bytes) = (&field.of.kind, String::from_utf8_lossy(record.field(*at)), Vec::new());
        let is_null = null.map_or(text.is_empty() && *kind != Kind::String, |null| text == *null);
        let cell = match (is_null, field.of.is_nullable) {
            (true, true) => Ok(Cell::Null),
            (true, false) => Err("it is null, but its type is NOT NULL".to_owned()),
            (false, _) => parse_text(kind, &text, &mut bytes),
        };
        out.push(if out.is_empty() { b'{' } else { b',' });
        out.extend_from_slice(&field.label);
        cell.map_err(|reason| format!("column {:?}: {reason}", field.name))?.put_json(kind, out);
    }
    out.push(b'}');
    Ok(())
}

fn check_json(path: &str, line: Line<'_>) -> Result<(), ConnectorError> {
    let checked: Result<IgnoredAny, _> = serde_json::from_slice(line.content);
    checked.map(|_| ()).map_err(|error| {
        let remedy = if line.end == LineEnd::None && error.is_eof() {
            "the last line may be incomplete: if a program is still writing the file, run the job again later"
        } else {
            "each line must be exactly one JSON value; correct the line, or convert a document with `jq -c . FILE`"
        };
        ConnectorError::bad_record(path, line.position, format!("it is not one JSON value ({error})"), remedy)
    })
}
