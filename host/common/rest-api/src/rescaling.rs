//! Parallelism of a running job and its history, for jobs of the adaptive scheduler.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Resource, Spread};

/// `GET` and `PUT /jobs/:jobid/resource-requirements`: requirements by vertex.
pub type ResourceRequirements = BTreeMap<String, VertexRequirements>;

/// The requirements of a vertex.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VertexRequirements {
    /// Its number of subtasks.
    pub parallelism: ParallelismRange,
}

/// Bounds for the number of subtasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ParallelismRange {
    /// The minimum parallelism. The job waits if there are too few slots for it.
    pub lower_bound: i64,
    /// The parallelism that the job uses if there are enough slots.
    pub upper_bound: i64,
}

/// `GET /jobs/:jobid/rescales/config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RescaleConfig {
    /// Maximum number of rescales kept in the history.
    pub rescale_history_max: u32,
    /// Always `null`: the job uses the requested parallelism, not all available slots.
    pub scheduler_execution_mode: Option<String>,
    /// How long a job waits for the minimum number of slots, in milliseconds; -1: without a limit.
    pub submission_resource_wait_timeout_in_millis: i64,
    /// How long a job that has its minimum number of slots waits for more, in milliseconds.
    pub submission_resource_stabilization_timeout_in_millis: u64,
    /// Always `null`: slots that a job no longer needs are released at once.
    pub slot_idle_timeout_in_millis: Option<u64>,
    /// How long a job runs before it may use additional slots, in milliseconds.
    pub executing_cooldown_timeout_in_millis: u64,
    /// How long a job waits for more slots after the cooldown, in milliseconds.
    pub executing_resource_stabilization_timeout_in_millis: u64,
    /// How long a job waits for a checkpoint before it rescales, in milliseconds.
    pub maximum_delay_for_triggering_rescale_in_millis: u64,
    /// Present for Flink compatibility; always `null`.
    pub rescale_on_failed_checkpoint_count: Option<u32>,
}

/// Number of rescales by outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RescaleCounts {
    /// Rescales that changed nothing.
    pub ignored: u64,
    /// Rescales in progress.
    pub in_progress: u64,
    /// Successful rescales.
    pub completed: u64,
    /// Failed rescales.
    pub failed: u64,
}

/// `GET /jobs/:jobid/rescales/overview`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RescalesOverview {
    /// Number of rescales by outcome.
    pub rescales_counts: RescaleCounts,
    /// The newest rescale of each outcome.
    pub latest: LatestRescales,
}

/// The newest rescale of each outcome.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
pub struct LatestRescales {
    /// The newest successful rescale.
    pub completed: Option<RescaleDetails>,
    /// The newest failed rescale.
    pub failed: Option<RescaleDetails>,
    /// The newest rescale that changed nothing.
    pub ignored: Option<RescaleDetails>,
}

/// `GET /jobs/:jobid/rescales/summary`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RescalesSummary {
    /// Number of rescales by outcome.
    pub rescales_counts: RescaleCounts,
    /// Duration of all ended rescales.
    pub rescales_duration_stats_in_millis: Spread,
    /// Duration of successful rescales.
    pub completed_rescales_duration_stats_in_millis: Spread,
    /// Duration of rescales that changed nothing.
    pub ignored_rescales_duration_stats_in_millis: Spread,
    /// Duration of failed rescales.
    pub failed_rescales_duration_stats_in_millis: Spread,
}

/// `GET /jobs/:jobid/rescales/details/:rescaleuuid`. In lists, vertices, slots and states are empty.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RescaleDetails {
    /// Its id.
    pub rescale_uuid: String,
    /// Id of the requirements that caused it.
    pub resource_requirements_uuid: String,
    /// Its number among the rescales for these requirements.
    pub rescale_attempt_id: u64,
    /// Its vertices.
    pub vertices: BTreeMap<String, RescaledVertex>,
    /// Its slot sharing groups.
    pub slots: BTreeMap<String, RescaledSlots>,
    /// The scheduler's states during the rescale.
    pub scheduler_states: Vec<SchedulerStateSpan>,
    /// When it began, in milliseconds since 1970.
    pub start_timestamp_in_millis: i64,
    /// When it ended, in milliseconds since 1970.
    pub end_timestamp_in_millis: Option<i64>,
    /// `COMPLETED`, `FAILED` or `IGNORED`; `null` while it is in progress.
    pub terminal_state: Option<String>,
    /// Why it started.
    pub trigger_cause: String,
    /// Why it ended.
    pub terminated_reason: Option<String>,
    /// Why the autoscaler has asked for this parallelism. Millrace extension.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub reason: Option<String>,
}

/// `GET /jobs/:jobid/autoscaler`. Millrace extension.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AutoscalerInfo {
    /// Whether the job has an autoscaler.
    pub enabled: bool,
    /// What the autoscaler does now, in words.
    pub status: String,
    /// Why its last decision could not be carried out, if it could not.
    pub refusal: Option<String>,
    /// Its judgement of each vertex; empty until it has measured for a whole window.
    pub vertices: Vec<AutoscaledVertex>,
}

/// The autoscaler's judgement of a vertex.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AutoscaledVertex {
    /// The vertex's id.
    pub id: String,
    /// Name of its operator chain.
    pub name: String,
    /// The number of subtasks that run.
    pub parallelism: u32,
    /// The number of subtasks that the job should ask for.
    pub recommended_parallelism: u32,
    /// The share of its time that the busiest subtask needs to keep up with the input. Above 1, it does not.
    pub utilization: f64,
    /// The records that its source has yet to read, if it knows.
    pub pending_records: Option<u64>,
    /// Why the autoscaler recommends this parallelism.
    pub reason: String,
}

/// A vertex in a rescale.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RescaledVertex {
    /// The vertex's id.
    pub job_vertex_id: String,
    /// Name of its operator chain.
    pub job_vertex_name: String,
    /// Id of its slot sharing group.
    pub slot_sharing_group_id: String,
    /// Name of its slot sharing group.
    pub slot_sharing_group_name: String,
    /// The requested number of subtasks.
    pub desired_parallelism: u32,
    /// The minimum number of subtasks.
    pub sufficient_parallelism: u32,
    /// The number of subtasks before the rescale.
    pub pre_rescale_parallelism: Option<u32>,
    /// The number of subtasks after the rescale.
    pub post_rescale_parallelism: Option<u32>,
}

/// A slot sharing group in a rescale.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RescaledSlots {
    /// The group's id.
    pub slot_sharing_group_id: String,
    /// Its name.
    pub slot_sharing_group_name: String,
    /// Resources requested for a slot; none are specified.
    pub request_resource_profile: Resource,
    /// The requested number of slots.
    pub desired_slots: u32,
    /// The minimum number of slots.
    pub minimal_required_slots: u32,
    /// The number of slots before the rescale.
    pub pre_rescale_slots: Option<u32>,
    /// The number of slots after the rescale.
    pub post_rescale_slots: Option<u32>,
    /// Resources of the acquired slots; none are specified.
    pub acquired_resource_profile: Resource,
}

/// A period that the scheduler spent in one state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SchedulerStateSpan {
    /// `Executing`, `Restarting` or `WaitingForResources`.
    pub state: String,
    /// When it entered the state, in milliseconds since 1970.
    pub enter_timestamp_in_millis: i64,
    /// When it left the state, in milliseconds since 1970.
    pub leave_timestamp_in_millis: Option<i64>,
    /// Time spent in the state, in milliseconds.
    pub duration_in_millis: Option<i64>,
    /// Present for Flink compatibility; always `null`.
    pub stringified_exception: Option<String>,
}
