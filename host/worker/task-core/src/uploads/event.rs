//! The inputs and commands of the uploads of a task.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_protocol::{CheckpointAck, CheckpointDecline, StateBlob, StateSegment};
use millrace_types::Failure;

use super::chain::{ChainSegment, SegmentChain};
use super::snapshot::Snapshot;

/// Location of a segment's bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentHandle {
    pub blob: StateBlob,
    /// The base folder of the segment's path; `None` for the job's checkpoint folder.
    pub folder: Option<Arc<str>>,
}

/// The stored state segments of each operator of a task, by uid.
pub type Chains = BTreeMap<String, SegmentChain<SegmentHandle>>;

/// The folder that a part of a snapshot is written to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Folder {
    /// The job's checkpoint folder.
    Job,
    /// The folder of a savepoint: an absolute path, or a prefix of a bucket.
    Savepoint(Arc<str>),
}

/// Segments that become one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merge {
    /// Oldest first.
    pub segments: Vec<ChainSegment<SegmentHandle>>,
    /// Whether no segment comes before them, so that the result needs no deleted entries.
    pub base: bool,
}

/// Data of a snapshot that becomes one blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlobContent {
    /// The list, union and broadcast states of an operator.
    OperatorState(Bytes),
    /// Batches that the barrier overtook.
    Records(Vec<Bytes>),
    /// The keyed state in these segments.
    Merged(Merge),
}

/// The result of writing segments.
#[derive(Debug)]
pub struct SegmentsWritten<S> {
    /// The durable segments, in order. The flag marks a base segment.
    pub written: Vec<(StateBlob, bool)>,
    /// The segments after them, which were not written.
    pub left: Vec<S>,
    /// Why they were not written.
    pub failure: Option<Failure>,
}

impl<S> Default for SegmentsWritten<S> {
    fn default() -> Self {
        Self { written: Vec::new(), left: Vec::new(), failure: None }
    }
}

/// What the shell tells [`crate::UploadCore`].
#[derive(Debug)]
pub enum UploadInput<S> {
    /// The task has taken a snapshot.
    Taken(Box<Snapshot<S>>),
    /// Answers [`UploadCommand::WriteSegments`].
    SegmentsWritten(SegmentsWritten<S>),
    /// Answers [`UploadCommand::WriteSegments`]: the writer has crashed, and the segments are gone with it.
    SegmentsLost(Failure),
    /// Answers [`UploadCommand::WriteFiles`] with all segments of the state, and the number of bytes that were new.
    FilesWritten(Result<(Vec<StateSegment>, u64), Failure>),
    /// Answers [`UploadCommand::WriteBlob`].
    BlobWritten(Result<StateBlob, Failure>),
    /// Answers [`UploadCommand::Compact`].
    Compacted(Result<StateBlob, Failure>),
}

/// What the shell has to do. At most one write and one compaction are unanswered at a time.
#[derive(Debug, PartialEq, Eq)]
pub enum UploadCommand<S> {
    /// Write segments in order, up to the first that fails.
    WriteSegments { folder: Folder, segments: Vec<S> },
    /// Write what the folder lacks of state that is on disk.
    WriteFiles { folder: Folder, state: S },
    /// Write one blob.
    WriteBlob { folder: Folder, content: BlobContent },
    /// Merge segments in the job's folder, in the background: no snapshot waits for it.
    Compact(Merge),
    /// Tell the JobMaster that the task's part of a checkpoint is durable.
    Acknowledge(Box<CheckpointAck>),
    /// Tell the JobMaster that it could not be written.
    Decline(CheckpointDecline),
    /// Write a warning to the task's log.
    Warn(String),
    /// Fail the task. No command follows.
    Fail(Failure),
}
