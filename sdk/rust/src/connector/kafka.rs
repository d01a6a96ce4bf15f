//! Topics of Apache Kafka.

use serde::de::DeserializeOwned;
use serde_json::json;

use super::change::Change;
use super::native::{NativeSink, NativeSource};
use crate::data::{Data, DecodeError, Fingerprint, Reader};
use crate::error::Result;
use crate::fields::Fields;
use crate::format::{CsvFields, CsvLine, Decode, Encode, Json, Raw};
use crate::graph::Format;

/// The fields of a source's record, in this order.
const READ: [&str; 8] = ["key", "value", "null", "headers", "topic", "partition", "offset", "timestamp"];

/// The fields of a sink's record.
const WRITTEN: [&str; 5] = ["key", "value", "null", "headers", "topic"];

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

    /// Reads each value as a change of a row, as Debezium writes it in JSON.
    pub fn changes<T: Data + DeserializeOwned>(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<Change<T>, Json<Change<T>>> {
        Self::of(brokers, topics).option("format", "debezium-json")
    }

    /// Reads whole records, with their keys, headers and positions.
    pub fn records(
        brokers: impl Into<String>,
        topics: impl IntoIterator<Item: Into<String>>,
    ) -> NativeSource<KafkaRecord, KafkaFields> {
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

    fn of<E>(brokers: impl Into<String>) -> NativeSink<E> {
        NativeSink::new("kafka").property("bootstrap.servers", brokers.into())
    }
}

/// A Kafka record.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KafkaRecord {
    /// The record's topic.
    pub topic: String,
    /// The record's partition. A sink chooses it by the key.
    pub partition: i32,
    /// The position in the partition, which Kafka assigns.
    pub offset: i64,
    /// The timestamp, in milliseconds since 1970. A sink uses the stream's timestamps.
    pub timestamp: i64,
    /// The key, if it has one.
    pub key: Option<Vec<u8>>,
    /// The value; `None` deletes the key from a compacted topic.
    pub value: Option<Vec<u8>>,
    /// The names and values of the headers.
    pub headers: Vec<(String, Vec<u8>)>,
}

impl KafkaRecord {
    /// Creates a record to write.
    pub fn new(topic: impl Into<String>, value: impl Into<Vec<u8>>) -> Self {
        Self { topic: topic.into(), value: Some(value.into()), ..Self::default() }
    }

    /// Sets the key: records with the same key stay in order.
    #[must_use]
    pub fn with_key(self, key: impl Into<Vec<u8>>) -> Self {
        Self { key: Some(key.into()), ..self }
    }

    /// Adds a header.
    #[must_use]
    pub fn with_header(mut self, name: impl Into<String>, value: impl Into<Vec<u8>>) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }
}

impl Data for KafkaRecord {
    const MIN_BYTES: usize = 24;

    fn encode(&self, out: &mut Vec<u8>) {
        let Self { topic, partition, offset, timestamp, key, value, headers } = self;
        topic.encode(out);
        partition.encode(out);
        offset.encode(out);
        timestamp.encode(out);
        key.encode(out);
        value.encode(out);
        headers.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            topic: Data::decode(input)?,
            partition: Data::decode(input)?,
            offset: Data::decode(input)?,
            timestamp: Data::decode(input)?,
            key: Data::decode(input)?,
            value: Data::decode(input)?,
            headers: Data::decode(input)?,
        })
    }

    fn describe(fingerprint: &mut Fingerprint) {
        fingerprint.text("KafkaRecord");
    }
}

/// The format of whole records that the `kafka` connector reads and writes.
#[derive(Debug, Clone, Copy)]
pub struct KafkaFields;

/// Appends a list of byte strings, in the edge format `fields`.
fn write(fields: &[&[u8]], out: &mut Vec<u8>) {
    out.extend((fields.len() as u32).to_le_bytes());
    let mut end = 0;
    for field in fields {
        end += field.len() as u32;
        out.extend(end.to_le_bytes());
    }
    fields.iter().for_each(|field| out.extend_from_slice(field));
}

