//! Commits batches of change sets exactly once, with one new snapshot for each table.
//!
//! Commits are optimistic. These steps repeat after a conflict or a lost response:
//! 1. Load the table, and skip the batches that it already contains (`marks.rs`).
//! 2. Check the rest against the table's schema (`commit/columns.rs`), and write their snapshot (`commit/snapshot.rs`).
//! 3. Ask the catalog to add the snapshot and mark the batches, provided that the branch and the schema are as in step 1.
//!
//! Invariants:
//! - A request takes effect at most once, however late it arrives, because any successful commit moves the branch.
//! - Every try looks up row positions again, because a compaction moves rows.
//! - No data file of a batch is ever deleted: a commit that seemed to fail may refer to it.

mod columns;
mod history;
mod snapshot;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use millrace_connector_api::change_events::COPY_AGAIN;
use millrace_connector_api::{ConnectorError, TaskLog};
use serde_json::json;

use self::columns::{NextSchema, replaced_column, written_schema};
use self::snapshot::{SnapshotWriter, Uncommitted};
use super::catalog::Catalog;
use super::data_file::{Batch, BatchId, ChangeSet, Target};
use super::error::{DROPPED, TryError, pause_reason, unusable};
use super::live::Live;
use super::marks::Marks;
use super::options::Options;
use super::table::Table;
use super::table_states::{Ready, TableStates};

/// Maximum number of tables whose file lists are cached.
const TABLES_MAX: usize = 1_000;

/// The tables that one committer writes to. All methods block.
pub struct Tables {
    catalog: Catalog,
    options: Arc<Options>,
    log: Arc<dyn TaskLog>,
    pub states: TableStates,
    /// The cached file lists, by table UUID.
    live: HashMap<String, Live>,
    /// The UUIDs of the tables whose new names are in the log.
    renamed: HashSet<String>,
}

impl Tables {
    pub fn new(catalog: Catalog, options: Arc<Options>, log: Arc<dyn TaskLog>) -> Self {
        Self { catalog, options, log, states: TableStates::default(), live: HashMap::new(), renamed: HashSet::new() }
    }

    /// Commits the batches of one attempt, which must be in checkpoint order. After an error, the call can be repeated.
    pub fn commit(&mut self, batches: Vec<Batch>) -> Result<(), ConnectorError> {
        let mut states = self.states.clone();
        let mut ready = Ready::new();
        for batch in batches {
            states.step(batch, &mut ready);
        }

        let mut outcome = Ok(());
        for (name, sets) in ready {
            for sets in by_uuid(sets) {
                match self.commit_table(&sets) {
                    Ok(None) => {}
                    // This table's commit has succeeded, so the other tables get theirs before the job fails.
                    Ok(Some(outdated)) => outcome = Err(outdated),
                    Err(TryError::Unfit(error)) if self.options.pause_tables => {
                        states.commit_failed(&name, pause_reason(&error, &*self.log));
                        break;
                    }
                    Err(error) => return Err(error.into()),
                }

                // Other sinks store no table states.
                if (self.options.pause_tables || self.states.has_last_commit(&name))
                    && let Some((batch, set)) = sets.last()
                {
                    states.committed(&name, &set.target.uuid, batch);
                }

                // The batches are marked as committed, so nothing will read these files again.
                for path in sets.iter().flat_map(|(_, set)| set.work_files()) {
                    let _left_as_an_orphan = self.catalog.systems.of(path).delete(path);
                }
            }
        }
        outcome.map(|()| self.states = states)
    }

    /// Pauses the tables that lack a commit of the restored checkpoint. The UUID does not reveal that, because it is
    /// the same in a backup of the catalog, and in another catalog in which the table was registered.
    pub fn pause_outdated(&mut self) -> Result<(), ConnectorError> {
        for (name, uuid, batch) in self.states.last_commits() {
            let found = self.catalog.retry(&name, |catalog| catalog.load_by_known_names(&name, &uuid));
            let table = match found {
                Ok(Some(table)) => table,
                // The subtask that opens such a table deals with it.
                Ok(None) | Err(TryError::Unfit(_)) => continue,
                Err(error) => return Err(error.into()),
            };

            if Marks(&table.properties).cover(&batch) == Ok(false) {
                let message = format!("the Iceberg table \"{name}\" lacks an earlier commit in this catalog");
                let error = ConnectorError::Service { message, remedy: COPY_AGAIN };
                self.states.commit_failed(&name, pause_reason(&error, &*self.log));
            }
        }
        Ok(())
    }

