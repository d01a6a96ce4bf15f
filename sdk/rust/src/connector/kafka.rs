//! Topics of Apache Kafka.

use serde::de::DeserializeOwned;
use serde_json::json;

use super::change::{Change, ChangeEvent};
use super::kafka_record::{ExactKafkaFields, ExactKafkaRecord, KafkaFields, KafkaRecord, READ, WRITTEN};
use super::native::{NativeSink, NativeSource};
use crate::data::Data;
use crate::fields::Fields;
use crate::format::{CsvFields, CsvLine, Decode, Json, Raw};

/// Reads topics, from their first records on. `brokers` lists some of the cluster's brokers as `HOST:PORT`, separated
/// by commas.
///
/// [Options](NativeSource::option) and [properties](NativeSource::property) set where reading begins and ends, and how
/// the job authenticates:
///
/// ```
/// use millrace::prelude::*;
///
/// let orders = KafkaSource::lines("kafka:9092", ["orders"]).option("start", "committed").property("group.id", "billing");
/// ```
///
/// A record that does not fit its type fails the job, with its topic, partition and offset. The option `undecodable`
/// skips such records, or writes them to a dead-letter topic:
///
/// ```
/// use millrace::prelude::*;
///
/// let prices = KafkaSource::json::<f64>("kafka:9092", ["prices"]).dead_letters("prices-refused");
/// let lines = KafkaSource::lines("kafka:9092", ["lines"]).option("undecodable", "skip");
/// ```
pub struct KafkaSource;

/// Writes to topics. A `read_committed` consumer sees each record once, after the record's checkpoint completes. A job
/// with unbounded input therefore needs checkpoints. `.option("guarantee", "at-least-once")` makes records visible
/// immediately.
pub struct KafkaSink;

impl KafkaSource {
    /// Reads each value as text.
    pub fn lines(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<String, Raw> {
        Self::of(brokers, topics)
    }

    /// Reads each value as it is.
    pub fn bytes(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<Vec<u8>, Raw> {
        Self::of(brokers, topics)
    }

    /// Reads each value as JSON.
    pub fn json<T: Data + DeserializeOwned>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<T, Json<T>> {
        Self::of(brokers, topics).option("format", "json")
    }

    /// Reads each value as an Avro record, as Confluent's serializers write it. `registry` is the address of the schema
    /// registry, `http://HOST:PORT`.
    pub fn avro<T: Data + DeserializeOwned>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
        registry: impl Into<String>,
    ) -> NativeSource<T, Json<T>> {
        let registry = json!({ "url": registry.into() });
        Self::of(brokers, topics).option("format", "avro-confluent").option("schema-registry", registry)
    }

    /// Like [`avro`](Self::avro), for Protobuf. Fields are named as in the schema. Times are text such as
    /// `2026-01-31T08:00:00Z`, and bytes are base64.
    pub fn protobuf<T: Data + DeserializeOwned>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
        registry: impl Into<String>,
    ) -> NativeSource<T, Json<T>> {
        Self::avro(brokers, topics, registry).option("format", "protobuf-confluent")
    }

