//! Polls a guest's source, and lets the ticker deliver the notices of checkpoints and ask for the backlog.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;
use millrace_connector_api::{Backlog, ConnectorError, PollStatus, Polled, SourceContext, SourceReader};
use millrace_graph::{Format, GUEST_CONNECTOR};
use millrace_protocol::PendingRecords;
use millrace_sandbox::{ConnectorInstance, ConnectorRole, PollStatus as GuestStatus};
use millrace_types::{Failure, FailureKind, GUEST_POLL_BYTES_MIN, RECORD_BYTES_MAX};
use millrace_wire::{BatchBuilder, BatchView};

use crate::code::{self, Code, Subtask, failed};
use crate::instance::{Shared, Ticked};
use crate::spec::Spec;
use crate::undecodable::Undecodable;

/// The first byte of a split. The guest's text follows it.
pub(crate) const SPLIT_V1: u8 = 1;

/// Maximum length of an offset, in bytes.
const OFFSET_BYTES_MAX: usize = 64 * 1024;

/// Maximum length of the offsets of all splits that a reader has polled, in bytes. The task keeps them until it ends.
const OFFSETS_BYTES_MAX: usize = 8 * 1024 * 1024;

const UNREADABLE: ConnectorError = ConnectorError::BadSplit { connector: GUEST_CONNECTOR };

/// What the task and the ticker tell each other without waiting for a call.
#[derive(Debug, Default)]
struct Progress {
    /// The offsets of the splits that are not finished.
    offsets: BTreeMap<String, String>,
    /// The offsets of the newest completed checkpoint, unless the guest has been told.
    checkpointed: Vec<(Bytes, Bytes)>,
    backlog: Option<u64>,
}

#[derive(Debug, Default)]
struct SharedProgress(Mutex<Progress>);

impl SharedProgress {
    fn get(&self) -> MutexGuard<'_, Progress> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Backlog for SharedProgress {
    fn pending(&self) -> Option<PendingRecords> {
        self.get().backlog.map(|records| PendingRecords { records, per_waiting_split: 0 })
    }

    fn may_be_behind(&self) -> bool {
        self.get().backlog.is_some_and(|records| records > 0)
    }
}

struct Reading {
    instance: ConnectorInstance,
    progress: Arc<SharedProgress>,
    /// The offset of each split that the guest was last told of.
    notified: BTreeMap<Bytes, Bytes>,
}

fn texts<'a>(split: &'a [u8], offset: &'a [u8]) -> Result<(&'a str, &'a str), ConnectorError> {
    let split = split.strip_prefix(&[SPLIT_V1]).and_then(|split| str::from_utf8(split).ok());
    split.zip(str::from_utf8(offset).ok()).ok_or(UNREADABLE)
}

#[async_trait]
impl Ticked for Reading {
    fn instance(&self) -> &ConnectorInstance {
        &self.instance
    }

    async fn tick(&mut self) -> Result<(), ConnectorError> {
        self.instance.tick().await.map_err(failed)?;
        let offsets = self.progress.get().offsets.clone();
        let mut backlog = Some(0u64);
        for (split, offset) in &offsets {
            let Some(sum) = backlog else { break };
            backlog = self.instance.backlog(split, offset).await.map_err(failed)?.map(|more| sum.saturating_add(more));
        }
        self.progress.get().backlog = backlog;
        Ok(())
    }

    async fn woken(&mut self) -> Result<(), ConnectorError> {
        let offsets = std::mem::take(&mut self.progress.get().checkpointed);
        for (split, offset) in offsets {
            if self.notified.insert(split.clone(), offset.clone()).as_ref() != Some(&offset) {
                let (split, offset) = texts(&split, &offset)?;
                self.instance.checkpointed(split, offset).await.map_err(failed)?;
            }
        }
        Ok(())
    }
}

pub(crate) struct GuestReader {
    spec: Spec,
    code: Option<Code>,
    context: SourceContext,
    progress: Arc<SharedProgress>,
    /// Opened by the first poll, so a subtask without splits has no instance.
    reading: Option<Shared<Reading>>,
    offsets_bytes: usize,
    undecodable: Undecodable,
}

