//! The connectors of a graph, which a test replaces by lists of records.

use millrace_graph::{DEAD_LETTER_PORT, Format, JobGraph, NodeKind, StreamNode};
use millrace_types::NodeId;

use crate::in_memory::specs::all_edges;

#[derive(Clone)]
pub(super) struct Endpoint {
    pub id: NodeId,
    pub node: StreamNode,
    /// The node's name, or its uid if that name is not unique.
    pub name: String,
    pub format: Format,
}

/// Returns the sources that can be given records. The records of others have a type that only their code knows.
pub(super) fn sources(graph: &JobGraph) -> Vec<Endpoint> {
    let edges = all_edges(graph);
    endpoints(graph, |id, node| match node.kind {
        NodeKind::NativeSource(_) => edges.iter().find(|edge| edge.source == id).map(|edge| edge.format),
        _ => None,
    })
}

/// Returns the application's sinks, and its lookups, at which records end too.
pub(super) fn sinks(graph: &JobGraph) -> Vec<Endpoint> {
    let edges = all_edges(graph);
    endpoints(graph, |id, node| {
        let connector = node.kind.native_connector()?;
        if connector.committed_sink().is_some() || connector.stored_sink().is_some() {
            return None;
        }
        edges.iter().find(|edge| edge.target == id && edge.source_port != DEAD_LETTER_PORT).map(|edge| edge.format)
    })
}

fn endpoints(graph: &JobGraph, format_of: impl Fn(NodeId, &StreamNode) -> Option<Format>) -> Vec<Endpoint> {
    let mut found = Vec::new();
    for (id, node) in graph.vertices.iter().flat_map(|vertex| &vertex.nodes) {
        if let Some(format) = format_of(*id, node) {
            found.push(Endpoint { id: *id, node: node.clone(), name: node.name.clone(), format });
        }
    }

    let names: Vec<String> = found.iter().map(|endpoint| endpoint.name.clone()).collect();
    for endpoint in &mut found {
        if names.iter().filter(|name| **name == endpoint.name).count() > 1 {
            endpoint.name.clone_from(&endpoint.node.uid);
        }
    }
    found
}

/// For each endpoint of the running version, returns the position of the same one in the new version.
pub(super) fn counterparts(old: &[Endpoint], new: &[Endpoint]) -> Vec<Option<usize>> {
    if old.len() == 1 && new.len() == 1 {
        return vec![Some(0)];
    }

    // Uids come last, because generated ones change with the operators around them.
    let criteria: [fn(&Endpoint, &Endpoint) -> bool; 4] = [
        |old, new| old.node.kind == new.node.kind && old.name == new.name,
        |old, new| old.node.kind == new.node.kind,
        |old, new| old.name == new.name,
        |old, new| old.node.uid == new.node.uid,
    ];

    let mut found = vec![None; old.len()];
    for is_same in criteria {
        for (position, endpoint) in old.iter().enumerate() {
            if found[position].is_none() {
                found[position] = (0..new.len()).find(|at| is_same(endpoint, &new[*at]) && !found.contains(&Some(*at)));
            }
        }
    }
    found
}
