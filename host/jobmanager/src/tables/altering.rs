//! Changes a tenant's catalog as the planner says.
//!
//! Invariant: the changes of a script are one entry of the metadata log, which is written after all of them are checked.

use std::collections::{BTreeMap, BTreeSet};

use millrace_rest_api::{CatalogObject, ObjectKind, SqlRequest};
use millrace_types::{BundleId, JobStatus};

use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::tables::no_such_table;
use crate::error::DispatcherError;
use crate::planning::sql::CatalogChange;
use crate::tables::catalog::{Catalog, Entry, Materialized, Object, TableQuery, TableVersion};
use crate::tables::directory::{ListedTable, Listing};

/// What a job needs of the catalog.
pub(super) struct UsedEntries {
    pub entries: Vec<Entry>,
    /// The bundle of its functions.
    pub functions: Option<String>,
}

/// Returns the entries of the tables that jobs fill. An object of the same name hides such a table.
fn entries_of_jobs<'a>(listing: &'a Listing, catalog: &'a Catalog) -> impl Iterator<Item = Entry> + 'a {
    let entry = |(name, table): (&String, &ListedTable)| Entry {
        name: name.clone(),
        statement: String::new(),
        uses: Vec::new(),
        stored: Some(table.columns.clone()),
    };
    listing.of_jobs().filter(|(name, _)| !catalog.objects.contains_key(*name)).map(entry)
}

/// Returns all that a script can name.
pub(super) fn entries_of(listing: &Listing) -> Vec<Entry> {
    let objects = listing.catalog.objects.values().map(|object| object.entry.clone());
    objects.chain(entries_of_jobs(listing, &listing.catalog)).collect()
}

/// Returns the entries with these names, and all that they use.
pub(super) fn used_entries(
    listing: &Listing,
    catalog: &Catalog,
    names: &[String],
    request: &SqlRequest,
) -> Result<UsedEntries, DispatcherError> {
    let objects = catalog.closure(names);
    let mut bundles: BTreeSet<_> = objects.iter().flat_map(|object| &object.bundle).chain(&request.functions).collect();
    if bundles.len() > 1 {
        return Err(DispatcherError::Invalid(format!(
            "a job must take all its functions from one bundle, but these are from {bundles:?}: recreate the \
             functions from a single bundle"
        )));
    }
    let wanted: BTreeSet<_> = objects.iter().flat_map(|object| &object.entry.uses).chain(names).collect();
    let of_jobs = entries_of_jobs(listing, catalog).filter(|entry| wanted.contains(&entry.name));
    let entries = objects.iter().map(|object| object.entry.clone()).chain(of_jobs).collect();
    Ok(UsedEntries { entries, functions: bundles.pop_first().cloned() })
}

fn materialized<'a>(catalog: &'a mut Catalog, name: &str) -> Result<&'a mut Materialized, DispatcherError> {
    let missing = || DispatcherError::NotFound(format!("there is no materialized table \"{name}\""));
    catalog.materialized_mut(name).ok_or_else(missing)
}

fn set_suspended(table: &mut Materialized, is_suspended: bool) {
    table.is_suspended = is_suspended;
    table.versions_mut().for_each(|version| version.is_due = true);
}

