//! A schema in one of the languages that registries support.

use std::fmt;
use std::sync::Arc;

use serde::Deserialize;

use super::form::Form;
use super::limits::{SCHEMA_BYTES_MAX, check_length};
use super::typed::{Chunk, RowType};
use super::{avro, json_schema, protobuf};

/// The language of a schema.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Language {
    #[default]
    Avro,
    Protobuf,
    Json,
    #[serde(untagged)]
    Other(String),
}

impl fmt::Display for Language {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Avro => "Avro",
            Self::Protobuf => "Protobuf",
            Self::Json => "JSON Schema",
            Self::Other(other) => other,
        })
    }
}

/// How JSON becomes values.
#[derive(Debug, Clone, Copy)]
pub struct WriteOptions<'a> {
    /// Protobuf: the message of values that name none, instead of the first.
    pub message: Option<&'a str>,
    /// JSON Schema: whether values are checked.
    pub validate: bool,
}

/// Converts between the values of a schema and JSON.
#[derive(Debug, Clone)]
pub struct Schema {
    codec: Codec,
    form: Form,
    /// The declared type, if values are typed rows.
    rows: Option<Arc<RowType>>,
    text_bytes: usize,
}

#[derive(Debug, Clone)]
enum Codec {
    Avro(avro::Schema),
    Protobuf(protobuf::Schema),
    Json(json_schema::Schema),
}

impl Schema {
    /// Parses named schemas. A schema must come after its dependencies. The last schema defines the values.
    pub fn parse<'a>(
        language: &Language,
        schemas: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, String> {
        let schemas: Vec<_> = schemas.into_iter().collect();
        let text_bytes = schemas.iter().map(|(_, text)| text.len()).sum();
        if text_bytes > SCHEMA_BYTES_MAX {
            return Err(format!("with its references it has {text_bytes} bytes, but the limit is {SCHEMA_BYTES_MAX}"));
        }
        let codec = match language {
            Language::Avro => Codec::Avro(avro::Schema::parse(schemas.into_iter().map(|(_, text)| text))?),
            Language::Protobuf => Codec::Protobuf(protobuf::Schema::parse(schemas)?),
            Language::Json => Codec::Json(json_schema::Schema::parse(schemas)?),
            Language::Other(other) => return Err(format!("the schema type {other} is not supported")),
        };
        Ok(Self { codec, form: Form::default(), rows: None, text_bytes })
    }

    /// Returns the length of the texts that it was parsed from.
    pub fn text_bytes(&self) -> usize {
        self.text_bytes
    }

    /// Sets the form of the JSON that values are read as.
    #[must_use]
    pub fn read_in(self, form: Form) -> Self {
        Self { form, ..self }
    }

    /// Makes Avro's values typed rows of this type, when they are read and when they are written.
    #[must_use]
    pub fn with_rows(self, rows: Option<Arc<RowType>>) -> Self {
        Self { rows, ..self }
    }

    /// Returns the typed rows that hold its values.
    pub fn row_type(&self) -> Result<RowType, String> {
        match &self.codec {
            Codec::Avro(schema) => schema.row_type(),
            Codec::Protobuf(_) | Codec::Json(_) => Err("it is not an Avro schema".to_owned()),
        }
    }

    pub fn as_avro(&self) -> Option<&avro::Schema> {
        match &self.codec {
            Codec::Avro(schema) => Some(schema),
            Codec::Protobuf(_) | Codec::Json(_) => None,
        }
    }

    /// Returns whether a newer schema could add fields to the values.
    pub fn can_gain_fields(&self) -> bool {
        match &self.codec {
            Codec::Avro(schema) => schema.has_records(),
            Codec::Protobuf(_) => true,
            Codec::Json(_) => false,
        }
    }

    /// Gives the values that are read the fields that a newer schema has added, with their defaults.
    pub fn add_fields_of(&mut self, newer: &Self) -> Result<(), String> {
        self.text_bytes += newer.text_bytes;
        match (&mut self.codec, &newer.codec) {
            (Codec::Avro(older), Codec::Avro(newer)) => older.add_fields_of(newer, self.form)?,
            (Codec::Protobuf(older), Codec::Protobuf(newer)) => older.add_fields_of(newer),
            _ => {}
        }
        Ok(())
    }

    /// Sets how values are written.
    pub fn write_with(mut self, options: WriteOptions<'_>) -> Result<Self, String> {
        match (&mut self.codec, options.message) {
            (Codec::Protobuf(schema), Some(message)) => schema.write_as(message)?,
            (Codec::Json(schema), _) if options.validate => schema.validate_values()?,
            _ => {}
        }
        Ok(self)
    }

    /// Reads a value, and appends it as JSON.
    pub fn read(&self, value: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        self.read_counting(value, out, &mut Vec::new())
    }

    /// As [`Self::read`], and appends the value's [rounded fields](Chunk::rounded_values) to `rounded`.
    pub fn read_counting(
        &self,
        value: &[u8],
        out: &mut Vec<u8>,
        rounded: &mut Vec<(String, u64)>,
    ) -> Result<(), String> {
        match &self.codec {
            Codec::Avro(schema) if let Some(rows) = &self.rows => {
                let (mut chunk, mut rest) = (Chunk::new(Arc::clone(rows)), value);
                schema.read_row(&mut rest, &mut chunk)?;
                chunk.put_json(0, out);
                rounded.extend(chunk.rounded_values());
                if rest.is_empty() {
                    check_length(out, "JSON")
                } else {
                    Err(format!("it has {} trailing bytes", rest.len()))
                }
            }
            Codec::Avro(schema) => schema.read(value, self.form, out),
            Codec::Protobuf(schema) => schema.read(value, self.form, out),
            Codec::Json(_) => json_schema::Schema::read(value, out),
        }
    }

    /// Encodes a JSON value by the schema, and appends it.
    pub fn write(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        match &self.codec {
            Codec::Avro(schema) => schema.write(json, self.rows.as_deref(), out),
            Codec::Protobuf(schema) => schema.write(json, out),
            Codec::Json(schema) => schema.write(json, out),
        }
    }
}
