//! A tenant's catalog. The metadata log stores it as JSON, so serialized names never change and new fields need
//! defaults.

use std::collections::{BTreeMap, BTreeSet};

use millrace_metadata_core::CheckpointPointer;
use millrace_sql_catalog::{Entry, ObjectKind, SourceSpec, StoredColumns};
use millrace_types::{JobId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::states::{Activity, DeclarationState, InputCheck, SwapPolicy, TableState};

/// The objects that a tenant has defined, and the leader's bookkeeping for its stored tables.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Catalog {
    /// By the names of their entries.
    pub objects: BTreeMap<String, Object>,
    /// The rows of the tables whose jobs have ended. The record of such a job soon expires.
    pub kept: BTreeMap<String, TableCheckpoint>,
    /// For each dropped table, when its last job was submitted. Without this, that job's record would revive the table.
    pub dropped: BTreeMap<String, Timestamp>,
    /// The dropped or replaced versions whose jobs have yet to be cancelled.
    pub retired: BTreeSet<String>,
    /// Checkpoints that are deleted once their readers are done.
    pub discarded: Vec<Discarded>,
    /// What retired versions still have on the servers of their sources.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leftovers: Vec<Leftover>,
}

/// A table, view or function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    pub kind: ObjectKind,
    pub entry: Entry,
    /// The bundle of a function.
    pub bundle: Option<String>,
    pub materialized: Option<Materialized>,
}

/// A table that the cluster keeps up to date with a query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Materialized {
    /// The version that readers get.
    pub current: TableVersion,
    /// A changed query, which is built beside the current one.
    pub next: Option<TableVersion>,
    #[serde(rename = "is_held")]
    pub swap_policy: SwapPolicy,
    #[serde(rename = "is_suspended")]
    pub activity: Activity,
}

/// One query of a materialized table. It runs as a declared job that fills a table of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableVersion {
    /// `NAME.NUMBER`, which is also the name of the declaration.
    pub table: String,
    pub query: TableQuery,
    /// The job's options.
    pub options: BTreeMap<String, String>,
    pub parallelism: Option<u32>,
    #[serde(flatten)]
    pub declaration: DeclarationState,
    #[serde(rename = "has_all_input")]
    pub input_check: InputCheck,
    /// The ids that its streams and topics had when it was defined, by name.
    #[serde(default)]
    pub input_ids: BTreeMap<String, String>,
    /// Where its truncated inputs began, and the fingerprints of its files, when it was defined.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub input_marks: BTreeSet<String>,
    /// Describes the input that was gone by the time of its first checkpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_input: Option<String>,
    /// Whether its sources have their own slots and client ids. Those of release 0.4 use the declared ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_own_names: bool,
    /// Whether it was set to skip failed records before its options last changed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_skipping: bool,
    /// What has to be removed when it is retired. Each statement that can lead to that sets this first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub owned_objects: Vec<OwnedObject>,
    /// Why it was not started, or cannot replace the current version.
    pub error: Option<String>,
    /// Why its last job has ended unexpectedly. This outlasts the record of that job.
    #[serde(default)]
    pub ending: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_checks: Option<FileChecks>,
}

/// The leader's checks for a corrected file, after a version has failed without a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FileChecks {
    pub count: u64,
    pub due_at: Timestamp,
    /// Whether the files have changed since the version's last job.
    pub has_seen_change: bool,
}

/// Everything that the rows of a version depend on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableQuery {
    pub script: String,
    /// The `SET` statements that precede the script, by key.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// The entries that it uses, as they were when it was defined.
    pub entries: Vec<Entry>,
    /// The bundle of its functions.
    pub functions: Option<String>,
    pub columns: StoredColumns,
}

/// Where the rows of a table are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableCheckpoint {
    pub job: JobId,
    pub submitted_at: Timestamp,
    /// The operator whose state holds the rows.
    pub uid: String,
    pub columns: StoredColumns,
    pub pointer: CheckpointPointer,
    /// Whether the checkpoint exists only for its tables. A user may still want to restore any other checkpoint.
    pub is_disposable: bool,
}

/// A checkpoint that is waiting to be deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Discarded {
    pub job: JobId,
    pub folder: String,
    pub at: Timestamp,
}

/// Something that a version has created on a server, such as a replication slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnedObject {
    pub description: String,
    /// The source that can remove it.
    pub source: SourceSpec,
}

/// An object that is waiting to be removed from its server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leftover {
    /// The version that has owned it.
    pub table: String,
    pub object: OwnedObject,
    pub failures: u32,
    pub due_at: Timestamp,
}

/// Returns whether a table is a version of a materialized table.
pub fn is_version(table: &str) -> bool {
    table.contains('.')
}

