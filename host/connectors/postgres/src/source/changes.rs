//! Turns the replication stream into events, and moves the offset along.

use std::sync::atomic::Ordering;
use std::time::Duration;

use millrace_connector_api::{DataCounter, TaskLog};
use tokio::time::Instant;

use super::chunks::Chunks;
use super::copying;
use super::describing::Describer;
use super::discovery::{self, Match};
use super::events::{Events, Operation, Origin};
use super::gaps::{GapDetector, PAUSE_FACTOR, PAUSE_MIN};
use super::lsn::Lsn;
use super::monitor::Gauges;
use super::offset::{Log, Offset, START_ANEW};
use super::options::{OnGap, Options};
use super::overlap::Overlap;
use super::pgoutput::{self, Change, Frame, Transaction, Tuple, Value};
use super::relations::{Relation, Relations};
use super::shapes::{self, Reshaped};
use super::source_table::{SourceTable, columns_hash};
use super::status::Status;
use crate::client::{Input, Session};
use crate::error::{Error, Result};

const GAP_REMEDY: &str = "run the job from its checkpoint with gaps = \"copy\" to truncate and backfill the target \
                          table, or with \"ignore\" if the target is already correct (mirror: --source gaps=copy). In \
                          SQL, start a new job, or set 'scan.gaps' = 'ignore'";

pub const OTHER_COLUMNS: &str = "its columns were temporarily different";
pub const OTHER_IDENTITY: &str = "it had another replica identity, under which key changes are not logged";

const CATALOG_PAUSE_MAX: Duration = Duration::from_secs(30);

/// Returns when to poll the catalog again after a poll that began at this time.
pub fn next_catalog_poll(began: Instant) -> Instant {
    Instant::now() + (began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, CATALOG_PAUSE_MAX)
}

pub struct Changes<'a> {
    options: &'a Options,
    log: &'a dyn TaskLog,
    gauges: &'a Gauges,
    session: Session,
    tables: &'a [SourceTable],
    /// What `include` has matched when the tables were found.
    matches: &'a [Match],
    /// When to look at the columns again, and for new tables.
    catalog_due: Instant,
    offset: Offset,
    chunks: &'a mut Chunks,
    relations: Relations<'a>,
    gaps: GapDetector<'a>,
    /// The hash of the columns in each table's last description.
    described: Vec<u64>,
    /// The columns that have come since, by their tables. They are described between two transactions.
    added: Vec<(usize, String)>,
    /// A table whose last change cannot be applied to a copy, with the reason.
    unfit: Option<(usize, &'static str)>,
    /// The open transaction, and the number of its changes so far.
    open: Option<(Transaction, u64)>,
    /// Whether the offset has moved since the last chunk.
    has_moved: bool,
}

impl<'a> Changes<'a> {
    pub fn new(
        options: &'a Options,
        (log, gauges): (&'a dyn TaskLog, &'a Gauges),
        session: Session,
        (tables, matches): (&'a [SourceTable], &'a [Match]),
        offset: Offset,
        chunks: &'a mut Chunks,
    ) -> Self {
        Self {
            options,
            log,
            gauges,
            session,
            tables,
            matches,
            catalog_due: Instant::now(),
            described: tables.iter().map(SourceTable::columns_hash).collect(),
            offset,
            chunks,
            relations: Relations::new(options, tables, Describer::default()),
            gaps: GapDetector::new(options, tables, log, None),
            added: Vec::new(),
            unfit: None,
            open: None,
            has_moved: false,
        }
    }

