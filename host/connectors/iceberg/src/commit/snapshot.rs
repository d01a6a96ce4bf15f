//! Writes the files of one new snapshot, and builds the request that publishes it. Never contacts the catalog.
//!
//! ```text
//! manifest list -+- new manifests of the writers' data files
//!                +- new manifests of position deletes, for the rows that were updated or deleted
//!                +- the parent's manifests, or after a TRUNCATE, new ones that list their files as removed
//! ```

use std::collections::BTreeMap;

use millrace_connector_api::now_ms;
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::sink::options::SinkCompression;

use super::summary::summarize;
use crate::catalog::{TryError, unusable};
use crate::data_file::{BatchId, ChangeSet, DataFile, Key, Target};
use crate::deletes::{self, Positions};
use crate::live::{Live, manifests_of};
use crate::lookup::{Candidate, Lookup};
use crate::manifest::{DATA, Listed, ManifestFile, NewSnapshot, PARQUET, POSITION_DELETES, manifest, manifest_list};
use crate::marks::Marks;
use crate::table::Table;
use crate::types::row_of;
use crate::update::{AddedSnapshot, Requirement, Update, UpdateRequest};

const MAIN_BRANCH: &str = "main";

/// Up to this many data files get a delete file each; more share one per partition. A shared delete file conflicts with
/// any concurrent compaction of its partition.
const SINGLE_FILES_MAX: usize = 8;

/// The changes that a table does not contain yet.
pub struct Uncommitted<'a> {
    /// Oldest first. Only the first may truncate.
    pub sets: Vec<&'a ChangeSet>,
    /// Marking this batch as committed also marks the earlier ones.
    newest_batch: &'a BatchId,
}

impl<'a> Uncommitted<'a> {
    /// Returns `None` if the table already contains all the change sets.
    pub fn select(table: &Table, all: &[(&'a BatchId, &'a ChangeSet)]) -> Result<Option<Self>, String> {
        let mut sets = Vec::new();
        let mut newest_batch = None;
        for &(batch, set) in all {
            if Marks(&table.properties).cover(batch)? {
                continue;
            }

            // A TRUNCATE makes every earlier change irrelevant.
            if set.truncates {
                sets.clear();
            }
            sets.push(set);
            newest_batch = Some(batch);
        }
        Ok(newest_batch.map(|newest_batch| Self { sets, newest_batch }))
    }

    fn truncates(&self) -> bool {
        self.sets.first().is_some_and(|set| set.truncates)
    }

    /// Returns the key definition of each change set that updates or deletes rows.
    fn delete_keys(&self) -> Vec<&Key> {
        self.sets.iter().filter_map(|set| set.removed.as_ref()).map(|removed| &removed.key).collect()
    }
}

/// The files of the new manifests. A manifest has one partition spec, and either data files or delete files.
#[derive(Default)]
struct NewManifests<'a>(BTreeMap<ManifestKey<'a>, Vec<Listed<'a>>>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ManifestKey<'a> {
    target: &'a Target,
    is_data: bool,
    /// Removed files get manifests of their own, which the next snapshot drops.
    is_removed: bool,
}

impl<'a> NewManifests<'a> {
    fn push(&mut self, target: &'a Target, file: Listed<'a>) {
        let key = ManifestKey { target, is_data: file.content == DATA, is_removed: file.removed.is_some() };
        self.0.entry(key).or_default().push(file);
    }
}

/// One try to apply changes on top of a table's current snapshot.
pub struct SnapshotWriter<'a> {
    pub name: &'a str,
    pub table: &'a Table,
    pub changes: &'a Uncommitted<'a>,
    pub systems: &'a FileSystems,
    pub compression: SinkCompression,
}

