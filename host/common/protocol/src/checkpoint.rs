//! Messages about checkpoints between tasks and the JobMaster, and the parts of a checkpoint.
//!
//! Invariants:
//! - A snapshot names files by their paths within the checkpoint folder of the job, or within the savepoint's folder.
//! - Files are durable before any message names them.
//! - The segments of an operator's keyed state, in order, give its state at the barrier: each later entry replaces an
//!   earlier one of the same address. A file may belong to many checkpoints.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_graph::Partitioning;
use millrace_types::{AttemptId, CheckpointId, Failure, KeyGroupRange, NodeId};
use serde::{Deserialize, Serialize};

use crate::SplitId;

/// A piece of a snapshot's data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum StateBlob {
    /// Small data: travels with the acknowledgement and is stored in the checkpoint's metadata.
    Inline(Bytes),
    /// Large data.
    File {
        /// Path within the folder; `/` separates its parts.
        path: String,
        bytes: u64,
        /// xxh3_64 checksum with seed 0.
        checksum: u64,
    },
}

impl StateBlob {
    /// Returns the size in bytes.
    pub fn byte_len(&self) -> u64 {
        match self {
            Self::Inline(bytes) => bytes.len() as u64,
            Self::File { bytes, .. } => *bytes,
        }
    }

    /// Returns the file's path, if the data is in a file.
    pub fn path(&self) -> Option<&str> {
        match self {
            Self::Inline(_) => None,
            Self::File { path, .. } => Some(path),
        }
    }
}

/// Part of an operator's keyed state and timers: a base, or the changes after it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateSegment {
    /// Key groups that the entries may belong to.
    pub key_groups: KeyGroupRange,
    /// Entries in the format of `millrace-state`.
    pub blob: StateBlob,
}

/// A split that a reader has started and not finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitPosition {
    pub id: SplitId,
    /// Position to resume from, opaque to all but the source; empty: the beginning of the split.
    pub offset: Bytes,
}

/// A source reader's part of a snapshot. Splits that the reader received and no longer holds are finished.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ReaderSnapshot {
    /// Number of splits that this attempt had received, restored ones included, counted in the order of assignment.
    pub received: u64,
    /// Received splits that are not read to the end.
    pub held: Vec<SplitPosition>,
}

/// State of one subtask of an operator at the barrier.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OperatorSnapshot {
    /// Keyed state and timers, in order.
    pub keyed: Vec<StateSegment>,
    /// Fingerprints of states of all kinds, by state name, and the host's [notes](crate::Note).
    pub fingerprints: BTreeMap<String, String>,
    /// Complete list, union and broadcast state, in the format of `millrace-state`.
    pub operator_state: Option<StateBlob>,
    /// Positions of a source.
    pub reader: Option<ReaderSnapshot>,
    /// Prepared transactions of a sink, opaque to all but the sink. They are committed when the checkpoint is complete,
    /// and again when it is restored.
    pub committables: Vec<Bytes>,
}

/// How in-flight records are distributed when the parallelism has changed since they were sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Rerouting {
    /// Each record goes to the subtask that owns its key.
    ByKey,
    /// A record may go to any subtask.
    Any,
    /// Broadcast records: every subtask gets one copy of each.
    All,
}

impl Rerouting {
    /// Returns the rerouting that a partitioning requires.
    pub fn of(partitioning: Partitioning) -> Self {
        match partitioning {
            Partitioning::Hash => Self::ByKey,
            Partitioning::Broadcast => Self::All,
            Partitioning::Forward
            | Partitioning::Rebalance
            | Partitioning::Rescale
            | Partitioning::Global
            | Partitioning::Shuffle => Self::Any,
        }
    }
}

/// Records that an unaligned barrier overtook on their way to one subtask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InFlight {
    /// The consuming operator's uid.
    pub target_uid: String,
    /// The consuming operator's port.
    pub target_port: u32,
    /// The subtask that the records were sent to.
    pub target_subtask: u32,
    /// Where the records go if the number of subtasks has changed.
    pub rerouting: Rerouting,
    /// Batches in order, each preceded by its length as `u32` little-endian.
    pub batches: StateBlob,
}

