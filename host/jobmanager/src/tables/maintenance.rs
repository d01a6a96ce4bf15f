//! Keeps the jobs and the checkpoints of tables in step with the catalog. Any leader goes on where another has stopped.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_graph::StreamGraph;
use millrace_job_core::declared::{Stage, TIMEOUT_MS, Version};
use millrace_metadata_core::{CatalogRecord, TenantChange};
use millrace_rest_api::SqlRequest;
use millrace_types::{BundleId, ProtocolVersion};

use crate::clock;
use crate::dispatcher::tables::CATALOG_FULL_BYTES;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;
use crate::planning::planner::Plan;
use crate::planning::sql::{TABLE_VARIABLE, arguments, catalog_argument};
use crate::tables::catalog::{Catalog, Discarded, Object, TableVersion, is_version};
use crate::tables::directory::{Listing, table_of};
use crate::tables::readers::READING_MAX;
use crate::tables::service::Swaps;

const INTERVAL: Duration = Duration::from_millis(500);
const ENDING_CHARS_MAX: usize = 300;
const ANEW: &str = "To rebuild a table whose job has ended, repeat its SQL statement with CREATE OR ALTER";

impl Dispatcher {
    pub(crate) async fn maintain_tables(self) {
        let tables = &self.services.tables;
        // Old metadata would take the tables that it lacks for dropped ones.
        self.services.records.ledger.compared_at_last().await;
        loop {
            tokio::time::sleep(INTERVAL).await;
            let state = self.services.records.state();
            tables.sweep(&state);
            let mut tenants: Vec<_> = state.tenants().chain(state.added_tenants().map(|(tenant, _)| tenant)).collect();
            tenants.sort();
            tenants.dedup();
            for tenant in tenants.into_iter().filter(|_| state.version() >= ProtocolVersion::TABLES) {
                let has_work = |listing: Listing| !listing.tables.is_empty() || *listing.catalog != Catalog::default();
                if tables.directory.list(&state, tenant).is_ok_and(has_work)
                    && let Ok(mut swaps) = tables.turn(tenant).try_lock_owned()
                {
                    let tenant = self.as_tenant(tenant.clone());
                    tokio::spawn(async move { Box::pin(tenant.maintain_tables(&mut swaps)).await });
                }
            }
        }
    }
}

impl TenantDispatcher {
    /// One step that fails does not hold up the others.
    async fn maintain_tables(&self, swaps: &mut Swaps) {
        let outcomes = [
            self.note_ended_jobs().await,
            self.declare_due_versions().await.map(drop),
            self.advance_swaps(swaps).await,
            self.end_retired_versions().await,
            self.delete_discarded().await,
        ];
        for error in outcomes.into_iter().filter_map(Result::err) {
            tracing::warn!(tenant = %self.tenant, %error, "the tables could not be brought up to date");
        }
    }

    /// Replaces the catalog of a listing, if it differs. The caller has had the tenant's turn since it made that listing.
    pub(super) async fn write_catalog(&self, listing: &Listing, catalog: &Catalog) -> Result<(), DispatcherError> {
        if *catalog == *listing.catalog {
            return Ok(());
        }
        let json = serde_json::to_vec(catalog).map_err(|error| DispatcherError::Internal(error.to_string()))?;
        let has_more = |(name, object): (&String, &Object)| {
            listing.catalog.objects.get(name).is_none_or(|old| object.entry.statement != old.entry.statement)
        };
        if json.len() > CATALOG_FULL_BYTES && catalog.objects.iter().any(has_more) {
            return Err(DispatcherError::OverQuota(format!(
                "the catalog would have {} bytes, but the limit is {CATALOG_FULL_BYTES}: drop unused tables, views or \
                 functions",
                json.len()
            )));
        }
        let record = CatalogRecord { revision: listing.revision + 1, json: json.into() };
        self.services.records.change_tenant(&self.tenant, TenantChange::SetCatalog(record)).await
    }

