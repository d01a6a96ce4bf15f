//! Runs the graph of a `SELECT` on stored tables in the leader's sandbox, without a job.
//!
//! It has one subtask and no checkpoints. Each node in turn gets to its end: a source is read, and an operator gets the
//! last watermark.

mod keys;
mod result;

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::{JobGraph, NativeConnector, NodeKind, StreamGraph};
use millrace_rest_api::SqlDescription;
use millrace_sandbox::{CompiledComponent, OpenSpec, Sandbox};
use millrace_types::{BATCH_BYTES, Failure, FailureKind, NodeId, SandboxLimits};
use millrace_wire::{BatchBuilder, BatchFlags};
use serde::Deserialize;

use self::result::QueryResult;
use super::limits::too_much;
use crate::error::DispatcherError;
use crate::in_memory::graph::GraphRun;
use crate::in_memory::host::MemoryHost;
use crate::in_memory::memory::RunMemory;
use crate::in_memory::specs::{operators_of, single_subtask};
use crate::tables::changes::TableChanges;
use crate::tables::snapshot::TableSnapshot;

/// The options of the source `table`, which exists only here.
#[derive(Deserialize)]
struct SourceOptions {
    name: String,
    filter: Option<serde_json::Value>,
}

fn table_source(connector: &NativeConnector) -> Option<SourceOptions> {
    serde_json::from_str(&connector.options).ok().filter(|_| connector.connector == "table")
}

/// Returns the tables that a graph reads.
pub(crate) fn tables_of(graph: &StreamGraph) -> Vec<String> {
    let sources = graph.nodes.iter().filter_map(|node| table_source(node.kind.native_connector()?));
    sources.map(|source| source.name).collect()
}

pub(crate) struct Query {
    pub sandbox: Sandbox,
    pub runtime: CompiledComponent,
    pub limits: SandboxLimits,
    pub args: Vec<String>,
    pub description: SqlDescription,
    pub graph: StreamGraph,
    pub chained: JobGraph,
    pub tables: BTreeMap<String, TableSnapshot>,
}

type Run<'a> = GraphRun<'a, QueryResult>;

fn broken(what: &str) -> DispatcherError {
    Failure::new(FailureKind::Internal, format!("a query on stored tables has {what}")).into()
}

impl Query {
    /// Returns the rows in their order, as JSON arrays.
    pub(crate) async fn run(&self, memory: Arc<RunMemory>) -> Result<Vec<String>, DispatcherError> {
        let mut run = Run::new(&self.chained, Arc::clone(&memory), QueryResult::new(self.description.limit));
        if let Err(error) = self.drive(&mut run, &memory).await {
            return Err(memory.exceeded_limit().map_or(error, |limit| too_much(&limit)));
        }
        run.sinks.rows(&self.description)
    }

    async fn drive(&self, run: &mut Run<'_>, memory: &Arc<RunMemory>) -> Result<(), DispatcherError> {
        self.open(run, memory).await?;

        let mut nodes: Vec<_> = self.chained.vertices.iter().flat_map(|vertex| &vertex.nodes).collect();
        // The row of an aggregate over nothing comes from `VALUES`. Were it first, a count would be 0 for a moment.
        nodes.sort_by_key(|(_, node)| node.kind.native_connector().and_then(table_source).is_none());
        for (id, node) in nodes {
            match &node.kind {
                _ if run.sinks.is_complete() => break,
                NodeKind::NativeSource(connector) => self.read(run, *id, connector).await?,
                NodeKind::Operator(_) => run.finish(*id).await?,
                NodeKind::NativeSink(_) => {}
                NodeKind::Source(_) | NodeKind::NativeOperator(_) => return Err(broken("another source")),
            }
        }
        Ok(())
    }

    async fn open(&self, run: &mut Run<'_>, memory: &Arc<RunMemory>) -> Result<(), Failure> {
        for vertex in &self.chained.vertices {
            for segment in vertex.segments.iter().filter(|segment| segment.component.is_some()) {
                let spec = OpenSpec {
                    args: self.args.clone(),
                    graph_digest: Some(self.graph.digest()),
                    ..single_subtask(operators_of(vertex, segment), vertex.max_parallelism, self.limits.clone())
                };
                let host = MemoryHost::new(vertex.max_parallelism, Arc::clone(memory));
                run.add(host.open(&self.sandbox, &self.runtime, spec).await?);
            }
        }
        Ok(())
    }

    async fn read(
        &self,
        run: &mut Run<'_>,
        source: NodeId,
        connector: &NativeConnector,
    ) -> Result<(), DispatcherError> {
        let mut batch = BatchBuilder::new(BatchFlags::default());
        let Some(SourceOptions { name, filter }) = table_source(connector) else {
            // `VALUES` needs one record, of any content.
            batch.push(None, None, b"0");
            return run.push(source, &batch.finish_view()).await;
        };

        let table = self.tables.get(&name).ok_or_else(|| broken("a table that is not open"))?;
        let keys = filter.and_then(|filter| keys::wanted(table.table(), &filter));
        let mut rows = TableChanges::new(None, table.clone(), keys);
        while !run.sinks.is_complete() && rows.fill().await? {
            while batch.byte_len() < BATCH_BYTES as usize
                && let Some(change) = rows.pop()
            {
                batch.push(None, None, &change.after.unwrap_or_default());
            }
            run.push(source, &batch.finish_view()).await?;
        }
        Ok(())
    }
}
