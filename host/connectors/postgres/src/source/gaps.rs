//! Finds what has changed a table without sending rows. All of that gives the table other files or partitions, so the source
//! looks at those now and then. It judges a look when the stream has reached it, since a truncate or new rows may explain it.
//!
//! Where the evidence leaves a doubt, there is a gap. A gap stays in the offset until it is copied again or ignored.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_connector_api::TaskLog;
use tokio::time::Instant;

use super::copying;
use super::files::{self, Evidence};
use super::offset::{File, Lsn, Offset, Progress, Snapshot, Storage};
use super::options::{OnGap, Options};
use super::pgoutput::{Change, Transaction};
use super::source_table::SourceTable;
use crate::client::{Connection, Session};
use crate::error::{Error, Result};

/// The pause between two looks is at least this, and this many times as long as a look.
pub const PAUSE_MIN: Duration = Duration::from_secs(1);
pub const PAUSE_FACTOR: u32 = 20;
/// The source fails when this many looks in a row have failed. The log warns when as many have met a locked table.
const FAILURES_MAX: u32 = 60;

/// A table without a snapshot is counted when the source first looks at it, unless it has this many rows.
const FIRST_COUNT_MAX: i64 = 1_000_000;

/// The stream waits for a look, so that gives up on a locked table.
const SETTINGS: &str = "SET LOCAL lock_timeout = 100; SET LOCAL row_security = off";

/// A table whose storage has changed.
struct Changed {
    /// If it has a number of rows, that is a count, together with what the stream has brought since.
    storage: Storage,
    /// By the ids of the tables or partitions with new files.
    evidence: BTreeMap<u32, Evidence>,
}

struct Look {
    snapshot: Snapshot,
    /// By the positions of the tables.
    changed: BTreeMap<usize, Changed>,
}

pub struct Gaps<'a> {
    options: &'a Options,
    tables: &'a [SourceTable],
    log: &'a dyn TaskLog,
    due: Instant,
    failures: u32,
    /// The number of looks in a row that have met a locked table.
    locked: u32,
    /// The look that the stream has not reached.
    pending: Option<Look>,
}

impl<'a> Gaps<'a> {
    pub fn new(options: &'a Options, tables: &'a [SourceTable], log: &'a dyn TaskLog) -> Self {
        Self { options, tables, log, due: Instant::now(), failures: 0, locked: 0, pending: None }
    }

    /// Notes a change of the table at a position. `partition` is named only for its first change.
    pub fn note(
        &mut self,
        (at, progress): (usize, &mut Progress),
        transaction: Transaction,
        change: &Change<'_>,
        partition: Option<u32>,
    ) {
        let added = match change {
            Change::Row { is_insert, new, .. } => Some(i64::from(*is_insert) - i64::from(new.is_none())),
            Change::Truncate(_) => None,
        };
        if let Some(look) =
            self.pending.as_mut().filter(|look| !look.snapshot.sees(transaction.id, transaction.committed_at))
            && let Some(Changed { storage, .. }) = look.changed.get_mut(&at)
        {
            match added.filter(|_| partition.is_none_or(|oid| storage.file(oid).is_some())) {
                Some(added) => storage.rows = storage.rows.map(|rows| rows + added),
                None => drop(look.changed.remove(&at)),
            }
        }
        let Some(storage) = &mut progress.storage else { return };
        if added.is_none() {
            storage.rows = Some(0);
            storage.is_truncated = true;
        }
        let own = (self.tables[at].table.kind == 'r' && added.is_some()).then_some(progress.oid);
        own.or(partition).into_iter().for_each(|oid| storage.note_rows(oid));
    }

