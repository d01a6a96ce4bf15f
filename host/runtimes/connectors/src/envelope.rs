//! Messages as JSON objects that also have their topic, and fields of JSON records.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::broker::MESSAGE_BYTES_MAX;

/// The most of a record that an error shows, in bytes.
const SHOWN_BYTES_MAX: usize = 200;

pub fn shown(bytes: &[u8]) -> String {
    format!("{:?}", String::from_utf8_lossy(&bytes[..bytes.len().min(SHOWN_BYTES_MAX)]))
}

/// Adds a payload to the other fields of a message: as text, or else in base64.
pub fn wrap(mut fields: Value, payload: &[u8]) -> Vec<u8> {
    // JSON takes up to six bytes for one, and a record could not hold that.
    let escapes = payload.iter().filter(|byte| matches!(byte, ..b' ' | b'"' | b'\\')).count();
    match std::str::from_utf8(payload) {
        Ok(text) if payload.len() + 5 * escapes <= MESSAGE_BYTES_MAX => fields["payload"] = text.into(),
        _ => fields["payloadBase64"] = BASE64.encode(payload).into(),
    }
    fields.to_string().into_bytes()
}

/// A record that says where it goes.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Envelope {
    #[serde(alias = "subject")]
    pub topic: String,
    payload: Option<Box<RawValue>>,
    payload_base64: Option<String>,
    pub retain: Option<bool>,
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
}

impl Envelope {
    /// Returns the envelope and its payload. A string stands for its text, and any other value for its JSON.
    pub fn open(record: &[u8]) -> Result<(Self, Vec<u8>)> {
        let opened = || -> Result<(Self, Vec<u8>)> {
            let envelope: Self = serde_json::from_slice(record)?;
            let payload = match (&envelope.payload, &envelope.payload_base64) {
                (Some(json), None) => text_of(json)?.into_bytes(),
                (None, Some(base64)) => BASE64.decode(base64).map_err(Error::msg)?,
                _ => return Err(Error::msg("it needs either \"payload\" or \"payloadBase64\"")),
            };
            Ok((envelope, payload))
        };
        let wrong = || {
            format!(
                "the sink has no fixed topic or subject, and the record {} is not an envelope that specifies one",
                shown(record)
            )
        };
        opened().map_err(|error| error.context(wrong()))
    }
}

fn text_of(json: &RawValue) -> Result<String> {
    Ok(if json.get().starts_with('"') { serde_json::from_str(json.get())? } else { json.get().to_owned() })
}

/// Returns a record's id for a header. Bytes that a header cannot carry, and `%`, are percent-encoded.
pub fn id_of(record: &[u8], field: &str) -> Result<String> {
    let fields = serde_json::from_slice::<BTreeMap<String, &RawValue>>(record).unwrap_or_default();
    let id = fields.get(field).filter(|id| !matches!(id.get(), "null" | "\"\""));
    let id =
        id.ok_or_else(|| Error::msg(format_args!("the record {} has no id in the field {field:?}", shown(record))))?;
    let encoded = |byte: u8| match byte.is_ascii_graphic() && byte != b'%' {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    Ok(text_of(id)?.bytes().map(encoded).collect())
}
