//! Detects *gaps*: changes to a table's rows that logical replication does not deliver, such as a dropped partition.
//!
//! The statements in question all give the table other data files or partitions, so detection has three steps:
//! 1. A periodic *probe* compares each table's storage with that in the offset, and examines new files (`files.rs`).
//! 2. The probe waits until the stream has reached its snapshot, because a streamed `TRUNCATE` or `INSERT` may explain
//!    what it has found.
//! 3. `gaps/rules.rs` decides whether there is a gap.
//!
//! A gap stays in the offset until the table is copied again or the gap is ignored.

mod rules;

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_connector_api::{DataCounter, TaskLog};
use tokio::time::Instant;

use self::rules::{ORDINARY_TABLE, StorageChange};
use super::lsn::Lsn;
use super::offset::{File, Offset, Progress, Snapshot, Storage};
use super::options::{OnGap, Options};
use super::pgoutput::{Change, Transaction};
use super::phase::Phase;
use super::source_table::SourceTable;
use super::{copying, files, locks};
use crate::catalog::TableName;
use crate::client::{Connection, Session};
use crate::error::{Error, Result};

/// Minimum pause between two probes.
pub const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The pause is also at least this many times as long as the last probe, which limits the load on the server.
const PAUSE_FACTOR: u32 = 20;

const CATALOG_PAUSE_MAX: Duration = Duration::from_secs(30);

/// The source fails after this many consecutive failed probes, and warns after as many have found a table locked.
const FAILURES_MAX: u32 = 60;

/// The first probe counts the rows of a table that had no initial snapshot, but gives up at this number.
const FIRST_COUNT_MAX: i64 = 1_000_000;

/// The stream is blocked during a probe, so the probe must not wait for a locked table.
const SETTINGS: &str = "SET LOCAL lock_timeout = 100; SET LOCAL row_security = off";

pub const OTHER_COLUMNS: &str = "its columns were temporarily different";
pub const OTHER_IDENTITY: &str = "it had another replica identity, under which key changes are not logged";

/// Returns when to poll the catalog again after a poll that began at this time.
pub fn next_catalog_poll(began: Instant) -> Instant {
    Instant::now() + (began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, CATALOG_PAUSE_MAX)
}

pub fn message(table: &TableName, cause: &str) -> String {
    format!("the table {table} has changed without sending its rows: {cause}")
}

pub fn report_ignored(log: &dyn TaskLog, table: &TableName, cause: &str) {
    log.warn(&message(table, cause));
    log.count(DataCounter::LostInput, &format!("the changes of {table}"), 1);
}

pub fn report_copied(log: &dyn TaskLog, table: &TableName, cause: &str) {
    log.warn(&format!("{}. The table is copied again", message(table, cause)));
}

/// The storage changes that were visible in one transaction snapshot.
struct StorageProbe {
    snapshot: Snapshot,
    /// By the index of the table.
    changes: BTreeMap<usize, StorageChange>,
}

/// Watches the tables of one replication stream for gaps.
pub struct GapDetector<'a> {
    options: &'a Options,
    tables: &'a [SourceTable],
    log: &'a dyn TaskLog,
    /// If set, probes give way to statements that wait for their locks.
    watcher: Option<Session>,
    next_probe_at: Instant,
    /// The number of consecutive probes that have failed.
    failed_probes: u32,
    /// The number of consecutive probes that have found a table locked.
    blocked_probes: u32,
    /// The probe whose snapshot the stream has not reached yet.
    pending: Option<StorageProbe>,
}

impl<'a> GapDetector<'a> {
    /// Returns a detector whose first probe is due at once.
    pub fn new(
        options: &'a Options,
        tables: &'a [SourceTable],
        log: &'a dyn TaskLog,
        watcher: Option<Session>,
    ) -> Self {
        Self {
            options,
            tables,
            log,
            watcher,
            next_probe_at: Instant::now(),
            failed_probes: 0,
            blocked_probes: 0,
            pending: None,
        }
    }

