//! Finds a tenant's tables in the metadata: in the graphs of its jobs, and in its catalog.
//!
//! A table has the rows of the newest job that fills it and has completed a checkpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use millrace_connector_api::table::Table;
use millrace_graph::{NodeKind, StreamGraph, StreamNode};
use millrace_metadata_core::{JobRecord, MetadataState};
use millrace_types::{Digest, JobId, JobStatus, TenantId};

use super::catalog::{Catalog, Columns, TableCheckpoint, is_version};
use crate::error::DispatcherError;

/// Remembers what it has decoded; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Directory(Arc<Mutex<Decoded>>);

#[derive(Default)]
struct Decoded {
    catalogs: BTreeMap<TenantId, (Bytes, Arc<Catalog>)>,
    sinks: BTreeMap<Digest, Arc<[TableSink]>>,
}

struct TableSink {
    table: String,
    uid: String,
    columns: Columns,
}

/// A tenant's tables at one moment.
pub(crate) struct Listing {
    pub catalog: Arc<Catalog>,
    pub revision: u64,
    /// Also the versions of materialized tables, once they have a job.
    pub tables: BTreeMap<String, ListedTable>,
    /// The dropped tables that a known job has filled.
    pub hidden: BTreeSet<String>,
}

pub(crate) struct ListedTable {
    pub columns: Columns,
    /// The newest job that fills it, or has.
    pub job: Option<Arc<JobRecord>>,
    pub checkpoint: Option<TableCheckpoint>,
    /// Whether the job of that checkpoint has ended.
    pub is_final: bool,
}

/// Returns the table that a node fills.
pub(crate) fn table_of(node: &StreamNode) -> Option<Table> {
    let NodeKind::NativeSink(connector) = &node.kind else { return None };
    millrace_catalog::sink(connector).ok()?.table()
}

fn sinks_of(record: &JobRecord) -> Arc<[TableSink]> {
    let nodes = postcard::from_bytes::<StreamGraph>(&record.submission.stream_graph).map(|graph| graph.nodes);
    let sink = |node: &StreamNode| {
        let table = table_of(node)?;
        let columns = Columns { schema: table.row_type.text().to_owned(), key: table.key() };
        Some(TableSink { table: table.name, uid: node.store_uid(), columns })
    };
    nodes.unwrap_or_default().iter().filter_map(sink).collect()
}

pub(crate) fn fills_tables(record: &JobRecord) -> bool {
    !sinks_of(record).is_empty()
}

