//! Prepares a `SELECT` on stored tables: its graph, its tenant's limits, and one snapshot of each table.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;

use millrace_graph::{GraphContext, GraphLimits, JobGraph};
use millrace_rest_api::SqlDescription;
use millrace_sandbox::{Purpose, QueryBudget};
use millrace_sql_catalog::Entry;
use millrace_types::{Digest, Failure, Quota, SandboxLimits, Usage};

use super::limits::{RUNNING_MAX, too_much};
use super::query::{Query, tables_of};
use super::service::TenantStatements;
use crate::dispatcher::sql_bundles::{NAME, sql_manifest};
use crate::error::DispatcherError;
use crate::in_memory::memory::RunMemory;
use crate::planning::instance_quotas::InstanceQuotas;
use crate::query_threads::on_own_thread;
use crate::tables::snapshot::TableSnapshot;

/// Adds a query's CPU time to its tenant's usage, however the query ends.
struct Metered<'a> {
    tenant: &'a TenantStatements,
    budget: Arc<QueryBudget>,
}

impl Drop for Metered<'_> {
    fn drop(&mut self) {
        let used = Usage { processor_us: self.budget.used().as_micros() as u64, ..Usage::default() };
        self.tenant.service.meters.add_to_tenant(&self.tenant.tenant, used);
    }
}

impl TenantStatements {
    /// Returns the rows as the texts of JSON arrays, and a notice for each table that is not up to date.
    pub(super) async fn query_tables(
        &self,
        args: Vec<String>,
        planned_with: &[Entry],
        description: SqlDescription,
    ) -> Result<(Vec<String>, Vec<String>), DispatcherError> {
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
        let notices: BTreeSet<_> = snapshots.iter().flat_map(TableSnapshot::notices).collect();
        let query = Query {
            sandbox,
            runtime,
            limits: self.query_limits(digest),
            args,
            description,
            graph,
            chained,
            tables: names.into_iter().zip(snapshots).collect(),
        };
        let tenant = self.clone();
        let rows = on_own_thread(async move || tenant.run_query(|| query.run(tenant.run_memory())).await).await?;
        Ok((rows, notices.into_iter().collect()))
    }

    /// Returns the limits that an instance of a component would have in one of the tenant's jobs.
    pub(super) fn query_limits(&self, component: Digest) -> SandboxLimits {
        let quotas = InstanceQuotas::of(&self.service.records.state(), &self.tenant, None);
        let digests = BTreeMap::from([(NAME.to_owned(), component)]);
        let components = self.service.planner.component_refs(&sql_manifest(), &digests, &quotas);
        components.into_values().next().map(|component| component.limits).unwrap_or_default()
    }

    /// Runs a query like [`Self::metered`], within its time limit. Waiting for memory does not count against that.
    pub(super) async fn run_query<T, F: Future<Output = Result<T, DispatcherError>>>(
        &self,
        query: impl Fn() -> F,
    ) -> Result<T, DispatcherError> {
        let outcome = self.metered(|| tokio::time::timeout(RUNNING_MAX, query())).await?;
        outcome.map_err(|_| too_much(&format!("{} s", RUNNING_MAX.as_secs())))?
    }

    /// Runs guests on the leader within the memory budget and the tenant's quotas, and bills their time. It calls `work`
    /// again if the budget has stopped it.
    pub(crate) async fn metered<F: Future>(&self, work: impl Fn() -> F) -> Result<F::Output, DispatcherError> {
        let attempt = || async {
            let budget = self.service.pool.scheduler.begin(self.tenant.clone(), self.quota(Quota::ProcessorPercent));
            let metered = Metered { tenant: self, budget };
            metered.budget.run(pin!(work())).await
        };
        Ok(self.service.sandbox.memory_budget().run(&self.tenant, Purpose::Answer, attempt).await?)
    }

    /// Returns an account for state and output on the leader, which the tenant's quotas limit.
    pub(crate) fn run_memory(&self) -> Arc<RunMemory> {
        let quotas = [Quota::Memory, Quota::StateBytes].into_iter().filter_map(|quota| self.quota(quota));
        RunMemory::with_limit(quotas.min().unwrap_or(u64::MAX))
    }
}
