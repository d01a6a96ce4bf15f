//! The reader of the `file` source: keeps the last split open between polls, and deals with files that change.
//!
//! Invariants:
//! - At most one file is open.
//! - Whenever the reader gives up on records, it writes why to the task's log and counts an error.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::typed::TypedReader;
use crate::file_system::Found;
use crate::format::{Position, Wanted};
use crate::partition::Partition;
use crate::stored;
use async_trait::async_trait;
use millrace_connector_api::{
    Backlog, BadRecords, ConnectorError, PollStatus, Polled, SourceReader, TaskLog, blocking,
};
use millrace_protocol::DataCounter;
use millrace_types::{Failure, FailureKind};
use millrace_wire::BatchBuilder;

use super::appended::longer_version;
use super::counts::Counts;
use super::options::{FileFormat, FileSourceOptions, LostFiles};
use super::reading::Reading;
use super::split::{FileSplit, decode, decode_offset, encode_offset, unreadable};
use super::unread::Unread;
use crate::file_system::stamp::FileStamp;
use crate::follow::locate::sees_removal;
use crate::text::split_reader::{SplitReader, Stopped};
use crate::text::waiting::{Patience, WHOLE_FILE_TIMEOUT, Wait};

/// An error includes a line number only if the record lies within this many bytes. Otherwise it gives only the offset.
const COUNTED_BYTES_MAX: u64 = 8 * 1024 * 1024 * 1024;

/// Maximum number of skipped records that a reader describes in the log.
const LOGGED_SKIPS_MAX: u32 = 20;

/// Returns what is wanted of a file, unless no row of its partition can meet the filter.
pub fn wanted(options: &FileSourceOptions, path: &str) -> Result<Option<Wanted>, ConnectorError> {
    let partition = Partition::of(path, options.partitions.as_ref(), options.partition_null.as_deref())?;
    let may_match = options.filter.as_ref().is_none_or(|filter| filter.may_match(&|name| partition.bounds(name)));
    Ok(may_match.then(|| Wanted {
        schema: options.schema.clone().map(Arc::new),
        columns: options.columns.clone(),
        partition,
        filter: options.filter.clone(),
        chunks: options.chunks,
        bad_records: BadRecords::default(),
        log: None,
    }))
}

/// Reads splits of the `file` source.
pub struct FileReader {
    reading: Reading,
    log: Arc<dyn TaskLog>,
    /// The last split, if it has more to read. Taken out while it is read, so that an abandoned or failed poll leaves
    /// no partial state behind.
    current: Option<Current>,
    /// The task's splits that wait for their files.
    waiting: HashMap<Vec<u8>, Wait>,
    /// The task's splits whose wait has ended, until they are opened again.
    woken: HashMap<Vec<u8>, Patience>,
    /// Whether the source reads only the text that exists, and waits for no writer.
    is_ending: bool,
    /// When the job was drained. A split with an incomplete record then stays unfinished, for a job that resumes.
    drained_at: Option<Instant>,
    /// How long a drain waits for writers to finish their lines, for all files together.
    pub(super) drain_timeout: Duration,
    errors: u64,
    counts: Counts,
    logged_skips: u32,
    /// The last version of a file in which a read was tried again. Each version gets one more attempt.
    retried: Option<Found>,
    /// The declared columns that the log has named, since a file lacks them.
    lacking: HashSet<String>,
    unread: Arc<Unread>,
    origins: Origins,
    passes_undecodable: bool,
    bad_records: BadRecords,
}

/// Where the rows of the last poll came from.
#[derive(Default)]
struct Origins {
    split: Vec<u8>,
    path: PathBuf,
    positions: Vec<u64>,
}

struct Current {
    split: Vec<u8>,
    offset: Vec<u8>,
    reader: Open,
}

enum Open {
    Text(Box<SplitReader>),
    Typed(TypedReader),
}

impl FileReader {
    pub fn new(reading: Reading, log: Arc<dyn TaskLog>) -> Self {
        let is_ending = reading.options.monitor_interval.is_none() || !reading.options.follows();
        let (waiting, woken, unread) = Default::default();
        Self {
            reading,
            log,
            current: None,
            waiting,
            woken,
            is_ending,
            drained_at: None,
            drain_timeout: WHOLE_FILE_TIMEOUT,
            errors: 0,
            counts: Counts::default(),
            logged_skips: 0,
            retried: None,
            lacking: HashSet::new(),
            unread,
            origins: Origins::default(),
            passes_undecodable: false,
            bad_records: BadRecords::default(),
        }
    }

