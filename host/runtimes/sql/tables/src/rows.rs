//! Reads a payload into rows.

use std::collections::VecDeque;

use millrace_formats::connect::to_declared;
use millrace_formats::csv::{CsvParser, Uneven};
use millrace_formats::json::Json;
use millrace_formats::typed::Kind;
use sql_scalar::{Change, Counter, Value};

use crate::csv::Csv;
use crate::fields::Fields;
use crate::json::{Dialect, ReadValues, Reader, member, quote_non_finite};
use crate::lost_changes;
use crate::payload::{Codec, Debezium, Payload};
use crate::stamp::{EventParts, Stamp, Stamper};
use crate::text::{misfit, shown, utf8};

/// Maximum number of values in the rows of one JSON array.
const ARRAY_VALUES_MAX: usize = 4_000_000;

const NOT_AN_EVENT: &str =
    "it has no \"op\" field, so it is not a Debezium change event; for plain rows, use 'format' = 'json'";

const NOT_DATA_HINT: &str = "; if the line is not data, leave it out with 'csv.skip-lines' (a title), \
                             'csv.skip-lines-after-header' (units) or 'csv.skip-prefix' (totals)";

/// Why a payload cannot be read.
enum ReadError {
    /// The record is skipped if the table has `ignore-parse-errors`.
    Malformed(String),
    /// The record must not be skipped. See [`lost_changes`].
    Fatal(String),
}

impl From<String> for ReadError {
    fn from(reason: String) -> Self {
        Self::Malformed(reason)
    }
}

/// The rows of one record.
#[derive(Default)]
pub struct Rows {
    pub before: Vec<Value>,
    pub after: Vec<Value>,
    pub has_before: bool,
    pub has_after: bool,
    /// Inserts that follow the change.
    pub further: VecDeque<Vec<Value>>,
    /// For each column, whether the query reads it.
    pub needed: Vec<bool>,
    /// The number of malformed records that were left out.
    pub skipped: i64,
    /// Why a row of an event was left out. Its other row may still be there.
    pub bad_row: Option<String>,
    /// Whether reading has failed with one of the [`lost_changes`].
    pub has_lost_change: bool,
    /// Fills the last column of events.
    pub(crate) stamper: Option<Stamper>,
    parser: Option<Box<CsvParser>>,
    /// The last schema of a Debezium event as text and parsed, and the type that is declared for events.
    event_types: Option<(String, Json<'static>, Kind)>,
}

impl Rows {
    pub fn new(needed: Vec<bool>) -> Self {
        let nulls = vec![Value::Null; needed.len()];
        Self { before: nulls.clone(), after: nulls, needed, ..Self::default() }
    }

    pub fn clear(&mut self) {
        self.has_before = false;
        self.has_after = false;
        self.further.clear();
        self.after.fill(Value::Null);
    }

    pub fn skip(&mut self) {
        self.clear();
        self.skipped += 1;
    }

    pub fn change(&self) -> Change<'_> {
        Change { before: self.has_before.then_some(&self.before), after: self.has_after.then_some(&self.after) }
    }

    /// Sets a column in all rows.
    pub fn set(&mut self, position: usize, value: &Value) {
        for row in [&mut self.before, &mut self.after].into_iter().chain(&mut self.further) {
            row[position] = value.clone();
        }
    }

    /// Reads a payload into cleared rows.
    pub fn read(&mut self, payload: &Payload, bytes: &[u8]) -> Result<(), String> {
        let skipped_before = self.skipped;
        match self.read_payload(payload, bytes) {
            Ok(()) => {}
            Err(ReadError::Malformed(_)) if payload.codec.ignores_errors() => {
                // The bad elements of a broken array do not count a second time.
                self.skipped = skipped_before;
                self.skip();
            }
            Err(ReadError::Malformed(reason)) => return Err(reason),
            Err(ReadError::Fatal(reason)) => {
                self.has_lost_change = true;
                return Err(reason);
            }
        }
        Ok(())
    }

    fn read_payload(&mut self, payload: &Payload, bytes: &[u8]) -> Result<(), ReadError> {
        match &payload.codec {
            Codec::Json(dialect) => self.read_json(payload, *dialect, &quote_non_finite(bytes))?,
            Codec::Debezium(debezium) => self.read_event(payload, *debezium, utf8(bytes)?, true)?,
            Codec::Csv(csv) => self.read_line(payload, csv, bytes)?,
            Codec::Fields(csv) => {
                let fields = Fields::parse(bytes)?;
                self.read_csv(payload, csv, fields.count().saturating_sub(csv.partitions), |index| fields.get(index))?;
            }
            Codec::Raw(raw) => {
                self.after[payload.positions[0]] = raw.parse(bytes, &payload.fields[0].ty)?;
                self.has_after = true;
            }
        }
        Ok(())
    }

