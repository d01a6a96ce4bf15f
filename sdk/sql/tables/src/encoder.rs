//! Encodes changes as a connector's records.

use std::rc::Rc;

use millrace::Error;
use millrace::batch::BatchWriter;
use millrace_formats::numbers;
use sql_scalar::{Change, Value};

use crate::json::{self, Dialect};
use crate::kafka_record::{FIRST_PARTS, write_headers};
use crate::layout::{Envelope, Layout};
use crate::metadata::{Metadata, Origin};
use crate::payload::{Codec, Payload};
use crate::table::{ChangelogMode, Encoder, Endpoint, Sink, Table};
use crate::{fields, text};

pub fn sink(table: &Table, endpoint: Endpoint, layout: Layout) -> Sink {
    let encoder = RecordEncoder { table: table.name.clone(), mode: endpoint.mode, layout, line: Vec::new() };
    sink_of(endpoint, encoder)
}

pub fn sink_of(endpoint: Endpoint, encoder: impl Encoder + Clone + 'static) -> Sink {
    Sink { endpoint, encoder: Some(Rc::new(move || Box::new(encoder.clone()))), warning: None }
}

/// Appends a record, or nothing if `write` fails.
pub fn record(
    table: &str,
    out: &mut BatchWriter,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), String>,
) -> millrace::Result<()> {
    let start = out.begin_row(0);
    if let Err(reason) = write(out.payload()) {
        out.payload().truncate(start);
        return Err(Error::msg(format!("a row cannot be written to the table `{table}`: {reason}")));
    }
    out.end_row();
    Ok(())
}

#[derive(Clone)]
struct RecordEncoder {
    table: String,
    mode: ChangelogMode,
    layout: Layout,
    line: Vec<u8>,
}

impl Encoder for RecordEncoder {
    fn encode(&mut self, change: Change<'_>, out: &mut BatchWriter) -> millrace::Result<()> {
        let deleted = change.before.filter(|_| self.mode != ChangelogMode::Upsert || change.after.is_none());
        for (row, is_delete) in [(deleted, true), (change.after, false)] {
            let Some(row) = row else { continue };
            record(&self.table, out, |out| match &self.layout.envelope {
                _ if is_delete && self.mode == ChangelogMode::Append => Err("it takes only inserts".to_owned()),
                Envelope::None => write_payload(&self.layout.payload, row, is_delete, out),
                Envelope::Json(name) => {
                    self.line.clear();
                    write_payload(&self.layout.payload, row, is_delete, &mut self.line)?;
                    write_envelope(name, text::utf8(&self.line)?, &self.layout.metadata, row, out)
                }
                Envelope::Kafka { key, .. } => write_kafka(&self.layout, key.as_ref(), row, is_delete, out),
            })?;
        }
        Ok(())
    }
}

pub fn write_payload(payload: &Payload, row: &[Value], is_delete: bool, out: &mut Vec<u8>) -> Result<(), String> {
    let values = &mut payload.positions.iter().map(|at| &row[*at]);
    match &payload.codec {
        Codec::Json(dialect) => json::write_object(&payload.fields, values, *dialect, out)?,
        Codec::Csv(csv) | Codec::Fields(csv) => csv.write(&payload.fields, values, out)?,
        Codec::Raw(raw) => raw.write(&row[payload.positions[0]], &payload.fields[0].ty, out),
        Codec::Debezium(debezium) => {
            out.extend_from_slice(if is_delete { br#"{"before":"# } else { br#"{"before":null,"after":"# });
            json::write_object(&payload.fields, values, debezium.dialect, out)?;
            out.extend_from_slice(if is_delete { br#","after":null,"op":"d"}"# } else { br#","op":"c"}"# });
        }
    }
    Ok(())
}

fn write_envelope(
    name: &str,
    line: &str,
    metadata: &[Metadata],
    row: &[Value],
    out: &mut Vec<u8>,
) -> Result<(), String> {
    out.push(b'{');
    json::write_string(name, out);
    out.push(b':');
    json::write_string(line, out);
    for column in metadata {
        if let Origin::Envelope(name) = &column.origin {
            out.push(b',');
            json::write_string(name, out);
            out.push(b':');
            json::write(&column.convert(row[column.position].clone())?, &column.ty, Dialect::TYPED, out)?;
        }
    }
    out.push(b'}');
    Ok(())
}

fn write_kafka(
    layout: &Layout,
    key: Option<&Payload>,
    row: &[Value],
    is_delete: bool,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let is_present = |part: &&Payload| !(matches!(part.codec, Codec::Raw(_)) && row[part.positions[0]].is_null());
    let key = key.filter(is_present);
    let value = Some(&layout.payload).filter(is_present).filter(|value| !is_delete || value.codec.has_changes());
    fields::write(FIRST_PARTS.len() + layout.metadata.len(), out, |index, out| {
        if let Some(part) = [key, value].get(index) {
            return part.map_or(Ok(()), |part| write_payload(part, row, is_delete, out));
        }
        let Some(column) = index.checked_sub(FIRST_PARTS.len()).map(|at| &layout.metadata[at]) else {
            out.extend_from_slice(match (key, value) {
                (None, None) => b"key,value",
                (None, Some(_)) => b"key",
                (Some(_), None) => b"value",
                (Some(_), Some(_)) => b"",
            });
            return Ok(());
        };
        match column.convert(row[column.position].clone())? {
            Value::List(entries) => write_headers(&entries, out)?,
            Value::Timestamp(millis, _) | Value::Int(millis) => numbers::write_integer(millis, out),
            _ if text::is_nested(&column.ty) => write_headers(&[], out)?,
            _ => return Err("its metadata 'timestamp' is null; give it a value, or declare it VIRTUAL".to_owned()),
        }
        Ok(())
    })
}
