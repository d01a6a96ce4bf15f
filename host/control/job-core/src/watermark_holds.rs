//! Decides which tasks have to allow for unread splits.
//!
//! A generator in a source's task has a watermark for each split. A generator further downstream sees the records of
//! all splits mixed, so its watermark is valid only when all of them are read.

use std::collections::{BTreeMap, BTreeSet};

use millrace_graph::{JobGraph, NodeKind};
use millrace_protocol::WatermarkHolds;
use millrace_types::NodeId;

/// What a job knows about the ends of its sources' splits.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Boundedness {
    /// Sources that end, and whose splits may cover any times.
    pub bounded: BTreeSet<NodeId>,
    /// Sources that keep finding new splits, each of which ends.
    pub watched: BTreeSet<NodeId>,
    /// Whether the job has no watermarks before the end of its input.
    pub is_batch: bool,
}

/// What an operator's output comes from.
#[derive(Debug, Default)]
struct Upstream {
    sources: BTreeSet<NodeId>,
    has_generator: bool,
    /// Whether a watermark may have to wait until many records are read.
    is_delayed: bool,
}

impl Boundedness {
    /// Returns the holds of each vertex. `splits_of` returns the number of a source's splits, read or not.
    pub fn holds(&self, graph: &JobGraph, splits_of: impl Fn(NodeId) -> u32) -> Vec<WatermarkHolds> {
        let mut holds = vec![WatermarkHolds::default(); graph.vertices.len()];
        let mut outputs: BTreeMap<NodeId, Upstream> = BTreeMap::new();
        let mut awaited: BTreeSet<NodeId> = BTreeSet::new();

        // Vertices and their nodes are in topological order.
        for (vertex, holds) in graph.vertices.iter().zip(&mut holds) {
            let reads_splits = vertex.nodes.iter().any(|(_, node)| node.kind.is_source());
            for (id, node) in &vertex.nodes {
                let chained = vertex.chained_edges.iter().filter(|edge| edge.target == *id).map(|edge| edge.source);
                let exchanged = graph.edges.iter().filter(|edge| edge.target == *id).map(|edge| edge.source);
                let mut upstream = Upstream::default();
                for input in chained.chain(exchanged).filter_map(|producer| outputs.get(&producer)) {
                    upstream.sources.extend(&input.sources);
                    upstream.has_generator |= input.has_generator;
                    upstream.is_delayed |= input.is_delayed;
                }
                holds.may_spill |= upstream.has_generator && upstream.is_delayed;

                if node.kind.is_source() {
                    let may_end = self.bounded.contains(id) || matches!(node.kind, NodeKind::Source(_));
                    upstream.is_delayed = self.watched.contains(id) || (may_end && splits_of(*id) > vertex.parallelism);
                    upstream.sources.insert(*id);
                }

                if node.generates_watermarks {
                    let is_detached = !reads_splits && !upstream.has_generator;
                    if self.is_batch || (is_detached && self.has_several_ending_splits(&upstream.sources, &splits_of)) {
                        holds.generators.push(*id);
                        awaited.extend(&upstream.sources);
                        upstream.is_delayed = true;
                    } else if reads_splits && upstream.is_delayed && !upstream.has_generator {
                        holds.looking_ahead.push(*id);
                    }
                    upstream.has_generator = true;
                }
                outputs.insert(*id, upstream);
            }
        }

        for (vertex, source, _) in graph.sources() {
            holds[vertex].announces_idleness = self.watched.contains(&source) && awaited.contains(&source);
        }
        holds
    }

    /// Returns whether these sources may have more than one split, and all their splits end.
    fn has_several_ending_splits(&self, sources: &BTreeSet<NodeId>, splits_of: impl Fn(NodeId) -> u32) -> bool {
        let all_end = sources.iter().all(|source| self.bounded.contains(source) || self.watched.contains(source));
        let splits: u64 = sources.iter().map(|source| u64::from(splits_of(*source))).sum();
        all_end && (splits > 1 || !sources.is_disjoint(&self.watched))
    }
}
