//! Takes rows from the host as chunks of typed columns (`docs/connect/typed-rows.md`).

use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use millrace::Error;
use millrace::batch::Rows;
use millrace_formats::typed::{self, Cell, Chunk, Kind, Layout, RowType};
use sql_scalar::calendar::DAY_SECONDS;
use sql_scalar::{Builder, Change, ChunkBuilder, Field, Span, Tag, Type, Value};

use crate::payload::Payload;
use crate::schema::to_row_type;
use crate::table::{Decoder, Source, Table, TableError};
use crate::{maps, text, times};

/// Stands in if a query needs no column. The host does not look for it.
pub const NO_FIELD: &str = " ";

/// A million years. Functions of time calculate with more than that.
pub const DAYS_MAX: i64 = 365_000_000;

pub fn row_type(fields: &[Field]) -> Result<Arc<RowType>, TableError> {
    let refuse = |reason| TableError::at("connector", format!("the columns cannot be stored: {reason}"));
    to_row_type(fields).map(Arc::new).map_err(refuse)
}

/// Makes a source of typed JSON take chunks too. The host sends JSON if the job skips records that fail.
pub fn source(table: &Table, source: Source, payload: Payload) -> Result<Source, TableError> {
    let (declared, json, table) = (row_type(&payload.fields)?, source.decoder, table.clone());
    let decoder = move |needed: &[bool]| -> Box<dyn Decoder> {
        Box::new(ChunkDecoder {
            table: table.name.clone(),
            json: json(needed),
            payload: payload.clone(),
            declared: declared.clone(),
            chunk: Chunk::new(declared.clone()),
            fields: Vec::new(),
            next: 0,
            width: table.columns.len(),
        })
    };
    Ok(Source { decoder: Rc::new(decoder), ..source })
}

struct ChunkDecoder {
    table: String,
    json: Box<dyn Decoder>,
    payload: Payload,
    declared: Arc<RowType>,
    chunk: Chunk,
    /// The payload's field for each column of the chunk.
    fields: Vec<Option<usize>>,
    next: usize,
    width: usize,
}

impl ChunkDecoder {
    fn open(&mut self, record: &[u8]) -> Result<(), String> {
        let chunk = Chunk::decode(record, &self.chunk.schema)?;
        let place = |(field, column): (&typed::Field, _)| {
            if field.name == NO_FIELD {
                return Ok(None);
            }
            let at = self.declared.position(&field.name).filter(|at| self.declared.fields()[*at].of == field.of);
            let at = at.ok_or_else(|| "the column's type in the input differs from its declared type".to_owned());
            check_times(column, &field.of.kind)
                .and(at)
                .map(Some)
                .map_err(|reason| format!("`{}`: {reason}", field.name))
        };
        self.fields = chunk.schema.fields().iter().zip(&chunk.rows.children).map(place).collect::<Result<_, _>>()?;
        (self.chunk, self.next) = (chunk, 0);
        Ok(())
    }
}

impl Decoder for ChunkDecoder {
    fn fill(&mut self, records: &mut Rows<'_>, chunk: &mut ChunkBuilder) {
        while chunk.room() > 0 {
            if self.next == self.chunk.len() {
                let is_chunk = |record: &[u8]| Chunk::rows_of(record).is_some();
                match records.clone().next() {
                    Some(record) if is_chunk(record.payload) && self.open(record.payload).is_ok() => records.next(),
                    _ => return,
                };
            }
            let rows = self.next..self.chunk.len().min(self.next + chunk.room());
            let first = chunk.rows;
            let columns = chunk.columns(self.width);
            for (column, at) in self.chunk.rows.children.iter().zip(&self.fields) {
                let Some(at) = *at else { continue };
                copy(
                    column,
                    rows.clone(),
                    &self.payload.fields[at].ty,
                    &mut columns[self.payload.positions[at]],
                    first,
                );
            }
            chunk.rows += rows.len();
            self.next = rows.end;
        }
    }

