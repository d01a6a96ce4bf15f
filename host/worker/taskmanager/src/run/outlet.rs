//! Routes the output of one segment: to later segments of the chain, and to other tasks.
//!
//! Invariants:
//! - A batch for a later segment of the chain is queued until the emitting call has returned. The output limit per call
//!   bounds the queue.
//! - A watermark may be reported later than it was emitted. It stays valid for the rows that overtake it.
//! - `emit` accepts a batch for another task, then waits while too many batches are unsent. This wait is backpressure.
//!   The remaining rows are sent with later batches, or after the buffer timeout.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_network::{InFlight, OutputEdgeWriter, WriteError};
use millrace_protocol::{Rerouting, SplitId, TaskCounter, TaskGauge};
use millrace_types::{Barrier, EventTime, Failure, FailureKind, NodeId};
use millrace_wire::BatchView;
use tokio::time::Instant;

use crate::metrics::rows_in;
use crate::run::shared::{TaskError, TaskShared};
use crate::run::snapshot::OvertakenRecords;
use crate::time_account::Activity;

/// How long a watermark is held, so that a later one can replace it. Operators emit a watermark in every call, and
/// forwarding it costs a call of every downstream operator.
const WATERMARK_INTERVAL: Duration = Duration::from_millis(5);

/// Port that native sources and operators emit to.
pub(crate) const NATIVE_PORT: u32 = 0;

/// An operator of a later segment, and its port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ChainTarget {
    pub segment: usize,
    pub node: NodeId,
    pub port: u32,
}

/// The destinations of a port's rows.
#[derive(Debug, Default)]
pub(crate) struct Route {
    pub chained: Vec<ChainTarget>,
    /// Indexes into the outlet's edges.
    pub edges: Vec<usize>,
}

/// The operator that reads an edge.
#[derive(Debug, Clone)]
pub(crate) struct Reader {
    pub uid: String,
    pub port: u32,
    pub rerouting: Rerouting,
    /// The consuming subtask of each channel.
    pub subtasks: Vec<u32>,
}

/// An edge out of the task: the operator and port that feed it, its writer, and its reader.
pub(crate) struct OpenEdge {
    pub source: NodeId,
    pub port: u32,
    pub writer: OutputEdgeWriter,
    pub reader: Reader,
}

/// The outputs of a segment.
#[derive(Debug)]
pub(crate) struct Outlet {
    routes: BTreeMap<(NodeId, u32), Route>,
    edges: Vec<(NodeId, OutputEdgeWriter)>,
    /// Reader of each edge.
    readers: Vec<Reader>,
    queue: VecDeque<(ChainTarget, BatchView)>,
    /// Each operator's latest watermark, until it is reported to the chain.
    watermarks: Vec<(NodeId, EventTime)>,
    /// When to report the watermarks to the chain; `None` if there are none.
    watermarks_due: Option<Instant>,
    watermark_interval: Duration,
    /// Whether the watermarks wait for more records, even if they are due.
    pub holds_watermarks: bool,
    /// The operators that called `emit-watermark` since the last `take_emitters`; `None` if tracking is off.
    emitters: Option<Vec<NodeId>>,
    /// For operators that were switched to a split: that split, and its greatest watermark.
    turns: BTreeMap<NodeId, (SplitId, EventTime)>,
    /// Bytes that the edges had sent at the last count.
    bytes_counted: u64,
    /// Batches that the edges had sent at the last count.
    buffers_counted: u64,
    shared: Arc<TaskShared>,
}

impl Outlet {
    /// Returns the outlet of a segment. Each edge is stored with the operator that writes to it.
    pub(crate) fn new(routes: BTreeMap<(NodeId, u32), Route>, edges: Vec<OpenEdge>, shared: Arc<TaskShared>) -> Self {
        let (edges, readers) = edges.into_iter().map(|edge| ((edge.source, edge.writer), edge.reader)).unzip();
        Self {
            routes,
            edges,
            readers,
            queue: VecDeque::new(),
            watermarks: Vec::new(),
            watermarks_due: None,
            watermark_interval: WATERMARK_INTERVAL,
            holds_watermarks: false,
            emitters: None,
            turns: BTreeMap::new(),
            bytes_counted: 0,
            buffers_counted: 0,
            shared,
        }
    }

    /// Holds watermarks no longer than rows. With a timeout of zero, the machine's speed does not decide which
    /// watermarks the operators see.
    pub(crate) fn with_buffer_timeout(self, timeout: Duration) -> Self {
        Self { watermark_interval: WATERMARK_INTERVAL.min(timeout), ..self }
    }

    /// Returns whether the buffer timeout is zero.
    pub(crate) fn is_unbuffered(&self) -> bool {
        self.watermark_interval.is_zero()
    }

    /// Returns whether a port's rows leave the segment.
    pub(crate) fn has_route(&self, node: NodeId, port: u32) -> bool {
        self.routes.contains_key(&(node, port))
    }

