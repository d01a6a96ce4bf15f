//! Gives rows to the host as chunks of typed columns (`docs/connect/typed-rows.md`).

use millrace::Error;
use millrace::batch::BatchWriter;
use millrace_formats::typed::{self, Cell, Chunk};
use sql_scalar::{Field, Row, Type, Value};

use crate::chunks::{DAYS_MAX, row_type};
use crate::encoder::{PayloadWriter, sink_of};
use crate::payload::{Payload, fields_at};
use crate::table::{ChangelogMode, Encoder, Endpoint, Sink, Table, TableError};
use crate::{maps, times};

/// A chunk is sent when it is this long, and at the end of each call.
const CHUNK_BYTES: usize = 64 * 1024;

pub fn sink(table: &Table, endpoint: Endpoint, payload: Payload) -> Result<Sink, TableError> {
    let Payload { fields, positions, .. } = payload;
    let chunk = Chunk::new(row_type(&fields)?);
    Ok(sink_of(
        endpoint,
        ChunkEncoder { table: table.name.clone(), line: None, takes_deletes: false, fields, positions, chunk },
    ))
}

/// Returns a sink whose rows are a line of text in the field `name`, and then the columns of its partition.
pub fn lines_sink(table: &Table, endpoint: Endpoint, line: &Payload, name: &str) -> Result<Sink, TableError> {
    let fields = fields_at(table, &table.partition_keys);
    let encoder = ChunkEncoder {
        table: table.name.clone(),
        line: Some(PayloadWriter::new(line)),
        takes_deletes: endpoint.mode != ChangelogMode::Append,
        chunk: Chunk::new(row_type(&[&[Field { name: name.to_owned(), ty: Type::STRING }], &fields[..]].concat())?),
        fields,
        positions: table.partition_keys.clone(),
    };
    Ok(sink_of(endpoint, encoder))
}

#[derive(Clone)]
struct ChunkEncoder {
    table: String,
    line: Option<PayloadWriter>,
    takes_deletes: bool,
    /// The fields after the line, and their columns.
    fields: Vec<Field>,
    positions: Vec<usize>,
    chunk: Chunk,
}

impl ChunkEncoder {
    fn push(&mut self, row: Row<'_>, is_delete: bool) -> Result<(), String> {
        if is_delete && !self.takes_deletes {
            return Err("the table takes only inserts".to_owned());
        }
        let mut columns = self.chunk.rows.children.iter_mut();
        if let Some(line) = &mut self.line
            && let Some(column) = columns.next()
        {
            line.write(row, is_delete, &mut column.values)?;
            column.end_row(true);
        }
        for ((column, field), at) in columns.zip(&self.fields).zip(&self.positions) {
            let pushed = match row.cell(*at) {
                sql_scalar::Cell::Text(text) => column.push(Cell::Bytes(text.bytes())),
                _ => push(column, &row.value(*at), &field.ty),
            };
            pushed.map_err(|reason| format!("`{}`: {reason}", field.name))?;
        }
        self.chunk.rows.end_row(true);
        Ok(())
    }
}

impl Encoder for ChunkEncoder {
    fn encode(&mut self, change: [Option<Row<'_>>; 2], out: &mut BatchWriter) -> millrace::Result<()> {
        for (row, is_delete) in change.into_iter().zip([true, false]) {
            if let Some(Err(reason)) = row.map(|row| self.push(row, is_delete)) {
                self.chunk.rows.truncate(self.chunk.rows.len);
                return Err(Error::msg(format!("a row cannot be written to the table `{}`: {reason}", self.table)));
            }
        }
        if self.chunk.rows.byte_len() >= CHUNK_BYTES {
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