fn remove(catalog: &mut Catalog, listing: &Listing, name: &str) -> Result<(), DispatcherError> {
    let now = clock::now();
    if let Some(object) = catalog.objects.remove(name) {
        let versions = object.materialized.into_iter().flat_map(|table| [Some(table.current), table.next]);
        versions.flatten().for_each(|version| catalog.retire(version, now));
        return Ok(());
    }
    let (_, table) = listing.of_jobs().find(|(known, _)| *known == name).ok_or_else(|| no_such_table(listing, name))?;
    if let Some(job) = listing.running(name) {
        let text = format!("job {} writes to the table \"{name}\": stop that job first", job.submission.id);
        return Err(DispatcherError::Conflict(text));
    }
    catalog.release(name, now);
    table.checkpoint.iter().for_each(|checkpoint| catalog.discard(checkpoint, now));
    catalog.dropped.extend(table.job.as_ref().map(|job| (name.to_owned(), job.submission.submitted_at)));
    Ok(())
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

impl TenantDispatcher {
    /// Returns the declared objects, by name.
    pub fn catalog_objects(&self) -> Result<Vec<CatalogObject>, DispatcherError> {
        let shown = |object: &Object| {
            let Entry { name, statement, uses, .. } = object.entry.clone();
            CatalogObject { name, kind: object.kind, statement, uses }
        };
        Ok(self.table_listing()?.catalog.objects.values().map(shown).collect())
    }

    /// Drops a table that no running job fills, or a materialized table, unless an object of the catalog uses it.
    pub async fn drop_table(&self, name: &str) -> Result<(), DispatcherError> {
        let turn = self.services.tables.turn(&self.tenant);
        let _turn = turn.lock().await;
        let listing = self.table_listing()?;
        let mut catalog = Catalog::clone(&listing.catalog);
        // A declaration of the same name stays.
        let declared = catalog.materialized(name).is_none().then(|| catalog.objects.remove(name)).flatten();
        let uses_it = |object: &&Object| declared.is_none() && object.entry.uses.iter().any(|used| used == name);
        let users: Vec<_> = catalog.objects.values().filter(uses_it).map(|object| &object.entry.name).collect();
        if !users.is_empty() {
            return Err(DispatcherError::Conflict(format!(
                "the table \"{name}\" is used by {users:?}: drop those first"
            )));
        }
        remove(&mut catalog, &listing, name)?;
        catalog.objects.extend(declared.map(|object| (name.to_owned(), object)));
        self.write_catalog(&listing, &catalog).await
    }

    /// Makes the changes, and tells the jobs of materialized tables. Returns warnings. The caller has the tenant's turn.
    pub(super) async fn change_catalog(
        &self,
        changes: Vec<CatalogChange>,
        request: &SqlRequest,
    ) -> Result<Vec<String>, DispatcherError> {
        self.check_cluster_has_tables()?;
        self.services.records.wait_until_current().await?;
        // A job that this change starts would hide the one before it, whose checkpoint nobody would then delete.
        self.note_ended_jobs().await?;
        let listing = self.table_listing()?;
        let mut catalog = Catalog::clone(&listing.catalog);
        for change in changes {
            match change {
                CatalogChange::Put(kind, entry) => {
                    let bundle =
                        (kind == ObjectKind::Function).then(|| self.bundle_of_functions(request)).transpose()?;
                    catalog.objects.insert(entry.name.clone(), Object { kind, entry, bundle, materialized: None });
                }
                CatalogChange::Materialize { entry, script, settings, mut options, held } => {
                    // A bundle of the request is for the session's functions, which a lasting statement cannot name.
                    let used = used_entries(&listing, &catalog, &entry.uses, &SqlRequest::default())?;
                    let columns =
                        entry.stored.clone().ok_or_else(|| DispatcherError::Internal("no columns".to_owned()))?;
                    let given = request.options.iter().flatten().filter(|(key, _)| !options.contains_key(*key));
                    options.extend(given.map(|(key, value)| (key.clone(), value.clone())).collect::<Vec<_>>());
                    let version = TableVersion {
                        table: format!("{}.{:08x}", entry.name, rand::random::<u32>()),
                        query: TableQuery {
                            script,
                            settings,
                            entries: used.entries,
                            functions: used.functions,
                            columns,
                        },
                        options,
                        parallelism: request.parallelism,
                        is_due: true,
                        is_changing: false,
                        has_all_input: false,
                        ending: None,
                        input_ids: BTreeMap::new(),
                        error: None,
                    };
                    self.materialize(&mut catalog, &listing, entry, version, held).await?;
                }
                CatalogChange::Drop(name) => remove(&mut catalog, &listing, &name)?,
                CatalogChange::Suspend(name) => set_suspended(materialized(&mut catalog, &name)?, true),
                CatalogChange::Resume(name) => set_suspended(materialized(&mut catalog, &name)?, false),
                CatalogChange::Swap(name) => match materialized(&mut catalog, &name)? {
                    Materialized { next: Some(next), .. } if let Some(why) = self.failure_of(&listing, &next.table) => {
                        return Err(DispatcherError::Conflict(format!(
                            "the changed query of \"{name}\" has failed: {why}"
                        )));
                    }
                    Materialized { next: Some(_), is_held, .. } => *is_held = false,
                    _ => return Err(DispatcherError::Conflict(format!("the table \"{name}\" has no changed query"))),
                },
            }
        }
        let mut warnings: Vec<_> = outdated(&catalog).difference(&outdated(&listing.catalog)).cloned().collect();
        self.write_catalog(&listing, &catalog).await?;
        warnings.extend(self.declare_due_versions().await?);
        Ok(warnings)
    }

    /// Adds a materialized table, or changes it. Another query is built beside the current one.
    async fn materialize(
        &self,
        catalog: &mut Catalog,
        listing: &Listing,
        mut entry: Entry,
        mut version: TableVersion,
        is_held: bool,
    ) -> Result<(), DispatcherError> {
        let now = clock::now();
        if let Some(table) = catalog.materialized(&entry.name) {
            version = table.completed(version);
        }
        let plan = self.plan_version(&version).await?;
        version.input_ids = self.input_ids(&plan.stream_graph).await?;
        let Some(mut table) = catalog.objects.remove(&entry.name).and_then(|object| object.materialized) else {
            let table = Materialized { current: version, next: None, is_held, is_suspended: false };
            catalog.objects.insert(entry.name.clone(), Object::materialized(entry, table));
            return Ok(());
        };
        if let Some(other) = table.next.take_if(|next| next.query != version.query || next.error.is_some()) {
            catalog.retire(other, now);
        }
        // The very statement of a job that cannot go on builds its table anew.
        let is_stuck = |known: &TableVersion| {
            let runs_alike = (&known.options, known.parallelism) == (&version.options, version.parallelism);
            runs_alike && known.error.is_some() && listing.running(&known.table).is_none()
        };
        let is_same = |known: &&mut TableVersion| known.query == version.query && !is_stuck(known);
        if let Some(same) = table.next.iter_mut().chain([&mut table.current]).find(is_same) {
            same.is_due |= (&same.options, same.parallelism) != (&version.options, version.parallelism);
            same.options = version.options;
            same.parallelism = version.parallelism;
        } else if !self.may_have_rows(&table.current)? {
            catalog.retire(std::mem::replace(&mut table.current, version), now);
        } else if table.is_suspended {
            let text = format!("the table \"{}\" is suspended: RESUME it before you change its query", entry.name);
            return Err(DispatcherError::Conflict(text));
        } else {
            self.check_replay(&plan.stream_graph, &table.current).await?;
            table.next = Some(version);
        }
        table.is_held = is_held;
        entry.stored = Some(table.current.query.columns.clone());
        catalog.objects.insert(entry.name.clone(), Object::materialized(entry, table));
        Ok(())
    }

    /// Returns whether a version has a checkpoint, or may complete one at any moment.
    fn may_have_rows(&self, version: &TableVersion) -> Result<bool, DispatcherError> {
        let job = self.table_job(&self.table_listing()?, &version.table);
        Ok(job.checkpoint.is_some() || job.status == Some(JobStatus::Running) && job.error.is_none())
    }

    fn bundle_of_functions(&self, request: &SqlRequest) -> Result<String, DispatcherError> {
        let id = request.functions.as_ref().filter(|id| id.parse().is_ok_and(|id: BundleId| self.bundle(&id).is_ok()));
        let missing =
            "a function in the catalog needs an uploaded bundle: pass --functions, or `functions` in the request";
        id.cloned().ok_or_else(|| DispatcherError::Invalid(missing.to_owned()))
    }
}
