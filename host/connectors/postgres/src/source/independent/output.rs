//! What outlasts a round: the offset, the events that announce changes of a table's state, and the reports to the user.

use std::collections::HashMap;
use std::sync::atomic::Ordering;

use millrace_connector_api::change_events::SnapshotPhase;
use millrace_connector_api::{TableState, TableStatus};

use super::transcoding::Transcoder;
use crate::catalog::TableName;
use crate::error::{Error, Result};
use crate::source::chunks::Chunks;
use crate::source::events::Operation;
use crate::source::gaps;
use crate::source::offset::{Fill, Log, Offset};
use crate::source::options::OnGap;
use crate::source::phase::{Command, Input, Phase, Position};
use crate::source::reading::Reading;
use crate::source::source_table::SourceTable;

pub struct Output<'a> {
    pub reading: &'a Reading,
    pub offset: Offset,
    /// The head of the stream. The offset gets a copy when it is sent.
    pub log: Log,
    pub chunks: &'a mut Chunks,
    pub transcoder: Transcoder,
    pub is_first_round: bool,
    reported: HashMap<TableName, TableStatus>,
}

impl<'a> Output<'a> {
    pub fn new(reading: &'a Reading, offset: Offset, log: Log, chunks: &'a mut Chunks) -> Self {
        // Until the tables are looked up, the gauge must not say that all are copied.
        reading.gauges.tables_to_copy.store(1, Ordering::Relaxed);
        // The restored checkpoint may have split a transaction. Later ones wait for the rest of it.
        chunks.transaction_room = (log.changes > 0).then_some(reading.options.transaction_size.0);
        Self {
            reading,
            offset,
            log,
            chunks,
            transcoder: Transcoder::default(),
            is_first_round: true,
            reported: HashMap::new(),
        }
    }

    pub fn head(&self) -> Position {
        self.log.position()
    }

    pub fn advance(&mut self, position: Position) {
        if position > self.head() {
            self.log.lsn = position.lsn;
            self.log.changes = position.changes;
        }
    }

    pub fn phase(&self, table: usize) -> Phase {
        self.offset.tables[table].tracking.phase
    }

    pub fn step(&mut self, table: usize, input: Input) -> Option<Command> {
        let head = self.head();
        let progress = &mut self.offset.tables[table];
        let command = progress.tracking.phase.step(head, input);
        progress.is_copied = !progress.tracking.phase.needs_rows();
        if progress.is_copied {
            progress.tracking.deletes_from = None;
        }
        command
    }

    pub fn hold(&mut self) -> Result<()> {
        self.offset.log = Some(self.log.clone());
        self.chunks.hold(&self.offset)
    }

    pub async fn send(&mut self) -> Result<()> {
        self.offset.log = Some(self.log.clone());
        self.chunks.send(&self.offset, false).await?;

        let count = |state| self.reported.values().filter(|status| status.state == state).count() as i64;
        let snapshotting = count(TableState::Snapshotting);
        self.reading.gauges.tables_to_copy.store(snapshotting, Ordering::Relaxed);
        self.reading.gauges.tables_left_out.store(count(TableState::Paused), Ordering::Relaxed);
        self.reading.status.is_streaming.store(snapshotting == 0, Ordering::Relaxed);
        Ok(())
    }

    /// Takes back everything that has not been sent. The round has to end.
    pub fn roll_back(&mut self) -> Result<()> {
        self.chunks.discard();
        self.offset = Offset::decode(&self.chunks.sent_offset)?;
        self.log = self.offset.log.clone().ok_or(Error::Protocol("changes arrive without a slot"))?;
        if self.log.changes == 0 {
            self.chunks.transaction_room = None;
        }
        Ok(())
    }

    pub fn report(&mut self, name: &TableName, state: TableState, detail: &str) {
        let status = TableStatus { state, detail: detail.to_owned() };
        if self.reported.get(name) == Some(&status) {
            return;
        }

        let log = &self.reading.context.log;
        if state == TableState::Paused {
            log.warn(&format!("the table {name} is paused: {detail}"));
        }
        log.table_status(&name.to_string(), Some(status.clone()));
        self.reported.insert(name.clone(), status);
    }

    pub fn report_streaming(&mut self, table: &SourceTable) {
        let warning = table.missing_columns_warning().unwrap_or_default();
        self.report(&table.table.name, TableState::Streaming, &warning);
    }

    pub fn report_failed(&mut self, name: &TableName, reason: &str) {
        let detail = format!("{reason}. Resync the table to resume it (`millrace mirror resync`)");
        self.report(name, TableState::Paused, &detail);
    }

    pub fn report_all_paused(&mut self, detail: &str) {
        let paused = self.offset.states.paused.iter().map(|(name, _)| name);
        let names: Vec<TableName> = paused.chain(self.reported.keys()).cloned().collect();
        for name in names {
            self.report(&name, TableState::Paused, detail);
        }
    }

