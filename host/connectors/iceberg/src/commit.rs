//! Commits batches of change sets exactly once, with one new snapshot for each table.
//!
//! Commits are optimistic. These steps repeat after a conflict or a lost response:
//! 1. Load the table, and skip the batches that it already contains (`marks.rs`).
//! 2. Write position deletes, manifests and a manifest list for the rest (`commit/snapshot.rs`).
//! 3. Ask the catalog to add the snapshot and mark the batches, provided that the branch has not moved since step 1.
//!
//! Invariants:
//! - A request takes effect at most once, however late it arrives, because any successful commit moves the branch.
//! - Every try looks up row positions again, because a compaction moves rows.
//! - No data file is ever deleted: a commit that seemed to fail may refer to it.

mod snapshot;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

use millrace_connector_api::ConnectorError;
use millrace_connector_file::file_system::FileSystems;
use millrace_connector_file::sink::options::SinkCompression;
use serde_json::json;

use self::snapshot::{SnapshotWriter, Uncommitted};
use super::catalog::{Catalog, unusable};
use super::data_file::{Batch, BatchId, ChangeSet};
use super::live::Live;
use super::marks::Marks;
use super::table::Table;

/// Maximum number of tables whose file lists are cached.
const TABLES_MAX: usize = 1_000;

/// The tables that one committer writes to. All methods block.
pub struct Tables {
    catalog: Catalog,
    systems: FileSystems,
    compression: SinkCompression,
    /// The cached file lists, by table UUID.
    live: HashMap<String, Live>,
}

impl Tables {
    /// `compression` applies to the delete files that commits write.
    pub fn new(catalog: Catalog, systems: FileSystems, compression: SinkCompression) -> Self {
        Self { catalog, systems, compression, live: HashMap::new() }
    }

    /// Commits the batches of one attempt, which must be in checkpoint order.
    pub fn commit(&mut self, batches: &[Batch]) -> Result<(), ConnectorError> {
        let mut sets_by_table = BTreeMap::<(&str, &str), Vec<(&BatchId, &ChangeSet)>>::new();
        for batch in batches {
            for set in &batch.sets {
                sets_by_table.entry((&set.target.name, &set.target.uuid)).or_default().push((&batch.id, set));
            }
        }

        let mut outcome = Ok(());
        for ((name, uuid), sets) in sets_by_table {
            // This table's commit has succeeded, so the other tables get theirs before the job fails.
            if let Some(column) = self.commit_table(name, uuid, &sets)? {
                outcome = Err(replaced_column_error(name, &column));
            }

            // The batches are marked as committed, so nothing will read their key files again.
            for keys in sets.iter().filter_map(|(_, set)| set.removed.as_ref()) {
                let _left_as_an_orphan = self.systems.of(&keys.path).delete(&keys.path);
            }
        }
        outcome
    }

    /// Commits to one table. Returns the name of a column that was replaced after a running writer loaded the table.
    fn commit_table(
        &mut self,
        name: &str,
        uuid: &str,
        sets: &[(&BatchId, &ChangeSet)],
    ) -> Result<Option<String>, ConnectorError> {
        if self.live.len() > TABLES_MAX {
            self.live.clear();
        }
        let live = self.live.entry(uuid.to_owned()).or_default();

        self.catalog.retry(name, |catalog| {
            let Some(table) = catalog.load(name)?.filter(|table| table.table_uuid == uuid) else {
                return Err(unusable(name, "it was dropped or replaced after its files had been written").into());
            };
            let Some(changes) = Uncommitted::select(&table, sets).map_err(|reason| unusable(name, reason))? else {
                return Ok(None);
            };

            let writer = SnapshotWriter {
                name,
                table: &table,
                changes: &changes,
                systems: &self.systems,
                compression: self.compression,
            };
            let request = writer.write(live)?;
            catalog.update(name, &request)?;

            // A replayed change set has the schema of its journal, which says nothing about the running writers.
            match changes.sets.last() {
                Some(newest) if !newest.is_replayed => Ok(replaced_column(&table, newest.target.schema_id)),
                _ => Ok(None),
            }
        })
    }

    /// Returns whether a later attempt of a batch's job has committed to a table in place of the batch.
    pub fn is_superseded(&mut self, name: &str, batch: &BatchId) -> Result<bool, ConnectorError> {
        self.catalog.retry(name, |catalog| {
            let Some(table) = catalog.load(name)? else { return Ok(false) };
            Ok(Marks(&table.properties).supersede(batch).map_err(|reason| unusable(name, reason))?)
        })
    }

    /// Returns a warning if a restored batch was committed, but its table was then rolled back to an earlier snapshot.
    pub fn rollback_warning(&mut self, batch: &Batch) -> Option<String> {
        let name = &batch.sets.first()?.target.name;

        // The history may be too long to load, which must not stop the job.
        let Ok(Some(table)) = self.catalog.load_with(name, "all") else { return None };
        let snapshot = table.rolled_back(|snapshot| summary::includes_batch(snapshot, &batch.id))?;

        Some(format!(
            "the table {name} was rolled back and lacks the last rows of the restored checkpoint. To recover them, \
             make snapshot {snapshot} the current snapshot and restore the job again"
        ))
    }
}

/// Returns the name of a column that was dropped and added again since the writer's schema. The new column has another
/// id, so readers do not see the values that were written.
fn replaced_column(table: &Table, writer_schema_id: i64) -> Option<String> {
    if writer_schema_id == table.current_schema_id {
        return None;
    }

    let current = table.current_schema().ok()?;
    let written = table.schema(writer_schema_id).ok()?;
    let replaced =
        written.fields.iter().find(|old| current.column(old.id).is_none() && current.has_column_named(&old.name))?;
    Some(replaced.name.clone())
}

fn replaced_column_error(table: &str, column: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!(
            "the column {} of the Iceberg table \"{table}\" was dropped and added again, so the rows of this commit \
             have no value in it",
            json!(column)
        ),
        remedy: "send those rows again; the sink writes the new column after a restart",
    }
}
