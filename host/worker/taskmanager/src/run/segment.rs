//! One segment of a chain: a guest's operators, a native source, operator or sink, or the store of a table.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_connector_api::{PollStatus, Sink, SourceReader};
use millrace_protocol::ToJobManager;
use millrace_sandbox::PollStatus as GuestPollStatus;
use millrace_task_core::PendingOutput;
use millrace_task_core::split_queue::{ReadStatus, Split};
use millrace_types::{
    BATCH_BYTES, Barrier, CheckpointId, CrashPoint, CrashPoints, EventTime, Failure, FailureKind, NodeId,
};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView, HEADER_BYTES};
use tokio::sync::mpsc;

use crate::run::asynchronous::AsyncSegment;
use crate::run::guest::{Demand, GuestSegment};
use crate::run::outlet::{NATIVE_PORT, Outlet};
use crate::run::preview::Previewer;
use crate::run::shared::{TaskError, connector_failed};
use crate::run::table::TableStore;

/// Maximum number of incomplete checkpoints whose offsets are kept. Older ones were aborted.
const BARRIERS_MAX: usize = 100;

/// A native source.
pub(crate) struct NativeSource {
    pub node: NodeId,
    pub name: String,
    pub reader: Box<dyn SourceReader>,
    /// Reused by all polls, since it knows how much memory a batch needs.
    pub rows: BatchBuilder,
    pub outlet: Outlet,
    pub progress: SourceProgress,
    /// Whether the reader has to learn that a checkpoint covers its last offsets.
    pub ends_by_checkpoint: bool,
    /// The size of all records so far.
    pub bytes_read: u64,
    /// The size of the last poll's records as lines of text, which is the least that a reader counts for them.
    pub polled_line_bytes: u64,
    pub previewer: Option<Previewer>,
}

/// Offsets of a reader at the barriers of incomplete checkpoints, for readers that request them.
#[derive(Default)]
pub(crate) struct SourceProgress {
    /// The newest offset of each split.
    offsets: BTreeMap<Bytes, Bytes>,
    at_barriers: BTreeMap<CheckpointId, Vec<(Bytes, Bytes)>>,
}

/// A native sink.
pub(crate) struct NativeSink {
    pub uid: String,
    pub name: String,
    pub sink: Box<dyn Sink>,
    /// Its output was published or removed: no other method may be called.
    pub closed: bool,
    /// Uncommitted transactions at the barriers of incomplete checkpoints.
    pub prepared: BTreeMap<CheckpointId, Vec<Bytes>>,
    /// The size of the rows that would fill one of its requests, or 0 if it has no such wish.
    pub request_bytes: usize,
    /// The sink's node and the way to its committer or store, if it has one.
    pub to_stage: Option<Box<(NodeId, Outlet)>>,
    /// Set if the sink [wants early checkpoints](Sink::wants_early_checkpoints).
    pub reporter: Option<Box<OutputReporter>>,
}

/// Tells the JobMaster that a sink's output waits for a checkpoint.
pub(crate) struct OutputReporter {
    pub pending: PendingOutput,
    pub outbound: mpsc::Sender<ToJobManager>,
}

pub(crate) enum Segment {
    // The other variants are boxed because they are several times as large as `Sink`.
    Guest(Box<GuestSegment>),
    Source(Box<NativeSource>),
    Async(Box<AsyncSegment>),
    Table(Box<TableStore>),
    Sink(NativeSink),
}

fn not_meant(what: &str) -> TaskError {
    Failure::new(FailureKind::Internal, format!("{what}: the task's chain does not match its deployment")).into()
}

impl Segment {
    /// Returns the segment's outlet; `None` for the last stage of a sink.
    pub(crate) fn outlet(&mut self) -> Option<&mut Outlet> {
        match self {
            Self::Guest(guest) => Some(&mut guest.host().outlet),
            Self::Source(source) => Some(&mut source.outlet),
            Self::Async(operator) => Some(&mut operator.outlet),
            Self::Sink(sink) => sink.to_stage.as_deref_mut().map(|(_, outlet)| outlet),
            Self::Table(_) => None,
        }
    }

    pub(crate) fn guest(&mut self) -> Result<&mut GuestSegment, TaskError> {
        match self {
            Self::Guest(guest) => Ok(guest),
            Self::Source(_) | Self::Async(_) | Self::Table(_) | Self::Sink(_) => {
                Err(not_meant("internal error: a built-in operator was called as a Wasm operator"))
            }
        }
    }

