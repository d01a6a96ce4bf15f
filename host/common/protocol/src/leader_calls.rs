//! What tasks ask of the leader, which alone writes streams and failed records, decrypts secrets and counts a tenant's files.
//!
//! Invariant: every call may be repeated, also with another leader.

use bytes::Bytes;
use millrace_types::{AttemptId, CheckpointId, Failure, JobId, StreamId, StreamName, TenantId, Timestamp, VertexId};
use serde::{Deserialize, Serialize};

use crate::FailedRecordReport;

/// A call on behalf of a tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderRequest {
    pub tenant: TenantId,
    /// The job and vertex of the calling task; `None` if the leader's own process checks or lists a connector.
    pub task: Option<(JobId, VertexId)>,
    pub call: LeaderCall,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaderCall {
    /// Answers [`LeaderAnswer::Secret`].
    Secret { name: String },
    /// Counts bytes that are about to be written against the quota `file-bytes`.
    ReserveFileBytes { bytes: u64 },
    /// Creates the stream if there is none. Answers [`LeaderAnswer::Stream`].
    OpenStream { name: StreamName },
    /// Waits a while for records from this one on. Answers [`LeaderAnswer::Records`].
    Read { stream: StreamId, from: u64 },
    /// Appends lines, unless a call with this random key already has.
    Append { stream: StreamId, key: u128, lines: Bytes },
    /// Stores lines without appending them. Answers [`LeaderAnswer::Staged`].
    Stage { stream: StreamId, writer: StreamWriter, number: u64, lines: Bytes },
    /// Appends those of the parts that are still staged, in order.
    Commit { stream: StreamId, parts: Vec<StagedPart> },
    /// Protects a writer's parts up to this one from [`Self::DropEarlier`], since a savepoint refers to them.
    Keep { stream: StreamId, upto: StagedPart },
    /// Deletes parts that no checkpoint refers to.
    Discard { stream: StreamId, parts: Vec<StagedPart> },
    /// Deletes the parts of earlier attempts of the sink, of the subtasks that `writer` succeeds.
    DropEarlier { stream: StreamId, writer: StreamWriter, parallelism: u32 },
    /// Asks which records a stream has. Answers [`LeaderAnswer::Stream`].
    Bounds { stream: StreamId },
    /// Stores a failed record, unless the job has reached a limit on them.
    AddFailedRecord(Box<FailedRecordReport>),
    /// Deletes the records that earlier attempts of a vertex have skipped after the checkpoint that this one restores.
    RewindFailedRecords { attempt: AttemptId, restored: CheckpointId },
}

/// An attempt of a subtask of a sink.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StreamWriter {
    pub job: JobId,
    /// A hash of the sink's node and the time of the job's submission, since a job's id may be used again.
    pub sink: u64,
    pub subtask: u32,
    pub attempt: u32,
}

/// Output of a sink that waits for its checkpoint. Checkpoints store this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StagedPart {
    pub writer: StreamWriter,
    pub number: u64,
    /// Random. A repeated call stages another copy, so that a late write cannot bring a committed part back.
    pub copy: u64,
}

/// What a `stream` sink puts into checkpoints, encoded with postcard. Add new forms only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamCommittable {
    V1(StreamId, StagedPart),
}

/// Consecutive records of a stream that were appended together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamRecords {
    /// The number of the first.
    pub first: u64,
    /// The number after that of the last.
    pub next: u64,
    pub appended_at: Timestamp,
    /// Each record, followed by a line feed.
    pub lines: Bytes,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaderAnswer {
    Done,
    Secret(Option<Bytes>),
    Stream { stream: StreamId, first: u64, next: u64 },
    Records(Vec<StreamRecords>),
    Staged(StagedPart),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallError {
    /// There is no leader, or its storage does not answer. The call may have had its effect.
    Unavailable(String),
    /// Repeating the call would not help.
    Refused(Box<Failure>),
}
