//! The options of the `kafka` sink.

use millrace_connector_api::options::first_fault;
use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_connector_net::{Encoder, RegistryOptions, Subject, WrittenFormat};
use millrace_formats::schema::WriteOptions;
use millrace_formats::typed::RowType;
use millrace_kafka::{Compression, ProducerSettings};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::columns::Column;
use crate::pasted::{self, Side};
use crate::properties::Properties;
use crate::registry_option::check_registry;
use crate::topic_name::check_topic_name;

/// Default time limit of a transaction, in milliseconds: the maximum that brokers allow by default.
const TRANSACTION_TIMEOUT_MS: u64 = 900_000;

/// Delivery guarantee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    /// `read_committed` consumers see each record once, after the next checkpoint
    #[default]
    ExactlyOnce,
    /// consumers see records immediately, and may see duplicates after a failure
    AtLeastOnce,
}

/// Compression of batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum CompressionType {
    /// none
    #[default]
    None,
    /// gzip
    Gzip,
    /// Snappy
    Snappy,
    /// LZ4
    Lz4,
    /// Zstandard
    Zstd,
}

/// How the partition is chosen if a record does not specify one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Partitioner {
    /// by the hash of the key, as in other Kafka clients; records without a key switch partition after each batch
    #[default]
    Key,
    /// one partition for each subtask
    Fixed,
}

/// What to do if a checkpointed transaction cannot be committed, because Kafka aborted it or its outcome is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Lost {
    /// fail the job and report the affected records
    #[default]
    Fail,
    /// log the loss and continue
    Log,
    /// log and continue if the outcome is unknown, but fail if the transaction was aborted
    LogUnknown,
    /// copy the aborted records from Kafka's log into the next transaction, and fail if that is not possible
    Rewrite,
}

/// Writes records to Apache Kafka topics.
///
/// Each record becomes the value of a Kafka record, unless `fields` is set. To see each record exactly once, consumers
/// must set `isolation.level=read_committed`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SinkOptions {
    /// Topic to write to. Required unless each record specifies its topic. The brokers may create it automatically.
    pub topic: Option<String>,
    /// Alternative to `topic` for change data capture. As in Debezium, each change event goes to the topic
    /// `PREFIX.SCHEMA.TABLE`, keyed by the row's key. The source must have
    /// [`describe`](../reference/postgres.md#following-a-database) enabled.
    pub topic_prefix: Option<String>,
    /// Whether to [pause a table](mirror-reference.md#consuming-a-kafka-mirror) whose topic cannot take its records,
    /// instead of failing the job, and to repair invalid topic names. Requires `topic-prefix` and parallelism 1.
    #[serde(default)]
    pub pause_tables: bool,
    /// Kafka client properties, as a table or as the contents of a properties file. In addition to those below, you can
    /// [paste the configuration](../reference/kafka.md#pasting-a-configuration) of another Kafka client.
    pub properties: Properties,
    /// Delivery guarantee.
    #[serde(default)]
    pub guarantee: Guarantee,
    /// Format of the values.
    #[serde(default)]
    pub format: WrittenFormat,
    /// Schema registry for the `*-confluent` formats. The sink fetches the subject's latest schema when the job starts.
    pub schema_registry: Option<RegistryOptions>,
    /// Registry subject of the value schema. Defaults to `TOPIC-value`.
    pub subject: Option<String>,
    /// Value schema, which the sink registers if the subject has none, or if its latest one cannot hold `row-type`.
    /// Required for the format `avro`.
    pub schema: Option<String>,
    /// Format of the keys, if `fields` includes `key`.
    #[serde(default)]
    pub key_format: WrittenFormat,
    /// Registry subject of the key schema. Defaults to `TOPIC-key`.
    pub key_subject: Option<String>,
    /// Like `schema`, but for keys.
    pub key_schema: Option<String>,
    /// Avro: field names and types of the input. Records are then typed rows, which the sink converts to the Avro
    /// schema's types.
    pub row_type: Option<RowType>,
    /// Like `row-type`, but for keys.
    pub key_row_type: Option<RowType>,
    /// Protobuf: the message type for records without a `"@type"` field. Defaults to the first message in the schema.
    pub message: Option<String>,
    /// `json-confluent`: whether records are checked against the schema.
    #[schemars(extend("default" = true))]
    pub validate: Option<bool>,
    /// Parts of a Kafka record to write; by default only the value. If set, the stream's format is `fields`.
    #[serde(default)]
    pub fields: Vec<Column>,
    /// How the partition is chosen if a record does not specify one.
    #[serde(default)]
    pub partitioner: Partitioner,
    /// Compression of batches.
    #[serde(default)]
    pub compression: CompressionType,
    /// Prefix of the transactional ids, which Kafka ACLs can refer to. Defaults to `millrace-` followed by the job id.
    /// A job is rejected if another running job of the same tenant uses the same prefix.
    pub transactional_id_prefix: Option<String>,
    /// Transaction timeout, in milliseconds. It must exceed the time for a checkpoint plus any downtime of the job, and
    /// cannot exceed the brokers' `transaction.max.timeout.ms`.
    #[schemars(extend("default" = TRANSACTION_TIMEOUT_MS))]
    pub transaction_timeout_ms: Option<u64>,
    /// What to do if a checkpointed transaction cannot be committed, because Kafka aborted it or its outcome is
    /// unknown.
    #[serde(default)]
    pub lost: Lost,
}

