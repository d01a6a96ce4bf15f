//! With `keep-deletes`: emits the deletes that a table's new snapshot would otherwise replace.
//!
//! A compacted topic ignores the truncate before a snapshot, and keeps each key until it gets a delete. So a table that
//! waits for its rows still gets the keys that the stream removes, from `Tracking::deletes_from` on.
//!
//! Invariants:
//! - Such a delete precedes any row that the snapshot has for its key, so it cannot remove a row that was inserted
//!   again. The rows wait until the stream has passed their snapshot, and keys that are already copied are left alone.
//! - All other deletes arrive when the table catches up. If its snapshot is discarded first, `deletes_from` moves back.

use std::collections::BTreeSet;

use super::output::Output;
use crate::client::Session;
use crate::error::{Error, Result};
use crate::source::events::Operation;
use crate::source::offset::Offset;
use crate::source::overlap::Overlap;
use crate::source::phase::{Phase, Position};
use crate::source::relations::RowChange;
use crate::source::source_table::SourceTable;

/// Decides whether a table gets deletes in the round that is being planned.
pub fn plan(index: usize, table: &SourceTable, output: &mut Output<'_>) -> Result<()> {
    let head = output.head();
    let is_wanted = output.reading.options.keep_deletes && output.replaces_rows(&table.table.name);
    let tracking = &mut output.offset.tables[index].tracking;
    if !is_wanted || !tracking.phase.needs_rows() || table.key.is_empty() {
        tracking.deletes_from = None;
        return Ok(());
    }

    if tracking.deletes_from.is_none() {
        tracking.rewind_deletes(head);
    }
    // After a restart, the sink does not know the key yet.
    if matches!(tracking.phase, Phase::Waiting { .. }) {
        output.describe(index, table, &[])?;
    }
    Ok(())
}

/// The tables that get deletes until their rows begin in this round, by their index in the plan.
pub struct Receivers(BTreeSet<usize>);

impl Receivers {
    pub fn new(offset: &Offset) -> Self {
        Self((0..offset.tables.len()).filter(|table| offset.tables[*table].tracking.deletes_from.is_some()).collect())
    }

    pub fn contains(&self, table: usize) -> bool {
        self.0.contains(&table)
    }

    pub fn remove(&mut self, table: usize) {
        self.0.remove(&table);
    }

    /// Moves a table past one of its changes. Returns whether it has yet to get that change's delete.
    pub fn accept(&self, table: usize, change: Position, offset: &mut Offset) -> bool {
        self.contains(table) && offset.tables[table].tracking.advance_deletes(change.successor())
    }

    /// Moves all tables to a place between transactions.
    pub fn pass(&self, position: Position, offset: &mut Offset) {
        for table in &self.0 {
            offset.tables[*table].tracking.advance_deletes(position);
        }
    }
}

/// Emits a delete if a change removes a key that has not been copied yet.
pub async fn emit(
    row: &RowChange<'_>,
    tables: &[SourceTable],
    session: &mut Session,
    output: &mut Output<'_>,
) -> Result<()> {
    let RowChange { relation, transaction, .. } = *row;
    let Some(key) = row.removed_key() else { return Ok(()) };

    let overlap = Overlap::of(tables, &output.offset, relation.at, transaction);
    if !overlap.is_uncopied(session, &relation.names, &key).await? {
        return Ok(());
    }

    match output.chunks.push(&relation.events, Operation::Delete, (Some(&key), None), transaction.into()) {
        // The sink cannot have a key that the source cannot write. Deleting such a row must not pause the table again.
        Err(Error::Unusable { .. }) => Ok(()),
        pushed => pushed,
    }
}
