//! Turns the replication stream into events, and moves the offset along.

use std::collections::{HashMap, HashSet};

use millrace_connector_api::TaskLog;

use super::chunks::Chunks;
use super::events::{Events, Operation, Origin};
use super::offset::{Log, Lsn, Offset, START_ANEW};
use super::options::Options;
use super::overlap::Overlap;
use super::pgoutput::{self, Change, Frame, RelationColumn, Transaction, Tuple, Value};
use super::source_table::{SourceTable, columns_hash};
use super::status::Status;
use crate::client::{Input, Session};
use crate::error::{Error, Result};
use crate::to_json::Member;
use crate::types::Kinds;

/// A table, as the stream has last described it.
struct Relation {
    /// The position in the lists of tables.
    at: usize,
    names: Vec<String>,
    /// The positions of the key's columns.
    key: Vec<usize>,
    hash: u64,
    events: Events,
}

pub struct Changes<'a> {
    options: &'a Options,
    log: &'a dyn TaskLog,
    session: Session,
    tables: &'a [SourceTable],
    offset: Offset,
    chunks: &'a mut Chunks,
    kinds: Kinds,
    /// Only the tables that the source reads. The publication may have others.
    relations: HashMap<u32, Relation>,
    /// The partitioned table that the last frame has described, if it has whole old rows. Its partition comes next.
    described: Option<u32>,
    /// Such tables with a partition that logs only keys. The server passes these off as whole rows with nulls.
    doubtful: HashSet<u32>,
    /// The open transaction, and the number of its changes so far.
    open: Option<(Transaction, u64)>,
    /// Whether the offset has moved since the last chunk.
    has_moved: bool,
}

impl<'a> Changes<'a> {
    pub fn new(
        options: &'a Options,
        log: &'a dyn TaskLog,
        session: Session,
        tables: &'a [SourceTable],
        offset: Offset,
        chunks: &'a mut Chunks,
    ) -> Self {
        Self {
            options,
            log,
            session,
            tables,
            offset,
            chunks,
            kinds: Kinds::default(),
            relations: HashMap::new(),
            described: None,
            doubtful: HashSet::new(),
            open: None,
            has_moved: false,
        }
    }

    /// Reads until something fails.
    pub async fn run(mut self, mut input: Input, status: &Status) -> Result<()> {
        loop {
            let message = input.buffered()?;
            if self.chunks.is_full() || (message.is_none() && self.has_moved) {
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
                Some(message) if message.tag == b'd' => self.handle(pgoutput::decode(&message.body)?, status).await?,
                Some(_) => return Err(std::io::Error::other("the server has ended the replication").into()),
            }
        }
    }

    fn position(&mut self) -> Result<&mut Log> {
        self.offset.log.as_mut().ok_or(Error::Protocol("changes arrive without a slot"))
    }

    /// Moves the offset to a place between transactions.
    fn pass(&mut self, lsn: Lsn) -> Result<()> {
        let log = self.position()?;
        (log.lsn, log.changes) = (lsn, 0);
        self.offset.forget_snapshots_before(lsn);
        self.has_moved = true;
        Ok(())
    }

    /// Checks that the server does not skip the rest of the transaction in which the offset lies.
    fn check_not_skipped(&mut self, next: Lsn) -> Result<()> {
        let Log { lsn, changes, .. } = *self.position()?;
        if changes > 0 && next > lsn {
            return Err(Error::unusable(format!("the server has skipped the transaction at {lsn}"), START_ANEW));
        }
        Ok(())
    }

