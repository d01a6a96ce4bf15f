//! Commits batches of change sets, to each table in one snapshot.
//!
//! Invariants:
//! - Every try loads the table, leaves out the batches that it has, and requires that it has not changed since. So a
//!   request whose outcome was unknown takes effect at most once, however late it arrives.
//! - Every try looks up its positions anew, since a compaction moves rows.
//! - No data file is deleted: a commit that seemed to fail may refer to it.

use std::collections::{BTreeMap, HashMap};

use millrace_connector_api::{ConnectorError, now_ms};
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::sink::options::SinkCompression;
use serde_json::{Value, json};

use super::catalog::{Catalog, Setback, unusable};
use super::data_file::{Batch, BatchId, ChangeSet, DataFile, Target};
use super::deletes;
use super::live::{Live, manifests_of};
use super::lookup::{Candidate, Lookup};
use super::manifest::{DATA, Listed, NewSnapshot, POSITION_DELETES, entry, manifest, manifest_list};
use super::marks::Marks;
use super::table::{Snapshot, Table};
use super::types::row_of;

/// Maximum number of tables whose files are remembered.
const TABLES_MAX: usize = 1_000;

/// Up to this many data files get a delete file each. One that names several conflicts with any compaction in its partition.
const SINGLE_FILES_MAX: usize = 8;

pub struct Tables {
    catalog: Catalog,
    systems: FileSystems,
    compression: SinkCompression,
    /// By the ids of the tables.
    live: HashMap<String, Live>,
}

impl Tables {
    pub fn new(catalog: Catalog, systems: FileSystems, compression: SinkCompression) -> Self {
        Self { catalog, systems, compression, live: HashMap::new() }
    }

    /// Commits the batches of one attempt, which are in the order of their checkpoints.
    pub fn commit(&mut self, batches: &[Batch]) -> Result<(), ConnectorError> {
        let mut tables = BTreeMap::<(&str, &str), Vec<(&BatchId, &ChangeSet)>>::new();
        for (id, set) in batches.iter().flat_map(|batch| batch.sets.iter().map(|set| (&batch.id, set))) {
            tables.entry((&set.target.name, &set.target.uuid)).or_default().push((id, set));
        }
        let mut outcome = Ok(());
        for ((name, uuid), sets) in tables {
            if let Some(column) = self.commit_table(name, uuid, &sets)? {
                outcome = Err(ConnectorError::Service {
                    message: format!(
                        "the column {column} of the Iceberg table \"{name}\" was dropped and added again, so the rows of \
                         this commit have no value in it"
                    ),
                    remedy: "send those rows again; the sink writes the new column after a restart",
                });
            }
            for removed in sets.iter().filter_map(|(_, set)| set.removed.as_ref()) {
                // The mark keeps every later try from reading it.
                let _left_as_an_orphan = self.systems.of(&removed.path).delete(&removed.path);
            }
        }
        outcome
    }

    /// Returns a column that has been replaced since a running writer looked at the table.
    fn commit_table(
        &mut self,
        name: &str,
        uuid: &str,
        sets: &[(&BatchId, &ChangeSet)],
    ) -> Result<Option<String>, ConnectorError> {
        if self.live.len() > TABLES_MAX {
            self.live.clear();
        }
        let Self { catalog, systems, compression, live } = self;
        let live = live.entry(uuid.to_owned()).or_default();
        catalog.persist(name, |catalog| {
            let table = catalog.load(name)?.filter(|table| table.table_uuid == uuid);
            let table =
                table.ok_or_else(|| unusable(name, "it was dropped or replaced after its files had been written"))?;
            let mut due = Vec::new();
            let mut newest = None;
            for (batch, set) in sets {
                if !Marks(&table.properties).cover(batch).map_err(|reason| unusable(name, reason))? {
                    due.drain(..if set.truncates { due.len() } else { 0 });
                    due.push(*set);
                    newest = Some(*batch);
                }
            }
            let Some(batch) = newest else { return Ok(None) };
            Commit { name, table: &table, systems, compression: *compression, sets: &due, batch }.run(catalog, live)?;
            Ok(due.last().filter(|set| !set.is_replayed).and_then(|set| replaced_column(&table, set.target.schema_id)))
        })
    }

