//! One job as a pure state machine: it takes inputs and the time, and returns commands. A shell does the IO.
//!
//! Invariants:
//! - No IO, no clock, no random numbers: the same inputs give the same commands.
//! - Late messages and messages of stale attempts are dropped and counted by [`DropReason`]. They change nothing else.
//! - The job's end is written before it is reported ([`Command::PersistStatus`], then [`Command::JobEnded`]), and so is
//!   the end of a checkpoint ([`Command::StoreCheckpoint`], [`Command::PersistCheckpoint`],
//!   [`millrace_protocol::TaskOrder::CheckpointCompleted`]).
//! - A failure costs one restart, however many tasks it affects, and waiting for slots costs none.
//!
//! A job is `INITIALIZING` until it is started, `CREATED` while it waits for slots and splits, and `RUNNING` while its
//! tasks run. It ends as `FINISHED`, or through `FAILING` as `FAILED`, or through `CANCELLING` as `CANCELED`. If the
//! restart strategy allows a restart after a failure, the job is `RESTARTING` until its tasks are deployed again.
//! Restarted tasks start from the newest checkpoint that they can read, or from the beginning of their input if the job
//! has no checkpoint. With the adaptive scheduler, the job runs at the parallelism that its slots allow.

mod adopting;
mod alignment;
mod attempts;
mod autoscaler;
mod avoiding;
mod checkpoints;
mod core;
mod counted;
pub mod declared;
mod deployment;
mod dropped;
mod ending;
mod event;
mod exceptions;
mod failing;
mod job;
mod moving;
mod phase;
mod regions;
pub mod replacing;
mod requirements;
mod rescales;
mod restart;
mod restarting;
mod running;
mod scaling;
mod slot_pool;
mod sources;
mod spec;
mod split_assigner;
mod split_starts;
mod starting;
mod starts;
mod stopping;
mod task;
mod vertex_view;
mod view;
mod waiting;
mod watermark_holds;
mod watermark_rounds;

pub use crate::core::JobCore;
pub use crate::counted::counted;
pub use autoscaler::{
    AUTOSCALER_OPTIONS, Autoscaler, AutoscalerOptions, AutoscalerView, Observation, ScalingDecision, ScalingQuota,
    TaskSample, VertexAdvice, VertexSample, pending_records,
};
pub use checkpoints::{
    Backfill, CHECKPOINT_OPTIONS, CheckpointCounts, CheckpointMode, CheckpointOptions, CheckpointStatus,
    CheckpointSummary, CheckpointView, CheckpointsView, CompletedCheckpoint, InFlightState, OperatorState,
    RestoredView, Retention, SourceState, SplitState, StartFrom, Stats, StoredCheckpoint, VertexStats, fit_graph,
    idle_interval_ms,
};
pub use dropped::{DropReason, Dropped};
pub use event::{Command, Input, JobCode, RequestId, SnapshotLocation, StopMode, UpgradeEnd, WriteId};
pub use exceptions::{ExceptionEntry, ExceptionHistory, Repeats};
pub use requirements::{ParallelismBounds, RequirementsError, check_requirements};
pub use rescales::{RESCALES_MAX, Rescale, RescaleCause, RescaleEnd, RescaleHistory, RescaledVertex, SchedulerState};
pub use restart::{Decimal, DecimalError, ExponentialDelay, RESTART_OPTIONS, RestartOptions, RestartStrategy};
pub use scaling::{AdaptiveOptions, SCHEDULER_OPTIONS, SchedulerOptions};
pub use spec::{AdoptionOptions, JobOptions, JobSpec};
pub use split_assigner::{
    EnumerationId, Handout, SPLIT_BYTES_MAX, SPLITS_BYTES_MAX, SPLITS_MAX, SplitAssigner, SplitListing, SplitProgress,
};
pub use vertex_view::{SubtaskView, VertexView};
pub use view::{JobView, Waiting};
pub use watermark_holds::Boundedness;
