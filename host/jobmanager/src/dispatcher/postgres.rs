//! Hands a statement of the PostgreSQL port to a new instance in the sandbox, and serves it the rows of stored tables.

use std::collections::BTreeMap;

use async_trait::async_trait;
use bytes::Bytes;
use millrace_graph::GuestCode;
use millrace_postgres_calls::{OPERATOR_NODE, REPLY_PORT, ROWS_BYTES_MAX, StoredTable, TableCall};
use millrace_sandbox::{GuestErrorKind, HostError, LogLevel, LogSource, OperatorHost, OperatorSpec};
use millrace_types::{BATCH_BYTES, Failure, MIN_EVENT_TIME, NodeId, SandboxLimits, TimerClock, format_bytes};
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};

use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::error::{DispatcherError, blocking};
use crate::tables::catalog::Columns;
use crate::tables::changes::TableChanges;
use crate::tables::query::open_spec;
use crate::tables::snapshot::TableSnapshot;
use crate::tables::thread::{RUNNING_MAX, Throttle, too_much};

const NODE: NodeId = NodeId(OPERATOR_NODE);
/// Maximum number of times that a statement names a stored table. Each holds a page of rows.
const CURSORS_MAX: usize = 64;
/// What an instance may emit besides its rows.
const CALLS_BYTES_MAX: usize = 8 * 1024 * 1024;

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
        self.run_query(async move |throttle| {
            let memory = limits.memory_bytes_max;
            let [uid, name] = ["postgres"; 2].map(str::to_owned);
            let operator =
                OperatorSpec { node: NODE, uid, name, code: GuestCode::default(), watermark: MIN_EVENT_TIME };
            let host = Box::new(TablesHost { tenant, tables, throttle, state: State::default() });
            let mut instance =
                sandbox.open(&component, open_spec(vec![operator], limits), host).await.map_err(Failure::from)?;
            let outcome = instance.process(NODE, 0, &input.finish()).await;
            let State { reply, failure, .. } = std::mem::take(&mut instance.host_mut().state);
            throttle.pause().await;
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

fn broken(reason: impl std::fmt::Display) -> DispatcherError {
    DispatcherError::Internal(format!("a query has gone wrong: {reason}"))
}

fn read_only<T>() -> Result<T, HostError> {
    Err(HostError::Contract("a query can only scan tables".to_owned()))
}

struct TablesHost {
    tenant: TenantDispatcher,
    tables: Vec<StoredTable>,
    throttle: Throttle,
    state: State,
}

#[derive(Default)]
struct State {
    snapshots: BTreeMap<usize, TableSnapshot>,
    cursors: BTreeMap<u32, TableChanges>,
    reply: Vec<u8>,
    /// Why the host has ended the call.
    failure: Option<DispatcherError>,
}

impl TablesHost {
    fn fail(&mut self, error: DispatcherError) -> HostError {
        HostError::Failed(self.state.failure.insert(error).to_string())
    }

    async fn open(&mut self, positions: Vec<usize>) -> Result<(), DispatcherError> {
        let names = positions.iter().map(|at| self.tables.get(*at).map(|table| table.name.clone()));
        let names: Vec<_> = names.collect::<Option<_>>().ok_or_else(|| broken("it names no table"))?;
        for (at, snapshot) in positions.into_iter().zip(self.tenant.snapshots(&names).await?) {
            let StoredTable { name, schema, key } = &self.tables[at];
            let table = snapshot.table();
            if schema.parse().as_ref() != Ok(&*table.row_type) || table.key() != *key {
                return Err(DispatcherError::Unavailable(format!("the table \"{name}\" has just changed: try again")));
            }
            self.state.snapshots.insert(at, snapshot);
        }
        Ok(())
    }

    async fn call(&mut self, json: &[u8]) -> Result<(), DispatcherError> {
        match serde_json::from_slice(json).map_err(broken)? {
            TableCall::Open(positions) => self.open(positions).await,
            TableCall::Read { cursor, table, keys } => {
                let snapshot = self.state.snapshots.get(&table).ok_or_else(|| broken("its table is not open"))?;
                let entry_key = |key: &Vec<String>| {
                    snapshot.table().entry_key(&key.iter().map(|text| Some(text.as_str())).collect::<Vec<_>>()).ok()
                };
                let keys = keys.and_then(|keys| keys.iter().map(entry_key).collect());
                self.state.cursors.insert(cursor, TableChanges::new(None, snapshot.clone(), keys));
                if self.state.cursors.len() > CURSORS_MAX {
                    Err(too_much(&format!("{CURSORS_MAX} scans")))
                } else {
                    Ok(())
                }
            }
        }
    }

    async fn page(&mut self, cursor: u32) -> Result<Vec<u8>, DispatcherError> {
        self.throttle.pause().await;
        let rows = self.state.cursors.get_mut(&cursor).ok_or_else(|| broken("it has no such cursor"))?;
        let mut batch = BatchBuilder::new(BatchFlags::default());
        rows.fill().await?;
        while batch.byte_len() < BATCH_BYTES as usize
            && let Some(change) = rows.pop()
        {
            batch.push(None, None, &change.after.unwrap_or_default());
        }
        Ok(batch.finish().into())
    }
}

#[async_trait]
impl OperatorHost for TablesHost {
    async fn emit(&mut self, _: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        for row in BatchView::parse(batch).map_err(|error| HostError::Contract(error.to_string()))?.rows() {
            match port {
                REPLY_PORT => self.state.reply.extend_from_slice(row.payload),
                _ => self.call(row.payload).await.map_err(|error| self.fail(error))?,
            }
        }
        Ok(())
    }

    async fn scan(&mut self, cursor: u32, _: &[u8], _: Option<&[u8]>, _: u32) -> Result<Vec<u8>, HostError> {
        self.page(cursor).await.map_err(|error| self.fail(error))
    }

    fn emit_watermark(&mut self, _: NodeId, _: i64) -> Result<(), HostError> {
        read_only()
    }

    async fn get(&mut self, _: u32, _: Bytes) -> Result<Vec<u8>, HostError> {
        read_only()
    }

    async fn put(&mut self, _: u32, _: Bytes) -> Result<(), HostError> {
        read_only()
    }

    async fn set_timers(&mut self, _: NodeId, _: TimerClock, _: Bytes) -> Result<(), HostError> {
        read_only()
    }

    fn now_ms(&mut self) -> i64 {
        clock::now().0.cast_signed()
    }

    fn log(&mut self, _: LogLevel, line: &str, _: LogSource) {
        tracing::debug!(line, "log output of a query");
    }
}
