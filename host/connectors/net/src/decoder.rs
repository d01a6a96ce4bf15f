//! Decodes the values of records into what the application gets, and caches the schemas that they name.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_connector_api::{AccessPolicy, ConnectorError, DataCounter};
use millrace_formats::connect::{change, check_change};
use millrace_formats::csv::CsvTexts;
use millrace_formats::form::Form;
use millrace_formats::input::split_schema_id;
use millrace_formats::json::checked;
use millrace_formats::schema::{Language, Schema};
use millrace_formats::typed::{Kind, RowType};
use millrace_wire::encode_fields;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::registry::{Registry, RegistryOptions};

/// Maximum number of schemas that a reader caches, and the maximum length of their texts, in bytes.
const SCHEMAS_MAX: usize = 10_000;
const SCHEMAS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// How long a reader remembers that the registry has no schema of an id.
const UNKNOWN_FOR: Duration = Duration::from_millis(500);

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
    /// a Debezium change event in JSON
    DebeziumJson,
    /// Avro, preceded by the id of its schema, as Confluent's serializers write it
    AvroConfluent,
    /// Protobuf, preceded by the id of its schema
    ProtobufConfluent,
    /// a Debezium change event in Avro
    DebeziumAvroConfluent,
    /// JSON, preceded by the id of its JSON Schema
    JsonConfluent,
    /// Avro without a schema id, decoded with the option `schema`
    Avro,
}

impl ValueFormat {
    /// Returns the language of the schemas that values refer to, if any.
    fn language(self) -> Option<Language> {
        match self {
            Self::Raw | Self::Json | Self::Csv | Self::DebeziumJson | Self::Avro => None,
            Self::AvroConfluent | Self::DebeziumAvroConfluent => Some(Language::Avro),
            Self::ProtobufConfluent => Some(Language::Protobuf),
            Self::JsonConfluent => Some(Language::Json),
        }
    }

    /// Returns whether values refer to schemas.
    pub fn has_schemas(self) -> bool {
        self.language().is_some()
    }

    /// Returns the columns that the newest schema of a subject gives the rows.
    pub async fn row_type(
        self,
        registry: Option<&RegistryOptions>,
        subject: &str,
        policy: &AccessPolicy,
    ) -> Result<RowType, ConnectorError> {
        let Some((options, language)) = registry.zip(self.language()) else {
            return Err(ConnectorError::no_schema(
                "they cannot be inferred because its format does not use a schema registry",
            ));
        };
        let (_, schema) = Registry::open(options, language, policy).await?.newest(subject).await?;
        let row_type = schema.and_then(|schema| schema.row_type()).and_then(|row| {
            match (self, row.position("after").map(|at| &row.fields()[at].of.kind)) {
                (Self::DebeziumAvroConfluent, Some(Kind::Row(after))) => Ok(after.clone()),
                (Self::DebeziumAvroConfluent, _) => Err("it has no record \"after\"".to_owned()),
                _ => Ok(row),
            }
        });
        row_type.map_err(|why| {
            ConnectorError::no_schema(format!("they cannot be inferred from the schema of \"{subject}\": {why}"))
        })
    }

    /// Returns whether values are Avro or Protobuf, which need their schemas to become JSON.
    fn is_binary(self) -> bool {
        matches!(self.language(), Some(Language::Avro | Language::Protobuf))
    }
}

/// How values become JSON.
#[derive(Debug, Clone, Default)]
pub struct ReadOptions {
    pub form: Form,
    /// Whether older values get the fields that the subject's newest schema has added; they do unless set.
    pub defaults: Option<bool>,
    /// `TOPIC-value` unless set.
    pub subject: Option<String>,
    /// The schema of the format `avro`.
    pub schema: Option<String>,
    /// The declared type, if Avro becomes typed rows.
    pub row_type: Option<Arc<RowType>>,
}

