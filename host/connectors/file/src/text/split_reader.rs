//! Reads the records of one split into batches.

use std::time::Duration;

use millrace_connector_api::{BadRecords, ConnectorError};
use millrace_formats::csv::{CsvParser, Fed};
use millrace_formats::line::Line;
use millrace_formats::typed::FIELDS_MAX;
use millrace_wire::{BatchBuilder, BatchFlags};
use serde::de::IgnoredAny;

use super::csv_layout::CsvLayout;
use super::input::Opened;
use super::lines::{LineReader, Next};
use super::mark::Mark;
use super::records::{RecordKind, Records};
use super::waiting::{Patience, Wait, last_line_timeout};
use crate::partition::Partition;
use crate::source::options::{FileFormat, FileSourceOptions};
use crate::source::reading::Reading;
use crate::source::split::FileSplit;
use crate::text::content::CHUNK_BYTES;

/// An open split.
pub struct SplitReader {
    lines: LineReader,
    /// `None` if not even the form of the file is known yet, because its first record is unfinished.
    records: Option<Records>,
    /// Records that begin here or later belong to other splits.
    end: u64,
    /// Where the next record begins.
    position: u64,
    /// The time after which an unfinished last line counts as complete.
    timeout: Option<Duration>,
    /// Whether the split begins with the rest of a line that may have counted as complete before.
    pub begins_late: bool,
    /// If set, gets the position of each row in the batch.
    pub row_positions: Vec<u64>,
    /// Whether a line of JSON lines is emitted even if it is not JSON.
    pub passes_undecodable: bool,
    bad_records: BadRecords,
}

/// Why reading stopped.
pub enum Stopped {
    /// The batch is full.
    Full,
    /// The split has been read to its end.
    End,
    /// The split's last record is not written completely.
    Waits(Wait),
}

impl SplitReader {
    /// Opens a split at a position from [`SplitReader::mark`], or at its first record if that is `None`.
    pub async fn open(
        split: &FileSplit,
        resumed: Option<Mark>,
        reading: &Reading,
        patience: Patience,
        partition: Partition,
        bad_records: BadRecords,
    ) -> Result<Self, ConnectorError> {
        let options = &*reading.options;
        let mut lines = LineReader::open(split, reading).await?;
        let timeout = last_line_timeout(options, &lines.opened);
        let waits = patience.waits_for(&lines.opened, timeout);
        lines.waits = waits;
        let records = match options.format {
            // Carriage returns end lines only if no line feed follows, as one does after a progress bar.
            _ if waits && lines.opened.form.line_end == b'\r' => None,
            FileFormat::JsonLines => Some(RecordKind::Json),
            FileFormat::Csv => {
                let layout = read_layout(&mut lines, options).await?;
                if !options.header() {
                    // The first record is data too.
                    lines = LineReader::open(split, reading).await?;
                    lines.waits = waits;
                }
                layout.map(|layout| RecordKind::csv(layout, options))
            }
            _ => Some(RecordKind::Lines),
        };
        let records = records.map(|kind| Records::new(kind, partition));
        let Opened { range, begins_truncated, .. } = lines.opened.clone();
        let mut reader = Self {
            position: 0,
            lines,
            records,
            end: range.end,
            timeout,
            begins_late: false,
            row_positions: Vec::new(),
            passes_undecodable: false,
            bad_records,
        };
        match resumed {
            _ if reader.records.is_none() => {}
            Some(mark) => {
                reader.lines.check_resumes(mark).await?;
                reader.lines.advance_to(mark.position).await?;
            }
            None if range.start > reader.lines.position() => {
                reader.skip_to(range.start, options).await?;
                let has_paused = split
                    .origin
                    .pause_ms
                    .zip(timeout)
                    .is_some_and(|(ms, timeout)| Duration::from_millis(ms) >= timeout);
                reader.begins_late = has_paused && !begins_truncated && reader.lines.has_text_after(range.start);
            }
            None => {}
        }
        reader.position = reader.lines.position();
        Ok(reader)
    }

    /// Skips the records that begin before a position.
    async fn skip_to(&mut self, start: u64, options: &FileSourceOptions) -> Result<(), ConnectorError> {
        let Opened { is_plain, is_monitored, .. } = self.lines.opened;
        if is_plain && is_monitored && options.format == FileFormat::JsonLines {
            // An earlier split may have read a closed value without its line end. Nothing else must follow the value.
            let line_start = self.lines.line_start(start).await?;
            self.lines.advance_to(line_start).await?;
        } else if !options.multiline() {
            // Starts one byte early, so that skipping a line does not skip a record that begins exactly at `start`.
            self.lines.advance_to(start - 1).await?;
            return self.lines.skip_line().await;
        }
        let end = std::mem::replace(&mut self.end, start);
        self.end = loop {
            let stopped = self.read(&mut BatchBuilder::new(BatchFlags::default()), CHUNK_BYTES).await?;
            // They belong to an earlier split. That has not reported a line whose beginning it has emitted.
            let is_json = options.format == FileFormat::JsonLines;
            if let Some(bad) = self.bad_records.take().into_iter().find(|bad| is_json && begins_with_value(&bad.bytes))
            {
                return Err(bad.error);
            }
            match stopped {
                Stopped::Full => {}
                Stopped::End => break end,
                // The unfinished record belongs to an earlier split, and no other begins in this one.
                Stopped::Waits(_) => {
                    self.records = Some(Records::new(RecordKind::Lines, Partition::default()));
                    break 0;
                }
            }
        };
        Ok(())
    }

