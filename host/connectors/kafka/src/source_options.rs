//! The options of the `kafka` source.

use std::collections::{BTreeMap, BTreeSet};

use globset::{Glob, GlobMatcher};
use millrace_connector_api::ConnectorError;
use millrace_connector_api::options::{Span, first_fault};
use millrace_connector_net::{ReadOptions, RegistryOptions, ValueFormat};
use millrace_formats::csv::delimiter;
use millrace_formats::form::Form;
use millrace_formats::typed::RowType;
use millrace_kafka::Isolation;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::columns::Column;
use crate::pasted::{self, Side};
use crate::properties::Properties;
use crate::registry_option::check_registry;
use crate::topic_name::check_topic_name;

/// Maximum number of topics that a source may name.
const TOPICS_MAX: usize = 1_000;

/// Offsets by `TOPIC:PARTITION`.
pub type Offsets = BTreeMap<String, i64>;

/// Where reading begins.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Start {
    /// at the first available record
    #[default]
    Earliest,
    /// at the first record written after the job was submitted
    Latest,
    /// at the offsets committed by the group `properties.group.id`; partitions without one use `earliest`
    Committed,
    /// like `committed`, but partitions without an offset use `latest`
    CommittedOrLatest,
    /// like `committed`, but the job is rejected if a partition has no offset
    CommittedOrFail,
    /// at the first record with this timestamp or a later one, in milliseconds since 1970
    Timestamp(i64),
    /// at these offsets, keyed by `TOPIC:PARTITION`; other partitions start at their first available record
    Offsets(Offsets),
}

impl Start {
    pub fn is_committed(&self) -> bool {
        matches!(self, Self::Committed | Self::CommittedOrLatest | Self::CommittedOrFail)
    }
}

/// Where reading ends.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Stop {
    /// after the last record that exists when the job is submitted
    Latest,
    /// before the first record with this timestamp or a later one
    Timestamp(i64),
    /// before these offsets; other partitions are not read
    Offsets(Offsets),
}

/// Handling of records that cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Undecodable {
    /// fail the job and report the record
    #[default]
    Fail,
    /// skip the record and count it in `numRecordsInErrors`
    Skip,
    /// count the record and write it to this dead-letter topic, with its origin and the error in `millrace.*` headers
    Topic(String),
}

/// Visibility of records in transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum IsolationLevel {
    /// only records of committed transactions, and those without a transaction
    #[default]
    ReadCommitted,
    /// all records
    ReadUncommitted,
}

/// Handling of a position that is no longer valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Missing {
    /// fail the job and report the missing offsets
    #[default]
    Fail,
    /// log the gap and continue at the first available record
    Earliest,
    /// log the gap and continue at the next new record
    Latest,
}

/// Reads Apache Kafka topics. Each partition is a split, and its offset is stored in the job's checkpoints.
///
/// A watermark strategy can use Kafka's timestamps directly. The watermark follows the slowest partition. By default, a
/// record contains only the Kafka value, and tombstones (records without a value) are skipped. Set `fields` to read
/// keys, headers and metadata.
///
/// The cluster must allow access to the brokers: start it with `--kafka-broker HOST:PORT`, or grant one tenant access
/// with `millrace tenant allow`. A standalone cluster that listens on loopback allows any broker by default.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SourceOptions {
    /// Topics to read.
    #[serde(default)]
    pub topics: Vec<String>,
    /// Pattern of topic names, as an alternative to `topics`. `*` matches any text, and `?` matches one character.
    pub topic_pattern: Option<String>,
    /// Kafka client properties, as a table or as the contents of a properties file. In addition to those below, you can
    /// [paste the configuration](../reference/kafka.md#pasting-a-configuration) of another Kafka client.
    pub properties: Properties,
    /// Where reading begins, unless the job resumes from a checkpoint.
    #[serde(default)]
    pub start: Start,
    /// Where reading ends. By default, the source is unbounded.
    pub stop: Option<Stop>,
    /// How often to discover new partitions, and new topics that match the pattern. They are read from their first
    /// record. Discovery is disabled if this is 0 or `stop` is set.
    #[serde(default = "Span::seconds::<300>")]
    pub discovery_interval: Span,
    /// Format of the values. The application gets JSON, except for `raw` and `csv`.
    #[serde(default)]
    pub format: ValueFormat,
    /// The writer schema of the values, for the format `avro`.
    pub schema: Option<String>,
    /// Format of the keys, if `fields` includes `key`. It cannot be `csv`.
    #[serde(default)]
    pub key_format: ValueFormat,
    /// Like `schema`, but for keys.
    pub key_schema: Option<String>,
    /// Avro and Debezium: field names and types to read. Records are then typed rows, converted from each value's
    /// writer schema.
    pub row_type: Option<RowType>,
    /// Like `row-type`, but for keys.
    pub key_row_type: Option<RowType>,
    /// CSV: the field delimiter, one ASCII character. Defaults to `,`.
    pub delimiter: Option<String>,
    /// Schema registry for the `*-confluent` formats.
    pub schema_registry: Option<RegistryOptions>,
    /// Avro and Protobuf schema evolution: whether to fill in default values for fields that are in the subject's
    /// latest schema but missing from older records.
    #[schemars(extend("default" = true))]
    pub defaults: Option<bool>,
    /// Avro and Protobuf: the subject that `defaults` uses. Defaults to `TOPIC-value`.
    pub subject: Option<String>,
    /// Avro and Protobuf: whether to add `"@type"` to every value whose schema allows several types, instead of only to
    /// ambiguous values.
    #[serde(default)]
    pub type_names: bool,
    /// Whether Debezium's `VariableScaleDecimal` and Protobuf's `confluent.type.Decimal` become strings such as `12.30`.
    #[serde(default)]
    pub decimal_strings: bool,
    /// What to do with records that cannot be decoded or do not match the application's type.
    #[serde(default)]
    pub undecodable: Undecodable,
    /// Parts of a Kafka record to read; by default only the value. If set, the stream's format is `fields`.
    #[serde(default)]
    pub fields: Vec<Column>,
    /// Visibility of records in transactions.
    #[serde(default)]
    pub isolation: IsolationLevel,
    /// What to do if an offset is no longer valid: its records have expired or were truncated, its topic was deleted or
    /// recreated, or it belongs to another Kafka cluster.
    #[serde(default)]
    pub missing: Missing,
    /// Whether to keep the offsets from a savepoint that was taken against a different Kafka cluster. Enable this only
    /// if the topics are replicas with identical offsets.
    #[serde(default)]
    pub mirrored: bool,
    /// Whether to leave the offsets of `properties.group.id` unchanged. The source can still start from them.
    #[serde(default)]
    pub read_only_group: bool,
}

