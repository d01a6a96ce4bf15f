//! Converts between a connector's records and the text that a program reads and writes.

use std::borrow::Cow;

use millrace::data::DecodeError;
use millrace::graph::Format;
use millrace::{Decode, Error, Raw, Result};

use super::fields;
use super::process::quoted;
use crate::formats::{from_base64, to_base64};
use crate::json::{self, Json};

pub(super) const BINARY_ADVICE: &str = "With --binary, the program reads and writes records in base64.";

/// How bytes appear in JSON.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    /// The bytes are JSON themselves.
    Json,
    Text,
    Base64,
}

impl Encoding {
    /// Returns the encoding of keys and headers, which are rarely JSON.
    pub fn of_metadata(self) -> Self {
        if self == Self::Json { Self::Text } else { self }
    }

    /// Returns bytes as a JSON value on one line. Errors call them `name`.
    pub fn to_json(self, name: &str, bytes: &[u8]) -> Result<Json> {
        if self == Self::Base64 {
            return Ok(format!("\"{}\"", to_base64(bytes)));
        }

        let Ok(text) = std::str::from_utf8(bytes) else {
            return Err(Error::msg(format_args!("the {name} is not UTF-8\n{BINARY_ADVICE}")));
        };
        if self == Self::Json {
            // In valid JSON, a line break can only be white space.
            return Ok(fields::checked(text)?.replace(['\n', '\r'], " "));
        }

        let mut string = String::new();
        json::quote(text, &mut string);
        Ok(string)
    }

    /// Returns the bytes that an emitted value stands for. A value that is not a string stays JSON.
    pub fn to_bytes(self, value: &str) -> Result<Vec<u8>> {
        match self {
            Self::Json => Ok(value.into()),
            Self::Base64 if value.starts_with('"') => decode_base64(&json::text_of(value)?),
            Self::Text | Self::Base64 => json::text_of(value).map(Cow::into_owned).map(String::into_bytes),
        }
    }
}

pub(super) fn decode_base64(text: &str) -> Result<Vec<u8>> {
    from_base64(text.trim_ascii_end()).map_err(|_| {
        Error::msg(format_args!(
            "the program's output is not base64\nIt is {}. Use the standard alphabet with padding, and no line breaks. \
             If only the input is binary, use --binary-in.",
            quoted(text.as_bytes())
        ))
    })
}

/// Reads records as text, and advises `--binary` for those that are not.
pub(super) struct Utf8;

impl Decode<String> for Utf8 {
    const FORMAT: Format = Format::Raw;

    #[inline]
    fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
        <Raw as Decode<String>>::decode(bytes)
            .map_err(|_| DecodeError::Refused(format!("the record is not UTF-8. {BINARY_ADVICE}")))
    }
}
