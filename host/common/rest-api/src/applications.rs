//! Applications, each of which has exactly one job, and the results of jobs.

use std::collections::BTreeMap;

use millrace_types::JobStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::jobs::JobSummary;
use crate::savepoints::{FailureCause, OperationState};

/// `GET /applications/overview`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ApplicationsOverview {
    /// The applications, newest first.
    pub applications: Vec<ApplicationSummary>,
}

/// An application in the overview.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ApplicationSummary {
    /// The application's id, which is also the id of its job.
    pub id: String,
    /// Its name.
    pub name: String,
    /// When it was submitted, in milliseconds since 1970.
    pub start_time: i64,
    /// When it ended, in milliseconds since 1970; -1 if it has not.
    pub end_time: i64,
    /// Time from submission to end, or until now, in milliseconds.
    pub duration: i64,
    /// `RUNNING`, `FAILING`, `FAILED`, `CANCELING`, `CANCELED` or `FINISHED`.
    pub status: String,
    /// Number of its jobs by status.
    pub jobs: BTreeMap<JobStatus, u32>,
}

/// `GET /applications/:applicationid`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ApplicationDetails {
    /// The application's id, which is also the id of its job.
    pub id: String,
    /// Its name.
    pub name: String,
    /// `RUNNING`, `FAILING`, `FAILED`, `CANCELING`, `CANCELED` or `FINISHED`.
    pub status: String,
    /// When it was submitted, in milliseconds since 1970.
    pub start_time: i64,
    /// When it ended, in milliseconds since 1970; -1 if it has not.
    pub end_time: i64,
    /// Time from submission to end, or until now, in milliseconds.
    pub duration: i64,
    /// When it entered each status, in milliseconds since 1970; 0 if it has not.
    pub timestamps: BTreeMap<String, i64>,
    /// Its job.
    pub jobs: Vec<JobSummary>,
}

/// `GET /applications/:applicationid/exceptions`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationExceptions {
    /// The application's failures.
    pub exception_history: ApplicationExceptionHistory,
}

/// The failures of an application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ApplicationExceptionHistory {
    /// The failure that ended the application, if any.
    pub entries: Vec<ApplicationException>,
}

/// A failure of an application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationException {
    /// The kind of failure, such as `MR-TRAP`.
    pub exception_name: String,
    /// The cause and the remedy.
    pub stacktrace: String,
    /// When it happened, in milliseconds since 1970.
    pub timestamp: i64,
    /// The job that failed.
    pub job_id: String,
}

/// `GET /jobs/:jobid/execution-result`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ExecutionResult {
    /// Whether the job has ended.
    pub status: OperationState,
    /// The result, once the job has ended.
    pub job_execution_result: Option<JobResult>,
}

/// The result of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobResult {
    /// The job.
    pub id: String,
    /// Its name.
    pub name: String,
    /// `SUCCEEDED`, `FAILED` or `CANCELED`.
    pub application_status: String,
    /// Final accumulator values by name: Java objects in Base64, as Flink's clients expect them. A name that is used
    /// for two kinds of accumulator is left out.
    pub accumulator_results: BTreeMap<String, String>,
    /// Time from submission to end, in milliseconds.
    pub net_runtime: i64,
    /// Why it failed, if it did.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failure_cause: Option<FailureCause>,
    /// Its application.
    pub application_id: String,
    /// When it was submitted, in milliseconds since 1970.
    pub start_time: i64,
    /// When it ended, in milliseconds since 1970.
    pub end_time: i64,
}