impl GuestReader {
    pub fn new(spec: Spec, code: Option<Code>, context: SourceContext) -> Self {
        let progress = Arc::new(SharedProgress(Mutex::new(Progress { backlog: Some(0), ..Progress::default() })));
        let undecodable = Undecodable::new(spec.skips_undecodable, Arc::clone(&context.log));
        Self { spec, code, context, progress, reading: None, offsets_bytes: 0, undecodable }
    }

    async fn open(&self) -> Result<Shared<Reading>, ConnectorError> {
        let SourceContext { subtask: index, parallelism, attempt, checkpointed, policy, log, .. } =
            self.context.clone();
        let subtask = Subtask { role: ConnectorRole::Reader, index, parallelism, attempt, checkpointed, policy, log };
        self.progress.get().backlog = None;
        let instance = code::open(self.code.as_ref(), &self.spec, subtask).await?;
        let reading = Reading { instance, progress: Arc::clone(&self.progress), notified: BTreeMap::new() };
        Ok(Shared::start(reading, Arc::clone(&self.context.log)))
    }
}

#[async_trait]
impl SourceReader for GuestReader {
    fn backlog(&self) -> Option<Arc<dyn Backlog>> {
        Some(Arc::clone(&self.progress) as _)
    }

    fn emit_as(&mut self, format: Format) {
        self.undecodable.must_be_json |= format == Format::Json;
    }

    fn pass_undecodable(&mut self) {
        self.undecodable.must_be_json &= self.skips_rejected();
    }

    fn skips_rejected(&self) -> bool {
        self.undecodable.are_skipped
    }

    async fn delivered(&mut self, rejected: &BTreeMap<u32, String>) -> Result<(), ConnectorError> {
        rejected.values().for_each(|reason| self.undecodable.skip(reason));
        Ok(())
    }

    fn take_errors(&mut self) -> u64 {
        std::mem::take(&mut self.undecodable.uncounted)
    }

    fn wants_checkpoints(&self) -> bool {
        true
    }

    fn checkpointed(&mut self, offsets: &[(Bytes, Bytes)]) {
        self.progress.get().checkpointed = offsets.to_vec();
        self.reading.iter().for_each(Shared::wake);
    }

    fn poll_bytes_min(&self) -> usize {
        GUEST_POLL_BYTES_MIN
    }

    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        let (split, offset) = texts(split, offset)?;
        let reading = match &self.reading {
            Some(reading) => reading,
            None => self.reading.insert(self.open().await?),
        };
        let mut guarded = reading.lock().await?;
        let polling = guarded.connector.instance.poll(split, offset, u32::try_from(max_bytes).unwrap_or(u32::MAX));
        let (rows, polled) = polling.await.map_err(failed)?;
        let broken = |reason: String| failed(Failure::new(FailureKind::Contract, format!("`poll`: {reason}")));
        let rows = BatchView::parse(rows).and_then(|rows| rows.check_record_limit(RECORD_BYTES_MAX).map(|()| rows));
        for row in rows.map_err(|error| broken(error.to_string()))?.rows() {
            if self.undecodable.admit(row.payload)? {
                out.push(None, None, row.payload);
            }
        }
        if polled.offset.len() > OFFSET_BYTES_MAX {
            return Err(broken(format!(
                "the offset has {} bytes, but the limit is {OFFSET_BYTES_MAX}",
                polled.offset.len()
            )));
        }
        let status = match polled.status {
            GuestStatus::More => PollStatus::More,
            GuestStatus::Idle(ms) => PollStatus::Idle { wait_ms: ms.max(1) },
            GuestStatus::Finished => PollStatus::Finished,
        };
        let offsets = &mut self.progress.get().offsets;
        let replaced = match status {
            PollStatus::Finished => offsets.remove(split),
            _ => offsets.insert(split.to_owned(), String::from_utf8_lossy(&polled.offset).into_owned()),
        };
        self.offsets_bytes = self.offsets_bytes + polled.offset.len() - replaced.map_or(0, |offset| offset.len());
        if self.offsets_bytes > OFFSETS_BYTES_MAX {
            return Err(broken(format!(
                "the offsets of the subtask's splits have more than {OFFSETS_BYTES_MAX} bytes"
            )));
        }
        Ok(Polled { offset: polled.offset.into(), status })
    }
}
