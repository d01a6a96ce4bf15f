//! Decodes a connector's records into changes.
//!
//! Invariant: a change of an upsert source concerns one key, which is not null.

use std::rc::Rc;

use millrace::{Error, batch, raw};
use serde::de::IgnoredAny;
use sql_scalar::{Builder, Change, ChunkBuilder, Span, Type, Value};

use crate::fast_decoder::FastDecoder;
use crate::fields::Fields;
use crate::json::{self, Dialect, ReadValues, Reader};
use crate::kafka_record::{part_names, read_headers};
use crate::layout::{Envelope, Layout};
use crate::metadata::{Metadata, Origin};
use crate::missing_fields::MissingFields;
use crate::payload::{Codec, Debezium, Payload, names_at};
use crate::rows::Rows;
use crate::stamp::{Stamp, Stamper};
use crate::table::{ChangelogMode, Decoder, Endpoint, Source, Table, TableError, Unread};
use crate::text::{self, utf8};

/// What the host gives in a list of fields for a partition that is null.
const NULL_PARTITION: &str = "__HIVE_DEFAULT_PARTITION__";

pub fn source(table: &Table, endpoint: Endpoint, is_bounded: bool, layout: Layout) -> Result<Source, TableError> {
    let is_upsert = endpoint.mode == ChangelogMode::Upsert;
    if is_upsert && table.primary_key.is_empty() {
        let message =
            "a changelog table with metadata columns or 'changelog-mode' = 'upsert' needs PRIMARY KEY (…) NOT ENFORCED";
        return Err(TableError::at("changelog-mode", message));
    }
    let is_unchecked = matches!(layout.payload.codec, Codec::Debezium(Debezium { has_old_rows: false, .. }));
    let endpoint = Endpoint { is_unchecked, ..endpoint };
    let upsert_key = if is_upsert { table.primary_key.clone() } else { Vec::new() };
    let plan =
        Rc::new(Plan { parts: part_names(&layout.metadata), layout, upsert_key, is_unchecked, table: table.clone() });
    let decoder = move |needed: &[bool]| -> Box<dyn Decoder> {
        let is_needed = |at| needed.get(at) != Some(&false) || plan.upsert_key.contains(&at);
        let width = plan.table.columns.len();
        let needed: Vec<_> = (0..width.max(needed.len())).map(is_needed).collect();
        let has_inserts = plan.upsert_key.is_empty() && !matches!(plan.layout.envelope, Envelope::Json(_));
        let allows_fast_path = has_inserts && !plan.layout.payload.codec.has_custom_notation();
        let fast = if allows_fast_path { FastDecoder::new(&plan.layout.payload, &needed) } else { None };

        let mut rows = Rows::new(needed.clone());
        if needed.get(width) == Some(&true) {
            rows.stamper = Some(Stamper::new(&names_at(&plan.table, &plan.table.primary_key)));
        }
        let missing = MissingFields::new(&plan.layout, &needed);
        Box::new(RecordDecoder { plan: plan.clone(), fast, missing, key: Rows::new(needed), rows })
    };
    Ok(Source { endpoint, is_bounded, decoder: Rc::new(decoder), projection: None, sharing: None })
}

struct Plan {
    table: Table,
    layout: Layout,
    parts: Vec<&'static str>,
    upsert_key: Vec<usize>,
    /// Whether an old row may have only its key.
    is_unchecked: bool,
}

struct RecordDecoder {
    plan: Rc<Plan>,
    fast: Option<FastDecoder>,
    missing: MissingFields,
    rows: Rows,
    key: Rows,
}

