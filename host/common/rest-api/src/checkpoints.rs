//! Statistics and settings of a job's checkpoints.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /jobs/:jobid/checkpoints`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CheckpointStatistics {
    /// Number of checkpoints by status.
    pub counts: CheckpointCounts,
    /// Statistics of the completed checkpoints.
    pub summary: CheckpointsSummary,
    /// The newest checkpoint of each kind.
    pub latest: LatestCheckpoints,
    /// The most recent checkpoints, newest first.
    pub history: Vec<CheckpointEntry>,
}

/// Number of checkpoints by status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct CheckpointCounts {
    /// How often state was restored from a checkpoint.
    pub restored: u64,
    /// All checkpoints.
    pub total: u64,
    /// Checkpoints in progress.
    pub in_progress: u64,
    /// Completed checkpoints.
    pub completed: u64,
    /// Failed checkpoints.
    pub failed: u64,
}

/// Statistics of the completed checkpoints.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CheckpointsSummary {
    /// Bytes written for a checkpoint.
    pub checkpointed_size: Spread,
    /// Total size of the state in a checkpoint, in bytes.
    pub state_size: Spread,
    /// Time from the trigger to the last acknowledgement, in milliseconds.
    pub end_to_end_duration: Spread,
    /// Present for Flink compatibility; always 0.
    pub alignment_buffered: Spread,
    /// Bytes processed during alignment.
    pub processed_data: Spread,
    /// Bytes of in-flight records stored in a checkpoint.
    pub persisted_data: Spread,
}

/// Distribution of a value.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Spread {
    pub min: i64,
    pub max: i64,
    pub avg: i64,
    pub p50: Quantile,
    pub p90: Quantile,
    pub p95: Quantile,
    pub p99: Quantile,
    pub p999: Quantile,
}

/// A number, or the string `NaN` if there are no values.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Quantile {
    /// The number.
    Number(f64),
    /// `NaN`.
    Text(String),
}

/// The newest checkpoint of each kind.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
pub struct LatestCheckpoints {
    /// The newest completed checkpoint.
    pub completed: Option<CheckpointEntry>,
    /// The newest completed savepoint.
    pub savepoint: Option<CheckpointEntry>,
    /// The newest failed checkpoint.
    pub failed: Option<CheckpointEntry>,
    /// The checkpoint that state was last restored from.
    pub restored: Option<RestoredCheckpoint>,
}

/// The checkpoint that state was restored from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoredCheckpoint {
    /// Its id.
    pub id: u64,
    /// When state was restored, in milliseconds since 1970.
    pub restore_timestamp: i64,
    /// Whether it is a savepoint.
    pub is_savepoint: bool,
    /// Its location.
    pub external_path: Option<String>,
}

/// A checkpoint in the statistics. `GET /jobs/:jobid/checkpoints/details/:checkpointid` also includes its tasks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CheckpointEntry {
    /// `completed`, `in_progress` or `failed`.
    #[serde(rename = "className")]
    pub class_name: String,
    /// Its id.
    pub id: u64,
    /// `COMPLETED`, `IN_PROGRESS` or `FAILED`.
    pub status: String,
    /// Whether it is a savepoint.
    pub is_savepoint: bool,
    /// `NATIVE` for a savepoint: Millrace has one format.
    #[serde(rename = "savepointFormat")]
    pub savepoint_format: Option<String>,
    /// When it was triggered, in milliseconds since 1970.
    pub trigger_timestamp: i64,
    /// When the last acknowledgement arrived, in milliseconds since 1970; -1 if none has.
    pub latest_ack_timestamp: i64,
    /// Bytes written for this checkpoint.
    pub checkpointed_size: u64,
    /// Total size of its state, in bytes.
    pub state_size: u64,
    /// Time from the trigger until it completed or failed, or until now, in milliseconds.
    pub end_to_end_duration: i64,
    /// Present for Flink compatibility; always 0.
    pub alignment_buffered: u64,
    /// Bytes processed during alignment.
    pub processed_data: u64,
    /// Bytes of in-flight records stored in it.
    pub persisted_data: u64,
    /// Number of subtasks that take part.
    pub num_subtasks: u32,
    /// Number of subtasks that have acknowledged.
    pub num_acknowledged_subtasks: u32,
    /// `CHECKPOINT`, `UNALIGNED_CHECKPOINT`, `SAVEPOINT` or `SYNC_SAVEPOINT`.
    pub checkpoint_type: String,
    /// The part of each vertex, by vertex id; empty in lists.
    pub tasks: BTreeMap<String, VertexCheckpoint>,
    /// Its location, once it is completed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub external_path: Option<String>,
    /// Whether it was deleted after it completed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub discarded: Option<bool>,
    /// When it failed, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failure_timestamp: Option<i64>,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failure_message: Option<String>,
}

/// A vertex's part of a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VertexCheckpoint {
    pub id: u64,
    pub status: String,
    pub latest_ack_timestamp: i64,
    pub checkpointed_size: u64,
    pub state_size: u64,
    pub end_to_end_duration: i64,
    pub alignment_buffered: u64,
    pub processed_data: u64,
    pub persisted_data: u64,
    pub num_subtasks: u32,
    pub num_acknowledged_subtasks: u32,
}

