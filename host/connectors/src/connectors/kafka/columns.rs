//! Converts between Kafka records and rows whose fields hold the key, value, headers and metadata.
//!
//! Headers are a nested list of fields, in which names and values alternate. Kafka distinguishes an empty key or value
//! from a null one, but a field cannot be null. The column `null` therefore lists the parts that are null.

use std::borrow::Cow;

use millrace_wire::{Fields, encode_fields};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A part of a Kafka record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Column {
    /// the key
    Key,
    /// the value
    Value,
    /// the headers, as a list of fields in which names and values alternate
    Headers,
    /// the topic
    Topic,
    /// the partition, a number
    Partition,
    /// the offset, a number; in sources only
    Offset,
    /// the timestamp, in milliseconds since 1970
    Timestamp,
    /// which parts of the record are null: `key`, `value`, `key,value`, or empty if neither is
    Null,
}

/// A record on its way to or from Kafka.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Parts<'a> {
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    /// Names and values.
    pub headers: Vec<(&'a [u8], Option<&'a [u8]>)>,
    pub topic: Option<&'a str>,
    pub partition: Option<i32>,
    pub offset: i64,
    pub timestamp: Option<i64>,
}

/// Writes a record as a row with these columns.
pub fn write(columns: &[Column], parts: &Parts<'_>, out: &mut Vec<u8>) -> Result<(), String> {
    let field = |column: &Column| -> Cow<'_, [u8]> {
        let number = |number: i64| Cow::Owned(number.to_string().into_bytes());
        match column {
            Column::Key => Cow::Borrowed(parts.key.unwrap_or_default()),
            Column::Value => Cow::Borrowed(parts.value.unwrap_or_default()),
            Column::Topic => Cow::Borrowed(parts.topic.unwrap_or_default().as_bytes()),
            Column::Partition => number(i64::from(parts.partition.unwrap_or_default())),
            Column::Offset => number(parts.offset),
            Column::Timestamp => number(parts.timestamp.unwrap_or_default()),
            Column::Null => {
                let names = [("key", parts.key), ("value", parts.value)];
                let missing: Vec<_> = names.iter().filter(|(_, part)| part.is_none()).map(|(name, _)| *name).collect();
                Cow::Owned(missing.join(",").into_bytes())
            }
            Column::Headers => {
                let mut headers = Vec::new();
                let fields = parts.headers.iter().flat_map(|(name, value)| [*name, value.unwrap_or_default()]);
                // No record is long enough to fail here.
                let _ = encode_fields(fields, &mut headers);
                Cow::Owned(headers)
            }
        }
    };
    let fields: Vec<_> = columns.iter().map(field).collect();
    encode_fields(fields.iter().map(AsRef::as_ref), out).map_err(|error| error.to_string())
}

/// Reads a record from a row with these columns.
pub fn read<'a>(columns: &[Column], payload: &'a [u8]) -> Result<Parts<'a>, String> {
    let fields = Fields::parse(payload).map_err(|error| error.to_string())?;
    if fields.len() != columns.len() {
        return Err(format!("it has {} fields, but \"fields\" names {}", fields.len(), columns.len()));
    }
    let mut parts = Parts::default();
    let mut missing = "";
    for (column, field) in columns.iter().zip(fields.iter()) {
        let text = || std::str::from_utf8(field).map_err(|_| format!("the field {column:?} is not text"));
        match column {
            Column::Key => parts.key = Some(field),
            Column::Value => parts.value = Some(field),
            Column::Topic => parts.topic = Some(text()?),
            Column::Partition => parts.partition = Some(number(text()?)?),
            Column::Offset => parts.offset = number(text()?)?,
            Column::Timestamp => parts.timestamp = Some(number(text()?)?),
            Column::Null => missing = text()?,
            Column::Headers => {
                let headers = Fields::parse(field).map_err(|error| format!("its headers: {error}"))?;
                let all: Vec<_> = headers.iter().collect();
                let (pairs, rest) = all.as_chunks::<2>();
                if !rest.is_empty() {
                    return Err("its headers have a name without a value".to_owned());
                }
                parts.headers = pairs.iter().map(|[name, value]| (*name, Some(*value))).collect();
            }
        }
    }
    for name in missing.split(',') {
        match name {
            "" => {}
            "key" => parts.key = None,
            "value" => parts.value = None,
            other => return Err(format!("the field \"null\" names \"{other}\", but only key and value are allowed")),
        }
    }
    Ok(parts)
}

fn number<T: std::str::FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("\"{text}\" is not a valid number for this field"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_comes_back_with_what_it_lacks() {
        let columns = [
            Column::Key,
            Column::Value,
            Column::Null,
            Column::Headers,
            Column::Topic,
            Column::Partition,
            Column::Timestamp,
        ];
        let headers = vec![(&b"a"[..], Some(&b"1"[..])), (b"b", Some(b""))];
        let parts = Parts {
            key: Some(b""),
            value: None,
            headers,
            topic: Some("t"),
            partition: Some(3),
            offset: 0,
            timestamp: Some(-5),
        };
        let mut payload = Vec::new();
        write(&columns, &parts, &mut payload).unwrap();
        assert_eq!(read(&columns, &payload).unwrap(), parts);
        assert!(read(&columns[1..], &payload).unwrap_err().contains("7 fields"));
        let mut wrong = Vec::new();
        encode_fields([&b"x"[..]], &mut wrong).unwrap();
        assert!(read(&[Column::Partition], &wrong).unwrap_err().contains("\"x\""));
        assert!(read(&[Column::Null], &wrong).unwrap_err().contains("key and value"));
    }
}
