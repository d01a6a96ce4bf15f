//! Turns the replication stream into events, and moves the offset along.

use std::sync::atomic::Ordering;

use millrace_connector_api::{DataCounter, TaskLog};
use tokio::time::Instant;

use super::chunks::Chunks;
use super::copying;
use super::describing::Describer;
use super::discovery::{self, Match};
use super::events::Operation;
use super::gaps::{self, GapDetector, OTHER_COLUMNS, OTHER_IDENTITY, next_catalog_poll};
use super::lsn::Lsn;
use super::monitor::Gauges;
use super::offset::{Log, Offset, START_ANEW};
use super::options::{OnGap, Options};
use super::overlap::Overlap;
use super::pgoutput::{self, Change, Frame, Transaction};
use super::relations::{Relation, Relations};
use super::shapes::{self, Reshaped};
use super::source_table::{SourceTable, columns_hash};
use super::status::Status;
use crate::client::{Input, Session};
use crate::error::{Error, Result};

const GAP_REMEDY: &str = "run the job from its checkpoint with gaps = \"copy\" to truncate and backfill the target \
                          table, or with \"ignore\" if the target is already correct (mirror: --source gaps=copy). In \
                          SQL, start a new job, or set 'scan.gaps' = 'ignore'";

const OMITTED_VALUE: &str = "an update omits a large (TOAST) value, which REPLICA IDENTITY FULL would include";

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

            let Some(message) = message else {
                // With a backlog, reads never wait. They would use up the task's budget in each turn, so that no
                // status is sent, and the server would close the connection.
                tokio::task::yield_now().await;
                input.fill().await?;
                continue;
            };

            let bytes = pgoutput::frame_of(message)?;
            let frame = pgoutput::decode(&bytes)?;
            if self.must_begin_again(&frame).await? {
                break;
            }
            self.handle(frame, status).await?;
            if let Some((at, gap)) = self.unfit.take() {
                self.handle_gap(at, gap).await?;
                break;
            }
        }

        self.chunks.transaction_room = None;
        self.chunks.send(&self.offset, false).await?;
        Ok(self.offset)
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
        match self.options.gaps {
            OnGap::Fail => return Err(Error::unusable(gaps::message(name, gap), GAP_REMEDY)),
            OnGap::Ignore => gaps::report_ignored(self.log, name, gap),
            OnGap::Copy => {
                // The copy should not be empty while the snapshot waits.
                copying::await_running_transactions(self.session.connection().await?, self.options.timeout.0).await?;
                gaps::report_copied(self.log, name, gap);
                if self.options.describe {
                    // The truncate follows the new description, which the sink may refuse.
                    self.offset.note_stale(name);
                } else {
                    let lsn = self.position()?.lsn;
                    self.chunks.push_marker(self.options, name, Operation::Truncate, lsn)?;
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
            Frame::Change(change) => self.handle_change(change).await?,
            Frame::Other => {}
        }
        Ok(())
    }

    async fn handle_change(&mut self, mut change: Change<'_>) -> Result<()> {
        let (transaction, count) = self.open.ok_or(Error::Protocol("a change arrived outside a transaction"))?;
        self.open = Some((transaction, count + 1));
        let partition = self.relations.take_partition(change.table_of_row());
        if count < self.position()?.changes {
            return Ok(());
        }

        if let Some(at) = self.gaps.table_of_partition(partition)
            && !Overlap::of(self.tables, &self.offset, at, transaction).had_all()
        {
            self.gaps.record_diverted_change(at, &mut self.offset.tables[at]);
        }

        for relation in change.tables().iter().filter_map(|oid| self.relations.get(*oid)) {
            if Overlap::of(self.tables, &self.offset, relation.at, transaction).had_all() {
                continue;
            }
            self.gaps.record_change(relation.at, &mut self.offset.tables[relation.at], transaction, &change, partition);
            if matches!(change, Change::Truncate(_)) {
                relation.emit_truncate(transaction, &mut self.offset, self.chunks)?;
            }
        }

        self.unfit = self.deliver_row(transaction, &mut change).await?;
        self.position()?.changes = count + 1;
        self.has_moved = true;
        Ok(())
    }

    /// Emits the change of a row, or returns its table and why it cannot be applied to a copy.
    async fn deliver_row(
        &mut self,
        transaction: Transaction,
        change: &mut Change<'_>,
    ) -> Result<Option<(usize, &'static str)>> {
        let Some(row) = self.relations.decode(change, transaction) else { return Ok(None) };
        let relation = row.relation;
        let had = row.had(&mut self.session, self.tables, &self.offset).await?;
        if had.old && had.new {
            return Ok(None);
        }

        if row.may_hide_key_change() && self.options.gaps != OnGap::Ignore {
            return Ok(Some((relation.at, OTHER_IDENTITY)));
        }
        if self.options.describe && self.options.gaps == OnGap::Copy {
            let is_added = |name: &String| self.added.iter().any(|(at, added)| *at == relation.at && added == name);
            if !relation.fits(&self.tables[relation.at], is_added) {
                return Ok(Some((relation.at, OTHER_COLUMNS)));
            }
            if self.options.typed && row.lacks_values() {
                return Ok(Some((relation.at, OMITTED_VALUE)));
            }
        }
        row.check_whole(self.options)?;

        let names = relation.names.iter().map(String::as_str);
        self.offset.tables[relation.at].follow(relation.hash, names, self.options, self.log)?;
        if let Some(description) = &relation.description
            && std::mem::replace(&mut self.described[relation.at], relation.hash) != relation.hash
        {
            self.chunks.push_description(self.options, &relation.events.name, description)?;
        }

        if row.lacks_values() && had.old && !had.new {
            let name = &relation.events.name;
            let message = format!(
                "while the snapshot of {name} was interrupted, a row has moved to a key that was copied already, and \
                 the server does not send its TOAST values without REPLICA IDENTITY FULL"
            );
            return Err(Error::unusable(message, START_ANEW));
        }

        row.emit(had, &mut self.offset, self.chunks)?;
        Ok(None)
    }
}
