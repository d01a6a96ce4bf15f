//! Reads files. A piece owns the row groups that begin in its range.
//!
//! Invariant: memory holds a page and a dictionary of each wanted column and one batch of rows, however large a row
//! group is.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use millrace_connector_api::ConnectorError;
use millrace_formats::json::within;
use millrace_formats::typed::{Chunk, Field, RowType, check_name, check_pair};
use millrace_types::RECORD_BYTES_MAX;
use millrace_wire::BatchBuilder;
use parquet::file::metadata::{ParquetMetaData, RowGroupMetaData};

use super::bounds::bounds;
use super::field_ids::{MappedField, StoredNames};
use super::footer::{self, Fault};
use super::group::Group;
use super::pages::place_of;
use super::plan::{Plan, declarable};
use crate::format::emitter::{Emitter, Wanted};
use crate::format::interface::{Piece, Position, Rows};

/// The library panics on some damaged files.
fn guarded<T>(work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err("it is damaged".into()))
}

pub struct ParquetRows {
    piece: Piece,
    metadata: ParquetMetaData,
    plan: Plan,
    declared: Option<Arc<RowType>>,
    emitter: Emitter,
    position: Position,
    /// The row group of the position, once it is open.
    group: Option<Group>,
    /// Lowered when a batch of the group has turned out too large.
    batch_rows_max: u64,
}

impl ParquetRows {
    pub fn open(piece: Piece, wanted: Wanted, resumed: Option<Position>) -> Result<Self, ConnectorError> {
        let metadata = guarded(|| footer::read(&piece)).map_err(|fault| piece.unreadable("Parquet", fault))?;
        Self::with_metadata(piece, metadata, wanted, resumed)
    }

    /// Opens a file of a table, to read the columns that have the ids of these fields. Also returns the ids that the file
    /// has. The other fields are null.
    pub fn by_ids(piece: Piece, fields: &[Field], mapping: &[MappedField]) -> Result<(Self, Vec<i32>), ConnectorError> {
        let metadata = guarded(|| footer::read(&piece)).map_err(|fault| piece.unreadable("Parquet", fault))?;
        let names =
            StoredNames::new(metadata.file_metadata().schema(), mapping).map_err(|reason| piece.misfit(reason))?;
        let ids = names.ids();
        let schema = names.rename(fields).map_err(|reason| piece.misfit(reason))?;
        let wanted = Wanted { schema: Some(Arc::new(schema)), ..Wanted::default() };
        Ok((Self::with_metadata(piece, metadata, wanted, None)?, ids))
    }

    /// Returns the next rows, with the wanted types.
    pub fn next_chunk(&mut self) -> Result<Option<Chunk>, ConnectorError> {
        while guarded(|| self.load()).map_err(|fault| self.piece.unreadable("Parquet", fault))? {
            if let Some(chunk) = self.emitter.take().map_err(|reason| self.piece.misfit(reason))? {
                self.position.rows += chunk.len() as u64;
                return Ok(Some(chunk));
            }
        }
        Ok(None)
    }

    fn with_metadata(
        piece: Piece,
        metadata: ParquetMetaData,
        wanted: Wanted,
        resumed: Option<Position>,
    ) -> Result<Self, ConnectorError> {
        let plan = Plan::new(metadata.file_metadata().schema_descr(), &wanted)
            .map_err(|reason| piece.unreadable("Parquet", reason))?;
        let declared = wanted.in_file();
        for field in declared.iter().flat_map(|declared| declared.fields()) {
            let Some(at) = plan.schema.find(&field.name).filter(|at| *at < plan.fields.len()) else { continue };
            check_name(&plan.schema, &field.name).map_err(|reason| piece.misfit(reason))?;
            // Writers make up a type for a column that has only nulls.
            let has_values = |group: &RowGroupMetaData| {
                let first = group.columns().get(plan.columns[plan.fields[at].columns.start].0);
                first.is_none_or(|it| {
                    it.statistics().and_then(|it| it.null_count_opt()) != Some(it.num_values().unsigned_abs())
                }) && first.is_none_or(|it| {
                    it.column_descr().logical_type_ref() != Some(&parquet::basic::LogicalType::Unknown)
                })
            };
            if metadata.row_groups().iter().any(has_values) {
                check_pair(&plan.fields[at].kind, &field.of.kind)
                    .map_err(|reason| piece.misfit(within(&field.name, &reason)))?;
            }
        }
        let (position, emitter) = (resumed.unwrap_or_default(), Emitter::new(wanted));
        Ok(Self { piece, metadata, plan, declared, emitter, position, group: None, batch_rows_max: u64::MAX })
    }

