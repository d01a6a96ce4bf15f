//! Whole Kafka records as JSON objects, and the rows of fields in which the host exchanges them.
//!
//! A source gives `{"key", "value", "headers": [[name, bytes or null], …], "topic", "partition", "offset", "timestamp"}`.
//! A sink takes the same, and needs only `value`. Kafka chooses the partition and the offset anew, and the timestamp is
//! the stream's.

use std::marker::PhantomData;

use millrace::data::DecodeError;
use millrace::graph::Format;
use millrace::{Decode, Encode, Error, ExactKafkaFields, ExactKafkaRecord, Result};
use millrace_inspect::tags::{Level, MARKER, plain};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::formats::{Bytes, bytes_of};
use crate::json::{self, Json, Raw};
use crate::plan::{Part, Parts};

/// The fields that [`ExactKafkaFields`] reads.
pub const READ: [&str; 8] = ["key", "value", "null", "headers", "topic", "partition", "offset", "timestamp"];

/// The fields that [`row`] writes. The last is left out if the sink has its own topic.
pub const WRITTEN: [&str; 5] = ["key", "value", "null", "headers", "topic"];

/// Records whose keys and values have these formats.
pub struct Whole<K, V>(PhantomData<(K, V)>);

fn part<D: Decode<Json>>(name: &str, bytes: Option<&[u8]>) -> Result<Json, DecodeError> {
    let Some(bytes) = bytes else { return Ok("null".to_owned()) };
    D::decode(bytes).map_err(|error| DecodeError::Refused(format!("its {name}: {error}")))
}

impl<K: Decode<Json>, V: Decode<Json>> Decode<Json> for Whole<K, V> {
    const FORMAT: Format = Format::Fields;

    fn decode(bytes: &[u8]) -> Result<Json, DecodeError> {
        let record: ExactKafkaRecord = ExactKafkaFields::decode(bytes)?;
        let key = part::<K>("key", record.key.as_deref())?;
        let value = part::<V>("value", record.value.as_deref())?;
        joined(&record, &key, &value)
    }
}

fn joined(record: &ExactKafkaRecord, key: &str, value: &str) -> Result<Json, DecodeError> {
    let mut headers = Json::new();
    for (name, value) in &record.headers {
        json::append(&mut headers, "[");
        json::quote(name, &mut headers);
        headers.extend([",", &part::<Bytes>("header", value.as_deref())?, "]"]);
    }
    let mut topic = String::new();
    json::quote(&record.topic, &mut topic);
    let ExactKafkaRecord { partition, offset, timestamp, .. } = record;
    Ok(format!(
        r#"{{"key":{key},"value":{value},"headers":[{headers}],"topic":{topic},"partition":{partition},"offset":{offset},"timestamp":{timestamp}}}"#
    ))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written<'a> {
    #[serde(borrow)]
    key: Option<Raw<'a>>,
    value: Raw<'a>,
    headers: Option<Raw<'a>>,
    topic: Option<String>,
    #[serde(rename = "partition")]
    _partition: Option<IgnoredAny>,
    #[serde(rename = "offset")]
    _offset: Option<IgnoredAny>,
    #[serde(rename = "timestamp")]
    _timestamp: Option<IgnoredAny>,
}

/// Returns what is inside a tag: a tuple's list, or the fields of a class.
fn untagged(json: &str) -> Result<&str> {
    Ok(Level::of(json)?.tag().map_or(json, |(_, parts)| parts[0].get()))
}

fn encoded(value: &str, format: Part) -> Result<Option<Vec<u8>>> {
    let is_undefined = value.contains(MARKER) && matches!(Level::of(value)?.tag(), Some(("undefined", _)));
    Ok(match format {
        _ if value == "null" || is_undefined => None,
        Part::Json => Some(plain(value)?.into_owned().into_bytes()),
        Part::Text | Part::Bytes => Some(bytes_of(value)?.into_owned()),
    })
}