    /// Delivers a new watermark to an operator.
    pub(crate) async fn watermark(&mut self, node: NodeId, watermark: EventTime) -> Result<(), TaskError> {
        match self {
            Self::Async(operator) => {
                operator.watermark(watermark);
                Ok(())
            }
            other => other.guest()?.watermark(node, watermark).await,
        }
    }

    pub(crate) fn demand(&mut self) -> Demand {
        match self {
            Self::Guest(guest) => guest.demand(),
            Self::Sink(sink) => Demand { wanted_bytes: sink.request_bytes, ..Demand::ANY },
            Self::Source(_) | Self::Async(_) | Self::Table(_) => Demand::ANY,
        }
    }

    /// Processes a batch from `first_row` on, and returns the next row to pass. Only a guest may stop before the end.
    pub(crate) async fn process(
        &mut self,
        node: NodeId,
        port: u32,
        batch: &BatchView,
        first_row: usize,
    ) -> Result<usize, TaskError> {
        match self {
            Self::Guest(guest) => return guest.process(node, port, batch, first_row, None).await,
            Self::Sink(sink) => sink.write(batch).await?,
            Self::Table(store) => Box::pin(store.process(batch)).await?,
            Self::Async(operator) => operator.process(batch),
            Self::Source(_) => return Err(not_meant("a source got input")),
        }
        Ok(batch.len())
    }

    /// Reads about `bytes` more from a split, and emits the records. Returns the offset to continue from.
    pub(crate) async fn read(
        &mut self,
        node: NodeId,
        split: &Split,
        bytes: u32,
    ) -> Result<(Bytes, ReadStatus), TaskError> {
        match self {
            Self::Guest(guest) => {
                let polled = guest.poll(node, &split.bytes, &split.offset, bytes).await?;
                let status = match polled.status {
                    GuestPollStatus::More => ReadStatus::More,
                    GuestPollStatus::Idle(ms) => ReadStatus::IdleMs(ms),
                    GuestPollStatus::Finished => ReadStatus::Finished,
                };
                Ok((polled.offset, status))
            }
            Self::Source(source) => source.read(split, bytes).await,
            Self::Async(_) | Self::Table(_) | Self::Sink(_) => {
                Err(not_meant("an operator that is not a source was read"))
            }
        }
    }

    /// Finishes an operator whose input has ended.
    pub(crate) async fn finish(&mut self, node: NodeId) -> Result<(), TaskError> {
        match self {
            Self::Guest(guest) => guest.finish(node).await,
            Self::Sink(sink) => sink.end_input().await,
            Self::Source(_) | Self::Async(_) | Self::Table(_) => Ok(()),
        }
    }

    /// Removes unfinished output of a task that failed or was stopped.
    pub(crate) async fn abort(&mut self) {
        if let Self::Sink(sink) = self
            && !std::mem::replace(&mut sink.closed, true)
        {
            sink.sink.abort().await;
        }
    }
}

impl NativeSink {
    async fn write(&mut self, batch: &BatchView) -> Result<(), TaskError> {
        if let Some(rows) = self.sink.rows_per_request() {
            let row_bytes = (batch.byte_len() - HEADER_BYTES).div_ceil(batch.len().max(1));
            self.request_bytes = rows.saturating_mul(row_bytes).min(BATCH_BYTES as usize);
        }

        self.sink.write(batch).await.map_err(|error| connector_failed(&self.name, error))?;
        if let Some(reporter) = &mut self.reporter
            && !batch.is_empty()
            && let Some(message) = reporter.pending.written()
        {
            // This fails only while the TaskManager stops.
            let _ = reporter.outbound.send(message).await;
        }

        match self.to_stage.as_deref_mut().zip(self.sink.take_rows()) {
            Some(((node, outlet), rows)) => outlet.emit(*node, NATIVE_PORT, rows).await,
            None => Ok(()),
        }
    }

    async fn end_input(&mut self) -> Result<(), TaskError> {
        if !self.closed {
            self.sink.end_input().await.map_err(|error| connector_failed(&self.name, error))?;
            self.hand_over().await?;
        }
        if self.sink.transactional() { Ok(()) } else { self.publish().await }
    }