impl SnapshotWriter<'_> {
    /// Writes the snapshot's files. Readers see none of them until the catalog has accepted the returned request.
    pub fn write(&self, live: &mut Live) -> Result<UpdateRequest, TryError> {
        let mut inherited = manifests_of(self.name, self.table, self.systems)?;
        self.refresh(live, &inherited)?;

        let deleted_rows = self.find_deleted_rows(live)?;
        let delete_files = self.write_delete_files(&deleted_rows)?;

        // A TRUNCATE lists the old files as removed, so that expiring snapshots eventually deletes them.
        let mut truncated_files = Vec::new();
        if self.changes.truncates() {
            inherited.clear();
            for old in live.files() {
                // The cached statistics are incomplete.
                truncated_files.push((old, DataFile { columns: Vec::new(), ..old.file.clone() }));
            }
        }

        let mut manifests = NewManifests::default();
        for set in &self.changes.sets {
            for file in &set.files {
                manifests.push(&set.target, Listed::added(file, DATA));
            }
        }
        for (target, file) in &delete_files {
            manifests.push(target, Listed::added(file, POSITION_DELETES));
        }
        for (old, file) in &truncated_files {
            let removed = Listed { file, content: old.content, format: &old.format, removed: Some(old.numbers) };
            manifests.push(&old.target, removed);
        }

        let snapshot = self.write_snapshot(&manifests, inherited)?;
        self.request(snapshot)
    }

    /// Reads as much about the table's existing files as the changes require. A plain append requires nothing.
    fn refresh(&self, live: &mut Live, manifests: &[ManifestFile]) -> Result<(), TryError> {
        let keys = self.changes.delete_keys();
        if keys.is_empty() && !self.changes.truncates() {
            return Ok(());
        }

        // The bounds of the first key column let the lookup skip files.
        let bounded_field = keys.last().and_then(|key| key.field_ids.first().copied());
        live.list((self.name, self.table), manifests, bounded_field, self.systems)?;
        if self.changes.truncates() {
            return Ok(());
        }

        // Without a key, a delete removes one of several equal rows, and might pick one that is already deleted.
        if live.has_equality_deletes() && keys.iter().any(|key| !key.is_unique) {
            return Err(self
                .unusable("the table has equality deletes but no key; compact it with another engine, such as Spark"));
        }
        live.apply_deletes(self.name, self.systems)
    }

    /// Returns the data files that lose rows, with the positions of those rows.
    fn find_deleted_rows<'a>(&'a self, live: &'a Live) -> Result<Vec<Candidate<'a>>, TryError> {
        if self.changes.delete_keys().is_empty() {
            return Ok(Vec::new());
        }

        let mut candidates = Vec::new();
        if !self.changes.truncates() {
            candidates.extend(live.files().filter(|old| old.content == DATA).map(|old| Candidate {
                target: &old.target,
                file: &old.file,
                format: &old.format,
                set: 0,
                deleted: live.deleted(&old.file.path),
                removed: Positions::default(),
            }));
        }

        // A change set can also delete rows that an earlier one in the same commit adds.
        for (number, set) in (1..).zip(&self.changes.sets) {
            candidates.extend(set.files.iter().map(|file| Candidate {
                target: &set.target,
                file,
                format: PARQUET,
                set: number,
                deleted: None,
                removed: Positions::default(),
            }));
        }

        // Older schemas supply the key columns that have been dropped since.
        let unusable = |reason| self.unusable(reason);
        let mut schemas = vec![self.table.current_schema().and_then(row_of).map_err(unusable)?];
        schemas.extend(self.table.schemas.iter().rev().filter_map(|schema| row_of(schema).ok()));
        let mapping = self.table.name_mapping().map_err(unusable)?;

        let lookup = Lookup { name: self.name, schemas: &schemas, mapping: &mapping, systems: self.systems };
        lookup.find(&self.changes.sets, &mut candidates)?;
        candidates.retain(|candidate| candidate.removed.count > 0);
        Ok(candidates)
    }

    /// Writes one position delete file for each data file, or for each partition if there are many data files.
    fn write_delete_files<'a>(&self, affected: &[Candidate<'a>]) -> Result<Vec<(&'a Target, DataFile)>, TryError> {
        let mut groups = BTreeMap::<_, Vec<&Candidate<'a>>>::new();
        for candidate in affected {
            let Candidate { target, file, .. } = candidate;
            let partition = (target.spec_id, &target.partition_schema, &file.partition);
            let single_file = if affected.len() <= SINGLE_FILES_MAX { Some(&file.path) } else { None };
            groups.entry((partition, single_file)).or_default().push(candidate);
        }

        let mut delete_files = Vec::new();
        for group in groups.into_values() {
            let path = format!("{}/deletes-{}.parquet", self.table.folder("data"), random_name());
            let positions = group.iter().map(|candidate| (candidate.file, &candidate.removed)).collect();
            let file = deletes::write((self.name, path), positions, self.compression, self.systems)?;
            delete_files.push((group[0].target, file));
        }
        Ok(delete_files)
    }

    fn write_snapshot(
        &self,
        manifests: &NewManifests<'_>,
        inherited: Vec<ManifestFile>,
    ) -> Result<AddedSnapshot, TryError> {
        let parent = self.table.current_snapshot().map_err(|reason| self.unusable(reason))?;
        let snapshot = NewSnapshot {
            id: rand::random_range(1..i64::MAX),
            parent: parent.map(|parent| parent.snapshot_id),
            sequence_number: self.table.last_sequence_number.saturating_add(1),
        };
        let manifest_list = self.write_manifests(snapshot, manifests, inherited)?;

        let files: Vec<&Listed<'_>> = manifests.0.values().flatten().collect();
        let base = if self.changes.truncates() { None } else { parent };
        let summary = summarize(self.changes.newest_batch, base, &files);

        // Iceberg refuses a history that goes back in time, and another writer's clock may be ahead of ours.
        let earliest_ms = parent.map_or(0, |parent| parent.timestamp_ms.saturating_add(1));
        Ok(AddedSnapshot {
            snapshot_id: snapshot.id,
            parent_snapshot_id: snapshot.parent,
            sequence_number: snapshot.sequence_number,
            manifest_list,
            timestamp_ms: now_ms().max(earliest_ms),
            schema_id: self.table.current_schema_id,
            summary,
        })
    }

    /// Writes the new manifests, and a list of the new and inherited ones. Returns the path of the list.
    fn write_manifests(
        &self,
        snapshot: NewSnapshot,
        manifests: &NewManifests<'_>,
        inherited: Vec<ManifestFile>,
    ) -> Result<String, TryError> {
        let unusable = |reason| self.unusable(reason);
        let directory = self.table.folder("metadata");
        let system = self.systems.of(&directory);
        let commit_name = random_name();

        let mut entries = Vec::new();
        for (number, (key, files)) in manifests.0.iter().enumerate() {
            let path = format!("{directory}/{commit_name}-m{number}.avro");
            let content = manifest(self.table, key.target, snapshot.id, files).map_err(unusable)?;
            entries.push(ManifestFile::new(&path, content.len(), key.target, snapshot, files));
            system.put(&path, content)?;
        }
        entries.extend(inherited);

        let path = format!("{directory}/snap-{}-0-{commit_name}.avro", snapshot.id);
        system.put(&path, manifest_list(snapshot, &entries).map_err(unusable)?)?;
        Ok(path)
    }

    /// Returns the request that makes the snapshot current and marks its batches as committed, atomically.
    fn request(&self, snapshot: AddedSnapshot) -> Result<UpdateRequest, TryError> {
        let requirements = vec![
            Requirement::TableUuid { uuid: self.table.table_uuid.clone() },
            Requirement::RefSnapshotId { ref_name: MAIN_BRANCH, snapshot_id: snapshot.parent_snapshot_id },
        ];

        let move_branch = Update::SetSnapshotRef {
            ref_name: MAIN_BRANCH,
            ref_type: "branch",
            snapshot_id: snapshot.snapshot_id,
            // The update replaces the whole reference, so it must repeat these settings.
            retention: self.table.refs.get(MAIN_BRANCH).copied().unwrap_or_default(),
        };
        let mut updates = vec![Update::AddSnapshot { snapshot }, move_branch];

        let marks = Marks(&self.table.properties);
        updates.extend(marks.updates(self.changes.newest_batch).map_err(|reason| self.unusable(reason))?);
        Ok(UpdateRequest { requirements, updates })
    }

    fn unusable(&self, reason: impl std::fmt::Display) -> TryError {
        unusable(self.name, reason).into()
    }
}

fn random_name() -> String {
    format!("{:032x}", rand::random::<u128>())
}
