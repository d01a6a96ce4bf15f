//! Hands a statement of the PostgreSQL port to an instance in the sandbox.

use std::sync::Arc;

use millrace_metadata_core::MetadataState;
use millrace_postgres_calls::{Answer, Request, Snapshot, SnapshotStep, StoredTable, read_reply, reply_head};
use millrace_sandbox::GuestErrorKind;
use millrace_sql_catalog::StoredColumns;
use millrace_types::{Failure, SandboxLimits, format_bytes};

use super::limits::{RUNNING_MAX, too_much};
use super::postgres_host::{Checkpoints, PostgresHost, ReadFailure, broken};
use super::postgres_view::{Setup, View};
use super::service::TenantStatements;
use crate::error::{DispatcherError, blocking};

/// Adds what only the leader knows to the engine's reply.
fn annotate(mut reply: Vec<u8>, notices: Vec<String>, used_snapshot: bool) -> Vec<u8> {
    let has_news = used_snapshot || !notices.is_empty();
    if has_news && let Ok((answer, rows_offset)) = read_reply(&reply) {
        reply.splice(..rows_offset, reply_head(&Ok(Answer { notices, used_snapshot, ..answer })));
    }
    reply
}

impl TenantStatements {
    /// Returns the reply to a request. The engine runs in the caller's task, which must be
    /// [on the query threads](crate::on_query_threads).
    pub async fn answer_postgres(&self, request: &Request) -> Result<Vec<u8>, DispatcherError> {
        let state = self.service.records.state();
        let view = match self.service.pool.views.get(&self.tenant, &state) {
            Some(view) => view,
            None => Box::pin(self.new_view(state)).await?,
        };

        // Another leader may have served a newer checkpoint already.
        if !self.service.dispatcher.has_valid_lease() {
            return Err(DispatcherError::NotLeading("this JobManager may no longer be the leader".to_owned()));
        }
        self.run_query(|| self.ask_engine(request, &view)).await
    }

    async fn ask_engine(&self, request: &Request, view: &Arc<View>) -> Result<Vec<u8>, DispatcherError> {
        let checkpoints = self.checkpoints_for(request.snapshot)?;
        let request_json = serde_json::to_string(request).map_err(broken)?;

        // An idle instance knows the tables already.
        let Setup { limits, tables } = &*view.setup;
        let idle = &self.service.pool.idle_instances;
        let mut tables_json = String::new();
        let mut instance = match idle.take(&self.tenant, &view.setup) {
            Some(instance) => instance,
            None => {
                tables_json = serde_json::to_string(tables).map_err(broken)?;
                Box::pin(self.service.sandbox.open_postgres(&view.component, limits)).await.map_err(Failure::from)?
            }
        };

        let (host, mut report) = PostgresHost::new(self.tables(), Arc::clone(view), checkpoints);
        let outcome = instance.answer(&request_json, &tables_json, Box::new(host)).await;
        idle.keep(self.tenant.clone(), Arc::clone(&view.setup), instance);

        let report = report.try_recv().unwrap_or_default();
        match (outcome, report.failure) {
            (Ok(reply), _) => Ok(annotate(reply, report.notices, request.snapshot.is_some())),
            (_, Some(ReadFailure::Sql(error))) => Ok(reply_head(&Err(error))),
            (_, Some(ReadFailure::Cluster(error))) => Err(error),
            (Err(error), None) if error.kind == GuestErrorKind::Memory => {
                Err(too_much(&format_bytes(limits.memory_bytes_max)))
            }
            (Err(error), None) => Err(Failure::from(error).into()),
        }
    }

    fn checkpoints_for(&self, snapshot: Option<Snapshot>) -> Result<Checkpoints, DispatcherError> {
        let Some(snapshot) = snapshot else { return Ok(Checkpoints::Newest) };
        let held = &self.service.pool.held_snapshots;
        match snapshot.step {
            SnapshotStep::Take => held.set(&self.tenant, snapshot, Some(self.tables().pin_all()?)),
            SnapshotStep::Release => held.set(&self.tenant, snapshot, None),
            SnapshotStep::Reuse => {}
        }
        Ok(held.get(&self.tenant, snapshot).map_or(Checkpoints::Lost, Checkpoints::Held))
    }

    async fn new_view(&self, state: Arc<MetadataState>) -> Result<Arc<View>, DispatcherError> {
        let included = self.service.pool.postgres.get_or_try_init(|| {
            let sandbox = self.service.sandbox.clone();
            blocking(move || sandbox.included_postgres().map_err(DispatcherError::Invalid))
        });
        let (digest, component) = self.compiled(included.await?.clone()).await?;

        let limits = SandboxLimits {
            // The query's limit comes first, with its advice.
            call_deadline_ms: 2 * RUNNING_MAX.as_millis() as u64,
            ..self.query_limits(digest)
        };
        let setup = Setup { limits, tables: self.stored_tables()? };
        Ok(self.service.pool.views.insert(self.tenant.clone(), state, setup, component))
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