impl Decoder for RecordDecoder {
    fn fill(&mut self, records: &mut batch::Rows<'_>, chunk: &mut ChunkBuilder) {
        let Self { plan, fast: Some(fast), missing, rows, key } = self else { return };
        let is_plain = matches!(plan.layout.envelope, Envelope::None) && plan.layout.metadata.is_empty();
        let first_row = chunk.rows;
        let mut rest = records.clone();
        while chunk.room() > 0
            && let Some(record) = rest.next()
        {
            let row = chunk.rows;
            let columns = chunk.columns(rows.needed.len());
            let whole = Span::new(record.payload_onwards(), record.payload.len());
            let value = if is_plain { Some(whole) } else { plan.unwrap(&record, &rows.needed, key, columns, row) };
            if let Some(value) = value {
                missing.note_record(value.bytes());
            }
            if value.and_then(|value| sql_scalar::count_if_successful(|| fast.read(value, columns, row))).is_none() {
                chunk.abandon_row();
                break;
            }
            chunk.rows += 1;
            records.clone_from(&rest);
        }
        missing.note_chunk(chunk, first_row);
    }

    fn decode(&mut self, timestamp: i64, payload: &[u8]) -> millrace::Result<Change<'_>> {
        self.rows.clear();
        self.rows.has_lost_change = false;

        let read = self.read(timestamp, payload);
        let bad_row = self.rows.bad_row.take();
        if read.is_err() {
            self.rows.clear();
        }
        if let Some(reason) = read.err().or(bad_row) {
            if !self.rows.has_lost_change
                && !self.rows.has_before
                && let Some(key) = self.replaced_key(timestamp, payload)
            {
                self.rows.before = key;
                self.rows.has_before = true;
                self.check_key().map_err(Error::msg)?;
            }

            let table = &self.plan.table.name;
            return Err(Error::msg(format!("a record of the table `{table}` cannot be read: {reason}")));
        }

        let Rows { after, has_after, further, .. } = &self.rows;
        for row in has_after.then_some(after).into_iter().chain(further) {
            self.missing.note_row(row);
        }
        Ok(self.rows.change())
    }

    fn unread(&self) -> Unread<'_> {
        if self.rows.has_lost_change {
            Unread::LostChange
        } else if self.rows.has_before || self.rows.has_after {
            Unread::Half { rest: self.rows.change() }
        } else {
            Unread::Record
        }
    }

    fn more(&mut self) -> Option<Change<'_>> {
        self.rows.after = self.rows.further.pop_front()?;
        Some(Change::insert(&self.rows.after))
    }

    fn report_missing_fields(&mut self) {
        self.missing.report();
    }

    fn take_skipped(&mut self) -> i64 {
        std::mem::take(&mut self.rows.skipped)
    }
}

impl RecordDecoder {
    /// Returns the key whose row an unreadable record replaces or deletes, as a row that is otherwise null.
    ///
    /// A complete old row yields none: it was just as unreadable when it was inserted.
    #[cold]
    fn replaced_key(&self, timestamp: i64, record: &[u8]) -> Option<Vec<Value>> {
        let Plan { table, layout, upsert_key, is_unchecked, .. } = &*self.plan;
        let is_upsert = !upsert_key.is_empty();
        if table.primary_key.is_empty() || !(is_upsert || *is_unchecked) {
            return None;
        }

        // The additional column takes the stamp.
        let width = table.columns.len();
        let needed: Vec<_> = (0..=width).map(|at| table.primary_key.contains(&at)).collect();
        let mut keys = Self {
            plan: self.plan.clone(),
            fast: None,
            missing: MissingFields::new(layout, &needed),
            key: Rows::new(needed.clone()),
            rows: Rows::new(needed),
        };
        let stamper = keys.rows.stamper.insert(Stamper::new(&names_at(table, &table.primary_key)));
        stamper.reads_unconverted = true;

        let is_read = keys.read(timestamp, record).is_ok();
        let mut row = if is_read && keys.rows.has_before {
            let has_only_key = Stamp::from_value(&keys.rows.before[width]).is_some_and(|stamp| stamp.content == 0);
            (is_upsert || has_only_key).then_some(keys.rows.before)?
        } else if is_read && is_upsert {
            keys.rows.further.pop_front().unwrap_or(keys.rows.after)
        } else if let Envelope::Kafka { key: Some(key), has_tombstones: true } = &layout.envelope {
            let parts = Fields::parse(record).ok()?;
            if parts.get(2).ok()?.starts_with(b"key") {
                return None;
            }
            keys.key.read(key, parts.get(0).ok()?).ok()?;
            keys.key.after
        } else {
            return None;
        };

        row.truncate(self.rows.needed.len());
        table.primary_key.iter().all(|at| !row[*at].is_null()).then_some(row)
    }

