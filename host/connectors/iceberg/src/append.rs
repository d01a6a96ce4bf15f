//! Appends batches of files to a table in one snapshot.
//!
//! Invariants:
//! - Every try loads the table, leaves out the batches that it has, and requires that it has not changed since. So a
//!   request whose outcome was unknown takes effect at most once, however late it arrives.
//! - No file is deleted: a commit that seemed to fail may refer to it.

use std::collections::BTreeMap;

use millrace_connector_api::{ConnectorError, now_ms};
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::format::avro::read_all;
use serde_json::{Value, json};

use super::catalog::{Catalog, Setback, unusable};
use super::data_file::{Batch, BatchId, DataFile, Target};
use super::manifest::{NewSnapshot, entry, manifest, manifest_list};
use super::marks::Marks;
use super::table::{Snapshot, Table};

/// Maximum length of a manifest list, in bytes.
const LIST_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Commits the batches of one attempt, which are in the order of their checkpoints.
pub fn append(catalog: &mut Catalog, systems: &FileSystems, batches: &[Batch]) -> Result<(), ConnectorError> {
    let mut targets = batches.iter().flat_map(|batch| &batch.files).map(|(target, _)| target);
    let Some(Target { name, uuid, .. }) = targets.clone().next() else { return Ok(()) };
    // Files in flight between subtasks and their committer may be restored into a job with another table.
    if targets.any(|target| target.uuid != *uuid) {
        return Err(unusable(name, "the checkpoint has files for another table, too"));
    }
    catalog.persist(name, |catalog| {
        let table = catalog.load(name)?.filter(|table| table.table_uuid == *uuid);
        let table =
            table.ok_or_else(|| unusable(name, "it was dropped or replaced after its files had been written"))?;
        let (mut files, mut newest) = (BTreeMap::<&Target, Vec<&DataFile>>::new(), None);
        for batch in batches {
            if !Marks(&table.properties).cover(&batch.id).map_err(|reason| unusable(name, reason))? {
                batch.files.iter().for_each(|(target, more)| files.entry(target).or_default().extend(more));
                newest = Some(&batch.id);
            }
        }
        match newest {
            Some(batch) => Append { name, table: &table, systems, files, batch }.commit(catalog),
            None => Ok(()),
        }
    })
}

/// Returns a warning if the table has had the rows of a restored batch, and was rolled back to before them.
pub fn rollback_warning(catalog: &mut Catalog, batch: &Batch) -> Option<String> {
    let (Target { name, .. }, _) = batch.files.first()?;
    let has_batch = |snapshot: &Snapshot| {
        let checkpoint = snapshot.summary.get("millrace.checkpoint").and_then(|id| id.parse::<u64>().ok());
        snapshot.summary.get("millrace.run") == Some(&batch.id.run) && checkpoint >= Some(batch.id.checkpoint)
    };
    // The history may be too long to load, which must not stop the job.
    let snapshot = catalog.load_with(name, "all").ok()??.rolled_back(has_batch)?;
    Some(format!(
        "the table {name} lacks the last rows of the restored checkpoint, since it was rolled back to before their \
         snapshot. To have them, make the snapshot {snapshot} the current one, and restore the job again"
    ))
}

struct Append<'a> {
    name: &'a str,
    table: &'a Table,
    systems: &'a FileSystems,
    files: BTreeMap<&'a Target, Vec<&'a DataFile>>,
    batch: &'a BatchId,
}

impl Append<'_> {
    fn commit(&self, catalog: &mut Catalog) -> Result<(), Setback> {
        let wrong = |reason| unusable(self.name, reason);
        let parent = self.table.current_snapshot().map_err(wrong)?;
        let snapshot = NewSnapshot {
            id: rand::random_range(1..i64::MAX),
            parent: parent.map(|parent| parent.snapshot_id),
            sequence_number: self.table.last_sequence_number.saturating_add(1),
        };
        let mut described = json!({
            "snapshot-id": snapshot.id,
            "sequence-number": snapshot.sequence_number,
            "manifest-list": self.write_manifests(snapshot, parent)?,
            // Iceberg refuses a history that goes back in time.
            "timestamp-ms": parent.map_or(0, |parent| parent.timestamp_ms.saturating_add(1)).max(now_ms()),
            "schema-id": self.table.current_schema_id,
            "summary": self.summary(parent),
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

    /// Writes the new manifests, and a list of them and the parent's. Returns the path of the list.
    fn write_manifests(&self, snapshot: NewSnapshot, parent: Option<&Snapshot>) -> Result<String, Setback> {
        let wrong = |reason| unusable(self.name, reason);
        let (folder, unique) = (self.table.folder("metadata"), format!("{:032x}", rand::random::<u128>()));
        let system = self.systems.of(&folder);
        let mut entries = Vec::new();
        for (number, (target, files)) in self.files.iter().enumerate() {
            let path = format!("{folder}/{unique}-m{number}.avro");
            let content = manifest(self.table, target, snapshot.id, files).map_err(wrong)?;
            entries.push(entry(&path, content.len(), target, snapshot, files));
            system.put(&path, content)?;
        }
        if let Some(parent) = parent {
            let path =
                parent.manifest_list.as_ref().ok_or_else(|| wrong("its snapshot has no manifest list".to_owned()))?;
            // The snapshot may have been replaced and expired just now.
            let missing = || Setback::Passing(format!("the manifest list \"{path}\" does not exist"));
            entries.extend(read_all(path, self.systems.of(path).read(path, LIST_BYTES_MAX)?.ok_or_else(missing)?)?);
        }
        let path = format!("{folder}/snap-{}-0-{unique}.avro", snapshot.id);
        system.put(&path, manifest_list(snapshot, &entries).map_err(wrong)?)?;
        Ok(path)
    }

    fn summary(&self, parent: Option<&Snapshot>) -> Value {
        let files = || self.files.values().flatten();
        let mut summary = json!({ "operation": "append", "engine-name": "millrace", "millrace.run": self.batch.run });
        if self.batch.checkpoint != BatchId::END {
            summary["millrace.checkpoint"] = json!(self.batch.checkpoint.to_string());
        }
        let added = [
            ("data-files", files().count() as u64),
            ("records", files().map(|file| file.rows).sum()),
            ("files-size", files().map(|file| file.bytes).sum()),
            ("delete-files", 0),
            ("position-deletes", 0),
            ("equality-deletes", 0),
        ];
        for (name, count) in added {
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
