//! Writes the files of one new snapshot, and builds the request that publishes it. Never contacts the catalog.
//!
//! ```text
//! manifest list -+- new manifests of the writers' data files
//!                +- new manifests of position deletes, for the rows that were updated or deleted
//!                +- the parent's manifests, or if all rows are replaced, new ones that list their files as removed
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_connector_api::now_ms;
use millrace_connector_file::file_system::FileSystems;
use millrace_formats::typed::Chunk;

use super::columns::NextSchema;
use super::history;
use super::summary::summarize;
use crate::data_file::{BatchId, ChangeSet, DataFile, Key, Target};
use crate::deletes::{self, Positions};
use crate::error::{TryError, unusable};
use crate::live::{Live, manifests_of};
use crate::lookup::{Candidate, Lookup};
use crate::manifest::{DATA, Listed, ManifestFile, NewSnapshot, POSITION_DELETES, manifest, manifest_list};
use crate::marks::Marks;
use crate::options::Options;
use crate::output::{Output, random_name};
use crate::projection::Projection;
use crate::table::{LAST_PUBLISHED_ID, Table};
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
    pub fn select(table: &Table, all: &'a [(BatchId, ChangeSet)]) -> Result<Option<Self>, String> {
        let mut sets = Vec::new();
        let mut newest_batch = None;
        for (batch, set) in all {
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

    pub fn truncates(&self) -> bool {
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
    pub next: &'a NextSchema<'a>,
    pub options: &'a Options,
}

impl SnapshotWriter<'_> {
    /// Writes the snapshot's files. Readers see none of them until the catalog has accepted the returned request.
    pub fn write(&self, live: &mut Live) -> Result<UpdateRequest, TryError> {
        let mut projection = Projection::new(self.name, self.table, self.systems)?;
        let fills = self.next.published.iter().filter_map(|staged| Some((staged.field.id, staged.fill.as_deref()?)));
        projection.source_defaults.extend(fills);

        // Format version 2 has no defaults that readers would apply, so a new column's value has to be in every file.
        let rewrites = !projection.source_defaults.is_empty();

        let inherited = manifests_of(self.name, self.table, self.systems)?;
        let reads_old_rows = self.refresh(live, &inherited, &projection, rewrites)?;
        let mut files = self.data_files(reads_old_rows.then_some(&*live));
        self.find_deleted_rows(&projection, &mut files)?;

        let rewritten = if rewrites { Some(self.rewrite(&projection, &files)?) } else { None };
        if let Some((target, new_files)) = &rewritten {
            files = new_files.iter().map(|file| Candidate::of_set(1, target, Cow::Borrowed(file))).collect();
        }
        let delete_files = self.write_delete_files(&files)?;

        // The old files are listed as removed, so that expiring snapshots eventually deletes them.
        let keeps_old_files = !rewrites && !self.changes.truncates();
        let mut removed_files = Vec::new();
        if !keeps_old_files {
            for old in live.files() {
                // The cached statistics are incomplete.
                removed_files.push((old, DataFile { columns: Vec::new(), ..old.file.clone() }));
            }
        }

        let mut manifests = NewManifests::default();
        for new in files.iter().filter(|file| file.set > 0) {
            manifests.push(new.target, Listed::added(&new.file, DATA));
        }
        for (target, file) in &delete_files {
            manifests.push(target, Listed::added(file, POSITION_DELETES));
        }
        for (old, file) in &removed_files {
            let removed = Listed {
                file,
                content: old.content,
                format: &old.format,
                equality_ids: &old.equality_ids,
                removed: Some(old.numbers),
            };
            manifests.push(&old.target, removed);
        }

        let snapshot = self.write_snapshot(&manifests, keeps_old_files.then_some(inherited))?;
        self.request(snapshot)
    }

    /// Reads as much about the table's existing files as the changes require. Returns whether they require their rows.
    fn refresh(
        &self,
        live: &mut Live,
        manifests: &[ManifestFile],
        projection: &Projection<'_>,
        rewrites: bool,
    ) -> Result<bool, TryError> {
        let keys = self.changes.delete_keys();
        if keys.is_empty() && !self.changes.truncates() && !rewrites {
            return Ok(false);
        }

        // The bounds of the first key column let the lookup skip files.
        let bounded_field = keys.last().and_then(|key| key.field_ids.first().copied());
        live.list((self.name, self.table), manifests, bounded_field, self.systems)?;
        if self.changes.truncates() {
            return Ok(false);
        }

        // Only a delete by a unique key does no harm if it picks a row that is already deleted.
        let copies_values = rewrites || self.changes.sets.iter().any(|set| set.details.partial_rows.is_some());
        if live.has_equality_deletes() && (copies_values || keys.iter().any(|key| !key.is_unique)) {
            return Err(self.unusable("the table has equality deletes; compact it with another engine, such as Spark"));
        }
        live.apply_deletes(projection).map(|()| true)
    }

    /// Returns the files of the table, if it is given, and those of the change sets.
    fn data_files<'a>(&'a self, live: Option<&'a Live>) -> Vec<Candidate<'a>> {
        let mut files = Vec::new();
        if let Some(live) = live {
            files.extend(live.files().filter(|old| old.content == DATA).map(|old| Candidate {
                target: &old.target,
                file: Cow::Borrowed(&old.file),
                format: &old.format,
                set: 0,
                deleted: live.deleted(&old.file.path),
                removed: Positions::default(),
            }));
        }
        for (number, set) in (1..).zip(&self.changes.sets) {
            files.extend(set.files.iter().map(|file| Candidate::of_set(number, &set.target, Cow::Borrowed(file))));
        }
        files
    }

    /// A change set can also delete rows that an earlier one in the same commit adds.
    fn find_deleted_rows<'a>(
        &'a self,
        projection: &Projection<'_>,
        files: &mut Vec<Candidate<'a>>,
    ) -> Result<(), TryError> {
        if self.changes.delete_keys().is_empty() {
            return Ok(());
        }

        // Older schemas supply the key columns that have been dropped since.
        let mut schemas = vec![row_of(&self.next.schema).map_err(|reason| self.unusable(reason))?];
        schemas.extend(self.table.schemas.iter().rev().filter_map(|schema| row_of(schema).ok()));
        Lookup { name: self.name, schemas: &schemas, projection, options: self.options }.find(&self.changes.sets, files)
    }

    /// Copies the remaining rows of the files into new ones that have all columns of the next schema.
    fn rewrite(
        &self,
        projection: &Projection<'_>,
        files: &[Candidate<'_>],
    ) -> Result<(Target, Vec<DataFile>), TryError> {
        let mut table = self.table.clone();
        table.schemas = vec![self.next.schema.clone()];
        let mut output = Output::new(self.options, self.name, &table, self.systems)?;
        let schema = Arc::clone(&output.schema);

        for file in files {
            projection.scan(file.stored(), schema.fields(), |first, chunk| {
                let mut remaining = Chunk::new(Arc::clone(&schema));
                for row in (0..chunk.len()).filter(|row| file.has_row(first + *row as u64)) {
                    remaining.rows.extend(&chunk.rows, row..row + 1);
                }
                output.write(&remaining)
            })?;
        }
        Ok((output.target.clone(), output.finish()?))
    }

    /// Writes one position delete file for each data file, or for each partition if there are many data files.
    fn write_delete_files<'a>(&self, files: &[Candidate<'a>]) -> Result<Vec<(&'a Target, DataFile)>, TryError> {
        let affected: Vec<_> = files.iter().filter(|file| file.removed.count > 0).collect();
        let mut groups = BTreeMap::<_, Vec<&Candidate<'a>>>::new();
        for candidate in &affected {
            let Candidate { target, file, .. } = candidate;
            let partition = (target.spec_id, &target.partition_schema, &file.partition);
            let single_file = if affected.len() <= SINGLE_FILES_MAX { Some(&file.path) } else { None };
            groups.entry((partition, single_file)).or_default().push(candidate);
        }

        let mut delete_files = Vec::new();
        for group in groups.into_values() {
            let path = format!("{}/deletes-{}.parquet", self.table.folder("data"), random_name());
            let positions = group.iter().map(|candidate| (&*candidate.file, &candidate.removed)).collect();
            let file = deletes::write((self.name, path), positions, self.options.compression, self.systems)?;
            delete_files.push((group[0].target, file));
        }
        Ok(delete_files)
    }

    /// `inherited` is `None` if the snapshot keeps no file of its parent.
    fn write_snapshot(
        &self,
        manifests: &NewManifests<'_>,
        inherited: Option<Vec<ManifestFile>>,
    ) -> Result<AddedSnapshot, TryError> {
        let parent = self.table.current_snapshot().map_err(|reason| self.unusable(reason))?;
        let snapshot = NewSnapshot {
            id: rand::random_range(1..i64::MAX),
            parent: parent.map(|parent| parent.snapshot_id),
            sequence_number: self.table.last_sequence_number.saturating_add(1),
        };
        let base = if inherited.is_some() { parent } else { None };
        let manifest_list = self.write_manifests(snapshot, manifests, inherited.unwrap_or_default())?;

        let files: Vec<&Listed<'_>> = manifests.0.values().flatten().collect();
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

    /// Returns the request that makes the snapshot and its schema current and marks its batches as committed, atomically.
    fn request(&self, mut snapshot: AddedSnapshot) -> Result<UpdateRequest, TryError> {
        let mut request = UpdateRequest::new(self.table);
        let parent = snapshot.parent_snapshot_id;
        request.requirements.push(Requirement::RefSnapshotId { ref_name: MAIN_BRANCH, snapshot_id: parent });

        if self.table.current_schema() != Ok(&self.next.schema) {
            snapshot.schema_id = request.set_schema(self.table, self.next.schema.clone(), self.table.last_column_id);
        }
        if let Some(id) = self.next.published.iter().map(|staged| staged.field.id).max() {
            request
                .updates
                .push(Update::SetProperties { updates: [(LAST_PUBLISHED_ID.to_owned(), id.to_string())].into() });
        }
        if self.options.pause_tables {
            request.updates.push(history::record(&snapshot));
        }

        let move_branch = Update::SetSnapshotRef {
            ref_name: MAIN_BRANCH,
            ref_type: "branch",
            snapshot_id: snapshot.snapshot_id,
            // The update replaces the whole reference, so it must repeat these settings.
            retention: self.table.refs.get(MAIN_BRANCH).copied().unwrap_or_default(),
        };
        request.updates.extend([Update::AddSnapshot { snapshot }, move_branch]);

        let marks = Marks(&self.table.properties);
        request.updates.extend(marks.updates(self.changes.newest_batch).map_err(|reason| self.unusable(reason))?);
        Ok(request)
    }

    fn unusable(&self, reason: impl std::fmt::Display) -> TryError {
        unusable(self.name, reason)
    }
}
