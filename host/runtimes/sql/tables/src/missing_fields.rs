//! Finds the declared fields that a source's records never have, at any depth. They are usually misspelled.
//!
//! A field has occurred once it is decoded to a value, so an optional field that never comes costs no second parse of
//! each record. Only a sample of the records is parsed again, to excuse the fields that are present but always null.

use std::ops::Range;

use sql_scalar::{Builder, ChunkBuilder, Counter, Field, Tag, Type, Value};

use crate::json::{Dialect, Reader};
use crate::layout::{Envelope, Layout};
use crate::payload::{Codec, Debezium, Payload};

/// How many records are sampled at first. After those, it is one in each batch.
const FIRST_SAMPLES: usize = 256;

pub struct MissingFields {
    columns: RowWatch,
    has_events: bool,
    samples_left: usize,
    /// How many paths the last report had.
    reported: Option<usize>,
}

/// What is left to find inside a value.
enum Watch {
    Row(RowWatch),
    Array(Box<Watch>),
    Map(Box<Watch>),
}

struct RowWatch {
    /// What the paths of its fields begin with.
    prefix: String,
    has_occurred: bool,
    fields: Vec<FieldWatch>,
}

struct FieldWatch {
    name: String,
    path: String,
    position: usize,
    has_occurred: bool,
    inside: Option<Watch>,
}

fn may_lack_fields(payload: &Payload) -> bool {
    matches!(&payload.codec, Codec::Json(dialect) | Codec::Debezium(Debezium { dialect, .. }) if !dialect.requires_fields)
}

impl MissingFields {
    pub fn new(layout: &Layout, needed: &[bool]) -> Self {
        let key = match &layout.envelope {
            Envelope::Kafka { key, .. } => key.as_ref(),
            _ => None,
        };

        let mut fields: Vec<FieldWatch> = Vec::new();
        for payload in std::iter::once(&layout.payload).chain(key).filter(|payload| may_lack_fields(payload)) {
            for (field, &position) in payload.fields.iter().zip(&payload.positions) {
                if needed[position] && fields.iter().all(|known| known.name != field.name) {
                    fields.push(FieldWatch::new("", field, position));
                }
            }
        }

        Self {
            has_events: layout.payload.codec.has_changes(),
            samples_left: if fields.is_empty() { 0 } else { FIRST_SAMPLES },
            columns: RowWatch { prefix: String::new(), has_occurred: false, fields },
            reported: None,
        }
    }

    #[inline(always)]
    pub fn note_record(&mut self, json: &[u8]) {
        if self.samples_left > 0 {
            self.sample(json);
        }
    }

    #[cold]
    fn sample(&mut self, json: &[u8]) {
        self.samples_left -= 1;
        let mut reader = Reader::new(sql_scalar::utf8(json).unwrap_or_default(), Dialect::TYPED);
        // The decoder reports a malformed record.
        let _ = match reader.peek() {
            Some(b'[') => reader.elements(&mut |reader| self.columns.note_json(reader)),
            _ if self.has_events => self.note_event(&mut reader, true),
            _ => self.columns.note_json(&mut reader),
        };
    }

    fn note_event(&mut self, reader: &mut Reader<'_>, is_outer: bool) -> Result<(), String> {
        reader.members(|reader, name| match name {
            "payload" if is_outer => self.note_event(reader, false),
            "before" | "after" => self.columns.note_json(reader),
            _ => reader.skip().map(drop),
        })
    }

    pub fn note_row(&mut self, row: &[Value]) {
        self.columns.note_values(row);
    }

    /// Looks at the rows of a chunk from `first_row` on.
    pub fn note_chunk(&mut self, chunk: &mut ChunkBuilder, first_row: usize) {
        let rows = first_row..chunk.rows;
        if !rows.is_empty() {
            self.columns.note_columns(chunk.columns(0), &rows);
        }
    }

    /// Counts a check, and a miss for each field that has yet to occur. The host warns about a field that all checks of
    /// all subtasks have missed, so a further report is needed only when a field has turned up.
    pub fn report(&mut self) {
        if !self.columns.has_occurred || self.columns.fields.is_empty() {
            return;
        }
        self.columns.forget_found();
        self.samples_left = if self.columns.fields.is_empty() { 0 } else { self.samples_left.max(1) };

        let mut paths = Vec::new();
        self.columns.list_missing(&mut paths);
        if self.reported.replace(paths.len()) != Some(paths.len()) {
            sql_scalar::count(Counter::ColumnChecks, "");
            for path in paths {
                sql_scalar::count(Counter::ColumnMisses, path);
            }
        }
    }
}

