//! Hands events from the task that reads the server to the reader, in chunks that each end at an offset.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use millrace_connector_api::change_events::Description;
use millrace_connector_api::{Arrived, ConnectorError, DataCounter, TaskLog};
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::{BatchBuilder, BatchFlags, BatchView};
use tokio::sync::mpsc;

use super::columns::Columns;
use super::events::{Events, Operation, Origin};
use super::lsn::Lsn;
use super::offset::Offset;
use super::options::Options;
use super::pgoutput::Value;
use super::phase::Position;
use crate::catalog::TableName;
use crate::error::{Error, Result};
use crate::to_json::{Member, write_row};

/// Maximum size of a chunk, in bytes. Only a run of equal rows in a table without a key makes a chunk this large.
const CHUNK_BYTES_MAX: usize = 256 * 1024 * 1024;

pub struct Chunk {
    pub rows: BatchView,
    pub offset: Vec<u8>,
    pub is_last: bool,
    pub is_within_transaction: bool,
    /// The position of the stream in `offset`.
    pub position: Option<Position>,
    /// The commits of the transactions that have events in `rows`.
    pub commits: Vec<Lsn>,
}

pub struct Chunks {
    sender: mpsc::Sender<Result<Chunk, ConnectorError>>,
    arrived: Arrived,
    log: Arc<dyn TaskLog>,
    /// The size that the task has asked for in its last poll.
    wanted_bytes: Arc<AtomicUsize>,
    /// The chunks before `rows` that can still be discarded. `transaction_room` limits their size.
    held: Vec<Chunk>,
    rows: BatchBuilder,
    commits: Vec<Lsn>,
    event: Vec<u8>,
    /// Whether a record may have several rows. One that a job skips must not.
    pub may_combine: bool,
    /// The rows after `rows`, if the table is read as columns.
    pub columns: Option<Columns>,
    /// How many more bytes the events of the open transaction may take before a checkpoint may divide it.
    pub transaction_room: Option<u64>,
    /// Whether the last chunk has ended within such a transaction.
    holds_checkpoints: bool,
    /// Where the last chunk has ended.
    pub sent_offset: Vec<u8>,
}

impl Chunks {
    pub fn new(
        sender: mpsc::Sender<Result<Chunk, ConnectorError>>,
        arrived: Arrived,
        wanted_bytes: Arc<AtomicUsize>,
        may_combine: bool,
        log: Arc<dyn TaskLog>,
    ) -> Self {
        let rows = BatchBuilder::new(BatchFlags::default());
        Self {
            sender,
            arrived,
            log,
            wanted_bytes,
            held: Vec::new(),
            rows,
            commits: Vec::new(),
            event: Vec::new(),
            may_combine,
            columns: None,
            transaction_room: None,
            holds_checkpoints: false,
            sent_offset: Vec::new(),
        }
    }

    pub fn push(
        &mut self,
        events: &Events,
        operation: Operation,
        rows: (Option<&[Value<'_>]>, Option<&[Value<'_>]>),
        origin: Origin,
    ) -> Result<()> {
        // The old row was counted when it was new.
        let (_, new_row) = rows;
        for (member, value) in events.members.iter().zip(new_row.unwrap_or_default()) {
            if let Value::Text(text) = value {
                self.count_rounded(member, text);
            }
        }

        self.event.clear();
        events.write(operation, rows, origin, &mut self.event)?;
        if origin.transaction.is_some() && self.commits.last() != Some(&origin.lsn) {
            self.commits.push(origin.lsn);
        }
        self.push_event(events)
    }

    /// Appends an event about a whole table that belongs to no transaction.
    pub fn push_marker(&mut self, options: &Options, table: &TableName, operation: Operation, lsn: Lsn) -> Result<()> {
        let events = Events::new(&options.url.database, table, Vec::new(), Vec::new());
        self.push(&events, operation, (None, None), Origin::of_snapshot(lsn))
    }

    pub fn push_description(&mut self, options: &Options, table: &TableName, description: &Description) -> Result<()> {
        let events = Events::new(&options.url.database, table, Vec::new(), Vec::new());
        self.event.clear();
        events.write_description(description, &mut self.event)?;
        self.push_event(&events)
    }

