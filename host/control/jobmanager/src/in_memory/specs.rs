//! Derives from a job's graph what is needed to open its operators and to connect them.

use millrace_graph::{JobEdge, JobGraph, JobVertex, Segment, StreamEdge};
use millrace_job_core::JobCode;
use millrace_protocol::ComponentRef;
use millrace_sandbox::{OpenSpec, OperatorSpec};
use millrace_types::{BATCH_BYTES, Grants, MIN_EVENT_TIME, RECORD_BYTES_MAX, STATE_CACHE_BYTES, SandboxLimits};

/// Returns the edges within vertices and between them.
pub(crate) fn all_edges(graph: &JobGraph) -> Vec<StreamEdge> {
    let mut edges: Vec<_> = graph.vertices.iter().flat_map(|vertex| vertex.chained_edges.clone()).collect();
    for &JobEdge { source, source_port, target, target_port, partitioning, format, .. } in &graph.edges {
        edges.push(StreamEdge { source, source_port, target, target_port, partitioning, format });
    }
    edges
}

pub(crate) fn operators_of(vertex: &JobVertex, segment: &Segment) -> Vec<OperatorSpec> {
    let nodes = vertex.nodes.iter().filter(|(id, _)| segment.nodes.contains(id));
    let specs = nodes.filter_map(|(id, node)| {
        let code = node.kind.guest_code()?.clone();
        Some(OperatorSpec {
            node: *id,
            uid: node.uid.clone(),
            name: node.name.clone(),
            code,
            watermark: MIN_EVENT_TIME,
        })
    });
    specs.collect()
}

/// Returns the settings of an operator's only subtask, for a run without arguments.
pub(crate) fn single_subtask(operators: Vec<OperatorSpec>, max_parallelism: u32, limits: SandboxLimits) -> OpenSpec {
    OpenSpec {
        args: Vec::new(),
        default_parallelism: 1,
        graph_digest: None,
        operators,
        subtask: 0,
        parallelism: 1,
        max_parallelism,
        batch_bytes: BATCH_BYTES,
        record_bytes_max: RECORD_BYTES_MAX,
        state_cache_bytes: STATE_CACHE_BYTES,
        limits,
    }
}

/// Returns the settings for running a job's code without access to the network or to the host's variables.
pub(crate) fn without_grants(
    code: &JobCode,
    component: &ComponentRef,
    operators: Vec<OperatorSpec>,
    max_parallelism: u32,
) -> OpenSpec {
    let limits = SandboxLimits { grants: Grants::default(), ..component.limits.clone() };
    OpenSpec {
        args: code.args.clone(),
        default_parallelism: code.default_parallelism,
        graph_digest: component.has_builder.then_some(code.graph_digest),
        ..single_subtask(operators, max_parallelism, limits)
    }
}
