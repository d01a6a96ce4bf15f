//! The dependencies and the shared state of the service for SQL statements.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use millrace_sandbox::{CompiledComponent, QueryScheduler, Sandbox};
use millrace_types::{Digest, Failure, Quota};
use tokio::sync::OnceCell;

use super::held_snapshots::HeldSnapshots;
use super::idle_instances::IdleInstances;
use super::postgres_view::Views;
use crate::dispatcher::sql_bundles::sql_runtime;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::DispatcherError;
use crate::job::registry::JobRegistry;
use crate::monitoring::metering::Meters;
use crate::planning::planner::Planner;
use crate::records::Records;
use crate::scoped::Scoped;
use crate::tables::service::{Tables, TenantTables};
use crate::tenancy::calls::Calls;

/// How often idle instances and snapshots are checked for expiry.
const SWEEP_INTERVAL: Duration = Duration::from_millis(500);

/// Plans and runs the SQL statements of all tenants.
pub struct Statements {
    pub(crate) records: Records,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) tables: Arc<Tables>,
    pub(crate) registry: JobRegistry,
    pub(crate) sandbox: Sandbox,
    pub(crate) planner: Planner,
    pub(crate) calls: Calls,
    pub(crate) meters: Meters,
    pub(crate) pool: QueryPool,
}

/// Runs SQL statements for one tenant.
pub type TenantStatements = Scoped<Statements>;

/// What the queries that run on the leader share.
#[derive(Default)]
pub(crate) struct QueryPool {
    pub(super) scheduler: Arc<QueryScheduler>,
    /// The component of the PostgreSQL query engine.
    pub(super) postgres: OnceCell<(Digest, Bytes)>,
    pub(super) idle_instances: IdleInstances,
    pub(super) views: Views,
    pub(super) held_snapshots: HeldSnapshots,
}

impl Statements {
    /// Frees the instances and snapshots that have expired, until the tenure ends.
    pub(crate) async fn sweep(self: Arc<Self>) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            self.pool.idle_instances.sweep();
            self.pool.views.sweep();
            self.pool.held_snapshots.sweep();
        }
    }
}

impl TenantStatements {
    pub(super) fn dispatcher(&self) -> TenantDispatcher {
        self.service.dispatcher.as_tenant(self.tenant.clone(), &self.mandate)
    }

    pub(super) fn tables(&self) -> TenantTables {
        self.sibling(&self.service.tables)
    }

    pub(super) fn quota(&self, quota: Quota) -> Option<u64> {
        self.service.records.state().quota(&self.tenant, quota)
    }

    pub(super) async fn compiled_sql(&self) -> Result<(Digest, CompiledComponent), DispatcherError> {
        self.compiled(sql_runtime(self.service.sandbox.clone()).await?).await
    }

    pub(super) async fn compiled(
        &self,
        (digest, bytes): (Digest, Bytes),
    ) -> Result<(Digest, CompiledComponent), DispatcherError> {
        let sandbox = &self.service.sandbox;
        match sandbox.compiled(&self.tenant, &digest) {
            Some(runtime) => Ok((digest, runtime)),
            None => Ok((digest, sandbox.compile(&self.tenant, &digest, bytes).await.map_err(Failure::from)?)),
        }
    }
}
