//! Reads the records of one split into batches, for every text format and store.
//!
//! Invariant: all readers of a file agree on where its records begin, also after a malformed one.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::{BadRecords, ConnectorError};
use millrace_formats::line::{Line, LineEnd};
use millrace_protocol::DataCounter;
use millrace_wire::{BatchBuilder, BatchFlags};

use super::content::CHUNK_BYTES;
use super::csv_head;
use super::csv_records::CsvRecords;
use super::input::Opened;
use super::json_columns::JsonColumns;
use super::json_document::{self, Element, JsonDocument};
use super::json_syntax::{JsonLayout, is_untidy};
use super::lines::{LineReader, Next};
use super::mark::Mark;
use super::records::{RecordKind, Records};
use super::rejects::Rejects;
use super::waiting::{Patience, WHOLE_FILE_TIMEOUT, Wait, last_line_timeout, may_have_timed_out};
use crate::partition::Partition;
use crate::source::counts::Counts;
use crate::source::options::{FileFormat, FileSourceOptions};
use crate::source::reading::Reading;
use crate::source::split::FileSplit;

/// If malformed records are tolerated, a quote that is still open at the end of a monitored file counts as a stray one
/// after this many lines, or once the file is idle. Otherwise one bad record would hold up a log for ever.
const AWAITED_LINES_MAX: usize = 1_000;

/// An open split.
pub struct SplitReader {
    lines: LineReader,
    options: Arc<FileSourceOptions>,
    /// `None` if the split's first record cannot be found yet, because an earlier one is unfinished.
    records: Option<Records>,
    /// Set if the records are JSON values that do not go by lines.
    document: Option<JsonDocument>,
    /// Records that begin here or later belong to other splits.
    end: u64,
    /// Where the last record has ended.
    position: u64,
    /// The time after which an unfinished last record counts as complete.
    timeout: Option<Duration>,
    pub patience: Patience,
    /// Whether the split begins with the rest of a line that may have counted as complete before.
    pub begins_late: bool,
    /// If set, gets the position of each row in the batch.
    pub row_positions: Vec<u64>,
    /// Whether a JSON record is emitted even if it is malformed.
    pub passes_undecodable: bool,
    rejects: Rejects,
    /// What has not been reported yet: lines whose invalid bytes were replaced, and what the file's top has shown.
    replaced_lines: u64,
    head_counts: Counts,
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

/// What has to happen after the buffered text has been used.
enum Step {
    Refill,
    SkipLongLine,
    Stop(Stopped),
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
        let options = &reading.options;
        let lines = LineReader::open(split, reading).await?;
        let Opened { range, begins_truncated, .. } = lines.opened.clone();
        let mut reader = Self {
            timeout: last_line_timeout(options, &lines.opened, &lines.opened.found.stamp),
            lines,
            options: Arc::clone(options),
            records: None,
            document: None,
            end: range.end,
            position: 0,
            patience: if split.once.is_some() { Patience::None } else { patience },
            begins_late: false,
            row_positions: Vec::new(),
            passes_undecodable: false,
            rejects: Rejects::new(options, bad_records),
            replaced_lines: 0,
            head_counts: Counts::default(),
        };
        reader.lines.waits = reader.patience.waits_for(reader.opened(), reader.timeout);

        let Some(kind) = reader.read_head(split).await? else { return Ok(reader) };
        reader.records = Some(Records::new(kind, partition));
        if resumed.is_some() || split.start > 0 {
            reader.head_counts = Counts::default();
        }

        let goes_by_lines = reader.document.is_none();
        if let Some(mark) = resumed {
            reader.lines.check_resumes(mark, goes_by_lines).await?;
            reader.lines.advance_to(mark.position).await?;
        }
        reader.position = reader.lines.position();

        if resumed.is_none() && range.start > reader.position {
            reader.skip_to(range.start).await?;
            reader.begins_late = goes_by_lines
                && !begins_truncated
                && may_have_timed_out(options, reader.opened(), split)
                && reader.lines.has_text_after(range.start);
        }
        Ok(reader)
    }

