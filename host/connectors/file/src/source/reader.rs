//! Reads splits in blocking threads, and keeps the last one open between polls.
//!
//! Invariant: whenever the reader gives up on rows, it writes why to the task's log and counts an error.

use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{ConnectorError, PollStatus, Polled, SourceContext, SourceReader, TaskLog, blocking};
use millrace_wire::BatchBuilder;

use super::split::{Split, decode};
use crate::file_system::{FileSystems, Input};
use crate::format::{InputFormat, Piece, Rows};
use crate::local::{FileSourceOptions, LostFiles};
use crate::partition::constants_of;
use crate::stored;

/// Maximum number of steps in one poll. Blank lines add no rows, and must not keep a barrier waiting.
const STEPS_MAX: usize = 1_000_000;

pub struct Reader {
    opener: Arc<Opener>,
    log: Arc<dyn TaskLog>,
    /// Taken out while it is read, so that an abandoned or failed poll leaves no partial state behind.
    current: Option<Open>,
    errors: u64,
    last_split: Vec<u8>,
}

struct Opener {
    options: Arc<FileSourceOptions>,
    format: Arc<dyn InputFormat>,
    systems: FileSystems,
}

struct Open {
    split: Vec<u8>,
    offset: Vec<u8>,
    input: Arc<Watched>,
    rows: Box<dyn Rows>,
}

/// Keeps the error of a file system. Decoders wrap it in their own, and would call an unreachable file damaged.
struct Watched {
    input: Arc<dyn Input>,
    failure: Mutex<Option<ConnectorError>>,
}

impl Watched {
    fn explain(&self, error: ConnectorError) -> ConnectorError {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner).take().unwrap_or(error)
    }
}

impl Input for Watched {
    fn read_at(&self, start: u64, length: usize) -> Result<Bytes, ConnectorError> {
        self.input.read_at(start, length).map_err(|error| {
            *self.failure.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
            ConnectorError::Interrupted
        })
    }
}

impl Opener {
    fn open(&self, split: Vec<u8>, offset: Vec<u8>) -> Result<Open, ConnectorError> {
        let Split { file, start, end } = decode(&split)?;
        let resumed = (!offset.is_empty()).then(|| decode(&offset)).transpose()?;
        let constants = self.options.partitions.as_ref().map(|fields| constants_of(&file.path, fields)).transpose()?;
        let input = Arc::new(Watched { input: self.systems.of(&file.path).open(&file)?, failure: Mutex::default() });
        let (path, bytes, constants) = (file.path, file.bytes, constants.unwrap_or_default());
        let piece = Piece { input: input.clone(), path, bytes, range: start..end, constants };
        let rows = self.format.open(piece, resumed).map_err(|error| input.explain(error))?;
        Ok(Open { split, offset, input, rows })
    }

    fn skips_lost(&self, split: &[u8]) -> bool {
        let is_shown = |Split { file, .. }| self.systems.of(&file.path).shows_loss(&file);
        match self.options.lost_files {
            Some(choice) => choice == LostFiles::Skip,
            None => self.options.monitor_interval.is_some() && decode(split).is_ok_and(is_shown),
        }
    }
}

impl Open {
    /// Takes the rows that are ready. Returns whether they have filled the batch.
    fn take_ready(&mut self, out: &mut BatchBuilder, limit: usize) -> Result<bool, ConnectorError> {
        while self.rows.is_ready() && self.rows.next(out)? {
            if out.byte_len() >= limit {
                self.offset = stored::encode(&self.rows.position()).into();
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the split again unless it has ended.
    fn read(mut self, out: &mut BatchBuilder, limit: usize) -> Result<Option<Self>, ConnectorError> {
        for _ in 0..STEPS_MAX {
            if !self.rows.next(out).map_err(|error| self.input.explain(error))? {
                return Ok(None);
            }
            if out.byte_len() >= limit {
                break;
            }
        }
        self.offset = stored::encode(&self.rows.position()).into();
        Ok(Some(self))
    }
}

impl Reader {
    pub fn new(options: Arc<FileSourceOptions>, format: Arc<dyn InputFormat>, context: SourceContext) -> Self {
        let systems = FileSystems::new(&context.reach, options.s3.as_ref());
        Self {
            opener: Arc::new(Opener { options, format, systems }),
            log: context.log,
            current: None,
            errors: 0,
            last_split: Vec::new(),
        }
    }
}

#[async_trait]
impl SourceReader for Reader {
    fn take_errors(&mut self) -> u64 {
        std::mem::take(&mut self.errors)
    }

    fn origin(&mut self, _: u32) -> Option<String> {
        Some(format!("\"{}\"", decode::<Split>(&self.last_split).ok()?.file.path))
    }

    async fn explain_rejected(&mut self, row: u32, reason: &str) -> Option<ConnectorError> {
        Some(ConnectorError::Service {
            message: format!("a record of {} cannot be decoded: {reason}", self.origin(row)?),
            remedy: "correct the record or the declared types, or skip it: docs/write/failed-records.md",
        })
    }

    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        split.clone_into(&mut self.last_split);
        let limit = out.byte_len().saturating_add(max_bytes);
        let mut current = self.current.take().filter(|open| open.split == split && open.offset == offset);
        // Waking a thread costs as much as assembling a batch of decoded rows.
        if let Some(open) = &mut current
            && open.take_ready(out, limit)?
        {
            let offset = open.offset.clone();
            self.current = current;
            return Ok(Polled { offset, status: PollStatus::More });
        }
        let (opener, wanted) = (Arc::clone(&self.opener), (split.to_vec(), offset.to_vec()));
        let mut rows = std::mem::replace(out, BatchBuilder::new(self.flags()));
        let read = blocking(move || {
            let open = current.map_or_else(|| opener.open(wanted.0, wanted.1), Ok);
            Ok((open.and_then(|open| open.read(&mut rows, limit)), rows))
        });
        let result;
        (result, *out) = read.await?;
        match result {
            Ok(open) => self.current = open,
            Err(error @ ConnectorError::FileLost { .. }) => {
                let (opener, split) = (Arc::clone(&self.opener), split.to_vec());
                if !blocking(move || Ok(opener.skips_lost(&split))).await? {
                    return Err(error);
                }
                self.errors += 1;
                self.log.line(&format!("{error}; the job goes on without its unread rows"));
            }
            Err(error) => return Err(error),
        }
        Ok(match &self.current {
            Some(open) => Polled { offset: open.offset.clone(), status: PollStatus::More },
            None => Polled { offset: offset.to_vec(), status: PollStatus::Finished },
        })
    }
}
