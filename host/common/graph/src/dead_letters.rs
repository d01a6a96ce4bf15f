//! Gives a job a sink for its failed records: one more vertex, with one subtask, after all guest segments.

use millrace_types::NodeId;

use crate::describe::{chain_description, chain_name};
use crate::job_graph::{JobEdge, JobGraph, JobVertex, Segment};
use crate::job_graph_build::vertex_id;
use crate::stream_graph::{Format, NativeConnector, NodeKind, Partitioning, StreamNode};

/// The port of a segment's first operator on which the host emits the segment's failed records.
pub const DEAD_LETTER_PORT: u32 = u32::MAX - 1;

const UID: &str = "millrace-failed-records";

impl JobGraph {
    /// Adds the sink, unless the job has no guest code.
    ///
    /// # Errors
    /// If an operator has the sink's uid.
    pub fn add_dead_letter_sink(&mut self, sink: NativeConnector) -> Result<(), String> {
        let all = || self.vertices.iter().flat_map(|vertex| &vertex.nodes);
        if all().any(|(_, node)| node.uid == UID) {
            return Err(format!(
                "the uid \"{UID}\" is reserved for the failed-records sink: give your operator a different uid"
            ));
        }
        let target = NodeId(all().count() as u32);
        let mut slot_sharing_group = None;
        for (source_vertex, vertex) in self.vertices.iter().enumerate() {
            for segment in vertex.segments.iter().filter(|segment| segment.component.is_some()) {
                slot_sharing_group = Some(vertex.slot_sharing_group.clone());
                self.edges.push(JobEdge {
                    source_vertex,
                    source: segment.nodes[0],
                    source_port: DEAD_LETTER_PORT,
                    target_vertex: self.vertices.len(),
                    target,
                    target_port: 0,
                    partitioning: Partitioning::Global,
                    format: Format::Json,
                });
            }
        }
        let Some(slot_sharing_group) = slot_sharing_group else { return Ok(()) };
        let node = StreamNode {
            name: "failed records".to_owned(),
            parallelism: Some(1),
            max_parallelism: Some(1),
            ..StreamNode::new(UID, NodeKind::NativeSink(sink))
        };
        let nodes = vec![(target, node)];
        self.vertices.push(JobVertex {
            id: vertex_id(&nodes),
            name: chain_name(&nodes, &[]),
            description: chain_description(&nodes, &[]),
            nodes,
            chained_edges: Vec::new(),
            segments: vec![Segment { component: None, nodes: vec![target] }],
            parallelism: 1,
            max_parallelism: 1,
            slot_sharing_group,
        });
        Ok(())
    }
}
