//! Lists of jobs.

use millrace_types::JobStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /jobs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobList {
    /// The jobs, newest first.
    pub jobs: Vec<JobIdWithStatus>,
}

/// A job and its status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobIdWithStatus {
    /// The job's id.
    pub id: String,
    /// Its status.
    pub status: JobStatus,
}

/// `GET /jobs/:jobid/status`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobStatusInfo {
    /// The status.
    pub status: JobStatus,
}

/// `GET /jobs/overview`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobsOverview {
    /// The jobs, newest first.
    pub jobs: Vec<JobSummary>,
}

/// A job in the overview.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobSummary {
    /// The job's id.
    pub jid: String,
    /// Its name.
    pub name: String,
    /// Always `STREAMING`.
    #[serde(rename = "jobType")]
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
    /// Its status.
    pub state: JobStatus,
    /// Whether it is `FAILED` only because a repair, pause or removal has ended it without a savepoint. A Millrace extension.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended_on_request: bool,
    /// When its status last changed, in milliseconds since 1970.
    pub last_modification: i64,
    /// Number of its subtasks by state.
    pub tasks: TaskCounts,
    /// Operators without tasks; always 0.
    pub pending_operators: u32,
}

/// Number of subtasks by state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct TaskCounts {
    pub running: u32,
    pub canceling: u32,
    pub canceled: u32,
    pub total: u32,
    pub created: u32,
    pub scheduled: u32,
    pub deploying: u32,
    pub reconciling: u32,
    pub finished: u32,
    pub initializing: u32,
    pub failed: u32,
}
