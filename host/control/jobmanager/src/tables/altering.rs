//! Changes a tenant's catalog as the planner says.
//!
//! Invariant: the changes of a script are one entry of the metadata log, which is written after all of them are checked.

use std::collections::BTreeSet;

use millrace_rest_api::SqlRequest;
use millrace_sql_catalog::{CatalogChange, Entry, ObjectKind};
use millrace_table_core::{
    Activity, Catalog, Definition, Effect, Listing, Object, Phase, Rejection, SwapPolicy, TableQuery, TableVersion,
};
use millrace_types::{BundleId, JobStatus};

use super::catalogs::CatalogLock;
use super::entries::{UsedEntries, used_entries};
use super::reading::no_such_table;
use super::service::TenantTables;
use crate::clock;
use crate::error::DispatcherError;

impl TenantTables {
    /// Drops a table that no running job fills, or a materialized table, unless an object of the catalog uses it.
    pub async fn drop_table(&self, name: &str) -> Result<(), DispatcherError> {
        let catalog = self.catalog();
        let _lock = catalog.lock().await;

        let listing = catalog.listing()?;
        let mut draft = Catalog::clone(&listing.catalog);
        draft.drop_stored_table(clock::now(), &listing, name).map_err(|why| rejected(&listing, &why))?;
        catalog.store(&listing, &draft).await
    }

    /// Makes a script's changes, and tells the jobs of materialized tables. Returns warnings.
    pub(crate) async fn change_catalog(
        &self,
        lock: &mut CatalogLock,
        changes: Vec<CatalogChange>,
        request: &SqlRequest,
    ) -> Result<Vec<String>, DispatcherError> {
        let catalog = self.catalog();
        catalog.check_cluster_has_tables()?;
        self.service.records.wait_until_current().await?;
        // A job that this change starts would hide the one before it, whose checkpoint nobody would then delete.
        catalog.note_ended_jobs().await?;

        let listing = catalog.listing()?;
        let mut draft = Catalog::clone(&listing.catalog);
        for change in changes {
            self.apply(&mut draft, &listing, change, request).await?;
        }
        catalog.store(&listing, &draft).await?;

        let mut warnings: Vec<_> = outdated(&draft).difference(&outdated(&listing.catalog)).cloned().collect();
        warnings.extend(self.run_pass(lock, Phase::Declare).await?);
        Ok(warnings)
    }

    async fn apply(
        &self,
        draft: &mut Catalog,
        listing: &Listing,
        change: CatalogChange,
        request: &SqlRequest,
    ) -> Result<(), DispatcherError> {
        let applied = match change {
            CatalogChange::Put(kind, entry) => {
                let bundle = if kind == ObjectKind::Function { Some(self.bundle_of_functions(request)?) } else { None };
                draft.objects.insert(entry.name.clone(), Object { kind, entry, bundle, materialized: None });
                Ok(())
            }
            CatalogChange::Materialize { entry, script, settings, options, is_held } => {
                // The request's bundle is for the session's functions, which a persistent statement cannot use.
                let UsedEntries { entries, functions } =
                    used_entries(listing, draft, &entry.uses, &SqlRequest::default())?;
                let columns = entry.stored.clone().ok_or_else(|| DispatcherError::Internal("no columns".to_owned()))?;
                let query = TableQuery { script, settings, entries, functions, columns };

                // The script's options override those of the request.
                let mut version = TableVersion::new(&entry.name, rand::random(), query);
                version.options = request.options.clone().unwrap_or_default();
                version.options.extend(options);
                version.parallelism = request.parallelism;

                let swap_policy = if is_held { SwapPolicy::Held } else { SwapPolicy::Automatic };
                return self.materialize(draft, listing, entry, version, swap_policy).await;
            }
            CatalogChange::Drop(name) => draft.drop_object(clock::now(), listing, &name),
            CatalogChange::Suspend(name) => draft.set_activity(&name, Activity::Suspended),
            CatalogChange::Resume(name) => draft.set_activity(&name, Activity::Running),
            CatalogChange::Swap(name) => draft.allow_swap(&name, |table| self.catalog().failure_of(listing, table)),
        };
        applied.map_err(|why| rejected(listing, &why))
    }

    /// Plans the job of a new version, and creates or changes its table.
    async fn materialize(
        &self,
        draft: &mut Catalog,
        listing: &Listing,
        entry: Entry,
        mut version: TableVersion,
        swap_policy: SwapPolicy,
    ) -> Result<(), DispatcherError> {
        let now = clock::now();
        let existing = draft.materialized(&entry.name).cloned();
        if let Some(table) = &existing {
            version = table.inherit_settings(version);
        }
        let graph = self.plan_version(&version).await?.stream_graph;
        version.input_ids = self.input_ids(&graph).await?;

        let may_have_rows = match &existing {
            Some(table) => self.may_have_rows(&table.current)?,
            None => false,
        };
        let definition = Definition { entry, version, swap_policy, may_have_rows };
        let effect = draft.define(now, listing, definition).map_err(|why| rejected(listing, &why))?;

        if let (Effect::RebuildStarted, Some(table)) = (effect, &existing) {
            self.check_replay(&graph, &table.current).await?;
        }
        Ok(())
    }

    /// Returns whether a version has a checkpoint, or may complete one at any moment.
    fn may_have_rows(&self, version: &TableVersion) -> Result<bool, DispatcherError> {
        let job = self.catalog().table_job(&self.catalog().listing()?, &version.table);
        Ok(job.checkpoint.is_some() || job.status == Some(JobStatus::Running) && job.error.is_none())
    }

    fn bundle_of_functions(&self, request: &SqlRequest) -> Result<String, DispatcherError> {
        let id = request
            .functions
            .as_ref()
            .filter(|id| id.parse().is_ok_and(|id: BundleId| self.dispatcher().bundle(&id).is_ok()));
        let missing =
            "a function in the catalog needs an uploaded bundle: pass --functions, or `functions` in the request";
        id.cloned().ok_or_else(|| DispatcherError::Invalid(missing.to_owned()))
    }
}

fn rejected(listing: &Listing, rejection: &Rejection) -> DispatcherError {
    match rejection {
        Rejection::NoSuchTable(name) => no_such_table(listing, name),
        Rejection::NotMaterialized(_) => DispatcherError::NotFound(rejection.to_string()),
        _ => DispatcherError::Conflict(rejection.to_string()),
    }
}

/// Returns a warning for each materialized table that runs with another definition than the catalog has.
fn outdated(catalog: &Catalog) -> BTreeSet<String> {
    let newest =
        catalog.objects.iter().filter_map(|(name, it)| Some((name, it.materialized.as_ref()?.versions().last()?)));
    let warning = |(name, version): (&String, &TableVersion)| {
        let is_changed = |entry: &&Entry| catalog.objects.get(&entry.name).is_some_and(|now| now.entry != **entry);
        let used = &version.query.entries.iter().find(is_changed)?.name;
        Some(format!(
            "the materialized table \"{name}\" still uses the earlier definition of \"{used}\": repeat its statement \
             with CREATE OR ALTER to rebuild it"
        ))
    };
    newest.filter_map(warning).collect()
}