    /// A chunk comes here only if it cannot be opened.
    fn decode(&mut self, timestamp: i64, payload: &[u8]) -> millrace::Result<Change<'_>> {
        if Chunk::rows_of(payload).is_none() {
            return self.json.decode(timestamp, payload);
        }
        let reason = self.open(payload).err().unwrap_or_default();
        Err(Error::msg(format!("a row of the table `{}` cannot be read: {reason}", self.table)))
    }
}

/// Copies rows of the host's column to a builder's, from its row `first` on.
fn copy(column: &typed::Column, rows: Range<usize>, ty: &Type, out: &mut Builder, first: usize) {
    if has_no_nulls(column, &rows) && copy_whole(column, rows.clone(), ty, out, first) {
        return;
    }

    let present = rows.zip(first..).filter(|(row, _)| !column.is_null(*row));
    let word = |row: usize| i64::from_le_bytes(column.fixed(row));
    match (column.layout, ty) {
        (Layout::Int32, _) => {
            present.for_each(|(row, at)| out.set_int(at, i32::from_le_bytes(column.fixed(row)).into()))
        }
        (Layout::Int64 | Layout::Decimal64, _) => present.for_each(|(row, at)| out.set_int(at, word(row))),
        (Layout::Double, _) => present.for_each(|(row, at)| out.set_word(at, Tag::Float, word(row))),
        (Layout::Instant64(3), Type::Timestamp(3) | Type::TimestampLtz(3)) => {
            present.for_each(|(row, at)| out.set_word(at, Tag::Millis, word(row)));
        }
        // The chunk is validated.
        (Layout::Bytes, _) if ty.is_string() => present.for_each(|(row, at)| {
            let Range { start, end } = column.range(row);
            out.set_text(at, Span::of(&column.values).part(start, end));
        }),
        _ => present.for_each(|(row, at)| out.set(at, &value(column.get(row), ty))),
    }
}

/// May also return `false` for a null that is close to the rows.
fn has_no_nulls(column: &typed::Column, rows: &Range<usize>) -> bool {
    let bytes = rows.start / 8..rows.end.div_ceil(8);
    column.validity.is_empty() || column.validity[bytes].iter().all(|bits| *bits == u8::MAX)
}

/// Like [`copy`] for rows without nulls, all at once. Returns `false` for a type that needs a conversion.
fn copy_whole(column: &typed::Column, rows: Range<usize>, ty: &Type, out: &mut Builder, first: usize) -> bool {
    let places = first..first + rows.len();
    let tag = match (column.layout, ty) {
        (Layout::Int64 | Layout::Decimal64, _) => Tag::Int,
        (Layout::Double, _) => Tag::Float,
        (Layout::Instant64(3), Type::Timestamp(3) | Type::TimestampLtz(3)) => Tag::Millis,
        (Layout::Int32, _) => {
            for (word, bytes) in out.ints_mut(places).iter_mut().zip(&column.values.as_chunks().0[rows]) {
                *word = i32::from_le_bytes(*bytes).into();
            }
            return true;
        }
        (Layout::Bytes, _) if ty.is_string() => {
            out.set_texts(first, &column.offsets[rows.start..=rows.end], &column.values);
            return true;
        }
        _ => return false,
    };

    for (word, bytes) in out.words_mut(places, tag).iter_mut().zip(&column.values.as_chunks().0[rows]) {
        *word = i64::from_le_bytes(*bytes);
    }
    true
}

/// Returns whether a look at all values at once shows that no instant is too far from now.
fn are_clearly_near(column: &typed::Column) -> bool {
    // This many milliseconds, or smaller units, are less than 300,000 years.
    const BITS: u32 = 53;

    let shifted = |bytes: &[u8; 8]| i64::from_le_bytes(*bytes).wrapping_add(1 << BITS);
    matches!(column.layout, Layout::Instant64(3..))
        && column.values.as_chunks().0.iter().fold(0, |all, bytes| all | shifted(bytes)) >> (BITS + 1) == 0
}