impl ReadOptions {
    /// Refuses options that would have no effect.
    pub fn check(&self, format: ValueFormat) -> Result<(), String> {
        if self.schema.is_some() != (format == ValueFormat::Avro) {
            return Err(
                "option \"schema\": it is required for the format \"avro\", and not allowed for others".to_owned()
            );
        }
        self.own_schema()?;
        let has_types = matches!(format, ValueFormat::Avro | ValueFormat::DebeziumJson);
        if self.row_type.is_some() && !has_types && format.language() != Some(Language::Avro) {
            return Err("option \"row-type\": it applies only to Avro and Debezium formats".to_owned());
        }
        let set = [
            ("defaults", self.defaults.is_some()),
            ("subject", self.subject.is_some()),
            ("type-names", self.form.type_names && format != ValueFormat::Avro),
            (
                "decimal-strings",
                self.form.decimal_strings && !matches!(format, ValueFormat::DebeziumJson | ValueFormat::Avro),
            ),
        ];
        match set.into_iter().find(|(_, is_set)| *is_set && !format.is_binary()) {
            Some((option, _)) => Err(format!("option \"{option}\": it does not apply to this \"format\"")),
            None if self.subject.is_some() && self.defaults == Some(false) => {
                Err("option \"subject\": it has no effect without \"defaults\"".to_owned())
            }
            None => Ok(()),
        }
    }

    fn own_schema(&self) -> Result<Option<Schema>, String> {
        let parsed = self.schema.as_deref().map(|text| Schema::parse(&Language::Avro, [("schema", text)])).transpose();
        Ok(parsed
            .map_err(|reason| format!("option \"schema\": {reason}"))?
            .map(|schema| schema.read_in(self.form).with_rows(self.row_type.clone())))
    }
}

/// Reads values.
pub struct Decoder {
    format: ValueFormat,
    options: ReadOptions,
    registry: Option<Registry>,
    own_schema: Option<Schema>,
    declared: Option<Kind>,
    /// For each schema id and topic: the schema, or the reason why it is unusable. Each topic has its own newest schema.
    schemas: BTreeMap<(u32, Arc<str>), Result<Schema, String>>,
    schemas_bytes: usize,
    /// When the registry last said that it has no schema of an id.
    unknown: BTreeMap<u32, Instant>,
    /// The data counters that the task has not taken yet.
    counts: BTreeMap<String, u64>,
    csv: CsvTexts,
    text: Vec<u8>,
}

impl Decoder {
    pub async fn open(
        format: ValueFormat,
        options: ReadOptions,
        delimiter: u8,
        registry: Option<&RegistryOptions>,
        policy: &AccessPolicy,
    ) -> Result<Self, ConnectorError> {
        let registry = match (registry, format.language()) {
            (Some(options), Some(language)) => Some(Registry::open(options, language, policy).await?),
            _ => None,
        };
        let (schemas, csv) = (BTreeMap::new(), CsvTexts::new(delimiter));
        let own_schema =
            options.own_schema().map_err(|message| ConnectorError::Service { message, remedy: "correct it" })?;
        let mut decoder = Self {
            own_schema: None,
            declared: options.row_type.as_deref().cloned().map(Kind::Row),
            format,
            options,
            registry,
            schemas,
            schemas_bytes: 0,
            unknown: BTreeMap::new(),
            counts: BTreeMap::new(),
            csv,
            text: Vec::new(),
        };
        decoder.own_schema = own_schema.inspect(|schema| decoder.count_missing_fields(schema));
        Ok(decoder)
    }

    /// The application gets null for a declared field that a schema lacks, so only the decoder can tell.
    fn count_missing_fields(&mut self, schema: &Schema) {
        let Some(declared) = &self.declared else { return };
        let mut missing = Vec::new();
        if let Ok(stored) = schema.row_type() {
            declared.add_missing_fields(&Kind::Row(stored), "", &mut missing);
        }

        let row_prefix = self.row_prefix();
        let paths = missing.iter().filter_map(|path| path.strip_prefix(row_prefix));
        let misses = paths.map(|path| DataCounter::ColumnMisses.about(path));
        for name in misses.chain([DataCounter::ColumnChecks.about("")]) {
            *self.counts.entry(name).or_default() += 1;
        }
    }