    /// Finds out what the file's records look like. Returns `None` if its writer has not got that far.
    async fn read_head(&mut self, split: &FileSplit) -> Result<Option<RecordKind>, ConnectorError> {
        let Self { lines, options, .. } = self;
        // Carriage returns end lines only if no line feed follows, as one does after a progress bar.
        if lines.waits && lines.opened.form.line_end == b'\r' {
            return Ok(None);
        }

        Ok(Some(match options.format {
            FileFormat::Csv => {
                let warnings = (split.start == 0).then_some(&mut self.head_counts);
                let Some(layout) = csv_head::read_layout(lines, options, warnings).await? else { return Ok(None) };
                if layout.is_padded && options.trim_spaces.is_none() {
                    self.head_counts.add(DataCounter::PaddedFiles, 1);
                } else if layout.contradicts_path {
                    self.head_counts.add(DataCounter::PathConflicts, 1);
                }
                // A single line is more likely a title with a comma.
                if layout.rows_above > 1 {
                    self.head_counts.add(DataCounter::RowsAboveHeader, layout.rows_above);
                }
                for column in layout.missing() {
                    self.head_counts.add_about(DataCounter::FilesLackingColumn, column, 1);
                }
                for column in &layout.new_columns {
                    self.head_counts.add_about(DataCounter::FilesWithNewColumn, column, 1);
                }
                RecordKind::Csv(Box::new(CsvRecords::new(layout, options)))
            }
            FileFormat::Json => {
                let Some((layout, first)) = json_document::read_layout(lines).await? else { return Ok(None) };
                let is_document = layout != JsonLayout::Lines && split.origin.may_be_document;
                if options.multiline.unwrap_or(is_document) {
                    self.document = Some(JsonDocument::new(layout));
                    // Its brackets show whether a record is complete, so no default timeout is needed.
                    self.timeout = options.last_line_timeout.map(|timeout| timeout.0);
                    lines.waits = self.patience.waits_for(&lines.opened, self.timeout);
                }
                let columns = JsonColumns::new(&lines.shared_path(), &first, options);
                RecordKind::Json { columns, is_unchecked: options.unchecked }
            }
            FileFormat::JsonLines => RecordKind::JsonLines,
            _ => RecordKind::Lines,
        }))
    }

    /// Skips the records that begin before a position.
    async fn skip_to(&mut self, start: u64) -> Result<(), ConnectorError> {
        let Opened { is_plain, is_monitored, .. } = self.lines.opened;
        if self.document.is_none() && !self.options.multiline() {
            if !(is_plain && is_monitored && self.options.format.is_json()) {
                // Starts one byte early, so that skipping a line does not skip a record that begins exactly at `start`.
                self.lines.advance_to(start - 1).await?;
                self.lines.skip_line().await?;
                self.position = self.lines.position();
                return Ok(());
            }
            // An earlier split may have read a closed value without its line end. Nothing else must follow the value.
            let line_start = self.lines.line_start(start).await?;
            self.lines.advance_to(line_start).await?;
        }

        let end = std::mem::replace(&mut self.end, start);
        self.rejects.is_catching_up = true;
        self.passes_undecodable = self.document.is_some();
        let mut stopped = Stopped::Full;
        while let Stopped::Full = stopped {
            stopped = self.read(&mut BatchBuilder::new(BatchFlags::default()), CHUNK_BYTES).await?;
        }
        self.rejects.is_catching_up = false;
        self.end = end;
        if let Some(records) = &mut self.records {
            // Earlier splits have reported them.
            records.take_counts();
        }

        if let Stopped::Waits(_) = stopped {
            let spans_lines = self.document.is_some() || self.records.as_ref().is_some_and(Records::is_open);
            if spans_lines && self.rejects.are_tolerated() {
                // If the unfinished record turns out to be malformed, its later lines are records of this split.
                self.records = None;
            } else {
                // The unfinished record belongs to an earlier split, and no other begins in this one.
                self.records = Some(Records::new(RecordKind::Lines, Partition::default()));
                self.document = None;
                self.end = 0;
            }
        }
        Ok(())
    }

    pub fn opened(&self) -> &Opened {
        &self.lines.opened
    }

    /// Returns where reading resumes, or `None` if that is not known yet.
    pub fn mark(&self) -> Option<Mark> {
        (self.records.is_some() && !self.opened().form.is_undecided).then(|| self.lines.mark(self.position))
    }

