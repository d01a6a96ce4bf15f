//! Checks a complete definition and turns it into the StreamGraph.

use std::collections::BTreeMap;

use super::Definition;
use crate::error::{Error, Result};
use crate::graph::{Edge, Node, Partitioning, StreamGraph};

/// Maximum number of nodes in a graph, far more than a practical job needs.
const NODES_MAX: usize = 10_000;

/// Creates the graph from its definition.
pub(crate) fn finish(definition: &Definition) -> Result<StreamGraph> {
    if !definition.errors.is_empty() {
        return Err(Error::msg(definition.errors.join("; ")));
    }
    if definition.nodes.len() > NODES_MAX {
        return Err(Error::msg(format_args!("the graph has more than {NODES_MAX} nodes")));
    }
    let nodes: Vec<Node> = definition
        .nodes
        .iter()
        .enumerate()
        .map(|(position, node)| Node {
            uid: node.uid_at(position),
            name: node.name.clone(),
            kind: node.kind.clone(),
            parallelism: node.parallelism,
            max_parallelism: node.max_parallelism,
            slot_sharing_group: node.slot_sharing_group.clone(),
            chaining: node.chaining,
            generates_watermarks: node.generates_watermarks,
            periodic_watermarks: node.periodic_watermarks,
            idle_timeout_ms: node.idle_timeout_ms,
            alignment: node.alignment.clone(),
        })
        .collect();
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    for node in &nodes {
        if let Some(other) = seen.insert(&node.uid, &node.name) {
            let uid = &node.uid;
            let name = &node.name;
            return Err(Error::msg(format_args!("the operators '{other}' and '{name}' have the same uid '{uid}'")));
        }
    }
    let edges = (0..definition.edges.len()).map(|edge| resolve(definition, edge)).collect::<Result<_>>()?;
    let name = definition.name.clone().unwrap_or_else(|| "Millrace Streaming Job".to_owned());
    Ok(StreamGraph { name, nodes, edges })
}

/// Determines the partitioning of an edge, by Flink's rule.
fn resolve(definition: &Definition, edge: usize) -> Result<Edge> {
    let known = &definition.edges[edge];
    let mut edge = known.edge;
    let source = definition.parallelism_of(edge.source);
    let target = definition.parallelism_of(edge.target);
    if known.is_default {
        edge.partitioning = if source == target { Partitioning::Forward } else { Partitioning::Rebalance };
    } else if edge.partitioning == Partitioning::Forward && source != target {
        let name = |node: u32| definition.nodes[node as usize].name.clone();
        return Err(Error::msg(format_args!(
            "forward() from '{}' to '{}' needs equal parallelisms, not {source} and {target}",
            name(edge.source),
            name(edge.target)
        )));
    }
    Ok(edge)
}
