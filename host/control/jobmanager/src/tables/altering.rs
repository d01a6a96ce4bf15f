//! Changes a tenant's catalog as the planner says.
//!
//! Invariant: the changes of a script are one entry of the metadata log, which is written after all of them are checked.

use millrace_rest_api::SqlRequest;
use millrace_sql_catalog::{CatalogChange, Entry, ObjectKind};
use millrace_table_core::{
    Activity, Catalog, InputCheck, Listing, Object, Phase, SwapPolicy, TableQuery, TableVersion,
};
use millrace_types::BundleId;

use super::catalogs::CatalogLock;
use super::defining::rejected;
use super::entries::{UsedEntries, used_entries};
use super::service::TenantTables;
use crate::clock;
use crate::error::DispatcherError;

impl TenantTables {
    /// Drops a table that no running job fills, or a materialized table, unless an object of the catalog uses it.
    pub async fn drop_table(&self, name: &str) -> Result<(), DispatcherError> {
        let catalog = self.catalog();
        let mut lock = catalog.lock().await;

        let listing = catalog.listing()?;
        let mut draft = Catalog::clone(&listing.catalog);
        let mut warnings = self.prepare_drop(&mut draft, name).await?;
        draft.drop_stored_table(clock::now(), &listing, name).map_err(|why| rejected(&listing, &why))?;
        catalog.store(&listing, &draft).await?;

        warnings.extend(self.finish_drop(&mut lock, &listing.catalog, &draft).await);
        for warning in warnings {
            tracing::warn!(tenant = %self.tenant, table = name, "{warning}");
        }
        Ok(())
    }

    /// Makes a script's changes, and tells the jobs of materialized tables. Returns warnings.
    pub(crate) async fn change_catalog(
        &self,
        lock: &mut CatalogLock,
        changes: Vec<CatalogChange>,
        request: &SqlRequest,
        starts_job: bool,
    ) -> Result<Vec<String>, DispatcherError> {
        let catalog = self.catalog();
        self.service.records.wait_until_current().await?;
        // A job that this change starts would hide the one before it, whose checkpoint nobody would then delete.
        catalog.note_ended_jobs().await?;

        let listing = catalog.listing()?;
        let mut draft = Catalog::clone(&listing.catalog);
        let mut warnings = Vec::new();
        for change in changes {
            warnings.extend(Box::pin(self.apply(&mut draft, &listing, change, request)).await?);
        }
        warnings.extend(self.check_capacity(&draft, starts_job).await?);
        catalog.store(&listing, &draft).await?;

        warnings.extend(outdated(&listing.catalog, &draft));
        warnings.extend(self.run_pass(lock, Phase::Declare).await?);
        warnings.extend(self.finish_drop(lock, &listing.catalog, &draft).await);
        Ok(warnings)
    }

    async fn apply(
        &self,
        draft: &mut Catalog,
        listing: &Listing,
        change: CatalogChange,
        request: &SqlRequest,
    ) -> Result<Vec<String>, DispatcherError> {
        let mut warnings = Vec::new();
        let applied = match change {
            CatalogChange::Put(kind, entry) => {
                let bundle = if kind == ObjectKind::Function { Some(self.bundle_of_functions(request)?) } else { None };
                draft.objects.insert(entry.name.clone(), Object { kind, entry, bundle, materialized: None });
                Ok(())
            }
            CatalogChange::Materialize {
                entry,
                script,
                settings,
                options,
                is_held,
                uses_declared_names,
                allows_history_loss,
                is_refresh,
            } => {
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
                version.has_own_names = !uses_declared_names;
                if allows_history_loss {
                    version.input_check = InputCheck::Passed;
                }

                let swap_policy = if is_held { SwapPolicy::Held } else { SwapPolicy::Automatic };
                return self.materialize(draft, listing, entry, version, swap_policy, is_refresh).await;
            }
            CatalogChange::Drop(name) => {
                warnings = self.prepare_drop(draft, &name).await?;
                draft.drop_object(clock::now(), listing, &name)
            }
            CatalogChange::Suspend(name) => draft.set_activity(&name, Activity::Suspended),
            CatalogChange::Resume { name, options, session_options } => {
                return self.resume(draft, &name, options, session_options, request).await;
            }
            CatalogChange::Swap(name) => draft.allow_swap(&name, |table| self.catalog().failure_of(listing, table)),
        };
        applied.map(|()| warnings).map_err(|why| rejected(listing, &why))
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

/// Returns a warning for each materialized table that runs with another definition than a change has just stored.
fn outdated(before: &Catalog, catalog: &Catalog) -> Vec<String> {
    let newest =
        catalog.objects.iter().filter_map(|(name, it)| Some((name, it.materialized.as_ref()?.versions().last()?)));
    let warning = |(name, version): (&String, &TableVersion)| {
        let is_changed = |entry: &&Entry| {
            let Some(now) = catalog.objects.get(&entry.name) else { return false };
            if before.objects.get(&entry.name).is_some_and(|old| old.entry == now.entry && old.bundle == now.bundle) {
                return false;
            }

            let has_new_code = now.kind == ObjectKind::Function && now.bundle != version.query.functions;
            has_new_code || now.entry != **entry
        };
        let used = &version.query.entries.iter().find(is_changed)?.name;
        Some(format!(
            "the materialized table \"{name}\" still uses the earlier definition of \"{used}\": repeat its statement \
             with CREATE OR ALTER, or REFRESH it, to apply the new one"
        ))
    };
    newest.filter_map(warning).collect()
}
