//! The layout of the ExecutionGraph: the key groups of each subtask, and the channels between subtasks.
//!
//! Invariants:
//! - The channels of a subtask connect it to a contiguous range of subtasks: nothing has to be stored per channel.
//! - [`JobGraph::targets_of`] and [`JobGraph::sources_of`] describe the same channels from both ends.
//!
//! The methods panic if the graph has no such vertex, edge or subtask.

use std::ops::Range;

use millrace_types::{KeyGroupRange, NodeId, VertexId};

use crate::job_graph::{JobEdge, JobGraph};
use crate::stream_graph::{Partitioning, StreamNode};

impl JobGraph {
    /// Returns the position of a vertex.
    pub fn vertex_index(&self, id: VertexId) -> Option<usize> {
        self.vertices.iter().position(|vertex| vertex.id == id)
    }

    /// Returns the sources, each with the position of its vertex.
    pub fn sources(&self) -> impl Iterator<Item = (usize, NodeId, &StreamNode)> {
        self.vertices.iter().enumerate().flat_map(|(position, vertex)| {
            let sources = vertex.nodes.iter().filter(|(_, node)| node.kind.is_source());
            sources.map(move |(id, node)| (position, *id, node))
        })
    }

    /// Returns the key groups of a subtask.
    pub fn key_group_range(&self, vertex: usize, subtask: u32) -> KeyGroupRange {
        let vertex = &self.vertices[vertex];
        KeyGroupRange::of_subtask(subtask, vertex.parallelism, vertex.max_parallelism)
    }

    /// Returns the consuming subtasks that a producing subtask sends to.
    pub fn targets_of(&self, edge: usize, source_subtask: u32) -> Range<u32> {
        let edge = &self.edges[edge];
        let (sources, targets) = self.parallelisms(edge);
        assert!(source_subtask < sources, "subtask {source_subtask} of {sources}");
        match edge.partitioning {
            Partitioning::Forward => source_subtask..source_subtask + 1,
            Partitioning::Rescale if sources >= targets => {
                // The one consumer whose range of producers contains this subtask.
                let target = share_of(source_subtask, sources, targets);
                target..target + 1
            }
            Partitioning::Rescale => {
                (source_subtask * targets).div_ceil(sources)..((source_subtask + 1) * targets).div_ceil(sources)
            }
            _ => 0..targets,
        }
    }

    /// Returns the producing subtasks that a consuming subtask receives from.
    pub fn sources_of(&self, edge: usize, target_subtask: u32) -> Range<u32> {
        let edge = &self.edges[edge];
        let (sources, targets) = self.parallelisms(edge);
        assert!(target_subtask < targets, "subtask {target_subtask} of {targets}");
        match edge.partitioning {
            Partitioning::Forward => target_subtask..target_subtask + 1,
            Partitioning::Rescale if sources >= targets => {
                target_subtask * sources / targets..(target_subtask + 1) * sources / targets
            }
            Partitioning::Rescale => {
                let source = target_subtask * sources / targets;
                source..source + 1
            }
            _ => 0..sources,
        }
    }

    /// Returns the number of channels of an exchange.
    pub(crate) fn channels(&self, edge: usize) -> u64 {
        let edge = &self.edges[edge];
        let (sources, targets) = self.parallelisms(edge);
        if edge.partitioning.is_pointwise() {
            u64::from(sources.max(targets))
        } else {
            u64::from(sources) * u64::from(targets)
        }
    }

    fn parallelisms(&self, edge: &JobEdge) -> (u32, u32) {
        (self.vertices[edge.source_vertex].parallelism, self.vertices[edge.target_vertex].parallelism)
    }
}

/// Divides `0..whole` into `parts` equal parts, and returns the index of the part that contains `item`. Part i is
/// `i * whole / parts .. (i + 1) * whole / parts`.
fn share_of(item: u32, whole: u32, parts: u32) -> u32 {
    ((item + 1) * parts).div_ceil(whole) - 1
}
