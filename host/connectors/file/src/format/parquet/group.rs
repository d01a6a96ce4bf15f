//! The wanted columns of one row group, which are decoded a batch of rows at a time.

use std::sync::Arc;

use parquet::errors::Result as ParquetResult;
use parquet::file::metadata::RowGroupMetaData;

use super::assemble::put_field;
use super::column::Column;
use super::dictionary::{Dictionary, Entries, no_pages};
use super::footer::Fault;
use super::page_limits::BATCH_ROWS_MAX;
use super::pages::{Held, Pages};
use super::plan::{Plan, Shape};
use super::rendered::Rendered;
use crate::format::interface::Piece;

/// The size that a batch aims at if rows are long, in bytes.
const BATCH_BYTES: u64 = 4 * 1024 * 1024;

/// How far all columns together read ahead, in bytes.
const AHEAD_BYTES: u64 = 32 * 1024 * 1024;

/// Maximum length of the rendered dictionaries of all columns, in bytes.
const RENDERED_BYTES_MAX: usize = 32 * 1024 * 1024;

pub struct Group {
    columns: Vec<Column>,
    /// For each column: its field and its dictionary, which has the column's pages as long as they refer to it.
    dictionaries: Vec<Option<(usize, Dictionary)>>,
    rendered: Rendered,
    held: Arc<Held>,
    batch_rows: u64,
    /// Numbers of rows: in the group, before the batch, and up to its end.
    pub rows: u64,
    passed: u64,
    pub loaded: u64,
}

impl Group {
    pub fn open(piece: &Piece, plan: &Plan, metadata: &RowGroupMetaData) -> Result<Self, Fault> {
        let (rows, held, count) = (u64::try_from(metadata.num_rows())?, Arc::default(), plan.columns.len());
        let (mut columns, mut dictionaries, mut bytes) = (Vec::new(), Vec::new(), 1_u64);
        let mut rendered = Rendered::new(plan.fields.len());
        for (field, (label, node)) in plan.fields.iter().enumerate() {
            for (number, meaning) in &plan.columns[node.columns.clone()] {
                let column = metadata.columns().get(*number).ok_or("a row group lacks a column")?;
                bytes = bytes.saturating_add(column.uncompressed_size().max(column.num_values()).unsigned_abs());
                let mut pages = Pages::open(piece, column, rows as usize, AHEAD_BYTES / count as u64, &held)?;
                let entries = matches!(node.shape, Shape::Scalar).then(|| {
                    Entries::render(&mut pages, *meaning, &label.text, RENDERED_BYTES_MAX / count, &mut rendered)
                });
                let entries =
                    entries.transpose().map_err(|error| format!("the column {}: {error}", column.column_path()))?;
                let (pages, dictionary) = match entries.flatten() {
                    Some(entries) => (no_pages(), Some((field, Dictionary::new(pages, entries)?))),
                    None => (Box::new(pages) as _, None),
                };
                columns.push(Column::new(column.column_descr_ptr(), *meaning, pages));
                dictionaries.push(dictionary);
            }
        }
        let batch_rows = (BATCH_BYTES.saturating_mul(rows) / bytes).clamp(1, BATCH_ROWS_MAX);
        Ok(Self { columns, dictionaries, rendered, held, batch_rows, rows, passed: 0, loaded: 0 })
    }

    /// Decodes the next batch, which ends at the row `end` at the latest.
    pub fn load(&mut self, end: u64) -> Result<(), Fault> {
        let wanted = self.batch_rows.min(end - self.loaded) as usize;
        self.held.begin_batch();
        self.rendered.begin_batch(wanted);
        for at in 0..self.columns.len() {
            let (loaded, path) = (self.load_column(at, wanted), self.columns[at].described.path());
            if loaded.map_err(|error| format!("the column {path}: {error}"))? < wanted {
                return Err(format!("the column {path} lacks rows").into());
            }
        }
        (self.passed, self.loaded) = (self.loaded, self.loaded + wanted as u64);
        Ok(())
    }

    fn load_column(&mut self, at: usize, rows: usize) -> ParquetResult<usize> {
        let column = &mut self.columns[at];
        let Some((field, dictionary)) = &mut self.dictionaries[at] else { return column.load(rows) };
        let spans = dictionary.load(rows)?;
        self.rendered.set(*field, spans);
        let rendered = spans.len();
        if let Some((_, dictionary)) = self.dictionaries[at].take_if(|_| rendered < rows) {
            *column = Column::new(column.described.clone(), column.meaning, Box::new(dictionary.into_pages()));
        }
        Ok(rendered + column.load(rows - rendered)?)
    }

    /// Appends a row of the batch, without its closing brace. Rows must be taken in their order.
    pub fn put_row(&mut self, plan: &Plan, row: u64, out: &mut Vec<u8>) -> Result<(), String> {
        let row = (row - self.passed) as usize;
        let mut next = self.rendered.put(row, 0, out);
        while let Some((label, node)) = plan.fields.get(next) {
            put_field(label, node, &mut self.columns, out)?;
            next = self.rendered.put(row, next + 1, out);
        }
        Ok(())
    }
}
