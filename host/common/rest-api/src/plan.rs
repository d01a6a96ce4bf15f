//! The plan of a job in Flink's format, from which the dashboard draws the graph.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Empty;

/// `POST /jars/:jarid/plan` and `GET /jobs/:jobid/plan`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlanResponse {
    /// The plan.
    pub plan: JobPlan,
}

/// The vertices of a job and how they are connected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobPlan {
    /// The job's id.
    pub jid: String,
    /// The job's name.
    pub name: String,
    /// Always `STREAMING`.
    #[serde(rename = "type")]
    pub job_type: String,
    /// The vertices, sinks first.
    pub nodes: Vec<PlanNode>,
}

/// A vertex of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlanNode {
    /// The vertex's id.
    pub id: String,
    /// Present for Flink compatibility; always empty.
    pub operator: String,
    /// The number of subtasks.
    pub parallelism: u32,
    /// Present for Flink compatibility; always empty.
    pub operator_strategy: String,
    /// The operators as HTML, one per line.
    pub description: String,
    /// Present for Flink compatibility; always `{}`.
    pub optimizer_properties: Empty,
    /// Its inputs; absent for sources.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inputs: Vec<PlanInput>,
    /// Details that Flink's plan does not have.
    #[serde(default)]
    pub millrace: PlanChain,
}

/// The operators of a vertex.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct PlanChain {
    /// The operators, in topological order.
    pub operators: Vec<PlanOperator>,
    /// The number of key groups, which limits the parallelism.
    pub max_parallelism: u32,
    /// The slot sharing group. Subtasks of vertices in the same group may share a slot.
    pub slot_sharing_group: String,
}

/// An operator of a vertex.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlanOperator {
    /// Its unique id, which identifies its state in checkpoints.
    pub uid: String,
    /// Its display name.
    pub name: String,
    /// Where it runs.
    pub kind: OperatorKind,
    /// The component that runs it, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component: Option<String>,
    /// Its segment, from 0. Operators of a segment run in the same instance.
    pub segment: usize,
    /// For a source that reads one of the cluster's streams: `stream:NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// For a sink whose output the cluster stores: `stream:NAME` or `table:NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destination: Option<String>,
}

/// Where an operator runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum OperatorKind {
    /// In the host.
    Native,
    /// In a component.
    Wasm,
}

/// An input of a vertex.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PlanInput {
    /// The vertex that sends the records.
    pub id: String,
    /// The index of this input among the vertex's inputs, from 0.
    pub num: usize,
    /// Always `pipelined_bounded`.
    pub exchange: String,
    /// The partitioning of records, as Flink names it.
    pub ship_strategy: String,
}
