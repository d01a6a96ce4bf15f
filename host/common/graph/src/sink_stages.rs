//! Gives sinks their second stage, which is one more vertex: a committer, as Flink's global one, or the store of a table.
//!
//! Invariant: the application's own nodes keep their ids and uids, and the StreamGraph that its builder has to return
//! again has no second stages.

use millrace_types::NodeId;

use crate::job_graph::JobVertex;
use crate::stream_graph::{Format, NativeConnector, NodeKind, Partitioning, StreamEdge, StreamGraph, StreamNode};

/// These follow the name of a sink's connector in the name of its second stage's.
const COMMITTER: &str = "/committer";
const STORE: &str = "/store";
/// The number of key groups of every table. Two tables can be compared only if they sort their keys alike.
const TABLE_KEY_GROUPS: u32 = 4096;

/// What a sink sends its output to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SinkStage {
    /// One subtask commits for all.
    Committer,
    /// Subtasks keep the rows as keyed state.
    Store,
}

impl NativeConnector {
    /// Returns the connector of the sink, if this is its committer's.
    pub fn committed_sink(&self) -> Option<Self> {
        self.without(COMMITTER)
    }

    /// Returns the connector of the sink, if this is its store's.
    pub fn stored_sink(&self) -> Option<Self> {
        self.without(STORE)
    }

    fn without(&self, suffix: &str) -> Option<Self> {
        let connector = self.connector.strip_suffix(suffix)?.to_owned();
        Some(Self { connector, options: self.options.clone() })
    }
}

impl StreamNode {
    /// Returns the uid under which checkpoints have the table of this sink.
    pub fn store_uid(&self) -> String {
        format!("table-of-{}", self.uid)
    }
}

impl JobVertex {
    /// Returns whether the vertex is the store of a table.
    pub fn keeps_table(&self) -> bool {
        let is_store = |native: &NativeConnector| native.connector.ends_with(STORE);
        self.nodes.iter().any(|(_, node)| node.kind.native_connector().is_some_and(is_store))
    }
}

impl StreamGraph {
    /// Returns this graph with further nodes at its end: the second stages of the sinks that have one.
    pub(crate) fn with_sink_stages(&self, stage_of: impl Fn(&NativeConnector) -> Option<SinkStage>) -> Self {
        let mut graph = self.clone();
        for (source, node) in (0..).map(NodeId).zip(&self.nodes) {
            let NodeKind::NativeSink(sink) = &node.kind else { continue };
            let kind = |suffix| {
                NodeKind::NativeSink(NativeConnector {
                    connector: format!("{}{suffix}", sink.connector),
                    ..sink.clone()
                })
            };
            let (partitioning, stage) = match stage_of(sink) {
                None => continue,
                Some(SinkStage::Committer) => {
                    let committer = StreamNode {
                        name: format!("{}: Committer", node.name),
                        parallelism: Some(1),
                        max_parallelism: Some(1),
                        ..StreamNode::new(format!("committer-of-{}", node.uid), kind(COMMITTER))
                    };
                    (Partitioning::Global, committer)
                }
                Some(SinkStage::Store) => {
                    let store = StreamNode {
                        name: format!("{}: Store", node.name),
                        parallelism: node.parallelism,
                        max_parallelism: Some(TABLE_KEY_GROUPS),
                        ..StreamNode::new(node.store_uid(), kind(STORE))
                    };
                    (Partitioning::Hash, store)
                }
            };
            graph.edges.push(StreamEdge {
                source,
                source_port: 0,
                target: NodeId(graph.nodes.len() as u32),
                target_port: 0,
                partitioning,
                format: Format::Raw,
            });
            graph.nodes.push(stage);
        }
        graph
    }
}
