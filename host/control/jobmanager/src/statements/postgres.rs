//! Hands a statement of the PostgreSQL port to an instance in the sandbox.

use futures::FutureExt;
use millrace_postgres_calls::StoredTable;
use millrace_sandbox::GuestErrorKind;
use millrace_sql_catalog::StoredColumns;
use millrace_types::{Failure, SandboxLimits, format_bytes};

use super::postgres_host::{PostgresHost, broken};
use super::service::TenantStatements;
use super::thread::{RUNNING_MAX, too_much};
use crate::error::{DispatcherError, blocking};

impl TenantStatements {
    /// Takes the JSON of a request of `millrace-postgres-calls`, and returns its reply.
    pub async fn answer_postgres(&self, request: &str) -> Result<Vec<u8>, DispatcherError> {
        let sandbox = self.service.sandbox.clone();
        let included = self.service.pool.postgres.get_or_try_init(|| {
            let sandbox = sandbox.clone();
            blocking(move || sandbox.included_postgres().map_err(DispatcherError::Invalid))
        });
        let (digest, component) = self.compiled(included.await?.clone()).await?;
        let tables = self.stored_tables()?;
        let tables_json = serde_json::to_string(&tables).map_err(broken)?;
        let request = request.to_owned();
        let limits = SandboxLimits {
            // The thread's limit comes first, with its advice.
            call_deadline_ms: 2 * RUNNING_MAX.as_millis() as u64,
            ..self.query_limits(digest)
        };
        let tenant = self.clone();
        self.run_query(async move || {
            let memory = limits.memory_bytes_max;
            let idle = &tenant.service.pool.idle_instances;
            let mut instance = match idle.take(&tenant.tenant, &limits) {
                Some(instance) => instance,
                None => Box::pin(sandbox.open_postgres(&component, &limits)).await.map_err(Failure::from)?,
            };
            let owner = tenant.clone();
            let open = move |names: Vec<String>| async move { owner.tables().snapshots(&names).await }.boxed();
            let (host, mut failure) = PostgresHost::new(tables, Box::new(open));
            let outcome = instance.answer(&request, &tables_json, Box::new(host)).await;
            idle.keep(tenant.tenant.clone(), limits, instance);
            outcome.map_err(|error| match (failure.try_recv().ok(), error.kind) {
                (Some(failure), _) => failure,
                (None, GuestErrorKind::Memory) => too_much(&format_bytes(memory)),
                (None, _) => Failure::from(error).into(),
            })
        })
        .await
    }

    fn stored_tables(&self) -> Result<Vec<StoredTable>, DispatcherError> {
        let listing = self.tables().catalog().listing()?;
        let materialized =
            listing.catalog.objects.iter().filter_map(|(name, it)| Some((name, it.entry.stored.as_ref()?)));
        let table = |(name, StoredColumns { schema, key }): (&String, &StoredColumns)| StoredTable {
            name: name.clone(),
            schema: schema.clone(),
            key: key.clone(),
        };
        Ok(materialized.chain(listing.of_jobs().map(|(name, table)| (name, &table.columns))).map(table).collect())
    }
}