    fn may_match(&self, group: &RowGroupMetaData) -> bool {
        let Wanted { filter: Some(filter), partition, .. } = &self.emitter.wanted else { return true };
        filter.may_match(&|name| {
            partition.bounds(name).or_else(|| bounds(&self.plan, group, self.declared.as_ref()?, name))
        })
    }

    /// Loads the batch that begins at the position, or at the next row group. Returns false at the end of the piece.
    fn load(&mut self) -> Result<bool, Fault> {
        loop {
            let Some(metadata) = self.metadata.row_groups().get(self.position.block as usize) else { return Ok(false) };
            let (start, _) = place_of(metadata.columns().first().ok_or("a row group has no columns")?)?;
            // Some piece has to own a group, and to report it, even if the footer puts it outside the file.
            let is_own = self.piece.range.contains(&start.min(self.piece.bytes - 1));
            if !is_own
                || self.position.rows >= metadata.num_rows().try_into()?
                || self.group.is_none() && !self.may_match(metadata)
            {
                (self.position, self.group) = (Position { block: self.position.block + 1, rows: 0 }, None);
                self.batch_rows_max = u64::MAX;
                continue;
            }
            let mut group = self
                .group
                .take()
                .map_or_else(|| Group::open(&self.piece, &self.plan, metadata, self.batch_rows_max), Ok)?;
            while group.loaded < self.position.rows {
                group.load(self.position.rows)?;
            }
            group.load(group.rows)?;
            match group.chunk(&self.plan)? {
                Some(chunk) => {
                    self.emitter.load(chunk);
                    self.group = Some(group);
                    return Ok(true);
                }
                None if group.batch == 1 => return Err(format!("it has more than {RECORD_BYTES_MAX} bytes").into()),
                // Columns cannot go back, so the next call opens the group again.
                None => {
                    self.batch_rows_max = group.batch.div_ceil(8) as u64;
                    return Ok(true);
                }
            }
        }
    }
}

impl Rows for ParquetRows {
    fn next(&mut self, out: &mut BatchBuilder) -> Result<bool, ConnectorError> {
        let has_rows = if self.emitter.is_ready() { Ok(true) } else { guarded(|| self.load()) };
        let (Position { block, rows }, piece) = (self.position, &self.piece);
        if !has_rows.map_err(|fault| {
            piece.unreadable("Parquet", format!("in row group {block}, from row {rows} on: {fault}"))
        })? {
            return Ok(false);
        }
        if !self.emitter.is_ready() {
            self.emitter.has_skipped = false;
            return Ok(true);
        }
        self.position.rows +=
            self.emitter.next(out, || format!("row {rows} of row group {block} of \"{}\"", piece.path))? as u64;
        Ok(true)
    }

    fn is_ready(&self) -> bool {
        self.emitter.is_ready() || self.group.as_ref().is_some_and(Group::is_ready)
    }

    fn has_skipped(&self) -> bool {
        self.emitter.has_skipped
    }

    fn lacking(&self) -> Vec<String> {
        self.emitter.wanted.lacking(|name| self.plan.schema.find(name).is_some(), Some(&*self.plan.schema))
    }

    fn stored_type(&self) -> Result<RowType, String> {
        declarable(&self.plan.schema)
    }

    fn position(&self) -> Position {
        self.position
    }
}
