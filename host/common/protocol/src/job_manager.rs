//! Messages that a TaskManager sends.

use std::collections::BTreeMap;

use millrace_types::{
    AllocationId, AttemptId, CheckpointId, EventTime, ExecutionState, Failure, JobId, NodeId, SlotId, TaskAccumulators,
    TaskManagerId, Timestamp, Usage, VertexId,
};
use serde::{Deserialize, Serialize};

use crate::{CheckpointAck, CheckpointDecline, Presence, UpgradeAnswer};

/// Number of a split within its source, assigned by the JobMaster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SplitId(pub u32);

/// Registers a TaskManager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskManagerRegistration {
    /// Id of the TaskManager process; a restarted process has another id.
    pub id: TaskManagerId,
    /// Number of slots.
    pub slots: u32,
    /// Address at which the TaskManager accepts records, as `host:port`; `None` if everything runs in one process.
    pub data_address: Option<String>,
    /// Processor cores of the machine.
    pub cpu_cores: u32,
    /// Memory of the machine, in bytes.
    pub memory_bytes: u64,
    /// Slots that an earlier leader granted and that are not free yet, with their jobs.
    pub allocated: Vec<(SlotId, AllocationId, JobId)>,
    /// Number of further slots, which only named jobs may use. Their indexes follow those of the others.
    #[serde(default, with = "millrace_types::named::only")]
    pub named_job_slots: u32,
}

/// Whether a TaskManager wants to get rid of its tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Draining {
    #[default]
    No,
    /// It takes no new tasks. Each job leaves it once it has other slots.
    WhenReplaced,
    /// It is about to exit. Its jobs stop at a barrier, even if they then have to wait for slots.
    Now,
}

/// Reports that a TaskManager is alive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskManagerHeartbeat {
    pub id: TaskManagerId,
    /// Free memory, in bytes.
    pub memory_free_bytes: u64,
    /// Granted slots, with their jobs.
    pub allocated: Vec<(SlotId, AllocationId, JobId)>,
    /// Totals of the tasks; most heartbeats have none.
    #[serde(rename = "figures")]
    pub stats: Vec<(AttemptId, TaskStats)>,
    /// Metrics of the process, by their names in the REST API. Ratios, whose names end in `Load`, are in millionths.
    pub metrics: BTreeMap<String, u64>,
    /// New log entries, grouped by job. A new leader also gets the recent ones again.
    #[serde(default)]
    pub logs: Vec<LogEntry>,
}

/// How much of the end of a job's log the cluster keeps, in bytes of text.
pub const KEPT_LOG_BYTES_MAX: usize = 64 * 1024;

/// An entry in a subtask's log. The leader also stores these.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogEntry {
    pub job: JobId,
    pub vertex: VertexId,
    pub subtask: u32,
    /// Counts the entries of a TaskManager. It orders those of one millisecond, and tells equal lines apart.
    pub number: u64,
    /// As in the log file: it begins with the time, and ends with a newline.
    pub text: String,
}

/// Counters of a subtask; all of them only grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "TaskFigures")]
pub struct TaskStats {
    /// Records read from other tasks.
    pub records_in: u64,
    /// Bytes read from other tasks.
    pub bytes_in: u64,
    /// Records written to other tasks.
    pub records_out: u64,
    /// Bytes written to other tasks.
    pub bytes_out: u64,
    /// Time spent working, in milliseconds.
    pub busy_ms: u64,
    /// Time spent waiting for input, in milliseconds.
    pub idle_ms: u64,
    /// Time spent waiting for output buffers, in milliseconds.
    pub backpressured_ms: u64,
    /// Calls and requests that have finished.
    #[serde(default, with = "millrace_types::named::only")]
    pub work_done: u64,
    /// The id of the newest checkpoint whose barrier has passed the task.
    #[serde(default, with = "millrace_types::named::only")]
    pub last_barrier: u64,
}

/// Reports that a task's state has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskReport {
    pub attempt: AttemptId,
    pub state: ExecutionState,
    /// Time of the change, by the TaskManager's clock.
    pub at: Timestamp,
    /// Cause of the failure, if the task failed.
    pub failure: Option<Failure>,
    #[serde(rename = "figures")]
    pub stats: TaskStats,
    /// The operators' accumulators, if the task has ended. A running task sends them only on request.
    pub accumulators: TaskAccumulators,
    /// Whether user code has failed, and a careful attempt may find the record that is to blame.
    #[serde(default)]
    pub suspects_record: bool,
    /// Whether the task has ended before its sinks committed a checkpoint that it knew to be complete.
    #[serde(default)]
    pub has_uncommitted: bool,
    /// What later checkpoints store for a task that has finished, since it takes no more snapshots.
    #[serde(default)]
    pub final_notes: OperatorNotes,
}

