//! One round's loop: merges the replication stream with the copier's rows, and feeds both to each table's [`Phase`].
//!
//! Invariant: the rows and markers of snapshots are emitted only between transactions.
//!
//! A table that stops streaming should not be left with half of a transaction, such as the `DELETE` before an `ALTER
//! TABLE`. So the events of a transaction are held back, and dropped if the round ends within it. One that exceeds
//! `transaction-size` is passed on earlier, but only once a poll of the catalog has seen its schema changes.

use std::sync::atomic::Ordering;

use millrace_connector_api::TableState;
use tokio::sync::mpsc::error::TryRecvError;
use tokio::time::Instant;

use super::copier::{Copier, Message};
use super::deletes;
use super::output::Output;
use super::planning::Plan;
use crate::client::{self, MESSAGE_BYTES_MAX, Session};
use crate::error::{Error, Result};
use crate::source::describing::Describer;
use crate::source::gaps::{GapDetector, OTHER_COLUMNS, OTHER_IDENTITY, PAUSE_MIN, next_catalog_poll};
use crate::source::lsn::Lsn;
use crate::source::offset::{Range, Snapshot, Storage};
use crate::source::options::OnGap;
use crate::source::overlap::Overlap;
use crate::source::pgoutput::{self, Change, Frame, Transaction};
use crate::source::phase::{Command, Input, Phase, Position};
use crate::source::reading::Reading;
use crate::source::relations::Relations;

const BLOCKED: &str = "waiting for an open transaction that has written to the table or locked it; see pg_locks";

/// Within a transaction, a chunk is this many times as large as the task asks for, and as its offset. The offsets of
/// held chunks then take little memory.
const TRANSACTION_CHUNK_FACTOR: usize = 8;

/// When the round has to end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    NotYet,
    /// When no table is catching up. Otherwise a series of short snapshots could starve the stream.
    AfterReplay,
    Now,
}

pub struct Stream<'a, 'o> {
    reading: &'a Reading,
    session: &'a mut Session,
    plan: &'a Plan,
    output: &'a mut Output<'o>,
    copier: Option<Copier>,
    relations: Relations<'a>,
    gaps: GapDetector<'a>,
    catalog_due: Instant,
    /// The last poll of the catalog came after the commits before this place.
    polled_at: Lsn,
    /// The tables in [`Phase::CatchingUp`].
    catching_up: Vec<usize>,
    deletes: deletes::Receivers,
    /// A snapshot and its tables, whose rows wait until the stream has emitted the deletes that it sees.
    postponed: Option<(Snapshot, Vec<(usize, Storage)>)>,
    /// The open transaction, and the position of its next change.
    open: Option<(Transaction, Position)>,
    /// The last position between transactions that this round has reached.
    passed: Lsn,
    /// Whether the offset has moved since the last chunk.
    has_moved: bool,
    end: End,
}

impl<'a, 'o> Stream<'a, 'o> {
    pub fn new(
        session: &'a mut Session,
        plan: &'a Plan,
        describer: Describer,
        copier: Option<Copier>,
        output: &'a mut Output<'o>,
    ) -> Self {
        let reading = output.reading;
        Self {
            relations: Relations::new(&reading.options, &plan.tables, describer),
            gaps: GapDetector::new(&reading.options, &plan.tables, &*reading.context.log, Some(reading.session())),
            catalog_due: Instant::now() + PAUSE_MIN,
            catching_up: (0..plan.tables.len()).filter(|table| output.phase(*table).replays_from().is_some()).collect(),
            deletes: deletes::Receivers::new(&output.offset),
            postponed: None,
            reading,
            session,
            plan,
            output,
            copier,
            polled_at: Lsn::default(),
            open: None,
            passed: Lsn::default(),
            has_moved: false,
            end: End::NotYet,
        }
    }

