//! Turns the lines of a file into rows.

use millrace_connector_api::ConnectorError;
use millrace_formats::typed::{Cell, Kind, Row, RowType};
use millrace_formats::{CsvParser, CsvRecord, Fed, Line, LineEnd, too_long};
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::{BatchBuilder, encode_fields};
use serde::de::IgnoredAny;

use super::csv_layout::CsvLayout;
use super::options::FileSourceOptions;

/// The kind of the records.
pub enum Records {
    Lines,
    Json,
    Csv(Box<CsvRecords>),
}

pub struct CsvRecords {
    parser: CsvParser,
    layout: CsvLayout,
    /// Buffer for a row.
    row: Vec<u8>,
    typed: Option<Typed>,
    /// Whether a line with an open quote is surely a whole record.
    has_single_lines: bool,
    /// False if the number of fields is merely that of the first record, which may be the bad one.
    has_named_columns: bool,
    /// The delimiter, if lines that have nothing else are left out.
    empty_rows_of: Option<u8>,
}

/// Turns the fields of a record into a typed row.
struct Typed {
    schema: RowType,
    null_literal: Option<String>,
    values: Row,
}

impl Typed {
    fn put(&mut self, record: &CsvRecord<'_>, wanted: &[usize], out: &mut Vec<u8>) -> Result<(), String> {
        self.values.clear();
        for (field, at) in self.schema.fields().iter().zip(wanted) {
            let (kind, text) = (&field.of.kind, String::from_utf8_lossy(record.field(*at)));
            let is_null =
                self.null_literal.as_ref().map_or(text.is_empty() && *kind != Kind::String, |null| text == *null);
            let cell = match (is_null, field.of.is_nullable) {
                (true, true) => Ok(Cell::Null),
                (true, false) => Err("it is null, but its type is NOT NULL".to_owned()),
                (false, _) => self.values.parse_text(kind, &text),
            };
            out.push(if out.is_empty() { b'{' } else { b',' });
            out.extend_from_slice(&field.label);
            self.values.put_json(kind, cell.map_err(|reason| format!("column {:?}: {reason}", field.name))?, out);
        }
        out.push(b'}');
        Ok(())
    }
}

impl Records {
    pub fn csv(layout: CsvLayout, options: &FileSourceOptions) -> Self {
        let parser = CsvParser::new(options.delimiter(), options.multiline(), layout.fields);
        let typed = |schema| Typed { schema, null_literal: options.null_literal.clone(), values: Row::default() };
        Self::Csv(Box::new(CsvRecords {
            parser,
            layout,
            row: Vec::new(),
            typed: options.schema.clone().map(typed),
            has_single_lines: options.rules_out_multiline(),
            has_named_columns: options.header() || options.columns.is_some(),
            empty_rows_of: options.skip_empty_rows.then(|| options.delimiter()),
        }))
    }

    /// Returns whether a record has begun but not ended.
    #[inline]
    pub fn is_open(&self) -> bool {
        matches!(self, Self::Csv(csv) if csv.parser.is_open())
    }

    /// Appends the row that a line completes, if any.
    #[inline]
    pub fn take(&mut self, path: &str, line: Line<'_>, out: &mut BatchBuilder) -> Result<(), ConnectorError> {
        match self {
            Self::Lines => out.push(None, None, line.content),
            Self::Json => {
                if !line.content.trim_ascii().is_empty() {
                    check_json(path, line)?;
                    out.push(None, None, line.content);
                }
            }
            Self::Csv(csv) => csv.take(path, line, out)?,
        }
        Ok(())
    }

    /// Returns whether nothing that is appended to a line without a line end can change its record. That holds for a
    /// JSON object, array or string that is closed, or that is already wrong.
    pub fn is_decided(&self, line: &[u8]) -> bool {
        matches!(self, Self::Json)
            && matches!(line.trim_ascii_end().last(), Some(b'}' | b']' | b'"'))
            && !serde_json::from_slice::<IgnoredAny>(line).is_err_and(|error| error.is_eof())
    }

    /// Forgets a bad line, if the next record surely begins with the next line. Returns whether it does.
    /// `unparsed` is the line if the parser has not seen it.
    pub fn forget(&mut self, unparsed: Option<&[u8]>) -> bool {
        match self {
            Self::Csv(csv) if !csv.has_named_columns && unparsed.is_none() => false,
            Self::Csv(csv) => csv.parser.forget(unparsed, csv.has_single_lines),
            Self::Lines | Self::Json => true,
        }
    }

    /// Fails if the file ends inside a record.
    pub fn finish(&self, path: &str) -> Result<(), ConnectorError> {
        match self {
            Self::Csv(csv) => csv.parser.finish(path),
            Self::Lines | Self::Json => Ok(()),
        }
    }
}

impl CsvRecords {
    fn take(&mut self, path: &str, line: Line<'_>, out: &mut BatchBuilder) -> Result<(), ConnectorError> {
        if let Some(delimiter) = self.empty_rows_of
            && line.content.iter().all(|byte| *byte == delimiter)
            && !self.parser.is_open()
            && !path.rsplit('/').next().is_some_and(|name| name.starts_with("part-"))
        {
            return Ok(());
        }
        if let Fed::Record(record) = self.parser.feed(path, line)? {
            if record.len() != self.layout.fields {
                return if record.is_blank() { Ok(()) } else { Err(self.layout.mismatch(path, &record)) };
            }
            self.row.clear();
            let encoded = match &mut self.typed {
                Some(typed) => Ok(typed.put(&record, &self.layout.wanted, &mut self.row).map_err(|reason| {
                    let remedy = "correct the record, \"schema\" or \"null-literal\"";
                    ConnectorError::bad_record(path, record.position, reason, remedy)
                })?),
                None => encode_fields(self.layout.wanted.iter().map(|&at| record.field(at)), &mut self.row),
            };
            // A column may be selected several times, and each selection has an entry in the row's table.
            if encoded.is_err() || self.row.len() > RECORD_BYTES_MAX as usize {
                return Err(too_long(path, record.position));
            }
            out.push(None, None, &self.row);
        }
        Ok(())
    }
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
