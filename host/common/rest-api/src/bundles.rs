//! Bundles: Flink's `/jars`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /jars`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BundleList {
    /// The address of this REST endpoint.
    pub address: String,
    /// The bundles, newest first.
    pub files: Vec<BundleFile>,
}

/// An uploaded bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BundleFile {
    /// The id used to run the bundle.
    pub id: String,
    /// The file name that it was uploaded with.
    pub name: String,
    /// When it was uploaded, in milliseconds since 1970.
    pub uploaded: u64,
    /// Its entry point: the component with the builder.
    pub entry: Vec<EntryPoint>,
    /// The unfinished jobs that run it. Millrace extension.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<String>,
}

/// An entry point of a bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EntryPoint {
    /// The component's name; empty if the manifest defines the graph.
    pub name: String,
    /// The application's name and version.
    pub description: Option<String>,
}

/// `GET /jars/:jarid/manifest`: the manifest of a bundle. Millrace extension.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BundleManifest {
    /// The application's name.
    pub name: String,
    /// Its version.
    pub version: String,
    /// The entry points.
    pub entries: Vec<EntryPoint>,
    /// The capabilities that it requests, such as `http: example.com`.
    pub capabilities: Vec<String>,
    /// The requested capabilities that the tenant's policy allows.
    #[serde(rename = "granted-capabilities", default)]
    pub granted_capabilities: Vec<String>,
    /// Default options of its runs, by name.
    pub options: BTreeMap<String, String>,
    /// Its components, by name.
    pub components: BTreeMap<String, ManifestComponent>,
    /// Whether the entry is a WASI program, whose runs take `--from` and `--to` as arguments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub program: bool,
}

/// A component of a bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ManifestComponent {
    /// Its SHA-256.
    pub digest: String,
    /// The linear memory that an instance requests, in bytes. `null`: the cluster's default.
    pub memory_bytes: Option<u64>,
    /// Time limit of one call, in milliseconds. `null`: the cluster's default.
    pub call_deadline_ms: Option<u64>,
    /// The SHA-256 of the cluster's runtime that it is bound to. Absent if it is self-contained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runtime: Option<String>,
}

/// Query parameters of `POST /jars/upload`, for source and thin bundles. Millrace extension.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct UploadQuery {
    /// Whether to bind the current runtime even if the source is unchanged.
    pub rebind: bool,
    /// The job that the upload will upgrade. If the job has the same source, the upload gets that job's runtime.
    pub job: Option<String>,
}

/// `POST /jars/upload`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BundleUploaded {
    /// A path that ends with the bundle's id, as Flink's clients expect.
    pub filename: String,
    /// Always `success`.
    pub status: String,
    /// Warnings about this upload, as sentences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty", rename = "warningCodes")]
    pub warning_codes: Vec<String>,
}

/// Body of `POST /jars/:jarid/run` and `POST /jars/:jarid/run-application`. Accepts all of Flink's fields.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct RunRequest {
    /// The component with the builder, if the bundle has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entry_class: Option<String>,
    /// The application's arguments as one string, split at white space outside of quotes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program_args: Option<String>,
    /// The application's arguments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program_args_list: Option<Vec<String>>,
    /// The job's environment variables. In a value, `${secret:NAME}` stands for a secret. Millrace extension.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The parallelism of operators that do not set their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parallelism: Option<i64>,
    /// The id for the new job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job_id: Option<String>,
    /// The same as `jobId`: an application has the id of its job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub application_id: Option<String>,
    /// Whether to skip state that no operator claims.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow_non_restored_state: Option<bool>,
    /// The savepoint to restore state from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub savepoint_path: Option<String>,
    /// Who owns the savepoint after the restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim_mode: Option<String>,
    /// The older name of `claimMode`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore_mode: Option<String>,
    /// Options of this run, by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flink_configuration: Option<BTreeMap<String, String>>,
}

/// Body of `POST /jars/:jarid/plan`. Accepts all of Flink's fields.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct PlanRequest {
    /// The component with the builder, if the bundle has several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entry_class: Option<String>,
    /// The application's arguments as one string, split at white space outside of quotes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program_args: Option<String>,
    /// The application's arguments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program_args_list: Option<Vec<String>>,
    /// The job's environment variables. In a value, `${secret:NAME}` stands for a secret. Millrace extension.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The parallelism of operators that do not set their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parallelism: Option<i64>,
    /// The id for the new job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job_id: Option<String>,
    /// Options of this run, by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flink_configuration: Option<BTreeMap<String, String>>,
}

/// `POST /jars/:jarid/run`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunResponse {
    /// The job's id.
    pub jobid: String,
    /// The application's id, which equals the job's id.
    #[serde(rename = "applicationId")]
    pub application_id: String,
    /// Warnings about this run, as sentences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty", rename = "warningCodes")]
    pub warning_codes: Vec<String>,
}

/// `POST /jars/:jarid/run-application`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ApplicationRunResponse {
    /// The application's id, which is also the id of its job.
    pub applicationid: String,
}