    /// Counts what the last read has noticed. Returns the error of the first record that it has skipped.
    pub fn report(&mut self, counts: &mut Counts) -> Option<ConnectorError> {
        counts.add(DataCounter::SkippedRecords, std::mem::take(&mut self.rejects.skipped));
        counts.add(DataCounter::InvalidLines, std::mem::take(&mut self.replaced_lines));
        counts.add_all(self.records.as_mut().map(Records::take_counts).unwrap_or_default());
        counts.add_all(std::mem::take(&mut self.head_counts));

        if let Some(Records { kind: RecordKind::Json { columns, .. }, .. }) = &self.records
            && self.options.columns.is_some()
            && !self.row_positions.is_empty()
        {
            counts.checked_columns(columns.missing());
        }
        self.rejects.first_error.take()
    }

    /// Appends about `max_bytes` of rows. After an error, the rows up to [`SplitReader::mark`] are in `out`.
    pub async fn read(&mut self, out: &mut BatchBuilder, max_bytes: usize) -> Result<Stopped, ConnectorError> {
        let target = out.byte_len().saturating_add(max_bytes.max(1));
        let skipped_before = self.rejects.skipped;
        loop {
            let step = if self.document.is_some() { self.fill_values(out, target) } else { self.fill(out, target) };
            match step? {
                // Skipped records fill no batch, and a long run of them must not keep a checkpoint waiting.
                Step::Refill if self.rejects.skipped > skipped_before => return Ok(Stopped::Full),
                Step::Refill => self.lines.refill().await?,
                Step::SkipLongLine => {
                    self.lines.kept_from = None;
                    self.lines.skip_line().await?;
                }
                Step::Stop(Stopped::End) => {
                    self.lines.check_unchanged().await?;
                    return Ok(Stopped::End);
                }
                Step::Stop(stopped) => return Ok(stopped),
            }
        }
    }

    /// Appends rows from the buffered lines.
    fn fill(&mut self, out: &mut BatchBuilder, mut target: usize) -> Result<Step, ConnectorError> {
        let path = self.lines.shared_path();
        let passes_objects = self.passes_undecodable && self.records.as_ref().is_some_and(Records::passes_json_objects);

        while let Some(records) = &mut self.records {
            if !records.is_open() {
                self.position = self.lines.position();
                if self.position >= self.end {
                    return Ok(Step::Stop(Stopped::End));
                }
                if out.byte_len() >= target {
                    return Ok(Step::Stop(Stopped::Full));
                }
            }

            let taken = match self.lines.next() {
                Ok(Next::Line(line)) if passes_objects && !is_untidy(line.content) => {
                    out.push(None, None, line.content);
                    Ok(())
                }
                Ok(Next::Line(line)) => records.take(&path, line, !self.passes_undecodable, out),
                Ok(Next::NotUtf8(line, _)) if self.options.replace_invalid && !self.rejects.are_tolerated() => {
                    self.replaced_lines += 1;
                    let text = String::from_utf8_lossy(line.content);
                    records.take(&path, Line { content: text.as_bytes(), ..line }, false, out)
                }
                Ok(Next::NotUtf8(line, error)) => records.take_invalid(&path, line, error),
                Ok(Next::NeedMore) => {
                    self.lines.kept_from = Some(self.position);
                    return Ok(Step::Refill);
                }
                Ok(Next::Unfinished | Next::End) => match self.at_end_of_file(&path) {
                    Ok(Some(step)) => return Ok(step),
                    Ok(None) => continue,
                    Err(error) => Err(error),
                },
                Err(too_long) if !self.options.skips_undecodable() => return Err(too_long),
                Err(too_long) if records.is_open() => Err(too_long),
                Err(too_long) => {
                    self.rejects.add(&path, self.position, &[], too_long)?;
                    return Ok(Step::SkipLongLine);
                }
            };

            match taken {
                Ok(()) if out.rows() == self.row_positions.len() + 1 => self.row_positions.push(self.position),
                Ok(()) => self.row_positions.resize(out.rows(), self.position),
                Err(error) => {
                    if self.reject(&path, error)? {
                        target = 0;
                    }
                }
            }
        }
        Ok(self.wait())
    }

