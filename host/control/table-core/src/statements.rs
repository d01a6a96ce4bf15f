//! The transitions that users' statements cause.
//!
//! They edit a copy of the catalog, which the caller stores if the whole script succeeds and discards otherwise. They
//! touch no job: the leader's passes do that once the catalog is stored.

use std::collections::{BTreeMap, BTreeSet};

use millrace_sql_catalog::{Entry, ObjectKind};
use millrace_types::{JobId, Timestamp};

use crate::catalog::{Catalog, Materialized, Object, TableVersion};
use crate::listing::Listing;
use crate::states::{Activity, SwapPolicy, TableState};

/// Why a statement cannot be applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    #[error("the cluster stores no table \"{0:.80}\"")]
    NoSuchTable(String),
    #[error("there is no materialized table \"{0}\"")]
    NotMaterialized(String),
    #[error("job {job} writes to the table \"{name}\": stop that job first")]
    BeingFilled { name: String, job: JobId },
    #[error("the table \"{name}\" is used by {users:?}: drop those first")]
    InUse { name: String, users: Vec<String> },
    #[error("the table \"{0}\" is suspended: RESUME it before you change its query or refresh it")]
    Suspended(String),
    #[error("the table \"{0}\" has no changed query")]
    NothingToSwap(String),
    #[error("the changed query of \"{name}\" has failed: {why}")]
    RebuildFailed { name: String, why: String },
}

/// A planned `CREATE [OR ALTER] MATERIALIZED TABLE`.
#[derive(Debug)]
pub struct Definition {
    pub entry: Entry,
    pub version: TableVersion,
    pub swap_policy: SwapPolicy,
    /// Whether the table's current version has a checkpoint, or may complete one at any moment.
    pub may_have_rows: bool,
    /// The versions with another text whose rows the new query would not alter.
    pub equivalents: BTreeSet<String>,
    /// Whether the table is rebuilt even if a version has an equivalent query.
    pub is_refresh: bool,
}

/// What a [`Definition`] has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The table is new.
    Created,
    /// A version already has the rows of this query, and keeps its state. Its text and options may have changed.
    Reconfigured,
    /// The current version had no rows, and was replaced at once.
    Replaced,
    /// The query became the next version. The caller has to check that its input can be replayed.
    RebuildStarted,
}

impl Catalog {
    /// Creates a materialized table, or changes it.
    pub fn define(&mut self, now: Timestamp, listing: &Listing, definition: Definition) -> Result<Effect, Rejection> {
        let Definition { entry, version, swap_policy, may_have_rows, equivalents, is_refresh } = definition;
        let Some(mut table) = self.materialized(&entry.name).cloned() else {
            self.put_materialized(
                entry,
                Materialized { current: version, next: None, swap_policy, activity: Activity::Running },
            );
            return Ok(Effect::Created);
        };

        let is_equivalent = |known: &TableVersion| {
            // A version keeps its names for life. Only asking for the declared ones is a reason to replace it.
            let can_keep_names = version.has_own_names || !known.has_own_names;
            !is_refresh && can_keep_names && (known.query == version.query || equivalents.contains(&known.table))
        };
        if let Some(obsolete) = table.next.take_if(|next| !is_equivalent(next) || next.error.is_some()) {
            self.retire(obsolete, now);
        }

        let reusable =
            table.versions_mut().rfind(|known| is_equivalent(known) && !known.is_rebuilt_by(&version, listing));
        let effect = if let Some(reusable) = reusable {
            reusable.reconfigure(version);
            Effect::Reconfigured
        } else if !may_have_rows {
            let replaced = std::mem::replace(&mut table.current, version);
            self.retire(replaced, now);
            Effect::Replaced
        } else if table.state() == TableState::Suspended {
            return Err(Rejection::Suspended(entry.name));
        } else {
            table.next = Some(version);
            Effect::RebuildStarted
        };

        table.swap_policy = swap_policy;
        self.put_materialized(entry, table);
        Ok(effect)
    }

    fn put_materialized(&mut self, mut entry: Entry, table: Materialized) {
        // Readers get the columns of the current version until the swap.
        entry.stored = Some(table.current.query.columns.clone());
        let object = Object { kind: ObjectKind::MaterializedTable, entry, bundle: None, materialized: Some(table) };
        self.objects.insert(object.entry.name.clone(), object);
    }

    /// Suspends or resumes a materialized table. Resuming also restarts jobs that have ended.
    pub fn set_activity(&mut self, name: &str, activity: Activity) -> Result<(), Rejection> {
        let table = self.materialized_mut(name).ok_or_else(|| Rejection::NotMaterialized(name.to_owned()))?;
        table.activity = activity;
        for version in table.versions_mut() {
            version.declaration.invalidate();
            version.file_checks = None;
        }
        Ok(())
    }

