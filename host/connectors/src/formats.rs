//! Formats of record values in services that store bytes, such as Kafka.
//!
//! Applications receive and return JSON, whichever format the service uses, because every language can read JSON. Raw
//! values pass through unchanged, and CSV becomes a list of fields.

mod avro;
mod csv;
mod encoder;
mod input;
mod line;
mod protobuf;
mod registry;
mod schema;

use std::collections::HashMap;

use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::{ConnectorError, Reach};
pub use csv::{COLUMNS_MAX, CsvParser, CsvRecord, CsvTexts, DELIMITER, Fed, bad_field_count, delimiter};
pub use encoder::{Encoder, WrittenFormat};
pub use line::{Line, LineEnd, too_long};
use registry::Registry;
pub use registry::RegistryOptions;
use schema::{Language, Schema};

/// Maximum number of schemas that a reader caches.
const SCHEMAS_MAX: usize = 10_000;

/// Length of the prefix that identifies a value's schema, in bytes: a zero byte and the schema id.
const PREFIX_BYTES: usize = 5;

/// Format of the values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ValueFormat {
    /// text or bytes
    #[default]
    Raw,
    /// a JSON value
    Json,
    /// a CSV record; the stream's format is `fields`
    Csv,
    /// a change of a database row, as Debezium writes it in JSON
    DebeziumJson,
    /// Avro, preceded by the id of its schema, as Confluent's serializers write it
    AvroConfluent,
    /// Protobuf, preceded by the id of its schema
    ProtobufConfluent,
    /// a change of a database row, as Debezium writes it in Avro
    DebeziumAvroConfluent,
}

impl ValueFormat {
    /// Returns the language of the schemas that values refer to, if any.
    fn language(self) -> Option<Language> {
        match self {
            Self::Raw | Self::Json | Self::Csv | Self::DebeziumJson => None,
            Self::AvroConfluent | Self::DebeziumAvroConfluent => Some(Language::Avro),
            Self::ProtobufConfluent => Some(Language::Protobuf),
        }
    }

    /// Returns whether values refer to schemas.
    pub fn has_schemas(self) -> bool {
        self.language().is_some()
    }

    fn is_change(self) -> bool {
        matches!(self, Self::DebeziumJson | Self::DebeziumAvroConfluent)
    }
}

/// Reads values.
pub struct Decoder {
    format: ValueFormat,
    registry: Option<Registry>,
    /// For each schema id: the schema, or the reason why it is unusable.
    schemas: HashMap<u32, Result<Schema, String>>,
    csv: CsvTexts,
    text: Vec<u8>,
}

/// The fields that distinguish a change from other JSON objects.
#[derive(Deserialize)]
struct Envelope<'a> {
    op: Option<IgnoredAny>,
    /// The change, if `schemas.enable` is set.
    #[serde(borrow)]
    payload: Option<&'a RawValue>,
}

impl Decoder {
    pub async fn open(
        format: ValueFormat,
        delimiter: u8,
        registry: Option<&RegistryOptions>,
        reach: &Reach,
    ) -> Result<Self, ConnectorError> {
        let registry = match (registry, format.language()) {
            (Some(options), Some(language)) => Some(Registry::open(options, language, reach).await?),
            _ => None,
        };
        Ok(Self { format, registry, schemas: HashMap::new(), csv: CsvTexts::new(delimiter), text: Vec::new() })
    }

    /// Returns the id of the value's schema if it is not cached. The caller must then [`fetch`](Self::fetch) it.
    #[inline]
    pub fn missing_schema(&self, value: &[u8]) -> Option<u32> {
        if !self.format.has_schemas() {
            return None;
        }
        schema_of(value).map(|(id, _)| id).filter(|id| !self.schemas.contains_key(id))
    }

    /// Fetches a schema.
    pub async fn fetch(&mut self, id: u32) -> Result<(), ConnectorError> {
        let Some(registry) = &self.registry else { return Ok(()) };
        let schema = registry.schema(id).await?;
        if self.schemas.len() >= SCHEMAS_MAX {
            self.schemas.clear();
        }
        self.schemas.insert(id, schema);
        Ok(())
    }

    /// Returns whether the application gets values unchanged.
    pub fn is_raw(&self) -> bool {
        matches!(self.format, ValueFormat::Raw)
    }