    /// Like [`avro`](Self::avro), for JSON that is preceded by the id of its JSON Schema.
    pub fn json_schema<T: Data + DeserializeOwned>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
        registry: impl Into<String>,
    ) -> NativeSource<T, Json<T>> {
        Self::avro(brokers, topics, registry).option("format", "json-confluent")
    }

    /// Reads each value as a CSV record.
    pub fn csv(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<Fields, CsvFields> {
        Self::of(brokers, topics).option("format", "csv")
    }

    /// Reads each value as a change of a row, as Debezium writes it in JSON. A truncate of the table is undecodable.
    pub fn changes<T: Data + DeserializeOwned>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<Change<T>, Json<Change<T>>> {
        Self::of(brokers, topics).option("format", "debezium-json")
    }

    /// Like [`changes`](Self::changes), with truncates of tables and messages.
    pub fn change_events<T: Data + DeserializeOwned>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<ChangeEvent<T>, Json<ChangeEvent<T>>> {
        Self::of(brokers, topics).option("format", "debezium-json")
    }

    /// Reads whole records, with their keys, headers and positions. A null header is read as an empty one.
    pub fn records(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<KafkaRecord, KafkaFields> {
        Self::of(brokers, topics).option("fields", json!(READ))
    }

    /// Like [`records`](Self::records), but tells null headers from empty ones.
    pub fn exact_records(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<ExactKafkaRecord, ExactKafkaFields> {
        Self::of(brokers, topics).option("fields", json!(READ))
    }

    fn of<T: Data, D: Decode<T>>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<T, D> {
        let topics: Vec<String> = topics.into_iter().map(Into::into).collect();
        NativeSource::new("kafka").option("topics", topics).property("bootstrap.servers", brokers.into())
    }
}

impl KafkaSink {
    /// Writes each text as a value.
    pub fn lines(brokers: impl Into<String>, topic: impl Into<String>) -> NativeSink<Raw> {
        Self::bytes(brokers, topic)
    }

    /// Writes the bytes of each record as a value.
    pub fn bytes(brokers: impl Into<String>, topic: impl Into<String>) -> NativeSink<Raw> {
        Self::of(brokers).option("topic", topic.into())
    }

    /// Writes each record as a JSON value.
    pub fn json(brokers: impl Into<String>, topic: impl Into<String>) -> NativeSink<Json> {
        Self::of(brokers).option("topic", topic.into())
    }

    /// Writes each record as an Avro value for Confluent's deserializers. `registry` is the address of the schema
    /// registry, `http://HOST:PORT`. The sink uses the latest schema of the subject `TOPIC-value`.
    pub fn avro(brokers: impl Into<String>, topic: impl Into<String>, registry: impl Into<String>) -> NativeSink<Json> {
        let registry = json!({ "url": registry.into() });
        Self::json(brokers, topic).option("format", "avro-confluent").option("schema-registry", registry)
    }

    /// Like [`avro`](Self::avro), for Protobuf. Uses the schema's first message, or the one that the option `message`
    /// names.
    pub fn protobuf(
        brokers: impl Into<String>,
        topic: impl Into<String>,
        registry: impl Into<String>,
    ) -> NativeSink<Json> {
        Self::avro(brokers, topic, registry).option("format", "protobuf-confluent")
    }

    /// Like [`avro`](Self::avro), for JSON that has to fit a JSON Schema.
    pub fn json_schema(
        brokers: impl Into<String>,
        topic: impl Into<String>,
        registry: impl Into<String>,
    ) -> NativeSink<Json> {
        Self::avro(brokers, topic, registry).option("format", "json-confluent")
    }

    /// Writes each record as a CSV row, quoted where needed.
    pub fn csv(brokers: impl Into<String>, topic: impl Into<String>) -> NativeSink<CsvLine> {
        Self::of(brokers).option("topic", topic.into())
    }

    /// Writes each record to the topic that it names, with its key and its headers.
    pub fn records(brokers: impl Into<String>) -> NativeSink<KafkaFields> {
        Self::of(brokers).option("fields", json!(WRITTEN))
    }

    /// Like [`records`](Self::records), with headers that may be null.
    pub fn exact_records(brokers: impl Into<String>) -> NativeSink<ExactKafkaFields> {
        Self::of(brokers).option("fields", json!(WRITTEN))
    }

    fn of<E>(brokers: impl Into<String>) -> NativeSink<E> {
        NativeSink::new("kafka").property("bootstrap.servers", brokers.into())
    }
}

/// A topic as `kafka://HOST:PORT/TOPIC`, for arguments that may also be paths. Several brokers are separated by commas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KafkaTopic {
    /// The brokers.
    pub brokers: String,
    /// The topic.
    pub topic: String,
}

impl KafkaTopic {
    /// Parses `kafka://HOST:PORT/TOPIC`. Returns `None` for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        let (brokers, topic) = text.strip_prefix("kafka://")?.split_once('/')?;
        let is_name = !brokers.is_empty() && !topic.is_empty() && !topic.contains('/');
        is_name.then(|| Self { brokers: brokers.to_owned(), topic: topic.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_are_told_from_paths() {
        let topic = KafkaTopic { brokers: "a:1,b:2".to_owned(), topic: "lines".to_owned() };
        assert_eq!(KafkaTopic::parse("kafka://a:1,b:2/lines"), Some(topic));
        assert_eq!(KafkaTopic::parse("/kafka/lines").or(KafkaTopic::parse("kafka://a:1")), None);
    }
}
