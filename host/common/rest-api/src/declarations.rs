//! Declared jobs, which `millrace apply` uses: a Millrace extension.

use std::collections::BTreeMap;

use millrace_types::{BundleId, JobStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a declared job should run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DeclaredVersion {
    /// Id of the bundle. A preview does not need it to be uploaded.
    pub jar_id: BundleId,
    /// A SHA-256 of the bundle's content, in hexadecimal. Bundles with the same one count as equal.
    #[serde(default)]
    pub content: Option<String>,
    /// Whether another `jarId` is a change despite equal content. Set it after an upload with `rebind`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rebind: bool,
    /// The application's arguments.
    #[serde(default)]
    pub program_args_list: Vec<String>,
    /// The job's environment variables. In a value, `${secret:NAME}` stands for a secret.
    #[serde(skip_serializing_if = "BTreeMap::is_empty", default)]
    pub env: BTreeMap<String, String>,
    /// The parallelism of operators that do not set their own.
    #[serde(default)]
    pub parallelism: Option<u32>,
    /// Options of the run.
    #[serde(default)]
    pub flink_configuration: BTreeMap<String, String>,
    /// A higher number than before starts the job anew, and leaves its state behind.
    #[serde(default)]
    pub generation: u32,
    /// The savepoint that a generation begins with.
    #[serde(default)]
    pub start_from: Option<String>,
    /// Whether to drop the state of operators that this version does not have.
    #[serde(default)]
    pub allow_non_restored_state: bool,
    /// The time in which this version has to complete a checkpoint, in milliseconds.
    pub timeout_ms: u64,
}

/// Body of `PUT /declarations/:owner/:name`, and of its preview.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeclarationRequest {
    /// What the job should run; `null` stops it with a savepoint.
    pub version: Option<DeclaredVersion>,
}

/// `POST /declarations/:owner/:name/preview`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclarationPlan {
    /// `keep`, `start`, `resume`, `upgrade`, `rescale`, `reset` or `stop`.
    pub action: String,
    /// How the version differs from the job's last one.
    pub differences: Vec<String>,
    /// With `start`, `resume` and `reset`: the savepoint or checkpoint that the job starts from; `null`: no state.
    pub from: Option<String>,
}

/// `GET /declarations/:owner`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclaredJobs {
    /// The owner's jobs, by name, including those that have ended.
    pub jobs: Vec<DeclaredJob>,
}

/// `GET` and `PUT /declarations/:owner/:name`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeclaredJob {
    /// Its name.
    pub name: String,
    /// The job that runs it, or ran it last.
    pub job_id: Option<String>,
    /// That job's bundle.
    pub jar_id: Option<BundleId>,
    /// That job's status, if the cluster knows it.
    pub status: Option<JobStatus>,
    /// If that job has ended: the savepoint or checkpoint that the next one starts from.
    pub state: Option<String>,
    /// Id of the change that is under way. In the response to `PUT`: of the change that serves the request, if any.
    pub change: Option<String>,
    /// Id of the last change that has ended.
    pub last_change: Option<String>,
    /// Why that change has failed, and what runs instead.
    pub error: Option<String>,
    /// Describes the state that could not be shown to be compatible with the newest change.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub unverified: Vec<String>,
    /// Likely mistakes in the running job. Only in the response to a `GET` of one declaration.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warning_codes: Vec<String>,
}