    /// Records a streamed change of the table at `index`. `partition` is set only for a partition's first change.
    pub fn record_change(
        &mut self,
        index: usize,
        progress: &mut Progress,
        transaction: Transaction,
        change: &Change<'_>,
        partition: Option<u32>,
    ) {
        if let Some(probe) = &mut self.pending
            && !probe.snapshot.sees(transaction.id, transaction.committed_at)
        {
            probe.apply_later_change(index, change, partition);
        }

        let Some(storage) = &mut progress.storage else { return };
        let is_truncate = matches!(change, Change::Truncate(_));
        if is_truncate {
            storage.rows = Some(0);
            storage.is_truncated = true;
        }

        if !is_truncate && self.tables[index].table.kind == ORDINARY_TABLE {
            storage.note_rows(progress.oid);
        } else if let Some(partition) = partition {
            // Updating or deleting a row that the stream has not inserted shows that the row count has missed some.
            let is_insert = matches!(change, Change::Row { is_insert: true, .. });
            let has_had_rows = storage.file(partition).is_some_and(|file| file.has_had_rows);
            if !is_insert && !has_had_rows {
                storage.rows = None;
            }

            if !has_had_rows && let Some(probe) = &mut self.pending {
                probe.note_first_row(index, partition);
            }
            storage.note_rows(partition);
        }
    }

    /// Returns the index of a partition that the source also reads as a table of its own.
    pub fn table_of_partition(&self, partition: Option<u32>) -> Option<usize> {
        let oid = partition?;
        self.tables.iter().position(|table| table.table.oid == oid)
    }

    /// Records that a change of the table at `index` was streamed as one of another table, to which it was attached.
    pub fn record_diverted_change(&mut self, index: usize, progress: &mut Progress) {
        if let Some(probe) = &mut self.pending {
            probe.changes.remove(&index);
        }

        for file in progress.storage.iter_mut().flat_map(|storage| &mut storage.files) {
            file.links = File::ATTACHED_ELSEWHERE;
        }
    }

    /// Returns the index of each table that has a gap, and the cause. The stream must have delivered all transactions
    /// before `next`.
    pub async fn find(
        &mut self,
        session: &mut Session,
        offset: &mut Offset,
        next: Lsn,
    ) -> Result<Vec<(usize, String)>> {
        if self.pending.is_none() && self.next_probe_at <= Instant::now() {
            let started_at = Instant::now();
            match Box::pin(self.probe_giving_way(session, offset)).await {
                Ok(probe) => {
                    self.pending = probe;
                    self.failed_probes = 0;
                }
                Err(error) => {
                    session.close();
                    self.record_failure(&error)?;
                }
            }
            self.next_probe_at = Instant::now() + PAUSE_MIN.max(started_at.elapsed() * PAUSE_FACTOR);
        }

        match self.pending.take_if(|probe| probe.snapshot.lsn <= next) {
            Some(probe) => Ok(self.evaluate(probe, offset)),
            None => Ok(Vec::new()),
        }
    }

    fn record_failure(&mut self, error: &Error) -> Result<()> {
        self.failed_probes += 1;
        if self.failed_probes < FAILURES_MAX || self.options.gaps == OnGap::Ignore {
            return Ok(());
        }

        Err(Error::unusable(
            format!("the source cannot check its tables for changes that bypass logical replication: {error}"),
            "fix the cause, or set gaps = \"ignore\" (SQL: 'scan.gaps' = 'ignore'; mirror: --source gaps=ignore)",
        ))
    }

