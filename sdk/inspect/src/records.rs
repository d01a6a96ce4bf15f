//! Shows records as text. The contract does not tell the type of a record, so only strings of the SDK's codec are read.

use serde_json::Value;

use crate::codec::{self, Reader, Stored};
use crate::hex::{digits, printable};

/// The format of an edge, as the contract names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Internal,
    Raw,
    Json,
    Msgpack,
    Fields,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShownRecord {
    /// `text`, `json`, `fields` (a list of strings, as JSON) or `bytes` (hexadecimal digits).
    pub format: &'static str,
    pub text: String,
    /// For `bytes`: the printable characters, with `.` in place of the others.
    pub printable: Option<String>,
}

/// Shows a row. `has_json_strings` says that `sdk/core` has written it.
pub fn show_record(key: &[u8], payload: &[u8], format: Format, has_json_strings: bool) -> ShownRecord {
    // A record that is its own key is sent as the key alone.
    let bytes = if payload.is_empty() && format == Format::Internal { key } else { payload };
    let text = || String::from_utf8(bytes.to_vec()).ok();
    let (format, text) = match format {
        Format::Raw => ("text", text()),
        Format::Json => ("json", text()),
        Format::Fields => ("fields", codec::fields(&mut Reader(bytes)).map(|fields| Value::from(fields).to_string())),
        Format::Internal if has_json_strings => {
            // The core marks the records of a second input with `+`.
            ("json", String::from_bytes(bytes).map(|json| json.trim_start_matches('+').to_owned()))
        }
        // A small number can look like a string of zeros.
        Format::Internal => ("text", String::from_bytes(bytes).filter(|text| !text.contains('\0'))),
        Format::Msgpack => ("bytes", None),
    };
    match text {
        Some(text) => ShownRecord { format, text, printable: None },
        None => ShownRecord { format: "bytes", text: digits(bytes), printable: Some(printable(bytes)) },
    }
}