    /// Appends a row without an event around it.
    pub fn push_row(&mut self, events: &Events, values: &[Option<&[u8]>]) -> Result<()> {
        for (member, value) in events.members.iter().zip(values) {
            if let Some(text) = value {
                self.count_rounded(member, text);
            }
        }

        let is_in_columns = self.columns.as_mut().is_some_and(|columns| columns.push(values));
        if let Some(columns) = self.columns.as_mut().filter(|columns| !is_in_columns || columns.is_full()) {
            columns.take().into_iter().for_each(|record| self.rows.push(None, None, &record));
        }
        if is_in_columns {
            return check_size(&self.rows, events);
        }
        self.event.clear();
        write_row(&events.members, values, &mut self.event)?;
        self.push_event(events)
    }

    fn count_rounded(&self, member: &Member, value: &[u8]) {
        let count = member.count_rounded(value);
        if count > 0 {
            self.log.count(DataCounter::RoundedValues, &member.name, count);
        }
    }

    fn push_event(&mut self, events: &Events) -> Result<()> {
        self.transaction_room = self.transaction_room.and_then(|room| room.checked_sub(self.event.len() as u64));
        push_checked(&mut self.rows, &self.event, events)
    }

    pub fn append(&mut self, events: &BatchView) {
        self.rows.append(events);
    }

    /// Drops the events that have not been sent.
    pub fn discard(&mut self) {
        self.held.clear();
        self.rows.finish_view();
        self.commits.clear();
        self.columns = None;
    }

    /// Returns the size of the chunk that is being filled.
    pub fn open_bytes(&self) -> usize {
        self.rows.byte_len()
    }

    pub fn wanted_bytes(&self) -> usize {
        self.wanted_bytes.load(Ordering::Relaxed)
    }

    /// Returns whether a chunk is full, or would let waiting checkpoints proceed.
    pub fn is_due(&self) -> bool {
        self.is_full() || !self.held.is_empty() || self.holds_checkpoints && self.transaction_room.is_none()
    }

    pub fn is_full(&self) -> bool {
        !self.rows.is_empty() && self.rows.byte_len() >= self.wanted_bytes()
    }

    /// Ends a chunk at this offset, but keeps it until the next [`Self::send`].
    pub fn hold(&mut self, offset: &Offset) -> Result<()> {
        let chunk = self.finish_chunk(offset, false)?;
        self.held.push(chunk);
        Ok(())
    }

    /// Sends the events so far, which end at this offset. Waits while the reader is behind.
    pub async fn send(&mut self, offset: &Offset, is_last: bool) -> Result<()> {
        let newest = self.finish_chunk(offset, is_last)?;
        self.holds_checkpoints = newest.is_within_transaction;
        self.sent_offset.clone_from(&newest.offset);

        for chunk in self.held.drain(..).chain([newest]) {
            self.sender.send(Ok(chunk)).await.map_err(|_| ConnectorError::Interrupted)?;
            self.arrived.notify_one();
        }
        Ok(())
    }

    fn finish_chunk(&mut self, offset: &Offset, is_last: bool) -> Result<Chunk> {
        if let Some(record) = self.columns.as_mut().and_then(Columns::take) {
            self.rows.push(None, None, &record);
        }

        Ok(Chunk {
            rows: self.rows.finish_view(),
            offset: offset.encode()?,
            is_last,
            is_within_transaction: self.transaction_room.is_some(),
            position: offset.position(),
            commits: std::mem::take(&mut self.commits),
        })
    }

    /// Ends the reading with an error, after the chunks that were sent.
    pub async fn fail(self, error: ConnectorError) {
        let _reader_has_gone = self.sender.send(Err(error)).await;
        self.arrived.notify_one();
    }
}

/// Appends an event, unless it or the batch is too large.
pub fn push_checked(rows: &mut BatchBuilder, event: &[u8], events: &Events) -> Result<()> {
    if event.len() > RECORD_BYTES_MAX as usize {
        let (name, bytes) = (&events.name, event.len());
        let message = format!("an event of {name} has {bytes} bytes, and the limit is {RECORD_BYTES_MAX}");
        let remedy = "set \"publication\" (SQL: 'debezium.publication.name') to a publication that excludes the \
                      large column, and run the job without its savepoint (mirror: --source publication=NAME \
                      --overwrite)";
        return Err(Error::unusable(message, remedy));
    }

    check_size(rows, events)?;
    rows.push(None, None, event);
    Ok(())
}

fn check_size(rows: &BatchBuilder, events: &Events) -> Result<()> {
    if rows.byte_len() > CHUNK_BYTES_MAX {
        let message = format!("the table {} has more than {CHUNK_BYTES_MAX} bytes of equal rows", events.name);
        return Err(Error::unusable(message, "add a primary key"));
    }
    Ok(())
}
