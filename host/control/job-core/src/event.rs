//! Inputs and commands of a job's core.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_graph::JobGraph;
use millrace_protocol::{
    CheckpointAck, CheckpointDecline, ComponentRef, DeclaredStates, Draining, Presence, SplitAssignment, SplitRequest,
    TaskDeployment, TaskOrder, TaskReport, TaskSamples, TaskStats, UpgradeAnswer,
};
use millrace_types::{
    AllocationId, AttemptId, CheckpointId, Digest, Failure, JobEnvironment, JobStatus, NodeId, SlotId, Takeover,
    TaskManagerId,
};

use crate::checkpoints::CompletedCheckpoint;
use crate::requirements::ParallelismBounds;
use crate::split_assigner::{EnumerationId, SplitListing};
use crate::view::JobView;

/// Matches a write to the metadata store with its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// Id of a request for a checkpoint or savepoint, chosen by the requester and unique within the job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u128);

/// How a job is stopped after a savepoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StopMode {
    /// Whether the sources end as if their input had ended, so that windows close and all results are written. The job
    /// should not be resumed from such a savepoint.
    pub drain: bool,
}

/// Result of a request for a checkpoint or savepoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotLocation {
    pub checkpoint: CheckpointId,
    /// Location, as reported by [`Input::CheckpointStored`].
    pub location: Box<str>,
}

/// The new code of an upgrade, with its planned graph.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobCode {
    /// The graph, as in [`crate::JobSpec::graph`].
    pub graph: Arc<JobGraph>,
    /// Components of the bundle, by their names in the manifest.
    pub components: BTreeMap<String, ComponentRef>,
    /// Digest of the StreamGraph.
    pub graph_digest: Digest,
    /// Arguments of the builder.
    pub args: Vec<String>,
    pub env: JobEnvironment,
    /// Parallelism of operators that do not set their own.
    pub default_parallelism: u32,
    /// States that the operators use.
    pub states: DeclaredStates,
}

/// Result of a successful upgrade. `unverified` describes the state that could not be shown to be compatible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UpgradeEnd {
    /// The job runs the new code, after this checkpoint.
    Upgraded { checkpoint: CheckpointId, unverified: Vec<String> },
    /// No check has rejected the new code. The request was only a check, so nothing has changed.
    Fits { unverified: Vec<String> },
}