    /// Returns whether a later attempt of a batch's job has committed to a table in place of the batch.
    pub fn is_superseded(&mut self, name: &str, batch: &BatchId) -> Result<bool, ConnectorError> {
        self.catalog.persist(name, |catalog| {
            let Some(table) = catalog.load(name)? else { return Ok(false) };
            Ok(Marks(&table.properties).supersede(batch).map_err(|reason| unusable(name, reason))?)
        })
    }

    /// Returns a warning if a table has had the rows of a restored batch, and was rolled back to before them.
    pub fn rollback_warning(&mut self, batch: &Batch) -> Option<String> {
        let name = &batch.sets.first()?.target.name;
        let has_batch = |snapshot: &Snapshot| {
            let checkpoint = snapshot.summary.get("millrace.checkpoint").and_then(|id| id.parse::<u64>().ok());
            snapshot.summary.get("millrace.run") == Some(&batch.id.run) && checkpoint >= Some(batch.id.checkpoint)
        };
        // The history may be too long to load, which must not stop the job.
        let snapshot = self.catalog.load_with(name, "all").ok()??.rolled_back(has_batch)?;
        Some(format!(
            "the table {name} was rolled back and lacks the last rows of the restored checkpoint. To recover them, \
             make snapshot {snapshot} the current snapshot and restore the job again"
        ))
    }
}

/// Returns a column of an earlier schema whose id is gone, and whose name is not.
fn replaced_column(table: &Table, schema_id: i64) -> Option<String> {
    let fields = |id| table.schema(id).ok()?["fields"].as_array();
    let current = fields(table.current_schema_id).filter(|_| schema_id != table.current_schema_id)?;
    let replaced = fields(schema_id)?.iter().find(|old| {
        current.iter().all(|new| new["id"] != old["id"]) && current.iter().any(|new| new["name"] == old["name"])
    });
    replaced.map(|field| field["name"].to_string())
}

struct Commit<'a> {
    name: &'a str,
    table: &'a Table,
    systems: &'a FileSystems,
    compression: SinkCompression,
    /// Only the first may truncate.
    sets: &'a [&'a ChangeSet],
    batch: &'a BatchId,
}

fn unique() -> String {
    format!("{:032x}", rand::random::<u128>())
}

