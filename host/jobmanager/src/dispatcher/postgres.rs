//! Hands a statement of the PostgreSQL port to an instance in the sandbox.

use futures::FutureExt;
use millrace_graph::GuestCode;
use millrace_postgres_calls::{OPERATOR_NODE, ROWS_BYTES_MAX, StoredTable};
use millrace_sandbox::{GuestErrorKind, OperatorSpec};
use millrace_types::{Failure, MIN_EVENT_TIME, NodeId, SandboxLimits, format_bytes};
use millrace_wire::{BatchBuilder, BatchFlags};

use crate::dispatcher::TenantDispatcher;
use crate::error::{DispatcherError, blocking};
use crate::tables::catalog::Columns;
use crate::tables::postgres_host::{PostgresHost, broken};
use crate::tables::query::open_spec;
use crate::tables::thread::{RUNNING_MAX, too_much};

const NODE: NodeId = NodeId(OPERATOR_NODE);
/// What an instance may emit besides its rows.
const CALLS_BYTES_MAX: usize = 8 * 1024 * 1024;

fn operator() -> OperatorSpec {
    let [uid, name] = ["postgres"; 2].map(str::to_owned);
    OperatorSpec { node: NODE, uid, name, code: GuestCode::default(), watermark: MIN_EVENT_TIME }
}

impl TenantDispatcher {
    /// Takes the JSON of a request of `millrace-postgres-calls`, and returns its reply.
    pub async fn answer_postgres(&self, request: &str) -> Result<Vec<u8>, DispatcherError> {
        let sandbox = self.services.bundles.sandbox().clone();
        let included = self.services.tables.postgres.get_or_try_init(|| {
            let sandbox = sandbox.clone();
            blocking(move || sandbox.included_postgres().map_err(DispatcherError::Invalid))
        });
        let (digest, component) = self.compiled(included.await?.clone()).await?;
        let tables = self.stored_tables()?;
        let mut input = BatchBuilder::new(BatchFlags::default());
        input.push(None, None, &serde_json::to_vec(&tables).map_err(broken)?);
        input.push(None, None, request.as_bytes());
        let limits = SandboxLimits {
            // The thread's limit comes first, with its advice.
            call_deadline_ms: 2 * RUNNING_MAX.as_millis() as u64,
            output_bytes_per_call_max: (ROWS_BYTES_MAX + CALLS_BYTES_MAX) as u64,
            ..self.query_limits(digest)
        };
        let tenant = self.clone();
        self.run_query(async move || {
            let memory = limits.memory_bytes_max;
            let idle = &tenant.services.tables.idle_instances;
            let mut instance = match idle.take(&tenant.tenant, &limits) {
                Some(instance) => instance,
                None => {
                    let spec = open_spec(vec![operator()], limits.clone());
                    Box::pin(sandbox.open(&component, spec, Box::default())).await.map_err(Failure::from)?
                }
            };
            let owner = tenant.clone();
            let open = move |names: Vec<String>| async move { owner.snapshots(&names).await }.boxed();
            *instance.host_mut() = PostgresHost::new(tables, Box::new(open));
            let outcome = instance.process(NODE, 0, &input.finish()).await;
            let PostgresHost { reply, failure, .. } = std::mem::take(instance.host_mut());
            idle.keep(tenant.tenant.clone(), limits, instance);
            outcome.map(|()| reply).map_err(|error| match (failure, error.kind) {
                (Some(failure), _) => failure,
                (None, GuestErrorKind::Memory) => too_much(&format_bytes(memory)),
                (None, _) => Failure::from(error).into(),
            })
        })
        .await
    }

    fn stored_tables(&self) -> Result<Vec<StoredTable>, DispatcherError> {
        let listing = self.table_listing()?;
        let materialized =
            listing.catalog.objects.iter().filter_map(|(name, it)| Some((name, it.entry.stored.as_ref()?)));
        let table = |(name, Columns { schema, key }): (&String, &Columns)| StoredTable {
            name: name.clone(),
            schema: schema.clone(),
            key: key.clone(),
        };
        Ok(materialized.chain(listing.of_jobs().map(|(name, table)| (name, &table.columns))).map(table).collect())
    }
}