    /// Decodes a value into the application's payload, or returns why the value cannot be read.
    #[inline]
    pub fn decode<'a>(&'a mut self, value: &'a [u8]) -> Result<&'a [u8], String> {
        let text = match self.format {
            ValueFormat::Raw => return Ok(value),
            ValueFormat::Json => {
                serde_json::from_slice::<IgnoredAny>(value).map_err(|error| error.to_string())?;
                return Ok(value);
            }
            ValueFormat::Csv => {
                self.text.clear();
                self.csv.read(value, &mut self.text)?;
                return Ok(&self.text);
            }
            ValueFormat::DebeziumJson => value,
            ValueFormat::AvroConfluent | ValueFormat::ProtobufConfluent | ValueFormat::DebeziumAvroConfluent => {
                let (id, value) = schema_of(value).ok_or("it does not begin with a schema id")?;
                let schema = self.schemas.get(&id).ok_or("its schema is not known")?.as_ref()?;
                self.text.clear();
                schema.read(value, &mut self.text)?;
                &self.text
            }
        };
        if self.format.is_change() { change(text) } else { Ok(text) }
    }
}

/// Splits a value into its schema id and the rest.
fn schema_of(value: &[u8]) -> Option<(u32, &[u8])> {
    let (prefix, value) = value.split_first_chunk::<PREFIX_BYTES>()?;
    let [0, id @ ..] = prefix else { return None };
    Some((u32::from_be_bytes(*id), value))
}

/// Returns the change in a Debezium envelope.
fn change(text: &[u8]) -> Result<&[u8], String> {
    let envelope: Envelope<'_> = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    match envelope {
        Envelope { op: Some(_), .. } => Ok(text),
        Envelope { payload: Some(payload), .. } => {
            let inner: Envelope<'_> = serde_json::from_str(payload.get()).map_err(|error| error.to_string())?;
            inner.op.map(|_| payload.get().as_bytes()).ok_or_else(no_change)
        }
        _ => Err(no_change()),
    }
}

fn no_change() -> String {
    "it is not a Debezium change event: it has no \"op\"".to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn decoder(format: ValueFormat) -> Decoder {
        Decoder { format, registry: None, schemas: HashMap::new(), csv: CsvTexts::new(DELIMITER), text: Vec::new() }
    }

    #[test]
    fn json_is_checked_and_stays_as_it_is() {
        let mut json = decoder(ValueFormat::Json);
        assert_eq!(json.decode(b" {\"a\": 1}").unwrap(), b" {\"a\": 1}");
        assert!(json.decode(b"{\"a\"").unwrap_err().contains("EOF"));
        assert_eq!(decoder(ValueFormat::Raw).decode(b"{\"a\"").unwrap(), b"{\"a\"");
    }

    #[test]
    fn a_change_is_taken_out_of_its_envelope() {
        let mut changes = decoder(ValueFormat::DebeziumJson);
        let bare = br#"{"before": null, "after": {"id": 1}, "op": "c"}"#;
        assert_eq!(changes.decode(bare).unwrap(), bare);
        let wrapped = [br#"{"schema": {"type": "struct"}, "payload": "#, &bare[..], b"}"].concat();
        assert_eq!(changes.decode(&wrapped).unwrap(), bare);
        for wrong in ["{}", r#"{"payload": {"id": 1}}"#, r#"{"payload": null}"#, "[1]"] {
            assert!(changes.decode(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn values_name_their_schemas() {
        let mut avro = decoder(ValueFormat::AvroConfluent);
        let value = [0, 0, 0, 1, 2, 6];
        assert_eq!(
            (avro.missing_schema(&value), avro.missing_schema(b"{}"), avro.missing_schema(b"{\"a\":1}")),
            (Some(258), None, None)
        );
        assert!(avro.decode(b"{}").unwrap_err().contains("a schema id"));
        avro.schemas.insert(258, Schema::parse(&Language::Avro, [("", "int")]));
        assert_eq!((avro.missing_schema(&value), avro.decode(&value).unwrap()), (None, &b"3"[..]));
        avro.schemas.insert(258, Err("it is gone".to_owned()));
        assert_eq!(avro.decode(&value).unwrap_err(), "it is gone");
    }
}