/// Headers are a list of pairs, or an object.
fn headers(json: &str) -> Result<Vec<(Raw<'_>, Raw<'_>)>> {
    let wrong = || Error::msg("the headers of a Kafka record must be a list of names with values");
    match Level::of(untagged(json)?)? {
        Level::Word("null") => Ok(Vec::new()),
        Level::Object(fields) => Ok(fields),
        Level::List(pairs) => {
            pairs.into_iter().map(|pair| serde_json::from_str(untagged(pair.get())?).map_err(|_| wrong())).collect()
        }
        _ => Err(wrong()),
    }
}

/// Returns the field `headers` of a row: names and values, and last the positions of the values that are null.
pub fn headers_field(json: &str) -> Result<Vec<u8>> {
    let mut all = Vec::new();
    let mut nulls = Vec::new();
    for (position, (name, value)) in headers(json)?.into_iter().enumerate() {
        let value = encoded(value.get(), Part::Bytes)?;
        nulls.extend(value.is_none().then(|| position.to_string()));
        all.extend([bytes_of(name.get())?.into_owned(), value.unwrap_or_default()]);
    }
    all.extend((!nulls.is_empty()).then(|| nulls.join(",").into_bytes()));
    Ok(fields(&all))
}

/// Returns the row of a record, with the fields [`WRITTEN`].
pub fn row(record: &str, formats: Parts, has_topic: bool) -> Result<Vec<u8>> {
    let record = untagged(record)?;
    let written = serde_json::from_str::<Written<'_>>(record).map_err(Error::from);
    let written = written
        .and_then(|written| record.starts_with('{').then_some(written).ok_or_else(|| Error::msg("it is a list")));
    let written =
        written.map_err(|error| error.context("a Kafka record must be an object with `value`, `key` and `headers`"))?;
    let key = encoded(written.key.map_or("null", |key| key.get()), formats.key)?;
    let value = encoded(written.value.get(), formats.value)?;
    let nulls = [("key", &key), ("value", &value)].into_iter().filter(|(_, part)| part.is_none());
    let nulls = nulls.map(|(name, _)| name).collect::<Vec<_>>().join(",");

    let headers = headers_field(written.headers.map_or("[]", |headers| headers.get()))?;
    let mut all = vec![key.unwrap_or_default(), value.unwrap_or_default(), nulls.into_bytes(), headers];
    if has_topic {
        let topic = written.topic.ok_or_else(|| Error::msg("neither the sink nor the Kafka record names a `topic`"))?;
        all.push(topic.into_bytes());
    }
    Ok(fields(&all))
}

/// Returns the row of a record that is a list of its fields.
pub fn row_of_list(record: &str) -> Result<Vec<u8>> {
    let Level::List(values) = Level::of(untagged(record)?)? else {
        return Err(Error::msg("a record of the format \"fields\" must be a list"));
    };
    let values = values.into_iter().map(|value| Ok(encoded(value.get(), Part::Text)?.unwrap_or_default()));
    Ok(fields(&values.collect::<Result<Vec<_>>>()?))
}

/// Joins fields in the format `fields`.
pub fn fields(all: &[Vec<u8>]) -> Vec<u8> {
    let number = |number: usize| u32::try_from(number).unwrap_or(u32::MAX).to_le_bytes();
    let mut row = number(all.len()).to_vec();
    let mut end = 0;
    for field in all {
        end += field.len();
        row.extend(number(end));
    }
    all.iter().for_each(|field| row.extend(field));
    row
}

/// Rows that are in the format `fields` already.
pub struct Joined;

impl Encode<Vec<u8>> for Joined {
    const FORMAT: Format = Format::Fields;

    fn encode(row: &Vec<u8>, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(row);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn undefined_parts_of_a_record_are_null() {
        let row_with = |part: &str| {
            let record = format!(r#"{{"key":{part},"value":{part},"headers":[["name",{part}]]}}"#);
            row(&record, Parts { key: Part::Text, value: Part::Json }, false).unwrap()
        };
        assert_eq!(row_with("{\"\u{fdd0}\":[\"undefined\",null]}"), row_with("null"));
        assert_ne!(row_with("{\"\u{fdd0}\":[\"float\",null,\"NaN\"]}"), row_with("null"));
    }
}
