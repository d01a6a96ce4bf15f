//! Reads files. A piece owns the row groups that begin in its range.
//!
//! Invariant: memory holds a page and a dictionary of each wanted column and one batch of rows, however large a row
//! group is.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_wire::BatchBuilder;
use parquet::file::metadata::ParquetMetaData;

use super::assemble::check_length;
use super::footer::{self, Fault};
use super::group::Group;
use super::pages::place_of;
use super::plan::Plan;
use crate::format::interface::{InputFormat, Piece, Position, Rows};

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
        if !self.is_ready() && !guarded(|| self.load())? {
            return Ok(false);
        }
        let Some(group) = &mut self.group else { return Ok(false) };
        self.json.clear();
        group.put_row(&self.plan, self.position.rows, &mut self.json)?;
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

    fn is_ready(&self) -> bool {
        self.group.as_ref().is_some_and(|group| self.position.rows < group.loaded)
    }

    fn position(&self) -> Position {
        self.position
    }
}
