//! Decodes catalogs and the table sinks of jobs from the metadata, and caches them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use millrace_connector_api::table::Table;
use millrace_graph::{NodeKind, StreamGraph, StreamNode};
use millrace_metadata_core::{JobRecord, MetadataState};
use millrace_sql_catalog::StoredColumns;
use millrace_table_core::{Catalog, Listing, TableSink};
use millrace_types::{Digest, JobId, TenantId};

use crate::error::DispatcherError;

/// Remembers what it has decoded; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Directory(Arc<Mutex<Decoded>>);

#[derive(Default)]
struct Decoded {
    catalogs: BTreeMap<TenantId, (Bytes, Arc<Catalog>)>,
    sinks: BTreeMap<Digest, Arc<[TableSink]>>,
}

/// Returns the table that a node fills.
pub(crate) fn table_of(node: &StreamNode) -> Option<Table> {
    let NodeKind::NativeSink(connector) = &node.kind else { return None };
    millrace_connector_registry::sink(connector).ok()?.table()
}

fn sinks_of(record: &JobRecord) -> Arc<[TableSink]> {
    let nodes = postcard::from_bytes::<StreamGraph>(&record.submission.stream_graph).map(|graph| graph.nodes);
    let sink = |node: &StreamNode| {
        let table = table_of(node)?;
        let columns = StoredColumns { schema: table.row_type.text().to_owned(), key: table.key() };
        Some(TableSink { table: table.name, uid: node.store_uid(), columns })
    };
    nodes.unwrap_or_default().iter().filter_map(sink).collect()
}

/// Checks that the table sinks of an upgraded job can keep the rows that they have now.
pub(crate) fn check_columns_continue(record: &JobRecord, upgraded: &StreamGraph) -> Result<(), DispatcherError> {
    let nodes = postcard::from_bytes::<StreamGraph>(&record.submission.stream_graph).map(|graph| graph.nodes);
    for node in nodes.unwrap_or_default() {
        let successor = upgraded.nodes.iter().find(|new| new.uid == node.uid);
        if let Some((old, new)) = table_of(&node).zip(successor.and_then(table_of)) {
            new.check_continues(&old.fingerprint()).map_err(DispatcherError::Conflict)?;
        }
    }
    Ok(())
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
        let revision = state.tenant(tenant).map_or(0, |record| record.catalog.revision);
        let mut listing = Listing::new(self.catalog(state, tenant)?, revision);
        for (record, sinks) in self.jobs_with_tables(state, tenant) {
            for sink in &*sinks {
                listing.add_sink(&record, sink);
            }
        }
        Ok(listing)
    }

    /// Returns the ended jobs whose records alone say where the rows of some table are, or how its change has ended.
    pub(crate) fn needed_jobs(&self, state: &MetadataState, tenant: &TenantId) -> BTreeSet<JobId> {
        if let Ok(listing) = self.list(state, tenant) {
            return BTreeSet::from_iter(listing.needed_jobs());
        }

        let jobs = self.jobs_with_tables(state, tenant).into_iter().map(|(job, _)| job);
        jobs.filter(|job| job.status.is_terminal()).map(|job| job.submission.id).collect()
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
