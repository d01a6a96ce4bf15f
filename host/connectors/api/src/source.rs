//! The interface between a source and the task that reads it.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_graph::Format;
use millrace_types::{JobId, NodeId};
use millrace_wire::{BatchBuilder, BatchFlags};

use crate::connector::Arrived;
use crate::{AccessPolicy, Backlog, BadRecords, ConnectorError, TaskLog};

/// The context that a task passes to its source.
#[derive(Clone)]
pub struct SourceContext {
    pub job: JobId,
    /// The source's node in the graph.
    pub node: NodeId,
    /// The subtask, from 0, the number of subtasks, and the number of its earlier starts.
    pub subtask: u32,
    pub parallelism: u32,
    pub attempt: u32,
    /// Whether the job takes periodic checkpoints.
    pub checkpointed: bool,
    /// Whether a sink of the job may have kept rows that an earlier attempt has emitted after its last checkpoint.
    pub has_at_least_once_sink: bool,
    /// The source's access rules.
    pub policy: AccessPolicy,
    pub log: Arc<dyn TaskLog>,
}

impl SourceContext {
    /// Returns the context of a source that is read outside a job.
    pub fn alone(policy: AccessPolicy, log: Arc<dyn TaskLog>) -> Self {
        Self {
            job: JobId::from_bytes([0; 16]),
            node: NodeId(0),
            subtask: 0,
            parallelism: 1,
            attempt: 0,
            checkpointed: false,
            has_at_least_once_sink: false,
            policy,
            log,
        }
    }
}

/// Whether a split has more to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollStatus {
    /// There is more to read at once.
    More,
    /// There is nothing to read for a while.
    Idle {
        /// Time until the next poll, in milliseconds; at least 1.
        wait_ms: u32,
    },
    /// The split has been read to its end.
    Finished,
}

/// The result of [`SourceReader::poll`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Polled {
    /// The offset to resume from; opaque.
    pub offset: Vec<u8>,
    /// Whether there is more to read. Rows may come with every status.
    pub status: PollStatus,
}

/// Reads splits.
#[async_trait]
pub trait SourceReader: Send {
    /// Returns whether rows have timestamps and keys.
    fn flags(&self) -> BatchFlags {
        BatchFlags::default()
    }

    /// Tells the reader the format that the graph declares for its rows, before the first poll.
    fn emit_as(&mut self, _format: Format) {}

    /// Tells the reader to emit a row that is not of that format, where it would fail: the task will set it aside.
    fn pass_undecodable(&mut self) {}

    /// Lets the reader leave out the records that violate their format, where it would fail.
    fn skip_bad_records(&mut self, _into: BadRecords) {}

    /// Returns the reader's notifier, if it has one. The notifier wakes the task early when an idle split gets input.
    fn arrived(&self) -> Option<Arrived> {
        None
    }

    /// Returns the reader's backlog, if it can know or estimate it.
    fn backlog(&self) -> Option<Arc<dyn Backlog>> {
        None
    }

    /// Tells the reader of a split that it will be polled for, so that its backlog counts before its first turn.
    fn assigned(&mut self, _split: &[u8], _offset: &[u8]) {}

    /// Returns whether the silence of a polled split means that it has no records. Until then, as before a server's first
    /// answer or during a snapshot, the split does not become idle.
    fn is_ready(&self, _split: &[u8]) -> bool {
        true
    }

    /// Returns whether the last poll has ended within a transaction of the input. Checkpoints then wait for its end.
    fn is_within_transaction(&self) -> bool {
        false
    }

    /// Reports the split offsets of a completed checkpoint, for services that track their readers' progress.
    /// A notice may be lost, and the next one then covers it. The call must not block.
    fn checkpointed(&mut self, _offsets: &[(Bytes, Bytes)]) {}

    /// Returns whether [`checkpointed`](Self::checkpointed) does anything. In a job with checkpoints, such a source
    /// ends only after the notice of a checkpoint that covers all its rows.
    fn wants_checkpoints(&self) -> bool {
        false
    }

    /// Returns the number of unreadable records skipped since the last call.
    fn take_errors(&mut self) -> u64 {
        0
    }

    /// Returns what to add to the source's accumulators since the last call, by name. Users see a warning for each of
    /// the [data counters](millrace_protocol::DataCounter).
    fn take_counts(&mut self) -> Vec<(String, u64)> {
        Vec::new()
    }

    /// Tells the reader that the job is drained. Its next polls must not wait for the rest of a record.
    fn drain(&mut self) {}

    /// Returns whether the reader can skip rows that the application cannot decode.
    fn skips_rejected(&self) -> bool {
        false
    }

    /// Reports that the task's operators have processed the rows of the last poll. `rejected` has the position and the
    /// reason of each row that they could not decode; it is empty unless the reader [skips](Self::skips_rejected) them.
    ///
    /// # Errors
    /// If those rows cannot be set aside.
    async fn delivered(&mut self, _rejected: &BTreeMap<u32, String>) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Returns the name by which users know a split, such as `partition 3 of orders`.
    fn split_name(&self, _split: &[u8]) -> Option<String> {
        None
    }

    /// Says where a row of the last poll came from, if the reader knows.
    fn origin(&mut self, _row: u32) -> Option<String> {
        None
    }

    /// Returns an error that says where a row of the last poll came from, if the reader knows. The application has
    /// failed because it cannot decode that row.
    async fn explain_rejected(&mut self, _row: u32, _reason: &str) -> Option<ConnectorError> {
        None
    }

    /// Returns the smallest `max_bytes` with which a poll makes progress at a reasonable cost.
    fn poll_bytes_min(&self) -> usize {
        1
    }

    /// Appends about `max_bytes` of rows from a split to `out`, a builder of batches with [`flags`](Self::flags).
    ///
    /// `offset` is empty in the first call. Later it may be any offset that any reader has returned for the split. A
    /// reader keeps the last split open, so that resuming there costs nothing extra. If the future is dropped or fails,
    /// discard the rows that it wrote to `out`. The reader can still be polled again.
    ///
    /// # Errors
    /// If the split's input cannot be read.
    async fn poll(
        &mut self,
        split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        max_bytes: usize,
    ) -> Result<Polled, ConnectorError>;
}
