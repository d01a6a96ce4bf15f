//! Ids, barriers and kinds of checkpoints.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::time::Timestamp;

/// A checkpoint's or savepoint's number within its job, from 1. The numbers keep increasing across leader changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CheckpointId(pub u64);

impl fmt::Display for CheckpointId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// How a task with several channels waits for their barriers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Alignment {
    /// The task does not wait: records after a channel's barrier are processed at once, and again after a failure.
    /// Flink's AT_LEAST_ONCE.
    None,
    /// Channels whose barrier has arrived wait for the others.
    Aligned,
    /// Flink's unaligned checkpoints. Like `Aligned` until the timeout, which counts from the checkpoint's trigger. The
    /// barrier then overtakes the queued records, which become part of the checkpoint. With a timeout of 0, it
    /// overtakes them at once.
    Unaligned {
        /// In milliseconds: Flink's `execution.checkpointing.aligned-checkpoint-timeout`.
        timeout_ms: u64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SnapshotKind {
    /// Owned by Millrace: may refer to files of earlier checkpoints, and is deleted when it is no longer retained.
    Checkpoint,
    /// Owned by the user: refers to no file outside of its own folder, and is deleted only at the user's request.
    /// Always aligned.
    Savepoint {
        /// Whether the tasks stop processing after the barrier, and finish when the savepoint is complete.
        stop: bool,
    },
    /// A checkpoint after which the tasks run new code. Always aligned, so that each record is processed either by the
    /// old code in all tasks, or by the new code.
    Upgrade,
    /// A checkpoint after which the tasks process nothing, so that they can go on in other slots without a replay. They
    /// resume if it is aborted. Always aligned.
    Move,
}

impl SnapshotKind {
    pub const fn is_savepoint(self) -> bool {
        matches!(self, Self::Savepoint { .. })
    }
}

/// Maximum length of the path of a savepoint's folder, in bytes.
pub const SAVEPOINT_FOLDER_BYTES_MAX: usize = 4096;

/// Separates the records of a stream that belong to a checkpoint from those after it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Barrier {
    pub checkpoint: CheckpointId,
    /// When the checkpoint was triggered, by the JobMaster's clock.
    pub triggered_at: Timestamp,
    pub kind: SnapshotKind,
    /// Whether the sources were drained before this barrier, to stop the job. If so, all output from their records also
    /// precedes the barrier.
    pub drain: bool,
    /// How channels wait for each other's barriers.
    pub alignment: Alignment,
    /// The folder of a savepoint, an absolute path or `s3://bucket/prefix` of at most [`SAVEPOINT_FOLDER_BYTES_MAX`];
    /// `None`: the job's checkpoint folder.
    pub folder: Option<Box<str>>,
}

/// The backend of a task's keyed state: Flink's `state.backend.type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StateBackendKind {
    /// In memory.
    #[default]
    Hashmap,
    /// On the TaskManager's disk, so that state can exceed its memory. The name in messages is frozen.
    #[serde(rename = "redb")]
    Disk,
}

impl StateBackendKind {
    pub const OPTION: &str = "state.backend.type";

    /// Returns the backend that a value of the option names.
    pub fn named(value: &str) -> Option<Self> {
        match value.trim().to_ascii_lowercase().as_str() {
            "hashmap" => Some(Self::Hashmap),
            "disk" | "redb" | "rocksdb" | "forst" => Some(Self::Disk),
            _ => None,
        }
    }
}

/// The owner of a state, and how it is redistributed when the parallelism changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub enum StateKind {
    /// Belongs to a key: it moves with its key group.
    #[default]
    Keyed,
    /// Belongs to a subtask: a list whose elements are distributed among the new subtasks.
    List,
    /// Belongs to a subtask: a list; each new subtask receives the elements of all old subtasks.
    Union,
    /// The same in each subtask.
    Broadcast,
}
