//! Changes the parallelism of a graph, at the user's request or to fit the available slots.
//!
//! Invariants:
//! - Vertices, exchanges, segments and max parallelisms do not change. No vertex exceeds its max parallelism.
//! - A vertex gains subtasks only in [`JobGraph::resized`], or if it takes its parallelism from another graph.
//! - The ends of a forward exchange have the same number of subtasks.
//! - More slots never give a vertex fewer subtasks.

use std::collections::BTreeMap;

use crate::job_graph::JobGraph;
use crate::stream_graph::Partitioning;

impl JobGraph {
    /// Returns this graph scaled down to the given parallelism per vertex. The result is between 1 and the vertex's
    /// current parallelism. Both ends of a forward exchange get the lower of their two values.
    #[must_use]
    pub fn at_parallelism(&self, parallelism: impl Fn(usize) -> u32) -> Self {
        self.resized(|position| {
            let most = self.vertices.get(position).map_or(1, |vertex| vertex.parallelism);
            parallelism(position).min(most)
        })
    }

    /// Returns this graph with the given parallelism per vertex, clamped between 1 and the vertex's max parallelism.
    /// Both ends of a forward exchange get the lower of their two values.
    #[must_use]
    pub fn resized(&self, parallelism: impl Fn(usize) -> u32) -> Self {
        let mut graph = self.clone();
        for (position, vertex) in graph.vertices.iter_mut().enumerate() {
            vertex.parallelism = parallelism(position).clamp(1, vertex.max_parallelism.max(1));
        }
        // Propagates the lowest parallelism along forward exchanges until nothing changes.
        let forward = |edge: &&crate::JobEdge| edge.partitioning == Partitioning::Forward;
        let ends: Vec<_> =
            self.edges.iter().filter(forward).map(|edge| (edge.source_vertex, edge.target_vertex)).collect();
        let mut changed = true;
        while changed {
            changed = false;
            for (source, target) in &ends {
                let from = graph.vertices[*source].parallelism;
                let to = graph.vertices[*target].parallelism;
                changed |= from != to;
                graph.vertices[*source].parallelism = from.min(to);
                graph.vertices[*target].parallelism = from.min(to);
            }
        }
        graph
    }

    /// Returns how many slots the vertices selected by `counts` need. Each slot sharing group needs as many as its
    /// highest parallelism.
    pub fn slots_of(&self, counts: impl Fn(usize) -> bool) -> u32 {
        self.group_widths(counts).values().sum()
    }

    /// Returns this graph scaled down to `slots` slots. Vertices that `counts` does not select use no slot, and take
    /// their parallelism from `others`. `None`: some slot sharing group would have no slot.
    pub fn within_slots(&self, slots: u32, counts: impl Fn(usize) -> bool, others: &Self) -> Option<Self> {
        let widths = self.group_widths(&counts);
        if (widths.len() as u64) > u64::from(slots) {
            return None;
        }
        // Serves the groups with the lowest parallelism first, so that their spare slots go to the other groups.
        let mut groups: Vec<(u32, &str)> = widths.iter().map(|(group, width)| (*width, *group)).collect();
        groups.sort_unstable();
        let mut left = slots;
        let mut share = BTreeMap::new();
        for (at, (width, group)) in groups.iter().enumerate() {
            let part = (left / (groups.len() - at) as u32).min(*width);
            left -= part;
            share.insert(*group, part);
        }
        // `others` may have more subtasks than this graph, if the user lowered the parallelism of an ended vertex.
        Some(self.resized(|position| {
            let vertex = &self.vertices[position];
            match share.get(vertex.slot_sharing_group.as_str()) {
                Some(part) if counts(position) => vertex.parallelism.min(*part),
                _ => others.vertices.get(position).map_or(vertex.parallelism, |other| other.parallelism),
            }
        }))
    }

    fn group_widths(&self, counts: impl Fn(usize) -> bool) -> BTreeMap<&str, u32> {
        let mut widths = BTreeMap::new();
        for (_, vertex) in self.vertices.iter().enumerate().filter(|(position, _)| counts(*position)) {
            let width = widths.entry(vertex.slot_sharing_group.as_str()).or_insert(0);
            *width = vertex.parallelism.max(*width);
        }
        widths
    }
}