impl Commit<'_> {
    fn truncates(&self) -> bool {
        self.sets.first().is_some_and(|set| set.truncates)
    }

    fn run(&self, catalog: &mut Catalog, live: &mut Live) -> Result<(), Setback> {
        let mut kept = manifests_of(self.name, self.table, self.systems)?;
        let keys = || self.sets.iter().filter_map(|set| Some(&set.removed.as_ref()?.key));
        if self.truncates() || keys().next().is_some() {
            let bounded = keys().next_back().and_then(|key| key.field_ids.first().copied());
            live.list((self.name, self.table), &kept, bounded, self.systems)?;
        }
        let mut deletes = Vec::new();
        if keys().next().is_some() {
            if !self.truncates() {
                if live.has_equality_deletes() && keys().any(|key| !key.is_unique) {
                    return Err(unusable(
                        self.name,
                        "the table has equality deletes but no key; compact it with another engine, such as Spark",
                    )
                    .into());
                }
                live.apply_deletes(self.name, self.systems)?;
            }
            deletes = self.write_deletes(live)?;
        }
        // Expiring a snapshot deletes the files that it lists as removed.
        let gone = live.files().filter(|_| self.truncates());
        let gone: Vec<_> = gone.map(|live| (live, DataFile { columns: Vec::new(), ..live.file.clone() })).collect();
        kept.retain(|_| !self.truncates());

        let added =
            self.sets.iter().flat_map(|set| set.files.iter().map(|file| (&set.target, Listed::added(file, DATA))));
        let deletes = deletes.iter().map(|(target, file)| (target, Listed::added(file, POSITION_DELETES)));
        let gone = gone.iter().map(|(live, file)| {
            (&*live.target, Listed { file, content: live.content, format: &live.format, removed: Some(live.numbers) })
        });
        let mut manifests = BTreeMap::<_, Vec<_>>::new();
        for (target, listed) in added.chain(deletes).chain(gone) {
            manifests.entry((target, listed.content == DATA, listed.removed.is_some())).or_default().push(listed);
        }
        self.add_snapshot(
            catalog,
            &manifests.into_iter().map(|((target, ..), files)| (target, files)).collect::<Vec<_>>(),
            kept,
        )
    }

    /// Finds the rows that go, and writes a file of them for each data file or partition.
    fn write_deletes(&self, live: &Live) -> Result<Vec<(Target, DataFile)>, Setback> {
        let wrong = |reason| unusable(self.name, reason);
        let current = self.table.schema(self.table.current_schema_id).map_err(wrong)?;
        let mut schemas = vec![row_of(current, 0).map_err(wrong)?];
        schemas.extend(self.table.schemas.iter().rev().filter_map(|schema| row_of(schema, 0).ok()));
        let candidate = |target, file, format, set, deleted| Candidate {
            target,
            file,
            format,
            set,
            deleted,
            removed: Default::default(),
        };
        let old = live.files().filter(|file| file.content == DATA && !self.truncates());
        let mut files: Vec<_> = old
            .map(|it| candidate(&*it.target, &it.file, it.format.as_str(), 0, live.deleted(&it.file.path)))
            .collect();
        for (number, set) in (1..).zip(self.sets) {
            files.extend(set.files.iter().map(|file| candidate(&set.target, file, "PARQUET", number, None)));
        }
        let mapping = self.table.name_mapping().map_err(wrong)?;
        Lookup { name: self.name, schemas: &schemas, mapping: &mapping, systems: self.systems }
            .find(self.sets, &mut files)?;

        let mut partitions = BTreeMap::<_, (_, Vec<_>)>::new();
        files.retain(|file| file.removed.count > 0);
        for Candidate { target, file, removed, .. } in &files {
            let alone = (files.len() <= SINGLE_FILES_MAX).then_some(&file.path);
            let partition = (target.spec_id, &target.partition_schema, &file.partition, alone);
            partitions.entry(partition).or_insert((*target, Vec::new())).1.push((*file, removed));
        }
        let write = |(target, files): (&Target, _)| {
            let path = format!("{}/deletes-{}.parquet", self.table.folder("data"), unique());
            Ok((target.clone(), deletes::write((self.name, path), files, self.compression, self.systems)?))
        };
        partitions.into_values().map(write).collect()
    }

    fn add_snapshot(
        &self,
        catalog: &mut Catalog,
        manifests: &[(&Target, Vec<Listed<'_>>)],
        kept: Vec<Value>,
    ) -> Result<(), Setback> {
        let wrong = |reason| unusable(self.name, reason);
        let parent = self.table.current_snapshot().map_err(wrong)?;
        let snapshot = NewSnapshot {
            id: rand::random_range(1..i64::MAX),
            parent: parent.map(|parent| parent.snapshot_id),
            sequence_number: self.table.last_sequence_number.saturating_add(1),
        };
        let files: Vec<&Listed<'_>> = manifests.iter().flat_map(|(_, files)| files).collect();
        let mut described = json!({
            "snapshot-id": snapshot.id,
            "sequence-number": snapshot.sequence_number,
            "manifest-list": self.write_manifests(snapshot, manifests, kept)?,
            // Iceberg refuses a history that goes back in time.
            "timestamp-ms": parent.map_or(0, |parent| parent.timestamp_ms.saturating_add(1)).max(now_ms()),
            "schema-id": self.table.current_schema_id,
            "summary": self.summary(parent.filter(|_| !self.truncates()), &files),
        });
        if let Some(parent) = snapshot.parent {
            described["parent-snapshot-id"] = json!(parent);
        }
        let requirements = json!([
            { "type": "assert-table-uuid", "uuid": self.table.table_uuid },
            { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": snapshot.parent },
        ]);
        let mut branch =
            json!({ "action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": snapshot.id });
        // The update replaces the whole reference.
        for name in ["min-snapshots-to-keep", "max-snapshot-age-ms", "max-ref-age-ms"] {
            if let Some(kept) = self.table.refs.get("main").map(|main| &main[name]).filter(|kept| !kept.is_null()) {
                branch[name] = kept.clone();
            }
        }
        let mut updates = vec![json!({ "action": "add-snapshot", "snapshot": described }), branch];
        updates.extend(Marks(&self.table.properties).updates(self.batch).map_err(wrong)?);
        catalog.update(self.name, &requirements, &updates)
    }

    /// Writes the new manifests, and a list of them and the kept ones. Returns the path of the list.
    fn write_manifests(
        &self,
        snapshot: NewSnapshot,
        manifests: &[(&Target, Vec<Listed<'_>>)],
        kept: Vec<Value>,
    ) -> Result<String, Setback> {
        let wrong = |reason| unusable(self.name, reason);
        let folder = self.table.folder("metadata");
        let unique = unique();
        let system = self.systems.of(&folder);
        let mut entries = Vec::new();
        for (number, (target, files)) in manifests.iter().enumerate() {
            let path = format!("{folder}/{unique}-m{number}.avro");
            let content = manifest(self.table, target, snapshot.id, files).map_err(wrong)?;
            entries.push(entry(&path, content.len(), target, snapshot, files));
            system.put(&path, content)?;
        }
        entries.extend(kept);
        let path = format!("{folder}/snap-{}-0-{unique}.avro", snapshot.id);
        system.put(&path, manifest_list(snapshot, &entries).map_err(wrong)?)?;
        Ok(path)
    }

    /// `parent` is the snapshot whose files stay.
    fn summary(&self, parent: Option<&Snapshot>, files: &[&Listed<'_>]) -> Value {
        let added =
            |content| files.iter().filter(move |it| it.removed.is_none() && it.content == content).map(|it| it.file);
        // Other engines look for conflicts with their compactions only in snapshots that are not appends.
        let operation = match (files.iter().all(|it| it.removed.is_none() && it.content == DATA), added(DATA).count()) {
            (true, _) => "append",
            (false, 0) => "delete",
            (false, _) => "overwrite",
        };
        let mut summary = json!({ "operation": operation, "engine-name": "millrace", "millrace.run": self.batch.run });
        if self.batch.checkpoint != BatchId::END {
            summary["millrace.checkpoint"] = json!(self.batch.checkpoint.to_string());
        }
        let counts = [
            ("data-files", added(DATA).count() as u64),
            ("records", added(DATA).map(|file| file.rows).sum()),
            ("files-size", added(DATA).chain(added(POSITION_DELETES)).map(|file| file.bytes).sum()),
            ("delete-files", added(POSITION_DELETES).count() as u64),
            ("position-deletes", added(POSITION_DELETES).map(|file| file.rows).sum()),
            ("equality-deletes", 0),
        ];
        for (name, count) in counts {
            let total = format!("total-{name}");
            // Readers trust a total, so one that is not known stays out.
            let before = parent.map_or(Some(0), |parent| parent.summary.get(&total)?.parse::<u64>().ok());
            if let Some(before) = before {
                summary[total] = json!(before.saturating_add(count).to_string());
            }
            if count > 0 {
                summary[format!("added-{name}")] = json!(count.to_string());
            }
        }
        summary
    }
}
