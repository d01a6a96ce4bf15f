//! A tenant's stored tables: list them, and open their snapshots.

use std::time::Duration;

use millrace_connector_api::table::Table;
use millrace_rest_api::{self as api, CatalogObject, SqlColumn, TableChange, TableInfo, TableJob};
use millrace_sql_catalog::{Entry, ObjectKind, StoredColumns};
use millrace_table_core::{Listing, Object, SwapPolicy, TableState, TableVersion, is_version};
use millrace_types::suggestion;

use super::readers::Pinned;
use super::service::TenantTables;
use super::snapshot::TableSnapshot;
use crate::error::DispatcherError;

/// How long a reader waits for the first checkpoint of a table.
const FIRST_CHECKPOINT_WAIT: Duration = Duration::from_secs(20);
/// A table that is thawed changes without an entry in the metadata log.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Which version of a materialized table a reader wants.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    Current,
    Next,
}

pub(super) fn no_such_table(listing: &Listing, name: &str) -> DispatcherError {
    let known = listing.readable().filter_map(|(name, _)| name.split('.').next());
    let hint = match suggestion(name, known) {
        _ if listing.catalog.objects.contains_key(name) => {
            "the catalog only declares it, and holds none of its rows".to_owned()
        }
        Some(meant) => format!("did you mean \"{meant}\"?"),
        None => "GET /tables lists them".to_owned(),
    };
    DispatcherError::NotFound(format!("the cluster stores no table \"{name:.80}\"; {hint}"))
}

fn table_info(name: &str, columns: &StoredColumns, job: TableJob) -> TableInfo {
    let table = columns.schema.parse().and_then(|row_type| Table::new(name, row_type, &[]));
    let fields = table.iter().flat_map(|table| table.row_type.fields());
    TableInfo {
        name: name.to_owned(),
        columns: fields.map(|field| SqlColumn { name: field.name.clone(), type_name: field.of.to_string() }).collect(),
        key: columns.key.clone(),
        suspended: false,
        job,
        change: None,
    }
}

fn public_kind(kind: ObjectKind) -> api::ObjectKind {
    match kind {
        ObjectKind::Table => api::ObjectKind::Table,
        ObjectKind::MaterializedTable => api::ObjectKind::MaterializedTable,
        ObjectKind::View => api::ObjectKind::View,
        ObjectKind::Function => api::ObjectKind::Function,
    }
}

impl TenantTables {
    /// Returns the declared objects, by name.
    pub fn catalog_objects(&self) -> Result<Vec<CatalogObject>, DispatcherError> {
        let shown = |object: &Object| {
            let Entry { name, statement, uses, .. } = object.entry.clone();
            CatalogObject { name, kind: public_kind(object.kind), statement, uses }
        };
        Ok(self.catalog().listing()?.catalog.objects.values().map(shown).collect())
    }

    /// Returns the stored tables, by name.
    pub fn tables(&self) -> Result<Vec<TableInfo>, DispatcherError> {
        let listing = &self.catalog().listing()?;
        let of_jobs =
            listing.of_jobs().map(|(name, it)| table_info(name, &it.columns, self.catalog().table_job(listing, name)));
        let mut tables: Vec<_> = of_jobs.collect();
        let job = |version: &TableVersion| self.catalog().table_job(listing, &version.table);
        for Object { entry, materialized, .. } in listing.catalog.objects.values() {
            tables.extend(materialized.as_ref().map(|table| {
                TableInfo {
                    suspended: table.state() == TableState::Suspended,
                    change: table
                        .next
                        .as_ref()
                        .map(|next| TableChange { job: job(next), held: table.swap_policy == SwapPolicy::Held }),
                    ..table_info(&entry.name, &table.current.query.columns, job(&table.current))
                }
            }));
        }
        tables.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(tables)
    }

    /// Opens a table as its newest checkpoint has it.
    pub async fn snapshot(&self, name: &str) -> Result<TableSnapshot, DispatcherError> {
        let [snapshot] = self.open_tables([(name, Wanted::Current)]).await?;
        Ok(snapshot)
    }

    /// Opens a materialized table, and the changed query that is built beside it.
    pub async fn snapshots_of_change(&self, name: &str) -> Result<[TableSnapshot; 2], DispatcherError> {
        self.open_tables([(name, Wanted::Current), (name, Wanted::Next)]).await
    }