/// An event that the job reacts to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Starts the job.
    Start,
    /// A TaskManager offers slots, each with the allocation that requested it.
    SlotsOffered(Vec<(SlotId, AllocationId)>),
    /// Slots were lost, but their TaskManager is alive.
    SlotsLost(Vec<AllocationId>),
    /// The TaskManager of these slots begins or ceases to drain.
    SlotsDraining { allocations: Vec<AllocationId>, draining: Draining },
    /// The job cannot work in these slots, because their TaskManager lacks the storage or a link.
    SlotsUnusable { allocations: Vec<AllocationId>, reason: String },
    /// The leader's process is about to end. The job stops at a barrier and stays there, for the next leader.
    Pause,
    /// A TaskManager was lost.
    TaskManagerLost {
        task_manager: TaskManagerId,
        /// Why the TaskManager is considered lost.
        reason: String,
    },
    /// The ResourceManager cannot provide the requested slots for now.
    SlotShortage {
        /// Slots that the job requested.
        needed: u32,
        /// Free slots of the cluster.
        free: u32,
        /// All slots of the cluster.
        total: u32,
    },
    /// The splits of a source, as requested by [`Command::EnumerateSplits`].
    SplitsEnumerated {
        node: NodeId,
        /// Request that this answers.
        enumeration: EnumerationId,
        /// Splits, or why they cannot be listed.
        result: Result<SplitListing, Failure>,
    },
    /// It is time to ask a growing source for new splits.
    DiscoveryDue {
        /// Node of the source.
        node: NodeId,
    },
    /// A task's state has changed.
    TaskReported(TaskReport),
    /// A source reader requests work.
    SplitRequested(SplitRequest),
    /// Counters of tasks, from a heartbeat.
    StatsUpdated(Vec<(AttemptId, TaskStats)>),
    /// The user cancels the job.
    CancelRequested,
    /// The job must end although it cannot take a savepoint. It fails, and keeps its checkpoints whatever its options.
    Abandon(Failure),
    /// A deployment could not be delivered or was refused.
    DeployFailed {
        /// Attempt that was not deployed.
        attempt: AttemptId,
        failure: Failure,
    },
    /// A write is durable.
    MetadataWritten {
        /// The id from the write's command.
        write: WriteId,
    },
    MetadataWriteFailed {
        /// The id from the write's command.
        write: WriteId,
        reason: String,
    },
    /// A subtask's part of a checkpoint is durable.
    CheckpointAcknowledged(Box<CheckpointAck>),
    /// A subtask cannot take part in a checkpoint.
    CheckpointDeclined(CheckpointDecline),
    /// A task has processed all its input, and ends with the next checkpoint that it takes part in.
    AwaitingCheckpoint {
        /// Attempt that waits.
        attempt: AttemptId,
    },
    /// A source reader has emitted all available input.
    CaughtUp { attempt: AttemptId },
    /// A sink has output that only a checkpoint after the barrier `after` can commit.
    OutputPending { attempt: AttemptId, after: Option<CheckpointId> },
    /// A caller waits for the job's output, and the leader allows one more checkpoint. See [`crate::JobCore::wants_turn`].
    TurnGranted,
    /// The current watermark of a source that takes part in watermark alignment.
    WatermarkReached {
        attempt: AttemptId,
        /// Node that generates the watermark.
        node: NodeId,
        /// Watermark in milliseconds since 1970.
        watermark: i64,
    },
    /// The user requests a savepoint; the answer is [`Command::SavepointEnded`].
    SavepointRequested {
        request: RequestId,
        /// Folder to write the savepoint into: an absolute path or `s3://bucket/prefix`, of at most
        /// [`millrace_types::SAVEPOINT_FOLDER_BYTES_MAX`] bytes, that nothing else uses.
        folder: Box<str>,
        /// Whether and how the job stops after the savepoint.
        stop: Option<StopMode>,
    },
    /// The user requests a checkpoint now; the answer is [`Command::SavepointEnded`].
    CheckpointRequested { request: RequestId },
    /// The user requests that the job run new code; the answer is [`Command::UpgradeEnded`].
    UpgradeRequested {
        request: RequestId,
        code: Box<JobCode>,
        /// Whether to run the new code, whose graph must have the same shape. If false, only state compatibility is
        /// checked.
        in_place: bool,
        /// Whether the compatibility check allows state of operators that the new code lacks.
        allow_non_restored_state: bool,
    },
    /// The user has changed the parallelism of a job of the adaptive scheduler, and the change is recorded.
    RequirementsChanged {
        /// Bounds of each vertex, in the order of the graph, as returned by [`crate::check_requirements`].
        bounds: Vec<ParallelismBounds>,
    },
    /// A task's answer to [`millrace_protocol::UpgradeOrder::Prepare`].
    UpgradeAnswered(UpgradeAnswer),
    /// The result of [`Command::TryUpgrade`].
    UpgradeTried {
        request: RequestId,
        /// What could not be verified, or why the new code is rejected.
        result: Result<Vec<String>, Failure>,
    },
    /// The result of [`Command::StoreCheckpoint`].
    CheckpointStored {
        checkpoint: CheckpointId,
        /// Folder with the durable `_metadata`, an absolute path or `s3://bucket/prefix`; or why it could not be
        /// written.
        result: Result<Box<str>, String>,
    },
    /// The result of [`Command::ListFiles`].
    FilesListed {
        /// Paths within the folder.
        files: Vec<Box<str>>,
    },
    /// The result of [`Command::ReadPointer`].
    PointerRead {
        checkpoint: CheckpointId,
        /// Whether a linearizable read found the checkpoint's pointer in the metadata store, or why the read failed.
        result: Result<bool, String>,
    },
    /// A TaskManager has tasks of the job that an earlier leader deployed.
    Present(Box<Presence>),
    /// The deadline from [`crate::JobCore::next_deadline`] has passed.
    DeadlineReached,
}

