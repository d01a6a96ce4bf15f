//! A tenant's stored tables: list them, and open their snapshots.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_connector_api::table::Table;
use millrace_graph::StreamGraph;
use millrace_job_core::CompletedCheckpoint;
use millrace_rest_api::{SqlColumn, TableChange, TableInfo, TableJob};
use millrace_types::{FailureKind, JobStatus, ProtocolVersion, suggestion};

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;
use crate::job::interface::Interface;
use crate::job::run_settings::DECLARATION;
use crate::tables::catalog::{Columns, Object, TableVersion, is_version};
use crate::tables::directory::{Listing, table_of};
use crate::tables::readers::Pinned;
use crate::tables::snapshot::TableSnapshot;

/// How long a reader waits for the first checkpoint of a table.
const FIRST_CHECKPOINT_WAIT: Duration = Duration::from_secs(20);
/// A table that is thawed changes without an entry in the metadata log.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// The size of the catalog from which nothing is added. The rest is for the leader's notes on tables.
pub(super) const CATALOG_FULL_BYTES: usize = 768 * 1024;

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

fn table_info(name: &str, columns: &Columns, job: TableJob) -> TableInfo {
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

impl TenantDispatcher {
    pub(super) fn table_listing(&self) -> Result<Listing, DispatcherError> {
        self.services.tables.directory.list(&self.services.records.state(), &self.tenant)
    }

    /// Returns why the job of a table was refused, or has failed for good.
    pub(super) fn failure_of(&self, listing: &Listing, table: &str) -> Option<String> {
        listing
            .catalog
            .version(table)
            .and_then(|version| version.error.clone())
            .or_else(|| self.ending_of(listing, table))
    }

    /// Returns why the last job of a table has ended, unless it was meant to.
    pub(super) fn ending_of(&self, listing: &Listing, table: &str) -> Option<String> {
        let Some(job) = listing.tables.get(table).and_then(|listed| listed.job.as_ref()) else {
            return listing.catalog.version(table).filter(|it| !it.is_due && !it.is_changing)?.ending.clone();
        };
        if !job.status.is_terminal() {
            return None;
        }
        if job.status == JobStatus::Canceled && is_version(table) {
            return Some("its job was cancelled; restart it with ALTER MATERIALIZED TABLE … RESUME".to_owned());
        }
        let was_stopped =
            job.status == JobStatus::Finished && job.checkpoints.last().is_some_and(|last| last.kind.is_savepoint());
        if was_stopped && listing.catalog.should_run(table) {
            return Some("its job was stopped; restart it with ALTER MATERIALIZED TABLE … RESUME".to_owned());
        }
        let last = job.failure.as_ref()?;
        // The leader ends a job that keeps failing, and that failure hides the cause.
        let history = self.job_of(job).view.exceptions;
        let mut failures = history.entries.iter().map(|entry| &entry.failure);
        let cause = failures.find(|it| it.kind != FailureKind::Checkpoint).unwrap_or(last);
        Some(Interface::of(&job.submission).adapt(cause).to_string())
    }

    pub(super) fn table_job(&self, listing: &Listing, table: &str) -> TableJob {
        let job = listing.tables.get(table).and_then(|listed| listed.job.as_ref());
        let pointer = listing.checkpoint(table).map(|checkpoint| &checkpoint.pointer);
        let completed_at = pointer.map(|pointer| pointer.completed_at);
        let live = job.filter(|job| !job.status.is_terminal()).map(|job| self.job_of(job).view);
        let interface = job.map_or(Interface::Bundle, |job| Interface::of(&job.submission));
        let trouble = live.as_ref().and_then(|view| {
            let recent = view.exceptions.entries.first().filter(|entry| Some(entry.at) > completed_at);
            view.waiting
                .as_ref()
                .filter(|it| it.slots_have < it.slots_needed)
                .map(|it| format!("its job {it}"))
                .or(recent.map(|entry| interface.adapt(&entry.failure).to_string()))
        });
        TableJob {
            jobid: job.map(|job| job.submission.id.to_string()),
            status: live.map(|view| view.status).or(job.map(|job| job.status)),
            checkpoint: pointer.map(|pointer| pointer.id.0),
            completed_at: completed_at.map(|at| at.0),
            error: self.failure_of(listing, table).or(trouble),
        }
    }

    /// Returns the stored tables, by name.
    pub fn tables(&self) -> Result<Vec<TableInfo>, DispatcherError> {
        let listing = &self.table_listing()?;
        let of_jobs = listing.of_jobs().map(|(name, it)| table_info(name, &it.columns, self.table_job(listing, name)));
        let mut tables: Vec<_> = of_jobs.collect();
        let job = |version: &TableVersion| self.table_job(listing, &version.table);
        for Object { entry, materialized, .. } in listing.catalog.objects.values() {
            tables.extend(materialized.as_ref().map(|table| TableInfo {
                suspended: table.is_suspended,
                change: table.next.as_ref().map(|next| TableChange { job: job(next), held: table.is_held }),
                ..table_info(&entry.name, &table.current.query.columns, job(&table.current))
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
    pub(super) async fn snapshots(&self, names: &[String]) -> Result<Vec<TableSnapshot>, DispatcherError> {
        self.open_all(&names.iter().map(|name| (name.as_str(), Wanted::Current)).collect::<Vec<_>>()).await
    }

    /// Waits until a table has another checkpoint, and opens that.
    pub async fn snapshot_after(&self, name: &str, seen: &TableSnapshot) -> Result<TableSnapshot, DispatcherError> {
        let mut states = self.services.records.watch();
        loop {
            if let Ok(mut pinned) = self.pin(&[(name, Wanted::Current)])?
                && let Some(pinned) = pinned.pop()
                && !seen.is_of(&pinned.checkpoint)
            {
                return self.services.tables.snapshots.open(&self.tenant, name, pinned).await;
            }
            if matches!(tokio::time::timeout(LOOK_AGAIN, states.changed()).await, Ok(None)) {
                return Err(not_leading());
            }
        }
    }

    async fn open_all(&self, wanted: &[(&str, Wanted)]) -> Result<Vec<TableSnapshot>, DispatcherError> {
        let mut states = self.services.records.watch();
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
            snapshots.push(self.services.tables.snapshots.open(&self.tenant, name, pinned).await?);
        }
        Ok(snapshots)
    }

    /// Pins the newest checkpoints of tables, or returns a table whose first one is still to come.
    fn pin<'a>(&self, wanted: &[(&'a str, Wanted)]) -> Result<Result<Vec<Pinned>, &'a str>, DispatcherError> {
        let mut pins = self.services.tables.readers.lock();
        let listing = &self.table_listing()?;
        // Another leader may have served a newer checkpoint already.
        if !self.services.gateways.may_act() {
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
            if let Some(newest) = listing.checkpoint(table) {
                pinned.push(pins.pin(&self.tenant, table, newest));
                continue;
            }
            let status = self.table_job(listing, table).status;
            let ended = status.filter(|status| status.is_terminal()).map(|status| format!("it is {status}"));
            return match self
                .failure_of(listing, table)
                .or(ended)
                .filter(|_| version.is_none_or(|version| !version.is_due))
            {
                Some(why) => Err(DispatcherError::Conflict(format!(
                    "the table \"{name}\" has no rows, since its job has completed no checkpoint: {why}"
                ))),
                None => Ok(Err(name)),
            };
        }
        Ok(Ok(pinned))
    }

    pub(super) fn check_cluster_has_tables(&self) -> Result<(), DispatcherError> {
        if self.services.records.state().version() >= ProtocolVersion::TABLES {
            return Ok(());
        }
        let text = "catalogs and tables need this release on all processes: wait until `millrace cluster status` shows \
                    protocol version 15";
        Err(DispatcherError::Unavailable(text.to_owned()))
    }

    /// Refuses a job that would begin a table anew or from older rows, unless its sink says so.
    pub(super) fn check_keeps_rows(
        &self,
        graph: &StreamGraph,
        from: Option<&CompletedCheckpoint>,
    ) -> Result<(), DispatcherError> {
        for node in &graph.nodes {
            let Some(Table { name, may_overwrite: false, .. }) = table_of(node) else { continue };
            let restored = from.filter(|from| from.operators.contains_key(&node.store_uid()));
            if let Some(rows) = self.table_listing()?.checkpoint(&name)
                && restored.is_none_or(|from| from.completed_at < rows.pointer.completed_at)
            {
                return Err(DispatcherError::Conflict(format!(
                    "the table \"{name}\" has the rows of job {}, and this job would start without them. To keep the \
                     rows, start it with -s {} and the same sink uid. To discard them, set the sink's option \
                     \"overwrite\" or drop the table",
                    rows.job, rows.pointer.folder
                )));
            }
        }
        Ok(())
    }

    /// Checks the tables that a job is about to fill.
    pub(super) fn check_tables(
        &self,
        graph: &StreamGraph,
        options: &BTreeMap<String, String>,
        is_checkpointed: bool,
    ) -> Result<(), DispatcherError> {
        let names: Vec<_> = graph.nodes.iter().filter_map(table_of).map(|table| table.name).collect();
        let state = self.services.records.state();
        for (at, name) in names.iter().enumerate() {
            self.check_cluster_has_tables()?;
            let catalog = self.services.tables.directory.catalog(&state, &self.tenant)?;
            let is_declared = options.get(DECLARATION) == Some(&DeclaredName::of_table(name).to_string());
            let is_full = state.tenant(&self.tenant).is_some_and(|it| it.catalog.json.len() > CATALOG_FULL_BYTES);
            let refusal = if catalog.materialized(name).is_some() {
                "it is a materialized table; choose another name"
            } else if !is_checkpointed {
                "rows become visible only at checkpoints, so set execution.checkpointing.interval, for example to 1s"
            } else if names[..at].contains(name) {
                "the job has two sinks for it; combine their streams with a union"
            } else if is_version(name) && !(is_declared && catalog.version(name).is_some()) {
                "names with a dot are reserved for the versions of materialized tables"
            } else if is_full && !is_version(name) && !self.table_listing()?.tables.contains_key(name) {
                "the catalog is full; drop some tables"
            } else {
                continue;
            };
            return Err(DispatcherError::Invalid(format!("the job cannot write to the table \"{name}\": {refusal}")));
        }
        Ok(())
    }
}

fn not_leading() -> DispatcherError {
    DispatcherError::NotLeading("this JobManager may no longer be the leader: retry the read".to_owned())
}