    /// Sends what the sink has for its committer.
    async fn hand_over(&mut self) -> Result<(), TaskError> {
        let Some((node, outlet)) = self.to_stage.as_deref_mut() else { return Ok(()) };
        let mut batch = BatchBuilder::new(BatchFlags::default());
        for record in self.sink.hand_over() {
            batch.push(None, None, &record);
            outlet.emit(*node, NATIVE_PORT, batch.finish_view()).await?;
        }
        Ok(())
    }

    /// Publishes everything that was written.
    pub(crate) async fn publish(&mut self) -> Result<(), TaskError> {
        if !std::mem::replace(&mut self.closed, true) {
            self.sink.finish().await.map_err(|error| connector_failed(&self.name, error))?;
        }
        Ok(())
    }

    /// Prepares the written output for commit. Returns all uncommitted transactions, since those of an aborted
    /// checkpoint belong to the next checkpoint.
    pub(crate) async fn prepare(&mut self, barrier: &Barrier) -> Result<Vec<Bytes>, TaskError> {
        if self.closed {
            return Ok(Vec::new());
        }
        let prepared = self.sink.prepare(barrier.checkpoint, barrier.kind).await;
        let prepared = prepared.map_err(|error| connector_failed(&self.name, error))?;
        self.hand_over().await?;
        if let Some(reporter) = &mut self.reporter {
            reporter.pending.prepared(barrier.checkpoint);
        }
        if !prepared.is_empty() {
            self.prepared.insert(barrier.checkpoint, prepared.clone());
        }
        Ok(prepared)
    }

    /// Commits the transactions that were prepared for a completed checkpoint.
    pub(crate) async fn commit(
        &mut self,
        completed: CheckpointId,
        crash_points: &CrashPoints,
    ) -> Result<(), TaskError> {
        let later = self.prepared.split_off(&CheckpointId(completed.0.saturating_add(1)));
        // The newest entry includes the earlier ones.
        if let Some((_, committables)) = std::mem::replace(&mut self.prepared, later).pop_last() {
            crash_points.pass(CrashPoint::Completed);
            self.sink.commit(&committables).await.map_err(|error| connector_failed(&self.name, error))?;
            crash_points.pass(CrashPoint::Committed);
        }
        Ok(())
    }
}

impl NativeSource {
    /// Records the current offsets for a checkpoint, just before its barrier is sent.
    pub(crate) fn snapshot(&mut self, checkpoint: CheckpointId) {
        let SourceProgress { offsets, at_barriers } = &mut self.progress;
        if self.reader.wants_checkpoints() {
            at_barriers.insert(checkpoint, offsets.iter().map(|(of, at)| (of.clone(), at.clone())).collect());
            if at_barriers.len() > BARRIERS_MAX {
                at_barriers.pop_first();
            }
        }
    }

    /// Tells the reader the offsets of a completed checkpoint.
    pub(crate) fn checkpointed(&mut self, completed: CheckpointId) {
        let later = self.progress.at_barriers.split_off(&CheckpointId(completed.0.saturating_add(1)));
        if let Some((_, offsets)) = std::mem::replace(&mut self.progress.at_barriers, later).pop_last() {
            self.reader.checkpointed(&offsets);
        }
    }

    async fn read(&mut self, split: &Split, bytes: u32) -> Result<(Bytes, ReadStatus), TaskError> {
        let polled = self.reader.poll(&split.bytes, &split.offset, &mut self.rows, bytes as usize).await;
        let polled = polled.map_err(|error| connector_failed(&self.name, error))?;
        self.polled_line_bytes = 0;
        if !self.rows.is_empty() {
            let rows = self.rows.finish_view();
            let overhead_per_row = rows.flags().row_bytes_min() as usize + size_of::<u32>() - 1;
            self.polled_line_bytes =
                rows.byte_len().saturating_sub(HEADER_BYTES + rows.len() * overhead_per_row) as u64;
            self.bytes_read += rows.byte_len() as u64;
            self.outlet.count_read(self.node, rows.len(), rows.byte_len());
            self.outlet.emit(self.node, NATIVE_PORT, rows).await?;
        }
        let status = match polled.status {
            PollStatus::More => ReadStatus::More,
            PollStatus::Idle { wait_ms } => ReadStatus::IdleMs(wait_ms),
            PollStatus::Finished => ReadStatus::Finished,
        };
        let offset = Bytes::from(polled.offset);
        if self.reader.wants_checkpoints() {
            self.progress.offsets.insert(split.bytes.clone(), offset.clone());
        }
        Ok((offset, status))
    }
}