    /// Notes where the rows of a table are once its job has ended, and forgets that once a later job has rows.
    pub(super) async fn note_ended_jobs(&self) -> Result<(), DispatcherError> {
        let listing = self.table_listing()?;
        let mut catalog = Catalog::clone(&listing.catalog);
        for (name, table) in listing.readable() {
            let Some(checkpoint) = &table.checkpoint else { continue };
            if catalog.kept.get(name).is_some_and(|kept| kept.job != checkpoint.job) {
                catalog.release(name, clock::now());
            }
            if table.is_final {
                catalog.kept.insert(name.clone(), checkpoint.clone());
            }
        }
        for version in catalog.objects.values_mut().flat_map(|it| &mut it.materialized).flat_map(|it| it.versions_mut())
        {
            version.ending = self.ending_of(&listing, &version.table).map(|why| format!("{why:.ENDING_CHARS_MAX$}"));
        }
        catalog.dropped.retain(|name, _| listing.hidden.contains(name));
        self.write_catalog(&listing, &catalog).await
    }

    /// A job that soon has rows of its own would hide the one before it, whose files would then stay.
    pub(super) async fn note_replaced_jobs(&self, next: &StreamGraph) -> Result<(), DispatcherError> {
        if next.nodes.iter().filter_map(table_of).all(|table| is_version(&table.name)) {
            return Ok(());
        }
        let _turn = self.services.tables.turn(&self.tenant).lock_owned().await;
        self.note_ended_jobs().await
    }

    async fn job_version(&self, version: &TableVersion) -> Result<Version, DispatcherError> {
        let request = SqlRequest {
            statement: version.query.settings.values().chain([&version.query.script]).cloned().collect(),
            variables: Some(BTreeMap::from([(TABLE_VARIABLE.to_owned(), version.table.clone())])),
            ..SqlRequest::default()
        };
        let mut args = arguments(&request)?;
        args.push(catalog_argument(&version.query.entries)?);
        let mut options = version.options.clone();
        // Only the newest checkpoint is deleted with its table.
        options.insert("execution.checkpointing.num-retained".to_owned(), "1".to_owned());
        Ok(Version {
            bundle: self.sql_bundle(version.query.functions.as_deref()).await?,
            content: None,
            args,
            parallelism: version.parallelism,
            options,
            generation: 0,
            start_from: None,
            allow_non_restored_state: false,
            // It may have to wait for slots, and nothing else would fill its table meanwhile.
            timeout_ms: *TIMEOUT_MS.end(),
        })
    }

    /// Plans the job of a version, which also probes its connectors.
    pub(super) async fn plan_version(&self, version: &TableVersion) -> Result<Plan, DispatcherError> {
        let job = self.job_version(version).await?;
        let request = self.request_of(&DeclaredName::of_table(&version.table), &job, None)?;
        self.plan(&job.bundle, &request).await
    }

    /// Tells the declarations that have yet to run or stop. Returns why some of them refuse.
    pub(super) async fn declare_due_versions(&self) -> Result<Vec<String>, DispatcherError> {
        let listing = self.table_listing()?;
        let mut catalog = Catalog::clone(&listing.catalog);
        let mut refusals = Vec::new();
        let is_active = !self.services.records.state().is_suspended(&self.tenant);
        for (name, object) in catalog.objects.iter_mut().filter(|_| is_active) {
            let Some(table) = &mut object.materialized else { continue };
            let is_suspended = table.is_suspended;
            for version in table.versions_mut() {
                let declared = DeclaredName::of_table(&version.table);
                let lacks_job =
                    version.error.is_none() && !is_suspended && !listing.tables.contains_key(&version.table);
                if !version.is_due && !version.is_changing && !lacks_job {
                    continue;
                }
                let (_, declaration) = self.read_declaration(&declared).await?;
                if let Some(change) = &declaration.change {
                    // The slots may never come, and the correction must not wait for them.
                    if let (true, Stage::Trying(trial)) = (version.is_due, &change.stage)
                        && self
                            .job(trial.job)
                            .is_ok_and(|job| job.view.waiting.is_some_and(|it| it.slots_have < it.slots_needed))
                    {
                        self.ask_to_abandon(trial.job, "its table was changed while it waited for slots").await;
                    }
                    continue;
                }
                if !version.is_due {
                    // An error keeps the declaration of a forgotten job from being read again, too.
                    let error = declaration.concluded.and_then(|(_, error)| error);
                    let is_forgotten = !is_suspended && !self.has_job(&version.table);
                    let ended = "its job has ended; restart it with ALTER MATERIALIZED TABLE … RESUME";
                    version.error = error.or(is_forgotten.then(|| ended.to_owned()));
                    version.is_changing = false;
                    continue;
                }
                let told = async {
                    let to = if is_suspended { None } else { Some(self.job_version(version).await?) };
                    self.declare_as(declared, to).await
                };
                match Box::pin(told).await {
                    Err(error) if error.is_passing() => continue,
                    Err(error) => (version.is_changing, version.error) = (false, Some(format!("{error}. {ANEW}"))),
                    Ok(change) => (version.is_changing, version.error) = (change.is_some(), None),
                }
                version.is_due = false;
                refusals.extend(version.error.as_ref().map(|why| format!("the job of \"{name}\" is unchanged: {why}")));
            }
        }
        self.write_catalog(&listing, &catalog).await.map(|()| refusals)
    }