    /// Sends a batch from an operator's port to its destinations.
    pub(crate) async fn emit(&mut self, node: NodeId, port: u32, batch: BatchView) -> Result<(), TaskError> {
        let Some(route) = self.routes.get(&(node, port)) else {
            return Err(no_edge(node, port).into());
        };
        if batch.is_empty() {
            return Ok(());
        }
        self.shared.metrics.operator_out(node, rows_in(&batch), batch.byte_len());
        for target in &route.chained {
            self.queue.push_back((*target, batch.clone()));
        }
        if route.edges.is_empty() {
            return Ok(());
        }
        let now = Instant::now();
        let is_looked_at = self.shared.metrics.peeks.is_wanted();
        let mut unfinished = Vec::new();
        for edge in &route.edges {
            if is_looked_at && let Some(reader) = self.readers.get(*edge) {
                self.shared.metrics.peeks.copy(&reader.uid, reader.port, &batch);
            }
            let (_, writer) = &mut self.edges[*edge];
            let next_row = writer.push_rows(&batch, 0, now).map_err(write_error)?;
            writer.flush_due(now);
            if next_row < batch.len() {
                unfinished.push((*edge, next_row));
            }
        }
        self.shared.metrics.add(TaskCounter::RecordsOut, rows_in(&batch) as u64);

        if !unfinished.is_empty() {
            Box::pin(self.push_in_parts(&batch, unfinished)).await?;
        }
        if self.edges.iter().any(|(_, writer)| writer.is_ready()) { self.drain().await } else { Ok(()) }
    }

    /// Passes the rest of a batch to edges whose consumers get small batches. Each edge comes with its next row.
    async fn push_in_parts(&mut self, batch: &BatchView, mut unfinished: Vec<(usize, usize)>) -> Result<(), TaskError> {
        while !unfinished.is_empty() {
            self.drain().await?;
            for (edge, next_row) in &mut unfinished {
                let (_, writer) = &mut self.edges[*edge];
                *next_row = writer.push_rows(batch, *next_row, Instant::now()).map_err(write_error)?;
            }
            unfinished.retain(|(_, next_row)| *next_row < batch.len());
        }
        Ok(())
    }

    /// Counts the records and bytes that a source has read.
    pub(crate) fn count_read(&self, node: NodeId, records: usize, bytes: usize) {
        self.shared.metrics.operator_in(node, records, bytes);
    }

    /// Counts records that a source skipped because it could not read them.
    pub(crate) fn count_errors(&self, node: NodeId, records: u64) {
        if records > 0 {
            self.shared.metrics.operator_errors(node, records);
        }
    }

    /// Notes a watermark that an operator emitted.
    pub(crate) fn emit_watermark(&mut self, node: NodeId, timestamp: EventTime) {
        if let Some(emitters) = &mut self.emitters
            && !emitters.contains(&node)
        {
            emitters.push(node);
        }
        if let Some((_, watermark)) = self.turns.get_mut(&node) {
            *watermark = (*watermark).max(timestamp);
        }
        match self.watermarks.iter_mut().find(|(emitter, _)| *emitter == node) {
            Some((_, watermark)) => *watermark = (*watermark).max(timestamp),
            None => self.watermarks.push((node, timestamp)),
        }
        self.holds_watermarks &= timestamp != EventTime::MAX;
        let wait = if timestamp == EventTime::MAX { Duration::ZERO } else { self.watermark_interval };
        let due = Instant::now() + wait;
        self.watermarks_due = Some(self.watermarks_due.map_or(due, |known| known.min(due)));
    }

    /// Takes the watermarks to report to the chain. Unless `all` is set, takes them only if they are due.
    pub(crate) fn take_watermarks(&mut self, all: bool) -> Vec<(NodeId, EventTime)> {
        if self.watermarks_due.is_some_and(|due| all || (!self.holds_watermarks && due <= Instant::now())) {
            self.watermarks_due = None;
            return std::mem::take(&mut self.watermarks);
        }
        Vec::new()
    }

    /// Starts to track which operators call `emit-watermark`.
    pub(crate) fn note_emitters(&mut self) {
        self.emitters = Some(Vec::new());
    }