/// The options for keys, or those for values.
struct Part<'a> {
    column: Column,
    /// The beginning of the options' names.
    prefix: &'static str,
    format: WrittenFormat,
    subject: &'a Option<String>,
    schema: &'a Option<String>,
}

impl Part<'_> {
    fn name(&self) -> &'static str {
        if self.column == Column::Key { "key" } else { "value" }
    }

    fn check(&self, fields: &[Column]) -> Result<(), String> {
        let (name, prefix) = (self.name(), self.prefix);
        let is_written = if fields.is_empty() { self.column == Column::Value } else { fields.contains(&self.column) };
        let has_registry = self.format.language().is_some();
        match (self.format, self.schema) {
            (WrittenFormat::Raw, Some(_)) => {
                Err(format!("option \"{prefix}schema\": it applies only to formats with a schema"))
            }
            (WrittenFormat::Avro, None) => {
                Err(format!("option \"{prefix}schema\" is missing: the format \"avro\" needs it"))
            }
            (format, _) if format != WrittenFormat::Raw && !is_written => {
                Err(format!("option \"{prefix}format\": it applies to the {name}, which \"fields\" does not include"))
            }
            _ if has_registry && fields.contains(&Column::Topic) && self.subject.is_none() => Err(format!(
                "option \"{prefix}subject\" is missing: it is required when records specify their own topics"
            )),
            _ if !has_registry && self.subject.is_some() => {
                Err(format!("option \"{prefix}subject\": it applies only to formats with a registry"))
            }
            (WrittenFormat::Avro, Some(schema)) => {
                Encoder::of_avro(schema).map(drop).map_err(|reason| format!("option \"{prefix}schema\": {reason}"))
            }
            _ => Ok(()),
        }
    }
}

impl From<CompressionType> for Compression {
    fn from(kind: CompressionType) -> Self {
        match kind {
            CompressionType::None => Self::None,
            CompressionType::Gzip => Self::Gzip,
            CompressionType::Snappy => Self::Snappy,
            CompressionType::Lz4 => Self::Lz4,
            CompressionType::Zstd => Self::Zstd,
        }
    }
}

