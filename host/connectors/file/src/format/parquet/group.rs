//! The wanted columns of one row group, which are decoded a batch of rows at a time.

use std::sync::Arc;

use millrace_formats::json::within;
use millrace_formats::typed::{Chunk, Column, Kind, Layout};
use millrace_types::RECORD_BYTES_MAX;
use parquet::file::metadata::RowGroupMetaData;

use super::assemble::assemble;
use super::column::Leaf;
use super::footer::Fault;
use super::page_limits::BATCH_ROWS_MAX;
use super::pages::{Held, Pages};
use super::plan::Plan;
use crate::format::interface::Piece;

/// The size that a batch aims at, in bytes. It should stay in the processor's cache, and the allocator maps larger blocks
/// anew each time.
const BATCH_BYTES: u64 = 240 * 1024;

/// How far all columns together read ahead, in bytes.
const AHEAD_BYTES: u64 = 32 * 1024 * 1024;

pub struct Group {
    leaves: Vec<Leaf>,
    held: Arc<Held>,
    batch_rows: u64,
    /// Numbers of rows: in the group, in the batch, and up to its end.
    pub rows: u64,
    pub batch: usize,
    pub loaded: u64,
}

impl Group {
    pub fn open(piece: &Piece, plan: &Plan, metadata: &RowGroupMetaData, batch_rows_max: u64) -> Result<Self, Fault> {
        let (rows, held, count) = (u64::try_from(metadata.num_rows())?, Arc::default(), plan.columns.len() as u64);
        let (mut leaves, mut bytes) = (Vec::new(), 1_u64);
        for (number, stored) in &plan.columns {
            let column = metadata.columns().get(*number).ok_or("a row group lacks a column")?;
            let slots = column.num_values().saturating_mul(8);
            bytes = bytes.saturating_add(column.uncompressed_size().max(slots).unsigned_abs());
            let pages = Pages::open(piece, column, rows as usize, AHEAD_BYTES / count, &held)?;
            leaves.push(
                Leaf::open(stored.clone(), pages)
                    .map_err(|error| format!("the column {}: {error}", column.column_path()))?,
            );
        }
        let batch_rows = (BATCH_BYTES.saturating_mul(rows) / bytes).clamp(1, BATCH_ROWS_MAX.min(batch_rows_max));
        Ok(Self { leaves, held, batch_rows, rows, batch: 0, loaded: 0 })
    }

    /// Returns whether there is a further batch that needs nothing from the store.
    pub fn is_ready(&self) -> bool {
        self.loaded < self.rows && self.held.has_read_all()
    }

    /// Decodes the next batch, which ends at the row `end` at the latest.
    pub fn load(&mut self, end: u64) -> Result<(), Fault> {
        self.batch = self.batch_rows.min(end - self.loaded) as usize;
        self.held.begin_batch();
        for leaf in &mut self.leaves {
            let (loaded, path) = (leaf.load(self.batch), leaf.described.path());
            if loaded.map_err(|error| format!("the column {path}: {error}"))? < self.batch {
                return Err(format!("the column {path} has fewer rows than its row group").into());
            }
        }
        self.loaded += self.batch as u64;
        Ok(())
    }

    /// Returns the batch as columns, unless it is too large for a record.
    pub fn chunk(&self, plan: &Plan) -> Result<Option<Chunk>, Fault> {
        let bytes: usize = self.leaves.iter().map(|leaf| leaf.byte_len() + leaf.levels).sum();
        if bytes > RECORD_BYTES_MAX as usize / if self.batch > 1 { 2 } else { 1 } {
            return Ok(None);
        }
        let mut columns = Vec::new();
        for (node, field) in plan.fields.iter().zip(plan.schema.fields()) {
            let column = assemble(node, &self.leaves, (0, 0)).map_err(|reason| within(&field.name, &reason))?;
            if column.len != self.batch {
                return Err(within(&field.name, "its row count differs from that of the other columns").into());
            }
            columns.push(column);
        }
        columns.extend(plan.fields.is_empty().then(|| Column::nulls(&Kind::Boolean, self.batch)));
        let rows = Column { len: self.batch, ..Column::with_children(Layout::Struct, columns) };
        Ok(Some(Chunk { schema: Arc::clone(&plan.schema), rows }))
    }
}