    /// Reads until something fails, or the tables have to be found or copied again. Returns the offset from which that goes on.
    pub async fn run(mut self, mut input: Input, status: &Status) -> Result<Offset> {
        loop {
            let message = input.buffered()?;
            if self.chunks.is_due() || (message.is_none() && self.has_moved) {
                self.chunks.send(&self.offset, false).await?;
                self.has_moved = false;
            }
            match message {
                None => {
                    // With a backlog, reads never wait. They would use up the task's budget in each turn, so that no
                    // status is sent, and the server would close the connection.
                    tokio::task::yield_now().await;
                    input.fill().await?;
                }
                Some(message) if message.tag == b'd' => {
                    let frame = pgoutput::decode(&message.body)?;
                    if self.must_begin_again(&frame).await? {
                        self.chunks.transaction_room = None;
                        return self.chunks.send(&self.offset, false).await.map(|()| self.offset);
                    }
                    self.handle(frame, status).await?;
                    if let Some((at, gap)) = self.unfit.take() {
                        self.handle_gap(at, gap).await?;
                        self.chunks.transaction_room = None;
                        return self.chunks.send(&self.offset, false).await.map(|()| self.offset);
                    }
                }
                Some(_) => return Err(std::io::Error::other("the server closed the replication stream").into()),
            }
        }
    }

    /// Looks for gaps and new tables, usually between two transactions.
    async fn must_begin_again(&mut self, frame: &Frame<'_>) -> Result<bool> {
        let next = match frame {
            Frame::Keepalive(lsn) if self.open.is_none() => *lsn,
            Frame::Begin(transaction) => transaction.committed_at,
            // A change with new columns may not fit the copy's rows.
            Frame::Relation { oid, columns, .. } if self.options.gaps == OnGap::Copy => {
                let hash =
                    columns_hash(columns.iter().map(|column| (column.name, column.type_oid, column.type_modifier)));
                if self.offset.tables.iter().any(|table| table.oid == *oid && table.columns != hash) {
                    self.look_at_columns().await?;
                }
                return Ok(self.has_uncopied());
            }
            _ => return Ok(false),
        };
        self.position()?.check_not_skipped(next)?;
        if self.catalog_due <= Instant::now() {
            let began = Instant::now();
            self.look_at_columns().await?;
            if self.has_uncopied() || !self.added.is_empty() || self.has_other_tables().await? {
                return Ok(true);
            }
            self.catalog_due = next_catalog_poll(began);
        }
        for (at, gap) in self.gaps.find(&mut self.session, &mut self.offset, next).await? {
            self.handle_gap(at, &gap).await?;
        }
        Ok(self.has_uncopied())
    }

    fn has_uncopied(&self) -> bool {
        self.offset.tables.iter().any(|table| !table.is_copied)
    }

    async fn has_other_tables(&mut self) -> Result<bool> {
        let Some(log) = self.offset.log.as_ref().filter(|_| self.options.discovers()) else { return Ok(false) };
        Ok(discovery::matching(self.session.connection().await?, self.options, &log.publication).await? != self.matches)
    }

    /// Unlike a change of files, a change of columns need not wait for the stream, which explains none of it.
    async fn look_at_columns(&mut self) -> Result<()> {
        let shapes = shapes::find(self.session.connection().await?, self.tables, &self.offset, self.options).await?;
        for (at, (shape, change)) in shapes.into_iter().enumerate().filter_map(|(at, found)| Some((at, found?))) {
            match change {
                Some(Reshaped::Revalued(gap)) => self.handle_gap(at, &gap).await?,
                Some(Reshaped::Altered(gap)) if self.options.gaps == OnGap::Copy => self.handle_gap(at, gap).await?,
                Some(Reshaped::Altered(how)) => self.warn_of_alteration(at, how).await?,
                Some(Reshaped::Extended(names)) if self.options.describe => {
                    self.added.extend(names.into_iter().map(|name| (at, name)))
                }
                Some(Reshaped::Extended(_) | Reshaped::Defaulted(_)) | None => {}
            }
            self.offset.tables[at].shape = Some(shape);
        }
        Ok(())
    }

    async fn warn_of_alteration(&mut self, at: usize, how: &str) -> Result<()> {
        let table = &self.tables[at];
        let name = table.table.name.to_string();
        if shapes::outdates_rows(self.session.connection().await?, table, how, self.options).await? {
            self.log.count(DataCounter::AlteredTables, &name, 1);
        }

        self.log.warn(&format!(
            "in the table {name}, {how}. PostgreSQL sends no change events for this, so alter the target table in the \
             same way"
        ));
        Ok(())
    }