impl SinkOptions {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let (mut options, notes) = pasted::parse::<Self>(Side::Sink, text)?;
        options.properties.notes = notes;
        options.check().map_err(|reason| ConnectorError::Options { kind: "sink", connector: "kafka", reason })?;
        Ok(options)
    }

    fn check(&self) -> Result<(), String> {
        self.properties.check()?;
        if let Some(prefix) = &self.topic_prefix {
            let is_plain = self.topic.is_none() && self.fields.is_empty() && self.format == WrittenFormat::Raw;
            first_fault([(!is_plain, "topic-prefix", "it replaces \"topic\", \"fields\" and \"format\"")])?;
            check_topic_name("topic-prefix", prefix)?;
        } else if self.topic.is_none() && !self.fields.contains(&Column::Topic) {
            return Err("option \"topic\" is missing".to_owned());
        }
        self.topic.iter().filter(|topic| !topic.is_empty()).try_for_each(|topic| check_topic_name("topic", topic))?;
        self.parts().iter().try_for_each(|part| part.check(&self.fields))?;
        let has_schemas = self.parts().iter().any(|part| part.format.language().is_some());
        check_registry(has_schemas, self.schema_registry.as_ref())?;
        let (is_protobuf, is_json) =
            (self.format == WrittenFormat::ProtobufConfluent, self.format == WrittenFormat::JsonConfluent);
        let is_wrong = |timeout: u64| !(1_000..=i32::MAX as u64).contains(&timeout);
        first_fault([
            (self.pause_tables && self.topic_prefix.is_none(), "pause-tables", "it needs \"topic-prefix\""),
            (!is_protobuf && self.message.is_some(), "message", "it needs \"format\": \"protobuf-confluent\""),
            (!is_json && self.validate.is_some(), "validate", "it needs \"format\": \"json-confluent\""),
            (self.fields.contains(&Column::Offset), "fields", "a sink cannot set offsets, because Kafka assigns them"),
            (self.transaction_timeout_ms.is_some_and(is_wrong), "transaction-timeout-ms", "it must be at least 1000"),
        ])
    }

    fn parts(&self) -> [Part<'_>; 2] {
        let Self { key_format, key_subject, key_schema, format, subject, schema, .. } = self;
        let key =
            Part { column: Column::Key, prefix: "key-", format: *key_format, subject: key_subject, schema: key_schema };
        [key, Part { column: Column::Value, prefix: "", format: *format, subject, schema }]
    }

    /// Returns the encoders for the JSON of keys and of values, if their formats need any.
    pub async fn encoders(
        &self,
        policy: &AccessPolicy,
        registers: bool,
    ) -> Result<[Option<Encoder>; 2], ConnectorError> {
        let mut encoders = [None, None];
        for (encoder, part) in encoders.iter_mut().zip(self.parts()) {
            let own = part.schema.as_deref();
            let (Some(language), Some(registry)) = (part.format.language(), &self.schema_registry) else {
                // `check` has parsed it.
                *encoder = own.and_then(|schema| Encoder::of_avro(schema).ok());
                continue;
            };
            let of_topic = format!("{}-{}", self.topic.as_deref().unwrap_or_default(), part.name());
            let rows = if part.column == Column::Key { &self.key_row_type } else { &self.row_type };
            let subject =
                Subject { name: part.subject.as_deref().unwrap_or(&of_topic), own, rows: rows.as_ref(), registers };
            let message = self.message.as_deref().filter(|_| part.column == Column::Value);
            let options = WriteOptions { message, validate: self.validate.unwrap_or(true) };
            *encoder = Some(Encoder::open(language, registry, subject, options, policy).await?);
        }
        let [key, value] = encoders;
        Ok([
            key.map(|it| it.with_rows(self.key_row_type.as_ref())),
            value.map(|it| it.with_rows(self.row_type.as_ref())),
        ])
    }

    pub fn producer_settings(&self) -> ProducerSettings {
        ProducerSettings { compression: self.compression.into(), ..ProducerSettings::default() }
    }

    pub fn transaction_timeout(&self) -> std::time::Duration {
        std::time::Duration::from_millis(self.transaction_timeout_ms.unwrap_or(TRANSACTION_TIMEOUT_MS))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const SERVER: &str = r#""properties": {"bootstrap.servers": "a:9092, b:9092"}"#;

    #[test]
    fn what_is_wrong_with_the_options_is_named() {
        let error = SinkOptions::parse(&format!(r#"{{"topic": "a", "subject": "b", {SERVER}}}"#)).unwrap_err();
        assert!(error.to_string().contains("\"subject\""), "{error}");
        let routed =
            r#""fields": ["topic", "value"], "format": "avro-confluent", "schema-registry": {"url": "http://a"}"#;
        let error = SinkOptions::parse(&format!("{{{routed}, {SERVER}}}")).unwrap_err();
        assert!(error.to_string().contains("\"subject\" is missing"), "{error}");
        for (properties, named) in [
            (r#"{}"#, "bootstrap.servers"),
            (r#"{"bootstrap.servers": "localhost"}"#, "HOST:PORT"),
            (r#"{"bootstrap.server": "a:1"}"#, "did you mean \"bootstrap.servers\"?"),
            (r#"{"bootstrap.servers": "a:1", "sasl.mechanism": "PLAIN"}"#, "security.protocol"),
            (r#"{"bootstrap.servers": "a:1", "security.protocol": "SASL_SSL"}"#, "sasl.mechanism"),
            (r#"{"bootstrap.servers": "a:1", "sasl.password": "hunter2"}"#, "must not be written inline"),
        ] {
            let error = SinkOptions::parse(&format!(r#"{{"topic": "a", "properties": {properties}}}"#)).unwrap_err();
            assert!(
                error.to_string().contains(named) && !error.to_string().contains("hunter2"),
                "{properties}: {error}"
            );
        }
    }
}