    /// Returns the tables that have a gap, each with its cause. The stream has brought all transactions before `next`.
    pub async fn find(
        &mut self,
        session: &mut Session,
        offset: &mut Offset,
        next: Lsn,
    ) -> Result<Vec<(usize, String)>> {
        if self.pending.is_none() && self.due <= Instant::now() {
            let began = Instant::now();
            match async { self.look(session.connection().await?, offset).await }.await {
                Ok(look) => (self.pending, self.failures) = (look, 0),
                Err(error) => {
                    session.close();
                    self.failures += 1;
                    if self.failures >= FAILURES_MAX && self.options.gaps != OnGap::Ignore {
                        let message = format!(
                            "the source cannot check its tables for changes that bypass logical replication: {error}"
                        );
                        return Err(Error::unusable(
                            message,
                            "fix the cause, or set gaps = \"ignore\" (SQL: 'scan.gaps' = 'ignore'; mirror: --source \
                             gaps=ignore)",
                        ));
                    }
                }
            }
            self.due = Instant::now() + PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR);
        }
        let reached = self.pending.take_if(|look| look.snapshot.lsn <= next);
        let mut gaps = Vec::new();
        for (at, mut changed) in reached.into_iter().flat_map(|look| look.changed) {
            if let Some(before) = &offset.tables[at].storage {
                gaps.extend(judge(&self.tables[at], before, &changed).map(|gap| (at, gap)));
                changed.storage.rows =
                    changed.storage.rows.or(before.rows.filter(|_| gaps.iter().all(|(other, _)| *other != at)));
                for file in &mut changed.storage.files {
                    file.has_had_rows |= before.file(file.oid).is_some_and(|before| before.has_had_rows);
                }
            }
            offset.tables[at].storage = Some(changed.storage);
        }
        Ok(gaps)
    }

    async fn look(&mut self, connection: &mut Connection, offset: &mut Offset) -> Result<Option<Look>> {
        let snapshot = copying::begin(connection, &[]).await?;
        connection.execute(SETTINGS).await?;
        let mut changed = BTreeMap::new();
        let mut locked = None;
        for (at, now) in files::find(connection, self.tables).await?.into_iter().enumerate() {
            // The monitor reports a table that was dropped.
            if now.placed_by == 0 && now.files.is_empty() {
                continue;
            }
            let place = |file: &File| (file.oid, file.node, file.links);
            let is_same = |before: &Storage| {
                before.files.iter().map(place).eq(now.files.iter().map(place))
                    && before.placed_by == now.placed_by
                    && !is_open(before)
            };
            if let Some(before) = offset.tables[at].storage.as_mut().filter(|before| is_same(before)) {
                before.next = now.next;
                before.running = now.running;
                continue;
            }
            connection.execute("SAVEPOINT look").await?;
            match self.examine(connection, &self.tables[at], offset.tables[at].storage.as_ref(), now).await {
                Ok(examined) => drop(changed.insert(at, examined)),
                Err(error) if error.has_code(copying::LOCK_NOT_AVAILABLE) => locked = Some(&self.tables[at].table.name),
                Err(error) => return Err(error),
            }
            connection.execute("ROLLBACK TO look; RELEASE look").await?;
        }
        connection.execute("COMMIT").await?;
        self.locked = locked.map_or(0, |_| self.locked + 1);
        if let Some(name) = locked.filter(|_| self.locked.is_multiple_of(FAILURES_MAX)) {
            self.log.warn(&format!(
                "the table {name} has new data files but is locked; the source will check it for missed changes when \
                 the lock is released"
            ));
        }
        if changed.is_empty() {
            return Ok(None);
        }
        copying::await_flush(connection, snapshot.lsn, self.options.timeout.0).await?;
        Ok(Some(Look { snapshot, changed }))
    }

    async fn examine(
        &self,
        connection: &mut Connection,
        table: &SourceTable,
        before: Option<&Storage>,
        mut storage: Storage,
    ) -> Result<Changed> {
        let mut evidence = BTreeMap::new();
        let may_read = files::lock(connection, table).await?;
        let may_count = may_read && can_change_unseen(table);
        let Some(before) = before else {
            files::note_rows(connection, &mut storage).await?;
            // The next look reports an unlogged partition.
            storage.files.iter_mut().for_each(|file| file.has_had_rows &= file.node.is_some());
            if may_count {
                storage.rows = files::count(connection, table, Some(FIRST_COUNT_MAX)).await?;
            }
            return Ok(Changed { storage, evidence });
        };
        let is_read = |name: &String| match self.options.row_type_of(&table.table.name) {
            Some(declared) => declared.kind_of(name).is_some(),
            None => table.columns.iter().any(|column| column.name == *name) || table.table.position(name).is_err(),
        };
        for file in &mut storage.files {
            if file.node.is_none()
                || before.file(file.oid).is_none_or(|old| (old.node, old.links) != (file.node, file.links))
            {
                let found = files::examine(connection, table, (file.oid, before), may_read, is_read).await?;
                file.has_had_rows = !found.is_empty;
                evidence.insert(file.oid, found);
            }
        }
        // A count reads the whole table, so it is taken only where the files leave a doubt.
        let is_doubtful = |(oid, found): (&u32, &Evidence)| match before.file(*oid).and_then(|old| old.node) {
            Some(_) => !found.has_old_row,
            None => {
                !found.is_empty && !found.is_born_partition
                    || storage.file(*oid).is_some_and(|file| file.node != Some(*oid))
            }
        };
        let has_doubts =
            evidence.iter().any(is_doubtful) || before.files.iter().any(|old| storage.file(old.oid).is_none());
        if may_count && has_doubts && self.options.gaps != OnGap::Ignore {
            storage.rows = files::count(connection, table, None).await?;
        }
        Ok(Changed { storage, evidence })
    }
}