    fn read(&mut self, timestamp: i64, record: &[u8]) -> Result<(), String> {
        let plan = self.plan.clone();
        let Layout { payload, envelope, metadata, is_unchecked_json } = &plan.layout;
        // A job that skips records has always taken what Flink takes.
        if *is_unchecked_json && !raw::may_skip_records() {
            check_json(record)?;
        }
        let mut value = record;
        match envelope {
            Envelope::None => self.read_value(payload, record)?,
            Envelope::Json(name) => match json::member(utf8(record)?, name)? {
                Some(text) => self.read_value(payload, Reader::new(text, Dialect::TYPED).string()?.as_bytes())?,
                None => match at_path(utf8(record)?, &["payloadBase64"], &Type::BYTES)? {
                    Value::Bytes(bytes) => self.read_value(payload, &bytes)?,
                    _ => return Err("it has no payload".to_owned()),
                },
            },
            Envelope::Kafka { key, has_tombstones } => {
                let parts = Fields::parse(record)?;
                value = parts.get(1)?;
                self.read_kafka(&parts, key.as_ref(), payload, *has_tombstones)?;
            }
        }
        if !self.rows.has_before && !self.rows.has_after && self.rows.further.is_empty() {
            return Ok(());
        }
        for column in metadata {
            if self.rows.needed[column.position] {
                self.rows.set(column.position, &column.convert(plan.metadata(column, timestamp, record, value)?)?);
            }
        }
        self.check_key()
    }

    fn read_value(&mut self, payload: &Payload, bytes: &[u8]) -> Result<(), String> {
        self.missing.note_record(bytes);
        self.rows.read(payload, bytes)
    }

    fn read_kafka(
        &mut self,
        parts: &Fields<'_>,
        key: Option<&Payload>,
        value: &Payload,
        has_tombstones: bool,
    ) -> Result<(), String> {
        let nulls = parts.get(2)?;
        let has_value = !nulls.ends_with(b"value");
        if has_value {
            self.read_value(value, parts.get(1)?)?;
        } else if has_tombstones {
            self.rows.before.fill(Value::Null);
            self.rows.has_before = true;
        } else {
            self.rows.has_after = matches!(value.codec, Codec::Raw(_));
        }
        let Some(key) = key else { return Ok(()) };
        self.key.clear();
        if !nulls.starts_with(b"key") {
            self.key.read(key, parts.get(0)?).map_err(|reason| format!("its key: {reason}"))?;
        }
        for &at in &key.positions {
            let is_in_value = value.positions.contains(&at) && !(has_tombstones && self.rows.after[at].is_null());
            if !is_in_value {
                self.rows.set(at, &self.key.after[at]);
            }
        }
        Ok(())
    }

    /// Refuses a null key, and turns an update of the key into a delete and an insert.
    fn check_key(&mut self) -> Result<(), String> {
        let Self { plan, rows, .. } = self;
        let row = if rows.has_after { &rows.after } else { rows.further.front().unwrap_or(&rows.before) };
        let is_null = |at: &&usize| rows.further.iter().chain([row]).any(|row| row[**at].is_null());
        if let Some(at) = plan.upsert_key.iter().find(is_null) {
            let has_lenient_key =
                matches!(&plan.layout.envelope, Envelope::Kafka { key: Some(key), .. } if key.codec.ignores_errors());
            if !plan.layout.payload.codec.ignores_errors() && !has_lenient_key {
                let name = &plan.table.columns[*at].name;
                return Err(format!("it has no value for `{name}`; the PRIMARY KEY has to be the key of the records"));
            }
            rows.skip();
        }
        if rows.has_before && rows.has_after && plan.upsert_key.iter().any(|at| rows.before[*at] != rows.after[*at]) {
            rows.has_before = !plan.upsert_key.iter().any(|at| rows.before[*at].is_null());
            rows.has_after = false;
            rows.further.push_back(rows.after.clone());
        }
        Ok(())
    }
}

