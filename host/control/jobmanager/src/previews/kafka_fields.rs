//! Converts between whole Kafka records as code sees them, `{"key": …, "value": …}`, and the connector's rows of fields.
//!
//! Only the code knows the formats of keys and values. So a string stands for its text, and any other value for its JSON.

use millrace_graph::NativeConnector;
use millrace_wire::{Fields, encode_fields};
use serde::Deserialize;
use serde_json::{Map, Value};

/// The field that lists which of the key and the value are null.
const NULLS: &str = "null";
const HEADERS: &str = "headers";
const NULLABLE: [&str; 2] = ["key", "value"];

const EXAMPLE: &str = r#"write it as {"key": "ada", "value": {"amount": 2}}"#;

/// The options of a `kafka` connector that shape its rows.
#[derive(Clone, Deserialize)]
pub(super) struct KafkaFields {
    fields: Vec<String>,
    #[serde(default)]
    topic: Option<Value>,
}

impl KafkaFields {
    pub fn of(connector: &NativeConnector) -> Option<Self> {
        serde_json::from_str(&connector.options).ok().filter(|_| connector.connector == "kafka")
    }

    /// Returns the row of a record. Members other than `value` are optional.
    pub fn encode(&self, record: &Map<String, Value>, offset: usize, now_ms: i64) -> Result<Vec<u8>, String> {
        let is_known = |name: &String| name != NULLS && self.fields.contains(name);
        if let Some(unknown) = record.keys().find(|name| !is_known(name)) {
            return Err(format!("a Kafka record has no member \"{unknown:.40}\": {EXAMPLE}"));
        }

        let member = |name: &str| record.get(name).filter(|value| !value.is_null());
        let mut row = Vec::new();
        for name in &self.fields {
            row.push(match (name.as_str(), member(name)) {
                (NULLS, _) => {
                    let is_null = |name: &&str| member(name).is_none() && self.fields.iter().any(|field| field == name);
                    NULLABLE.into_iter().filter(is_null).collect::<Vec<_>>().join(",").into_bytes()
                }
                (HEADERS, headers) => encode_headers(headers)?,
                (_, Some(value)) => bytes_of(value),
                ("topic", None) => self.topic.as_ref().map(bytes_of).unwrap_or_default(),
                ("partition", None) => b"0".to_vec(),
                ("offset", None) => offset.to_string().into_bytes(),
                ("timestamp", None) => now_ms.to_string().into_bytes(),
                (_, None) => Vec::new(),
            });
        }
        joined(&row)
    }

    /// Returns a row as a JSON object, without empty headers. `None` if it does not have the connector's fields.
    pub fn show(&self, payload: &[u8]) -> Option<String> {
        let row = Fields::parse(payload).ok().filter(|row| row.len() == self.fields.len())?;
        let named = || self.fields.iter().map(String::as_str).zip(row.iter());
        let nulls = named().find(|(name, _)| *name == NULLS).map(|(_, names)| String::from_utf8_lossy(names));
        let is_null = |name: &str| nulls.as_ref().is_some_and(|nulls| nulls.split(',').any(|null| null == name));

        let mut members = Vec::new();
        for (name, bytes) in named().filter(|(name, _)| *name != NULLS) {
            let json = match name {
                HEADERS => match show_headers(bytes)? {
                    headers if headers.is_empty() => continue,
                    headers => Value::from(headers).to_string(),
                },
                _ if is_null(name) => Value::Null.to_string(),
                _ => json_of(bytes)?,
            };
            members.push(format!("{}:{json}", Value::from(name)));
        }
        Some(format!("{{{}}}", members.join(",")))
    }
}

fn bytes_of(value: &Value) -> Vec<u8> {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned).into_bytes()
}

/// Keeps JSON as it is written, so that no digit is lost. `None` for binary data.
fn json_of(bytes: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(bytes).ok()?;
    let is_json = serde_json::from_str::<Value>(text).is_ok_and(|value| !value.is_string() && !value.is_null());
    Some(if is_json { text.to_owned() } else { Value::from(text).to_string() })
}

fn joined(fields: &[Vec<u8>]) -> Result<Vec<u8>, String> {
    let mut payload = Vec::new();
    encode_fields(fields.iter().map(Vec::as_slice), &mut payload).map_err(|error| error.to_string())?;
    Ok(payload)
}

/// The field has each name and value, and last the positions of the null values if there are any.
fn encode_headers(headers: Option<&Value>) -> Result<Vec<u8>, String> {
    let pairs: Vec<(String, Value)> = match headers {
        None => Vec::new(),
        Some(Value::Object(members)) => members.clone().into_iter().collect(),
        Some(list) => Vec::deserialize(list).map_err(|_| "write its headers as a list of [name, value] pairs")?,
    };

    let mut fields = Vec::new();
    let mut nulls = Vec::new();
    for (position, (name, value)) in pairs.into_iter().enumerate() {
        nulls.extend(value.is_null().then(|| position.to_string()));
        fields.extend([name.into_bytes(), if value.is_null() { Vec::new() } else { bytes_of(&value) }]);
    }
    if !nulls.is_empty() {
        fields.push(nulls.join(",").into_bytes());
    }
    joined(&fields)
}

fn show_headers(field: &[u8]) -> Option<Vec<Value>> {
    let fields = Fields::parse(field).ok()?;
    let texts: Vec<&str> = fields.iter().map(|bytes| std::str::from_utf8(bytes).ok()).collect::<Option<_>>()?;
    let (pairs, nulls) = texts.as_chunks::<2>();

    let is_null =
        |position: usize| nulls.iter().flat_map(|list| list.split(',')).any(|null| null.parse() == Ok(position));
    let shown = pairs.iter().enumerate().map(|(position, [name, value])| {
        let value = if is_null(position) { Value::Null } else { Value::from(*value) };
        Value::from(vec![Value::from(*name), value])
    });
    Some(shown.collect())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn round_trip(record: &str) -> Result<String, String> {
        let names = ["key", "value", "null", "headers", "topic", "offset"];
        let kafka = KafkaFields { fields: names.map(str::to_owned).into(), topic: Some("orders".into()) };
        let row = kafka.encode(&serde_json::from_str(record).unwrap(), 7, 0)?;
        Ok(kafka.show(&row).unwrap())
    }

    #[test]
    fn a_record_needs_only_its_value() {
        let shown = r#"{"key":null,"value":{"a":1},"topic":"orders","offset":7}"#;
        assert_eq!(round_trip(r#"{"value": {"a": 1}}"#).unwrap(), shown);
    }

    #[test]
    fn null_differs_from_empty_in_values_and_headers() {
        let record = r#"{"key":"","value":null,"headers":[["a",null],["b",""]],"topic":"other","offset":1}"#;
        assert_eq!(round_trip(record).unwrap(), record);
    }

    #[test]
    fn a_value_without_its_record_is_rejected_with_an_example() {
        assert!(round_trip(r#"{"amount": 2}"#).unwrap_err().contains(EXAMPLE));
    }
}
