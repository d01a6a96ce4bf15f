//! The formats in which records enter and leave the component.

use millrace::data::DecodeError;
use millrace::graph::Format;
use millrace::{CsvLine, Decode, Encode, Error, Fields, ForeignFormat, MessagePack, Result};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::json::{self, Json};

/// Lines of text: a record is a string. Any other value is written as JSON.
#[derive(Debug, Clone, Copy)]
pub struct Text;

/// JSON values.
#[derive(Debug, Clone, Copy)]
pub struct JsonText;

/// JSON values, written as MessagePack.
#[derive(Debug, Clone, Copy)]
pub struct Packed;

/// Rows of CSV: a record is a list of its fields.
#[derive(Debug, Clone, Copy)]
pub struct Csv;

impl Decode<Json> for Text {
    const FORMAT: Format = Format::Raw;

    fn decode(bytes: &[u8]) -> Result<Json, DecodeError> {
        let text = std::str::from_utf8(bytes).map_err(|_| DecodeError::BadUtf8)?;
        let mut quoted = String::new();
        json::quote(text, &mut quoted);
        Ok(quoted)
    }
}

impl Encode<Json> for Text {
    const FORMAT: Format = Format::Raw;

    fn encode(value: &Json, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(json::text_of(value)?.as_bytes());
        Ok(())
    }
}

impl ForeignFormat<Json> for Text {
    type Output = Json;
}

impl ForeignFormat<Json> for JsonText {
    type Output = Json;
}

impl Decode<Json> for JsonText {
    const FORMAT: Format = Format::Json;

    fn decode(bytes: &[u8]) -> Result<Json, DecodeError> {
        let value: &RawValue =
            serde_json::from_slice(bytes).map_err(|error| DecodeError::Refused(format!("it is not JSON: {error}")))?;
        Ok(value.get().to_owned())
    }
}

impl Encode<Json> for JsonText {
    const FORMAT: Format = Format::Json;

    fn encode(value: &Json, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(value.as_bytes());
        Ok(())
    }
}

impl ForeignFormat<Json> for Packed {
    type Output = Json;
}

impl Decode<Json> for Packed {
    const FORMAT: Format = Format::Msgpack;

    fn decode(bytes: &[u8]) -> Result<Json, DecodeError> {
        MessagePack::<Value>::decode(bytes).map(|value| value.to_string())
    }
}

impl Encode<Json> for Packed {
    const FORMAT: Format = Format::Msgpack;

    fn encode(value: &Json, out: &mut Vec<u8>) -> Result<()> {
        MessagePack::<()>::encode(&serde_json::from_str::<Value>(value)?, out)
    }
}

impl Encode<Json> for Csv {
    const FORMAT: Format = Format::Raw;

    fn encode(value: &Json, out: &mut Vec<u8>) -> Result<()> {
        let Value::Array(fields) = serde_json::from_str(value)? else {
            return Err(Error::msg(format_args!("a CSV row must be a list of its fields, but got {value}")));
        };
        CsvLine::encode(&Fields::new(fields.into_iter().map(shown)), out)
    }
}

fn shown(value: Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text,
        other => other.to_string(),
    }
}
