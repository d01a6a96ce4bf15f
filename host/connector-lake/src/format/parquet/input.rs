//! Reads files. A piece owns the row groups that begin in its range.
//!
//! Invariant: memory holds a page and a dictionary of each wanted column and one batch of rows, however large a row
//! group is.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use millrace_connectors::ConnectorError;
use millrace_wire::BatchBuilder;
use parquet::file::metadata::{ParquetMetaData, RowGroupMetaData};

use super::assemble::{check_length, put_fields};
use super::column::Column;
use super::footer::{self, Fault};
use super::page_limits::BATCH_ROWS_MAX;
use super::pages::{Held, Pages, place_of};
use super::plan::Plan;
use crate::format::interface::{InputFormat, Piece, Position, Rows};

/// The size that a batch aims at if rows are long, in bytes.
const BATCH_BYTES: u64 = 4 * 1024 * 1024;

/// How far all columns together read ahead, in bytes.
const AHEAD_BYTES: u64 = 32 * 1024 * 1024;

/// A file up to this size is read with one request, in bytes.
const SMALL_FILE_BYTES: u64 = 1024 * 1024;

pub struct ParquetInput {
    /// All unless set.
    pub columns: Option<Vec<String>>,
}

impl InputFormat for ParquetInput {
    fn open(&self, mut piece: Piece, resumed: Option<Position>) -> Result<Box<dyn Rows>, ConnectorError> {
        if piece.bytes <= SMALL_FILE_BYTES {
            piece.input = Arc::new(piece.input.read_at(0, piece.bytes as usize)?);
        }
        let metadata = guarded(|| footer::read(&piece)).map_err(|fault| piece.unreadable("Parquet", fault))?;
        let schema = metadata.file_metadata().schema_descr();
        let plan = Plan::new(schema, self.columns.as_deref()).map_err(|reason| piece.unreadable("Parquet", reason))?;
        let row_end = piece.row_end(|name| match &self.columns {
            Some(columns) => columns.iter().any(|column| column == name),
            None => schema.root_schema().get_fields().iter().any(|field| field.name() == name),
        });
        let (position, json) = (resumed.unwrap_or_default(), Vec::new());
        Ok(Box::new(ParquetRows { piece, metadata, plan, row_end, position, group: None, json }))
    }
}

/// The library panics on some damaged files.
fn guarded<T>(work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err("it is damaged".into()))
}

struct ParquetRows {
    piece: Piece,
    metadata: ParquetMetaData,
    plan: Plan,
    row_end: Vec<u8>,
    position: Position,
    /// The row group of the position, once it is open.
    group: Option<Group>,
    json: Vec<u8>,
}

struct Group {
    columns: Vec<Column>,
    held: Arc<Held>,
    batch_rows: u64,
    /// Numbers of rows: in the group, and up to the end of the batch.
    rows: u64,
    loaded: u64,
}

impl Group {
    fn open(piece: &Piece, plan: &Plan, metadata: &RowGroupMetaData) -> Result<Self, Fault> {
        let (rows, held) = (u64::try_from(metadata.num_rows())?, Arc::default());
        let (mut columns, mut bytes) = (Vec::new(), 1_u64);
        for (number, meaning) in &plan.columns {
            let column = metadata.columns().get(*number).ok_or("a row group lacks a column")?;
            bytes = bytes.saturating_add(column.uncompressed_size().max(column.num_values()).unsigned_abs());
            let pages = Pages::open(piece, column, rows as usize, AHEAD_BYTES / plan.columns.len() as u64, &held)?;
            columns.push(Column::new(column.column_descr_ptr(), *meaning, pages));
        }
        let batch_rows = (BATCH_BYTES.saturating_mul(rows) / bytes).clamp(1, BATCH_ROWS_MAX);
        Ok(Self { columns, held, batch_rows, rows, loaded: 0 })
    }

    /// Decodes the next batch, which ends at the row `end` at the latest.
    fn load(&mut self, end: u64) -> Result<(), Fault> {
        let wanted = self.batch_rows.min(end - self.loaded);
        self.held.begin_batch();
        for column in &mut self.columns {
            match column.load(wanted as usize) {
                Ok(rows) if rows as u64 == wanted => {}
                Ok(_) => return Err(format!("the column {} lacks rows", column.described.path()).into()),
                Err(error) => return Err(format!("the column {}: {error}", column.described.path()).into()),
            }
        }
        self.loaded += wanted;
        Ok(())
    }
}

impl ParquetRows {
    /// Loads the batch that begins at the position, or at the next row group. Returns false at the end of the piece.
    fn load(&mut self) -> Result<bool, Fault> {
        loop {
            let Some(metadata) = self.metadata.row_groups().get(self.position.block as usize) else { return Ok(false) };
            let (start, _) = place_of(metadata.columns().first().ok_or("a row group has no columns")?)?;
            // Some piece has to own a group, and to report it, even if the footer puts it outside the file.
            let is_own = self.piece.range.contains(&start.min(self.piece.bytes - 1));
            if is_own && self.position.rows < metadata.num_rows().try_into()? {
                let opened = self.group.take().map_or_else(|| Group::open(&self.piece, &self.plan, metadata), Ok)?;
                let group = self.group.insert(opened);
                while group.loaded < self.position.rows {
                    group.load(self.position.rows)?;
                }
                return group.load(group.rows).map(|()| true);
            }
            (self.position, self.group) = (Position { block: self.position.block + 1, rows: 0 }, None);
        }
    }

    fn next_row(&mut self) -> Result<bool, Fault> {
        let is_loaded = self.group.as_ref().is_some_and(|group| self.position.rows < group.loaded);
        if !is_loaded && !guarded(|| self.load())? {
            return Ok(false);
        }
        let Some(group) = &mut self.group else { return Ok(false) };
        self.json.clear();
        put_fields(&self.plan.fields, &mut group.columns, &mut self.json)?;
        self.json.extend_from_slice(&self.row_end);
        check_length(&self.json)?;
        self.position.rows += 1;
        Ok(true)
    }
}

impl Rows for ParquetRows {
    fn next(&mut self, out: &mut BatchBuilder) -> Result<bool, ConnectorError> {
        let has_row = self.next_row().map_err(|fault| {
            let Position { block, rows } = self.position;
            self.piece.unreadable("Parquet", format!("in row group {block}, from row {rows} on: {fault}"))
        })?;
        if has_row {
            out.push(None, None, &self.json);
        }
        Ok(has_row)
    }

    fn position(&self) -> Position {
        self.position
    }
}