    /// Resumes a materialized table after `configure` has changed the options of each of its versions.
    pub fn resume_with(&mut self, name: &str, mut configure: impl FnMut(&mut TableVersion)) -> Result<(), Rejection> {
        let table = self.materialized_mut(name).ok_or_else(|| Rejection::NotMaterialized(name.to_owned()))?;
        for version in table.versions_mut() {
            version.was_skipping = version.may_have_skipped();
            configure(version);
        }
        self.set_activity(name, Activity::Running)
    }

    /// Lets a held version replace the current one. `failure_of` explains why the job of a table has failed.
    pub fn allow_swap(&mut self, name: &str, failure_of: impl Fn(&str) -> Option<String>) -> Result<(), Rejection> {
        let table = self.materialized_mut(name).ok_or_else(|| Rejection::NotMaterialized(name.to_owned()))?;
        let next = table.next.as_ref().ok_or_else(|| Rejection::NothingToSwap(name.to_owned()))?;
        if let Some(why) = failure_of(&next.table) {
            return Err(Rejection::RebuildFailed { name: name.to_owned(), why });
        }

        table.swap_policy = SwapPolicy::Automatic;
        Ok(())
    }

    /// Drops the object of that name, or else the table that a job has filled. The planner has checked its users.
    pub fn drop_object(&mut self, now: Timestamp, listing: &Listing, name: &str) -> Result<(), Rejection> {
        let Some(object) = self.objects.remove(name) else { return self.drop_table_of_job(now, listing, name) };

        if let Some(table) = object.materialized {
            self.retire(table.current, now);
            if let Some(next) = table.next {
                self.retire(next, now);
            }
        }
        Ok(())
    }

    /// Drops a stored table unless an object uses it.
    pub fn drop_stored_table(&mut self, now: Timestamp, listing: &Listing, name: &str) -> Result<(), Rejection> {
        // A connector table or view of the same name stays, and other objects refer to that one.
        let is_shadowed = self.objects.get(name).is_some_and(|object| object.materialized.is_none());
        if is_shadowed {
            return self.drop_table_of_job(now, listing, name);
        }

        let users = self.objects.values().filter(|object| object.entry.uses.iter().any(|used| used == name));
        let users: Vec<_> = users.map(|object| object.entry.name.clone()).collect();
        if !users.is_empty() {
            return Err(Rejection::InUse { name: name.to_owned(), users });
        }
        self.drop_object(now, listing, name)
    }

    fn drop_table_of_job(&mut self, now: Timestamp, listing: &Listing, name: &str) -> Result<(), Rejection> {
        let found = listing.of_jobs().find(|(known, _)| *known == name);
        let (_, table) = found.ok_or_else(|| Rejection::NoSuchTable(name.to_owned()))?;
        if let Some(job) = table.running() {
            return Err(Rejection::BeingFilled { name: name.to_owned(), job: job.submission.id });
        }

        self.release(name, now);
        if let Some(checkpoint) = &table.checkpoint {
            self.discard(checkpoint, now);
        }
        if let Some(job) = &table.job {
            self.dropped.insert(name.to_owned(), job.submission.submitted_at);
        }
        Ok(())
    }
}

impl Materialized {
    /// Gives a new version the settings that it does not state, so that a change from another session keeps the time
    /// zone, for example.
    pub fn inherit_settings(&self, version: TableVersion) -> TableVersion {
        let like_current = version.clone().with_defaults_from(&self.current);
        match &self.next {
            Some(next) if like_current.query != self.current.query => version.with_defaults_from(next),
            _ => like_current,
        }
    }
}

impl TableVersion {
    fn with_defaults_from(mut self, earlier: &Self) -> Self {
        add_defaults(&mut self.query.settings, &earlier.query.settings);
        add_defaults(&mut self.options, &earlier.options);
        self.parallelism = self.parallelism.or(earlier.parallelism);
        self
    }

    fn is_configured_like(&self, other: &Self) -> bool {
        self.query == other.query && self.options == other.options && self.parallelism == other.parallelism
    }

    fn is_rebuilt_by(&self, wanted: &Self, listing: &Listing) -> bool {
        // Repeating the exact statement of a job that cannot resume is how users ask for a rebuild.
        let is_stuck = self.error.is_some() && listing.running(&self.table).is_none();
        is_stuck && self.is_configured_like(wanted)
    }

    fn reconfigure(&mut self, wanted: Self) {
        if !self.is_configured_like(&wanted) {
            self.was_skipping = self.may_have_skipped();
            self.query = wanted.query;
            self.options = wanted.options;
            self.parallelism = wanted.parallelism;
            self.declaration.invalidate();
            self.file_checks = None;
        }
    }
}

fn add_defaults(stated: &mut BTreeMap<String, String>, defaults: &BTreeMap<String, String>) {
    for (key, value) in defaults {
        stated.entry(key.clone()).or_insert_with(|| value.clone());
    }
}
