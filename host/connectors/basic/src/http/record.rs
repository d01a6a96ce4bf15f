//! Converts records for requests and results.

use std::collections::BTreeMap;

use millrace_wire::Fields;
use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

/// Format of the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RecordFormat {
    /// text
    #[default]
    Raw,
    /// a JSON value
    Json,
    /// a list of strings, such as a CSV row
    Fields,
}

/// A parsed record.
pub enum Record<'a> {
    Text(&'a str),
    /// A JSON value, parsed only if its members are needed.
    Json(&'a str, Option<Value>),
    Fields(Vec<&'a str>),
}

impl<'a> Record<'a> {
    /// Parses a record. With `members`, [`Record::field`] finds the members of a JSON object.
    pub fn parse(format: RecordFormat, payload: &'a [u8], members: bool) -> Result<Self, String> {
        let utf8 = |bytes| std::str::from_utf8(bytes).map_err(|_| "it is not UTF-8 text".to_owned());
        let no_json = |error: serde_json::Error| format!("it is not JSON: {error}");
        match format {
            RecordFormat::Raw => Ok(Self::Text(utf8(payload)?)),
            RecordFormat::Json => {
                let text = utf8(payload)?;
                if members {
                    return Ok(Self::Json(text, Some(serde_json::from_str(text).map_err(no_json)?)));
                }
                serde_json::from_str::<IgnoredAny>(text).map_err(no_json)?;
                Ok(Self::Json(text, None))
            }
            RecordFormat::Fields => {
                let fields = Fields::parse(payload).map_err(|error| error.to_string())?;
                fields.iter().map(utf8).collect::<Result<_, _>>().map(Self::Fields)
            }
        }
    }

    /// Returns the record as text: a raw record unchanged, others as JSON.
    pub fn text(&self) -> Result<String, String> {
        Ok(match self {
            Self::Text(text) => (*text).to_owned(),
            Self::Json(..) | Self::Fields(_) => self.json(),
        })
    }

    /// Returns the record as JSON.
    pub fn json(&self) -> String {
        match self {
            Self::Text(text) => Value::from(*text).to_string(),
            Self::Json(text, _) => (*text).to_owned(),
            Self::Fields(fields) => Value::from(fields.clone()).to_string(),
        }
    }

    /// Returns a member of a JSON object as it is written, so that its numbers keep all digits.
    pub fn member_json(&self, name: &str) -> Result<String, String> {
        let json = self.json();
        let members: BTreeMap<String, &RawValue> =
            serde_json::from_str(&json).map_err(|_| "it is not a JSON object".to_owned())?;
        let member = members.get(name).ok_or_else(|| format!("it has no member \"{name}\" to send as the body"))?;
        Ok(member.get().to_owned())
    }

    /// Returns a field by its name, or by its number from 0.
    pub fn field(&self, name: &str) -> Result<String, String> {
        match self {
            Self::Text(_) => Err("it has no fields".to_owned()),
            Self::Json(_, value) => match value.as_ref().and_then(|value| value.get(name)) {
                Some(Value::String(text)) => Ok(text.clone()),
                Some(value @ (Value::Number(_) | Value::Bool(_))) => Ok(value.to_string()),
                Some(_) => Err(format!("its member \"{name}\" is not a string, number or boolean")),
                None => Err(format!("it has no member \"{name}\"")),
            },
            Self::Fields(fields) => {
                let field = name.parse().ok().and_then(|at: usize| fields.get(at));
                field.map(|field| (*field).to_owned()).ok_or_else(|| format!("it has no field number {name}"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn every_format_has_a_text_and_json() {
        let mut fields = Vec::new();
        millrace_wire::encode_fields([&b"a"[..], b"", b"c\"d"], &mut fields).unwrap();
        for (format, payload, text, json) in [
            (RecordFormat::Raw, &b"a\"b"[..], "a\"b", r#""a\"b""#),
            (RecordFormat::Json, br#"{"a": 1}"#, r#"{"a": 1}"#, r#"{"a": 1}"#),
            (RecordFormat::Fields, &fields, r#"["a","","c\"d"]"#, r#"["a","","c\"d"]"#),
        ] {
            let record = Record::parse(format, payload, false).unwrap();
            assert_eq!((record.text().unwrap().as_str(), record.json().as_str()), (text, json));
        }
        let record = Record::parse(RecordFormat::Fields, &fields, true).unwrap();
        assert_eq!((record.field("2").unwrap().as_str(), record.field("3").is_err()), ("c\"d", true));
    }

    #[test]
    fn broken_records_are_refused() {
        for payload in [&b""[..], b"\x01\0\0\0", b"\x01\0\0\0\x02\0\0\0x", b"\xff\xff\xff\xff", b"\x00\0\0\0x"] {
            assert!(Record::parse(RecordFormat::Fields, payload, false).is_err(), "{payload:?}");
        }
        assert!(Record::parse(RecordFormat::Json, b"{", false).is_err());
    }
}