    pub async fn run(mut self, mut input: client::Input) -> Result<()> {
        input.truncate_oversized(pgoutput::TABLE_HEADER_BYTES);

        // If both are busy, one read from the stream alternates with one message from the copier. The offset also moves
        // after each read, even if all of its changes are skipped.
        let mut has_read = false;
        while !self.has_ended() {
            if has_read && self.has_moved && self.open.is_none() {
                self.send_unless_held().await?;
            }

            let is_between_transactions = self.open.is_none() && self.output.log.changes == 0;
            if is_between_transactions
                && let Some((snapshot, tables)) = self.postponed.take_if(|(snapshot, _)| snapshot.lsn <= self.passed)
            {
                self.begin_copies(snapshot, tables).await?;
                continue;
            }

            let accepts_rows = is_between_transactions && self.postponed.is_none();
            if accepts_rows
                && std::mem::take(&mut has_read)
                && let Some(copier) = &mut self.copier
            {
                match copier.messages.try_recv() {
                    Err(TryRecvError::Empty) => {}
                    message => self.handle_copier(message.ok()).await?,
                }
                continue;
            }

            let message = input.buffered()?;
            if self.output.chunks.is_due() || message.is_none() && self.has_moved {
                self.send_unless_held().await?;
                if self.has_ended() {
                    break;
                }
            }
            if let Some(message) = message {
                let frame = self.output.transcoder.convert(self.session, pgoutput::frame_of(message)?).await?;
                self.handle_frame(pgoutput::decode(&frame)?).await?;
                continue;
            }

            // With a backlog, reads never wait, and no status would be sent to the server.
            tokio::task::yield_now().await;
            has_read = true;
            match &mut self.copier {
                Some(copier) if accepts_rows => tokio::select! {
                    biased;
                    filled = input.fill() => filled?,
                    message = copier.messages.recv() => self.handle_copier(message).await?,
                },
                _ => input.fill().await?,
            }
        }
        self.output.send().await
    }

    async fn send_unless_held(&mut self) -> Result<()> {
        if let Some((transaction, _)) = self.open {
            let chunks = &self.output.chunks;
            if chunks.open_bytes() < TRANSACTION_CHUNK_FACTOR * chunks.wanted_bytes().max(chunks.sent_offset.len()) {
                return Ok(());
            }
            if chunks.transaction_room.is_some() {
                return self.output.hold();
            }
            if transaction.committed_at >= self.polled_at {
                self.poll_catalog().await?;
            }
        }

        self.has_moved = false;
        self.output.send().await
    }

    fn end_now(&mut self) -> Result<()> {
        self.end = End::Now;
        if self.open.take().is_some() {
            self.output.roll_back()?;
        }
        Ok(())
    }

    fn has_ended(&self) -> bool {
        match self.end {
            End::NotYet => false,
            End::AfterReplay => self.open.is_none() && self.catching_up.is_empty(),
            End::Now => true,
        }
    }

    /// `None` means that the copier has ended.
    async fn handle_copier(&mut self, message: Option<Message>) -> Result<()> {
        let tables = &self.plan.tables;
        match message {
            Some(Message::Blocked(blocked)) => {
                for table in blocked {
                    self.output.report(&tables[table].table.name, TableState::Snapshotting, BLOCKED);
                }
            }
            Some(Message::Began { snapshot, tables: locked }) => {
                if locked.iter().any(|(table, _)| self.deletes.contains(*table)) {
                    self.postponed = Some((snapshot, locked));
                } else {
                    self.begin_copies(snapshot, locked).await?;
                }
            }
            Some(Message::Rows { table, events, last }) => {
                self.output.chunks.append(&events);
                self.record_rows(table, events.len() as i64, last)?;
            }
            Some(Message::Failed { table: Some(table), error }) => self.pause(table, error)?,
            Some(Message::Failed { table: None, error }) => return Err(error),
            None => {
                self.copier = None;
                let is_served = |table| matches!(self.output.phase(table), Phase::Streaming | Phase::CatchingUp { .. });
                if !(0..tables.len()).all(is_served) {
                    self.end = End::AfterReplay;
                }
            }
        }
        Ok(())
    }

    async fn begin_copies(&mut self, snapshot: Snapshot, tables: Vec<(usize, Storage)>) -> Result<()> {
        // The tables may have changed before the copier locked them.
        self.poll_catalog().await?;
        if self.end == End::Now {
            return Ok(());
        }

        self.output.offset.snapshots.push(snapshot);
        for (table, storage) in tables {
            self.deletes.remove(table);
            self.begin_copy(table, storage)?;
        }
        Ok(())
    }

    fn begin_copy(&mut self, index: usize, storage: Storage) -> Result<()> {
        let table = &self.plan.tables[index];
        let name = &table.table.name;
        let is_new = matches!(self.output.phase(index), Phase::Waiting { .. });
        self.reading.context.log.line(&format!("the snapshot of {name} {}", if is_new { "begins" } else { "resumes" }));
        self.output.report(name, TableState::Snapshotting, "");

        if is_new {
            let progress = &mut self.output.offset.tables[index];
            progress.storage = Some(Storage { rows: Some(0), ..storage });
            progress.order = table.order_hash();
            self.output.begin_snapshot(index, table)?;
        }
        Ok(())
    }