    /// Returns the gaps that a probe shows, and makes its storage the baseline for the next probe.
    fn evaluate(&self, probe: StorageProbe, offset: &mut Offset) -> Vec<(usize, String)> {
        let mut gaps = Vec::new();
        for (index, mut change) in probe.changes {
            let baseline = &mut offset.tables[index].storage;
            if let Some(before) = baseline {
                match rules::find_gap(&self.tables[index], before, &change) {
                    Some(cause) => gaps.push((index, cause)),
                    // Without a gap, the stream's row count is still right.
                    None => change.storage.rows = change.storage.rows.or(before.rows),
                }
                for file in &mut change.storage.files {
                    let Some(old) = before.file(file.oid) else { continue };
                    file.has_had_rows |= old.has_had_rows;

                    // This gap is reported when the table is detached.
                    let is_attached = change.evidence.get(&file.oid).is_some_and(|evidence| evidence.is_partition);
                    if old.links == File::ATTACHED_ELSEWHERE && is_attached {
                        file.links = old.links;
                    }
                }
            }

            *baseline = Some(change.storage);
        }
        gaps
    }

    async fn probe_giving_way(&mut self, session: &mut Session, offset: &mut Offset) -> Result<Option<StorageProbe>> {
        let connection = session.connection().await?;
        let Some(mut watcher) = self.watcher.take() else { return self.probe(connection, offset).await };

        let backend = connection.backend().await?;
        let outcome = locks::giving_way(&mut watcher, &backend, self.probe(connection, offset)).await;
        self.watcher = Some(watcher);

        let outcome = outcome?;
        if outcome.is_none() {
            session.close();
        }
        Ok(outcome.flatten())
    }

    /// Examines the tables whose storage has changed, if there are any. Leaves a locked table to a later probe.
    async fn probe(&mut self, connection: &mut Connection, offset: &mut Offset) -> Result<Option<StorageProbe>> {
        let snapshot = copying::begin(connection, &[]).await?;
        connection.execute(SETTINGS).await?;

        let mut changes = BTreeMap::new();
        let mut locked_table = None;
        let oids = self.tables.iter().map(|table| table.table.oid).collect();
        for (index, current) in files::find(connection, oids).await?.into_iter().enumerate() {
            // The stream cannot explain the storage of a table whose changes it skips.
            if offset.tables[index].tracking.phase != Phase::Streaming {
                continue;
            }

            let table = &self.tables[index];
            let baseline = &mut offset.tables[index].storage;

            // The monitor reports dropped tables.
            let was_dropped = current.placed_by == 0 && current.files.is_empty();
            if was_dropped {
                continue;
            }

            if let Some(before) = baseline
                && !needs_examination(before, &current)
            {
                before.next = current.next;
                before.running = current.running;
                continue;
            }

            // Rolling back to the savepoint releases the table's lock, and recovers from a lock timeout.
            connection.execute("SAVEPOINT probe").await?;
            let examined = match baseline {
                Some(before) => self.examine(connection, table, before, current).await,
                None => first_baseline(connection, table, current).await,
            };
            match examined {
                Ok(change) => {
                    changes.insert(index, change);
                }
                Err(error) if error.has_code(locks::LOCK_NOT_AVAILABLE) => locked_table = Some(table),
                Err(error) => return Err(error),
            }
            connection.execute("ROLLBACK TO probe; RELEASE probe").await?;
        }
        connection.execute("COMMIT").await?;

        match locked_table {
            Some(table) => self.record_locked(table),
            None => self.blocked_probes = 0,
        }
        if changes.is_empty() {
            return Ok(None);
        }

        // The server streams only flushed WAL.
        copying::await_flush(connection, snapshot.lsn, self.options.timeout.0).await?;
        Ok(Some(StorageProbe { snapshot, changes }))
    }

    fn record_locked(&mut self, table: &SourceTable) {
        self.blocked_probes += 1;
        if self.blocked_probes.is_multiple_of(FAILURES_MAX) {
            let name = &table.table.name;
            self.log.warn(&format!(
                "the table {name} has new data files but is locked; the source will check it for missed changes when \
                 the lock is released"
            ));
        }
    }