    /// Looks whether a split still has to wait. Returns `None` if it does not wait.
    async fn look_at_waiting(&mut self, split: &[u8]) -> Result<Option<PollStatus>, ConnectorError> {
        let Some(wait) = self.waiting.get_mut(split) else { return Ok(None) };
        let path = wait.path.clone();
        let stamp = blocking(move || Ok(path.metadata().ok().as_ref().map(FileStamp::of))).await?;
        let Some(patience) = wait.outcome(stamp) else {
            if let Some(report) = wait.report() {
                self.log.warn(&report);
                self.counts.add(DataCounter::UnterminatedLines, 1);
            }
            return Ok(Some(PollStatus::Idle { wait_ms: wait.poll_ms() }));
        };
        self.waiting.remove(split);
        self.woken.insert(split.to_vec(), patience);
        // Without rows, so that the task can first give the split a watermark again.
        Ok(Some(PollStatus::More))
    }

    /// Returns `None` if no row of the split's partition can meet the filter.
    async fn open(&mut self, split: &[u8], offset: &[u8]) -> Result<Option<Open>, ConnectorError> {
        let patience = self.woken.remove(split).unwrap_or(Patience::UntilTimeout);
        let patience = if self.is_ending { Patience::None } else { patience };
        let split = FileSplit::decode(split)?;
        let (reading, bad_records) = (self.reading.clone(), self.bad_records.clone());
        let wanted = wanted(&reading.options, &split.path().to_string_lossy());
        // A path that does not fit the partitions must not keep failing the job after its file is removed.
        if wanted.is_err()
            && let Err(lost @ ConnectorError::FileLost { .. }) = reading.open(&split).await
        {
            return Err(lost);
        }
        let Some(mut wanted) = wanted? else { return Ok(None) };
        if split.origin.is_rewritten && split.start == 0 && offset.is_empty() {
            self.log.warn(&format!("\"{}\" was rewritten, and is read from its beginning", split.path().display()));
            self.counts.add(DataCounter::RewrittenFiles, 1);
        }

        if !reading.options.format.is_text() {
            // A record that is skipped must be one row.
            wanted.chunks &= !self.passes_undecodable && !bad_records.are_skipped();
            wanted.bad_records = bad_records;
            wanted.log = Some(Arc::clone(&self.log));
            let file = split.once.ok_or_else(|| unreadable(()))?;
            let (path, resumed) = (file.path.clone(), (!offset.is_empty()).then(|| decode(offset)).transpose()?);
            let reader =
                blocking(move || TypedReader::open(&reading, (&file, split.start..split.end), wanted, resumed)).await?;
            let lacking = reader.rows.lacking();
            self.counts.checked_columns(lacking.iter());
            for name in lacking.into_iter().filter(|name| self.lacking.insert(name.clone())) {
                self.log.warn(&format!(
                    "\"{path}\" has no column {name:?}; the column is read as null from every file that lacks it"
                ));
            }
            return Ok(Some(Open::Typed(reader)));
        }
        let reader =
            SplitReader::open(&split, decode_offset(offset)?, &reading, patience, wanted.partition, bad_records)
                .await?;
        if reader.begins_late {
            self.give_up(&format!(
                "a line of \"{}\" was continued after a pause. If the job had already read the partial line, the rest \
                 is skipped; raise \"last-line-timeout\" (SQL: 'source.last-line-timeout')",
                split.path().display()
            ));
        }
        Ok(Some(Open::Text(Box::new(reader))))
    }

