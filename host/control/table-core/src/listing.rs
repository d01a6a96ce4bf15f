//! Finds the rows of a tenant's tables in the records of its jobs and in its catalog.
//!
//! A table has the rows of the newest job that fills it and has completed a checkpoint.
//!
//! Invariant: the record of an ended job does not expire ([`Listing::needed_jobs`]) until the catalog points to its rows
//! ([`Listing::note_ended_jobs`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_metadata_core::JobRecord;
use millrace_sql_catalog::StoredColumns;
use millrace_types::{JobId, JobStatus, Timestamp};

use crate::catalog::{Catalog, TableCheckpoint, is_version};

/// Maximum length of the stored reason why a job has ended.
const ENDING_CHARS_MAX: usize = 300;

/// A sink of a job that fills a table.
#[derive(Debug, Clone)]
pub struct TableSink {
    pub table: String,
    /// The operator whose state holds the rows.
    pub uid: String,
    pub columns: StoredColumns,
}

/// A tenant's tables at one moment.
#[derive(Debug)]
pub struct Listing {
    pub catalog: Arc<Catalog>,
    /// The catalog's revision in the metadata log.
    pub revision: u64,
    /// Includes the versions of materialized tables, once they have a job.
    pub tables: BTreeMap<String, ListedTable>,
    /// The dropped tables that the record of a job still names.
    hidden: BTreeSet<String>,
}

/// A stored table.
#[derive(Debug, Clone)]
pub struct ListedTable {
    pub columns: StoredColumns,
    /// The newest job that has a sink for it, until its record expires.
    pub job: Option<Arc<JobRecord>>,
    /// Its rows; `None` before the first checkpoint.
    pub checkpoint: Option<TableCheckpoint>,
    /// Whether the job of that checkpoint has ended.
    pub is_final: bool,
}

impl ListedTable {
    /// Returns the job that fills the table, unless it has ended.
    pub fn running(&self) -> Option<&JobRecord> {
        self.job.as_deref().filter(|job| !job.status.is_terminal())
    }
}

impl Listing {
    /// Lists the tables that a catalog keeps. The caller then adds the sinks of all jobs.
    pub fn new(catalog: Arc<Catalog>, revision: u64) -> Self {
        let mut tables = BTreeMap::new();
        for (name, kept) in &catalog.kept {
            let columns = kept.columns.clone();
            tables.insert(
                name.clone(),
                ListedTable { columns, job: None, checkpoint: Some(kept.clone()), is_final: true },
            );
        }
        Self { catalog, revision, tables, hidden: BTreeSet::new() }
    }

    /// Adds a job's sink. Jobs have to be added in the order of their submission.
    pub fn add_sink(&mut self, job: &Arc<JobRecord>, sink: &TableSink) {
        let TableSink { table, uid, columns } = sink;
        let submitted_at = job.submission.submitted_at;
        if self.catalog.dropped.get(table).is_some_and(|last| submitted_at <= *last) {
            self.hidden.insert(table.clone());
            return;
        }

        let empty = || ListedTable { columns: columns.clone(), job: None, checkpoint: None, is_final: false };
        let listed = self.tables.entry(table.clone()).or_insert_with(empty);
        let has_newer_rows = listed.checkpoint.as_ref().is_some_and(|kept| kept.submitted_at > submitted_at);
        if has_newer_rows {
            return;
        }
        listed.job = Some(Arc::clone(job));

        let Some(pointer) = job.checkpoints.last() else { return };
        let has_finished = job.status == JobStatus::Finished && !pointer.kind.is_savepoint();
        listed.columns.clone_from(columns);
        listed.is_final = job.status.is_terminal();
        listed.checkpoint = Some(TableCheckpoint {
            job: job.submission.id,
            submitted_at,
            uid: uid.clone(),
            columns: columns.clone(),
            pointer: pointer.clone(),
            is_disposable: has_finished || is_version(table),
        });
    }

    /// Returns the tables that have readers, or may get some.
    pub fn readable(&self) -> impl Iterator<Item = (&String, &ListedTable)> {
        self.tables.iter().filter(|(name, _)| !is_version(name) || self.catalog.version(name).is_some())
    }

    /// Returns the tables that jobs fill under their own names.
    pub fn of_jobs(&self) -> impl Iterator<Item = (&String, &ListedTable)> {
        self.tables.iter().filter(|(name, _)| !is_version(name) && self.catalog.materialized(name).is_none())
    }

    /// Returns where the newest rows of a table are.
    pub fn checkpoint(&self, table: &str) -> Option<&TableCheckpoint> {
        self.tables.get(table)?.checkpoint.as_ref()
    }

    /// Returns the job that fills a table, unless it has ended.
    pub fn running(&self, table: &str) -> Option<&JobRecord> {
        self.tables.get(table)?.running()
    }

    /// Returns the ended jobs whose records must not expire yet.
    pub fn needed_jobs(&self) -> BTreeSet<JobId> {
        let mut needed = BTreeSet::new();

        // Only these records say where the rows are, to be read or deleted.
        let retired = self.tables.iter().filter(|(name, _)| self.catalog.retired.contains(*name));
        for (name, table) in self.readable().chain(retired) {
            let Some(checkpoint) = &table.checkpoint else { continue };
            if table.is_final && self.catalog.kept.get(name) != Some(checkpoint) {
                needed.insert(checkpoint.job);
            }
        }

        // Only these records say how the change of a declaration has ended.
        for (name, table) in &self.tables {
            let Some(job) = &table.job else { continue };
            let is_changing = self.catalog.version(name).is_some_and(|version| version.declaration.is_changing());
            if is_changing && job.status.is_terminal() {
                needed.insert(job.submission.id);
            }
        }
        needed
    }

    /// Returns the catalog with everything that has to outlast the records of ended jobs. `ending_of` explains why the
    /// job of a table has ended unexpectedly.
    pub fn note_ended_jobs(&self, now: Timestamp, ending_of: impl Fn(&str) -> Option<String>) -> Catalog {
        let mut catalog = Catalog::clone(&self.catalog);

        for (name, table) in self.readable() {
            let Some(checkpoint) = &table.checkpoint else { continue };
            let later_job_has_rows = catalog.kept.get(name).is_some_and(|kept| kept.job != checkpoint.job);
            if later_job_has_rows {
                catalog.release(name, now);
            }
            if table.is_final {
                catalog.kept.insert(name.clone(), checkpoint.clone());
            }
        }

        for table in catalog.objects.values_mut().filter_map(|object| object.materialized.as_mut()) {
            for version in table.versions_mut() {
                version.ending = ending_of(&version.table).map(|why| format!("{why:.ENDING_CHARS_MAX$}"));
            }
        }

        catalog.dropped.retain(|name, _| self.hidden.contains(name));
        catalog
    }
}
