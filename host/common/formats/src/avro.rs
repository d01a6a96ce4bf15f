//! Converts between Avro and JSON. `docs/connect/kafka-formats.md` has the JSON form of each type.
//!
//! Invariant: writing the JSON that was read gives the same value, in the same branch of each union.

mod branch;
mod columns;
pub mod encode;
mod evolve;
mod fit;
mod parse;
mod read;
mod retype;
mod row_type;
mod types;
mod write;

use std::sync::Arc;

use super::form::{Form, put_bytes};
use super::input::Input;
use super::json::Json;
use super::limits::{Steps, check_length};
use super::typed::{Chunk, RowType};
use columns::ColumnReader;
pub use fit::Fit;
use read::Reader;
use types::{Place, Type, Types};
use write::{Origin, Writer};

/// A schema, and those that it refers to.
#[derive(Debug, Clone)]
pub struct Schema {
    types: Types,
    root: Place,
}

impl Schema {
    /// Parses a schema and its dependencies. Each schema must come after the schemas that it refers to.
    pub fn parse<'a>(schemas: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let (types, root) = parse::parse(schemas)?;
        Ok(Self { types, root })
    }

    /// Returns the typed rows that hold its values.
    pub fn row_type(&self) -> Result<RowType, String> {
        row_type::of(&self.types, self.root)
    }

    pub fn has_records(&self) -> bool {
        self.types.records().next().is_some()
    }

    /// Gives the records that are read the fields that a newer schema has added or renamed.
    pub fn add_fields_of(&mut self, newer: &Self, form: Form) -> Result<(), String> {
        evolve::add_fields(&mut self.types, &newer.types, form)
    }

    /// Reads a complete value, and appends it as JSON.
    pub fn read(&self, value: &[u8], form: Form, out: &mut Vec<u8>) -> Result<(), String> {
        if self.is_bytes() {
            put_bytes(out, value);
            return check_length(out, "JSON");
        }
        let steps = &mut Steps::for_bytes(value.len());
        Reader { types: &self.types, form, input: Input(value), out, steps }.whole(self.root)
    }

    /// Refuses a schema whose values cannot become rows of the declared type.
    pub fn check(&self, declared: &RowType) -> Result<(), String> {
        columns::check(&self.types, self.root, declared)
    }

    /// Returns how well it holds rows of the declared type, or why it cannot hold them.
    pub fn fit(&self, declared: &RowType) -> Result<Fit, String> {
        fit::of(&self.types, self.root, declared)
    }

    /// Returns the full name of its outermost type.
    pub fn name(&self) -> &str {
        self.types.name(self.root)
    }

    /// Takes the first of several values that follow each other, and appends it as a row. After an error, the chunk is as before.
    pub fn read_row(&self, values: &mut &[u8], chunk: &mut Chunk) -> Result<(), String> {
        let (schema, rows) = (Arc::clone(&chunk.schema), chunk.len());
        let mut reader = ColumnReader::new(&self.types, Input(values));
        let read = reader.row(self.root, &schema, &mut chunk.rows);
        *values = &values[values.len() - reader.input.0.len()..];
        read.inspect_err(|_| chunk.rows.truncate(rows))
    }

    /// Reads dates and times as the text of typed rows, instead of as numbers.
    #[must_use]
    pub fn with_times_as_text(mut self) -> Self {
        self.types.has_times_as_text = true;
        self
    }

    /// Takes the first of several values that follow each other, as in a file, and appends it as JSON.
    pub fn read_next(&self, values: &mut &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        let steps = &mut Steps::for_bytes(0);
        let mut reader = Reader { types: &self.types, form: Form::default(), input: Input(values), out, steps };
        reader.value(self.root, 0)?;
        *values = &values[values.len() - reader.input.0.len()..];
        Ok(())
    }

    /// Encodes a JSON value as Avro, and appends it.
    /// If it is a typed row, its values are converted to the types of the schema.
    pub fn write(&self, json: &[u8], declared: Option<&RowType>, out: &mut Vec<u8>) -> Result<(), String> {
        let mut value = Json::parse(json)?;
        declared.map_or(Ok(()), |declared| retype::row(&self.types, self.root, declared, &mut value))?;
        if let (true, Some(text)) = (self.is_bytes(), value.text()) {
            out.extend(Origin::Record.bytes(text)?);
            return Ok(());
        }
        Writer::new(&self.types, out, &mut Steps::for_bytes(json.len())).value(self.root, &value, Origin::Record, 0)?;
        check_length(out, "Avro")
    }

    /// Confluent's serializers write a value of the schema `"bytes"` without its length.
    fn is_bytes(&self) -> bool {
        matches!(self.types.get(self.root), Type::Bytes)
    }
}

#[cfg(test)]
mod tests;