    /// Deletes the files of change sets that belong to no batch.
    pub fn discard(&self, sets: &[ChangeSet]) {
        for set in sets {
            for path in set.files.iter().map(|file| &file.path).chain(set.work_files()) {
                let _left_as_an_orphan = self.catalog.systems.of(path).delete(path);
            }
        }
    }

    /// Commits to one table. The inner error says why the running writers have to load the table again.
    fn commit_table(&mut self, sets: &[(BatchId, ChangeSet)]) -> Result<Option<ConnectorError>, TryError> {
        let Target { name, uuid, .. } = &sets[0].1.target;
        let options = &*self.options;
        if self.live.len() > TABLES_MAX {
            self.live.clear();
        }
        let live = self.live.entry(uuid.clone()).or_default();

        self.catalog.retry(name, |catalog| {
            let table = &catalog.load_by_uuid(name, uuid)?.ok_or_else(|| unusable(name, DROPPED))?;
            let is_renamed = table.name != *name;
            if is_renamed && self.renamed.insert(uuid.clone()) {
                self.log.warn(&format!(
                    "the Iceberg table \"{name}\" was renamed to \"{}\", which gets its rows",
                    table.name
                ));
            }

            let Some(changes) = &Uncommitted::select(table, sets).map_err(|reason| unusable(name, reason))? else {
                return Ok(None);
            };
            let next = &check_table(catalog, table, &changes.sets, options)?;

            let written = SnapshotWriter { name, table, changes, systems: &catalog.systems, next, options }.write(live);
            let request = written.map_err(|error| catalog.classify_file_error(options, table, error))?;
            catalog.update(table, &request)?;

            // A replayed change set has the schema of its journal, which says nothing about the running writers.
            let Some(newest) = changes.sets.last().filter(|newest| !newest.is_replayed) else { return Ok(None) };
            if is_renamed && newest.details.replica.is_none() && catalog.load(name)?.is_some() {
                return Ok(Some(ConnectorError::Service {
                    message: format!(
                        "another Iceberg table now has the name \"{name}\"; the rows so far are in \"{}\"",
                        table.name
                    ),
                    remedy: "the sink writes to the new table after a restart",
                }));
            }
            let replaced = written_schema(table, newest).and_then(|written| replaced_column(&next.schema, written));
            Ok(replaced.map(|column| replaced_column_error(name, column)))
        })
    }

    /// Returns whether a later attempt of a batch's job has committed to a table in place of the batch.
    pub fn is_superseded(&mut self, name: &str, batch: &BatchId) -> Result<bool, TryError> {
        self.catalog.retry(name, |catalog| {
            let Some(table) = catalog.load(name)? else { return Ok(false) };
            Marks(&table.properties).supersede(batch).map_err(|reason| unusable(name, reason))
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

/// Checks that a table can take change sets, of which only the first may truncate. Returns the schema that it gets.
pub fn check_table<'a>(
    catalog: &mut Catalog,
    table: &Table,
    sets: &[&'a ChangeSet],
    options: &Options,
) -> Result<NextSchema<'a>, TryError> {
    table.check_owner(options.owner.as_deref())?;
    if options.pause_tables && !sets[0].truncates {
        history::check(catalog, table)?;
    }
    NextSchema::new(table, sets, options)
}

/// Separates the change sets of tables that have had the same name, oldest table first.
fn by_uuid(sets: Vec<(BatchId, ChangeSet)>) -> Vec<Vec<(BatchId, ChangeSet)>> {
    let mut groups: Vec<Vec<(BatchId, ChangeSet)>> = Vec::new();
    for (batch, set) in sets {
        match groups.iter_mut().find(|group| group[0].1.target.uuid == set.target.uuid) {
            Some(group) => group.push((batch, set)),
            None => groups.push(vec![(batch, set)]),
        }
    }
    groups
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
