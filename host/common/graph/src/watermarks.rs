//! Finds the input that keeps an operator from getting watermarks: in a submitted graph, and in a running job.

use std::collections::BTreeSet;

use millrace_types::{EventTime, NodeId};

use crate::job_graph::JobGraph;
use crate::stream_graph::{StreamGraph, StreamNode};

/// The configuration with which an operator declares that it depends on watermarks.
const EVENT_TIME: &str = "millrace.event-time";

impl StreamNode {
    /// Returns whether the operator has declared that it depends on watermarks, as event-time windows and joins do.
    pub fn needs_watermarks(&self) -> bool {
        self.kind.guest_code().is_some_and(|code| code.config == EVENT_TIME)
    }
}

impl StreamGraph {
    /// Returns an event-time operator that a source reaches without passing a watermark generator. That operator gets no
    /// watermark until the source ends, whatever its other inputs do.
    pub fn starved_by(&self, source: NodeId) -> Option<&StreamNode> {
        let mut seen = BTreeSet::from([source]);
        let mut pending = vec![source];
        while let Some(id) = pending.pop() {
            let node = self.nodes.get(id.0 as usize)?;
            if node.needs_watermarks() {
                return Some(node);
            }

            if !node.generates_watermarks {
                let readers = self.edges.iter().filter(|edge| edge.source == id).map(|edge| edge.target);
                pending.extend(readers.filter(|reader| seen.insert(*reader)));
            }
        }
        None
    }
}

/// One subtask of an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OperatorSubtask {
    /// An index into [`JobGraph::vertices`].
    pub vertex: usize,
    pub node: NodeId,
    pub subtask: u32,
}

/// The watermarks of an [`OperatorSubtask`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watermarks {
    pub input: EventTime,
    pub output: EventTime,
    /// Whether its readers have stopped waiting for it.
    pub is_idle: bool,
}

/// Why a subtask holds a watermark back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldUp {
    /// It is a source, and no watermark generator follows it.
    NoGenerator,
    /// It is the generator with the lowest watermark.
    SlowestGenerator,
    /// It is a generator, and idle like all other inputs.
    AllIdle,
    /// A newer watermark has been sent to it, but is queued behind records.
    Backlog,
}

impl JobGraph {
    /// Returns the operator of a subtask.
    pub fn operator(&self, of: OperatorSubtask) -> Option<&StreamNode> {
        let nodes = &self.vertices.get(of.vertex)?.nodes;
        nodes.iter().find(|(id, _)| *id == of.node).map(|(_, node)| node)
    }

    /// Follows the lowest watermark upstream from `waiting`, and returns the subtask that holds it back.
    /// `watermarks_of` returns `None` for subtasks that are not running.
    pub fn watermark_hold_up(
        &self,
        waiting: OperatorSubtask,
        watermarks_of: impl Fn(OperatorSubtask) -> Option<Watermarks>,
    ) -> Option<(OperatorSubtask, HoldUp)> {
        let mut reader = waiting;
        let mut stuck_at = watermarks_of(waiting)?.input;
        let mut are_all_idle = false;

        // Each round moves upstream, and the graph has no cycles.
        loop {
            let inputs = self.producers(reader).into_iter().filter_map(|input| Some((input, watermarks_of(input)?)));
            let open = inputs.filter(|(_, watermarks)| watermarks.output < EventTime::MAX);
            let (slowest, watermarks) = open.min_by_key(|(_, watermarks)| (watermarks.is_idle, watermarks.output))?;
            are_all_idle |= watermarks.is_idle;
            if watermarks.output > stuck_at && !are_all_idle {
                return Some((reader, HoldUp::Backlog));
            }

            let node = self.operator(slowest)?;
            if node.generates_watermarks {
                return Some((slowest, if are_all_idle { HoldUp::AllIdle } else { HoldUp::SlowestGenerator }));
            }
            if node.kind.is_source() {
                return Some((slowest, HoldUp::NoGenerator));
            }

            reader = slowest;
            stuck_at = watermarks.output;
        }
    }

    /// Returns the subtasks that send to a subtask, within its chain or over the network.
    fn producers(&self, reader: OperatorSubtask) -> Vec<OperatorSubtask> {
        let chained = self.vertices[reader.vertex].chained_edges.iter().filter(|edge| edge.target == reader.node);
        let mut producers: Vec<_> = chained.map(|edge| OperatorSubtask { node: edge.source, ..reader }).collect();

        for (index, edge) in self.edges.iter().enumerate().filter(|(_, edge)| edge.target == reader.node) {
            let producer = |subtask| OperatorSubtask { vertex: edge.source_vertex, node: edge.source, subtask };
            producers.extend(self.sources_of(index, reader.subtask).map(producer));
        }
        producers
    }
}
