//! One vertex of a job.

use std::collections::BTreeMap;

use millrace_types::ExecutionState;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::IoFigures;

/// `GET /jobs/:jobid/vertices/:vertexid`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VertexDetails {
    /// The vertex's id.
    pub id: String,
    /// Name of its operator chain.
    pub name: String,
    /// Its number of subtasks.
    pub parallelism: u32,
    /// Its number of key groups, which limits the parallelism.
    pub max_parallelism: u32,
    /// The server's current time, in milliseconds since 1970.
    pub now: i64,
    /// The subtasks.
    pub subtasks: Vec<SubtaskDetails>,
    /// Statistics over the subtasks.
    pub aggregated: VertexFigures,
}

/// Statistics over the subtasks of a vertex.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct VertexFigures {
    /// Statistics by metric.
    pub metrics: BTreeMap<String, Aggregate>,
    /// Time spent in each state.
    pub status_duration: BTreeMap<String, Aggregate>,
}

/// Statistics of a metric over several subtasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Aggregate {
    pub p25: i64,
    pub min: i64,
    pub avg: i64,
    pub median: i64,
    pub max: i64,
    pub sum: i64,
    pub p95: i64,
    pub p75: i64,
}

/// A subtask; also `GET /jobs/:jobid/vertices/:vertexid/subtasks/:index`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct SubtaskDetails {
    /// The subtask, from 0.
    pub subtask: u32,
    /// Its state.
    pub status: ExecutionState,
    /// Its attempt, from 0.
    pub attempt: u32,
    /// The TaskManager that it runs on, or `(unassigned)`.
    pub endpoint: String,
    /// When it was deployed, in milliseconds since 1970; -1 if it was not.
    pub start_time: i64,
    /// When it ended, in milliseconds since 1970; -1 if it has not.
    pub end_time: i64,
    /// Time from start to end, or until now, in milliseconds; -1 if it has not started.
    pub duration: i64,
    /// Its input and output.
    pub metrics: IoFigures,
    /// The same as `endpoint`.
    pub taskmanager_id: String,
    /// Time spent in each state that it has been in, in milliseconds.
    pub status_duration: BTreeMap<ExecutionState, i64>,
    /// The same as `start-time`, as in Flink.
    #[serde(rename = "start_time")]
    pub start_time_again: i64,
}

/// `GET /jobs/:jobid/vertices/:vertexid/subtasks/:index/attempts`. Millrace extension.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SubtaskAttempts {
    /// The attempts that are still remembered, newest first.
    pub attempts: Vec<SubtaskDetails>,
}

/// `GET /jobs/:jobid/vertices/:vertexid/subtasktimes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VertexSubtaskTimes {
    /// The vertex's id.
    pub id: String,
    /// Name of its operator chain.
    pub name: String,
    /// The server's current time, in milliseconds since 1970.
    pub now: i64,
    /// The subtasks.
    pub subtasks: Vec<SubtaskTimes>,
}

/// When a subtask entered its states.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubtaskTimes {
    /// The subtask, from 0.
    pub subtask: u32,
    /// The TaskManager that it runs on, or `(unassigned)`.
    pub endpoint: String,
    /// Time from its first state to its end, or until now, in milliseconds.
    pub duration: i64,
    /// When it entered each state, in milliseconds since 1970; 0 if it has not.
    pub timestamps: BTreeMap<ExecutionState, i64>,
}

/// `GET /jobs/:jobid/vertices/:vertexid/taskmanagers`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct VertexTaskManagers {
    /// The vertex's id.
    pub id: String,
    /// Name of its operator chain.
    pub name: String,
    /// The server's current time, in milliseconds since 1970.
    pub now: i64,
    /// Its subtasks by TaskManager.
    pub taskmanagers: Vec<VertexTaskManager>,
}

/// The subtasks of a vertex on one TaskManager.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct VertexTaskManager {
    /// The TaskManager's id, or `(unassigned)`.
    pub endpoint: String,
    /// The combined state of the subtasks.
    pub status: ExecutionState,
    /// When the first subtask was deployed, in milliseconds since 1970; -1 if none was.
    pub start_time: i64,
    /// When the last subtask ended, in milliseconds since 1970; -1 if some have not.
    pub end_time: i64,
    /// Time from start to end, or until now, in milliseconds.
    pub duration: i64,
    /// Input and output of the subtasks.
    pub metrics: IoFigures,
    /// Number of subtasks by state.
    pub status_counts: BTreeMap<ExecutionState, u32>,
    /// The same as `endpoint`.
    pub taskmanager_id: String,
    /// Statistics over the subtasks.
    pub aggregated: VertexFigures,
}
