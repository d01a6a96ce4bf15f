//! Reads the top of a CSV file: finds its header and delimiter, and decides where each column comes from.

use millrace_connector_api::ConnectorError;
use millrace_formats::csv::{CsvRecord, Fed};
use millrace_formats::line::{Line, LineEnd};

use super::csv_layout::{CsvColumn, CsvLayout, DELIMITERS};
use super::csv_mismatch::{self, COMPARED_LINES_MAX};
use super::csv_records::{has_skip_prefix, without_extra_return};
use super::lines::{LineReader, Next};
use crate::source::counts::Counts;
use crate::source::options::FileSourceOptions;

/// How much of a file is searched for its header, or for its usual number of fields.
const SAMPLE_LINES_MAX: usize = 100;
const SAMPLE_BYTES_MAX: u64 = 1024 * 1024;

/// Returns the layout of a file, and leaves the reader at its first row. Returns `None` if the file's writer has not got
/// that far. With `warnings`, it also compares the file with a table that reads it by position.
pub async fn read_layout(
    lines: &mut LineReader,
    options: &FileSourceOptions,
    warnings: Option<&mut Counts>,
) -> Result<Option<CsvLayout>, ConnectorError> {
    if !skip_lines(lines, options.skip_lines).await? {
        return Ok(None);
    }

    let warnings = warnings.filter(|_| options.table && !options.matches_names());
    let top = if warnings.is_some() { Sample::read(lines, COMPARED_LINES_MAX).await? } else { Sample::default() };

    let layout = if options.table && !options.header() {
        layout_of_table(lines, options).await?
    } else {
        layout_of_first_record(lines, options).await?
    };
    lines.kept_from = None;

    if let (Some(warnings), Some(layout)) = (warnings, &layout) {
        let top: Vec<&[u8]> = top.lines.iter().map(|(content, _)| content.as_slice()).collect();
        if let Some((counter, detail)) = csv_mismatch::find(&top, layout, options) {
            warnings.add_about(counter, &detail, 1);
        }
    }

    if layout.is_none() || !skip_lines(lines, options.skip_lines_after_header).await? {
        return Ok(None);
    }
    Ok(layout)
}

/// Returns false if one of the lines is unfinished.
async fn skip_lines(lines: &mut LineReader, mut count: u16) -> Result<bool, ConnectorError> {
    while count > 0 {
        match lines.next()? {
            Next::Line(_) | Next::NotUtf8(..) => count -= 1,
            Next::NeedMore => lines.refill().await?,
            Next::Unfinished => return Ok(false),
            Next::End => break,
        }
    }
    Ok(true)
}

async fn layout_of_first_record(
    lines: &mut LineReader,
    options: &FileSourceOptions,
) -> Result<Option<CsvLayout>, ConnectorError> {
    let path = lines.shared_path();
    let delimiter = options.syntax().delimiter;
    let mut parser = options.csv_parser(delimiter);
    let malformed = |error| ConnectorError::malformed(&path, error);
    let mut start = 0;
    let mut lines_above = usize::from(options.skip_lines);

    let layout = loop {
        if !parser.is_open() {
            start = lines.position();
            lines.kept_from = Some(start);
        }
        match lines.next()? {
            Next::NotUtf8(_, error) if options.header() => break Err(error),
            Next::Line(line) | Next::NotUtf8(line, _) => {
                // A header may itself begin with the prefix, as in `#id,name`.
                if !options.header() && !parser.is_open() && has_skip_prefix(line.content, options) {
                    continue;
                }

                let line = without_extra_return(line, &parser, options);
                match parser.feed(line) {
                    Ok(Fed::Record(first)) if !first.is_blank() && !options.is_empty_row(line.content) => {
                        break CsvLayout::of(&path, &first, delimiter, options);
                    }
                    Ok(Fed::Continues) => {}
                    Ok(_) => lines_above += 1,
                    Err(error) => break Err(malformed(error)),
                }
            }
            Next::NeedMore => lines.refill().await?,
            Next::Unfinished => return Ok(None),
            Next::End => {
                if parser.is_open() && lines.waits {
                    return Ok(None);
                }
                break parser.finish().map(|()| CsvLayout::all(0, delimiter)).map_err(malformed);
            }
        }
    };

    if !options.header() {
        lines.rewind(start);
    }
    let is_convincing = |layout: &CsvLayout| {
        layout.missing().next().is_none() || (options.allows_missing_columns() && layout.has_most_columns())
    };
    if !options.matches_names() || layout.as_ref().is_ok_and(is_convincing) {
        return layout.map(Some);
    }

    let first = layout.map(|layout| Header { layout, end: lines.position(), line: 0, is_below_data: false });
    lines.rewind(start);
    search_header(lines, first, lines_above, options).await
}

/// A line that names at least one of the columns.
struct Header {
    layout: CsvLayout,
    /// The position after it.
    end: u64,
    /// Its index in the sample.
    line: usize,
    /// Whether a line above it has as many values. That line may be data, which must not be dropped silently.
    is_below_data: bool,
}

/// Looks for a better header than the first record, at which the reader is.
async fn search_header(
    lines: &mut LineReader,
    first: Result<Header, ConnectorError>,
    lines_above: usize,
    options: &FileSourceOptions,
) -> Result<Option<CsvLayout>, ConnectorError> {
    let path = lines.shared_path();
    let sample = Sample::read(lines, SAMPLE_LINES_MAX).await?;
    let missing_in_first = first.as_ref().map_or(usize::MAX, |first| first.layout.missing().count());
    let better = sample.find_header(&path, options).filter(|found| found.layout.missing().count() < missing_in_first);

    let checked = better.map_or(first, Ok).and_then(|header| {
        if header.is_below_data {
            let count = lines_above + header.line;
            let reason = format!(
                "line {} names the columns, but the lines above it may be data; to leave them out, set \
                 \"skip-lines\" to {count} (SQL: 'csv.skip-lines' = '{count}')",
                count + 1
            );
            return Err(ConnectorError::Header { path: path.to_string(), reason });
        }
        header.layout.check_missing(&path, options)?;
        Ok(header)
    });

    match checked {
        Ok(header) => {
            lines.advance_to(header.end).await?;
            Ok(Some(header.layout))
        }
        Err(_) if sample.is_unfinished => Ok(None),
        Err(error) => Err(error),
    }
}