    /// Collects the evidence that the rules need about a table.
    async fn examine(
        &self,
        connection: &mut Connection,
        table: &SourceTable,
        before: &Storage,
        storage: Storage,
    ) -> Result<StorageChange> {
        let may_read = files::lock(connection, table).await?;
        let job_reads_column = |name: &String| match self.options.row_type_of(&table.table.name) {
            Some(declared) => declared.kind_of(name).is_some(),
            None => table.columns.iter().any(|column| column.name == *name) || table.table.position(name).is_err(),
        };

        let mut change = StorageChange { storage, evidence: BTreeMap::new() };
        for file in &mut change.storage.files {
            let is_unlogged = file.node.is_none();
            let is_new = before.file(file.oid).is_none_or(|old| identity(old) != identity(file));
            if is_unlogged || is_new {
                let evidence =
                    files::examine(connection, table, (file.oid, before), may_read, job_reads_column).await?;
                file.has_had_rows = !evidence.is_empty;
                change.evidence.insert(file.oid, evidence);
            }
        }

        let may_count = may_read && self.options.gaps != OnGap::Ignore;
        if may_count && rules::can_bypass_replication(table) && rules::needs_row_count(before, &change) {
            change.storage.rows = files::count(connection, table, None).await?;
        }
        Ok(change)
    }
}

impl StorageProbe {
    /// The probe does not count rows for a partition that seems to have always been empty. If the stream then shows a
    /// row in it, the table is left to the next probe, which does count.
    fn note_first_row(&mut self, index: usize, partition: u32) {
        let Some(change) = self.changes.get(&index) else { return };
        let seemed_unused = change.evidence.get(&partition).is_some_and(|evidence| evidence.is_empty);
        if seemed_unused && change.storage.rows.is_none() {
            self.changes.remove(&index);
        }
    }

    /// Accounts for a streamed change that the snapshot does not include, so that the row counts stay comparable.
    fn apply_later_change(&mut self, index: usize, change: &Change<'_>, partition: Option<u32>) {
        let Some(StorageChange { storage, .. }) = self.changes.get_mut(&index) else { return };
        let is_in_probed_file = partition.is_none_or(|oid| storage.file(oid).is_some());

        match change {
            Change::Row { is_insert, new, .. } if is_in_probed_file => {
                let is_delete = new.is_none();
                if let Some(rows) = &mut storage.rows {
                    *rows += i64::from(*is_insert) - i64::from(is_delete);
                }
            }
            // A new partition or a TRUNCATE makes the findings stale. The next probe examines the table again.
            Change::Row { .. } | Change::Truncate(_) => {
                self.changes.remove(&index);
            }
        }
    }
}

/// Completes the storage of a table that has no earlier storage to be compared with.
async fn first_baseline(
    connection: &mut Connection,
    table: &SourceTable,
    mut storage: Storage,
) -> Result<StorageChange> {
    let may_read = files::lock(connection, table).await?;
    files::note_rows(connection, std::slice::from_mut(&mut storage)).await?;

    // Recording an unlogged partition as empty makes the next probe examine and report it.
    for file in &mut storage.files {
        if file.node.is_none() {
            file.has_had_rows = false;
        }
    }

    if may_read && rules::can_bypass_replication(table) {
        storage.rows = files::count(connection, table, Some(FIRST_COUNT_MAX)).await?;
    }
    Ok(StorageChange { storage, evidence: BTreeMap::new() })
}

fn needs_examination(before: &Storage, current: &Storage) -> bool {
    let has_other_files = before.files.iter().map(identity).ne(current.files.iter().map(identity));
    let has_moved = before.placed_by != current.placed_by;
    // Such a partition can get rows at any time, without a new file and without the stream showing it.
    let has_empty_unlogged_partition = before.files.iter().any(|file| file.node.is_none() && !file.has_had_rows);

    has_other_files || has_moved || before.is_truncated || has_empty_unlogged_partition
}

/// Returns a value that changes when the data file is replaced or its partition is reattached.
fn identity(file: &File) -> (u32, Option<u32>, i64) {
    (file.oid, file.node, file.links)
}