/// `GET /jobs/:jobid/checkpoints/details/:checkpointid/subtasks/:vertexid`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct VertexCheckpointDetails {
    /// The vertex's part.
    #[serde(flatten)]
    pub vertex: VertexCheckpoint,
    /// Statistics over the subtasks.
    pub summary: SubtasksSummary,
    /// The part of each subtask.
    pub subtasks: Vec<SubtaskCheckpoint>,
}

/// Statistics over the subtasks' parts of a checkpoint.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SubtasksSummary {
    pub checkpointed_size: Spread,
    pub state_size: Spread,
    pub end_to_end_duration: Spread,
    pub checkpoint_duration: DurationSpread,
    pub alignment: AlignmentSpread,
    pub start_delay: Spread,
}

/// Duration of the subtasks' parts, in milliseconds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DurationSpread {
    /// The synchronous phase, in which no records are processed.
    pub sync: Spread,
    /// The asynchronous phase, until the state is durable.
    #[serde(rename = "async")]
    pub asynchronous: Spread,
}

/// Barrier alignment of the subtasks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AlignmentSpread {
    /// Present for Flink compatibility; always 0.
    pub buffered: Spread,
    /// Bytes processed during alignment.
    pub processed: Spread,
    /// Bytes of in-flight records stored in the checkpoint.
    pub persisted: Spread,
    /// Duration of the alignment, in milliseconds.
    pub duration: Spread,
}

/// A subtask's part of a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "className", rename_all = "snake_case")]
pub enum SubtaskCheckpoint {
    /// The subtask has acknowledged.
    Completed {
        /// The subtask, from 0.
        index: u32,
        /// When it acknowledged, in milliseconds since 1970.
        ack_timestamp: i64,
        /// Time from the trigger to the acknowledgement, in milliseconds.
        end_to_end_duration: i64,
        /// Bytes written.
        checkpointed_size: u64,
        /// Total size of the state, in bytes.
        state_size: u64,
        /// Duration of the checkpoint's phases.
        checkpoint: SubtaskDurations,
        /// Alignment of the barriers.
        alignment: SubtaskAlignment,
        /// Time from the trigger to the first barrier, in milliseconds.
        start_delay: u64,
        /// Whether the barrier overtook records.
        unaligned_checkpoint: bool,
        /// Always false.
        aborted: bool,
        /// Always `completed`.
        status: String,
    },
    /// The subtask has not acknowledged.
    Pending {
        /// The subtask, from 0.
        index: u32,
        /// Always `pending_or_failed`.
        status: String,
    },
}

/// Duration of a subtask's part, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubtaskDurations {
    /// The synchronous phase, in which no records are processed.
    pub sync: u64,
    /// The asynchronous phase, until the state is durable.
    #[serde(rename = "async")]
    pub asynchronous: u64,
}

/// Barrier alignment of a subtask.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubtaskAlignment {
    /// Present for Flink compatibility; always 0.
    pub buffered: u64,
    /// Bytes processed during alignment.
    pub processed: u64,
    /// Bytes of in-flight records stored in the checkpoint.
    pub persisted: u64,
    /// Duration of the alignment, in milliseconds.
    pub duration: u64,
}

/// `GET /jobs/:jobid/checkpoints/config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CheckpointConfig {
    /// `exactly_once` or `at_least_once`.
    pub mode: String,
    /// Time between checkpoints, in milliseconds. `i64::MAX`, as in Flink, if checkpoints are taken only on request.
    pub interval: i64,
    /// Time limit of a checkpoint, in milliseconds.
    pub timeout: u64,
    /// Minimum pause between two checkpoints, in milliseconds.
    pub min_pause: u64,
    /// Maximum number of concurrent checkpoints.
    pub max_concurrent: u32,
    /// Which checkpoints are retained after the job ends.
    pub externalization: Externalization,
    /// `HashMapStateBackend` or `RedbStateBackend`.
    pub state_backend: String,
    /// Always `FileSystemCheckpointStorage`.
    pub checkpoint_storage: String,
    /// Whether barriers may overtake records.
    pub unaligned_checkpoints: bool,
    /// Number of consecutive checkpoint failures that the job tolerates.
    pub tolerable_failed_checkpoints: u32,
    /// Time after which barriers may overtake records during alignment, in milliseconds.
    pub aligned_checkpoint_timeout: u64,
    /// Whether checkpoints are taken after some tasks have finished.
    pub checkpoints_after_tasks_finish: bool,
    /// Always true: a checkpoint consists of a base and the changes after it.
    pub state_changelog_enabled: bool,
    /// Present for Flink compatibility. Always 0: new bases are written by size, not by time.
    pub changelog_periodic_materialization_interval: u64,
    /// Always `filesystem`.
    pub changelog_storage: String,
}

/// Which checkpoints are kept when a job ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Externalization {
    /// Whether checkpoints are retained.
    pub enabled: bool,
    /// Whether checkpoints are deleted when the job is cancelled.
    pub delete_on_cancellation: bool,
}
