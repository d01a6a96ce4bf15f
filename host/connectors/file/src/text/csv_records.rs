//! Turns the lines of a CSV file into rows.

use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_formats::csv::{CsvParser, CsvRecord, Fed, NULL_FIELD};
use millrace_formats::line::{Line, Malformed};
use millrace_formats::typed::{Cell, Kind, RowType, parse_text};
use millrace_wire::encode_fields;

use super::csv_layout::{CsvColumn, CsvLayout};
use crate::partition::{FolderValue, HIVE_NULL, Partition};
use crate::source::options::FileSourceOptions;

pub struct CsvRecords {
    pub parser: CsvParser,
    layout: CsvLayout,
    options: Arc<FileSourceOptions>,
    /// Set if a line of the current record has invalid bytes. The record is still parsed, to find its end.
    pub invalid_text: Option<ConnectorError>,
    /// Without quotes, an empty line is the only way to write a single empty field.
    keeps_empty_lines: bool,
}

impl CsvRecords {
    pub fn new(layout: CsvLayout, options: &Arc<FileSourceOptions>) -> Self {
        let keeps_empty_lines =
            options.table && !options.header() && layout.fields == 1 && options.syntax().quote.is_none();
        let parser = options.csv_parser(layout.delimiter);
        Self { parser, layout, options: Arc::clone(options), invalid_text: None, keeps_empty_lines }
    }

    /// Writes the row that a line completes, and returns its position. After an error, the parser is still open if the
    /// end of the record is unknown.
    pub fn take(
        &mut self,
        path: &str,
        line: Line<'_>,
        partition: &Partition,
        row: &mut Vec<u8>,
    ) -> Result<Option<u64>, ConnectorError> {
        let is_ignored = !self.parser.is_open() && self.is_ignored(path, line.content);
        let Self { parser, layout, options, invalid_text, keeps_empty_lines } = self;

        let fed = if is_ignored { Ok(Fed::Blank) } else { parser.feed(line) };
        let record = match fed {
            Ok(Fed::Record(record)) => record,
            Ok(Fed::Continues) => return Ok(None),
            Ok(Fed::Blank) if *keeps_empty_lines && line.content.is_empty() => CsvRecord::empty(line.position),
            Ok(Fed::Blank) => {
                *invalid_text = None;
                return Ok(None);
            }
            Err(error) => return Err(invalid_text.take().unwrap_or_else(|| ConnectorError::malformed(path, error))),
        };
        if let Some(error) = invalid_text.take() {
            return Err(error);
        }

        if record.len() != layout.fields {
            let is_markdown_fence = record.len() == 1 && record.field(0).starts_with(b"```");
            if record.is_blank() || is_markdown_fence {
                return Ok(None);
            }
            layout.check_field_count(path, &record, options)?;
        }

        let trims = options.trim_spaces == Some(true);
        let null = if options.table || options.schema.is_some() { NULL_FIELD } else { HIVE_NULL.as_bytes() };
        let fields = layout.wanted.iter().map(|column| match column {
            CsvColumn::Field(at) if *at >= record.len() => null,
            CsvColumn::Field(at) if trims => record.field(*at).trim_ascii(),
            CsvColumn::Field(at) => record.field(*at),
            CsvColumn::Folder(FolderValue::Text(text)) => text.as_bytes(),
            CsvColumn::Folder(FolderValue::Null) => null,
        });

        if let Some(schema) = &options.schema {
            put_typed(schema, options.null_literal.as_deref(), fields, row).map_err(|reason| {
                let remedy = "correct the record, or the options \"schema\" and \"null-literal\" (SQL: the column \
                              types and 'csv.null-literal')";
                ConnectorError::bad_record(path, record.position, reason, remedy)
            })?;
            partition.add_to(row, |name| schema.position(name).is_some());
        } else {
            // A column may be selected several times, and each selection has an entry in the row's table.
            encode_fields(fields.chain(partition.texts()), row)
                .map_err(|_| ConnectorError::malformed(path, Malformed::too_long(record.position)))?;
        }
        Ok(Some(record.position))
    }

    /// Returns whether the options say that a line between records is not data.
    #[inline]
    fn is_ignored(&self, path: &str, line: &[u8]) -> bool {
        let is_empty_row = self.options.skip_empty_rows
            && line.iter().all(|byte| *byte == self.layout.delimiter)
            && !path.rsplit('/').next().is_some_and(|name| name.starts_with("part-"));
        is_empty_row || self.options.skip_prefix.as_ref().is_some_and(|prefix| line.starts_with(prefix.as_bytes()))
    }
}

/// Turns the fields of a record into a typed row.
fn put_typed<'a>(
    schema: &RowType,
    null: Option<&str>,
    fields: impl Iterator<Item = &'a [u8]>,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    for (field, given) in schema.fields().iter().zip(fields) {
        let (kind, text, mut bytes) = (&field.of.kind, String::from_utf8_lossy(given), Vec::new());
        let is_null =
            given == NULL_FIELD || null.map_or(text.is_empty() && *kind != Kind::String, |null| text == *null);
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
