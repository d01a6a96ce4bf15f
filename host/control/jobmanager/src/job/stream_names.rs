//! Finds the streams that a job uses.

use millrace_graph::{JobGraph, NativeConnector, NodeKind};
use millrace_types::StreamName;

pub(crate) fn is_stream(connector: &NativeConnector) -> bool {
    connector.connector == "stream"
}

/// Returns whether all sources and sinks of a job are streams.
pub(crate) fn is_between_streams(graph: &JobGraph) -> bool {
    graph.vertices.iter().flat_map(|vertex| &vertex.nodes).all(|(_, node)| match &node.kind {
        NodeKind::NativeSource(connector) | NodeKind::NativeSink(connector) => is_stream(connector),
        NodeKind::Operator(_) | NodeKind::NativeOperator(_) => true,
        NodeKind::Source(_) => false,
    })
}

/// Returns the name of the stream that a connector reads or writes.
pub(crate) fn stream_of(connector: &NativeConnector) -> Option<StreamName> {
    if !is_stream(connector) {
        return None;
    }
    let options: serde_json::Value = serde_json::from_str(&connector.options).ok()?;
    options["name"].as_str()?.parse().ok()
}