    /// Takes the operators that called `emit-watermark` since the last time.
    pub(crate) fn take_emitters(&mut self) -> Vec<NodeId> {
        self.emitters.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Notes that an operator was switched to a split, which has this watermark.
    pub(crate) fn turn(&mut self, node: NodeId, split: SplitId, watermark: EventTime) {
        self.turns.insert(node, (split, watermark));
    }

    /// Returns the current split of each operator, for an instance that replaces another one.
    pub(crate) fn turns(&self) -> Vec<(NodeId, SplitId, EventTime)> {
        self.turns.iter().map(|(node, (split, watermark))| (*node, *split, *watermark)).collect()
    }

    /// Takes the next batch for a later segment.
    pub(crate) fn pop_chained(&mut self) -> Option<(ChainTarget, BatchView)> {
        self.queue.pop_front()
    }

    /// Takes the next batches as long as they could be appended to one that was just taken, up to about a total size.
    pub(crate) fn pop_alike(&mut self, target: ChainTarget, first: &BatchView, bytes_max: usize) -> Vec<BatchView> {
        let mut bytes = first.byte_len();
        let mut batches = Vec::new();
        while bytes < bytes_max
            && let Some((_, batch)) =
                self.queue.pop_front_if(|(to, next)| *to == target && next.flags() == first.flags())
        {
            bytes += batch.byte_len();
            batches.push(batch);
        }
        batches
    }

    /// Sends an operator's watermark to all its consumers outside the chain.
    pub(crate) async fn forward_watermark(&mut self, node: NodeId, timestamp: EventTime) -> Result<(), TaskError> {
        for (source, writer) in &mut self.edges {
            if *source == node {
                writer.push_watermark(timestamp, Instant::now());
            }
        }
        self.drain().await
    }

    /// Appends a barrier to all channels after the emitted output. Sends as much as possible without waiting.
    pub(crate) fn push_barrier(&mut self, barrier: &Arc<Barrier>) -> Result<(), TaskError> {
        for (_, writer) in &mut self.edges {
            writer.push_barrier(barrier);
            // Output without credit is sent after the snapshot.
            writer.try_drain()?;
        }
        Ok(())
    }

    /// Lets a barrier overtake pending output. Returns the overtaken records, which are still sent.
    pub(crate) fn overtake(&mut self, barrier: &Arc<Barrier>) -> Result<Vec<OvertakenRecords>, TaskError> {
        let mut records = Vec::new();
        for ((_, writer), Reader { uid, port, rerouting, subtasks }) in self.edges.iter_mut().zip(&self.readers) {
            let mut by_channel: BTreeMap<usize, Vec<Bytes>> = BTreeMap::new();
            for InFlight { channel, batch } in writer.push_barrier_unaligned(barrier)? {
                by_channel.entry(channel).or_default().push(batch.as_bytes().clone());
            }
            records.extend(by_channel.into_iter().map(|(channel, batches)| OvertakenRecords {
                target_uid: uid.clone(),
                target_port: *port,
                target_subtask: subtasks.get(channel).copied().unwrap_or_default(),
                rerouting: *rerouting,
                batches,
            }));
        }
        Ok(records)
    }

    /// Waits until all pending output was sent.
    pub(crate) async fn drained(&mut self) -> Result<(), TaskError> {
        self.drain().await
    }

    /// Sends an operator's idle status to all its consumers outside the chain.
    pub(crate) async fn forward_status(&mut self, node: NodeId, idle: bool) -> Result<(), TaskError> {
        for (source, writer) in &mut self.edges {
            if *source == node {
                writer.push_status(idle);
            }
        }
        self.drain().await
    }

    /// Ends all channels.
    pub(crate) async fn end(&mut self) -> Result<(), TaskError> {
        self.edges.iter_mut().for_each(|(_, writer)| writer.push_end());
        self.drain().await
    }

    /// Returns when waiting rows have to be sent, or watermarks reported.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let rows = self.edges.iter().filter_map(|(_, writer)| writer.next_flush_deadline());
        rows.chain(self.watermarks_due.filter(|_| !self.holds_watermarks)).min()
    }

    /// Forgets how fast the other tasks are.
    pub(crate) fn start_slowly(&mut self) {
        self.edges.iter_mut().for_each(|(_, writer)| writer.start_slowly(Instant::now()));
    }

    /// Sends the rows that have waited long enough.
    pub(crate) async fn flush_due(&mut self, now: Instant) -> Result<(), TaskError> {
        self.edges.iter_mut().for_each(|(_, writer)| writer.flush_due(now));
        self.drain().await
    }

    /// Sends all pending output. Only actual waiting counts as backpressure.
    async fn drain(&mut self) -> Result<(), TaskError> {
        let metrics = &self.shared.metrics;
        for (_, writer) in &mut self.edges {
            if !writer.try_drain()? {
                metrics.set(TaskGauge::OutputQueue, writer.pending() as u64);
                let before = metrics.switch(Activity::Backpressured);
                writer.drain().await?;
                metrics.switch(before);
            }
        }
        let bytes: u64 = self.edges.iter().map(|(_, writer)| writer.bytes_out()).sum();
        let buffers: u64 = self.edges.iter().map(|(_, writer)| writer.batches_out()).sum();
        metrics.add(TaskCounter::BytesOut, bytes - self.bytes_counted);
        metrics.add(TaskCounter::BuffersOut, buffers - self.buffers_counted);
        (self.bytes_counted, self.buffers_counted) = (bytes, buffers);
        metrics.set(TaskGauge::OutputQueue, 0);
        Ok(())
    }
}

fn no_edge(node: NodeId, port: u32) -> Failure {
    let message = format!("emitted to port {port} of node {node}, which has no outgoing edge");
    Failure::new(FailureKind::Contract, message).with_remedy(
        "emit only to ports that have an edge in the job graph; edges within the same instance do not count; \
         if you use an SDK, rebuild the component with its current version",
    )
}

fn write_error(error: WriteError) -> TaskError {
    match error {
        WriteError::Closed(closed) => closed.into(),
        broken @ WriteError::NoKeys => Failure::new(FailureKind::Contract, broken.to_string()).into(),
        broken @ WriteError::Channels { .. } => Failure::new(FailureKind::Internal, broken.to_string()).into(),
    }
}
