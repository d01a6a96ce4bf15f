//! Serves the rows of stored tables to the PostgreSQL query engine.

use std::collections::BTreeMap;

use async_trait::async_trait;
use futures::future::BoxFuture;
use millrace_postgres_calls::StoredTable;
use millrace_sandbox::{HostError, PostgresStorage};
use tokio::sync::oneshot;

use super::thread::too_much;
use crate::error::DispatcherError;
use crate::tables::rows::TableRows;
use crate::tables::snapshot::TableSnapshot;

/// Maximum number of times that a statement names a stored table. Each holds two pages of rows.
const CURSORS_MAX: usize = 64;

/// Opens the tenant's tables of some names.
type Opener = Box<dyn FnOnce(Vec<String>) -> BoxFuture<'static, Result<Vec<TableSnapshot>, DispatcherError>> + Send>;

/// The snapshots and cursors of one statement. Its checkpoints are retained until it is dropped.
pub(crate) struct PostgresHost {
    tables: Vec<StoredTable>,
    opener: Option<Opener>,
    /// By index in `tables`.
    snapshots: BTreeMap<u32, TableSnapshot>,
    cursors: BTreeMap<u32, TableRows>,
    failure: Option<oneshot::Sender<DispatcherError>>,
}

pub(crate) fn broken(reason: impl std::fmt::Display) -> DispatcherError {
    DispatcherError::Internal(format!("the query failed with an internal error: {reason}"))
}

impl PostgresHost {
    /// If the host fails the engine's call, the receiver gets the original error. The sandbox reports only its text.
    pub(crate) fn new(tables: Vec<StoredTable>, opener: Opener) -> (Self, oneshot::Receiver<DispatcherError>) {
        let (sender, receiver) = oneshot::channel();
        let host = Self {
            tables,
            opener: Some(opener),
            snapshots: BTreeMap::new(),
            cursors: BTreeMap::new(),
            failure: Some(sender),
        };
        (host, receiver)
    }

    fn fail(&mut self, error: DispatcherError) -> HostError {
        let message = error.to_string();
        if let Some(sender) = self.failure.take() {
            // Nobody listens if the statement was cancelled.
            let _ = sender.send(error);
        }
        HostError::Failed(message)
    }

    async fn take_snapshots(&mut self, indexes: Vec<u32>) -> Result<(), DispatcherError> {
        let mut names = Vec::new();
        for index in &indexes {
            let table = self.tables.get(*index as usize).ok_or_else(|| broken("the request names no table"))?;
            names.push(table.name.clone());
        }

        let open = self.opener.take().ok_or_else(|| broken("it opens its tables twice"))?;
        for (index, snapshot) in indexes.into_iter().zip(open(names).await?) {
            // The table may have been replaced since the engine was given its schema.
            let table = &self.tables[index as usize];
            snapshot.check_columns(&table.schema, &table.key)?;
            self.snapshots.insert(index, snapshot);
        }
        Ok(())
    }
}

#[async_trait]
impl PostgresStorage for PostgresHost {
    async fn open_tables(&mut self, tables: Vec<u32>) -> Result<(), HostError> {
        self.take_snapshots(tables).await.map_err(|error| self.fail(error))
    }

    async fn start_scan(&mut self, cursor: u32, table: u32, keys: Option<Vec<Vec<String>>>) -> Result<(), HostError> {
        let Some(snapshot) = self.snapshots.get(&table) else {
            return Err(self.fail(broken("its table is not open")));
        };

        // If any key cannot be encoded, the whole table is scanned.
        let encode_key = |key: &Vec<String>| {
            let columns: Vec<_> = key.iter().map(|text| Some(text.as_str())).collect();
            snapshot.table().entry_key(&columns).ok()
        };
        let keys = keys.and_then(|keys| keys.iter().map(encode_key).collect());

        let rows = TableRows::begin(snapshot.clone(), keys).await;
        self.cursors.insert(cursor, rows);
        if self.cursors.len() > CURSORS_MAX {
            return Err(self.fail(too_much(&format!("{CURSORS_MAX} scans"))));
        }
        Ok(())
    }

    async fn next_batch(&mut self, cursor: u32) -> Result<Vec<u8>, HostError> {
        let Some(rows) = self.cursors.get_mut(&cursor) else {
            return Err(self.fail(broken("it has no such cursor")));
        };
        rows.next_batch().await.map_err(|error| self.fail(error))
    }
}