    fn count_rounded(&mut self, rounded: &[(String, u64)]) {
        for (path, count) in rounded {
            if let Some(column) = path.strip_prefix(self.row_prefix()) {
                *self.counts.entry(DataCounter::RoundedValues.about(column)).or_default() += *count;
            }
        }
    }

    /// Returns what the paths of the table's columns begin with in a value.
    fn row_prefix(&self) -> &'static str {
        if self.format == ValueFormat::DebeziumAvroConfluent { "after." } else { "" }
    }

    /// Returns what to add to the source's accumulators since the last call.
    pub fn take_counts(&mut self) -> Vec<(String, u64)> {
        std::mem::take(&mut self.counts).into_iter().collect()
    }

    /// Returns the id of the value's schema if it is not cached. The caller must then [`fetch`](Self::fetch) it.
    #[inline]
    pub fn missing_schema(&self, topic: &Arc<str>, value: &[u8]) -> Option<u32> {
        if !self.format.has_schemas() {
            return None;
        }
        let (id, _) = split_schema_id(value)?;
        let is_answered = self.schemas.contains_key(&(id, Arc::clone(topic)))
            || self.unknown.get(&id).is_some_and(|at| at.elapsed() < UNKNOWN_FOR);
        (!is_answered).then_some(id)
    }

    /// Fetches a schema.
    pub async fn fetch(&mut self, topic: &Arc<str>, id: u32) -> Result<(), ConnectorError> {
        let Some(registry) = &mut self.registry else { return Ok(()) };
        let Some(schema) = registry.schema(id).await? else {
            self.unknown.retain(|_, at| at.elapsed() < UNKNOWN_FOR);
            self.unknown.insert(id, Instant::now());
            return Ok(());
        };
        let mut schema =
            schema.map(|schema| schema.read_in(self.options.form).with_rows(self.options.row_type.clone()));
        if let Ok(schema) = &schema {
            self.count_missing_fields(schema);
        }
        if let Ok(older) = &mut schema
            && let Some(registry) = &self.registry
            && self.options.defaults != Some(false)
            && older.can_gain_fields()
            && let Some(newest) = self.newest(registry, topic, id).await?
        {
            self.count_missing_fields(&newest);
            if let Err(reason) = older.add_fields_of(&newest) {
                schema = Err(format!("the defaults of the newest schema cannot be added to schema {id}: {reason}"));
            }
        }
        let bytes = schema.as_ref().map_or(0, Schema::text_bytes);
        if self.schemas.len() >= SCHEMAS_MAX || self.schemas_bytes + bytes > SCHEMAS_BYTES_MAX {
            self.schemas.clear();
            self.schemas_bytes = 0;
        }
        self.schemas_bytes += bytes;
        self.schemas.insert((id, Arc::clone(topic)), schema);
        Ok(())
    }

    /// Returns the schema whose added fields the values of schema `id` get, if any.
    async fn newest(&self, registry: &Registry, topic: &str, id: u32) -> Result<Option<Schema>, ConnectorError> {
        let Some(subject) = &self.options.subject else {
            // Producers may name their subjects otherwise, so it is no error if this one is not there.
            return registry.newest_other_than(id, &format!("{topic}-value")).await;
        };
        registry.newest(subject).await?.1.map(Some).map_err(|reason| ConnectorError::Service {
            message: format!("values cannot be read with the defaults of \"{subject}\": {reason}"),
            remedy: "register a schema of this format under the subject, or choose another \"subject\"",
        })
    }

    /// Returns whether the application gets values unchanged.
    pub fn is_raw(&self) -> bool {
        matches!(self.format, ValueFormat::Raw)
    }

    /// Decodes a value into the application's payload, or returns why the value cannot be read. That includes a missing
    /// schema.
    #[inline]
    pub fn decode<'a>(&'a mut self, topic: &Arc<str>, value: &'a [u8]) -> Result<&'a [u8], String> {
        self.text.clear();
        let mut rounded = Vec::new();
        match self.format {
            ValueFormat::Raw => Ok(value),
            ValueFormat::Json => checked(value).map(str::as_bytes).map_err(|reason| not_json(value, reason)),
            ValueFormat::Csv => {
                self.csv.read(value, |record| {
                    let fields = (0..record.len()).map(|at| record.field(at));
                    encode_fields(fields, &mut self.text).map_err(|error| error.to_string())
                })?;
                Ok(&self.text)
            }
            ValueFormat::DebeziumJson => change(value, self.options.form, self.declared.as_ref(), &mut self.text)
                .map_err(|reason| not_json(value, reason)),
            ValueFormat::Avro => {
                let schema = self.own_schema.as_ref().ok_or("the format has no schema")?;
                schema.read_counting(value, &mut self.text, &mut rounded)?;
                self.count_rounded(&rounded);
                Ok(&self.text)
            }
            ValueFormat::AvroConfluent
            | ValueFormat::ProtobufConfluent
            | ValueFormat::DebeziumAvroConfluent
            | ValueFormat::JsonConfluent => {
                let (id, value) = split_schema_id(value).ok_or("it does not begin with a schema id")?;
                let schema = self.schemas.get(&(id, Arc::clone(topic)));
                let schema = schema.ok_or_else(|| format!("the schema registry has no schema {id}"))?.as_ref()?;
                schema.read_counting(value, &mut self.text, &mut rounded)?;
                self.count_rounded(&rounded);
                if self.format == ValueFormat::DebeziumAvroConfluent {
                    check_change(&self.text)?;
                }
                Ok(&self.text)
            }
        }
    }
}