impl Directory {
    fn lock(&self) -> MutexGuard<'_, Decoded> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn catalog(&self, state: &MetadataState, tenant: &TenantId) -> Result<Arc<Catalog>, DispatcherError> {
        let Some(json) = state.tenant(tenant).map(|record| &record.catalog.json).filter(|json| !json.is_empty()) else {
            return Ok(Arc::default());
        };
        let mut decoded = self.lock();
        if let Some((_, catalog)) = decoded.catalogs.get(tenant).filter(|(known, _)| known.as_ptr() == json.as_ptr()) {
            return Ok(Arc::clone(catalog));
        }
        let catalog = serde_json::from_slice(json).map(Arc::new);
        let catalog =
            catalog.map_err(|error| DispatcherError::Internal(format!("the catalog cannot be read: {error}")))?;
        decoded.catalogs.insert(tenant.clone(), (json.clone(), Arc::clone(&catalog)));
        Ok(catalog)
    }

    pub(crate) fn list(&self, state: &MetadataState, tenant: &TenantId) -> Result<Listing, DispatcherError> {
        let catalog = self.catalog(state, tenant)?;
        let kept = |(name, kept): (&String, &TableCheckpoint)| {
            let columns = kept.columns.clone();
            (name.clone(), ListedTable { columns, job: None, checkpoint: Some(kept.clone()), is_final: true })
        };
        let mut tables: BTreeMap<_, _> = catalog.kept.iter().map(kept).collect();
        let mut hidden = BTreeSet::new();
        for (record, sinks) in self.jobs_with_tables(state, tenant) {
            let submitted_at = record.submission.submitted_at;
            for TableSink { table, uid, columns } in &*sinks {
                if catalog.dropped.get(table).is_some_and(|at| submitted_at <= *at) {
                    hidden.insert(table.clone());
                    continue;
                }
                let new = || ListedTable { columns: columns.clone(), job: None, checkpoint: None, is_final: false };
                let listed = tables.entry(table.clone()).or_insert_with(new);
                if listed.checkpoint.as_ref().is_some_and(|newer| newer.submitted_at > submitted_at) {
                    continue;
                }
                listed.job = Some(Arc::clone(&record));
                if let Some(pointer) = record.checkpoints.last() {
                    let has_finished = record.status == JobStatus::Finished && !pointer.kind.is_savepoint();
                    listed.columns.clone_from(columns);
                    listed.is_final = record.status.is_terminal();
                    listed.checkpoint = Some(TableCheckpoint {
                        job: record.submission.id,
                        submitted_at,
                        uid: uid.clone(),
                        columns: columns.clone(),
                        pointer: pointer.clone(),
                        is_disposable: has_finished || is_version(table),
                    });
                }
            }
        }
        let revision = state.tenant(tenant).map_or(0, |record| record.catalog.revision);
        Ok(Listing { catalog, revision, tables, hidden })
    }

    /// Returns the ended jobs whose records alone say where the rows of some table are, or how its change has ended.
    pub(crate) fn needed_jobs(&self, state: &MetadataState) -> BTreeSet<JobId> {
        let mut needed = BTreeSet::new();
        for tenant in state.tenants() {
            if let Ok(listing) = self.list(state, tenant) {
                let retired = listing.tables.iter().filter(|(name, _)| listing.catalog.retired.contains(*name));
                let ended = listing.readable().chain(retired).filter(|(_, table)| table.is_final);
                let unnoted =
                    ended.filter(|(name, table)| table.checkpoint.as_ref() != listing.catalog.kept.get(*name));
                needed.extend(unnoted.filter_map(|(_, table)| Some(table.checkpoint.as_ref()?.job)));
                let is_changing = |name: &str| listing.catalog.version(name).is_some_and(|it| it.is_changing);
                let tried = listing.tables.iter().filter(|(name, _)| is_changing(name)).flat_map(|(_, it)| &it.job);
                needed.extend(tried.filter(|job| job.status.is_terminal()).map(|job| job.submission.id));
            } else {
                let jobs = self.jobs_with_tables(state, tenant).into_iter().map(|(job, _)| job);
                needed.extend(jobs.filter(|job| job.status.is_terminal()).map(|job| job.submission.id));
            }
        }
        needed
    }

    /// Returns the oldest first.
    fn jobs_with_tables(&self, state: &MetadataState, tenant: &TenantId) -> Vec<(Arc<JobRecord>, Arc<[TableSink]>)> {
        let mut decoded = self.lock();
        let mut jobs = Vec::new();
        for record in state.jobs(tenant) {
            let sinks = decoded.sinks.entry(record.submission.graph_digest).or_insert_with(|| sinks_of(record));
            if !sinks.is_empty() {
                jobs.push((Arc::clone(record), Arc::clone(sinks)));
            }
        }
        jobs.sort_by_key(|(record, _)| record.submission.submitted_at);
        jobs
    }

    /// Forgets the tenants and the graphs that a state does not have.
    pub(crate) fn sweep(&self, state: &MetadataState) {
        let jobs = state.tenants().flat_map(|tenant| state.jobs(tenant));
        let graphs: BTreeSet<_> = jobs.map(|record| record.submission.graph_digest).collect();
        let mut decoded = self.lock();
        decoded.sinks.retain(|graph, _| graphs.contains(graph));
        decoded.catalogs.retain(|tenant, _| state.knows_tenant(tenant));
    }
}

impl Listing {
    /// Returns the tables that have readers, or may get some.
    pub(crate) fn readable(&self) -> impl Iterator<Item = (&String, &ListedTable)> {
        self.tables.iter().filter(|(name, _)| !is_version(name) || self.catalog.version(name).is_some())
    }

    /// Returns the tables that jobs fill under their own names.
    pub(crate) fn of_jobs(&self) -> impl Iterator<Item = (&String, &ListedTable)> {
        self.tables.iter().filter(|(name, _)| !is_version(name) && self.catalog.materialized(name).is_none())
    }

    pub(crate) fn checkpoint(&self, table: &str) -> Option<&TableCheckpoint> {
        self.tables.get(table)?.checkpoint.as_ref()
    }

    /// Returns the job that fills a table, unless it has ended.
    pub(crate) fn running(&self, table: &str) -> Option<&JobRecord> {
        self.tables.get(table)?.job.as_deref().filter(|job| !job.status.is_terminal())
    }
}