    async fn handle(&mut self, frame: Frame<'_>, status: &Status) -> Result<()> {
        let described = self.described.take();
        match frame {
            Frame::Keepalive(lsn) => {
                status.received(lsn);
                // Otherwise the slot would keep the log for ever while only other tables change.
                if self.open.is_none() && lsn > self.position()?.lsn {
                    self.check_not_skipped(lsn)?;
                    self.pass(lsn)?;
                }
            }
            Frame::Begin(transaction) => {
                self.check_not_skipped(transaction.committed_at)?;
                self.position()?.lsn = transaction.committed_at;
                self.open = Some((transaction, 0));
            }
            Frame::Commit(end) => {
                self.open = None;
                status.received(end);
                self.pass(end)?;
            }
            Frame::Relation { oid, is_full, columns } => {
                self.doubtful.extend(described.filter(|_| !is_full));
                let is_root = |table: &SourceTable| table.table.oid == oid && table.table.kind == 'p';
                self.described = (is_full && self.tables.iter().any(is_root)).then_some(oid);
                self.describe(oid, &columns).await?;
            }
            Frame::Change(change) => {
                let (transaction, count) = self.open.ok_or(Error::Protocol("a change has no transaction"))?;
                self.open = Some((transaction, count + 1));
                if count >= self.position()?.changes {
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
            Frame::Other => self.described = described,
        }
        Ok(())
    }

    async fn describe(&mut self, oid: u32, columns: &[RelationColumn<'_>]) -> Result<()> {
        let Some(at) = self.tables.iter().position(|table| table.table.oid == oid) else { return Ok(()) };
        let table = &self.tables[at];
        let mut members = Vec::new();
        for column in columns {
            let kind = self.kinds.of(self.session.connection().await?, column.type_oid).await?;
            members.push(Member::new(column.name, kind, self.options.row_type.as_ref()));
        }
        let names: Vec<String> = columns.iter().map(|column| column.name.to_owned()).collect();
        let added = table.added_columns(&mut self.session, &names, self.options).await?;
        let key = table.key.iter().filter_map(|key| columns.iter().position(|column| column.name == key.name));
        let relation = Relation {
            at,
            names,
            key: key.collect(),
            hash: columns_hash(columns.iter().map(|column| (column.name, column.type_oid, column.type_modifier))),
            events: Events::new(&self.options.url.database, &table.table.name, members, added),
        };
        self.relations.insert(oid, relation);
        Ok(())
    }

    async fn row(
        &mut self,
        transaction: Transaction,
        oid: u32,
        (mut old, mut new): (Option<Tuple<'_>>, Option<Tuple<'_>>),
        is_insert: bool,
    ) -> Result<()> {
        let Some(relation) = self.relations.get(&oid) else { return Ok(()) };
        if self.doubtful.contains(&oid)
            && let Some(old) = &mut old
            && (0..).zip(&*old).all(|(at, value)| *value == Value::Null || relation.key.contains(&at))
        {
            old.iter_mut().filter(|value| **value == Value::Null).for_each(|value| *value = Value::NotSent);
        }
        for (new, old) in new.iter_mut().flatten().zip(old.iter().flatten()) {
            if *new == Value::Unchanged && matches!(old, Value::Text(_)) {
                *new = *old;
            }
        }
        let (old, new) = (old.as_deref(), new.as_deref());
        let (progress, snapshots) = (&self.offset.tables[relation.at], &self.offset.snapshots);
        let overlap = Overlap { table: &self.tables[relation.at], progress, snapshots, transaction };
        let mut had = [true; 2];
        if let Some(new) = new {
            had[1] = overlap.had(&mut self.session, &relation.names, new).await?;
        }
        had[0] = match old {
            Some(old) => overlap.had(&mut self.session, &relation.names, old).await?,
            None => had[1],
        };
        if had == [true; 2] {
            return Ok(());
        }
        let name = &relation.events.name;
        if self.options.full_rows && !is_insert && old.is_none_or(|old| old.contains(&Value::NotSent)) {
            let remedy = "set \"full-rows\" to false until the job is past these changes. In SQL, start a new job";
            return Err(Error::unusable(format!("{name} was changed while its replica identity was not FULL"), remedy));
        }
        let names = relation.names.iter().map(String::as_str);
        self.offset.tables[relation.at].follow(relation.hash, names, self.options, self.log)?;

        let has_new_key =
            old.zip(new).is_some_and(|(old, new)| relation.key.iter().any(|at| old.get(*at) != new.get(*at)));
        // Without its large values, the row can only be moved to the new key, not created there. That also holds for
        // the insert that the server makes of an update into a row filter.
        let lacks_values = new.is_some_and(|new| new.contains(&Value::Unchanged)) && !had[1];
        if lacks_values && old.is_some() && had[0] {
            let message = format!(
                "while the snapshot of {name} was interrupted, a row has moved to a key that was copied already, and the server \
                 does not send its large values without REPLICA IDENTITY FULL"
            );
            return Err(Error::unusable(message, START_ANEW));
        }
        let mut push = |operation, rows| self.chunks.push(&relation.events, operation, rows, origin(transaction));
        if lacks_values || (!is_insert && new.is_some() && had == [false; 2] && !has_new_key) {
            return push(Operation::Update, (old, new));
        }
        if old.is_some() && !had[0] {
            push(Operation::Delete, (old, None))?;
        }
        if had[1] { Ok(()) } else { push(Operation::Create, (None, new)) }
    }

    fn truncate(&mut self, transaction: Transaction, oid: u32) -> Result<()> {
        let Some(Relation { at, events, .. }) = self.relations.get(&oid) else { return Ok(()) };
        let (progress, snapshots) = (&self.offset.tables[*at], &self.offset.snapshots);
        if (Overlap { table: &self.tables[*at], progress, snapshots, transaction }).had_all() {
            return Ok(());
        }
        // This removes the copied rows, also those that are newer. The changes that follow create them again.
        self.offset.tables[*at].ranges.clear();
        self.chunks.push(events, Operation::Truncate, (None, None), origin(transaction))
    }
}

fn origin(transaction: Transaction) -> Origin {
    Origin { transaction: Some(transaction.id), lsn: transaction.committed_at, time_ms: transaction.time_ms }
}
