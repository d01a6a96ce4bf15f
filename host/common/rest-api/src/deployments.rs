//! `/deployments`: named jobs and their versions. A Millrace extension.

use std::collections::BTreeMap;

use millrace_types::JobStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /deployments`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentList {
    /// The tenant's named jobs, including those of `millrace apply`, ordered by name.
    pub deployments: Vec<DeploymentInfo>,
}

/// Identifies a named job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentName {
    /// The name in `/deployments/:name`.
    pub name: String,
    /// For a job of `millrace apply`: the owner in its file. Pass it as `?owner=`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub owner: Option<String>,
}

/// What a named job is doing. `changing`: a deployment, pause or removal is under way. `stopped`: its job was stopped or
/// cancelled directly, or its tenant was suspended. `finished`: it has read all its input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DeploymentStatus {
    Changing,
    Running,
    Restarting,
    Paused,
    Stopped,
    Finished,
    Failed,
    Removed,
}

/// `GET /deployments/:name`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeploymentInfo {
    /// Its name.
    pub name: String,
    /// For a job of `millrace apply`: the owner in its file. Pass it as `?owner=`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub owner: Option<String>,
    /// What it is doing.
    pub status: DeploymentStatus,
    /// Whether its job is idle and has closed its Wasm instances. The next record or timer opens them again.
    #[serde(default)]
    pub resting: bool,
    /// The version that runs, or ran last.
    pub version: Option<u32>,
    /// The version that is being deployed.
    pub pending_version: Option<u32>,
    /// The job that runs it, or ran it last.
    pub job_id: Option<String>,
    /// That job's status, if the cluster knows it.
    pub job_status: Option<JobStatus>,
    /// That job's upload.
    pub jar_id: Option<String>,
    /// If that job has ended: the savepoint or checkpoint with its state.
    pub savepoint: Option<String>,
    /// Why the last change failed, and what runs instead.
    pub error: Option<String>,
    /// Why the job is restarting or has failed.
    pub failure: Option<String>,
    /// What the failure's remedy recommends, such as `skip-failed-records`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedy_codes: Vec<String>,
    /// What the change that is under way waits for.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub waiting_for: Option<String>,
    /// What keeps the job from working as intended: dropped records, no progress, or an outdated secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warning_codes: Vec<String>,
    /// Whether the uploads and savepoints of expired versions are deleted.
    pub cleanup: bool,
}

impl DeploymentInfo {
    /// Returns whether somebody should look at it. A job that a user has stopped never counts.
    pub fn is_unhealthy(&self) -> bool {
        match self.status {
            DeploymentStatus::Restarting | DeploymentStatus::Failed => true,
            DeploymentStatus::Running | DeploymentStatus::Changing => {
                self.failure.is_some() || !self.warnings.is_empty()
            }
            _ => false,
        }
    }
}

/// `GET /cluster/deployments`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterDeployments {
    /// The named jobs of up to 100 tenants, ordered by tenant and name.
    pub deployments: Vec<TenantDeployment>,
    /// Pass this as `after` to get the next page. Null on the last page.
    pub next: Option<String>,
}

/// A named job of any tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TenantDeployment {
    /// The tenant's name.
    pub tenant: String,
    /// The named job.
    pub deployment: DeploymentInfo,
}

/// `GET /deployments/:name/versions`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeploymentVersions {
    /// The versions that are kept, newest first.
    pub versions: Vec<DeploymentVersion>,
}

/// How the deployment of a version ended. `rejected`: the running job was not touched. `rolled-back`: the version failed,
/// and the previous one was started again. `failed`: the version failed, and nothing took its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VersionOutcome {
    Pending,
    Succeeded,
    Rejected,
    RolledBack,
    Failed,
}

/// `GET /deployments/:name/versions/:version`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeploymentVersion {
    /// Its number, starting at 1.
    pub version: u32,
    /// Whether this is the version that runs, or ran last.
    pub current: bool,
    /// How its deployment ended.
    pub outcome: VersionOutcome,
    /// Why it did not succeed.
    pub error: Option<String>,
    /// What could not be checked before it took over the job's state.
    pub unverified: Vec<String>,
    /// The user or token that deployed it, if known.
    pub deployed_by: Option<String>,
    /// When it was deployed, in milliseconds since 1970, if known.
    pub deployed_at: Option<u64>,
    /// For a rollback: the version that it repeats.
    pub rollback_to: Option<u32>,
    /// Its upload.
    pub jar_id: String,
    /// Whether that upload was deleted, so that a rollback to this version would fail.
    pub jar_deleted: bool,
    /// The application's arguments.
    pub args: Vec<String>,
    /// The job's environment variables. Secrets appear as `${secret:NAME}`.
    pub env: BTreeMap<String, String>,
    /// The parallelism of operators that do not set their own.
    pub parallelism: Option<u32>,
    /// Options of the run.
    pub options: BTreeMap<String, String>,
    /// Versions of the same generation share their state.
    pub generation: u32,
    /// The paths of its first 1,000 attached files. Only the request for a single version has them, once it has an outcome.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub files: Option<Vec<String>>,
    /// Likely mistakes in the job, while it runs. Only the request for a single version has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warning_codes: Vec<String>,
    /// The most recent jobs that ran it, oldest first.
    pub job_ids: Vec<String>,
}

/// `GET /deployments/:name/versions/:version/code`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionCode {
    /// Its first 1,000 source files and attached files, those in the top directory first.
    pub files: Vec<CodeFile>,
    /// The number of further files.
    pub omitted_files: usize,
    /// Whether the job reads these files as they are, so that a deployment with `jar-id` and `file` can replace one.
    pub editable: bool,
    /// The SHA-256 of its compiled code, without the files.
    pub compiled_digest: String,
}

/// A file of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CodeFile {
    /// Its path, without a leading slash.
    pub path: String,
    /// Its size.
    pub bytes: u64,
    /// The SHA-256 of its content.
    pub digest: String,
    /// Its content. Null if it is not text, is larger than 256 KiB, or would take the response's texts over 1 MiB.
    pub text: Option<String>,
}

/// Body of `POST /deployments/:name/rollback`. It may be empty.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct RollbackRequest {
    /// The version to return to. By default, the one that ran before the current one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<u32>,
    /// Whether to drop the state of operators that this version does not have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow_non_restored_state: Option<bool>,
}

/// The response to a deployment, rollback, pause, resumption or removal. Its status is 200 if the change has succeeded,
/// and 202 if it is still under way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeploymentChange {
    /// The job's name.
    pub name: String,
    /// What it is doing now.
    pub status: DeploymentStatus,
    /// `keep` if nothing had to change. Otherwise `start`, `resume`, `upgrade`, `rescale`, `reset` or `stop`.
    pub action: String,
    /// The version that the request has created, or else the current one.
    pub version: Option<u32>,
    /// The path to poll for the outcome: that of the new version, or else that of the named job.
    pub url: String,
    /// The job that runs it, or ran it last.
    pub job_id: Option<String>,
    /// If that job has ended: the savepoint or checkpoint with its state.
    pub savepoint: Option<String>,
    /// What the change waits for, if it is still under way.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub waiting_for: Option<String>,
    /// How the version differs from the previous one.
    pub differences: Vec<String>,
    /// What could not be checked before the version took over the job's state.
    pub unverified: Vec<String>,
    /// Likely mistakes in the upload or the job.
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warning_codes: Vec<String>,
}