    async fn open_tables<const N: usize>(
        &self,
        wanted: [(&str, Wanted); N],
    ) -> Result<[TableSnapshot; N], DispatcherError> {
        let opened = self.open_all(&wanted).await?;
        opened.try_into().map_err(|_| DispatcherError::Internal("a table was not opened".to_owned()))
    }

    /// Opens several tables. Those of one job are of the same checkpoint.
    pub(crate) async fn snapshots(&self, names: &[String]) -> Result<Vec<TableSnapshot>, DispatcherError> {
        self.open_all(&names.iter().map(|name| (name.as_str(), Wanted::Current)).collect::<Vec<_>>()).await
    }

    /// Waits until a table has another checkpoint, and opens that.
    pub async fn snapshot_after(&self, name: &str, seen: &TableSnapshot) -> Result<TableSnapshot, DispatcherError> {
        let mut states = self.service.records.watch();
        loop {
            if let Ok(mut pinned) = self.pin(&[(name, Wanted::Current)])?
                && let Some(pinned) = pinned.pop()
                && !seen.is_of(&pinned.checkpoint)
            {
                return self.service.snapshots.open(&self.tenant, name, pinned).await;
            }
            if matches!(tokio::time::timeout(POLL_INTERVAL, states.changed()).await, Ok(None)) {
                return Err(not_leading());
            }
        }
    }

    async fn open_all(&self, wanted: &[(&str, Wanted)]) -> Result<Vec<TableSnapshot>, DispatcherError> {
        let mut states = self.service.records.watch();
        let deadline = tokio::time::Instant::now() + FIRST_CHECKPOINT_WAIT;
        let pinned = loop {
            match self.pin(wanted)? {
                Ok(pinned) => break pinned,
                Err(name) if !matches!(tokio::time::timeout_at(deadline, states.changed()).await, Ok(Some(_))) => {
                    return Err(DispatcherError::Conflict(format!(
                        "the table \"{name}\" has no rows until its job has completed a checkpoint: GET /tables shows \
                         that job"
                    )));
                }
                Err(_) => {}
            }
        };
        let mut snapshots = Vec::new();
        for ((name, _), pinned) in wanted.iter().zip(pinned) {
            snapshots.push(self.service.snapshots.open(&self.tenant, name, pinned).await?);
        }
        Ok(snapshots)
    }

    /// Pins the newest checkpoints of tables, or returns a table whose first one is still to come.
    fn pin<'a>(&self, wanted: &[(&'a str, Wanted)]) -> Result<Result<Vec<Pinned>, &'a str>, DispatcherError> {
        let mut pins = self.service.readers.lock();
        let listing = &self.catalog().listing()?;
        // Another leader may have served a newer checkpoint already.
        if !self.service.dispatcher.has_valid_lease() {
            return Err(not_leading());
        }
        let mut pinned = Vec::new();
        for (name, wanted) in wanted {
            let version = match (listing.catalog.materialized(name), wanted) {
                (Some(table), Wanted::Current) => Some(&table.current),
                (Some(table), Wanted::Next) if table.next.is_some() => table.next.as_ref(),
                (None, Wanted::Current) if !is_version(name) && listing.tables.contains_key(*name) => None,
                (None, Wanted::Current) => return Err(no_such_table(listing, name)),
                (_, Wanted::Next) => {
                    return Err(DispatcherError::NotFound(format!("the table \"{name}\" has no changed query")));
                }
            };
            let table = version.map_or(*name, |version| &version.table);
            let newest = listing.checkpoint(table);
            if let Some(pin) = pins.pin(&self.tenant, table, newest) {
                pinned.push(pin);
                continue;
            }

            let is_frozen_without_rows = newest.is_some();
            if is_frozen_without_rows {
                return Ok(Err(name));
            }

            // A job that is about to be restarted may still produce rows, however the last one has ended.
            if version.is_some_and(|version| version.declaration.is_due()) {
                return Ok(Err(name));
            }
            let status = self.catalog().table_job(listing, table).status;
            let ended = status.filter(|status| status.is_terminal()).map(|status| format!("it is {status}"));
            return match self.catalog().failure_of(listing, table).or(ended) {
                Some(why) => Err(DispatcherError::Conflict(format!(
                    "the table \"{name}\" has no rows, since its job has completed no checkpoint: {why}"
                ))),
                None => Ok(Err(name)),
            };
        }
        Ok(Ok(pinned))
    }
}

fn not_leading() -> DispatcherError {
    DispatcherError::NotLeading("this JobManager may no longer be the leader: retry the read".to_owned())
}
