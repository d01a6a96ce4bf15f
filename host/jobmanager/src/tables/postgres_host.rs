//! Serves the rows of stored tables to an instance that answers PostgreSQL's dialect.

use std::collections::BTreeMap;

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use millrace_postgres_calls::{REPLY_PORT, StoredTable, TableCall};
use millrace_sandbox::{HostError, LogLevel, LogSource, OperatorHost};
use millrace_types::{NodeId, TimerClock};
use millrace_wire::BatchView;

use super::rows::TableRows;
use super::snapshot::TableSnapshot;
use super::thread::too_much;
use crate::clock;
use crate::error::DispatcherError;

/// Maximum number of times that a statement names a stored table. Each holds two pages of rows.
const CURSORS_MAX: usize = 64;

/// Opens the tenant's tables of some names.
type Opener = Box<dyn FnOnce(Vec<String>) -> BoxFuture<'static, Result<Vec<TableSnapshot>, DispatcherError>> + Send>;

/// Between two statements it has its default, and so keeps no checkpoint from being deleted.
#[derive(Default)]
pub(crate) struct PostgresHost {
    tables: Vec<StoredTable>,
    opener: Option<Opener>,
    snapshots: BTreeMap<usize, TableSnapshot>,
    cursors: BTreeMap<u32, TableRows>,
    pub reply: Vec<u8>,
    /// Why the host has ended the call.
    pub failure: Option<DispatcherError>,
}

pub(crate) fn broken(reason: impl std::fmt::Display) -> DispatcherError {
    DispatcherError::Internal(format!("the query failed with an internal error: {reason}"))
}

fn read_only<T>() -> Result<T, HostError> {
    Err(HostError::Contract("a query can only scan tables".to_owned()))
}

impl PostgresHost {
    pub(crate) fn new(tables: Vec<StoredTable>, opener: Opener) -> Self {
        Self { tables, opener: Some(opener), ..Self::default() }
    }

    fn fail(&mut self, error: DispatcherError) -> HostError {
        HostError::Failed(self.failure.insert(error).to_string())
    }

    async fn open(&mut self, positions: Vec<usize>) -> Result<(), DispatcherError> {
        let names = positions.iter().map(|at| self.tables.get(*at).map(|table| table.name.clone()));
        let names: Vec<_> = names.collect::<Option<_>>().ok_or_else(|| broken("the request names no table"))?;
        let open = self.opener.take().ok_or_else(|| broken("it opens its tables twice"))?;
        for (at, snapshot) in positions.into_iter().zip(open(names).await?) {
            snapshot.check_columns(&self.tables[at].schema, &self.tables[at].key)?;
            self.snapshots.insert(at, snapshot);
        }
        Ok(())
    }

    async fn call(&mut self, json: &[u8]) -> Result<(), DispatcherError> {
        match serde_json::from_slice(json).map_err(broken)? {
            TableCall::Open(positions) => self.open(positions).await,
            TableCall::Read { cursor, table, keys } => {
                let snapshot = self.snapshots.get(&table).ok_or_else(|| broken("its table is not open"))?;
                let entry_key = |key: &Vec<String>| {
                    snapshot.table().entry_key(&key.iter().map(|text| Some(text.as_str())).collect::<Vec<_>>()).ok()
                };
                let keys = keys.and_then(|keys| keys.iter().map(entry_key).collect());
                let rows = TableRows::begin(snapshot.clone(), keys).await;
                self.cursors.insert(cursor, rows);
                if self.cursors.len() > CURSORS_MAX { Err(too_much(&format!("{CURSORS_MAX} scans"))) } else { Ok(()) }
            }
        }
    }

    async fn page(&mut self, cursor: u32) -> Result<Vec<u8>, DispatcherError> {
        let rows = self.cursors.get_mut(&cursor).ok_or_else(|| broken("it has no such cursor"))?;
        rows.next_batch().await
    }
}

#[async_trait]
impl OperatorHost for PostgresHost {
    async fn emit(&mut self, _: NodeId, port: u32, batch: Bytes) -> Result<(), HostError> {
        for row in BatchView::parse(batch).map_err(|error| HostError::Contract(error.to_string()))?.rows() {
            match port {
                REPLY_PORT => self.reply.extend_from_slice(row.payload),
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
