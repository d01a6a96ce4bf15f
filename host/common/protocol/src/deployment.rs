//! Everything that a TaskManager needs to run one subtask.

use std::collections::{BTreeMap, BTreeSet};

use millrace_graph::{Format, JobVertex, Partitioning};
use millrace_types::{
    AUTO_WATERMARK_INTERVAL_MS, AllocationId, AttemptId, BUFFER_TIMEOUT_MS, Digest, ExecutionState, Grant,
    JobEnvironment, JobId, NodeId, SandboxLimits, StateBackendKind, TaskManagerId, TenantId, Timestamp,
};
use serde::{Deserialize, Serialize};

use crate::{FailedRecordSettings, TaskRestore, WatermarkHolds};

/// A component of the job's bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComponentRef {
    /// SHA-256 of the component's bytes, its key in the blob store.
    pub digest: Digest,
    /// Whether this component's builder made the graph. If so, it must return a graph with `graph_digest` again.
    pub has_builder: bool,
    /// Resource limits of its instances.
    pub limits: SandboxLimits,
}

/// A channel from one attempt of a producer to one attempt of a consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ChannelId {
    pub job: JobId,
    /// Position of the exchange in the JobGraph's edges.
    pub edge: u32,
    pub source_subtask: u32,
    pub source_attempt: u32,
    pub target_subtask: u32,
    pub target_attempt: u32,
}

/// A channel that a subtask reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputChannel {
    pub id: ChannelId,
    /// TaskManager that runs the producer.
    pub task_manager: TaskManagerId,
}

/// All channels of one exchange that a subtask reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputGate {
    /// Operator that consumes the records.
    pub target: NodeId,
    /// The operator's port.
    pub target_port: u32,
    /// How records are distributed over the subtasks.
    pub partitioning: Partitioning,
    pub format: Format,
    /// Channels by producing subtask.
    pub channels: Vec<InputChannel>,
    /// Whether all producers become idle and active together.
    #[serde(default)]
    pub idles_together: bool,
}

/// A channel that a subtask writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputChannel {
    pub id: ChannelId,
    /// TaskManager that runs the consumer.
    pub task_manager: TaskManagerId,
    /// Address at which that TaskManager accepts records, as `host:port`; `None` if everything runs in one process.
    pub data_address: Option<String>,
}

/// An exchange that a subtask writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputEdge {
    /// Operator that produces the records.
    pub source: NodeId,
    /// The operator's port.
    pub source_port: u32,
    /// Uid of the consuming operator.
    pub target_uid: String,
    /// The consuming operator's port.
    pub target_port: u32,
    /// How records are distributed over the channels.
    pub partitioning: Partitioning,
    /// Format of the payloads.
    pub format: Format,
    /// Number of key groups of the consumers, for hash partitioning.
    pub target_max_parallelism: u32,
    /// Number of consuming subtasks, for hash partitioning.
    pub target_parallelism: u32,
    /// Channels by consuming subtask. Pointwise edges have only those of this producer.
    pub channels: Vec<OutputChannel>,
}

/// Where and how a task writes its part of checkpoints.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointSettings {
    /// The job's checkpoint folder, which all processes share: an absolute path or `s3://bucket/prefix`.
    pub folder: String,
    /// Largest state that travels with the acknowledgement instead of in a file, in bytes: Flink's
    /// `execution.checkpointing.data-inline-threshold`.
    pub inline_bytes_max: u32,
    /// Whether checkpoints are taken periodically. If so, they commit transactions, and a bounded task with
    /// transactions ends with a final checkpoint. Otherwise there are only savepoints.
    pub periodic: bool,
    /// Whether written and restored state is copied to the TaskManager's own disk: Flink's
    /// `execution.checkpointing.local-backup.enabled`.
    pub local_backup: bool,
    /// Whether tasks restore from such local copies: Flink's `execution.state-recovery.from-local`.
    pub from_local: bool,
}

impl Default for CheckpointSettings {
    fn default() -> Self {
        Self {
            folder: String::new(),
            inline_bytes_max: 20 * 1024,
            periodic: false,
            local_backup: false,
            from_local: false,
        }
    }
}

/// The folder that a tenant reaches through the REST API, too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnFolder {
    /// An absolute path.
    pub path: String,
    /// Whether it lies in the cluster's storage, and not in a file root.
    pub is_stored: bool,
}

