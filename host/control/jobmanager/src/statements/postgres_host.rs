//! Serves the rows of stored tables to the PostgreSQL query engine.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use millrace_postgres_calls::{Error, StoredTable};
use millrace_sandbox::{HostError, PostgresStorage};
use tokio::sync::oneshot;

use super::limits::too_much;
use super::postgres_view::{OpenTables, View};
use crate::error::DispatcherError;
use crate::tables::pinning::PinnedTables;
use crate::tables::rows::TableRows;
use crate::tables::service::TenantTables;
use crate::tables::snapshot::TableSnapshot;

/// Maximum number of times that a statement names a stored table. Each holds two pages of rows.
const CURSORS_MAX: usize = 64;

/// Which checkpoints a statement reads.
pub(super) enum Checkpoints {
    Newest,
    /// Those of its transaction's snapshot.
    Held(Arc<PinnedTables>),
    /// That snapshot is gone. Statements that read no table, such as `ROLLBACK`, still work.
    Lost,
}

/// Why the host has failed the engine's call. The sandbox passes on only a text.
pub(super) enum ReadFailure {
    Sql(Error),
    Cluster(DispatcherError),
}

impl From<DispatcherError> for ReadFailure {
    fn from(error: DispatcherError) -> Self {
        Self::Cluster(error)
    }
}

/// What the host has to tell when the statement has ended.
#[derive(Default)]
pub(super) struct Report {
    pub failure: Option<ReadFailure>,
    pub notices: Vec<String>,
}

/// The snapshots and cursors of one statement. Its checkpoints are retained until it is dropped.
pub(super) struct PostgresHost {
    tables: TenantTables,
    view: Arc<View>,
    checkpoints: Checkpoints,
    opened: Option<OpenTables>,
    cursors: BTreeMap<u32, TableRows>,
    report: Report,
    report_to: Option<oneshot::Sender<Report>>,
}

pub(crate) fn broken(reason: impl std::fmt::Display) -> DispatcherError {
    DispatcherError::Internal(format!("the query failed with an internal error: {reason}"))
}

impl PostgresHost {
    /// The receiver gets the report when the host is dropped.
    pub(super) fn new(
        tables: TenantTables,
        view: Arc<View>,
        checkpoints: Checkpoints,
    ) -> (Self, oneshot::Receiver<Report>) {
        let (sender, receiver) = oneshot::channel();
        let host = Self {
            tables,
            view,
            checkpoints,
            opened: None,
            cursors: BTreeMap::new(),
            report: Report::default(),
            report_to: Some(sender),
        };
        (host, receiver)
    }

    fn fail(&mut self, failure: impl Into<ReadFailure>) -> HostError {
        self.report.failure = Some(failure.into());
        HostError::Failed("a table cannot be read".to_owned())
    }

    fn table(&self, index: u32) -> Result<&StoredTable, DispatcherError> {
        self.view.setup.tables.get(index as usize).ok_or_else(|| broken("the request names no table"))
    }

    async fn open(&self, indexes: &[u32]) -> Result<OpenTables, ReadFailure> {
        if indexes.is_empty() {
            return Ok(OpenTables::default());
        }
        match &self.checkpoints {
            Checkpoints::Newest if let Some(opened) = self.view.opened(indexes) => Ok(opened),
            Checkpoints::Newest => Ok(Box::pin(self.open_newest(indexes)).await?),
            Checkpoints::Held(pinned) => Box::pin(self.open_held(pinned, indexes)).await,
            Checkpoints::Lost => Err(ReadFailure::Sql(Error::lost_snapshot())),
        }
    }

    async fn open_newest(&self, indexes: &[u32]) -> Result<OpenTables, DispatcherError> {
        let mut names = Vec::new();
        for index in indexes {
            names.push(self.table(*index)?.name.clone());
        }

        let snapshots = self.tables.snapshots(&names).await?;
        let opened: OpenTables = Arc::new(indexes.iter().copied().zip(snapshots).collect());
        for (index, snapshot) in &*opened {
            // The table may have been replaced since the engine was given its schema.
            let table = self.table(*index)?;
            snapshot.check_columns(&table.schema, &table.key)?;
        }
        self.view.keep_open(&opened);
        Ok(opened)
    }

    async fn open_held(&self, pinned: &PinnedTables, indexes: &[u32]) -> Result<OpenTables, ReadFailure> {
        let mut opened = BTreeMap::new();
        for index in indexes {
            let StoredTable { name, schema, key } = self.table(*index)?;
            let snapshot = self.tables.open_as_pinned(pinned, name).await?;
            let Some(snapshot) = snapshot.filter(|snapshot| snapshot.check_columns(schema, key).is_ok()) else {
                let message = format!(
                    "the table \"{name}\" had other columns or no checkpoint when the transaction began; retry the transaction"
                );
                return Err(ReadFailure::Sql(Error::new("40001", message)));
            };
            opened.insert(*index, snapshot);
        }
        Ok(Arc::new(opened))
    }

    async fn bytes_of(&self, index: u32) -> Result<u64, DispatcherError> {
        let pinned = self.tables.pin_all()?;
        let snapshot = self.tables.open_as_pinned(&pinned, &self.table(index)?.name).await?;
        Ok(snapshot.map_or(0, |snapshot| snapshot.bytes()))
    }
}

impl Drop for PostgresHost {
    fn drop(&mut self) {
        if let Some(sender) = self.report_to.take() {
            // Nobody listens if the statement was cancelled.
            let _ = sender.send(std::mem::take(&mut self.report));
        }
    }
}

#[async_trait]
impl PostgresStorage for PostgresHost {
    async fn open_tables(&mut self, tables: Vec<u32>) -> Result<(), HostError> {
        if self.opened.is_some() {
            return Err(self.fail(broken("it opens its tables twice")));
        }

        let opened = self.open(&tables).await.map_err(|error| self.fail(error))?;
        self.report.notices = opened.values().flat_map(TableSnapshot::notices).collect();
        self.opened = Some(opened);
        Ok(())
    }

    async fn table_bytes(&mut self, table: u32) -> Result<u64, HostError> {
        self.bytes_of(table).await.map_err(|error| self.fail(error))
    }

    async fn start_scan(&mut self, cursor: u32, table: u32, keys: Option<Vec<Vec<String>>>) -> Result<(), HostError> {
        let Some(snapshot) = self.opened.as_ref().and_then(|opened| opened.get(&table)) else {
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
