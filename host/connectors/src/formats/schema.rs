//! A schema in one of the languages that registries support.

use std::fmt;

use serde::Deserialize;

use super::{avro, protobuf};

/// The language of a schema.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Language {
    #[default]
    Avro,
    Protobuf,
    #[serde(untagged)]
    Other(String),
}

impl fmt::Display for Language {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Avro => "Avro",
            Self::Protobuf => "Protobuf",
            Self::Other(other) => other,
        })
    }
}

#[derive(Debug, Clone)]
pub enum Schema {
    Avro(avro::Schema),
    Protobuf(protobuf::Schema),
}

impl Schema {
    /// Parses named schemas. A schema must come after its dependencies. The last schema defines the values.
    pub fn parse<'a>(
        language: &Language,
        schemas: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, String> {
        match language {
            Language::Avro => avro::Schema::parse(schemas.into_iter().map(|(_, text)| text)).map(Self::Avro),
            Language::Protobuf => protobuf::Schema::parse(schemas).map(Self::Protobuf),
            Language::Other(other) => Err(format!("the schema type {other} is not supported")),
        }
    }

    /// Reads a value, and appends it as JSON.
    pub fn read(&self, value: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Self::Avro(schema) => schema.read(value, out),
            Self::Protobuf(schema) => schema.read(value, out),
        }
    }

    /// Encodes a JSON value by the schema, and appends it.
    pub fn write(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Self::Avro(schema) => schema.write(json, out),
            Self::Protobuf(schema) => schema.write(json, out),
        }
    }
}