    async fn handle_gap(&mut self, at: usize, gap: &str) -> Result<()> {
        let name = &self.tables[at].table.name;
        let message = format!("the table {name} has changed without sending its rows: {gap}");
        match self.options.gaps {
            OnGap::Fail => return Err(Error::unusable(message, GAP_REMEDY)),
            OnGap::Ignore => {
                self.log.warn(&message);
                self.log.count(DataCounter::LostInput, &format!("the changes of {name}"), 1);
            }
            OnGap::Copy => {
                // The copy should not be empty while the snapshot waits.
                copying::await_running_transactions(self.session.connection().await?, self.options.timeout.0).await?;
                self.log.warn(&format!("{message}. The table is copied again"));
                if self.options.describe {
                    // The truncate follows the new description, which the sink may refuse.
                    self.offset.note_stale(name);
                } else {
                    let events = Events::new(&self.options.url.database, name, Vec::new(), Vec::new());
                    let origin = Origin::of_snapshot(self.position()?.lsn);
                    self.chunks.push(&events, Operation::Truncate, (None, None), origin)?;
                }
                self.offset.tables[at].is_copied = false;
                self.offset.tables[at].ranges.clear();
            }
        }
        Ok(())
    }

    fn position(&mut self) -> Result<&mut Log> {
        self.offset.log.as_mut().ok_or(Error::Protocol("changes arrive without a slot"))
    }

    /// Moves the offset to a place between transactions.
    fn pass(&mut self, lsn: Lsn) -> Result<()> {
        let log = self.position()?;
        (log.lsn, log.changes) = (lsn, 0);
        self.gauges.note_read(lsn);
        self.offset.forget_snapshots_before(lsn);
        self.has_moved = true;
        Ok(())
    }

    async fn handle(&mut self, frame: Frame<'_>, status: &Status) -> Result<()> {
        match frame {
            Frame::Keepalive(lsn) => {
                status.received(lsn);
                if self.open.is_none() {
                    self.gauges.behind_since_ms.store(0, Ordering::Relaxed);
                }
                // Otherwise the slot would keep the log for ever while only other tables change.
                if self.open.is_none() && lsn > self.position()?.lsn {
                    self.pass(lsn)?;
                }
            }
            Frame::Begin(transaction) => {
                self.chunks.transaction_room = Some(self.options.transaction_size.0);
                self.position()?.lsn = transaction.committed_at;
                self.open = Some((transaction, 0));
                self.gauges.behind_since_ms.store(transaction.time_ms, Ordering::Relaxed);
            }
            Frame::Commit(end) => {
                self.open = None;
                self.chunks.transaction_room = None;
                status.received(end);
                self.pass(end)?;
            }
            Frame::Relation { oid, identity, columns } => {
                self.relations.describe(&mut self.session, oid, identity, &columns).await?;
                if self.options.gaps == OnGap::Ignore
                    && let Some(Relation { at, has_other_identity: true, .. }) = self.relations.get(oid)
                {
                    self.handle_gap(*at, OTHER_IDENTITY).await?;
                }
            }
            Frame::Change(change) => {
                let (transaction, count) =
                    self.open.ok_or(Error::Protocol("a change arrived outside a transaction"))?;
                self.open = Some((transaction, count + 1));
                let partition = self.relations.take_partition(change.table_of_row());
                if count >= self.position()?.changes {
                    self.note(transaction, &change, partition);
                    match change {
                        Change::Row { oid, old, new, is_insert } => {
                            self.row(transaction, oid, (old, new), is_insert).await?
                        }
                        Change::Truncate(oids) => {
                            oids.into_iter().try_for_each(|oid| self.truncate(transaction, oid))?
                        }
                    }
                    self.position()?.changes = count + 1;
                    self.has_moved = true;
                }
            }
            Frame::Other => {}
        }
        Ok(())
    }