impl FieldWatch {
    fn new(prefix: &str, field: &Field, position: usize) -> Self {
        let path = format!("{prefix}{}", field.name);
        Self { name: field.name.clone(), inside: Watch::new(&path, &field.ty), path, position, has_occurred: false }
    }
}

impl Watch {
    /// Returns `None` for a type without fields.
    fn new(path: &str, ty: &Type) -> Option<Self> {
        match ty {
            Type::Array(element) => Some(Self::Array(Box::new(Self::new(path, element)?))),
            Type::Map(_, value) => Some(Self::Map(Box::new(Self::new(path, value)?))),
            Type::Row(fields) => {
                let prefix = format!("{path}.");
                let fields = fields.iter().enumerate().map(|(at, field)| FieldWatch::new(&prefix, field, at)).collect();
                Some(Self::Row(RowWatch { prefix, has_occurred: false, fields }))
            }
            _ => None,
        }
    }

    fn row(&mut self) -> &mut RowWatch {
        match self {
            Self::Row(row) => row,
            Self::Array(inner) | Self::Map(inner) => inner.row(),
        }
    }

    fn note_json(&mut self, reader: &mut Reader<'_>) -> Result<(), String> {
        match (self, reader.peek()) {
            (Self::Row(row), _) => row.note_json(reader),
            (Self::Array(element), Some(b'[')) => reader.elements(&mut |reader| element.note_json(reader)),
            (Self::Map(value), Some(b'{')) => reader.members(|reader, _| value.note_json(reader)),
            _ => reader.skip().map(drop),
        }
    }

    fn note_value(&mut self, value: &Value) {
        let Value::List(parts) = value else { return };
        match self {
            Self::Row(row) => row.note_values(parts),
            Self::Array(element) => parts.iter().for_each(|part| element.note_value(part)),
            // Keys and values alternate.
            Self::Map(value) => parts.iter().skip(1).step_by(2).for_each(|part| value.note_value(part)),
        }
    }

    fn note_column(&mut self, column: &mut Builder, rows: &Range<usize>) {
        for value in rows.clone().filter_map(|row| column.other(row)) {
            self.note_value(value);
        }
        if let Self::Row(row) = self
            && column.tags()[rows.clone()].contains(&Tag::Row)
        {
            row.note_columns(column.fields(0), rows);
        }
    }
}

impl RowWatch {
    fn note_json(&mut self, reader: &mut Reader<'_>) -> Result<(), String> {
        if reader.peek() != Some(b'{') {
            return reader.skip().map(drop);
        }

        reader.members(|reader, name| {
            if let Some(field) = self.fields.iter_mut().find(|field| field.name == name) {
                field.has_occurred = true;
                if let Some(inside) = &mut field.inside {
                    return inside.note_json(reader);
                }
            }
            reader.skip().map(drop)
        })
    }

    fn note_values(&mut self, values: &[Value]) {
        self.has_occurred = true;
        for field in &mut self.fields {
            let value = &values[field.position];
            field.has_occurred |= !value.is_null();
            if let Some(inside) = &mut field.inside {
                inside.note_value(value);
            }
        }
    }

    fn note_columns(&mut self, columns: &mut [Builder], rows: &Range<usize>) {
        self.has_occurred = true;
        for field in &mut self.fields {
            let column = &mut columns[field.position];
            field.has_occurred |= column.tags()[rows.clone()].iter().any(|tag| *tag != Tag::Null);
            if let Some(inside) = &mut field.inside {
                inside.note_column(column, rows);
            }
        }
    }

    fn forget_found(&mut self) {
        self.fields.retain_mut(|field| {
            let Some(row) = field.inside.as_mut().map(Watch::row) else { return !field.has_occurred };
            row.forget_found();
            !field.has_occurred || !row.fields.is_empty()
        });
    }

    fn list_missing<'a>(&'a mut self, paths: &mut Vec<&'a str>) {
        if !self.has_occurred {
            paths.push(&self.prefix);
        }
        for field in &mut self.fields {
            if !field.has_occurred {
                paths.push(&field.path);
            }
            if let Some(inside) = &mut field.inside {
                inside.row().list_missing(paths);
            }
        }
    }
}
