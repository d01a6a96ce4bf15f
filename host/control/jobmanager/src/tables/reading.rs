//! A tenant's stored tables: list them, and open their snapshots.

use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::table::Table;
use millrace_job_core::{CheckpointView, JobView};
use millrace_rest_api::{self as api, CatalogObject, SqlColumn, TableChange, TableInfo, TableJob};
use millrace_sql_catalog::{Entry, ObjectKind, StoredColumns};
use millrace_table_core::{Listing, Object, SwapPolicy, TableState, TableVersion, is_version};
use millrace_types::{JobId, Role, suggestion};
use tokio::sync::watch;

use super::health::TableHealth;
use super::readers::Pinned;
use super::service::TenantTables;
use super::snapshot::TableSnapshot;
use super::warnings;
use crate::error::DispatcherError;
use crate::planning::headers::visible_sql;

/// How long a reader waits for the first checkpoint of a table.
const FIRST_CHECKPOINT_WAIT: Duration = Duration::from_secs(20);
/// How long a listing waits for the checkpoints that have its tables' warnings. It must also work if storage is down.
const WARNINGS_WAIT: Duration = Duration::from_secs(2);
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

/// Returns the version that a reader wants, or `None` for a table that a job fills.
fn version_of<'a>(
    listing: &'a Listing,
    name: &str,
    wanted: Wanted,
) -> Result<Option<&'a TableVersion>, DispatcherError> {
    match (listing.catalog.materialized(name), wanted) {
        (Some(table), Wanted::Current) => Ok(Some(&table.current)),
        (Some(table), Wanted::Next) if table.next.is_some() => Ok(table.next.as_ref()),
        (None, Wanted::Current) if !is_version(name) && listing.tables.contains_key(name) => Ok(None),
        (None, Wanted::Current) => Err(no_such_table(listing, name)),
        (_, Wanted::Next) => Err(DispatcherError::NotFound(format!("the table \"{name}\" has no changed query"))),
    }
}