    pub fn withdraw_reports(&mut self, is_gone: impl Fn(&TableName) -> bool) {
        for (name, _) in self.reported.extract_if(|name, _| is_gone(name)) {
            self.reading.context.log.table_status(&name.to_string(), None);
        }
    }

    /// Pauses a table until the user resyncs it, or returns the error if it is not that table's alone.
    pub fn pause(&mut self, table: usize, error: Error) -> Result<()> {
        // Bad data, a missing privilege, no room to sort the rows, a limit of the server, or damaged storage.
        const TABLE_CODES: [&str; 7] = ["22", "42501", "53100", "53400", "54", "58", "XX"];
        match &error {
            Error::Unusable { .. } => {}
            Error::Server(server) if TABLE_CODES.iter().any(|code| server.code.starts_with(code)) => {}
            _ => return Err(error),
        }
        self.pause_because(table, format!("{error}; fix the cause, or exclude the column in question"));
        Ok(())
    }

    pub fn pause_because(&mut self, table: usize, reason: String) {
        if self.phase(table) == Phase::Paused {
            return;
        }

        let name = self.offset.tables[table].name.clone();
        self.step(table, Input::Failed);
        self.report_failed(&name, &reason);
        self.offset.states.paused.push((name, reason));
    }

    /// Reacts to a gap as the options say.
    pub fn handle_gap(&mut self, table: usize, cause: &str) {
        let name = &self.offset.tables[table].name;
        match self.reading.options.gaps {
            OnGap::Copy => self.copy_again(table, cause),
            OnGap::Fail => self.pause_because(table, gaps::message(name, cause)),
            OnGap::Ignore => gaps::report_ignored(&*self.reading.context.log, name, cause),
        }
    }

    /// Discards a table's progress. Its new snapshot can begin in the next round.
    pub fn copy_again(&mut self, table: usize, cause: &str) {
        if matches!(self.phase(table), Phase::Waiting { .. } | Phase::Paused) {
            return;
        }

        let name = self.offset.tables[table].name.clone();
        gaps::report_copied(&*self.reading.context.log, &name, cause);
        if self.offset.tables[table].has_visible_rows() {
            self.offset.note_stale(&name);
        }

        self.offset.tables[table].discard(self.log.position(), &self.reading.options);
        self.report(&name, TableState::Snapshotting, "");
    }

    /// Returns whether the sink may have rows from before a table's snapshot.
    pub fn replaces_rows(&self, name: &TableName) -> bool {
        self.reading.options.truncate_first || self.offset.stale.contains(name)
    }

    pub fn begin_snapshot(&mut self, index: usize, table: &SourceTable) -> Result<()> {
        let options = &self.reading.options;
        let name = &table.table.name;
        let replaces = self.replaces_rows(name);
        self.offset.tables[index].tracking.is_marked = options.mark_snapshots;

        if let Some(mut description) = table.description.clone() {
            description.first = !replaces;
            description.continues = false;
            if options.mark_snapshots {
                description.snapshot = SnapshotPhase::Begins;
            }
            self.chunks.push_description(options, name, &description)?;
        }
        if replaces && !options.mark_snapshots {
            self.chunks.push_marker(options, name, Operation::Truncate, self.log.lsn)?;
        }
        Ok(())
    }

    pub fn end_snapshot(&mut self, index: usize, table: &SourceTable) -> Result<()> {
        let progress = &mut self.offset.tables[index];
        let name = progress.name.clone();
        progress.ranges.clear();
        if std::mem::take(&mut progress.tracking.is_marked) {
            self.chunks.push_marker(&self.reading.options, &name, Operation::SnapshotEnd, self.log.lsn)?;
        }

        self.offset.stale.retain(|stale| *stale != name);
        self.report_streaming(table);
        Ok(())
    }

    /// Describes a table of which the sink already has rows. `fills` are the values of its new columns in those rows.
    pub fn describe(&mut self, index: usize, table: &SourceTable, fills: &[Fill]) -> Result<()> {
        let Some(mut description) = table.description.clone() else { return Ok(()) };
        let progress = &self.offset.tables[index];
        if progress.tracking.is_marked {
            description.snapshot = SnapshotPhase::Continues;
        }

        let known_columns = table.leading_columns(progress.columns);
        for (position, (described, column)) in description.columns.iter_mut().zip(&table.columns).enumerate() {
            described.continues = position < known_columns;
            if let Some(fill) = fills.iter().find(|fill| fill.column == column.name) {
                described.fill = Some(table.member(column, &self.reading.options).json(&fill.value)?);
            }
        }
        self.chunks.push_description(&self.reading.options, &table.table.name, &description)
    }
}
