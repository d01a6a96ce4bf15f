//! Divides a job's graph into the stages that a trial runs one at a time.
//!
//! A stage includes the plain functions after its first operator, because an old value may pass through that operator
//! unseen and fail only in the next function.

use std::collections::BTreeMap;

use millrace_graph::{Format, JobGraph, NodeKind, Partitioning, StreamEdge};
use millrace_protocol::TaskSamples;
use millrace_sandbox::OperatorSpec;
use millrace_types::{MIN_EVENT_TIME, NodeId};
use millrace_wire::{BatchBuilder, BatchView};

use super::stored::Sample;
use crate::in_memory::specs::all_edges;

/// Maximum number of subtasks of a source whose records are replayed.
pub(crate) const SOURCE_SAMPLES_MAX: usize = 8;

/// Recent records and their format, by the uid of their source.
pub(super) type SourceRecords = BTreeMap<String, (Format, Vec<BatchView>)>;

/// Returns the same records, each in a batch of its own.
pub(super) fn one_by_one(mut records: SourceRecords) -> SourceRecords {
    for (_, batches) in records.values_mut() {
        for batch in std::mem::take(batches) {
            for row in batch.rows() {
                let mut single = BatchBuilder::new(batch.flags());
                single.push_encoded(row.bytes);
                batches.push(single.finish_view());
            }
        }
    }
    records
}

/// Operators that run in one instance. Only the first has input from outside the stage.
pub(super) struct Stage {
    pub component: String,
    pub operators: Vec<OperatorSpec>,
    pub max_parallelism: u32,
}

impl Stage {
    pub fn head(&self) -> &OperatorSpec {
        &self.operators[0]
    }

    fn contains(&self, node: NodeId) -> bool {
        self.operators.iter().any(|operator| operator.node == node)
    }
}

pub(super) struct Topology {
    /// In topological order.
    pub stages: Vec<Stage>,
    pub edges: Vec<StreamEdge>,
    /// The uids of the native sources.
    pub sources: BTreeMap<NodeId, String>,
}

impl Topology {
    pub fn of(graph: &JobGraph, sampled: &BTreeMap<String, Sample>) -> Self {
        let mut topology = Self { stages: Vec::new(), edges: all_edges(graph), sources: BTreeMap::new() };
        for vertex in &graph.vertices {
            for (id, node) in &vertex.nodes {
                if matches!(node.kind, NodeKind::NativeSource(_)) {
                    topology.sources.insert(*id, node.uid.clone());
                }
                let segment = vertex.segments.iter().find(|segment| segment.nodes.contains(id));
                let Some(component) = segment.and_then(|segment| segment.component.clone()) else { continue };
                let NodeKind::Operator(code) = node.kind.clone() else { continue };

                let (uid, name) = (node.uid.clone(), node.name.clone());
                let operator = OperatorSpec { node: *id, uid, name, code, watermark: MIN_EVENT_TIME };
                if let Some(stage) = topology.stage_before(*id)
                    && stage.component == component
                    && !sampled.contains_key(&node.uid)
                {
                    stage.operators.push(operator);
                } else {
                    let max_parallelism = vertex.max_parallelism;
                    topology.stages.push(Stage { component, operators: vec![operator], max_parallelism });
                }
            }
        }

        topology
    }

    /// Returns the stage that forwards its records to a node, if the node has no other input.
    fn stage_before(&mut self, node: NodeId) -> Option<&mut Stage> {
        let mut inputs = self.edges.iter().filter(|edge| edge.target == node);
        let input = inputs.next()?;
        if inputs.next().is_some() || input.partitioning != Partitioning::Forward {
            return None;
        }
        self.stages.iter_mut().find(|stage| stage.contains(input.source))
    }

    /// Assigns the sampled input to its sources, whose uids are the same in the new graph.
    pub fn source_records(&self, tasks: &[TaskSamples]) -> SourceRecords {
        let mut records = SourceRecords::new();
        for edge in &self.edges {
            let Some(uid) = self.sources.get(&edge.source) else { continue };
            let batches: Vec<_> = tasks
                .iter()
                .flat_map(|task| &task.inputs)
                .filter(|input| input.node == edge.target && input.port == edge.target_port)
                .filter_map(|input| BatchView::parse(input.batch.clone()).ok())
                .filter(|batch| !batch.is_empty())
                .take(SOURCE_SAMPLES_MAX)
                .collect();
            if !batches.is_empty() {
                records.insert(uid.clone(), (edge.format, batches));
            }
        }
        records
    }
}