/// An action that the shell carries out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// List the splits of a source; the answer is [`Input::SplitsEnumerated`].
    EnumerateSplits {
        node: NodeId,
        /// Number of readers.
        parallelism: u32,
        /// The answer repeats this id.
        enumeration: EnumerationId,
        /// [`SplitListing::seen`] of the last answer, to request only new splits; `None`: all splits are requested.
        seen: Option<Bytes>,
        /// In the first request for new splits after a restore: the restored splits, each with its offset.
        unfinished: Vec<(Bytes, Bytes)>,
    },
    /// Tell the ResourceManager the total number of slots that the job needs from now on, including those that it
    /// holds. Repeated when slots were lost. 0: the job needs no slots any more.
    RequestSlots {
        /// Total number of slots.
        count: u32,
    },
    /// Tell the ResourceManager that an offered slot was taken.
    AcceptSlot {
        slot: SlotId,
        /// Allocation that the slot was offered under.
        allocation: AllocationId,
    },
    /// Tell the ResourceManager that an offered slot is not needed. It then asks the TaskManager to free the slot.
    RejectSlot {
        slot: SlotId,
        /// Allocation that the slot was offered under.
        allocation: AllocationId,
    },
    /// Tell the ResourceManager that the job no longer needs these slots. It then asks their TaskManagers to free them.
    ReleaseSlots {
        /// Slots with their allocations.
        slots: Vec<(SlotId, AllocationId)>,
    },
    /// Ask the ResourceManager for other slots than those of a TaskManager. If it has some, [`Input::SlotsDraining`] follows.
    ReplaceSlots { task_manager: TaskManagerId },
    /// Run a task. If the deployment cannot be delivered, [`Input::DeployFailed`] follows.
    Deploy {
        /// TaskManager that has the task's slot.
        task_manager: TaskManagerId,
        task: Box<TaskDeployment>,
    },
    /// Stop a task. May be repeated until the task has reported its end.
    CancelTask {
        /// TaskManager that runs the task.
        task_manager: TaskManagerId,
        attempt: AttemptId,
    },
    /// Give a source reader work.
    AssignSplits {
        /// TaskManager that runs the reader.
        task_manager: TaskManagerId,
        assignment: SplitAssignment,
    },
    /// Store each vertex's attempt number for the next deployment; the answer is [`Input::MetadataWritten`] or
    /// [`Input::MetadataWriteFailed`]. No task is deployed until its number is stored.
    PersistAttempts {
        write: WriteId,
        /// Attempt numbers, by vertex.
        attempts: Vec<u32>,
    },
    /// Store that the job has ended; the answer is [`Input::MetadataWritten`] or [`Input::MetadataWriteFailed`].
    PersistStatus {
        write: WriteId,
        /// Terminal status.
        status: JobStatus,
        /// Final view of the job, to be stored.
        view: Box<JobView>,
    },
    /// Send a control message to a running task.
    Order {
        /// TaskManager that runs the task.
        task_manager: TaskManagerId,
        attempt: AttemptId,
        order: TaskOrder,
    },
    /// Write a checkpoint's `_metadata` durably, into `chk-N` of the job's folder or into the checkpoint's own folder.
    /// The answer is [`Input::CheckpointStored`].
    StoreCheckpoint { checkpoint: Arc<CompletedCheckpoint> },
    /// Store in the metadata store that a checkpoint is complete. The answer is [`Input::MetadataWritten`] or
    /// [`Input::MetadataWriteFailed`]; after a failure the outcome is unknown, and [`Command::ReadPointer`] follows.
    /// The store has to refuse the write if the stored checkpoint is a later one.
    PersistCheckpoint {
        write: WriteId,
        checkpoint: CheckpointId,
        location: Box<str>,
        /// All retained checkpoints, ending with this one. The store forgets all others.
        retained: Vec<CheckpointId>,
        /// The upgrade to commit atomically with this checkpoint.
        upgrade: Option<RequestId>,
        /// Whether the tasks end at its barrier, to start again from it.
        is_move: bool,
    },
    /// Find out whether the metadata store has a checkpoint's pointer; the answer is [`Input::PointerRead`].
    ReadPointer { checkpoint: CheckpointId },
    /// Reserve checkpoint ids in the metadata store; the answer is [`Input::MetadataWritten`] or
    /// [`Input::MetadataWriteFailed`]. No checkpoint is triggered until its id is reserved.
    ReserveCheckpointIds {
        write: WriteId,
        /// Highest id to reserve.
        upto: u64,
    },
    /// List the files of the job's checkpoint folder that checkpoints may share; the answer is [`Input::FilesListed`].
    /// If the listing fails, there is no answer and no retry.
    ListFiles,
    /// Delete files of the job's checkpoint folder. A missing file counts as deleted; one that cannot be deleted is
    /// left.
    DeleteFiles {
        /// Paths within the folder.
        paths: Vec<Box<str>>,
    },
    /// Delete a checkpoint's own folder, including `_metadata`. The metadata store no longer refers to the checkpoint.
    DeleteCheckpoint {
        checkpoint: CheckpointId,
        /// Folder to delete, as [`Input::CheckpointStored`] named it.
        location: Box<str>,
    },
    /// Delete the ended job's checkpoint pointers and its whole checkpoint folder.
    DeleteAllCheckpoints,
    /// Answer a request for a checkpoint or savepoint. A stop request is answered when the job has finished.
    SavepointEnded {
        request: RequestId,
        /// Location of the snapshot, or why the request failed.
        result: Result<SnapshotLocation, Failure>,
    },
    /// Try an upgrade's code on the samples of all tasks, and answer with [`Input::UpgradeTried`].
    TryUpgrade { request: RequestId, samples: Vec<TaskSamples>, allow_non_restored_state: bool },
    /// Answer a request for an upgrade.
    UpgradeEnded {
        request: RequestId,
        /// Result. The text of a failure says whether the job continues unchanged or goes back to a checkpoint.
        result: Result<UpgradeEnd, Failure>,
    },
    /// Record how the job was taken over. The record is informational, and nothing waits for the write.
    RecordTakeover {
        /// Epoch, time and outcome of the takeover.
        takeover: Takeover,
    },
    /// The job has ended, and its end is durable. This is the last command.
    JobEnded {
        /// Terminal status.
        status: JobStatus,
    },
}
