//! Exchanges rows with the host as chunks of typed columns (`docs/connect/typed-rows.md`).

use std::rc::Rc;
use std::sync::Arc;

use millrace::Error;
use millrace::batch::BatchWriter;
use millrace_formats::typed::{self, Cell, Chunk, Kind, RowType};
use sql_scalar::calendar::DAY_SECONDS;
use sql_scalar::{Change, Field, Type, Value};

use crate::encoder::sink_of;
use crate::payload::Payload;
use crate::schema::schema;
use crate::table::{Decoder, Encoder, Endpoint, Sink, Source, Table, TableError};
use crate::{maps, text, times};

/// A chunk is sent when it is this long, and at the end of each call.
const CHUNK_BYTES: usize = 64 * 1024;

/// Stands in if a query needs no column. The host does not look for it.
pub const NO_FIELD: &str = " ";

/// A million years. Functions of time calculate with more than that.
const DAYS_MAX: i64 = 365_000_000;

fn row_type(payload: &Payload) -> Result<Arc<RowType>, TableError> {
    let refuse = |reason| TableError::at("connector", format!("the columns cannot be stored: {reason}"));
    schema(&payload.fields).parse().map(Arc::new).map_err(refuse)
}

/// Makes a source of typed JSON take chunks too. The host sends JSON if the job skips records that fail.
pub fn source(table: &Table, source: Source, payload: Payload) -> Result<Source, TableError> {
    let (declared, json, table) = (row_type(&payload)?, source.decoder, table.clone());
    let decoder = move |needed: &[bool]| -> Box<dyn Decoder> {
        Box::new(ChunkDecoder {
            table: table.name.clone(),
            json: json(needed),
            payload: payload.clone(),
            declared: declared.clone(),
            chunk: Chunk::new(declared.clone()),
            fields: Vec::new(),
            next: 0,
            row: vec![Value::Null; table.columns.len()],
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
    row: Vec<Value>,
}

impl ChunkDecoder {
    fn open(&mut self, record: &[u8]) -> Result<(), String> {
        let chunk = Chunk::decode(record, &self.chunk.schema)?;
        let place = |(field, column): (&typed::Field, _)| {
            if field.name == NO_FIELD {
                return Ok(None);
            }
            let at = self.declared.position(&field.name).filter(|at| self.declared.fields()[*at].of == field.of);
            let at = at.ok_or_else(|| "it is not declared with this type".to_owned());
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
    fn decode(&mut self, timestamp: i64, payload: &[u8]) -> millrace::Result<Change<'_>> {
        if Chunk::rows_of(payload).is_none() {
            return self.json.decode(timestamp, payload);
        }
        match self.open(payload) {
            Ok(()) => Ok(self.more().unwrap_or(Change { before: None, after: None })),
            Err(reason) => Err(Error::msg(format!("a row of the table `{}` cannot be read: {reason}", self.table))),
        }
    }

    fn more(&mut self) -> Option<Change<'_>> {
        if self.next == self.chunk.len() {
            return None;
        }
        for (column, at) in self.chunk.rows.children.iter().zip(&self.fields) {
            let Some(at) = *at else { continue };
            self.row[self.payload.positions[at]].set(value(column.get(self.next), &self.payload.fields[at].ty));
        }
        self.next += 1;
        Some(Change::insert(&self.row))
    }
}

fn check_times(column: &typed::Column, kind: &Kind) -> Result<(), String> {
    let is_far = |row: &usize| match column.get(*row) {
        Cell::Integer(days) => days.abs() > DAYS_MAX,
        Cell::Instant(seconds, _) => seconds.unsigned_abs() > (DAYS_MAX * DAY_SECONDS) as u64,
        _ => false,
    };
    if kind.is_temporal() && (0..column.len).any(|row| is_far(&row)) {
        return Err("it is more than a million years from now; declare it as a STRING".to_owned());
    }
    let is_fine = |row| matches!(column.get(row), Cell::Instant(_, nanos) if nanos % times::MILLISECOND_NS != 0);
    if matches!(kind, Kind::Time(4..)) && (0..column.len).any(is_fine) {
        return Err(format!("it has microseconds{}", times::TOO_FINE));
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

pub fn sink(table: &Table, endpoint: Endpoint, payload: Payload) -> Result<Sink, TableError> {
    Ok(sink_of(endpoint, ChunkEncoder { table: table.name.clone(), chunk: Chunk::new(row_type(&payload)?), payload }))
}

#[derive(Clone)]
struct ChunkEncoder {
    table: String,
    payload: Payload,
    chunk: Chunk,
}

impl Encoder for ChunkEncoder {
    fn encode(&mut self, change: Change<'_>, out: &mut BatchWriter) -> millrace::Result<()> {
        let rows = &mut self.chunk.rows;
        let pushed = match (change.before, change.after) {
            (Some(_), _) => Err("it takes only inserts".to_owned()),
            (None, Some(row)) => {
                push_row(rows, &self.payload.fields, self.payload.positions.iter().map(|at| &row[*at]))
            }
            (None, None) => Ok(()),
        };
        if let Err(reason) = pushed {
            rows.truncate(rows.len);
            return Err(Error::msg(format!("a row cannot be written to the table `{}`: {reason}", self.table)));
        }
        if rows.byte_len() >= CHUNK_BYTES {
            self.flush(out);
        }
        Ok(())
    }

    fn flush(&mut self, out: &mut BatchWriter) {
        if !self.chunk.is_empty() {
            out.begin_row(0);
            self.chunk.encode(out.payload());
            out.end_row();
            self.chunk.rows.truncate(0);
        }
    }
}

fn push_row<'a>(
    rows: &mut typed::Column,
    fields: &[Field],
    values: impl Iterator<Item = &'a Value>,
) -> Result<(), String> {
    for ((column, field), value) in rows.children.iter_mut().zip(fields).zip(values) {
        push(column, value, &field.ty).map_err(|reason| format!("`{}`: {reason}", field.name))?;
    }
    rows.end_row(true);
    Ok(())
}

fn push(column: &mut typed::Column, value: &Value, ty: &Type) -> Result<(), String> {
    column.push(match (value, ty) {
        (Value::Null, _) => Cell::Null,
        (Value::Bool(truth), _) => Cell::Boolean(*truth),
        (Value::Float(number), Type::Float) => Cell::Float(*number as f32),
        (Value::Float(number), _) => Cell::Double(*number),
        (Value::Str(text), _) => Cell::Bytes(text.as_bytes()),
        (Value::Bytes(bytes), _) => Cell::Bytes(bytes),
        (Value::Wide(_), _) | (_, Type::Decimal(..)) => Cell::Decimal(value.unscaled().unwrap_or(0)),
        (Value::Timestamp(..), _) | (_, Type::Time(_)) => {
            let (seconds, nanos) = times::to_seconds(value, ty);
            Cell::Instant(seconds, nanos)
        }
        (Value::Int(days), Type::Date) if days.abs() > DAYS_MAX => return Err("it is not a valid date".to_owned()),
        (Value::Int(number), _) => Cell::Integer(*number),
        (Value::List(values), Type::Row(fields)) => return push_row(column, fields, values.iter()),
        (Value::List(values), _) => {
            let types = match ty {
                Type::Array(element) => [&**element; 2],
                _ => maps::entry_types(ty).ok_or("it is not a map")?.into(),
            };
            let parts = column.children.len();
            if parts == 2 && values.iter().step_by(2).any(Value::is_null) {
                return Err("a map's key cannot be null".to_owned());
            }
            (0..)
                .zip(&**values)
                .try_for_each(|(at, value)| push(&mut column.children[at % parts], value, types[at % 2]))?;
            column.end_row(true);
            return Ok(());
        }
    })
}