/// Refuses what the host's source would, had it checked the line.
fn check_json(line: &[u8]) -> Result<(), String> {
    serde_json::from_slice::<IgnoredAny>(&json::quote_non_finite(line)).map(drop).map_err(|error| {
        let remedy =
            if error.is_eof() { "if a program is still writing the file, run the job again later; " } else { "" };
        format!(
            "it is not one JSON value ({error}); {remedy}set 'json.multiline' = 'true' if records span or share lines \
             or contain comments or trailing commas, or 'json.ignore-parse-errors' = 'true' to skip malformed records"
        )
    })
}

impl Plan {
    /// Sets the columns that are beside a record's value, and returns that value.
    #[inline(never)]
    fn unwrap<'a>(
        &self,
        record: &batch::Row<'a>,
        needed: &[bool],
        key_rows: &mut Rows,
        columns: &mut [Builder],
        row: usize,
    ) -> Option<Span<'a>> {
        let mut value = Span::new(record.payload_onwards(), record.payload.len());
        if let Envelope::Kafka { key, has_tombstones } = &self.layout.envelope {
            let parts = Fields::within(value).ok()?;
            let nulls = parts.get(2).ok().filter(|nulls| !has_tombstones && !nulls.ends_with(b"value"))?;
            value = parts.span(1)?;
            if let Some(key) = key.as_ref().filter(|_| !nulls.starts_with(b"key")) {
                key_rows.clear();
                key_rows.read(key, parts.get(0).ok()?).ok()?;
                let own = key.positions.iter().filter(|at| !self.layout.payload.positions.contains(at));
                own.for_each(|at| columns[*at].set(row, &key_rows.after[*at]));
            }
        }
        for column in self.layout.metadata.iter().filter(|column| needed[column.position]) {
            let given = self.metadata(column, record.timestamp, record.payload, value.bytes()).ok()?;
            columns[column.position].set(row, &column.convert(given).ok()?);
        }
        Some(value)
    }

    fn metadata(&self, column: &Metadata, timestamp: i64, record: &[u8], value: &[u8]) -> Result<Value, String> {
        let number = |number| if column.ty.is_timestamp() { Value::Timestamp(number, 0) } else { Value::Int(number) };
        let in_event = |path: &[&str]| {
            let event = json::member(utf8(value)?, "payload")?.map_or_else(|| utf8(value), Ok)?;
            match at_path(event, path, if column.ty.is_timestamp() { &Type::BigInt } else { &column.ty })? {
                Value::Int(millis) => Ok(number(millis)),
                other => Ok(other),
            }
        };
        match &column.origin {
            Origin::Timestamp => Ok(number(timestamp)),
            Origin::Envelope(name) => at_path(utf8(record)?, &[name], &column.ty),
            Origin::Event(path) => in_event(path),
            Origin::CommitTime if json::member(utf8(value)?, "op")? == Some("\"r\"") => Ok(number(0)),
            Origin::CommitTime => in_event(&["source", "ts_ms"]),
            Origin::Partition(from_end) => {
                let fields = Fields::parse(record)?;
                match utf8(fields.get(fields.count().wrapping_sub(*from_end))?)? {
                    NULL_PARTITION => Ok(Value::Null),
                    given => text::parse(given, &column.ty, Dialect::TYPED),
                }
            }
            Origin::Kafka(name) => {
                let part = Fields::parse(record)?.get(self.parts.iter().take_while(|part| *part != name).count())?;
                match *name {
                    "headers" => read_headers(part),
                    "topic" => Ok(Value::Str(utf8(part)?.into())),
                    _ => utf8(part)?.parse().map(number).map_err(|_| format!("its {name} is not a number")),
                }
            }
        }
    }
}

fn at_path(mut text: &str, path: &[&str], ty: &Type) -> Result<Value, String> {
    for name in path {
        let Some(inner) = json::member(text, name)? else { return Ok(Value::Null) };
        text = inner;
    }
    Reader::new(text, Dialect::TYPED).value(ty).map_err(|reason| format!("`{}`: {reason}", path.join(".")))
}