/// Notes that the host stores among the fingerprints of operators, by uid and name.
pub type OperatorNotes = BTreeMap<String, BTreeMap<String, String>>;

/// Requests work for a source reader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitRequest {
    pub attempt: AttemptId,
    pub node: NodeId,
    /// Splits that the reader has finished since its last request.
    pub finished: Vec<SplitId>,
    /// Set by readers of a watched source. They repeat an unanswered request when their report changes.
    #[serde(default)]
    pub report: Option<ReadReport>,
    /// If set, the reader asks only this, and wants no splits.
    #[serde(default)]
    pub lookahead: Option<Lookahead>,
}

/// Asks how far the unassigned splits let a reader's watermarks advance.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Lookahead {
    /// The highest watermark that the reader has seen, for each generator in its task.
    pub watermarks: Vec<(NodeId, EventTime)>,
    /// The splits that it has previewed, each with a watermark that makes none of its records late.
    pub starts: Vec<(SplitId, EventTime)>,
    pub can_preview: bool,
}

/// What a reader of a watched source has read.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ReadReport {
    /// Number of splits that the reader has received.
    pub received: u64,
    /// The lowest of them that still has records to read.
    pub first_unread: Option<SplitId>,
    /// The highest watermark of the splits that it has read, for each generator in its task.
    pub watermarks: Vec<(NodeId, EventTime)>,
}

/// Rows of a `collect` sink on their way to the client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CollectedRows {
    pub attempt: AttemptId,
    pub node: NodeId,
    /// Number of rows that this sink sent before these.
    pub sequence: u64,
    #[serde(with = "millrace_types::named::byte_strings")]
    pub rows: Vec<Vec<u8>>,
}

/// A message to the JobManager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToJobManager {
    /// To the ResourceManager: registers the TaskManager.
    Register(TaskManagerRegistration),
    /// To the ResourceManager and the JobMasters: the TaskManager is alive.
    Heartbeat(TaskManagerHeartbeat),
    /// To a JobMaster: offers slots, as the ResourceManager requested.
    OfferSlots {
        job: JobId,
        /// Slots, each with the allocation that requested it.
        slots: Vec<(SlotId, AllocationId)>,
    },
    /// To the ResourceManager: this slot is free again.
    SlotFreed {
        slot: SlotId,
        /// Allocation that the slot was granted under.
        allocation: AllocationId,
    },
    /// To a JobMaster: a task's state has changed.
    TaskReport(TaskReport),
    /// To a JobMaster: a source reader requests work.
    SplitRequest(SplitRequest),
    /// To a JobMaster: rows of a `collect` sink.
    Collected(CollectedRows),
    /// To a JobMaster: a subtask's part of a checkpoint is durable.
    CheckpointAcknowledged(Box<CheckpointAck>),
    /// To a JobMaster: a subtask cannot take part in a checkpoint.
    CheckpointDeclined(CheckpointDecline),
    /// To a JobMaster: the task has processed all its input, and ends with the next checkpoint that it takes part in.
    AwaitingCheckpoint {
        /// Attempt that waits.
        attempt: AttemptId,
    },
    /// To a JobMaster: the current watermark of a source that takes part in watermark alignment.
    WatermarkReached {
        attempt: AttemptId,
        /// Node that generates the watermark.
        node: NodeId,
        /// Watermark in milliseconds since 1970; the maximum while the source is idle.
        watermark: i64,
    },
    /// To a JobMaster: the tasks of its job on this TaskManager. A new leader receives it after [`Self::Register`] and
    /// before any other task message. A long list is split into several messages.
    Present(Box<Presence>),
    /// To a JobMaster: whether the task is ready to run new code.
    UpgradeAnswered(UpgradeAnswer),
    /// To the leader: resource usage of jobs on this TaskManager since the last report.
    Used(Vec<(JobId, Usage)>),
    /// To the ResourceManager: the TaskManager begins or ceases to drain. A new leader receives it after
    /// [`Self::Register`].
    Draining { id: TaskManagerId, draining: Draining },
    /// To a JobMaster: a source reader has emitted all available input. Sent only if the deployment asks for it: at the
    /// end of the initial backlog, and then after new records, at most once between two checkpoints.
    CaughtUp { attempt: AttemptId },
    /// To a JobMaster: a sink has output that only a checkpoint after the barrier `after` can commit. This is a hint,
    /// which a sink sends at most once between two barriers. If it is lost, the next periodic checkpoint commits the output.
    OutputPending { attempt: AttemptId, after: Option<CheckpointId> },
}