fn read(bytes: &[u8]) -> Result<Vec<&[u8]>, DecodeError> {
    let mut input = Reader::new(bytes);
    let count = u32::from_le_bytes(input.array()?) as usize;
    let ends = input.take(count.saturating_mul(4))?.as_chunks::<4>().0;
    let mut start = 0;
    let mut fields = Vec::with_capacity(count);
    for end in ends {
        let end = u32::from_le_bytes(*end);
        let length = end.checked_sub(start).ok_or_else(|| DecodeError::Refused("the fields overlap".into()))?;
        fields.push(input.take(length as usize)?);
        start = end;
    }
    input.end()?;
    Ok(fields)
}

impl Decode<KafkaRecord> for KafkaFields {
    const FORMAT: Format = Format::Fields;

    fn decode(bytes: &[u8]) -> Result<KafkaRecord, DecodeError> {
        let [key, value, missing, headers, topic, partition, offset, timestamp] = read(bytes)?[..] else {
            return Err(DecodeError::Refused("it is not a record of the kafka source".into()));
        };
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).map_err(|_| DecodeError::BadUtf8);
        let number = |bytes| text(bytes)?.parse::<i64>().map_err(|error| DecodeError::Refused(error.to_string()));
        let missing = text(missing)?;
        let part = |name: &str, part: &[u8]| (!missing.split(',').any(|other| other == name)).then(|| part.to_vec());
        let headers = read(headers)?;
        let headers = headers.as_chunks::<2>().0.iter().map(|[name, value]| Ok((text(name)?, value.to_vec())));
        Ok(KafkaRecord {
            topic: text(topic)?,
            partition: number(partition)? as i32,
            offset: number(offset)?,
            timestamp: number(timestamp)?,
            key: part("key", key),
            value: part("value", value),
            headers: headers.collect::<Result<_, DecodeError>>()?,
        })
    }
}

impl Encode<KafkaRecord> for KafkaFields {
    const FORMAT: Format = Format::Fields;

    fn encode(record: &KafkaRecord, out: &mut Vec<u8>) -> Result<()> {
        let missing = match (&record.key, &record.value) {
            (None, None) => "key,value",
            (None, Some(_)) => "key",
            (Some(_), None) => "value",
            (Some(_), Some(_)) => "",
        };
        let pairs: Vec<&[u8]> =
            record.headers.iter().flat_map(|(name, value)| [name.as_bytes(), value.as_slice()]).collect();
        let mut headers = Vec::new();
        write(&pairs, &mut headers);
        let part = |part: &'_ Option<Vec<u8>>| part.clone().unwrap_or_default();
        let key = part(&record.key);
        let value = part(&record.value);
        write(&[&key, &value, missing.as_bytes(), &headers, record.topic.as_bytes()], out);
        Ok(())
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
    fn a_record_is_read_as_the_host_writes_it() {
        let mut headers = Vec::new();
        write(&[b"trace", b"\xff"], &mut headers);
        let mut bytes = Vec::new();
        write(&[b"", b"v", b"key", &headers, b"orders", b"3", b"17", b"-5"], &mut bytes);
        let record = KafkaFields::decode(&bytes).unwrap();
        let expected = KafkaRecord { partition: 3, offset: 17, timestamp: -5, ..KafkaRecord::new("orders", "v") };
        assert_eq!(record, expected.with_header("trace", b"\xff"));
        assert_eq!(KafkaRecord::from_bytes(&record.to_bytes()).unwrap(), record);
        let mut written = Vec::new();
        KafkaFields::encode(&record.with_key("k"), &mut written).unwrap();
        let expected: [&[u8]; 5] = [b"k", b"v", b"", &headers, b"orders"];
        assert_eq!(read(&written).unwrap(), expected);
        assert!(KafkaFields::decode(&written).is_err());
    }

    #[test]
    fn topics_are_told_from_paths() {
        let topic = KafkaTopic { brokers: "a:1,b:2".to_owned(), topic: "lines".to_owned() };
        assert_eq!(KafkaTopic::parse("kafka://a:1,b:2/lines"), Some(topic));
        assert_eq!(KafkaTopic::parse("/kafka/lines").or(KafkaTopic::parse("kafka://a:1")), None);
    }
}
