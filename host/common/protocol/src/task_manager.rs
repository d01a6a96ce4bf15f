//! Messages that a TaskManager receives.

use bytes::Bytes;
use millrace_types::{
    AllocationId, AttemptId, Barrier, CheckpointId, Digest, EventTime, JobId, LeaderEpoch, NodeId, SlotId, TenantId,
    VertexId,
};
use serde::{Deserialize, Serialize};

use crate::{SplitId, TaskDeployment, UpgradeOrder, WatermarkLimit, WatermarkRelease};

/// Asks a TaskManager, on behalf of the ResourceManager, to offer a slot to a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlotRequest {
    /// Epoch of the requesting leader. The TaskManager refuses the request if it has seen a newer epoch.
    pub epoch: LeaderEpoch,
    pub slot: SlotId,
    pub allocation: AllocationId,
    pub job: JobId,
    /// Owner of the job.
    pub tenant: TenantId,
}

/// Assigns work to a source reader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitAssignment {
    pub attempt: AttemptId,
    pub node: NodeId,
    /// Splits to read, each with the position to resume from (empty: its beginning); opaque to all but the source.
    pub splits: Vec<(SplitId, Vec<u8>, Bytes)>,
    /// Whether these are the last splits: the reader ends when it has read them.
    pub no_more: bool,
    /// Set for readers of a watched source.
    #[serde(default)]
    pub release: Option<WatermarkRelease>,
    /// If set, this answers a [`Lookahead`](crate::Lookahead), and assigns nothing.
    #[serde(default)]
    pub lookahead: Option<LookaheadAnswer>,
}

/// How far the unassigned splits let a reader's watermarks advance.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LookaheadAnswer {
    /// Empty while the start of a split is unknown.
    pub watermarks: Vec<(NodeId, EventTime)>,
    /// Such splits, with their offsets, for the reader to preview.
    pub previews: Vec<(SplitId, Bytes, Bytes)>,
}

/// Requests log lines of a job's tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRequest {
    /// Owner of the job.
    pub tenant: TenantId,
    pub job: JobId,
    /// Restricts the lines to one vertex.
    pub vertex: Option<VertexId>,
    /// Restricts the lines to this subtask index. Without `vertex`, it applies to all vertices.
    pub subtask: Option<u32>,
    /// Approximate maximum size in bytes; the newest lines are returned.
    pub bytes_max: u64,
}

/// Log of a TaskManager to read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogWanted {
    Tasks(LogRequest),
    /// The newest lines of the process's log.
    Process {
        /// Approximate maximum size in bytes.
        bytes_max: u64,
    },
}

/// A message to a TaskManager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToTaskManager {
    /// Offers a slot to a job.
    RequestSlot(SlotRequest),
    /// Cancels the tasks in a slot and frees it, since the job no longer needs it.
    FreeSlot {
        /// Epoch of the requesting leader.
        epoch: LeaderEpoch,
        allocation: AllocationId,
    },
    /// Runs a task.
    Deploy {
        /// Epoch of the requesting leader.
        epoch: LeaderEpoch,
        task: Box<TaskDeployment>,
    },
    /// Stops a task; its state becomes `CANCELED`.
    Cancel {
        /// Epoch of the requesting leader.
        epoch: LeaderEpoch,
        attempt: AttemptId,
    },
    /// Assigns work to a source reader.
    AssignSplits {
        /// Epoch of the requesting leader.
        epoch: LeaderEpoch,
        assignment: SplitAssignment,
    },
    /// Acknowledges the rows of a `collect` sink up to this number: the sink may send more.
    CollectAcknowledged {
        /// Epoch of the requesting leader.
        epoch: LeaderEpoch,
        attempt: AttemptId,
        node: NodeId,
        /// Number of rows that have reached the JobMaster.
        received: u64,
    },
    /// Compiles a job's components while the TaskManager is otherwise idle, before one of the job's tasks arrives.
    Prefetch {
        /// Epoch of the requesting leader.
        epoch: LeaderEpoch,
        /// Owner of the job.
        tenant: TenantId,
        /// SHA-256 of each component.
        components: Vec<Digest>,
    },
    /// Sends a control message to a running task.
    Order {
        /// Epoch of the requesting leader.
        epoch: LeaderEpoch,
        attempt: AttemptId,
        order: TaskOrder,
    },
    /// Deletes the task logs and the compiled code of a tenant that was removed.
    DeleteLogs {
        /// The sender's epoch.
        epoch: LeaderEpoch,
        tenant: TenantId,
    },
    /// The operator wants the TaskManager to drain, or to take tasks again. The TaskManager remembers this, so that it
    /// outlasts the leader.
    Drain {
        /// The sender's epoch.
        epoch: LeaderEpoch,
        drain: bool,
    },
}

/// An order to a running task. To add one, define it here, issue it in the JobMaster's core and carry it out in the
/// task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskOrder {
    /// Starts a checkpoint. Sent to tasks that receive no barrier, because they have no inputs or all inputs have
    /// ended.
    TriggerCheckpoint(Barrier),
    /// Reports that a checkpoint is complete: the task commits its transactions up to this checkpoint. Sent to every
    /// task.
    CheckpointCompleted(CheckpointId),
    /// Reports that a checkpoint was aborted. Sent to every task.
    CheckpointAborted(CheckpointId),
    /// Ends the source as if its input were exhausted, to drain the job before it stops. Any checkpoint that is
    /// triggered later follows the end of input.
    DrainSource,
    /// Limits how far a source may be ahead of others.
    LimitWatermark(WatermarkLimit),
    /// Adopts a task that an earlier leader deployed. The task commits its transactions up to checkpoint `completed`.
    /// It aborts all other checkpoints up to `over`, even if it learns of them only later.
    Adopt {
        /// Newest complete checkpoint.
        completed: Option<CheckpointId>,
        /// Highest id that an earlier leader may have given to a checkpoint.
        over: CheckpointId,
    },
    /// Prepares or abandons an upgrade of the task's code.
    Upgrade(UpgradeOrder),
    /// Like `CheckpointCompleted`, for the checkpoint of a move. The task ends once it has committed, so no leader may
    /// adopt it.
    MoveCompleted(CheckpointId),
}