    /// Appends rows. Moves `offset` past them, even if it fails.
    async fn read(
        &mut self,
        split: &[u8],
        offset: &mut Vec<u8>,
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<PollStatus, ConnectorError> {
        let open = match self.current.take() {
            Some(current) if current.split == split && current.offset == *offset => Some(current.reader),
            _ => self.open(split, offset).await?,
        };
        self.origins.positions.clear();
        split.clone_into(&mut self.origins.split);
        let mut reader = match open {
            None => return Ok(PollStatus::Finished),
            Some(Open::Text(reader)) => reader,
            Some(Open::Typed(reader)) => {
                let Some(reader) = reader.read(out, max_bytes).await? else { return Ok(PollStatus::Finished) };
                *offset = stored::encode(&reader.rows.position()).into();
                self.current =
                    Some(Current { split: split.to_vec(), offset: offset.clone(), reader: Open::Typed(reader) });
                return Ok(PollStatus::More);
            }
        };
        std::mem::swap(&mut reader.row_positions, &mut self.origins.positions);
        // If the source has to set bad lines aside, it has to find them.
        let options = &self.reading.options;
        let is_unchecked = options.unchecked && (options.skips_undecodable() || !self.bad_records.are_skipped());
        reader.passes_undecodable = is_unchecked || self.passes_undecodable && !options.skips_undecodable();
        let stopped = reader.read(out, max_bytes).await;
        if let Some(error) = reader.report(&mut self.counts)
            && self.logged_skips < LOGGED_SKIPS_MAX
        {
            self.logged_skips += 1;
            self.log.warn(&format!("skipping a {error}"));
        }
        std::mem::swap(&mut reader.row_positions, &mut self.origins.positions);
        self.origins.path.clone_from(&reader.opened().found.path);
        if let Some(mark) = reader.mark() {
            *offset = match stored::is_encoded(split) {
                true => stored::encode(&Position { block: mark.position, rows: 0 }).into(),
                false => encode_offset(&mark),
            };
        }
        Ok(match stopped? {
            Stopped::Full => {
                self.current =
                    Some(Current { split: split.to_vec(), offset: offset.clone(), reader: Open::Text(reader) });
                PollStatus::More
            }
            Stopped::End if reader.opened().is_short_copy => {
                let path = reader.opened().found.path.display();
                self.give_up(&format!(
                    "log rotation of \"{path}\" lost lines that were written between the copy and the truncation"
                ));
                PollStatus::Finished
            }
            Stopped::End => PollStatus::Finished,
            Stopped::Waits(wait) if reader.patience == Patience::None => {
                self.give_up(&format!("\"{}\" is truncated: only its complete records were read", wait.path.display()));
                if self.drained_at.is_some() { PollStatus::Idle { wait_ms: 0 } } else { PollStatus::Finished }
            }
            Stopped::Waits(wait) if self.drained_at.is_some() => {
                self.wait_during_drain(split, &wait).await;
                PollStatus::More
            }
            Stopped::Waits(wait) => {
                let wait_ms = wait.poll_ms();
                self.waiting.insert(split.to_vec(), wait);
                PollStatus::Idle { wait_ms }
            }
        })
    }

    /// Gives an active writer a moment to finish its record. Otherwise the next read takes the record as it is.
    async fn wait_during_drain(&mut self, split: &[u8], wait: &Wait) {
        let has_time_left = self.drained_at.is_some_and(|start| start.elapsed() < self.drain_timeout);
        if has_time_left && wait.is_recently_written() {
            tokio::time::sleep(Duration::from_millis(wait.poll_ms().into())).await;
            return;
        }

        // The next read reports a record whose syntax shows that it is incomplete.
        let shows_its_end = wait.is_truncated || wait.is_within_value || self.reading.options.format.is_json();
        if !shows_its_end {
            let path = wait.path.display();
            self.log.warn(&format!("the last line of \"{path}\" has no line ending; the drain treats it as complete"));
            self.counts.add(DataCounter::DrainedLines, 1);
        }
        self.woken.insert(split.to_vec(), Patience::None);
    }

    /// Decides how a split goes on after an error.
    async fn recover(&mut self, split: &[u8], error: ConnectorError) -> Result<PollStatus, ConnectorError> {
        let split = FileSplit::decode(split)?;
        if matches!(error, ConnectorError::FileLost { .. }) && split.once.is_some() {
            let (systems, planned) = (self.reading.systems.clone(), split.clone());
            let longer = blocking(move || longer_version(&systems, &planned)).await?;
            if longer.is_some() && longer != self.retried {
                // The next poll continues in the new version.
                self.retried = longer;
                return Ok(PollStatus::More);
            }
        }

        let options = &self.reading.options;
        let is_monitored = options.monitor_interval.is_some();
        let skips = match (&error, options.lost_files) {
            // The next poll looks for a copy.
            (ConnectorError::Changed { .. }, _) if is_monitored => return Ok(PollStatus::More),
            (ConnectorError::Changed { .. } | ConnectorError::FileLost { .. }, Some(LostFiles::Skip)) => true,
            (ConnectorError::FileLost { .. }, None) if is_monitored => {
                let (split, systems) = (split.clone(), self.reading.systems.clone());
                let of_once = move |file: &Found| systems.of(&file.path).shows_loss(file);
                blocking(move || Ok(split.once.as_ref().map_or_else(|| sees_removal(&split), of_once))).await?
            }
            // These normally end the job for good. In a watched directory, a restart helps once the file is replaced.
            (ConnectorError::Header { .. } | ConnectorError::Types { .. }, _) if is_monitored => {
                let failure = Failure { kind: FailureKind::Connector, ..Failure::from(error) };
                return Err(ConnectorError::Refused(Box::new(failure)));
            }
            // A drain must not fail for a line that is being written.
            (ConnectorError::BadRecord { .. }, _) if self.drained_at.is_some() && split.once.is_none() => {
                self.give_up(&format!("{error}; the drained job stops before this record"));
                return Ok(PollStatus::Idle { wait_ms: 0 });
            }
            (ConnectorError::BadRecord { .. }, _) => is_monitored && self.is_ending && split.once.is_none(),
            _ => false,
        };
        if !skips {
            return Err(self.with_line(&split, error).await);
        }
        self.give_up(&format!(
            "{error}; the job skips the unread part of its former bytes {} to {}",
            split.start, split.end
        ));
        Ok(PollStatus::Finished)
    }

    fn give_up(&mut self, why: &str) {
        self.errors += 1;
        self.log.line(why);
    }

    /// Adds the line number to the error for a record. Lines are counted only now, since a split may begin anywhere in
    /// its file.
    async fn with_line(&mut self, split: &FileSplit, mut error: ConnectorError) -> ConnectorError {
        if let ConnectorError::BadRecord { offset, line, .. } = &mut error
            && *offset <= COUNTED_BYTES_MAX
            && let Ok(mut input) = self.reading.open(split).await
        {
            let offset = *offset;
            *line = blocking(move || input.line_number(offset)).await.ok();
        }
        error
    }
}

#[async_trait]
impl SourceReader for FileReader {
    fn backlog(&self) -> Option<Arc<dyn Backlog>> {
        Some(self.unread.clone())
    }

