//! Converts between Kafka records and rows whose fields hold the key, value, headers and metadata.
//!
//! Kafka distinguishes an empty key or value from a null one, but a field cannot be null. The column `null` therefore
//! lists the parts that are null. Headers are a nested list of fields, in which names and values alternate. If some of
//! the values are null, one more field lists their positions. Readers that take the fields in pairs never see it.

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
    /// the headers, as a list of alternating names and values. If any values are null, a final entry lists the
    /// positions of those headers, such as `0,2`
    Headers,
    /// the topic
    Topic,
    /// the partition, a number
    Partition,
    /// the offset, a number; in sources only
    Offset,
    /// the timestamp, in milliseconds since 1970
    Timestamp,
    /// which parts are null: `key`, `value`, `key,value`, or empty. Without this field, null and empty look the same
    Null,
}

/// A header's name, and its value unless that is null.
type Header<'a> = (&'a [u8], Option<&'a [u8]>);

/// A record on its way to or from Kafka.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Parts<'a> {
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    pub headers: Vec<Header<'a>>,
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
            Column::Headers => Cow::Owned(write_headers(&parts.headers)),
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
            Column::Headers => parts.headers = read_headers(field)?,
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

fn write_headers(headers: &[Header<'_>]) -> Vec<u8> {
    let nulls = headers.iter().enumerate().filter(|(_, (_, value))| value.is_none());
    let nulls = nulls.map(|(position, _)| position.to_string()).collect::<Vec<_>>().join(",");
    let pairs = headers.iter().flat_map(|(name, value)| [*name, value.unwrap_or_default()]);
    let mut field = Vec::new();
    // No record is long enough to fail here.
    let _ = encode_fields(pairs.chain((!nulls.is_empty()).then_some(nulls.as_bytes())), &mut field);
    field
}

fn read_headers(field: &[u8]) -> Result<Vec<Header<'_>>, String> {
    let fields = Fields::parse(field).map_err(|error| format!("its headers: {error}"))?;
    let fields: Vec<_> = fields.iter().collect();
    let (pairs, nulls) = fields.as_chunks::<2>();
    let mut headers: Vec<_> = pairs.iter().map(|[name, value]| (*name, Some(*value))).collect();
    if let [nulls] = nulls {
        for position in String::from_utf8_lossy(nulls).split(',') {
            match position.parse().ok().and_then(|position: usize| headers.get_mut(position)) {
                Some((_, value)) if value.is_none_or(<[u8]>::is_empty) => *value = None,
                _ => {
                    return Err(
                        "its header list ends with a name that has no value, or with invalid positions of null values"
                            .into(),
                    );
                }
            }
        }
    }
    Ok(headers)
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
        let headers = vec![(&b"a"[..], Some(&b"1"[..])), (b"a", None), (b"b", Some(b"")), (b"", None)];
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

    #[test]
    fn only_null_headers_add_a_field_and_it_never_removes_a_value() {
        let field = |fields: &[&[u8]]| {
            let mut field = Vec::new();
            encode_fields(fields.iter().copied(), &mut field).unwrap();
            field
        };
        assert_eq!(write_headers(&[(b"a", Some(b""))]), field(&[b"a", b""]));
        assert_eq!(write_headers(&[(b"a", Some(b"1")), (b"b", None)]), field(&[b"a", b"1", b"b", b"", b"1"]));
        for last in [&b"0"[..], b"2", b"name", b""] {
            assert!(read_headers(&field(&[b"a", b"1", b"b", b"", last])).is_err(), "{last:?}");
        }
    }
}
