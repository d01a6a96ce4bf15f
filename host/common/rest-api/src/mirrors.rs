//! `/mirrors`: replicas of PostgreSQL databases that the cluster stores by name. A Millrace extension.

use std::collections::BTreeMap;

use millrace_types::JobStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::deployments::DeploymentStatus;
use crate::metrics::MirroredTable;

/// What a mirror copies, and where to. Body of `POST /mirrors/:name`. Credentials must be given as `${secret:NAME}`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MirrorDefinition {
    /// The source database: `postgres://USER@HOST:PORT/DATABASE`.
    pub from: String,
    /// The target: `postgres://…`, `iceberg+https://HOST/PATH?warehouse=NAME&namespace=NAME` or
    /// `kafka://HOST:PORT/PREFIX`.
    pub to: String,
    /// The tables to copy, each as `SCHEMA.TABLE` or `TABLE`, with `*` as a wildcard. Empty means all.
    #[serde(default)]
    pub tables: Vec<String>,
    /// The tables to leave out.
    #[serde(default)]
    pub exclude: Vec<String>,
    /// The columns to leave out, each as `SCHEMA.TABLE.COLUMN` or `TABLE.COLUMN`.
    #[serde(default)]
    pub exclude_columns: Vec<String>,
    /// Options of the source connector. Dots in a key separate nested options.
    #[serde(default)]
    pub source: BTreeMap<String, Value>,
    /// Options of the sink connector.
    #[serde(default)]
    pub sink: BTreeMap<String, Value>,
    /// Options of the mirror's job.
    #[serde(default)]
    pub options: BTreeMap<String, String>,
}

/// Query of `POST /mirrors/:name`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", default)]
pub struct MirrorStart {
    /// Whether to replace the rows that the target's tables already have.
    pub overwrite: bool,
    /// The savepoint of a mirror with this name that has run on another cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_from: Option<String>,
}

/// Body of `PATCH /mirrors/:name`. Whatever it omits stays as it is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct MirrorChange {
    /// A new URL of the source.
    pub from: Option<String>,
    /// A new URL of the target. Another database, warehouse, namespace or topic prefix requires `overwrite`.
    pub to: Option<String>,
    /// Patterns to add to `tables`.
    pub add_tables: Vec<String>,
    /// Patterns to remove from `tables`.
    pub drop_tables: Vec<String>,
    /// Patterns to add to `exclude`.
    pub exclude: Vec<String>,
    /// Patterns to remove from `exclude`.
    pub include: Vec<String>,
    /// Patterns to add to `excludeColumns`.
    pub exclude_columns: Vec<String>,
    /// Patterns to remove from `excludeColumns`.
    pub include_columns: Vec<String>,
    /// Options of the source connector to set. `null` restores an option's default.
    pub source: BTreeMap<String, Value>,
    /// Options of the sink connector to set. `null` restores an option's default.
    pub sink: BTreeMap<String, Value>,
    /// Options of the job to set. `null` restores an option's default.
    pub options: BTreeMap<String, Option<String>>,
    /// Tables to copy again. This also starts a stopped mirror.
    pub resync: Vec<String>,
    /// Whether to discard the mirror's position, copy all tables again, and replace the target's rows. This also
    /// starts a stopped mirror.
    pub overwrite: bool,
    /// Confirms that `overwrite` may copy excluded tables and columns whose current names match no exclusion.
    pub forget_renames: bool,
}

/// Body of `POST /mirrors/:name/resync`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MirrorResync {
    /// The tables to copy again, each as `SCHEMA.TABLE` or `TABLE`, with `*` as a wildcard.
    pub tables: Vec<String>,
}

/// `GET /mirrors`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MirrorList {
    /// The tenant's mirrors, ordered by name.
    pub mirrors: Vec<MirrorInfo>,
}

/// `GET /mirrors/:name`, and the response to a change. That has the status 202 while the change is under way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MirrorInfo {
    /// Its name, with underscores in place of hyphens.
    pub name: String,
    /// What it is doing. A mirror is never `paused`; only its tables are.
    pub status: DeploymentStatus,
    /// Its settings. Requires the `developer` role.
    pub definition: Option<MirrorDefinition>,
    /// If `millrace apply` manages it: the owner of the jobs file and the name of its entry, as `OWNER/JOB`.
    pub applied_as: Option<String>,
    /// The job that runs it, or ran it last.
    pub job_id: Option<String>,
    /// That job's status. An ended job has committed everything that it had read only if this is `FINISHED`.
    pub job_status: Option<JobStatus>,
    /// If that job has ended: the savepoint or checkpoint from which the mirror resumes.
    pub savepoint: Option<String>,
    /// The id of the change that is under way.
    pub change: Option<String>,
    /// The id of the last change that has ended.
    pub last_change: Option<String>,
    /// Why that change has failed, and what runs instead.
    pub error: Option<String>,
    /// Why the job is restarting or has failed.
    pub failure: Option<String>,
    /// The state of each table, while the job runs.
    pub tables: Vec<MirroredTable>,
    /// The age of the oldest change that the mirror has not read, while the job runs.
    pub lag_ms: Option<u64>,
    /// The WAL that the source keeps for the mirror, while the job runs.
    pub retained_wal_bytes: Option<u64>,
    /// Set if a Kafka target does not answer: for how long.
    pub target_unavailable_ms: Option<u64>,
    /// Reasons why the copy may differ from the source.
    pub warnings: Vec<String>,
    /// The code of each warning, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warning_codes: Vec<String>,
}
