//! Replaces the code of a graph and keeps its shape, for the upgrade of a running job.
//!
//! Invariant: everything that the host has set up for a task (channels, partitioners, native connectors, watermarks,
//! key groups) stays the same.

use crate::job_graph::{JobEdge, JobGraph, JobVertex, Segment};
use crate::stream_graph::{NodeKind, StreamNode};

impl JobGraph {
    /// Returns this graph with the code and the names of `other`.
    ///
    /// In `lenient` mode, the parallelism and derived key groups of vertices may differ, since the job may not run at
    /// the requested parallelism. The result keeps the values of this graph.
    ///
    /// # Errors
    /// The graphs differ in more than code and names. The error describes the first difference for users.
    pub fn with_code_of(&self, other: &Self, lenient: bool) -> Result<Self, String> {
        if self.vertices.len() != other.vertices.len() {
            let before = self.vertices.len();
            let after = other.vertices.len();
            return Err(format!("the graph has {after} vertices instead of {before}"));
        }
        let mut vertices = Vec::with_capacity(self.vertices.len());
        for (old, new) in self.vertices.iter().zip(&other.vertices) {
            vertices.push(vertex_with_code(old, new, lenient)?);
        }
        if self.edges != other.edges {
            let differs = |(one, other): &(&JobEdge, &JobEdge)| one != other;
            let found = self.edges.iter().zip(&other.edges).find(differs).map(|(edge, _)| edge);
            let target = found.map_or("", |edge| vertices[edge.target_vertex].name.as_str());
            return Err(format!("the streams between the vertices have changed: check the inputs of \"{target}\""));
        }
        Ok(Self { name: other.name.clone(), vertices, edges: self.edges.clone() })
    }
}

fn vertex_with_code(old: &JobVertex, new: &JobVertex, lenient: bool) -> Result<JobVertex, String> {
    let name = &old.name;
    let differs = |what: &str| Err(format!("{what} of \"{name}\" differ"));
    if old.id != new.id || old.nodes.len() != new.nodes.len() {
        return Err(format!("the chain \"{name}\" has different operators or uids"));
    }
    let key_groups = lenient || old.max_parallelism == new.max_parallelism;
    if !(lenient || old.parallelism == new.parallelism) || !key_groups {
        return differs("the parallelism or the key groups");
    }
    if old.slot_sharing_group != new.slot_sharing_group {
        return differs("the slot sharing groups");
    }
    if old.chained_edges != new.chained_edges {
        return differs("the streams within the chain");
    }
    let cuts = |segments: &[Segment]| -> Vec<_> {
        segments.iter().map(|segment| (segment.component.is_some(), segment.nodes.clone())).collect()
    };
    if cuts(&old.segments) != cuts(&new.segments) {
        return differs("the components that run the operators");
    }
    for ((old_id, old_node), (new_id, new_node)) in old.nodes.iter().zip(&new.nodes) {
        if old_id != new_id {
            return Err(format!("operator \"{}\" has moved within the graph", old_node.uid));
        }
        check_node(old_node, new_node)?;
    }
    Ok(JobVertex { parallelism: old.parallelism, max_parallelism: old.max_parallelism, ..new.clone() })
}

/// Checks that two nodes differ only in their names and their guests' code.
fn check_node(old: &StreamNode, new: &StreamNode) -> Result<(), String> {
    let uid = &old.uid;
    let same_kind = match (&old.kind, &new.kind) {
        (NodeKind::Source(_), NodeKind::Source(_)) | (NodeKind::Operator(_), NodeKind::Operator(_)) => true,
        (NodeKind::NativeSource(old), NodeKind::NativeSource(new))
        | (NodeKind::NativeSink(old), NodeKind::NativeSink(new)) => {
            if old.is_in_bundle() {
                return Err(format!("the connector of \"{uid}\" is part of the bundle, and has connections open"));
            }
            if old != new {
                return Err(format!("the connector of \"{uid}\" or its options have changed"));
            }
            true
        }
        _ => false,
    };
    if !same_kind || old.uid != new.uid {
        return Err(format!("operator \"{uid}\" is another kind of operator, or has another uid"));
    }
    let name = new.name.clone();
    let kind = new.kind.clone();
    if (StreamNode { name, kind, ..old.clone() }) != *new {
        return Err(format!("operator \"{uid}\" has a different parallelism, chaining or watermarks"));
    }
    Ok(())
}