fn table_info(name: &str, columns: &StoredColumns, (job, health): (TableJob, TableHealth)) -> TableInfo {
    let table = columns.schema.parse().and_then(|row_type| Table::new(name, row_type, &[]));
    let fields = table.iter().flat_map(|table| table.row_type.fields());
    TableInfo {
        name: name.to_owned(),
        columns: fields.map(|field| SqlColumn { name: field.name.clone(), type_name: field.of.to_string() }).collect(),
        key: columns.key.clone(),
        suspended: false,
        status: health.status,
        lag_ms: health.lag_ms,
        job,
        missing_input: None,
        skipped_records: None,
        data_warnings: None,
        warnings: Vec::new(),
        warning_codes: Vec::new(),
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
    /// Returns the declared objects by name, as a user with this role may see them.
    pub fn catalog_objects(&self, role: Role) -> Result<Vec<CatalogObject>, DispatcherError> {
        let shown = |object: &Object| {
            let Entry { name, statement, uses, .. } = object.entry.clone();
            CatalogObject { name, kind: public_kind(object.kind), statement: visible_sql(&statement, role), uses }
        };
        Ok(self.catalog().listing()?.catalog.objects.values().map(shown).collect())
    }

    /// Returns the stored tables, by name.
    pub async fn tables(&self) -> Result<Vec<TableInfo>, DispatcherError> {
        let stats = self.stats().await;
        let listing = &self.catalog().listing()?;
        let describe = |table: &str| {
            let health = self.health(listing, table, &stats);
            (TableJob { error: health.error.clone(), ..self.catalog().table_job(listing, table) }, health)
        };

        let mut tables: Vec<_> =
            listing.of_jobs().map(|(name, it)| table_info(name, &it.columns, describe(name))).collect();
        for (name, table) in listing.catalog.materialized_tables() {
            let change = table.next.as_ref().map(|next| {
                let (job, health) = describe(&next.table);
                TableChange { status: health.status, job, held: table.swap_policy == SwapPolicy::Held }
            });
            let current = table_info(name, &table.current.query.columns, describe(&table.current.table));
            let missing_input = table.current.missing_input.clone();
            tables.push(TableInfo {
                missing_input,
                suspended: table.state() == TableState::Suspended,
                change,
                ..current
            });
        }
        tables.sort_by(|a, b| a.name.cmp(&b.name));

        let deadline = tokio::time::Instant::now() + WARNINGS_WAIT;
        for info in &mut tables {
            let table = listing.catalog.materialized(&info.name).map_or(&info.name, |table| &table.current.table);
            let found = self.listed_warnings(listing, table, &stats, deadline).await;
            info.skipped_records = found.as_deref().map(warnings::skipped_records);
            info.data_warnings = found;
        }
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
        let mut views = self.job_views(seen.job());
        loop {
            let completed = views.as_ref().map(|views| views.borrow().checkpoints.counts.completed);
            if let Ok((mut pinned, _)) = self.pin(&[(name, Wanted::Current)])?
                && let Some(pinned) = pinned.pop()
                && (!seen.is_of(&pinned.checkpoint)
                    || self.confirmation(&pinned).is_some_and(|newest| newest.id > seen.checkpoint()))
            {
                return self.open_pinned(name, pinned).await;
            }

            // An unchanged checkpoint shows only in the view of its job.
            let next_checkpoint = async {
                views
                    .as_mut()?
                    .wait_for(|view| Some(view.checkpoints.counts.completed) != completed)
                    .await
                    .ok()
                    .map(drop)
            };
            tokio::select! {
                Some(()) = next_checkpoint => {}
                changed = tokio::time::timeout(POLL_INTERVAL, states.changed()) => {
                    if matches!(changed, Ok(None)) {
                        return Err(not_leading());
                    }
                }
            }
        }
    }

    fn job_views(&self, job: JobId) -> Option<watch::Receiver<JobView>> {
        Some(self.service.catalogs.registry.of_tenant(&self.tenant, job)?.view)
    }

    /// Returns the newest checkpoint that has the pinned rows, if this leader has completed one.
    fn confirmation(&self, pinned: &Pinned) -> Option<Arc<CheckpointView>> {
        let views = self.job_views(pinned.checkpoint.job)?;
        views.borrow().checkpoints.newest_at(&pinned.checkpoint.pointer.folder).cloned()
    }

    async fn open_pinned(&self, name: &str, pinned: Pinned) -> Result<TableSnapshot, DispatcherError> {
        let confirmation = self.confirmation(&pinned);
        Ok(self.service.snapshots.open(&self.tenant, name, pinned).await?.confirmed_by(confirmation))
    }

    async fn open_all(&self, wanted: &[(&str, Wanted)]) -> Result<Vec<TableSnapshot>, DispatcherError> {
        let mut states = self.service.records.watch();
        let deadline = tokio::time::Instant::now() + FIRST_CHECKPOINT_WAIT;
        let stats = self.stats().await;
        let (pinned, listing) = loop {
            match self.pin(wanted)? {
                Ok(found) => break found,
                Err(name) if !matches!(tokio::time::timeout_at(deadline, states.changed()).await, Ok(Some(_))) => {
                    let table = self.tables().await?.into_iter().find(|table| table.name == name);
                    let obstacle = table.and_then(|table| table.job.error);
                    let why = obstacle.as_deref().unwrap_or("GET /tables shows that job");
                    return Err(DispatcherError::Conflict(format!(
                        "the table \"{name}\" has no rows until its job has completed a checkpoint: {why}"
                    )));
                }
                Err(_) => {}
            }
        };
        let mut snapshots = Vec::new();
        for ((name, wanted), pinned) in wanted.iter().zip(pinned) {
            let table = version_of(&listing, name, *wanted)?.map_or(*name, |version| &version.table);
            let health = self.health(&listing, table, &stats);
            let mut snapshot = self.open_pinned(name, pinned).await?;

            let next = listing.catalog.materialized(name).and_then(|it| it.next.as_ref());
            if let Some(next) = next.filter(|next| next.table != table) {
                let rebuild = self.health(&listing, &next.table, &stats);
                snapshot.rebuild_error = rebuild.error.filter(|_| rebuild.status == api::TableStatus::Failed);
            }

            let warnings = warnings::for_readers(&listing, table, snapshot.job_warnings());
            snapshots.push(snapshot.with_health(health, warnings));
        }
        Ok(snapshots)
    }

    /// Pins the newest checkpoints of tables, or returns a table whose first one is still to come.
    fn pin<'a>(
        &self,
        wanted: &[(&'a str, Wanted)],
    ) -> Result<Result<(Vec<Pinned>, Listing), &'a str>, DispatcherError> {
        let mut pins = self.service.readers.lock();
        let listing = self.catalog().listing()?;
        // Another leader may have served a newer checkpoint already.
        if !self.service.dispatcher.has_valid_lease() {
            return Err(not_leading());
        }
        let mut pinned = Vec::new();
        for (name, wanted) in wanted {
            let version = version_of(&listing, name, *wanted)?;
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
            let status = self.catalog().table_job(&listing, table).status;
            let ended = status.filter(|status| status.is_terminal()).map(|status| format!("it is {status}"));
            return match self.catalog().failure_of(&listing, table).or(ended) {
                Some(why) => Err(DispatcherError::Conflict(format!(
                    "the table \"{name}\" has no rows, since its job has completed no checkpoint: {why}"
                ))),
                None => Ok(Err(name)),
            };
        }
        Ok(Ok((pinned, listing)))
    }
}

fn not_leading() -> DispatcherError {
    DispatcherError::NotLeading("this JobManager may no longer be the leader: retry the read".to_owned())
}