fn check_times(column: &typed::Column, kind: &Kind) -> Result<(), String> {
    let is_far = |row: &usize| match column.get(*row) {
        Cell::Integer(days) => days.abs() > DAYS_MAX,
        Cell::Instant(seconds, _) => seconds.unsigned_abs() > (DAYS_MAX * DAY_SECONDS) as u64,
        _ => false,
    };
    if kind.is_temporal() && !are_clearly_near(column) && (0..column.len).any(|row| is_far(&row)) {
        return Err("it is more than a million years from now; declare it as a STRING".to_owned());
    }
    column.children.iter().zip(kind.parts()).try_for_each(|(child, of)| check_times(child, &of.kind))
}

#[inline(always)]
fn value(cell: Cell<'_>, ty: &Type) -> Value {
    match cell {
        Cell::Null => Value::Null,
        Cell::Boolean(truth) => Value::Bool(truth),
        Cell::Integer(number) => Value::Int(number),
        Cell::Float(number) => Value::Float(number.into()),
        Cell::Double(number) => Value::Float(number),
        Cell::Decimal(unscaled) => Value::decimal(unscaled),
        Cell::Instant(seconds, nanos) => times::from_seconds((seconds, nanos), ty),
        // The chunk is validated.
        Cell::Bytes(bytes) if ty.is_string() => Value::Str(text::utf8(bytes).unwrap_or_default().into()),
        Cell::Bytes(bytes) => Value::Bytes(bytes.into()),
        Cell::Nested(column, row) => nested(column, row, ty),
    }
}

fn nested(column: &typed::Column, row: usize, ty: &Type) -> Value {
    let part = |child: usize, row, ty| value(column.children[child].get(row), ty);
    match (ty, maps::entry_types(ty)) {
        (Type::Row(fields), _) => {
            Value::List((0..).zip(&**fields).map(|(at, field)| part(at, row, &field.ty)).collect())
        }
        (Type::Array(element), _) => Value::List(column.range(row).map(|at| part(0, at, element)).collect()),
        (_, Some((key, value))) => {
            maps::from_entries(column.range(row).map(|at| (part(0, at, key), part(1, at, value))).collect())
        }
        _ => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROWS: usize = 40;

    #[test]
    fn every_range_of_a_column_is_copied_with_its_values_and_nulls() {
        let cell = |kind: &Kind, row: usize| match kind {
            _ if row == 19 => Cell::Null,
            Kind::Double => Cell::Double(row as f64 - 2.5),
            Kind::Timestamp(_) => Cell::Instant(row as i64 - 5, 7_000_000),
            Kind::String => Cell::Bytes(&b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMN"[row / 2..row]),
            _ => Cell::Integer(row as i64 - 5),
        };
        let types = [
            (Kind::Int, Type::Int),
            (Kind::BigInt, Type::BigInt),
            (Kind::Double, Type::Double),
            (Kind::Timestamp(3), Type::Timestamp(3)),
            (Kind::Timestamp(6), Type::Timestamp(6)),
            (Kind::String, Type::STRING),
        ];
        for (kind, ty) in types {
            let mut column = typed::Column::new(&kind);
            (0..ROWS).for_each(|row| column.push(cell(&kind, row)).unwrap());
            let expected: Vec<_> = (0..ROWS).map(|row| value(column.get(row), &ty)).collect();

            for split in 0..=ROWS {
                let mut builder = Builder::new(ROWS);
                copy(&column, 0..split, &ty, &mut builder, 0);
                copy(&column, split..ROWS, &ty, &mut builder, split);
                let copied = builder.finish(ROWS).unwrap();
                assert_eq!(Vec::from_iter((0..ROWS).map(|row| copied.value(row))), expected, "{ty} at {split}");
            }
        }
    }

    #[test]
    fn only_an_instant_beyond_a_million_years_is_refused() {
        let kind = Kind::Timestamp(3);
        let last = DAYS_MAX * DAY_SECONDS;
        for (seconds, is_near) in [(-1, true), (last, true), (-last, true), (last + 1, false), (-last - 1, false)] {
            let mut column = typed::Column::new(&kind);
            column.push(Cell::Instant(0, 0)).unwrap();
            column.push(Cell::Instant(seconds, 0)).unwrap();
            assert_eq!(check_times(&column, &kind).is_ok(), is_near, "{seconds}");
        }
    }
}
