//! Finds the event-time timers that can never fire, because their operator gets no watermarks.
//!
//! A graph does not say on which clock a function sets its timers. So this applies only once a job or a test has set one.

use std::collections::{BTreeMap, BTreeSet};

use millrace_connector_registry::source;
use millrace_graph::{JobGraph, NodeKind};
use millrace_types::NodeId;

use crate::in_memory::specs::all_edges;

/// Returns the name of a source that may never end, and that reaches an operator without passing a watermark generator.
pub(crate) fn source_without_watermarks(graph: &JobGraph, operator: NodeId) -> Option<&str> {
    let nodes: BTreeMap<_, _> =
        graph.vertices.iter().flat_map(|vertex| &vertex.nodes).map(|(id, node)| (*id, node)).collect();
    let edges = all_edges(graph);

    let mut seen = BTreeSet::new();
    let mut pending = vec![operator];
    while let Some(target) = pending.pop() {
        for input in edges.iter().filter(|edge| edge.target == target).map(|edge| edge.source) {
            let node = nodes.get(&input)?;
            if node.generates_watermarks || !seen.insert(input) {
                continue;
            }

            if may_be_endless(&node.kind) {
                return Some(&node.name);
            }
            pending.push(input);
        }
    }
    None
}

/// Returns whether a node is a source that may never end. Only the guest knows that of its own sources.
pub(crate) fn may_be_endless(kind: &NodeKind) -> bool {
    match kind {
        NodeKind::NativeSource(connector) => source(connector).is_ok_and(|source| source.is_endless()),
        other => other.is_source(),
    }
}

/// Returns the warning about an operator and such a source.
pub(crate) fn starved_timers(operator: &str, source: &str) -> String {
    format!(
        "\"{operator}\" has timers in event time, which never fire in a job, because the source \"{source}\" has no \
         watermarks. Assign timestamps and watermarks after the source, or use processing time, as `set_timer_after` and \
         `setTimerAfter` do"
    )
}
