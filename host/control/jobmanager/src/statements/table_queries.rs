//! Prepares a `SELECT` on stored tables: its graph, its tenant's limits, and one snapshot of each table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use millrace_graph::{GraphContext, GraphLimits, JobGraph};
use millrace_rest_api::SqlDescription;
use millrace_sql_catalog::Entry;
use millrace_types::{Digest, Failure, Quota, SandboxLimits, Usage};

use super::query::{Query, tables_of};
use super::service::TenantStatements;
use super::thread::{self, MEMORY_BYTES_MAX};
use crate::dispatcher::sql_bundles::{NAME, sql_manifest};
use crate::error::DispatcherError;
use crate::planning::instance_quotas::InstanceQuotas;

/// How long a query waits for others to end.
const WAIT_MAX: Duration = Duration::from_secs(30);

impl TenantStatements {
    /// Returns the rows as the texts of JSON arrays.
    pub(super) async fn query_tables(
        &self,
        args: Vec<String>,
        planned_with: &[Entry],
        description: SqlDescription,
    ) -> Result<Vec<String>, DispatcherError> {
        let service = &self.service;
        let (digest, runtime) = self.compiled_sql().await?;
        let sandbox = service.sandbox.clone();
        let graph = sandbox.build_graph(&runtime, &args, 1).await.map_err(Failure::from)?;
        let context = GraphContext {
            limits: GraphLimits::default(),
            components: &BTreeSet::from([NAME.to_owned()]),
            entry_component: Some(NAME),
            default_parallelism: 1,
        };
        let chained = JobGraph::build(&graph, &context).map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        let names = tables_of(&graph);
        let snapshots = self.tables().snapshots(&names).await?;
        for (name, snapshot) in names.iter().zip(&snapshots) {
            let mut planned = planned_with.iter().filter(|entry| entry.name == *name).flat_map(|entry| &entry.stored);
            planned.try_for_each(|columns| snapshot.check_columns(&columns.schema, &columns.key))?;
        }
        let memory = [Quota::Memory, Quota::StateBytes].into_iter().filter_map(|quota| self.quota(quota));
        let query = Query {
            sandbox,
            runtime,
            limits: self.query_limits(digest),
            memory_bytes_max: memory.fold(MEMORY_BYTES_MAX, u64::min),
            args,
            description,
            graph,
            chained,
            tables: names.into_iter().zip(snapshots).collect(),
        };
        self.run_query(async move || query.run().await).await
    }

    /// Returns the limits that an instance of a component would have in one of the tenant's jobs.
    pub(super) fn query_limits(&self, component: Digest) -> SandboxLimits {
        let quotas = InstanceQuotas::of(&self.service.records.state(), &self.tenant, None);
        let digests = BTreeMap::from([(NAME.to_owned(), component)]);
        let components = self.service.planner.component_refs(&sql_manifest(), &digests, &quotas);
        components.into_values().next().map(|component| component.limits).unwrap_or_default()
    }

    /// Waits for a thread, and meters what the query takes of it.
    pub(super) async fn run_query<T: Send + 'static>(
        &self,
        query: impl AsyncFnOnce() -> Result<T, DispatcherError> + Send + 'static,
    ) -> Result<T, DispatcherError> {
        let place = tokio::time::timeout(WAIT_MAX, Arc::clone(&self.service.pool.threads).acquire_owned()).await;
        let place = place
            .map_err(|_| DispatcherError::Unavailable("too many queries are running: try again later".to_owned()))?;
        let tenant = self.clone();
        let ended = move |used: Duration| {
            let used = Usage { processor_us: u64::try_from(used.as_micros()).unwrap_or(u64::MAX), ..Usage::default() };
            tenant.service.meters.add_to_tenant(&tenant.tenant, used);
            drop(place);
        };
        thread::run(self.quota(Quota::ProcessorPercent), query, ended).await
    }
}