/// Without a header, only the number of fields says whether the file contains the columns that its path names.
async fn layout_of_table(
    lines: &mut LineReader,
    options: &FileSourceOptions,
) -> Result<Option<CsvLayout>, ConnectorError> {
    let with_path = CsvLayout::around_path_columns(&lines.shared_path(), options);
    let mut whole = CsvLayout::all(with_path.wanted.len(), with_path.delimiter);
    if whole.fields == with_path.fields {
        return Ok(Some(whole));
    }

    let sample = Sample::read(lines, SAMPLE_LINES_MAX).await?;
    let ends_with_path_column = matches!(with_path.wanted.last(), Some(CsvColumn::Folder(_)));
    let mut records = 0;
    let mut votes_with_path = 0;
    let mut votes_whole = 0;
    let mut trailing = 0;
    sample.for_each_record(options, |record| {
        records += 1;
        let has_extra_delimiter = |fields: usize| record.len() == fields + 1 && record.field(fields).is_empty();

        if record.len() == with_path.fields {
            votes_with_path += 1;
        } else if has_extra_delimiter(with_path.fields) && (ends_with_path_column || record.len() < whole.fields) {
            trailing += 1;
        } else if record.len() == whole.fields || has_extra_delimiter(whole.fields) {
            votes_whole += 1;
            whole.contradicts_path |= with_path.differs_from_path(record);
        }
    });
    // If other records have a value in that place, an empty last field may be a NULL.
    if votes_whole == 0 {
        votes_with_path += trailing;
    }
    if records == 0 && sample.is_unfinished {
        return Ok(None);
    }

    // The majority decides, because any one record may be malformed.
    Ok(Some(if votes_with_path > votes_whole { with_path } else { whole }))
}

/// The next lines of a file.
#[derive(Default)]
struct Sample {
    /// Each line, with the position after it.
    lines: Vec<(Vec<u8>, u64)>,
    is_unfinished: bool,
}

impl Sample {
    /// Leaves the reader where it was.
    async fn read(lines: &mut LineReader, lines_max: usize) -> Result<Self, ConnectorError> {
        let start = lines.position();
        lines.kept_from = Some(start);
        let mut sample = Self::default();

        while sample.lines.len() < lines_max && lines.position() - start < SAMPLE_BYTES_MAX {
            match lines.next() {
                Ok(Next::Line(line) | Next::NotUtf8(line, _)) => {
                    let content = line.content.strip_suffix(b"\r").unwrap_or(line.content).to_vec();
                    sample.lines.push((content, lines.position()));
                }
                Ok(Next::NeedMore) => lines.refill().await?,
                Ok(Next::Unfinished) => {
                    sample.is_unfinished = true;
                    break;
                }
                // A line that is too long is reported when it is read as a record.
                Ok(Next::End) | Err(_) => break,
            }
        }

        lines.rewind(start);
        Ok(sample)
    }

    /// Looks for the line that names the most columns, with any usual delimiter.
    fn find_header(&self, path: &str, options: &FileSourceOptions) -> Option<Header> {
        let configured = [options.syntax().delimiter];
        let delimiters: &[u8] = if options.delimiter.is_some() { &configured } else { &DELIMITERS };

        let mut candidates = Vec::new();
        for &delimiter in delimiters {
            let mut parser = options.csv_parser(delimiter);
            let mut values_above = 0;
            let mut rows_above = 0;
            for (line, (content, end)) in self.lines.iter().enumerate() {
                let Ok(Some(record)) = parser.parse(content) else { continue };
                if let Ok(mut layout) = CsvLayout::of(path, &record, delimiter, options) {
                    layout.rows_above = rows_above;
                    let header =
                        Header { layout, end: *end, line, is_below_data: values_above >= count_values(&record) };
                    if !header.is_below_data && header.layout.missing().next().is_none() {
                        return Some(header);
                    }
                    // A value in a row may equal the name of a column by chance.
                    if !header.is_below_data || header.layout.has_most_columns() {
                        candidates.push(header);
                    }
                }
                if !has_skip_prefix(content, options) {
                    values_above = values_above.max(count_values(&record));
                    rows_above += u64::from(count_values(&record) > 1);
                }
            }
        }
        candidates.into_iter().min_by_key(|header| (header.layout.missing().count(), header.is_below_data))
    }

    fn for_each_record(&self, options: &FileSourceOptions, mut visit: impl FnMut(&CsvRecord<'_>)) {
        let mut parser = options.csv_parser(options.syntax().delimiter);
        for (content, _) in &self.lines {
            if !parser.is_open() && has_skip_prefix(content, options) {
                continue;
            }

            match parser.feed(Line { content, position: 0, end: LineEnd::Newline }) {
                Ok(Fed::Record(record)) => visit(&record),
                Ok(Fed::Blank | Fed::Continues) => {}
                Err(_) => parser.reset(),
            }
        }
    }
}

fn count_values(record: &CsvRecord<'_>) -> usize {
    (0..record.len()).filter(|at| !record.field(*at).trim_ascii().is_empty()).count()
}
