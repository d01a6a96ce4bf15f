//! Converts the plan of a job for the REST API.

use millrace_graph::{JobGraph, JobVertex, NativeConnector, NodeKind, StreamNode};
use millrace_rest_api::{Empty, JobPlan, OperatorKind, PlanChain, PlanInput, PlanNode, PlanOperator};
use millrace_types::{JobId, NodeId};

/// Returns the plan of a job. `name` is the job's name in this run.
pub fn plan_of(graph: &JobGraph, job: JobId, name: &str) -> JobPlan {
    let nodes = graph.sinks_first().into_iter().map(|position| node(graph, position)).collect();
    JobPlan { jid: job.to_string(), name: name.to_owned(), job_type: "STREAMING".to_owned(), nodes }
}

fn node(graph: &JobGraph, position: usize) -> PlanNode {
    let vertex = &graph.vertices[position];
    let inputs = graph.edges.iter().filter(|edge| edge.target_vertex == position).enumerate();
    let inputs = inputs.map(|(num, edge)| PlanInput {
        id: graph.vertices[edge.source_vertex].id.to_string(),
        num,
        exchange: "pipelined_bounded".to_owned(),
        ship_strategy: edge.partitioning.as_flink().to_owned(),
    });
    PlanNode {
        id: vertex.id.to_string(),
        operator: String::new(),
        parallelism: vertex.parallelism,
        operator_strategy: String::new(),
        description: vertex.description.clone(),
        optimizer_properties: Empty {},
        inputs: inputs.collect(),
        millrace: PlanChain {
            operators: vertex.nodes.iter().map(|(id, node)| operator(vertex, *id, node)).collect(),
            max_parallelism: vertex.max_parallelism,
            slot_sharing_group: vertex.slot_sharing_group.clone(),
        },
    }
}

fn operator(vertex: &JobVertex, id: NodeId, node: &StreamNode) -> PlanOperator {
    let mut segments = vertex.segments.iter().enumerate();
    let found = segments.find(|(_, segment)| segment.nodes.contains(&id));
    let (segment, component) = found.map_or((0, None), |(number, segment)| (number, segment.component.clone()));
    let kind = if component.is_some() { OperatorKind::Wasm } else { OperatorKind::Native };
    PlanOperator {
        uid: node.uid.clone(),
        name: node.name.clone(),
        kind,
        component,
        segment,
        origin: origin(node),
        destination: destination(node),
    }
}

fn origin(node: &StreamNode) -> Option<String> {
    let NodeKind::NativeSource(source) = &node.kind else { return None };
    stored_name(source)
}

fn destination(node: &StreamNode) -> Option<String> {
    let NodeKind::NativeSink(sink) = &node.kind else { return None };
    stored_name(sink)
}

/// Names the stream or table of a connector whose records the cluster stores.
fn stored_name(native: &NativeConnector) -> Option<String> {
    if !matches!(native.connector.as_str(), "stream" | "table") {
        return None;
    }

    let options: serde_json::Value = serde_json::from_str(&native.options).ok()?;
    Some(format!("{}:{}", native.connector, options["name"].as_str()?))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use millrace_graph::{
        Format, GraphContext, GraphLimits, GuestCode, NativeConnector, NodeKind, Partitioning, StreamEdge, StreamGraph,
    };
    use serde_json::json;

    use super::*;

    /// A word count: sentences are split, and words are counted and printed.
    fn word_count() -> JobGraph {
        let code = || GuestCode { component: None, function: String::new(), config: String::new() };
        let print = NativeConnector { connector: "print".to_owned(), options: "{}".to_owned() };
        let nodes = [
            ("sentences", NodeKind::Source(code())),
            ("split", NodeKind::Operator(code())),
            ("count", NodeKind::Operator(code())),
            ("out", NodeKind::NativeSink(print)),
        ];
        let nodes = nodes
            .map(|(name, kind)| StreamNode { name: name.to_owned(), ..StreamNode::new(format!("{name}-uid"), kind) });
        let edges = [Partitioning::Forward, Partitioning::Hash, Partitioning::Forward].into_iter().zip(0..);
        let edges = edges.map(|(partitioning, source)| StreamEdge {
            source: NodeId(source),
            source_port: 0,
            target: NodeId(source + 1),
            target_port: 0,
            partitioning,
            format: Format::Raw,
        });
        let graph = StreamGraph { name: "test".to_owned(), nodes: nodes.into(), edges: edges.collect() };
        let context = GraphContext {
            limits: GraphLimits::default(),
            components: &BTreeSet::from(["main".to_owned()]),
            entry_component: Some("main"),
            default_parallelism: 2,
        };
        JobGraph::build(&graph, &context).unwrap()
    }

    #[test]
    fn the_plan_has_flinks_shape() {
        let job = word_count();
        let source = job.vertices[0].id.to_string();
        let count = job.vertices[1].id.to_string();
        let wasm = |name: &str| json!({ "uid": format!("{name}-uid"), "name": name, "kind": "wasm", "component": "main", "segment": 0 });
        let native = json!({ "uid": "out-uid", "name": "out", "kind": "native", "segment": 1 });
        let chain = |operators: [serde_json::Value; 2]| json!({ "operators": operators, "max_parallelism": 128, "slot_sharing_group": "default" });
        assert_eq!(
            serde_json::to_value(plan_of(&job, JobId::from_bytes([0xab; 16]), "WordCount")).unwrap(),
            json!({
                "jid": "abababababababababababababababab",
                "name": "WordCount",
                "type": "STREAMING",
                "nodes": [
                    {
                        "id": count, "operator": "", "parallelism": 2, "operator_strategy": "",
                        "description": "count<br/>+- Sink: out<br/>", "optimizer_properties": {},
                        "inputs": [
                            { "id": source, "num": 0, "exchange": "pipelined_bounded", "ship_strategy": "HASH" }
                        ],
                        "millrace": chain([wasm("count"), native]),
                    },
                    {
                        "id": source, "operator": "", "parallelism": 2, "operator_strategy": "",
                        "description": "Source: sentences<br/>+- split<br/>", "optimizer_properties": {},
                        "millrace": chain([wasm("sentences"), wasm("split")]),
                    },
                ],
            })
        );
    }
}
