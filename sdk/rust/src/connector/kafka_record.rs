//! Whole Kafka records, and the rows of fields in which the host exchanges them.
//!
//! The field `headers` is itself a list of fields, in which names and values alternate. If some values are null, one
//! more field lists the positions of those headers, such as `0,2`.

use crate::Data;
use crate::data::{DecodeError, Fingerprint, Reader};
use crate::error::Result;
use crate::format::{Decode, Encode};
use crate::graph::Format;

/// The fields of a source's record, in this order.
pub(super) const READ: [&str; 8] = ["key", "value", "null", "headers", "topic", "partition", "offset", "timestamp"];

/// The fields of a sink's record.
pub(super) const WRITTEN: [&str; 5] = ["key", "value", "null", "headers", "topic"];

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
    /// The names and values of the headers. A null value is empty here; [`ExactKafkaRecord`] keeps it.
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

/// A Kafka record whose headers may be null. Otherwise like [`KafkaRecord`].
#[derive(Debug, Clone, PartialEq, Eq, Default, Data)]
pub struct ExactKafkaRecord {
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
    /// The names of the headers, and their values unless they are null.
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

/// The format of whole records that the `kafka` connector reads and writes.
#[derive(Debug, Clone, Copy)]
pub struct KafkaFields;

/// Like [`KafkaFields`], for [`ExactKafkaRecord`].
#[derive(Debug, Clone, Copy)]
pub struct ExactKafkaFields;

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

fn text(bytes: &[u8]) -> Result<&str, DecodeError> {
    std::str::from_utf8(bytes).map_err(|_| DecodeError::BadUtf8)
}

fn number<T: std::str::FromStr>(text: &str) -> Result<T, DecodeError> {
    text.parse().map_err(|_| DecodeError::Refused(format!("\"{text}\" is not a number")))
}

type Headers = Vec<(String, Option<Vec<u8>>)>;

fn read_headers(field: &[u8]) -> Result<Headers, DecodeError> {
    let fields = read(field)?;
    let (pairs, nulls) = fields.as_chunks::<2>();
    let header = |[name, value]: &[&[u8]; 2]| Ok((text(name)?.to_owned(), Some(value.to_vec())));
    let mut headers = pairs.iter().map(header).collect::<Result<Headers, DecodeError>>()?;
    if let [nulls] = nulls {
        for position in text(nulls)?.split(',') {
            if let Some((_, value)) = headers.get_mut(number::<usize>(position)?) {
                *value = None;
            }
        }
    }
    Ok(headers)
}

fn write_record<'a>(
    topic: &str,
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: impl Iterator<Item = (&'a String, Option<&'a [u8]>)>,
    out: &mut Vec<u8>,
) {
    let missing = match (key, value) {
        (None, None) => "key,value",
        (None, Some(_)) => "key",
        (Some(_), None) => "value",
        (Some(_), Some(_)) => "",
    };
    let mut nulls = Vec::new();
    let mut fields: Vec<&[u8]> = Vec::new();
    for (position, (name, value)) in headers.enumerate() {
        fields.extend([name.as_bytes(), value.unwrap_or_default()]);
        nulls.extend(value.is_none().then(|| position.to_string()));
    }
    let nulls = nulls.join(",");
    if !nulls.is_empty() {
        fields.push(nulls.as_bytes());
    }
    let mut headers = Vec::new();
    write(&fields, &mut headers);
    write(&[key.unwrap_or_default(), value.unwrap_or_default(), missing.as_bytes(), &headers, topic.as_bytes()], out);
}

impl Decode<ExactKafkaRecord> for ExactKafkaFields {
    const FORMAT: Format = Format::Fields;

    fn decode(bytes: &[u8]) -> Result<ExactKafkaRecord, DecodeError> {
        let [key, value, missing, headers, topic, partition, offset, timestamp] = read(bytes)?[..] else {
            return Err(DecodeError::Refused("it is not a record of the kafka source".into()));
        };
        let missing = text(missing)?;
        let part = |name: &str, part: &[u8]| (!missing.split(',').any(|other| other == name)).then(|| part.to_vec());
        Ok(ExactKafkaRecord {
            topic: text(topic)?.to_owned(),
            partition: number(text(partition)?)?,
            offset: number(text(offset)?)?,
            timestamp: number(text(timestamp)?)?,
            key: part("key", key),
            value: part("value", value),
            headers: read_headers(headers)?,
        })
    }
}

impl Encode<ExactKafkaRecord> for ExactKafkaFields {
    const FORMAT: Format = Format::Fields;

    fn encode(record: &ExactKafkaRecord, out: &mut Vec<u8>) -> Result<()> {
        let headers = record.headers.iter().map(|(name, value)| (name, value.as_deref()));
        write_record(&record.topic, record.key.as_deref(), record.value.as_deref(), headers, out);
        Ok(())
    }
}

impl Decode<KafkaRecord> for KafkaFields {
    const FORMAT: Format = Format::Fields;

    fn decode(bytes: &[u8]) -> Result<KafkaRecord, DecodeError> {
        let ExactKafkaRecord { topic, partition, offset, timestamp, key, value, headers } =
            ExactKafkaFields::decode(bytes)?;
        let headers = headers.into_iter().map(|(name, value)| (name, value.unwrap_or_default())).collect();
        Ok(KafkaRecord { topic, partition, offset, timestamp, key, value, headers })
    }
}

impl Encode<KafkaRecord> for KafkaFields {
    const FORMAT: Format = Format::Fields;

    fn encode(record: &KafkaRecord, out: &mut Vec<u8>) -> Result<()> {
        let headers = record.headers.iter().map(|(name, value)| (name, Some(value.as_slice())));
        write_record(&record.topic, record.key.as_deref(), record.value.as_deref(), headers, out);
        Ok(())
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
    fn a_null_header_stays_null_in_an_exact_record_and_is_empty_in_a_plain_one() {
        let mut headers = Vec::new();
        write(&[b"a", b"", b"b", b"", b"a", b"", b"0,2"], &mut headers);
        let mut bytes = Vec::new();
        write(&[b"", b"v", b"key", &headers, b"orders", b"3", b"17", b"5"], &mut bytes);
        let exact = ExactKafkaFields::decode(&bytes).unwrap();
        assert_eq!(exact.headers, [("a".into(), None), ("b".into(), Some(Vec::new())), ("a".into(), None)]);
        assert_eq!(ExactKafkaRecord::from_bytes(&exact.to_bytes()).unwrap(), exact);
        let mut written = Vec::new();
        ExactKafkaFields::encode(&exact, &mut written).unwrap();
        assert_eq!(read(&written).unwrap()[3], headers);
        let plain = KafkaFields::decode(&bytes).unwrap();
        assert_eq!(plain.headers, ["a", "b", "a"].map(|name| (name.to_owned(), Vec::new())));
    }
}