/// Gives a better reason than the parser's for a value that needs a registry.
fn not_json(value: &[u8], reason: String) -> String {
    split_schema_id(value).map_or(reason, |(id, _)| {
        format!("it begins with the schema id {id}, so it needs a format such as \"json-confluent\"")
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_formats::csv::DELIMITER;
    use millrace_test_http::{Server, response};
    use serde_json::json;

    use super::*;

    async fn decoder(format: ValueFormat) -> Decoder {
        Decoder::open(format, ReadOptions::default(), DELIMITER, None, &AccessPolicy::none()).await.unwrap()
    }

    #[tokio::test]
    async fn json_is_checked_and_stays_as_it_is() {
        let (mut json, topic) = (decoder(ValueFormat::Json).await, Arc::from("t"));
        assert_eq!(json.decode(&topic, b" {\"a\": 1}").unwrap(), b" {\"a\": 1}");
        assert!(json.decode(&topic, b"{\"a\"").unwrap_err().contains("EOF"));
        assert!(json.decode(&topic, b"\"caf\xe9\"").unwrap_err().contains("not JSON"));
        assert!(json.decode(&topic, b"\0\0\0\0\x07{}").unwrap_err().contains("\"json-confluent\""));
        assert_eq!(decoder(ValueFormat::Raw).await.decode(&topic, b"{\"a\"").unwrap(), b"{\"a\"");
    }

    #[tokio::test]
    async fn values_name_their_schemas() {
        let (mut avro, topic) = (decoder(ValueFormat::AvroConfluent).await, Arc::from("t"));
        let value = [0, 0, 0, 1, 2, 6];
        let missing = [&value[..], b"{}", b"{\"a\":1}"].map(|value| avro.missing_schema(&topic, value));
        assert_eq!(missing, [Some(258), None, None]);
        assert!(avro.decode(&topic, b"{}").unwrap_err().contains("a schema id"));
        avro.schemas.insert((258, Arc::clone(&topic)), Schema::parse(&Language::Avro, [("", "int")]));
        assert_eq!((avro.missing_schema(&topic, &value), avro.decode(&topic, &value).unwrap()), (None, &b"3"[..]));
        assert_eq!(avro.missing_schema(&Arc::from("other"), &value), Some(258));
        avro.schemas.insert((258, Arc::clone(&topic)), Err("it is gone".to_owned()));
        assert_eq!(avro.decode(&topic, &value).unwrap_err(), "it is gone");
    }

    #[tokio::test]
    async fn a_schema_that_comes_late_is_waited_for_once_and_then_asked_for_again() {
        let none = response("404 Not Found", r#"{"error_code": 40403}"#);
        let int = response("200 OK", r#"{"schema": "int"}"#);
        let server = Server::answering([&none, &int, &none, &none, &none, &none, &none, &int].map(String::clone)).await;
        let registry = serde_json::from_value(json!({"url": server.origin})).unwrap();
        let (format, policy, topic) = (ValueFormat::AvroConfluent, server.policy(), Arc::from("t"));
        let mut decoder =
            Decoder::open(format, ReadOptions::default(), DELIMITER, Some(&registry), &policy).await.unwrap();
        for (id, is_found) in [(1_u32, true), (2, false), (3, false), (u32::MAX, false), (2, true)] {
            let value = [&[0][..], &id.to_be_bytes(), &[6]].concat();
            tokio::time::sleep(if is_found { UNKNOWN_FOR } else { Duration::ZERO }).await;
            assert_eq!(decoder.missing_schema(&topic, &value), Some(id));
            decoder.fetch(&topic, id).await.unwrap();
            let expected =
                if is_found { Ok(&b"3"[..]) } else { Err(format!("the schema registry has no schema {id}")) };
            assert_eq!(decoder.decode(&topic, &value), expected);
        }
    }

    /// Reads a record of schema 1, while the registry gives this answer about the newest schema.
    async fn read_older(options: ReadOptions, newest: String) -> Result<String, String> {
        let older = json!({"type": "record", "name": "C", "fields": [{"name": "id", "type": "long"}]});
        let older = response("200 OK", &json!({ "schema": older.to_string() }).to_string());
        let server = Server::answering([older, newest]).await;
        let registry = serde_json::from_value(json!({"url": server.origin, "retry-timeout": "20 ms"})).unwrap();
        let (format, policy, topic) = (ValueFormat::AvroConfluent, server.policy(), Arc::from("t"));
        let mut decoder = Decoder::open(format, options, DELIMITER, Some(&registry), &policy).await.unwrap();
        decoder.fetch(&topic, 1).await.map_err(|error| error.to_string())?;
        Ok(String::from_utf8(decoder.decode(&topic, b"\0\0\0\0\x01\x02").unwrap().to_vec()).unwrap())
    }

    #[tokio::test]
    async fn older_records_get_defaults_unless_the_registry_says_that_it_has_none_for_the_job() {
        let fields = json!([{"name": "id", "type": "long"}, {"name": "name", "type": "string", "default": "unknown"}]);
        let newest = json!({"type": "record", "name": "C", "fields": fields}).to_string();
        let newest = response("200 OK", &json!({"id": 2, "schema": newest}).to_string());
        let usual = ReadOptions::default;
        assert_eq!(read_older(usual(), newest.clone()).await.unwrap(), r#"{"id":1,"name":"unknown"}"#);
        assert_eq!(read_older(ReadOptions { defaults: Some(false), ..usual() }, newest).await.unwrap(), r#"{"id":1}"#);
        for (status, code) in [("404 Not Found", 40401), ("403 Forbidden", 40301)] {
            let refusal = response(status, &json!({ "error_code": code }).to_string());
            assert_eq!(read_older(usual(), refusal.clone()).await.unwrap(), r#"{"id":1}"#);
            assert!(read_older(ReadOptions { subject: Some("s".to_owned()), ..usual() }, refusal).await.is_err());
        }
        let outage = read_older(usual(), response("503 Service Unavailable", "")).await;
        assert!(outage.unwrap_err().contains("was unavailable"));
    }
}
