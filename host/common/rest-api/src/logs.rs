//! Logs and failures that outlive their jobs: Millrace extensions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /deployments/:name/logs`: the recent log and failures of all jobs that ran under a name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentLog {
    /// The newest lines, oldest first.
    pub log: String,
    /// The recent failures, newest first.
    pub failures: Vec<JobFailure>,
}

/// `GET /cluster/failures`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterFailures {
    /// The recent failures of all tenants' jobs, newest first.
    pub failures: Vec<JobFailure>,
}

/// A failure that restarted or ended a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobFailure {
    /// The job's tenant.
    pub tenant: String,
    /// The job, which may have left the history since.
    pub jid: String,
    /// The job's name.
    pub job_name: String,
    /// The failure's code, such as `MR-TRAP`.
    pub code: String,
    /// The cause.
    pub message: String,
    /// When it last happened, in milliseconds since 1970.
    pub timestamp: u64,
}
