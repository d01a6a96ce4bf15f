//! Turns the lines of a file into rows.

use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::{BatchBuilder, encode_fields};
use serde::de::IgnoredAny;

use super::csv_layout::CsvLayout;
use super::options::FileSourceOptions;
use crate::ConnectorError;
use crate::formats::{CsvParser, Fed, Line, LineEnd, too_long};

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
}

impl Records {
    pub fn csv(layout: CsvLayout, options: &FileSourceOptions) -> Self {
        let parser = CsvParser::new(options.delimiter(), options.multiline(), layout.fields);
        Self::Csv(Box::new(CsvRecords { parser, layout, row: Vec::new() }))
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
        if let Fed::Record(record) = self.parser.feed(path, line)? {
            if record.len() != self.layout.fields {
                return if record.is_blank() { Ok(()) } else { Err(self.layout.mismatch(path, &record)) };
            }
            self.row.clear();
            let fields = self.layout.wanted.iter().map(|&at| record.field(at));
            let encoded = encode_fields(fields, &mut self.row);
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
            "each line must be exactly one JSON value; correct the line"
        };
        ConnectorError::bad_record(path, line.position, format!("it is not one JSON value ({error})"), remedy)
    })
}
