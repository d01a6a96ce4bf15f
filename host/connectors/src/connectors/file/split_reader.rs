//! Reads the records of one split into batches.

use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::{BatchBuilder, encode_fields};
use serde::de::IgnoredAny;

use super::csv_layout::CsvLayout;
use super::lines::{LineReader, Next};
use super::options::{FileFormat, FileSourceOptions};
use super::reader::Reading;
use super::split::FileSplit;
use crate::ConnectorError;
use crate::formats::{COLUMNS_MAX, CsvParser, Fed, Line, LineEnd, too_long};

/// An open split.
pub struct SplitReader {
    lines: LineReader,
    records: Records,
    /// Records that begin here or later belong to other splits.
    end: u64,
    /// Where the next record begins.
    position: u64,
}

/// The kind of the records.
enum Records {
    Lines,
    Json,
    Csv(Box<CsvRecords>),
}

struct CsvRecords {
    parser: CsvParser,
    layout: CsvLayout,
    /// Buffer for a row.
    row: Vec<u8>,
}

/// Why reading stopped.
enum Stopped {
    /// The batch is full.
    Full,
    /// No complete record is buffered.
    NeedMore,
    /// The split has been read to its end.
    End,
}

impl SplitReader {
    /// Opens a split at a position from [`SplitReader::position`], or at its first record if that is `None`.
    pub async fn open(split: &FileSplit, position: Option<u64>, reading: &Reading) -> Result<Self, ConnectorError> {
        let options = &reading.options;
        let mut lines = LineReader::open(split, reading).await?;
        // The planner did not know the encoding. If the encoding prevents splitting, the first split reads everything.
        let (start, end) = match lines.is_whole() {
            false => (split.start, split.end),
            true if split.start == 0 => (0, u64::MAX),
            true => (0, 0),
        };
        let records = match options.format {
            FileFormat::Lines => Records::Lines,
            FileFormat::JsonLines => Records::Json,
            FileFormat::Csv => {
                let layout = read_layout(&mut lines, options).await?;
                if !options.header() {
                    // The first record is data too.
                    lines = LineReader::open(split, reading).await?;
                }
                let parser = CsvParser::new(options.delimiter(), options.multiline(), layout.fields);
                Records::Csv(Box::new(CsvRecords { parser, layout, row: Vec::new() }))
            }
        };
        match position {
            Some(position) => {
                if position < end {
                    lines.check_line_begins(position).await?;
                }
                lines.advance_to(position).await?;
            }
            None if start > lines.position() => {
                // Starts one byte early, so that skipping a line does not skip a record that begins exactly at `start`.
                lines.advance_to(start - 1).await?;
                lines.skip_line().await?;
            }
            None => {}
        }
        Ok(Self { position: lines.position(), lines, records, end })
    }

    /// Returns where the next record begins.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Appends about `max_bytes` of rows. Returns whether the split has been read to its end.
    pub async fn read(&mut self, out: &mut BatchBuilder, max_bytes: usize) -> Result<bool, ConnectorError> {
        let target = out.byte_len().saturating_add(max_bytes.max(1));
        loop {
            match self.fill(out, target)? {
                Stopped::Full => return Ok(false),
                Stopped::NeedMore => self.lines.refill().await?,
                Stopped::End => {
                    self.lines.check_unchanged().await?;
                    return Ok(true);
                }
            }
        }
    }

    /// Appends rows from the buffered text.
    fn fill(&mut self, out: &mut BatchBuilder, target: usize) -> Result<Stopped, ConnectorError> {
        let path = self.lines.shared_path();
        loop {
            let between = !matches!(&self.records, Records::Csv(csv) if csv.parser.is_open());
            if between {
                self.position = self.lines.position();
                if self.position >= self.end {
                    return Ok(Stopped::End);
                }
                if out.byte_len() >= target {
                    return Ok(Stopped::Full);
                }
            }
            match self.lines.next()? {
                Next::Line(line) => self.records.take(&path, line, out)?,
                Next::NeedMore => return Ok(Stopped::NeedMore),
                Next::End => {
                    if let Records::Csv(csv) = &self.records {
                        csv.parser.finish(&path)?;
                    }
                    return Ok(Stopped::End);
                }
            }
        }
    }
}

impl Records {
    #[inline]
    fn take(&mut self, path: &str, line: Line<'_>, out: &mut BatchBuilder) -> Result<(), ConnectorError> {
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
        let remedy = if line.end == LineEnd::None {
            "the last line may be incomplete: if a program is still writing the file, run the job again later"
        } else {
            "each line must be exactly one JSON value; correct the line"
        };
        ConnectorError::bad_record(path, line.position, format!("it is not one JSON value ({error})"), remedy)
    })
}

/// Reads the columns from the first record of the file. A file without records has no columns.
async fn read_layout(lines: &mut LineReader, options: &FileSourceOptions) -> Result<CsvLayout, ConnectorError> {
    let path = lines.shared_path();
    let mut parser = CsvParser::new(options.delimiter(), options.multiline(), COLUMNS_MAX);
    loop {
        match lines.next()? {
            Next::Line(line) => {
                if let Fed::Record(first) = parser.feed(&path, line)?
                    && !first.is_blank()
                {
                    return CsvLayout::of(&path, &first, options);
                }
            }
            Next::NeedMore => lines.refill().await?,
            Next::End => {
                parser.finish(&path)?;
                return Ok(CsvLayout { fields: 0, wanted: Vec::new() });
            }
        }
    }
}