impl From<IsolationLevel> for Isolation {
    fn from(level: IsolationLevel) -> Self {
        match level {
            IsolationLevel::ReadCommitted => Self::ReadCommitted,
            IsolationLevel::ReadUncommitted => Self::ReadUncommitted,
        }
    }
}

/// Parses a text of the form `TOPIC:PARTITION`.
pub fn partition_of(text: &str) -> Option<(&str, i32)> {
    let (topic, partition) = text.rsplit_once(':')?;
    Some((topic, partition.parse().ok().filter(|partition| *partition >= 0)?))
}

impl SourceOptions {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        let (mut options, notes) = pasted::parse::<Self>(Side::Source, text)?;
        options.properties.notes = notes;
        options.check().map_err(|reason| ConnectorError::Options { kind: "source", connector: "kafka", reason })?;
        Ok(options)
    }

    /// Returns the matcher of `topic-pattern`, if that is set.
    pub fn matcher(&self) -> Result<Option<GlobMatcher>, ConnectorError> {
        let Some(pattern) = &self.topic_pattern else { return Ok(None) };
        let glob = Glob::new(pattern).map_err(|error| format!("option \"topic-pattern\": {error}"));
        let glob = glob.map_err(|reason| ConnectorError::Options { kind: "source", connector: "kafka", reason })?;
        Ok(Some(glob.compile_matcher()))
    }

    /// Returns a text that changes if `topics` or `topic-pattern` does. Checkpoints store it.
    pub fn subscription(&self) -> String {
        let topics: BTreeSet<_> = self.topics.iter().collect();
        serde_json::json!([topics, self.topic_pattern]).to_string()
    }

    /// Returns a text that changes if `stop` does. Checkpoints store it.
    pub fn stop_text(&self) -> Option<String> {
        self.stop.as_ref().map(|stop| serde_json::json!(stop).to_string())
    }

    /// Returns the offsets that `start` and `stop` state, each with the option's name.
    pub fn stated_offsets(&self) -> impl Iterator<Item = (&'static str, &Offsets)> {
        let start = if let Start::Offsets(offsets) = &self.start { Some(("start", offsets)) } else { None };
        let stop = if let Some(Stop::Offsets(offsets)) = &self.stop { Some(("stop", offsets)) } else { None };
        start.into_iter().chain(stop)
    }

    fn check(&self) -> Result<(), String> {
        self.properties.check()?;
        let (count, has_pattern) = (self.topics.len(), self.topic_pattern.is_some());
        let (is_csv, has_key) = (self.format == ValueFormat::Csv, self.fields.contains(&Column::Key));
        let is_key_wrong = self.key_format == ValueFormat::Csv || self.key_format != ValueFormat::Raw && !has_key;
        let lacks_group = self.start.is_committed() && self.properties.group_id.is_none();
        first_fault([
            (!has_pattern && count == 0, "topics", "at least one topic is required"),
            (has_pattern && count > 0, "topic-pattern", "it cannot be combined with \"topics\""),
            (count > TOPICS_MAX, "topics", &format!("it has {count} topics, but the limit is {TOPICS_MAX}")),
            (lacks_group, "start", "\"committed\" needs properties.group.id"),
            (is_csv && !self.fields.is_empty(), "format", "it cannot be \"csv\" when \"fields\" is set"),
            (!is_csv && self.delimiter.is_some(), "delimiter", "it needs \"format\": \"csv\""),
            (is_key_wrong, "key-format", "it needs \"key\" in \"fields\", and cannot be \"csv\""),
        ])?;
        let letters = if let Undecodable::Topic(topic) = &self.undecodable { Some(topic) } else { None };
        self.topics.iter().try_for_each(|topic| check_topic_name("topics", topic))?;
        letters.map_or(Ok(()), |topic| check_topic_name("undecodable", topic))?;
        if let Some(topic) = letters.filter(|topic| self.topics.contains(topic)) {
            return Err(format!(
                "option \"undecodable\": the dead-letter topic \"{topic}\" is also an input of this source; choose \
                 another topic"
            ));
        }
        for (option, offsets) in self.stated_offsets() {
            let wrong = offsets.iter().find(|(key, at)| partition_of(key).is_none() || **at < 0);
            if let Some((key, _)) = wrong {
                return Err(format!(
                    "option \"{option}\": \"{key}\" has to be TOPIC:PARTITION, with an offset of 0 or more"
                ));
            }
        }
        delimiter(self.delimiter.as_deref())?;
        self.reading_keys().check(self.key_format).map_err(|reason| format!("for the keys, {reason}"))?;
        check_registry(self.format.has_schemas() || self.key_format.has_schemas(), self.schema_registry.as_ref())?;
        self.reading().check(self.format)
    }

    pub fn reading(&self) -> ReadOptions {
        let form = Form { type_names: self.type_names, decimal_strings: self.decimal_strings };
        ReadOptions {
            form,
            defaults: self.defaults,
            subject: self.subject.clone(),
            schema: self.schema.clone(),
            row_type: self.row_type.clone().map(Into::into),
        }
    }

    /// Keys get no defaults, since equal keys have to stay equal.
    pub fn reading_keys(&self) -> ReadOptions {
        let is_binary = matches!(self.key_format, ValueFormat::AvroConfluent | ValueFormat::ProtobufConfluent);
        ReadOptions {
            defaults: is_binary.then_some(false),
            schema: self.key_schema.clone(),
            row_type: self.key_row_type.clone().map(Into::into),
            ..ReadOptions::default()
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const SERVER: &str = r#""properties": {"bootstrap.servers": "a:9092, b:9092"}"#;

    #[test]
    fn what_is_wrong_with_the_options_is_named() {
        for (text, named) in [
            (r#""topics": []"#, "\"topics\""),
            (r#""topics": ["a"], "topic-pattern": "a*""#, "\"topic-pattern\""),
            (r#""topics": ["a"], "start": "committed""#, "group.id"),
            (r#""topics": ["a"], "start": {"offsets": {"a": 3}}"#, "TOPIC:PARTITION"),
            (r#""topics": ["a"], "stop": {"offsets": {"a:0": -3}}"#, "\"stop\""),
            (r#""topics": ["a"], "stop": "earliest""#, "unknown variant"),
            (r#""topics": ["a"], "format": "csv", "fields": ["key"]"#, "\"format\""),
            (r#""topics": ["a"], "format": "avro-confluent""#, "\"schema-registry\""),
            (r#""topics": ["a"], "format": "json", "type-names": true"#, "\"type-names\""),
            (r#""topics": ["a"], "delimiter": ";""#, "\"csv\""),
            (r#""topics": ["a"], "format": "csv", "delimiter": "::""#, "one ASCII character"),
            (r#""topics": ["a, b"]"#, "\"a, b\" is not a valid"),
            (r#""topics": ["a"], "undecodable": {"topic": "a/dead"}"#, "\"a/dead\" is not a valid"),
            (r#""topics": ["a"], "undecodable": {"topic": "a"}"#, "another topic"),
            (r#""topic": "a""#, "did you mean \"topics\"?"),
        ] {
            let error = SourceOptions::parse(&format!("{{{text}, {SERVER}}}")).unwrap_err().to_string();
            assert!(error.contains(named), "{text}: {error}");
        }
    }

    #[test]
    fn places_are_read_as_they_are_written() {
        let parse = |more: &str| SourceOptions::parse(&format!(r#"{{"topics": ["a"], {more}, {SERVER}}}"#)).unwrap();
        assert_eq!(parse(r#""start": {"timestamp": 17}"#).start, Start::Timestamp(17));
        assert_eq!(parse(r#""stop": "latest""#).stop, Some(Stop::Latest));
        let offsets = Offsets::from([("a:0".to_owned(), 3)]);
        assert_eq!(parse(r#""start": {"offsets": {"a:0": 3}}"#).start, Start::Offsets(offsets));
        assert_eq!((partition_of("a:b:12"), partition_of("a:x")), (Some(("a:b", 12)), None));
    }
}