impl TableVersion {
    /// Creates a version of the table `name` whose job has yet to start. `number` should be random.
    pub fn new(name: &str, number: u32, query: TableQuery) -> Self {
        Self {
            table: format!("{name}.{number:08x}"),
            query,
            options: BTreeMap::new(),
            parallelism: None,
            declaration: DeclarationState::Due,
            input_check: InputCheck::Pending,
            input_ids: BTreeMap::new(),
            input_marks: BTreeSet::new(),
            missing_input: None,
            has_own_names: true,
            was_skipping: false,
            owned_objects: Vec::new(),
            error: None,
            ending: None,
            file_checks: None,
        }
    }

    /// Returns whether it is, or ever was, set to skip failed records.
    pub fn may_have_skipped(&self) -> bool {
        let mode = self.options.get("execution.failed-records");
        self.was_skipping || mode.is_some_and(|mode| mode.trim().eq_ignore_ascii_case("skip"))
    }
}

impl Materialized {
    /// Returns where the table is in its lifecycle.
    pub fn state(&self) -> TableState {
        if self.activity == Activity::Suspended {
            return TableState::Suspended;
        }

        match (&self.next, self.swap_policy) {
            (None, _) => TableState::Serving,
            (Some(next), _) if next.error.is_some() => TableState::RebuildFailed,
            (Some(_), SwapPolicy::Held) => TableState::Held,
            (Some(_), SwapPolicy::Automatic) => TableState::Rebuilding,
        }
    }

    /// Returns the current version, followed by the next one if there is one.
    pub fn versions(&self) -> impl Iterator<Item = &TableVersion> {
        std::iter::once(&self.current).chain(&self.next)
    }

    pub(crate) fn versions_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut TableVersion> {
        std::iter::once(&mut self.current).chain(&mut self.next)
    }
}

impl Catalog {
    /// Returns the materialized table of that name.
    pub fn materialized(&self, name: &str) -> Option<&Materialized> {
        self.objects.get(name)?.materialized.as_ref()
    }

    pub(crate) fn materialized_mut(&mut self, name: &str) -> Option<&mut Materialized> {
        self.objects.get_mut(name)?.materialized.as_mut()
    }

    /// Returns all materialized tables with their names.
    pub fn materialized_tables(&self) -> impl Iterator<Item = (&String, &Materialized)> {
        self.objects.iter().filter_map(|(name, object)| Some((name, object.materialized.as_ref()?)))
    }

    /// Returns the materialized table that a version's table is named after.
    pub(crate) fn owner_of(&self, table: &str) -> Option<&Materialized> {
        let (name, _) = table.split_once('.')?;
        self.materialized(name)
    }

    /// Returns the version that fills a table, unless it is retired.
    pub fn version(&self, table: &str) -> Option<&TableVersion> {
        self.owner_of(table)?.versions().find(|version| version.table == table)
    }

    /// Like [`Self::version`], to change it.
    pub fn version_mut(&mut self, table: &str) -> Option<&mut TableVersion> {
        let (name, _) = table.split_once('.')?;
        self.materialized_mut(name)?.versions_mut().find(|version| version.table == table)
    }

    /// Returns whether a table is a version that is neither suspended nor between two jobs.
    pub fn should_run(&self, table: &str) -> bool {
        let is_active = self.owner_of(table).is_some_and(|owner| owner.activity == Activity::Running);
        is_active && self.version(table).is_some_and(|version| version.declaration == DeclarationState::Settled)
    }

    /// Returns the named objects, and all objects that they use directly or indirectly.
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

    /// Forgets the rows that were kept for a table, and discards their checkpoint.
    pub(crate) fn release(&mut self, table: &str, now: Timestamp) {
        if let Some(kept) = self.kept.remove(table) {
            self.discard(&kept, now);
        }
    }

    /// Schedules the deletion of a checkpoint, if it exists only for tables.
    pub(crate) fn discard(&mut self, checkpoint: &TableCheckpoint, now: Timestamp) {
        let folder = &checkpoint.pointer.folder;
        if checkpoint.is_disposable && self.discarded.iter().all(|known| known.folder != *folder) {
            self.discarded.push(Discarded { job: checkpoint.job, folder: folder.clone(), at: now });
        }
    }

    /// Schedules the removal of a version's job, rows and objects.
    pub(crate) fn retire(&mut self, version: TableVersion, now: Timestamp) {
        self.release(&version.table, now);
        for object in version.owned_objects {
            self.leftovers.push(Leftover { table: version.table.clone(), object, failures: 0, due_at: now });
        }
        self.retired.insert(version.table);
    }

    /// Replaces the current version of a materialized table with the next one.
    pub(crate) fn swap(&mut self, name: &str, now: Timestamp) {
        let Some(Object { entry, materialized: Some(table), .. }) = self.objects.get_mut(name) else { return };
        let Some(next) = table.next.take() else { return };

        entry.stored = Some(next.query.columns.clone());
        let replaced = std::mem::replace(&mut table.current, next);
        self.retire(replaced, now);
    }
}
