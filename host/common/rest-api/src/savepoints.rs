//! Savepoints and requested checkpoints: operations that continue after the request was answered.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Body of `POST /jobs/:jobid/savepoints`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct SavepointTriggerRequest {
    /// The directory in which to create the savepoint's folder.
    #[serde(rename = "target-directory", skip_serializing_if = "Option::is_none")]
    pub target_directory: Option<String>,
    /// Whether to stop the job with the savepoint.
    #[serde(rename = "cancel-job", skip_serializing_if = "Option::is_none")]
    pub cancel_job: Option<bool>,
    /// `CANONICAL` or `NATIVE`. Both have the same effect: Millrace has a single format.
    #[serde(rename = "formatType", skip_serializing_if = "Option::is_none")]
    pub format_type: Option<String>,
    /// The id to query the result with; generated if absent. Two requests with the same id create one savepoint.
    #[serde(rename = "triggerId", skip_serializing_if = "Option::is_none")]
    pub trigger_id: Option<String>,
}

/// Body of `POST /jobs/:jobid/stop`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct StopRequest {
    /// The directory in which to create the savepoint's folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_directory: Option<String>,
    /// Whether to end the sources first, as if all input had been read, so that all windows fire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain: Option<bool>,
    /// `CANONICAL` or `NATIVE`. Both have the same effect: Millrace has a single format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format_type: Option<String>,
    /// The id to query the result with; generated if absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trigger_id: Option<String>,
}

/// Body of `POST /jobs/:jobid/checkpoints`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct CheckpointTriggerRequest {
    /// `CONFIGURED`, `FULL` or `INCREMENTAL`. All have the same effect: a checkpoint consists of a base and the changes
    /// after it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checkpoint_type: Option<String>,
    /// The id to query the result with; generated if absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trigger_id: Option<String>,
}

/// Body of `POST /savepoint-disposal`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct DisposalRequest {
    /// The savepoint's folder.
    pub savepoint_path: String,
}

/// The response to requests that start an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct TriggerResponse {
    /// The id to query the result with.
    pub request_id: String,
}

/// Status of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperationStatus<T> {
    /// Whether it has completed.
    pub status: OperationState,
    /// Its result, once it has completed.
    pub operation: Option<T>,
}

/// Whether an operation has completed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperationState {
    /// `IN_PROGRESS` or `COMPLETED`.
    pub id: String,
}

impl<T> OperationStatus<T> {
    /// Returns the status of an operation with this result.
    pub fn of(operation: Option<T>) -> Self {
        let id = if operation.is_some() { "COMPLETED" } else { "IN_PROGRESS" };
        Self { status: OperationState { id: id.to_owned() }, operation }
    }
}

/// Result of a savepoint: either a location or a failure.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SavepointOutcome {
    /// The savepoint's location.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub location: Option<String>,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failure_cause: Option<FailureCause>,
}

/// Result of a requested checkpoint: either an id or a failure.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CheckpointOutcome {
    /// The checkpoint's id.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub checkpoint_id: Option<u64>,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failure_cause: Option<FailureCause>,
}

/// Result of deleting a savepoint.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct DisposalOutcome {
    /// Why the savepoint was not deleted.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failure_cause: Option<FailureCause>,
}

/// Why an operation failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct FailureCause {
    /// The kind of failure, such as `MR-CHECKPOINT`.
    pub class: String,
    /// The cause and the remedy.
    pub stack_trace: String,
}
