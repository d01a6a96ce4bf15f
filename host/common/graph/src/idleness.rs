//! Which subtasks become idle together.

use millrace_types::NodeId;

use crate::{JobGraph, Partitioning};

impl JobGraph {
    /// Returns whether all subtasks of a vertex are idle exactly if the same subtasks before them are. Their statuses then
    /// differ only while a change is on its way. The readers of a watched source also idle together, since the JobMaster
    /// tells them when.
    pub fn idles_together(&self, vertex: usize, is_watched: impl Fn(NodeId) -> bool) -> bool {
        let mut together = vec![false; vertex + 1];
        for (position, own) in self.vertices.iter().enumerate().take(vertex + 1) {
            if own.nodes.iter().any(|(id, _)| is_watched(*id)) {
                together[position] = true;
                continue;
            }

            let decides = own.nodes.iter().any(|(_, node)| node.kind.is_source() || node.idle_timeout_ms.is_some());
            together[position] = !decides
                && self.edges.iter().filter(|edge| edge.target_vertex == position).all(|edge| {
                    together[edge.source_vertex]
                        || !edge.partitioning.is_pointwise() && edge.partitioning != Partitioning::Global
                });
        }
        together[vertex]
    }
}
