//! Encodes an application's JSON records by a schema, prefixed with the schema's id.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::input::PREFIX_BYTES;
use super::registry::{Registry, RegistryOptions};
use super::schema::{Language, Schema, WriteOptions};
use crate::{ConnectorError, Reach};

/// Format of the values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum WrittenFormat {
    /// as the application returns them
    #[default]
    Raw,
    /// the application's JSON as Avro, preceded by the id of its schema, as Confluent's deserializers read it
    AvroConfluent,
    /// the application's JSON as Protobuf, preceded by the id of its schema
    ProtobufConfluent,
    /// the application's JSON, preceded by the id of its JSON Schema
    JsonConfluent,
}

impl WrittenFormat {
    /// Returns the language of the schemas, if the format has any.
    pub fn language(self) -> Option<Language> {
        match self {
            Self::Raw => None,
            Self::AvroConfluent => Some(Language::Avro),
            Self::ProtobufConfluent => Some(Language::Protobuf),
            Self::JsonConfluent => Some(Language::Json),
        }
    }
}

/// Encodes JSON as values of one schema.
pub struct Encoder {
    schema: Schema,
    prefix: [u8; PREFIX_BYTES],
}

impl Encoder {
    /// Fetches the newest schema of a subject.
    pub async fn open(
        language: Language,
        registry: &RegistryOptions,
        subject: &str,
        options: WriteOptions<'_>,
        reach: &Reach,
    ) -> Result<Self, ConnectorError> {
        let registry = Registry::open(registry, language, reach).await?;
        let (id, schema) = registry.newest(subject).await?;
        let schema = schema.map_err(|reason| ConnectorError::Service {
            message: format!("values cannot be written with the schemas of \"{subject}\": {reason}"),
            remedy: "register a schema of this format for the subject, or name another \"subject\"",
        })?;
        let schema = schema.write_with(options).map_err(|reason| ConnectorError::Service {
            message: format!("values cannot be written with schema {id} of \"{subject}\": {reason}"),
            remedy: match options.message {
                Some(_) => "set \"message\" to the full name of one of its messages",
                None => "simplify the schema, or write values unchecked with \"validate\": false",
            },
        })?;
        let [a, b, c, d] = id.to_be_bytes();
        Ok(Self { schema, prefix: [0, a, b, c, d] })
    }

    /// Encodes a JSON value, and appends it.
    pub fn encode(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        out.extend(self.prefix);
        self.schema.write(json, out)
    }
}