    /// Decides what to do when no complete line is left. Returns `None` if the rest can be read as a line, and fails if
    /// a quote is not going to be closed.
    fn at_end_of_file(&mut self, path: &str) -> Result<Option<Step>, ConnectorError> {
        let Some(records) = &self.records else { return Ok(Some(self.wait())) };
        let rest = self.lines.rest();
        let is_within_line = !rest.is_empty() || self.lines.is_truncated;

        if records.is_open() {
            let mut waits = self.lines.waits || is_within_line;
            if self.rejects.are_tolerated() && !self.lines.is_truncated {
                waits &= self.lines.lines_since(self.position) < AWAITED_LINES_MAX;
                if !is_within_line {
                    self.timeout.get_or_insert(WHOLE_FILE_TIMEOUT);
                    waits &= self.patience.waits_for(self.opened(), self.timeout);
                }
            }
            return if waits { Ok(Some(self.wait())) } else { records.finish(path).map(|()| None) };
        }
        if !is_within_line {
            return Ok(Some(Step::Stop(Stopped::End)));
        }

        // A malformed line is passed on as a whole, or its end would become a record.
        let survives_errors = self.passes_undecodable || self.rejects.are_tolerated();
        let is_decided =
            records.is_decided(rest) && !(survives_errors && millrace_formats::json::checked(rest).is_err());
        if !self.lines.opened.is_plain || !is_decided {
            return Ok(Some(self.wait()));
        }
        self.lines.waits = false;
        Ok(None)
    }

    /// Leaves out the malformed record that begins at the position, or fails. Returns whether the poll has to end.
    #[cold]
    fn reject(&mut self, path: &str, error: ConnectorError) -> Result<bool, ConnectorError> {
        let options = &self.options;
        let Some(records) = &mut self.records else { return Err(error) };
        let quoted_lines = records.take_failed_lines();
        let has_open_quote = records.is_open() || quoted_lines.are_separate();

        if options.format == FileFormat::Csv && !options.skips_undecodable() {
            // Without column names, the first record sets the number of fields, and it may be the bad one.
            let is_text = std::str::from_utf8(self.lines.text_since(self.position)).is_ok();
            let is_width_unsure = !options.header() && options.columns.is_none() && is_text;
            // The record may be a good one of several lines, in a job that has not set `multiline`.
            let is_end_unsure = has_open_quote && options.multiline.is_none();
            if is_width_unsure || is_end_unsure {
                return Err(error);
            }
        }

        if has_open_quote {
            // The quote was a stray one, so the lines that it has swallowed are records of their own.
            records.reset();
            self.lines.rewind_to_line_after(self.position);
        } else if options.skips_undecodable() && !self.rejects.is_catching_up {
            // These lines may be records or quoted text. Reading them could invent rows, so they count as skipped.
            self.rejects.skipped += quoted_lines.later_fitting;
        }
        self.rejects.add(path, self.position, self.lines.text_since(self.position), error)?;

        // The task sets a record aside in its turn. Reading lines twice takes time without filling the batch.
        Ok(!options.skips_undecodable() || has_open_quote)
    }

    /// Appends rows from the buffered part of a JSON document.
    fn fill_values(&mut self, out: &mut BatchBuilder, target: usize) -> Result<Step, ConnectorError> {
        let path = self.lines.shared_path();
        while let (Some(records), Some(document)) = (&mut self.records, &mut self.document) {
            let (start, taken) = match document.next(&path, &mut self.lines, self.end)? {
                Element::Record(position) => {
                    let record = Line { content: &document.record, position, end: LineEnd::Newline };
                    (position, records.take(&path, record, !self.passes_undecodable, out))
                }
                Element::Bad(position, error) => (position, Err(error)),
                Element::NeedMore => return Ok(Step::Refill),
                Element::Unfinished => break,
                Element::End => return Ok(Step::Stop(Stopped::End)),
            };

            let is_bad = taken.is_err();
            taken.or_else(|error| self.rejects.add(&path, start, &document.record, error))?;
            self.row_positions.resize(out.rows(), start);
            self.position = self.lines.position();

            if is_bad || out.byte_len() >= target {
                return Ok(Step::Stop(Stopped::Full));
            }
        }
        Ok(self.wait())
    }

    fn wait(&self) -> Step {
        let mut wait = Wait::new(&self.lines.opened.found, self.lines.is_truncated, self.timeout);
        wait.is_within_value = self.document.is_some() || self.records.as_ref().is_some_and(Records::is_open);
        Step::Stop(Stopped::Waits(wait))
    }
}