    fn has_job(&self, table: &str) -> bool {
        self.table_listing().is_ok_and(|listing| listing.tables.contains_key(table))
    }

    /// Cancels the jobs of versions that were dropped or replaced, and then forgets them.
    async fn end_retired_versions(&self) -> Result<(), DispatcherError> {
        let listing = self.table_listing()?;
        let mut catalog = Catalog::clone(&listing.catalog);
        for table in &listing.catalog.retired {
            let declared = DeclaredName::of_table(table);
            // The order matters: a change that has ended has submitted its job.
            let is_changing = self.read_declaration(&declared).await?.1.change.is_some();
            let jobs = self.table_listing()?;
            if let Some(job) = jobs.running(table) {
                self.cancel(job.submission.id).await?;
            } else if !is_changing {
                self.declaration_store().remove(&declared).await?;
                jobs.checkpoint(table).inspect(|checkpoint| catalog.discard(checkpoint, clock::now()));
                catalog.retired.remove(table);
            }
        }
        self.write_catalog(&listing, &catalog).await
    }

    async fn delete_discarded(&self) -> Result<(), DispatcherError> {
        let listing = self.table_listing()?;
        let mut catalog = Catalog::clone(&listing.catalog);
        for discarded @ Discarded { job, folder, at } in &listing.catalog.discarded {
            let is_overdue = Duration::from_millis(clock::now().since_ms(*at)) > READING_MAX;
            if !is_overdue && self.services.tables.readers.lock().has_readers(*job) {
                continue;
            }
            match self.delete_savepoint(folder).await {
                Err(error) if error.is_passing() && !is_overdue => continue,
                // The job that has started from it is still being cancelled.
                Err(DispatcherError::Conflict(_)) if !catalog.retired.is_empty() && !is_overdue => continue,
                // Another table has its rows there, or a job has started from it. `millrace savepoints list` shows it.
                Err(error) => {
                    tracing::info!(tenant = %self.tenant, folder, %error, "a table's checkpoint was not deleted");
                }
                Ok(()) => {}
            }
            catalog.discarded.retain(|other| other != discarded);
        }
        self.write_catalog(&listing, &catalog).await
    }

    /// Refuses to remove a bundle whose functions the catalog has.
    pub(super) fn check_no_function_in(&self, bundle: &BundleId) -> Result<(), DispatcherError> {
        let catalog = self.services.tables.directory.catalog(&self.services.records.state(), &self.tenant)?;
        let is_meant = |id: &String| id.parse().is_ok_and(|id: BundleId| id == *bundle);
        for (name, object) in &catalog.objects {
            let versions = object.materialized.iter().flat_map(|table| table.versions());
            if versions.flat_map(|version| &version.query.functions).chain(&object.bundle).any(is_meant) {
                return Err(DispatcherError::Conflict(format!(
                    "the catalog object \"{name}\" needs the bundle {bundle}: drop or replace that object first"
                )));
            }
        }
        Ok(())
    }
}
