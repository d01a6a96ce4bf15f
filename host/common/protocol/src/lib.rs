//! The messages between JobManager and TaskManager.
//!
//! In one process they travel over bounded channels, between processes over RPC. The messages are the same, so that the
//! cores cannot tell the difference.
//!
//! Invariants:
//! - Every message about a task names its attempt; the receiver drops and counts stale ones.
//! - Nothing here does IO or holds a handle: a message is plain data.

mod checkpoint;
mod data_counters;
mod deployment;
mod failed_records;
mod files;
mod job_manager;
mod leader_calls;
mod notes;
mod peek;
mod presence;
mod samples;
mod stats;
mod task_manager;
mod upgrade;
mod watermarks;

pub use checkpoint::{
    CheckpointAck, CheckpointDecline, InFlight, OperatorRestore, OperatorSnapshot, ReaderSnapshot, Rerouting,
    SnapshotStats, SplitPosition, StateBlob, StateSegment, SubtaskSnapshot, TaskRestore, WatermarkLimit,
};
pub use data_counters::{DataCounter, DataCounts};
pub use deployment::{
    ChannelId, CheckpointSettings, ComponentRef, FUTURE_TIMESTAMP_OPTION, InputChannel, InputGate, OutputChannel,
    OutputEdge, OwnFolder, RESTORED_WATERMARK_OPTION, TaskDeployment, TaskSettings, TenantSettings, WatermarkSettings,
};
pub use failed_records::{
    FAILED_COUNT_OPTION, FAILED_PERCENT_OPTION, FailedRecordReport, FailedRecordSettings, too_many_failed,
};
pub use files::{SHARED_FOLDER, file_prefix, writer_of};
pub use job_manager::{
    CollectedRows, Draining, KEPT_LOG_BYTES_MAX, LogEntry, Lookahead, OperatorNotes, ReadReport, SplitId, SplitRequest,
    TaskManagerHeartbeat, TaskManagerRegistration, TaskReport, TaskStats, ToJobManager,
};
pub use leader_calls::{
    CallError, LeaderAnswer, LeaderCall, LeaderRequest, StagedPart, StreamCommittable, StreamRecords, StreamWriter,
};
pub use notes::Note;
pub use peek::{PEEK_RECORD_BYTES_MAX, PEEK_RECORDS_MAX, PEEK_WAIT_MS_MAX, PeekRequest, PeekedRecord};
pub use presence::{PRESENCE_TASKS_MAX, Presence, REPORTED_ACKS_MAX, ReaderPresence, TaskPresence, split_digest};
pub use samples::{InputSample, RECENT_ROW_BYTES_MAX, RECENT_ROWS_MAX, StateSample, TaskSamples, TimerSample};
pub use stats::{
    Answer, Counts, FlameKind, FlameRequest, FlameSamples, FlameStack, FolderIdentity, OperatorCounter, OperatorDetail,
    PendingRecords, Question, TableState, TableStatus, TaskCounter, TaskDetail, TaskGauge, WatermarkStatus,
};
pub use task_manager::{
    LogRequest, LogWanted, LookaheadAnswer, SlotRequest, SplitAssignment, TaskOrder, ToTaskManager,
};
pub use upgrade::{
    DeclaredStates, StateDeclaration, StateReaderCode, TaskCode, TaskUpgrade, UpgradeAnswer, UpgradeId, UpgradeOrder,
};
pub use watermarks::{WatermarkHolds, WatermarkRelease};