    pub fn opened(&self) -> &Opened {
        &self.lines.opened
    }

    /// Returns where the next record begins, or `None` if that is not known yet.
    pub fn mark(&self) -> Option<Mark> {
        (self.records.is_some() && !self.opened().form.is_undecided).then(|| self.lines.mark(self.position))
    }

    /// Appends about `max_bytes` of rows. After an error, the rows up to [`SplitReader::mark`] are in `out`.
    pub async fn read(&mut self, out: &mut BatchBuilder, max_bytes: usize) -> Result<Stopped, ConnectorError> {
        let target = out.byte_len().saturating_add(max_bytes.max(1));
        loop {
            match self.fill(out, target)? {
                None => self.lines.refill().await?,
                Some(Stopped::End) => {
                    self.lines.check_unchanged().await?;
                    return Ok(Stopped::End);
                }
                Some(stopped) => return Ok(stopped),
            }
        }
    }

    /// Appends rows from the buffered text. Returns `None` if it needs more text.
    fn fill(&mut self, out: &mut BatchBuilder, target: usize) -> Result<Option<Stopped>, ConnectorError> {
        let path = self.lines.shared_path();
        // A poll ends at a bad record, so that its task sets it aside in its turn.
        let mut has_skipped = false;
        while let Some(records) = &mut self.records {
            if !records.is_open() {
                self.position = self.lines.position();
                if self.position >= self.end {
                    return Ok(Some(Stopped::End));
                }
                if out.byte_len() >= target || has_skipped {
                    return Ok(Some(Stopped::Full));
                }
            }
            let was_open = records.is_open();
            let mut skip = |records: &mut Records, line: Line<'_>, is_parsed: bool, error| {
                if was_open || !records.forget((!is_parsed).then_some(line.content)) {
                    return Err(error);
                }
                has_skipped = true;
                self.bad_records.add(line.content, Some(format!("byte {} of \"{path}\"", line.position)), error)
            };
            match self.lines.next()? {
                Next::NotUtf8(line, error) => skip(records, line, false, error)?,
                Next::Line(line) => {
                    match records.take(&path, line, !self.passes_undecodable, out) {
                        Err(_) if self.passes_undecodable && records.is_json() => {
                            out.push(None, None, line.content);
                        }
                        Err(error) => skip(records, line, true, error)?,
                        Ok(()) => {}
                    }
                    self.row_positions.resize(out.rows(), self.position);
                }
                Next::NeedMore => return Ok(None),
                Next::Unfinished => {
                    let rest = self.lines.rest();
                    // A wrong line is passed on as a whole, or its end would become a record.
                    let is_decided = records.is_decided(rest)
                        && !((self.passes_undecodable || self.bad_records.are_skipped())
                            && millrace_formats::json::checked(rest).is_err());
                    if !self.lines.opened.is_plain || !is_decided {
                        break;
                    }
                    self.lines.waits = false;
                }
                Next::End => {
                    if records.is_open() && self.lines.waits {
                        break;
                    }
                    records.finish(&path)?;
                    return Ok(Some(Stopped::End));
                }
            }
        }
        Ok(Some(Stopped::Waits(Wait::new(&self.lines.opened.found, self.lines.is_truncated, self.timeout))))
    }
}

fn begins_with_value(line: &[u8]) -> bool {
    matches!(line.trim_ascii_start().first(), Some(b'{' | b'[' | b'"'))
        && serde_json::Deserializer::from_slice(line)
            .into_iter::<IgnoredAny>()
            .next()
            .is_some_and(|value| value.is_ok())
}

/// Reads the columns from the first record of the file. A file without records has no columns. Returns `None` if the
/// first record is unfinished.
async fn read_layout(lines: &mut LineReader, options: &FileSourceOptions) -> Result<Option<CsvLayout>, ConnectorError> {
    let path = lines.shared_path();
    let mut parser = CsvParser::new(options.syntax(), options.multiline(), FIELDS_MAX);
    let malformed = |error| ConnectorError::malformed(&path, error);
    let mut above = options.skip_lines;
    loop {
        match lines.next()? {
            Next::Line(_) | Next::NotUtf8(..) if above > 0 => above -= 1,
            Next::Line(line) => {
                if let Fed::Record(first) = parser.feed(line).map_err(malformed)?
                    && !first.is_blank()
                    && !options.is_empty_row(line.content)
                {
                    return CsvLayout::of(&path, &first, options).map(Some);
                }
            }
            Next::NotUtf8(_, error) => return Err(error),
            Next::NeedMore => lines.refill().await?,
            Next::Unfinished => return Ok(None),
            Next::End => {
                if parser.is_open() && lines.waits {
                    return Ok(None);
                }
                parser.finish().map_err(malformed)?;
                return Ok(Some(CsvLayout { fields: 0, wanted: Vec::new() }));
            }
        }
    }
}
