//! Turns the lines of a CSV file into rows.

use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_formats::csv::{CsvParser, CsvRecord, Fed, NULL_FIELD, Uneven, bad_field_count};
use millrace_formats::line::{Line, LineEnd, Malformed};
use millrace_protocol::DataCounter;
use millrace_wire::encode_fields;

use super::csv_layout::{CsvColumn, CsvLayout};
use super::csv_widths;
use crate::partition::Partition;
use crate::source::counts::Counts;
use crate::source::options::FileSourceOptions;

pub struct CsvRecords {
    pub parser: CsvParser,
    layout: CsvLayout,
    options: Arc<FileSourceOptions>,
    /// Set if a line of the current record has invalid bytes. The record is still parsed, to find its end.
    pub invalid_text: Option<ConnectorError>,
    /// Whether an empty line is a record of one empty field.
    keeps_empty_lines: bool,
    /// What the records have shown since the last report.
    pub counts: Counts,
    /// Describes the lines of the record that is open.
    open_lines: QuotedLines,
    /// Describes the lines of the record that has just failed for its number of fields.
    pub failed_lines: QuotedLines,
}

/// Which lines of a record with quoted line breaks could be records of their own.
#[derive(Debug, Default, Clone, Copy)]
pub struct QuotedLines {
    first_fits: bool,
    pub later_fitting: u64,
}

impl QuotedLines {
    /// Returns whether a stray quote has probably joined separate records, up to another quote such as an inch mark.
    pub fn are_separate(self) -> bool {
        self.first_fits && self.later_fitting > 0
    }
}