    fn is_ready(&self, split: &[u8]) -> bool {
        !self.waiting.get(split).is_some_and(Wait::has_timeout)
    }

    fn take_errors(&mut self) -> u64 {
        std::mem::take(&mut self.errors)
    }

    fn take_counts(&mut self) -> Vec<(String, u64)> {
        self.counts.take()
    }

    fn pass_undecodable(&mut self) {
        self.passes_undecodable = true;
    }

    fn skip_bad_records(&mut self, into: BadRecords) {
        self.bad_records = into;
    }

    fn origin(&mut self, row: u32) -> Option<String> {
        Some(match self.origins.positions.get(row as usize) {
            Some(position) => format!("byte {position} of \"{}\"", self.origins.path.display()),
            None => format!("\"{}\"", FileSplit::decode(&self.origins.split).ok()?.path().display()),
        })
    }

    async fn explain_rejected(&mut self, row: u32, reason: &str) -> Option<ConnectorError> {
        let options = &self.reading.options;
        // A line that the source has not checked may be only a part of a record.
        let remedy = if options.unchecked && options.format == FileFormat::JsonLines {
            "correct the record or the declared types, or skip such records (see docs/write/failed-records.md); if \
             records span or share lines, use the format \"json\" with \"multiline\""
        } else {
            "correct the record or the declared types, or skip such records (see docs/write/failed-records.md)"
        };
        if !options.format.is_text() {
            let message = format!("a record of {} cannot be decoded: {reason}", self.origin(row)?);
            return Some(ConnectorError::Service { message, remedy });
        }
        let Origins { split, path, positions } = &self.origins;
        let error =
            ConnectorError::bad_record(&path.display().to_string(), *positions.get(row as usize)?, reason, remedy);
        Some(self.with_line(&FileSplit::decode(split).ok()?, error).await)
    }

    fn drain(&mut self) {
        self.drained_at = Some(Instant::now());
        self.current = None;
        self.waiting.clear();
    }

    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        let (from, rows) = (offset, out.rows());
        let mut offset = offset.to_vec();
        if let Some(status) = self.look_at_waiting(split).await? {
            return Ok(Polled { offset, status });
        }
        let status = loop {
            let status = match self.read(split, &mut offset, out, max_bytes).await {
                Ok(status) => status,
                Err(error) => break self.recover(split, error).await?,
            };

            // A drain may poll a split only once, so this poll has to see the wait through.
            let has_only_waited = status == PollStatus::More && self.current.is_none() && out.rows() == rows;
            if !has_only_waited {
                break status;
            }
        };
        if self.reading.options.format.is_text() {
            self.unread.polled(split, (from, &offset), out.rows().saturating_sub(rows), status);
        }
        Ok(Polled { offset, status })
    }
}
