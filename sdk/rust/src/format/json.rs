//! Reads and writes records as JSON, without changing any number.
//!
//! JSON has no NaN and no infinity. They are the strings `"NaN"`, `"Infinity"` and `"-Infinity"`, as in the JSON that
//! the host makes of Avro and Protobuf. `serde_json` alone would write `null` for them, and refuse the strings.

mod read;
mod scan;
mod write;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::data::DecodeError;

/// Maximum length of the text that an error shows of a record, in bytes.
const EXCERPT_BYTES_MAX: usize = 60;

/// Appends a value.
pub(super) fn encode<T: Serialize>(value: &T, out: &mut Vec<u8>) -> serde_json::Result<()> {
    serde_json::to_writer(out, &write::NamingFloats(value))
}

/// Reads a value.
#[inline]
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    match scan::from_slice(bytes) {
        Some(value) => Ok(value),
        None => decode_with_serde_json(bytes),
    }
}

/// Reads a value that is unusual or wrong.
#[inline(never)]
fn decode_with_serde_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    // Validating the whole record once is faster than letting `serde_json` validate each of its strings.
    match std::str::from_utf8(bytes) {
        Ok(text) => serde_json::from_str(text).or_else(|error| decode_again(bytes, error)),
        // The invalid bytes may be in a field that the type ignores.
        Err(_) => read::from_slice(bytes).map_err(|error| DecodeError::Refused(explained(bytes, &error))),
    }
}

/// Reads a value that `serde_json` has refused. Only values with a named float pay for the slower reader.
#[cold]
fn decode_again<T: DeserializeOwned>(bytes: &[u8], error: serde_json::Error) -> Result<T, DecodeError> {
    let may_name_a_float = bytes.windows(4).any(|end| end == b"NaN\"" || end == b"ity\"");
    let read = if may_name_a_float { read::from_slice(bytes) } else { Err(error) };
    read.map_err(|error| DecodeError::Refused(explained(bytes, &error)))
}

/// Adds the text before the error's position, which usually shows the field's name. A line and a column do not help
/// with JSON that the host has made of another format.
fn explained(bytes: &[u8], error: &serde_json::Error) -> String {
    let line = error.line().checked_sub(1).and_then(|line| bytes.split(|byte| *byte == b'\n').nth(line));
    match line.and_then(|line| line.get(error.column().saturating_sub(EXCERPT_BYTES_MAX)..error.column())) {
        Some(excerpt) if !excerpt.is_empty() => format!("{error}, after `{}`", String::from_utf8_lossy(excerpt)),
        _ => error.to_string(),
    }
}
