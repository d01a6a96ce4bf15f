//! Metrics aggregated over tasks or processes, backpressure, accumulators and flame graphs.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A metric aggregated over tasks, jobs or TaskManagers, with the requested statistics.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AggregatedMetric {
    /// Its name.
    pub id: String,
    /// The smallest value.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub min: Option<f64>,
    /// The largest value.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub max: Option<f64>,
    /// The average.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub avg: Option<f64>,
    /// The sum.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub sum: Option<f64>,
    /// Mean absolute deviation as a percentage of the mean, capped at 100.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub skew: Option<f64>,
}

/// `GET /jobs/:jobid/vertices/:vertexid/backpressure`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct VertexBackpressure {
    /// `ok`, or `deprecated` while no task runs.
    pub status: String,
    /// The highest level of all subtasks: `ok`, `low` or `high`.
    #[serde(rename = "backpressureLevel", skip_serializing_if = "Option::is_none", default)]
    pub level: Option<String>,
    /// When it was measured, in milliseconds since 1970.
    #[serde(rename = "end-timestamp", skip_serializing_if = "Option::is_none", default)]
    pub end_timestamp: Option<i64>,
    /// The subtasks.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub subtasks: Option<Vec<SubtaskBackpressure>>,
    /// The same level under its former name.
    #[serde(rename = "backpressure-level", skip_serializing_if = "Option::is_none", default)]
    pub level_again: Option<String>,
}

/// How a subtask spends its time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SubtaskBackpressure {
    /// The subtask, from 0.
    pub subtask: u32,
    /// `ok`, `low` or `high`.
    #[serde(rename = "backpressureLevel")]
    pub level: String,
    /// Share of time spent waiting for output buffers.
    pub ratio: f64,
    /// Share of time spent waiting for input.
    #[serde(rename = "idleRatio")]
    pub idle_ratio: f64,
    /// Share of time spent working.
    #[serde(rename = "busyRatio")]
    pub busy_ratio: f64,
    /// The same level under its former name.
    #[serde(rename = "backpressure-level")]
    pub level_again: String,
}

/// An accumulator, combined over the requested subtasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UserAccumulator {
    /// Its name.
    pub name: String,
    /// Its type, as Flink names it.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its current value.
    pub value: String,
}

/// `GET /jobs/:jobid/accumulators`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct JobAccumulators {
    /// Always empty, as in Flink.
    pub job_accumulators: Vec<serde_json::Value>,
    /// Accumulators over all operators.
    pub user_task_accumulators: Vec<UserAccumulator>,
    /// The values as Java objects in Base64, by name, if requested.
    pub serialized_user_task_accumulators: BTreeMap<String, String>,
    /// What the accumulators say about rows that the job has dropped, skipped or misread. Flink lacks this field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub data_warnings: Vec<DataWarning>,
    /// The tables of a mirror, by name. Flink lacks this field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mirrored_tables: Vec<MirroredTable>,
}

/// A table that a mirror replicates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MirroredTable {
    /// `SCHEMA.TABLE` in the source database.
    pub name: String,
    /// Its state.
    pub state: MirroredState,
    /// Why it is paused and what to do, or what its snapshot is waiting for. May be empty.
    pub detail: String,
}

/// The state of a mirrored table. It is `snapshotting` until readers can see the snapshot's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MirroredState {
    Snapshotting,
    Streaming,
    Paused,
}

/// One reason why a job's result may lack data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DataWarning {
    /// The accumulator's name, such as `numLateRecordsDropped`.
    pub counter: String,
    /// Its value, over all operators and across restarts.
    pub count: u64,
    /// What has happened, and why.
    pub reason: String,
    /// What to change.
    pub remedy: String,
}

impl std::fmt::Display for DataWarning {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}. {}", self.reason, self.remedy)
    }
}

/// `GET /jobs/:jobid/vertices/:vertexid/accumulators`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct VertexAccumulators {
    /// The vertex's id.
    pub id: String,
    /// Accumulators over all its subtasks.
    pub user_accumulators: Vec<UserAccumulator>,
}

/// `GET /jobs/:jobid/vertices/:vertexid/subtasks/accumulators`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubtasksAccumulators {
    /// The vertex's id.
    pub id: String,
    /// Its number of subtasks.
    pub parallelism: u32,
    /// The subtasks.
    pub subtasks: Vec<SubtaskAccumulators>,
}

/// The accumulators of a subtask.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SubtaskAccumulators {
    /// The subtask, from 0.
    pub subtask: u32,
    /// Its attempt, from 0.
    pub attempt: u32,
    /// The TaskManager that it runs or ran on, or `(unassigned)`.
    pub endpoint: String,
    /// Its accumulators.
    pub user_accumulators: Vec<UserAccumulator>,
}

/// `GET /jobs/:jobid/vertices/:vertexid/subtasks/:subtaskindex/attempts/:attempt/accumulators`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct AttemptAccumulators {
    /// The subtask, from 0.
    pub subtask: u32,
    /// The attempt, from 0.
    pub attempt: u32,
    /// The attempt's id.
    pub id: String,
    /// Its accumulators.
    pub user_accumulators: Vec<UserAccumulator>,
}

/// `GET /jobs/:jobid/vertices/:vertexid/flamegraph`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FlameGraph {
    /// When the last sample was taken, in milliseconds since 1970. -1: no task is running; -2: flame graphs are
    /// disabled; -3: samples are being taken.
    #[serde(rename = "endTimestamp")]
    pub end_timestamp: i64,
    /// The root of the graph.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub data: Option<FlameNode>,
}

/// A frame of a flame graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FlameNode {
    /// An operator, a function, or the reason why a task waited.
    pub name: String,
    /// Number of samples that contain it.
    pub value: u64,
    /// The frames that it called, the most frequent first.
    pub children: Vec<FlameNode>,
}