    fn record_rows(&mut self, table: usize, count: i64, last: Option<Vec<String>>) -> Result<()> {
        let offset = &mut self.output.offset;
        let snapshot = offset.snapshots.len() - 1;
        let input = match last {
            Some(_) => Input::RowsCopied,
            None => Input::AllRowsCopied { snapshot: offset.snapshots[snapshot].lsn },
        };

        let progress = &mut offset.tables[table];
        progress.ranges.pop_if(|range| range.snapshot == snapshot);
        progress.ranges.push(Range { snapshot, last });
        progress.add_rows(count);
        self.reading.gauges.rows_copied.fetch_add(count, Ordering::Relaxed);
        self.has_moved = true;

        self.output.step(table, input);
        if self.output.phase(table).replays_from().is_some() {
            self.catching_up.push(table);
            self.pass(self.passed)?;
        }
        Ok(())
    }

    async fn handle_frame(&mut self, frame: Frame<'_>) -> Result<()> {
        let Reading { options, status, gauges, .. } = self.reading;
        match frame {
            Frame::Keepalive(lsn) => {
                status.received(lsn);
                if self.open.is_none() {
                    self.look_for_changes(lsn).await?;
                    gauges.behind_since_ms.store(0, Ordering::Relaxed);
                    self.pass(lsn)?;
                }
            }
            Frame::Begin(transaction) => {
                self.look_for_changes(transaction.committed_at).await?;
                if self.has_ended() {
                    return Ok(());
                }
                self.open = Some((transaction, Position::before(transaction.committed_at)));
                if transaction.committed_at >= self.output.log.lsn {
                    self.output.chunks.transaction_room = Some(options.transaction_size.0);
                    gauges.behind_since_ms.store(transaction.time_ms, Ordering::Relaxed);
                }
            }
            Frame::Commit(end) => {
                self.open = None;
                status.received(end);
                self.pass(end)?;
            }
            Frame::Relation { oid, identity, columns } => {
                self.relations.describe(self.session, oid, identity, &columns).await?;
                if self.relations.get(oid).is_some_and(|it| self.plan.tables[it.at].leading_columns(it.hash) == 0) {
                    self.poll_catalog().await?;
                }
            }
            Frame::Change(change) => self.handle_change(change).await?,
            Frame::Other => {}
        }
        Ok(())
    }

    /// Looks for schema changes and gaps, if that is due. The stream has delivered all transactions before `next`.
    async fn look_for_changes(&mut self, next: Lsn) -> Result<()> {
        self.output.log.check_not_skipped(next)?;
        if self.catalog_due <= Instant::now() {
            self.poll_catalog().await?;
        }

        if self.end != End::Now {
            for (table, cause) in self.gaps.find(self.session, &mut self.output.offset, next).await? {
                self.output.handle_gap(table, &cause);
                self.end_now()?;
            }
        }
        Ok(())
    }

    async fn poll_catalog(&mut self) -> Result<()> {
        let began = Instant::now();
        let connection = self.session.connection().await?;
        self.polled_at = connection.query_one("SELECT pg_current_wal_flush_lsn()", &[]).await?.get(0)?;
        if Box::pin(self.plan.is_outdated(connection, self.output)).await? {
            self.end_now()?;
        }
        // The poll records what it has seen in the offset.
        self.has_moved = true;
        self.catalog_due = next_catalog_poll(began);
        Ok(())
    }

    /// Moves to a place between transactions.
    fn pass(&mut self, lsn: Lsn) -> Result<()> {
        let position = Position::before(lsn);
        self.passed = lsn;
        self.has_moved |= position > self.output.head() || !self.catching_up.is_empty();
        self.output.advance(position);
        self.reading.gauges.note_read(self.output.log.lsn);
        // If an earlier round has ended within a transaction, checkpoints go on waiting for the rest of it.
        if self.output.log.changes == 0 {
            self.output.chunks.transaction_room = None;
        }

        // A gap that ends the round may have moved a table's deletes back, for the next round to read.
        if self.end != End::Now {
            self.deletes.pass(position, &mut self.output.offset);
        }

        for table in &self.catching_up {
            if self.output.step(*table, Input::Passed(position)) == Some(Command::EndSnapshot) {
                self.output.end_snapshot(*table, &self.plan.tables[*table])?;
            }
        }
        self.catching_up.retain(|table| self.output.phase(*table).replays_from().is_some());
        Ok(())
    }

