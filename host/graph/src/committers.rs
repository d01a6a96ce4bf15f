//! Gives sinks their committers, as Flink's global committer: one more vertex, with one subtask, after the sink.
//!
//! Invariant: the application's own nodes keep their ids and uids, and the StreamGraph that its builder has to return
//! again has no committers.

use millrace_types::NodeId;

use crate::stream_graph::{Format, NativeConnector, NodeKind, Partitioning, StreamEdge, StreamGraph, StreamNode};

/// Follows the name of a sink's connector in the name of its committer's.
const COMMITTER: &str = "/committer";

impl NativeConnector {
    /// Returns the connector of the sink, if this is its committer's.
    pub fn committed_sink(&self) -> Option<Self> {
        let connector = self.connector.strip_suffix(COMMITTER)?.to_owned();
        Some(Self { connector, options: self.options.clone() })
    }
}

impl StreamGraph {
    /// Returns this graph with further nodes at its end: the committers of the sinks that have one.
    pub(crate) fn with_committers(&self, has_committer: impl Fn(&NativeConnector) -> bool) -> Self {
        let mut graph = self.clone();
        for (source, node) in (0..).map(NodeId).zip(&self.nodes) {
            let NodeKind::NativeSink(sink) = &node.kind else { continue };
            if !has_committer(sink) {
                continue;
            }
            let connector = NativeConnector { connector: format!("{}{COMMITTER}", sink.connector), ..sink.clone() };
            let (target, partitioning) = (NodeId(graph.nodes.len() as u32), Partitioning::Global);
            graph.edges.push(StreamEdge {
                source,
                source_port: 0,
                target,
                target_port: 0,
                partitioning,
                format: Format::Raw,
            });
            graph.nodes.push(StreamNode {
                name: format!("{}: Committer", node.name),
                parallelism: Some(1),
                max_parallelism: Some(1),
                ..StreamNode::new(format!("committer-of-{}", node.uid), NodeKind::NativeSink(connector))
            });
        }
        graph
    }
}
