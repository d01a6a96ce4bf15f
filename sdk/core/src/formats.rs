//! The formats in which records enter and leave the component. Tags (`millrace_inspect::tags`) exist only inside.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::data::DecodeError;
use millrace::graph::Format;
use millrace::{CsvLine, Decode, Encode, Error, Fields, ForeignFormat, MessagePack, Result};
use millrace_inspect::tags::{self, Level, has_integer_beyond_64_bits, plain};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::json::{self, Json};

/// Lines of text: a record is a string. Bytes are written as they are, and any other value as JSON.
#[derive(Debug, Clone, Copy)]
pub struct Text;

/// Bytes. They are written like [`Text`].
#[derive(Debug, Clone, Copy)]
pub struct Bytes;

/// JSON values.
#[derive(Debug, Clone, Copy)]
pub struct JsonText;

/// JSON values, written as MessagePack.
#[derive(Debug, Clone, Copy)]
pub struct Packed;

/// Rows of CSV: a record is a list of its fields.
#[derive(Debug, Clone, Copy)]
pub struct Csv;

thread_local! {
    /// [`crate::plan::Plan::tags_long_integers`]. A format is a type, so it has no fields to hold this.
    pub static TAGS_LONG_INTEGERS: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

fn refused(error: impl std::fmt::Display) -> DecodeError {
    DecodeError::Refused(error.to_string())
}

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
        out.extend_from_slice(&bytes_of(value)?);
        Ok(())
    }
}

/// Returns the bytes that [`Text`] writes.
pub fn bytes_of(value: &str) -> Result<Cow<'_, [u8]>> {
    if value.starts_with('"') {
        return Ok(match tags::unquote(value)? {
            Cow::Borrowed(text) => text.as_bytes().into(),
            Cow::Owned(text) => text.into_bytes().into(),
        });
    }
    if value.contains(tags::MARKER)
        && let Some(("bytes", parts)) = Level::of(value)?.tag()
    {
        return Ok(from_base64(&tags::unquote(parts[0].get())?)?.into());
    }
    Ok(json::text_of(&plain(value)?)?.into_owned().into_bytes().into())
}

pub fn to_base64(bytes: &[u8]) -> String {
    BASE64.encode(bytes)
}

pub fn from_base64(text: &str) -> Result<Vec<u8>> {
    BASE64.decode(text).map_err(Error::msg)
}

impl ForeignFormat<Json> for Text {
    type Output = Json;
}

impl Decode<Json> for Bytes {
    const FORMAT: Format = Format::Raw;

    fn decode(bytes: &[u8]) -> Result<Json, DecodeError> {
        Ok(format!("{}\"{}\"]}}", tags::tag_start("bytes"), to_base64(bytes)))
    }
}

impl ForeignFormat<Json> for JsonText {
    type Output = Json;
}

impl Decode<Json> for JsonText {
    const FORMAT: Format = Format::Json;

    fn decode(bytes: &[u8]) -> Result<Json, DecodeError> {
        let value: &RawValue =
            serde_json::from_slice(bytes).map_err(|error| refused(format_args!("it is not JSON: {error}")))?;
        tags::imported(value.get(), TAGS_LONG_INTEGERS.get()).map(Cow::into_owned).map_err(refused)
    }
}

impl Encode<Json> for JsonText {
    const FORMAT: Format = Format::Json;

    fn encode(value: &Json, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(plain(value)?.as_bytes());
        Ok(())
    }
}

impl ForeignFormat<Json> for Packed {
    type Output = Json;
}

impl Decode<Json> for Packed {
    const FORMAT: Format = Format::Msgpack;

    fn decode(bytes: &[u8]) -> Result<Json, DecodeError> {
        JsonText::decode(MessagePack::<Value>::decode(bytes)?.to_string().as_bytes())
    }
}

impl Encode<Json> for Packed {
    const FORMAT: Format = Format::Msgpack;

    fn encode(value: &Json, out: &mut Vec<u8>) -> Result<()> {
        let value = plain(value)?;
        if has_integer_beyond_64_bits(&value)? {
            return Err(Error::msg("MessagePack has no integers beyond 64 bits: send the records as \"json\""));
        }
        MessagePack::<()>::encode(&serde_json::from_str::<Value>(&value)?, out)
    }
}

impl Encode<Json> for Csv {
    const FORMAT: Format = Format::Raw;

    fn encode(value: &Json, out: &mut Vec<u8>) -> Result<()> {
        let value = plain(value)?;
        let Level::List(fields) = Level::of(&value)? else {
            return Err(Error::msg(format_args!("a CSV row must be a list of its fields, but got {value}")));
        };
        let fields = fields.into_iter().map(|field| shown(field.get())).collect::<Result<Vec<_>>>()?;
        CsvLine::encode(&Fields::new(fields), out)
    }
}

/// Numbers and lists have `serde_json`'s form in all languages, unless that would change them.
fn shown(field: &str) -> Result<Cow<'_, str>> {
    Ok(match field {
        "null" => "".into(),
        _ if field.starts_with('"') || has_integer_beyond_64_bits(field)? => json::text_of(field)?,
        _ => serde_json::from_str::<Value>(field).map_or(field.into(), |value| value.to_string().into()),
    })
}

/// Converts a CSV row to an object, or to a list of fields if the columns have no names.
pub fn row_of(names: &[String], row: &Fields) -> Json {
    let mut out = String::from(if names.is_empty() { "[" } else { "{" });
    for (index, field) in row.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        if let Some(name) = names.get(index) {
            json::quote(name, &mut out);
            out.push(':');
        }
        json::quote(field, &mut out);
    }
    out.push(if names.is_empty() { ']' } else { '}' });
    out
}