    /// Tells the search for gaps what the stream accounts for.
    fn note(&mut self, transaction: Transaction, change: &Change<'_>, partition: Option<u32>) {
        if let Some(at) = self.gaps.table_of_partition(partition)
            && !Overlap::of(self.tables, &self.offset, at, transaction).had_all()
        {
            self.gaps.record_diverted_change(at, &mut self.offset.tables[at]);
        }

        for at in change.tables().iter().filter_map(|oid| Some(self.relations.get(*oid)?.at)) {
            if !Overlap::of(self.tables, &self.offset, at, transaction).had_all() {
                self.gaps.record_change(at, &mut self.offset.tables[at], transaction, change, partition);
            }
        }
    }

    async fn row(
        &mut self,
        transaction: Transaction,
        oid: u32,
        (mut old, mut new): (Option<Tuple<'_>>, Option<Tuple<'_>>),
        is_insert: bool,
    ) -> Result<()> {
        let Some(relation) = self.relations.complete(oid, &mut old, &mut new) else { return Ok(()) };
        let (old, new) = (old.as_deref(), new.as_deref());
        let overlap = Overlap::of(self.tables, &self.offset, relation.at, transaction);
        let had = overlap.had_rows(&mut self.session, &relation.names, (old, new)).await?;
        if had.old && had.new {
            return Ok(());
        }
        if relation.has_other_identity && !is_insert && self.options.gaps != OnGap::Ignore {
            self.unfit = Some((relation.at, OTHER_IDENTITY));
            return Ok(());
        }
        if self.options.describe && self.options.gaps == OnGap::Copy {
            let now = self.tables[relation.at].columns.iter();
            let is_added = |name: &String| self.added.iter().any(|(at, added)| *at == relation.at && added == name);
            if !relation.names.iter().skip(now.len()).all(is_added)
                || now.zip(&relation.names).any(|(now, then)| now.name != *then)
                || relation.has_other_types
            {
                self.unfit = Some((relation.at, OTHER_COLUMNS));
            } else if self.options.typed && new.is_some_and(|new| new.contains(&Value::Unchanged)) {
                self.unfit = Some((
                    relation.at,
                    "an update omits a large (TOAST) value, which REPLICA IDENTITY FULL would include",
                ));
            }
            if self.unfit.is_some() {
                return Ok(());
            }
        }
        let name = &relation.events.name;
        if !is_insert {
            relation.check_whole(old, self.options)?;
        }
        let names = relation.names.iter().map(String::as_str);
        self.offset.tables[relation.at].follow(relation.hash, names, self.options, self.log)?;
        if let Some(description) = &relation.description
            && std::mem::replace(&mut self.described[relation.at], relation.hash) != relation.hash
        {
            self.chunks.push_description(&relation.events, description)?;
        }

        let lacks_values = new.is_some_and(|new| new.contains(&Value::Unchanged)) && !had.new;
        if lacks_values && old.is_some() && had.old {
            let message = format!(
                "while the snapshot of {name} was interrupted, a row has moved to a key that was copied already, and \
                 the server does not send its TOAST values without REPLICA IDENTITY FULL"
            );
            return Err(Error::unusable(message, START_ANEW));
        }

        let added_rows = relation.emit((old, new), is_insert, had, transaction, self.chunks)?;
        self.offset.tables[relation.at].add_rows(added_rows);
        Ok(())
    }

    fn truncate(&mut self, transaction: Transaction, oid: u32) -> Result<()> {
        let Some(Relation { at, events, .. }) = self.relations.get(oid) else { return Ok(()) };
        if Overlap::of(self.tables, &self.offset, *at, transaction).had_all() {
            return Ok(());
        }
        // This removes the copied rows, also those that are newer. The changes that follow create them again.
        self.offset.tables[*at].ranges.clear();
        self.chunks.push(events, Operation::Truncate, (None, None), transaction.into())
    }
}