    async fn handle_change(&mut self, mut change: Change<'_>) -> Result<()> {
        let (transaction, position) = self.open.ok_or(Error::Protocol("a change arrived outside a transaction"))?;
        self.open = Some((transaction, position.successor()));
        let partition = self.relations.take_partition(change.table_of_row());

        if let Some(table) = self.gaps.table_of_partition(partition)
            && self.output.step(table, Input::Change(position)) == Some(Command::Deliver)
            && !Overlap::of(&self.plan.tables, &self.output.offset, table, transaction).had_all()
        {
            self.gaps.record_diverted_change(table, &mut self.output.offset.tables[table]);
        }

        for number in 0..change.tables().len() {
            let oid = change.tables()[number];
            let Some(table) = self.relations.get(oid).map(|relation| relation.at) else { continue };
            if self.deletes.accept(table, position, &mut self.output.offset)
                && let Some(row) = self.relations.decode(&mut change, transaction)
                && let Err(error) = deletes::emit(&row, &self.plan.tables, self.session, self.output).await
            {
                return self.pause(table, error);
            }

            if self.output.step(table, Input::Change(position)) != Some(Command::Deliver)
                || Overlap::of(&self.plan.tables, &self.output.offset, table, transaction).had_all()
            {
                continue;
            }

            if change.is_header_only() {
                return self.pause_oversized(table);
            }

            self.gaps.record_change(table, &mut self.output.offset.tables[table], transaction, &change, partition);
            match self.deliver(transaction, oid, &mut change).await {
                Ok(None) => {}
                Ok(Some(cause)) => return self.handle_unfit(table, cause),
                Err(error) => return self.pause(table, error),
            }
        }

        self.output.advance(position.successor());
        self.has_moved = true;
        Ok(())
    }

    /// Emits a change of one table, or returns why only a new snapshot can bring it.
    async fn deliver(
        &mut self,
        transaction: Transaction,
        oid: u32,
        change: &mut Change<'_>,
    ) -> Result<Option<&'static str>> {
        let Output { offset, chunks, .. } = &mut *self.output;
        let Some(row) = self.relations.decode(change, transaction) else {
            if let Some(relation) = self.relations.get(oid) {
                relation.emit_truncate(transaction, offset, chunks)?;
            }
            return Ok(None);
        };

        let table = &self.plan.tables[row.relation.at];
        let accepts_other_columns = self.reading.options.gaps == OnGap::Ignore && table.excluded.is_empty();
        if !row.relation.fits(table, |_| false) && !accepts_other_columns || row.relation.may_reveal_excluded(table) {
            return Ok(Some(OTHER_COLUMNS));
        }
        if row.may_hide_key_change() {
            return Ok(Some(OTHER_IDENTITY));
        }
        row.check_whole(&self.reading.options)?;

        // The sink has no earlier version of such a row from which it could take the value.
        let had = row.had(self.session, &self.plan.tables, offset).await?;
        if row.lacks_values() && !had.new && (row.is_insert || had.old) {
            return Ok(Some("an update moved a row without sending its large (TOAST) values"));
        }

        row.emit(had, offset, chunks)?;
        Ok(None)
    }

    /// The change was not emitted, so this cannot be ignored.
    fn handle_unfit(&mut self, table: usize, cause: &str) -> Result<()> {
        self.end_now()?;
        match self.reading.options.gaps {
            OnGap::Copy => self.output.copy_again(table, cause),
            OnGap::Fail | OnGap::Ignore => self.output.pause_because(table, cause.to_owned()),
        }
        Ok(())
    }

    fn pause_oversized(&mut self, table: usize) -> Result<()> {
        let reason = format!(
            "a changed row has over {MESSAGE_BYTES_MAX} bytes as text, including any excluded columns; make the row \
             smaller, or use a publication that omits the large column"
        );
        self.end_now()?;
        self.output.pause_because(table, reason);
        Ok(())
    }

    fn pause(&mut self, table: usize, error: Error) -> Result<()> {
        self.end_now()?;
        self.output.pause(table, error)
    }
}
