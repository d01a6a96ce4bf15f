//! One job.

use std::collections::BTreeMap;

use millrace_types::{ExecutionState, JobStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{DeploymentName, JobPlan};

/// `GET /jobs/:jobid`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobDetails {
    /// The job's id.
    pub jid: String,
    /// The application's id, which equals the job's id.
    pub application_id: String,
    /// Its name.
    pub name: String,
    /// Present for Flink compatibility; always false.
    #[serde(rename = "isStoppable")]
    pub is_stoppable: bool,
    /// Its status.
    pub state: JobStatus,
    /// Whether it is `FAILED` only because a repair, pause or removal has ended it without a savepoint. A Millrace extension.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended_on_request: bool,
    /// Always `STREAMING`.
    pub job_type: String,
    /// `Default` or `Adaptive`.
    #[serde(rename = "schedulerType")]
    pub scheduler_type: String,
    /// When it was submitted, in milliseconds since 1970.
    pub start_time: i64,
    /// When it ended, in milliseconds since 1970; -1 if it has not.
    pub end_time: i64,
    /// Time from submission to end, or until now, in milliseconds.
    pub duration: i64,
    /// The job's maximum parallelism; -1 if each vertex derives its own.
    #[serde(rename = "maxParallelism")]
    pub max_parallelism: i64,
    /// The server's current time, in milliseconds since 1970.
    pub now: i64,
    /// When the job entered each status, in milliseconds since 1970; 0 if it has not.
    pub timestamps: BTreeMap<JobStatus, i64>,
    /// The vertices, in topological order.
    pub vertices: Vec<VertexSummary>,
    /// Number of vertices by their combined state.
    pub status_counts: BTreeMap<ExecutionState, u32>,
    /// The plan: the vertices and how they are connected.
    pub plan: JobPlan,
    /// Operators without tasks; always 0.
    pub pending_operators: u32,
    /// What the job is waiting for, if anything. Millrace extension.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub waiting_for: Option<String>,
    /// The upload that it runs. Millrace extension.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub jar_id: Option<String>,
    /// The named job that it belongs to, if any. Millrace extension.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub deployment: Option<DeploymentName>,
}

/// A vertex in a job's details.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct VertexSummary {
    /// The vertex's id.
    pub id: String,
    /// Its slot sharing group.
    #[serde(rename = "slotSharingGroupId")]
    pub slot_sharing_group_id: String,
    /// Name of its operator chain.
    pub name: String,
    /// Its number of key groups, which limits the parallelism.
    #[serde(rename = "maxParallelism")]
    pub max_parallelism: u32,
    /// Its number of subtasks.
    pub parallelism: u32,
    /// The requested number of subtasks, with the adaptive scheduler. Millrace extension.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub desired_parallelism: Option<u32>,
    /// The combined state of its subtasks.
    pub status: ExecutionState,
    /// When its first subtask was deployed, in milliseconds since 1970; -1 if none was.
    pub start_time: i64,
    /// When its last subtask ended, in milliseconds since 1970; -1 if some have not.
    pub end_time: i64,
    /// Time from start to end, or until now, in milliseconds; -1 if it has not started.
    pub duration: i64,
    /// Number of its subtasks by state.
    pub tasks: BTreeMap<ExecutionState, u32>,
    /// Input and output of its subtasks.
    pub metrics: IoFigures,
}

/// Input and output of tasks.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct IoFigures {
    /// Bytes received from other tasks.
    pub read_bytes: u64,
    /// Whether the number of bytes received is exact.
    pub read_bytes_complete: bool,
    /// Bytes sent to other tasks.
    pub write_bytes: u64,
    /// Whether the number of bytes sent is exact.
    pub write_bytes_complete: bool,
    /// Records received from other tasks.
    pub read_records: u64,
    /// Whether the number of records received is exact.
    pub read_records_complete: bool,
    /// Records sent to other tasks.
    pub write_records: u64,
    /// Whether the number of records sent is exact.
    pub write_records_complete: bool,
    /// Time spent waiting for output buffers, in milliseconds.
    pub accumulated_backpressured_time: u64,
    /// Time spent waiting for input, in milliseconds.
    pub accumulated_idle_time: u64,
    /// Time spent working, in milliseconds.
    pub accumulated_busy_time: f64,
}

/// `GET /jobs/:jobid/config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobConfig {
    /// The job's id.
    pub jid: String,
    /// Its name.
    pub name: String,
    /// The name of the graph in its bundle's manifest, which a run may have overridden. Millrace extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub graph_name: Option<String>,
    /// Settings of its execution.
    pub execution_config: ExecutionConfig,
    /// The application's arguments. Millrace extension.
    #[serde(default)]
    pub program_args_list: Vec<String>,
    /// Its environment variables, in which secrets appear as `${secret:NAME}`. Millrace extension.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Capabilities that its code requests, such as `http: example.com`; empty if its bundle was deleted. Millrace
    /// extension.
    #[serde(default)]
    pub capabilities: Vec<String>,
    /// The requested capabilities that the tenant's policy allows. A change takes effect when the job next starts.
    #[serde(default)]
    pub granted_capabilities: Vec<String>,
}

/// Settings of a job's execution.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ExecutionConfig {
    /// Description of the restart strategy.
    pub restart_strategy: String,
    /// The parallelism of operators that do not set their own.
    pub job_parallelism: u32,
    /// Present for Flink compatibility. Fused operators always pass records by reference.
    pub object_reuse_mode: bool,
    /// The options and arguments of the run.
    pub user_config: BTreeMap<String, String>,
}

/// `GET /jobs/:jobid/exceptions`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JobExceptions {
    /// The job's failures, newest first.
    pub exception_history: ExceptionHistory,
}

/// A job's failures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ExceptionHistory {
    /// The failures, newest first.
    pub entries: Vec<ExceptionEntry>,
    /// Whether older failures were left out.
    pub truncated: bool,
}

/// A failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExceptionEntry {
    /// The failure's code, such as `MR-TRAP`.
    pub exception_name: String,
    /// The cause, the guest's backtrace and the remedy.
    pub stacktrace: String,
    /// What the failure's remedy recommends, such as `skip-failed-records`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedy_codes: Vec<String>,
    /// When it last happened, in milliseconds since 1970.
    pub timestamp: i64,
    /// When the same failure first happened, in milliseconds since 1970.
    #[serde(default)]
    pub first_timestamp: i64,
    /// How often the same failure has happened.
    #[serde(default)]
    pub occurrences: u64,
    /// Always empty.
    pub failure_labels: BTreeMap<String, String>,
    /// The subtask, such as `Source: lines -> split (1/2) - execution #0`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task_name: Option<String>,
    /// The TaskManager that the subtask ran on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
    /// The same as `endpoint`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task_manager_id: Option<String>,
    /// Failures of other tasks at the same time.
    #[serde(default)]
    pub concurrent_exceptions: Vec<ExceptionEntry>,
}
