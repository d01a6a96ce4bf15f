//! Encodes an application's JSON records by a schema, prefixed with the schema's id.

use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_formats::schema::{Language, Schema, WriteOptions};
use millrace_formats::typed::RowType;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::registry::{Registry, RegistryOptions};
use super::subject::Subject;

/// Format of the values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum WrittenFormat {
    /// the application's bytes, unchanged
    #[default]
    Raw,
    /// the application's JSON as Avro, preceded by the id of its schema, as Confluent's deserializers read it
    AvroConfluent,
    /// the application's JSON as Protobuf, preceded by the id of its schema
    ProtobufConfluent,
    /// the application's JSON, preceded by the id of its JSON Schema
    JsonConfluent,
    /// the application's JSON as Avro without a schema id, encoded with the option `schema`
    Avro,
}

impl WrittenFormat {
    /// Returns the language of the schemas, if the format takes them from a registry.
    pub fn language(self) -> Option<Language> {
        match self {
            Self::Raw | Self::Avro => None,
            Self::AvroConfluent => Some(Language::Avro),
            Self::ProtobufConfluent => Some(Language::Protobuf),
            Self::JsonConfluent => Some(Language::Json),
        }
    }
}

/// Encodes JSON as values of one schema.
pub struct Encoder {
    schema: Schema,
    prefix: Vec<u8>,
}

impl Encoder {
    /// Returns an encoder of Avro that names no schema.
    pub fn of_avro(schema: &str) -> Result<Self, String> {
        Ok(Self { schema: Schema::parse(&Language::Avro, [("schema", schema)])?, prefix: Vec::new() })
    }

    /// Returns an encoder for the schema that the subject chooses.
    pub async fn open(
        language: Language,
        registry: &RegistryOptions,
        subject: Subject<'_>,
        options: WriteOptions<'_>,
        policy: &AccessPolicy,
    ) -> Result<Self, ConnectorError> {
        let registry = Registry::open(registry, language.clone(), policy).await?;
        let (id, schema) = Box::pin(subject.schema(&registry, &language)).await?;
        let schema = schema.write_with(options).map_err(|reason| ConnectorError::Service {
            message: format!("values cannot be written with schema {id} of \"{}\": {reason}", subject.name),
            remedy: match options.message {
                Some(_) => "set \"message\" to the full name of a message type in the schema",
                None => "simplify the schema; an application can also disable validation with \"validate\": false",
            },
        })?;
        Ok(Self { schema, prefix: [&[0][..], &id.to_be_bytes()].concat() })
    }

    /// Makes an encoder of Avro take typed rows, whose values it converts to the types of its schema.
    #[must_use]
    pub fn with_rows(self, row_type: Option<&RowType>) -> Self {
        Self { schema: self.schema.with_rows(row_type.cloned().map(Into::into)), ..self }
    }

    /// Encodes a JSON value, and appends it.
    pub fn encode(&self, json: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        out.extend_from_slice(&self.prefix);
        self.schema.write(json, out)
    }
}