    fn read_json(&mut self, payload: &Payload, dialect: Dialect, bytes: &[u8]) -> Result<(), String> {
        let mut reader = Reader::new(utf8(bytes)?, dialect);
        match reader.peek() {
            None => {}
            Some(b'[') => reader.elements(&mut |reader| {
                if self.further.len() * self.needed.len().max(1) >= ARRAY_VALUES_MAX {
                    return Err(format!("its rows have more than {ARRAY_VALUES_MAX} values; send shorter arrays"));
                }
                let mut row = vec![Value::Null; self.needed.len()];
                let start = reader.position;
                match read_object(reader, payload, &self.needed, &mut row) {
                    Err(_) if dialect.ignores_errors => {
                        reader.position = start;
                        reader.skip().map(|_| self.skipped += 1)
                    }
                    read => read.map(|()| self.further.push_back(row)),
                }
            })?,
            Some(_) => {
                read_object(&mut reader, payload, &self.needed, &mut self.after)?;
                self.has_after = true;
            }
        }
        reader.end()
    }

    fn read_event(
        &mut self,
        payload: &Payload,
        debezium: Debezium,
        text: &str,
        is_outer: bool,
    ) -> Result<(), ReadError> {
        let mut reader = Reader::new(text, debezium.dialect);
        if reader.peek().is_none() || reader.eat_null() {
            return Ok(reader.end()?);
        }
        let mut operation = None;
        let (mut schema, mut inner) = (None, None);
        self.before.fill(Value::Null);
        let mut parts = EventParts::default();
        let mut is_before_bad = false;
        let mut is_after_bad = false;
        let lacks_value =
            |reader: &Reader<'_>| debezium.dialect.refuses_placeholders && !reader.dialect.refuses_placeholders;
        let result = reader.members(|reader, name| {
            let start = reader.position;
            let read = match name {
                "payload" if is_outer => reader.skip().map(|json| inner = Some(json)),
                _ if reader.eat_null() => Ok(()),
                "schema" => reader.skip().map(|json| schema = Some(json)),
                "op" => reader.string().map(|text| operation = Some(text)),
                "after" => read_object(reader, payload, &self.needed, &mut self.after).map(|()| self.has_after = true),
                "before" if debezium.is_upsert => {
                    let partial = Dialect { requires_fields: false, refuses_placeholders: false, ..debezium.dialect };
                    self.has_before = true;
                    read_object(&mut Reader::new(reader.skip()?, partial), payload, &self.needed, &mut self.before)
                }
                "before" => {
                    read_object(reader, payload, &self.needed, &mut self.before).map(|()| self.has_before = true)
                }
                _ => reader.skip().map(drop),
            };
            if let Err(reason) = read {
                if debezium.dialect.ignores_errors || lacks_value(reader) {
                    return Err(reason);
                }
                match name {
                    "before" => is_before_bad = true,
                    "after" => is_after_bad = true,
                    _ => return Err(reason),
                }
                reader.position = start;
                reader.skip().map_err(|_| reason.clone())?;
                self.bad_row.get_or_insert(reason);
            }
            match name {
                "before" => parts.before = &text[start..reader.position],
                "after" => parts.after = &text[start..reader.position],
                "source" => parts.source = &text[start..reader.position],
                _ => {}
            }
            Ok(())
        });
        match result {
            Ok(()) => reader.end()?,
            Err(reason) if lacks_value(&reader) => return Err(ReadError::Fatal(reason)),
            Err(reason) => return Err(ReadError::Malformed(reason)),
        }

        match (operation, inner, schema) {
            (Some(operation), ..) => {
                if let Some(stamper) = &mut self.stamper {
                    let last = self.needed.len() - 1;
                    [self.before[last], self.after[last]] = stamper.stamp(&operation, parts)?.map(Stamp::to_value);
                }

                // A row that cannot be read was still sent, so the event is complete.
                self.has_before |= is_before_bad;
                self.has_after |= is_after_bad;
                self.apply_operation(&operation, debezium)?;
                self.has_before &= !is_before_bad;
                self.has_after &= !is_after_bad;
                Ok(())
            }
            (None, Some(inner), Some(schema)) if inner != "null" => {
                let event = self.convert_event(payload, schema, inner).map_err(|reason| {
                    // The rows are converted together, so the valid half of an update cannot be kept.
                    let is_update = member(inner, "op") == Ok(Some("\"u\""));
                    if is_update && !debezium.dialect.ignores_errors {
                        ReadError::Fatal(reason)
                    } else {
                        ReadError::Malformed(reason)
                    }
                })?;
                self.read_event(payload, debezium, utf8(&event)?, false)?;
                if let Some(stamper) = &mut self.stamper
                    && stamper.reads_unconverted
                {
                    parts.before = member(inner, "before")?.unwrap_or_default();
                    self.before[self.needed.len() - 1] = stamper.stamp("d", parts)?[0].to_value();
                }
                Ok(())
            }
            (None, Some(inner), _) => self.read_event(payload, debezium, inner, false),
            (None, None, _) => Err(ReadError::Malformed(NOT_AN_EVENT.to_owned())),
        }
    }