/// Returns whether a table needs a closer look even if its files are the same: it was truncated, or has an empty unlogged partition.
fn is_open(storage: &Storage) -> bool {
    storage.is_truncated || storage.files.iter().any(|file| file.node.is_none() && !file.has_had_rows)
}

/// Returns whether more than a conversion of its columns can escape the stream. The server keeps a table logged that a publication names.
fn can_change_unseen(table: &SourceTable) -> bool {
    table.selection.has_all_changes && (table.table.kind == 'p' || !table.selection.is_named)
}

/// What a change of a file means.
enum Finding {
    Gap(&'static str),
    /// It may have taken rows away, or brought some. A count can rule out either, but not both together.
    MayRemove(&'static str),
    MayAdd,
}

fn finding(table: &SourceTable, before: &Storage, file: &File, evidence: &Evidence) -> Option<Finding> {
    let old = before.file(file.oid).copied().unwrap_or_default();
    let keeps_toast = old.toast != 0 && old.toast == file.toast;
    Some(match old.node {
        _ if evidence.is_empty && !old.has_had_rows => return None,
        _ if file.node.is_none() => Finding::Gap("is UNLOGGED"),
        Some(_) if old.links != file.links => Finding::Gap("was detached, and attached again"),
        // A count would miss an update while it was detached.
        None if old.has_had_rows && evidence.has_brought_row => Finding::Gap("was attached with rows"),
        None if !evidence.is_empty && !evidence.is_born_partition => Finding::MayAdd,
        // A table's first file has its id.
        None if file.node == Some(file.oid) => return None,
        _ if evidence.has_old_row => return None,
        Some(_) if !keeps_toast && !evidence.is_empty && evidence.has_altered_column => {
            Finding::Gap("was rewritten by ALTER TABLE")
        }
        _ if !can_change_unseen(table) || keeps_toast && table.table.kind == 'r' => return None,
        _ if before.is_truncated && evidence.is_empty && before.rows == Some(0) => return None,
        // Only the rows tell a truncate's file from a later one.
        _ if !evidence.is_readable => {
            Finding::Gap("has a new data file, which the source cannot check without the SELECT privilege")
        }
        _ if before.is_truncated && (keeps_toast || evidence.is_empty) => return None,
        _ if before.is_truncated && old.toast == 0 && !evidence.has_rewritten_row => return None,
        _ if evidence.is_empty => Finding::MayRemove("was emptied"),
        _ if table.table.kind == 'p' => Finding::Gap("was truncated, rewritten or UNLOGGED"),
        _ => Finding::Gap("was rewritten, or UNLOGGED for a while"),
    })
}

/// Returns the cause of a gap, if there is one.
fn judge(table: &SourceTable, before: &Storage, Changed { storage, evidence }: &Changed) -> Option<String> {
    if before.placed_by != storage.placed_by && !table.selection.is_named {
        return Some("it was in another schema for a while".to_owned());
    }
    let counts = before.rows.zip(storage.rows);
    let is_gone = |file: &File| file.has_had_rows && storage.file(file.oid).is_none();
    let mut removal = (table.selection.has_all_changes && before.files.iter().any(is_gone))
        .then(|| "a partition was detached or dropped".to_owned());
    let mut addition = None;
    for (file, evidence) in storage.files.iter().filter_map(|file| Some((file, evidence.get(&file.oid)?))) {
        match finding(table, before, file, evidence) {
            Some(Finding::Gap(cause)) => return Some(format!("{} {cause}", evidence.name)),
            Some(Finding::MayRemove(cause)) => removal = Some(format!("{} {cause}", evidence.name)),
            Some(Finding::MayAdd) => addition = Some(format!("{} was attached with rows", evidence.name)),
            None => {}
        }
    }
    match counts {
        Some((sent, found)) if sent != found => Some(
            removal.or(addition).unwrap_or_else(|| format!("it has {found} rows, but replication accounts for {sent}")),
        ),
        Some(_) => addition.and(removal),
        None => removal.or(addition),
    }
}
