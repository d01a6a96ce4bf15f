//! A tenant's catalog. The metadata log has it as JSON, so new fields need defaults.
//!
//! The planner says what a statement defines and uses. The host parses no SQL.

use std::collections::{BTreeMap, BTreeSet};

use millrace_metadata_core::CheckpointPointer;
use millrace_rest_api::ObjectKind;
use millrace_types::{JobId, Timestamp};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Catalog {
    /// By the names of their entries.
    pub objects: BTreeMap<String, Object>,
    /// The tables whose jobs have ended. The cluster soon forgets such a job.
    pub kept: BTreeMap<String, TableCheckpoint>,
    /// When tables were dropped, for as long as the cluster knows a job that has filled them.
    pub dropped: BTreeMap<String, Timestamp>,
    /// The versions of materialized tables whose jobs have to be ended and forgotten.
    pub retired: BTreeSet<String>,
    /// Checkpoints that are deleted once their readers are done.
    pub discarded: Vec<Discarded>,
}

/// What the planner knows of an object. `sdk/sql/planner/src/script/entries.rs` is the other side.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// That of a function ends in `()`.
    pub name: String,
    /// Empty for a table that is only known by the job that fills it.
    pub statement: String,
    /// The entries that the statement names.
    pub uses: Vec<String>,
    /// Set for the tables whose rows the cluster has.
    pub stored: Option<Columns>,
}

/// The options `schema` and `key` of the sink `table`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Columns {
    pub schema: String,
    pub key: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Object {
    pub kind: ObjectKind,
    pub entry: Entry,
    /// The bundle of a function.
    pub bundle: Option<String>,
    pub materialized: Option<Materialized>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Materialized {
    /// Readers get this one.
    pub current: TableVersion,
    /// A changed query, which is built beside it.
    pub next: Option<TableVersion>,
    /// Whether the next version waits for `SWAP`.
    pub is_held: bool,
    pub is_suspended: bool,
}

/// One query of a materialized table. It is a declared job that fills a table of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TableVersion {
    /// `NAME.NUMBER`, also the name of the declaration.
    pub table: String,
    pub query: TableQuery,
    pub options: BTreeMap<String, String>,
    pub parallelism: Option<u32>,
    /// Whether its declaration has yet to be told to run, or to stop.
    pub is_due: bool,
    /// Whether its declaration has been told, and the outcome is still to come.
    #[serde(default)]
    pub is_changing: bool,
    /// Whether its sources still had all their input when its job had begun.
    pub has_all_input: bool,
    /// The ids that its streams and topics had when it was defined, by their names.
    #[serde(default)]
    pub input_ids: BTreeMap<String, String>,
    /// Why it was not started, or cannot take the place of the current version.
    pub error: Option<String>,
    /// Why its last job has ended, unless it was meant to. This outlasts the record of that job.
    #[serde(default)]
    pub ending: Option<String>,
}

/// All that the rows of a version depend on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TableQuery {
    pub script: String,
    /// The statements `SET` before it, by their keys.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// The entries that it uses, as they were when it was defined.
    pub entries: Vec<Entry>,
    pub functions: Option<String>,
    pub columns: Columns,
}

/// Where the rows of a table are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TableCheckpoint {
    pub job: JobId,
    pub submitted_at: Timestamp,
    /// The operator that has them.
    pub uid: String,
    pub columns: Columns,
    pub pointer: CheckpointPointer,
    /// Whether the checkpoint exists only for its tables. Any other is the user's to go on from, or expires.
    pub is_disposable: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Discarded {
    pub job: JobId,
    pub folder: String,
    pub at: Timestamp,
}

/// Returns whether a table is a version of a materialized table.
pub(crate) fn is_version(table: &str) -> bool {
    table.contains('.')
}

impl Object {
    pub fn materialized(entry: Entry, table: Materialized) -> Self {
        Self { kind: ObjectKind::MaterializedTable, entry, bundle: None, materialized: Some(table) }
    }
}

impl TableVersion {
    fn with_settings_of(mut self, earlier: &Self) -> Self {
        let pairs = [(&mut self.query.settings, &earlier.query.settings), (&mut self.options, &earlier.options)];
        for (own, theirs) in pairs {
            *own = theirs.clone().into_iter().chain(std::mem::take(own)).collect();
        }
        self.parallelism = self.parallelism.or(earlier.parallelism);
        self
    }
}

impl Materialized {
    /// Gives a version the settings that it does not state, so that a change from another shell keeps the time zone.
    pub fn completed(&self, version: TableVersion) -> TableVersion {
        let like_current = version.clone().with_settings_of(&self.current);
        match &self.next {
            Some(next) if like_current.query != self.current.query => version.with_settings_of(next),
            _ => like_current,
        }
    }

    pub fn versions(&self) -> impl Iterator<Item = &TableVersion> {
        std::iter::once(&self.current).chain(&self.next)
    }

    pub fn versions_mut(&mut self) -> impl Iterator<Item = &mut TableVersion> {
        std::iter::once(&mut self.current).chain(&mut self.next)
    }
}

impl Catalog {
    pub fn materialized(&self, name: &str) -> Option<&Materialized> {
        self.objects.get(name)?.materialized.as_ref()
    }

    pub fn materialized_mut(&mut self, name: &str) -> Option<&mut Materialized> {
        self.objects.get_mut(name)?.materialized.as_mut()
    }

    /// Returns the version that fills a table, unless it is retired.
    pub fn version(&self, table: &str) -> Option<&TableVersion> {
        self.materialized(table.split_once('.')?.0)?.versions().find(|version| version.table == table)
    }

    /// Returns those objects and all that they use.
    pub fn closure(&self, names: &[String]) -> Vec<&Object> {
        let mut found = BTreeMap::new();
        let mut wanted: Vec<_> = names.iter().collect();
        while let Some(name) = wanted.pop() {
            if let Some(object) = self.objects.get(name)
                && found.insert(name, object).is_none()
            {
                wanted.extend(&object.entry.uses);
            }
        }
        found.into_values().collect()
    }

    /// Forgets where a table's rows were, and has them deleted if nobody else has a use for them.
    pub fn release(&mut self, table: &str, now: Timestamp) {
        if let Some(kept) = self.kept.remove(table) {
            self.discard(&kept, now);
        }
    }

    pub fn discard(&mut self, checkpoint: &TableCheckpoint, now: Timestamp) {
        let folder = &checkpoint.pointer.folder;
        if checkpoint.is_disposable && self.discarded.iter().all(|known| known.folder != *folder) {
            self.discarded.push(Discarded { job: checkpoint.job, folder: folder.clone(), at: now });
        }
    }

    /// Returns whether a table is a version that is neither suspended nor between two jobs.
    pub fn should_run(&self, table: &str) -> bool {
        let active = self.objects.values().filter_map(|it| it.materialized.as_ref()).filter(|it| !it.is_suspended);
        active.flat_map(Materialized::versions).any(|it| it.table == table && !it.is_due && !it.is_changing)
    }

    pub fn retire(&mut self, version: TableVersion, now: Timestamp) {
        self.release(&version.table, now);
        self.retired.insert(version.table);
    }

    /// Lets the next version of a materialized table take the place of the current one.
    pub fn swap(&mut self, name: &str, now: Timestamp) {
        let Some(Object { entry, materialized: Some(table), .. }) = self.objects.get_mut(name) else { return };
        let Some(next) = table.next.take() else { return };
        entry.stored = Some(next.query.columns.clone());
        let old = std::mem::replace(&mut table.current, next);
        self.retire(old, now);
    }
}