/// The grants and quotas that hold for an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TenantSettings {
    /// Where connectors may connect to.
    pub endpoints: BTreeSet<Grant>,
    /// What `files://` stands for.
    pub own_folder: Option<OwnFolder>,
    /// Whether sinks have to ask the leader for room before they write files.
    pub has_file_quota: bool,
    /// The quota `memory`.
    pub memory_bytes_max: Option<u64>,
    /// The quota `state-bytes`.
    pub state_bytes_max: Option<u64>,
    /// The quota `processor-percent`.
    pub processor_percent: Option<u64>,
    /// The limits of an instance whose component no bundle has: that of the included connectors.
    #[serde(default)]
    pub instance_limits: SandboxLimits,
}

/// The option that sets [`WatermarkSettings::future_ms_max`].
pub const FUTURE_TIMESTAMP_OPTION: &str = "pipeline.max-future-timestamp";
/// The option that sets [`WatermarkSettings::restored_max`].
pub const RESTORED_WATERMARK_OPTION: &str = "execution.state-recovery.watermark";

/// How a job protects its watermarks from wrong timestamps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct WatermarkSettings {
    /// A timestamp that is further ahead of the wall clock than this does not advance the watermark.
    pub future_ms_max: Option<u64>,
    /// The time to which later watermarks in the restored state are set back, in milliseconds since 1970.
    pub restored_max: Option<i64>,
}

/// Settings that a run may choose for its tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskSettings {
    /// Time that a partly filled batch waits for more rows, in milliseconds.
    pub buffer_timeout_ms: u64,
    /// Interval at which time-dependent watermarks are requested, in milliseconds; 0: never.
    pub auto_watermark_interval_ms: u64,
    /// Seed of a test mode that flushes and discards instances after random calls.
    pub discard_instances_seed: Option<u64>,
    pub state_backend: StateBackendKind,
    /// Where checkpoints and savepoints are written.
    pub checkpoints: CheckpointSettings,
    pub tenant: TenantSettings,
    #[serde(default)]
    pub failed_records: FailedRecordSettings,
    /// Whether a sink of the job keeps the rows of an attempt that has failed.
    #[serde(default)]
    pub has_at_least_once_sink: bool,
    #[serde(default)]
    pub watermarks: WatermarkSettings,
    #[serde(default)]
    pub watermark_holds: WatermarkHolds,
    /// Whether the task reads a source and sends [`CaughtUp`](crate::ToJobManager::CaughtUp).
    #[serde(default)]
    pub reports_catching_up: bool,
    /// Average time between two watermarks on a wide exchange, in milliseconds; 0: no limit.
    #[serde(default)]
    pub wide_watermark_interval_ms: u64,
}

impl Default for TaskSettings {
    fn default() -> Self {
        Self {
            buffer_timeout_ms: BUFFER_TIMEOUT_MS,
            auto_watermark_interval_ms: AUTO_WATERMARK_INTERVAL_MS,
            discard_instances_seed: None,
            state_backend: StateBackendKind::default(),
            checkpoints: CheckpointSettings::default(),
            tenant: TenantSettings::default(),
            failed_records: FailedRecordSettings::default(),
            has_at_least_once_sink: false,
            watermarks: WatermarkSettings::default(),
            watermark_holds: WatermarkHolds::default(),
            reports_catching_up: false,
            wide_watermark_interval_ms: 0,
        }
    }
}

/// One subtask to run. The description is complete, so the TaskManager need not ask for details.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskDeployment {
    /// Attempt, whose number fences all messages of the task.
    pub attempt: AttemptId,
    /// Slot grant that the task runs in.
    pub allocation: AllocationId,
    /// Owner of the job.
    pub tenant: TenantId,
    /// The job's name, for logs.
    pub job_name: String,
    /// When the job was submitted. The JobMaster's shell sets this and `other_jobs` for tasks with native sinks.
    pub submitted_at: Timestamp,
    /// The other jobs that run on the cluster, whose uncommitted output a sink must leave alone.
    pub other_jobs: Vec<JobId>,
    /// The job's components, by their names in the manifest.
    pub components: BTreeMap<String, ComponentRef>,
    /// Digest that the builder's graph must have.
    pub graph_digest: Digest,
    /// Recorded arguments of the builder.
    pub args: Vec<String>,
    #[serde(default)]
    pub env: JobEnvironment,
    /// Recorded default parallelism of the builder.
    pub default_parallelism: u32,
    /// The operator chain.
    pub vertex: JobVertex,
    pub inputs: Vec<InputGate>,
    pub outputs: Vec<OutputEdge>,
    pub settings: TaskSettings,
    /// State that the task starts with; `None`: no state.
    pub restore: Option<TaskRestore>,
    /// Times at which the attempt entered each state so far, for later leaders.
    pub timestamps: BTreeMap<ExecutionState, Timestamp>,
}