/// State of one subtask at the barrier.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SubtaskSnapshot {
    /// Whether the snapshot was taken after the end of all input: a subtask restored from it only has to commit.
    pub finished: bool,
    /// Snapshots by operator uid; operators without state may be missing.
    pub operators: BTreeMap<String, OperatorSnapshot>,
    /// Records that an unaligned barrier overtook.
    pub in_flight: Vec<InFlight>,
}

/// Statistics of a subtask's part of a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "SnapshotFigures")]
pub struct SnapshotStats {
    /// Time from the trigger until the task received the first barrier or the trigger order, in milliseconds.
    pub start_delay_ms: u64,
    /// Time from the first barrier to the last, in milliseconds.
    pub alignment_ms: u64,
    /// Time during which no record was processed, in milliseconds.
    pub sync_ms: u64,
    /// Time from the end of the synchronous phase until all data was durable, in milliseconds.
    pub async_ms: u64,
    /// Data written for this checkpoint, in bytes.
    pub checkpointed_bytes: u64,
    /// All data that the checkpoint refers to, in bytes.
    pub state_bytes: u64,
    /// Bytes of records that arrived during alignment.
    pub processed_bytes: u64,
    /// Bytes of in-flight records stored in the checkpoint.
    pub persisted_bytes: u64,
    /// Whether the barrier overtook records.
    pub unaligned: bool,
}

/// Reports that a subtask's part of a checkpoint is durable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointAck {
    pub attempt: AttemptId,
    pub checkpoint: CheckpointId,
    pub snapshot: SubtaskSnapshot,
    #[serde(rename = "figures")]
    pub stats: SnapshotStats,
}

/// Reports that a subtask cannot take part in a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointDecline {
    pub attempt: AttemptId,
    pub checkpoint: CheckpointId,
    /// Whether a newer checkpoint arrived before this one was complete. Such a decline is not an error.
    pub subsumed: bool,
    pub failure: Failure,
}

/// State that an operator of a new subtask starts with: parts of one or more earlier subtasks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OperatorRestore {
    /// Keyed state and timers of each earlier subtask that had some of the key groups, in order. Entries of other key
    /// groups are skipped.
    pub keyed: Vec<Vec<StateSegment>>,
    /// Fingerprints of the states, by state name.
    pub fingerprints: BTreeMap<String, String>,
    /// Number of earlier subtasks.
    pub parallelism: u32,
    /// Operator state of all earlier subtasks that had any, by subtask.
    pub operator_state: BTreeMap<u32, StateBlob>,
    /// Transactions to commit before anything else.
    pub committables: Vec<Bytes>,
}

/// State that a subtask starts with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskRestore {
    /// Checkpoint that the state comes from.
    pub checkpoint: CheckpointId,
    /// Folder that paths are relative to, if not the job's checkpoint folder.
    pub folder: Option<String>,
    /// Whether the subtask had finished: it opens no operator, commits its transactions, ends its outputs and finishes.
    pub finished: bool,
    /// State by operator uid.
    pub operators: BTreeMap<String, OperatorRestore>,
    /// Records to process before any others. Records rerouted by key are processed only if their key is in the
    /// subtask's key groups. All other records here are meant for this subtask.
    pub in_flight: Vec<InFlight>,
    /// Whether the task has to fail if the code gives records keys of another type than the state has.
    #[serde(default)]
    pub checks_keys: bool,
    /// Whether a later checkpoint has completed, and cannot be read.
    #[serde(default)]
    pub is_fallback: bool,
}

/// Watermark limit that makes a task's source wait for others of its group; set by the JobMaster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatermarkLimit {
    /// Node that generates the watermarks.
    pub node: NodeId,
    /// The source pauses when its watermark exceeds this value, in milliseconds since 1970.
    pub watermark_max: i64,
}
