//! Takes back what an interrupted attempt may have sent of rows that have changed since. A sink that is not exactly-once has
//! kept those, and the next snapshot would say nothing of a row that is gone.
//!
//! This runs before the rest of a table is copied, and changes nothing for an operator that has never seen such a row: a whole
//! old row is created and then deleted, and a key alone serves only operators that go by keys.

use millrace_connector_api::TaskLog;

use super::chunks::Chunks;
use super::describing::Describer;
use super::events::Operation;
use super::lsn::Lsn;
use super::offset::Offset;
use super::options::{OnGap, Options};
use super::overlap::Overlap;
use super::pgoutput::{self, Change, Frame, Transaction, Value};
use super::relations::{Relations, RowChange};
use super::source_table::SourceTable;
use super::status::Status;
use crate::client::{Input, Session};
use crate::error::{Error, Result};

pub struct Retracting<'a> {
    pub options: &'a Options,
    pub log: &'a dyn TaskLog,
    pub session: Session,
    pub tables: &'a [SourceTable],
    /// It does not move, so another attempt does all of this again.
    pub offset: &'a Offset,
    pub chunks: &'a mut Chunks,
}

impl Retracting<'_> {
    /// Reads the changes before a place.
    pub async fn run(mut self, mut input: Input, status: &Status, end: Lsn) -> Result<()> {
        // No checkpoint may know how these were stored, so a gap would go unnoticed.
        let unknown =
            self.tables.iter().zip(&self.offset.tables).filter(|(_, it)| !it.is_copied && it.ranges.is_empty());
        for (SourceTable { table, .. }, _) in unknown {
            if self.options.gaps == OnGap::Copy {
                self.chunks.push_marker(self.options, &table.name, Operation::Truncate, end)?;
            } else if self.options.gaps == OnGap::Fail && table.kind == 'p' {
                self.log.warn(&format!(
                    "restarting the snapshot of {}. If a partition was dropped or truncated since the job started, a \
                     sink may still contain its rows; gaps = \"copy\" prevents this (not available in SQL)",
                    table.name
                ));
            }
        }
        let mut relations = Relations::new(self.options, self.tables, Describer::default());
        let mut open = None;
        loop {
            let frame = pgoutput::frame_of(input.next().await?)?;
            match pgoutput::decode(&frame)? {
                Frame::Keepalive(lsn) if lsn >= end && open.is_none() => return Ok(()),
                Frame::Begin(transaction) if transaction.committed_at >= end => return Ok(()),
                Frame::Begin(transaction) => open = Some(transaction),
                Frame::Commit(lsn) => {
                    open = None;
                    status.received(lsn);
                }
                Frame::Relation { oid, identity, columns } => {
                    relations.describe(&mut self.session, oid, identity, &columns).await?;
                }
                Frame::Change(change) => {
                    relations.take_partition(change.table_of_row());
                    let transaction = open.ok_or(Error::Protocol("a change arrived outside a transaction"))?;
                    self.retract(&relations, transaction, change).await?;
                }
                Frame::Keepalive(_) | Frame::Other => {}
            }
            if self.chunks.is_full() {
                self.chunks.send(self.offset, false).await?;
            }
            // Otherwise no status would be sent while there is a backlog.
            tokio::task::consume_budget().await;
        }
    }

    async fn retract(
        &mut self,
        relations: &Relations<'_>,
        transaction: Transaction,
        mut change: Change<'_>,
    ) -> Result<()> {
        // If a part of the table is copied, the stream passes the truncate on later.
        if let Change::Truncate(oids) = &change {
            let is_empty = |at: usize| !self.offset.tables[at].is_copied && self.offset.tables[at].ranges.is_empty();
            for relation in oids.iter().filter_map(|oid| relations.get(*oid)).filter(|it| is_empty(it.at)) {
                self.chunks.push(&relation.events, Operation::Truncate, (None, None), transaction.into())?;
            }
        }

        let Some(row) = relations.decode(&mut change, transaction).filter(|row| !row.is_insert) else { return Ok(()) };
        let relation = row.relation;
        let only_key = |(at, value)| if relation.key.contains(&at) { value } else { Value::NotSent };
        let old: Vec<_> = match row.old {
            Some(old) => old.to_vec(),
            None => row.new.into_iter().flatten().copied().enumerate().map(only_key).collect(),
        };
        let overlap = Overlap::of(self.tables, self.offset, relation.at, transaction);
        if !overlap.is_uncopied(&mut self.session, &relation.names, &old).await? {
            return Ok(());
        }
        if (RowChange { old: Some(&old), ..row }).check_whole(self.options)? {
            self.chunks.push(&relation.events, Operation::Create, (None, Some(&old)), transaction.into())?;
        }
        self.chunks.push(&relation.events, Operation::Delete, (Some(&old), None), transaction.into())
    }
}
