//! Upgrades of running jobs: a Millrace extension, with operations like those of savepoints.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::savepoints::FailureCause;

/// Body of `POST /jobs/:jobid/upgrade`. Millrace extension.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UpgradeRequest {
    /// Id of the bundle with the new code, as returned by `POST /jars/upload`.
    pub jar_id: String,
    /// New arguments of the application; by default those of the running job.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub program_args_list: Option<Vec<String>>,
    /// Replaces all of the job's environment variables. By default, the job keeps them.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub env: Option<BTreeMap<String, String>>,
    /// New parallelism of operators that do not set their own.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub parallelism: Option<i64>,
    /// If a restart is necessary: whether to drop the state of operators that the new code does not have.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub allow_non_restored_state: Option<bool>,
    /// Whether to restart the job if necessary. Otherwise the response only says that a restart is necessary.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub may_restart: Option<bool>,
    /// If a restart is necessary: the directory in which to create the savepoint's folder.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub target_directory: Option<String>,
    /// For a job that keeps failing: ends it, and starts a new job from its last checkpoint.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub from_checkpoint: Option<bool>,
    /// With `fromCheckpoint`: options of the new job that differ from those of the old one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub flink_configuration: Option<BTreeMap<String, String>>,
    /// After a restart: the time in which the new job has to complete a checkpoint; 5 minutes by default. If it does not,
    /// the old code goes on.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub timeout_ms: Option<u64>,
    /// The id to query the result with; generated if absent.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub trigger_id: Option<String>,
}

/// The code was replaced at a barrier, and the job continues with it.
pub const UPGRADED_AT_A_BARRIER: &str = "barrier";

/// The code cannot be replaced at a barrier, but the job's state fits the new code. With `mayRestart`, the job was
/// stopped with a savepoint, and a new job runs the bundle from that savepoint. Otherwise nothing was changed.
pub const UPGRADE_BY_RESTART: &str = "savepoint-and-restart";

/// Result of an upgrade: either how the job was upgraded, or why it was not.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeOutcome {
    /// [`UPGRADED_AT_A_BARRIER`] or [`UPGRADE_BY_RESTART`].
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub mode: Option<String>,
    /// The checkpoint after which the job runs the new code.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub checkpoint_id: Option<u64>,
    /// Why a restart is necessary.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub reason: Option<String>,
    /// After a restart: the savepoint or checkpoint that the new job starts from; empty if there was none.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub location: Option<String>,
    /// After a restart: the id of the job that runs now. With a `failureCause`, it runs the old code again.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub job_id: Option<String>,
    /// Describes the state that could not be shown to be compatible with the new code. It does not stop the upgrade.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub unverified: Vec<String>,
    /// Why the upgrade failed. The text also says whether the job continues unchanged, was reset to a checkpoint, or
    /// goes on as another job. If nothing runs, it names where the state is.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failure_cause: Option<FailureCause>,
    /// If the upgrade was rejected because the new code lacks operators that have state: a sentence that names them.
    /// `allowNonRestoredState` drops their state.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub unrestored_state: Option<String>,
}