    /// Converts an event from the types of its schema to the declared ones.
    fn convert_event(&mut self, payload: &Payload, schema: &str, event: &str) -> Result<Vec<u8>, String> {
        let (_, parsed, declared) = match &mut self.event_types {
            Some(known) if known.0 == schema => known,
            other => {
                let declared = Kind::Row(payload.event_type(&self.needed)?);
                other.insert((schema.to_owned(), Json::parse(schema.as_bytes())?.to_static(), declared))
            }
        };
        to_declared(parsed, declared, event, payload.codec.ignores_errors())
    }

    fn apply_operation(&mut self, operation: &str, debezium: Debezium) -> Result<(), ReadError> {
        match operation {
            "c" | "r" | "u" if !self.has_after => {
                return Err(ReadError::Malformed("the event has no new row in \"after\"".to_owned()));
            }
            "c" | "r" => self.has_before = false,
            "u" if self.has_before || debezium.is_upsert => {}
            "d" if self.has_before => self.has_after = false,
            "u" | "d" => {
                return Err(ReadError::Fatal(lost_changes::NO_OLD_ROW.to_owned()));
            }
            "t" if !debezium.skips_truncates => {
                return Err(ReadError::Fatal(lost_changes::TRUNCATED.to_owned()));
            }
            "t" | "m" => self.clear(),
            _ => return Err(ReadError::Malformed(format!("the event has the unknown \"op\" {}", shown(operation)))),
        }
        Ok(())
    }

    fn read_line(&mut self, payload: &Payload, csv: &Csv, line: &[u8]) -> Result<(), String> {
        let mut parser = self.parser.take().unwrap_or_else(|| Box::new(csv.parser()));
        let is_value = payload.fields.len() == 1;
        let result = parser.parse(line).and_then(|record| match record {
            Some(record) => self.read_csv(payload, csv, record.len(), |index| Ok(record.field(index))),
            None if is_value && line.trim_ascii().is_empty() => self.read_csv(payload, csv, 1, |_| Ok(b"")),
            None => Ok(()),
        });
        self.parser = Some(parser);
        result
    }

    fn read_csv<'a>(
        &mut self,
        payload: &Payload,
        csv: &Csv,
        count: usize,
        field: impl Fn(usize) -> Result<&'a [u8], &'static str>,
    ) -> Result<(), String> {
        let width = payload.fields.len();
        let uneven = Uneven::of(count, width, |index| field(index).unwrap_or_default());
        if let Some(uneven) = uneven
            && !csv.widths.allow(uneven)
            && !uneven.is_read_by_flink(csv.dialect.ignores_errors)
        {
            let prefix = &csv.prefix;
            let (purpose, option, value) = uneven.remedy();
            let delimiter_hint = if count == 1 { format!("; check '{prefix}field-delimiter'") } else { String::new() };
            return Err(format!(
                "it has {count} fields, but the table has {width}{delimiter_hint}; {purpose}, set '{prefix}{option}' = '{value}'"
            ));
        }

        self.has_after = true;
        (0..count.min(width)).try_for_each(|index| self.read_field(payload, csv, index, field(index)?))?;
        match uneven {
            Some(Uneven::Short) => sql_scalar::count(Counter::PaddedRecords, ""),
            Some(Uneven::ExtraValues) => sql_scalar::count(Counter::TruncatedRecords, ""),
            Some(Uneven::TrailingDelimiters(_)) | None => {}
        }
        Ok(())
    }

    fn read_field(&mut self, payload: &Payload, csv: &Csv, index: usize, bytes: &[u8]) -> Result<(), String> {
        let Some(&position) = payload.positions.get(index).filter(|at| self.needed[**at]) else { return Ok(()) };

        let field = &payload.fields[index];
        self.after[position] = csv.read(bytes, index, field).map_err(|reason| {
            let is_header = bytes.trim_ascii().eq_ignore_ascii_case(field.name.as_bytes());
            if is_header && csv.is_file {
                let hint = if csv.has_header {
                    "if the header is repeated, set 'csv.skip-prefix' to its text; if a title precedes it, set 'csv.skip-lines'"
                } else {
                    "if the file has a header, add 'csv.header' = 'true' to the table's WITH options"
                };
                // The value's own advice would turn the header into a row.
                return format!("`{}`: {}; {hint}", field.name, misfit(&String::from_utf8_lossy(bytes), &field.ty));
            }

            let may_be_label = csv.is_file && !bytes.first().is_some_and(u8::is_ascii_digit);
            format!("`{}`: {reason}{}", field.name, if may_be_label { NOT_DATA_HINT } else { "" })
        })?;
        Ok(())
    }
}

fn read_object(reader: &mut Reader<'_>, payload: &Payload, needed: &[bool], row: &mut [Value]) -> Result<(), String> {
    reader.object(&payload.fields, &|index| Some(payload.positions[index]).filter(|at| needed[*at]), row)
}
