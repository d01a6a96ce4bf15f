//! Encodes changes as a connector's records.

use std::rc::Rc;

use millrace::Error;
use millrace::batch::BatchWriter;
use millrace_formats::numbers;
use sql_scalar::{Row, Value};

use crate::json::{self, Dialect, ObjectWriter};
use crate::kafka_record::{FIRST_PARTS, write_headers};
use crate::layout::{Envelope, Layout};
use crate::metadata::{Metadata, Origin};
use crate::payload::{Codec, Debezium, Payload};
use crate::printer::Printer;
use crate::table::{ChangelogMode, Encoder, Endpoint, Sink, Table};
use crate::{fields, text};

pub fn sink(table: &Table, endpoint: Endpoint, layout: Layout) -> Sink {
    let key = if let Envelope::Kafka { key, .. } = &layout.envelope { key.as_ref() } else { None };
    let encoder = RecordEncoder {
        table: table.name.clone(),
        mode: endpoint.mode,
        key: key.map(PayloadWriter::new),
        value: PayloadWriter::new(&layout.payload),
        layout,
        line: Vec::new(),
    };
    sink_of(endpoint, encoder)
}

pub fn sink_of(endpoint: Endpoint, encoder: impl Encoder + Clone + 'static) -> Sink {
    Sink { endpoint, encoder: Some(Rc::new(move || Box::new(encoder.clone()))), warning: None, for_updates: None }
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
    key: Option<PayloadWriter>,
    value: PayloadWriter,
    line: Vec<u8>,
}

impl Encoder for RecordEncoder {
    fn encode(&mut self, [before, after]: [Option<Row<'_>>; 2], out: &mut BatchWriter) -> millrace::Result<()> {
        let deleted = before.filter(|_| self.mode != ChangelogMode::Upsert || after.is_none());
        for (row, is_delete) in [(deleted, true), (after, false)] {
            let Some(row) = row else { continue };
            record(&self.table, out, |out| match &self.layout.envelope {
                _ if is_delete && self.mode == ChangelogMode::Append => Err("the table takes only inserts".to_owned()),
                Envelope::None => self.value.write(row, is_delete, out),
                Envelope::Json(name) => {
                    self.line.clear();
                    self.value.write(row, is_delete, &mut self.line)?;
                    write_envelope(name, text::utf8(&self.line)?, &self.layout.metadata, row, out)
                }
                Envelope::Kafka { .. } => {
                    write_kafka(&self.layout, self.key.as_mut(), &mut self.value, row, is_delete, out)
                }
            })?;
        }
        Ok(())
    }
}

#[derive(Clone)]
pub struct PayloadWriter {
    payload: Payload,
    object: ObjectWriter,
    printer: Printer,
}

impl PayloadWriter {
    pub fn new(payload: &Payload) -> Self {
        let dialect = match &payload.codec {
            Codec::Json(dialect) | Codec::Debezium(Debezium { dialect, .. }) => *dialect,
            Codec::Csv(csv) | Codec::Fields(csv) => csv.dialect,
            Codec::Raw(_) => Dialect::TYPED,
        };
        let object = ObjectWriter::new(&payload.fields, &payload.positions);
        Self { payload: payload.clone(), object, printer: Printer::new(dialect) }
    }

    #[inline]
    pub fn write(&mut self, row: Row<'_>, is_delete: bool, out: &mut Vec<u8>) -> Result<(), String> {
        let Payload { codec, fields, positions, .. } = &self.payload;
        match codec {
            Codec::Json(_) => self.object.write(row, &mut self.printer, out)?,
            Codec::Csv(csv) | Codec::Fields(csv) => csv.write(fields, positions, row, &mut self.printer, out)?,
            Codec::Raw(raw) => raw.write(&row.value(positions[0]), &fields[0].ty, out),
            Codec::Debezium(_) => {
                out.extend_from_slice(if is_delete { br#"{"before":"# } else { br#"{"before":null,"after":"# });
                self.object.write(row, &mut self.printer, out)?;
                out.extend_from_slice(if is_delete { br#","after":null,"op":"d"}"# } else { br#","op":"c"}"# });
            }
        }
        Ok(())
    }

    /// Returns whether a row has no payload at all.
    fn is_null(&self, row: Row<'_>) -> bool {
        matches!(self.payload.codec, Codec::Raw(_)) && row.columns[self.payload.positions[0]].is_null(row.position)
    }
}

fn write_envelope(
    name: &str,
    line: &str,
    metadata: &[Metadata],
    row: Row<'_>,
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
            json::write(&column.convert(row.value(column.position))?, &column.ty, Dialect::TYPED, out)?;
        }
    }
    out.push(b'}');
    Ok(())
}

fn write_kafka(
    layout: &Layout,
    key: Option<&mut PayloadWriter>,
    value: &mut PayloadWriter,
    row: Row<'_>,
    is_delete: bool,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let has_value = !value.is_null(row) && (!is_delete || value.payload.codec.has_changes());
    let mut parts = [key.filter(|key| !key.is_null(row)), has_value.then_some(value)];
    fields::write(FIRST_PARTS.len() + layout.metadata.len(), out, |index, out| {
        if let Some(part) = parts.get_mut(index) {
            return part.as_mut().map_or(Ok(()), |part| part.write(row, is_delete, out));
        }
        let Some(column) = index.checked_sub(FIRST_PARTS.len()).map(|at| &layout.metadata[at]) else {
            out.extend_from_slice(match (&parts[0], &parts[1]) {
                (None, None) => b"key,value",
                (None, Some(_)) => b"key",
                (Some(_), None) => b"value",
                (Some(_), Some(_)) => b"",
            });
            return Ok(());
        };
        match column.convert(row.value(column.position))? {
            Value::List(entries) => write_headers(&entries, out)?,
            Value::Timestamp(millis, _) | Value::Int(millis) => numbers::write_integer(millis, out),
            _ if text::is_nested(&column.ty) => write_headers(&[], out)?,
            _ => return Err("its metadata 'timestamp' is null; give it a value, or declare it VIRTUAL".to_owned()),
        }
        Ok(())
    })
}