impl CsvRecords {
    pub fn new(layout: CsvLayout, options: &Arc<FileSourceOptions>) -> Self {
        // Without quotes, an empty line is the only way to write a single empty field.
        let keeps_empty = if options.header() { !options.skip_empty_rows } else { options.syntax().quote.is_none() };
        Self {
            parser: options.csv_parser(layout.delimiter),
            keeps_empty_lines: options.table && layout.fields == 1 && keeps_empty,
            layout,
            options: Arc::clone(options),
            invalid_text: None,
            counts: Counts::default(),
            open_lines: QuotedLines::default(),
            failed_lines: QuotedLines::default(),
        }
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
        let line = without_extra_return(line, &self.parser, &self.options);
        let continues = self.parser.is_open();
        let begins_with_value = matches!(line.content, [first, ..] if *first != self.layout.delimiter);
        let may_be_ignored = !begins_with_value || self.options.skip_prefix.is_some();
        let is_ignored = may_be_ignored && !continues && self.ignore(path, line.content);
        let Self { parser, layout, options, invalid_text, keeps_empty_lines, open_lines, failed_lines, counts } = self;

        let fed = if is_ignored { Ok(Fed::Blank) } else { parser.feed(line) };
        let record = match fed {
            Ok(Fed::Record(record)) => record,
            Ok(Fed::Continues) if continues => {
                open_lines.later_fitting += u64::from(layout.fits(line.content));
                return Ok(None);
            }
            Ok(Fed::Continues) => {
                *open_lines = QuotedLines { first_fits: layout.fits(line.content), later_fitting: 0 };
                return Ok(None);
            }
            Ok(Fed::Blank) if *keeps_empty_lines && line.content.is_empty() => CsvRecord::empty(line.position),
            Ok(Fed::Blank) => {
                *invalid_text = None;
                return Ok(None);
            }
            Err(error) => return Err(invalid_text.take().unwrap_or_else(|| ConnectorError::malformed(path, error))),
        };

        let uneven = Uneven::of(record.len(), layout.fields, |at| record.field(at));
        if continues && uneven.is_some() {
            // Surplus fields after a real quoted line break can make the last line fit by chance.
            let is_chance = record.len() > layout.fields && !open_lines.first_fits;
            open_lines.later_fitting += u64::from(!is_chance && layout.fits(line.content));

            let ends_with_delimiter = matches!(uneven, Some(Uneven::TrailingDelimiters(_)));
            if open_lines.later_fitting > 0 && !ends_with_delimiter {
                *failed_lines = *open_lines;
                *invalid_text = None;
                let (found, expected) = (record.len(), layout.fields);
                let reason = format!("it has {found} fields instead of {expected}, and a quote that spans lines");
                return Err(ConnectorError::malformed(path, bad_field_count(record.position, reason)));
            }
        }
        if let Some(error) = invalid_text.take() {
            return Err(error);
        }

        if let Some(uneven) = uneven {
            let is_markdown_fence = record.len() == 1 && record.field(0).starts_with(b"```");
            if record.is_blank() || is_markdown_fence {
                return Ok(None);
            }
            csv_widths::check(&record, uneven, layout, options)
                .map_err(|error| ConnectorError::malformed(path, error))?;
        }

        let trims = matches!(options.trim_spaces, Some(true));
        let found = record.len();
        let absent: &[u8] = if options.has_types() { NULL_FIELD } else { &[] };
        let fields = layout.wanted.iter().map(|column| match column {
            CsvColumn::Field(at) if *at >= found => absent,
            CsvColumn::Field(at) if trims => record.field(*at).trim_ascii(),
            CsvColumn::Field(at) => record.field(*at),
            CsvColumn::Folder(field) => field.as_slice(),
            CsvColumn::Missing(_) => absent,
        });

        if let (Some(schema), Some(values)) = (&options.schema, &options.csv_values) {
            values.put_row(fields, counts, row).map_err(|reason| {
                let remedy = "correct the record, or the source's options; `millrace connectors` lists them";
                ConnectorError::bad_record(path, record.position, reason, remedy)
            })?;
            partition.add_to(row, |name| schema.position(name).is_some());
        } else {
            // A column may be selected several times, and each selection has an entry in the row's table.
            let encoded = if partition.is_empty() {
                encode_fields(fields, row)
            } else {
                encode_fields(fields.chain(partition.texts()), row)
            };
            encoded.map_err(|_| ConnectorError::malformed(path, Malformed::too_long(record.position)))?;
        }

        match uneven {
            Some(Uneven::Short) => counts.add(DataCounter::PaddedRecords, 1),
            Some(Uneven::ExtraValues) => counts.add(DataCounter::TruncatedRecords, 1),
            Some(Uneven::TrailingDelimiters(_)) | None => {}
        }
        Ok(Some(record.position))
    }

    /// Returns whether the options say that a line between records is not data, and counts an empty row.
    fn ignore(&mut self, path: &str, line: &[u8]) -> bool {
        let is_from_sink = || path.rsplit('/').next().is_some_and(|name| name.starts_with("part-"));
        let is_empty_row = self.options.skip_empty_rows
            && line.iter().all(|byte| *byte == self.layout.delimiter)
            && (line.is_empty() || !is_from_sink());

        self.counts.add(DataCounter::EmptyRows, u64::from(is_empty_row && self.layout.fits(line)));
        is_empty_row || has_skip_prefix(line, &self.options)
    }
}

pub fn has_skip_prefix(line: &[u8], options: &FileSourceOptions) -> bool {
    options.skip_prefix.as_ref().is_some_and(|prefix| line.starts_with(prefix.as_bytes()))
}

/// Accepts CR CR LF as the end of a record. Windows programs write that if they send CRLF to a file in text mode.
#[inline]
pub fn without_extra_return<'a>(line: Line<'a>, parser: &CsvParser, options: &FileSourceOptions) -> Line<'a> {
    let ([content @ .., b'\r'], LineEnd::CarriageReturnNewline) = (line.content, line.end) else { return line };

    let quotes = options.syntax().quote.map_or(0, |quote| memchr::memchr_iter(quote, content).count());
    let is_quoted = parser.is_open() == quotes.is_multiple_of(2);
    if is_quoted { line } else { Line { content, ..line } }
}
