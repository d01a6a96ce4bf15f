//! Specification of a job, fixed before it starts.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_protocol::{ComponentRef, TaskSettings};
use millrace_types::{Digest, Failure, JobEnvironment, JobId, LeaderEpoch, Takeover, TenantId, Timestamp};

use crate::checkpoints::{CheckpointOptions, StartFrom, StoredCheckpoint};
use crate::requirements::ParallelismBounds;
use crate::restart::RestartStrategy;
use crate::scaling::options::AdaptiveOptions;
use crate::watermark_holds::Boundedness;

/// Options of a JobMaster for its job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JobOptions {
    /// Maximum number of entries in the exception history, and of concurrent exceptions per entry: Flink's
    /// `web.exception-history-size`.
    pub exceptions_max: usize,
    /// Time until an unconfirmed cancellation is resent, in milliseconds.
    pub cancel_retry_ms: u64,
    /// Time that a task may take to stop before its slot is taken away, in milliseconds: Flink's
    /// `task.cancellation.timeout`.
    pub cancel_timeout_ms: u64,
    /// Delay before a failed write to the metadata store is retried, in milliseconds.
    pub persist_retry_ms: u64,
    /// Number of earlier attempts of each subtask that stay visible: Flink's
    /// `jobmanager.execution.attempts-history-size`.
    pub attempts_max: usize,
    pub restart_strategy: RestartStrategy,
    /// Seed for the jitter of restart delays: any number that differs between jobs.
    pub restart_seed: u64,
    /// Options of the adaptive scheduler; `None`: the job waits for all slots that it needs.
    pub adaptive: Option<AdaptiveOptions>,
    /// Whether a sink keeps rows in a journal that only the job's checkpoints lead to.
    pub journals_rows: bool,
    /// Whether all transactional sinks are streams or tables, so that additional checkpoints cost little.
    pub commits_cheaply: bool,
    /// Whether all sources and sinks are streams, which need no barriers while they are idle.
    pub is_between_streams: bool,
    /// Whether the job would write output again if it went back, and its owner has not agreed to that: it has neither
    /// periodic checkpoints nor a restart strategy.
    pub repeats_output: bool,
    /// Whether tasks of an earlier leader may have run since the job was submitted, or last stopped at a barrier.
    pub has_progressed: bool,
}

impl Default for JobOptions {
    fn default() -> Self {
        Self {
            exceptions_max: 16,
            cancel_retry_ms: 5_000,
            cancel_timeout_ms: 180_000,
            persist_retry_ms: 1_000,
            attempts_max: 16,
            restart_strategy: RestartStrategy::None,
            restart_seed: 0,
            adaptive: None,
            journals_rows: false,
            commits_cheaply: false,
            is_between_streams: false,
            repeats_output: false,
            has_progressed: false,
        }
    }
}

/// Options for taking over the tasks of an earlier leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AdoptionOptions {
    /// Epoch of the leader that takes them over.
    pub epoch: LeaderEpoch,
    /// Time that TaskManagers have to report, in milliseconds.
    pub timeout_ms: u64,
}

/// A job to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobSpec {
    pub job: JobId,
    /// Owner of the job.
    pub tenant: TenantId,
    pub name: String,
    /// Vertices and exchanges.
    pub graph: Arc<JobGraph>,
    pub boundedness: Boundedness,
    /// Parallelism that the user required while the job ran, in the order of the graph; `None`: as in the graph.
    pub requirements: Option<Vec<ParallelismBounds>>,
    /// Components of the bundle, by their names in the manifest.
    pub components: BTreeMap<String, ComponentRef>,
    /// Digest of the StreamGraph.
    pub graph_digest: Digest,
    /// Arguments of the run.
    pub args: Vec<String>,
    pub env: JobEnvironment,
    /// Parallelism of operators that do not set their own.
    pub default_parallelism: u32,
    /// Number of the tasks' first attempts: higher than all numbers used before the JobManager restarted, so that older
    /// messages are stale.
    pub first_attempt: u32,
    /// Attempt numbers of each vertex's tasks that the metadata store last recorded.
    pub recorded_attempts: Vec<u32>,
    pub submitted_at: Timestamp,
    /// Options for taking over tasks that an earlier leader deployed; `None`: any such tasks are stopped.
    pub adoption: Option<AdoptionOptions>,
    /// Takeovers of the job by earlier leaders, the newest last.
    pub takeovers: Vec<Takeover>,
    /// Settings of the tasks.
    pub settings: TaskSettings,
    pub options: JobOptions,
    /// Options for taking and keeping checkpoints.
    pub checkpoints: CheckpointOptions,
    /// Checkpoints of the job that the metadata store has, newest last.
    pub restored: Vec<StoredCheckpoint>,
    /// Checkpoint that the job starts from if it has none of its own.
    pub start_from: Option<StartFrom>,
    /// Set if some of the job's checkpoints were unreadable. Becomes the first entry of the exception history.
    pub lost: Option<Failure>,
    /// Highest reserved checkpoint id in the metadata store.
    pub recorded_checkpoint: u64,
}
