//! Prepares a `SELECT` on stored tables: its graph, its tenant's limits, and one snapshot of each table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use millrace_graph::{GraphContext, GraphLimits, JobGraph};
use millrace_rest_api::SqlDescription;
use millrace_types::{Failure, Quota, Usage};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::sql_bundles::{NAME, sql_manifest};
use crate::error::DispatcherError;
use crate::planning::instance_quotas::InstanceQuotas;
use crate::tables::query::{MEMORY_BYTES_MAX, Query, tables_of};

/// How long a query waits for others to end.
const WAIT_MAX: Duration = Duration::from_secs(30);

impl TenantDispatcher {
    /// Returns the rows as the texts of JSON arrays.
    pub(super) async fn query_tables(
        &self,
        args: Vec<String>,
        description: SqlDescription,
    ) -> Result<Vec<String>, DispatcherError> {
        let services = &self.services;
        let (digest, runtime) = self.compiled_sql().await?;
        let sandbox = services.bundles.sandbox().clone();
        let graph = sandbox.build_graph(&runtime, &args, 1).await.map_err(Failure::from)?;
        let context = GraphContext {
            limits: GraphLimits::default(),
            components: &BTreeSet::from([NAME.to_owned()]),
            entry_component: Some(NAME),
            default_parallelism: 1,
        };
        let chained = JobGraph::build(&graph, &context).map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        let quotas = InstanceQuotas::of(&services.records.state(), &self.tenant, None);
        let digests = BTreeMap::from([(NAME.to_owned(), digest)]);
        let components = services.planner.component_refs(&sql_manifest(), &digests, &quotas);
        let limits = components.into_values().next().map(|runtime| runtime.limits).unwrap_or_default();
        let names = tables_of(&graph);
        let snapshots = self.snapshots(&names).await?;
        let place = tokio::time::timeout(WAIT_MAX, Arc::clone(&services.tables.queries).acquire_owned()).await;
        let place = place.map_err(|_| DispatcherError::Unavailable("too many queries run: try again".to_owned()))?;
        let memory = [Quota::Memory, Quota::StateBytes].into_iter().filter_map(|quota| self.quota(quota));
        let query = Query {
            sandbox,
            runtime,
            limits,
            memory_bytes_max: memory.fold(MEMORY_BYTES_MAX, u64::min),
            processor_percent: self.quota(Quota::ProcessorPercent),
            args,
            description,
            graph,
            chained,
            tables: names.into_iter().zip(snapshots).collect(),
        };
        let tenant = self.clone();
        let ended = move |used: Duration| {
            let used = Usage { processor_us: u64::try_from(used.as_micros()).unwrap_or(u64::MAX), ..Usage::default() };
            tenant.services.monitoring.meters.add_to_tenant(&tenant.tenant, used);
            drop(place);
        };
        query.run(ended).await
    }
}
