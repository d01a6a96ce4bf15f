//! Converts values from JSON to PostgreSQL's text. Numbers keep all their digits.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::value::RawValue;

use crate::types::Kind;

/// PostgreSQL's limit.
const DIMENSIONS_MAX: usize = 6;

/// The members of a JSON object, not yet parsed.
pub type Object<'a> = BTreeMap<String, &'a RawValue>;

/// Returns the text of a value, or `None` for null. The server checks whether the text fits the column's type.
pub fn to_text(kind: &Kind, value: &RawValue) -> Result<Option<String>, String> {
    let json = value.get();
    let text = match (json.as_bytes().first(), kind) {
        (Some(b'n'), _) => return Ok(None),
        (Some(b'"'), Kind::Bytes) => {
            let bytes = STANDARD.decode(string(json)?).map_err(|_| "bytes have to be in base64")?;
            format!("\\x{}", hex::encode(bytes))
        }
        (Some(b'"'), _) if kind.is_time() => time(kind, string(json)?)?,
        (Some(b'"'), _) => string(json)?,
        (Some(b'['), Kind::Array { element, delimiter }) => array(element, *delimiter, json, DIMENSIONS_MAX)?,
        (_, Kind::Bytes) => return Err("bytes have to be a string in base64".to_owned()),
        (_, Kind::Array { .. }) => return Err("an array has to be a list".to_owned()),
        // The server would read 20260131 as a date, and nothing says whether 5 means days or microseconds.
        _ if kind.is_time() => {
            return Err("a date, time or interval has to be a string in ISO 8601".to_owned());
        }
        // Some languages write every number with a fraction.
        (_, Kind::Integer) => json.strip_suffix(".0").unwrap_or(json).to_owned(),
        _ => json.to_owned(),
    };
    Ok(Some(text))
}

fn string(json: &str) -> Result<String, String> {
    let text: String = serde_json::from_str(json).map_err(|error| error.to_string())?;
    if text.contains('\0') { Err("PostgreSQL cannot store the character \\u0000".to_owned()) } else { Ok(text) }
}

/// Refuses what the server would read as another time than was meant.
fn time(kind: &Kind, text: String) -> Result<String, String> {
    if *kind == Kind::OtherTime || text.ends_with("infinity") {
        return Ok(text);
    }
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let time = match kind {
        Kind::TimeOfDay => Some(text.as_str()).filter(|_| digits > 0),
        _ => text[digits..]
            .strip_prefix('-')
            .filter(|_| digits >= 4)
            .and_then(|rest| rest.split_once('-'))
            .map(|(_, rest)| rest),
    };
    let time = time.ok_or("a date or time has to be in ISO 8601, such as 2026-01-31T08:00:00")?;
    let zone =
        time.trim_end_matches(" BC").trim_start_matches(|char| matches!(char, '0'..='9' | ':' | '.' | 'T' | ' '));
    if *kind != Kind::TimestampWithZone && !["", "Z", "+00", "+00:00", "+0000"].contains(&zone) {
        return Err("the column has no time zone, so the server would drop the offset".to_owned());
    }
    Ok(text)
}

fn array(element: &Kind, delimiter: char, json: &str, dimensions: usize) -> Result<String, String> {
    if dimensions == 0 {
        return Err(format!("an array may have at most {DIMENSIONS_MAX} dimensions"));
    }
    let items: Vec<&RawValue> = serde_json::from_str(json).map_err(|error| error.to_string())?;
    let item = |item: &RawValue| {
        if item.get().starts_with('[') && !matches!(element, Kind::Array { .. }) {
            return array(element, delimiter, item.get(), dimensions - 1);
        }
        Ok(array_element(to_text(element, item)?.as_deref()))
    };
    let items: Vec<String> = items.into_iter().map(item).collect::<Result<_, _>>()?;
    Ok(format!("{{{}}}", items.join(&delimiter.to_string())))
}

/// Returns a `text[]` as a parameter.
pub fn text_array<'a>(texts: impl IntoIterator<Item = Option<&'a str>>) -> String {
    format!("{{{}}}", texts.into_iter().map(array_element).collect::<Vec<_>>().join(","))
}

fn array_element(text: Option<&str>) -> String {
    text.map_or_else(|| "NULL".to_owned(), |text| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")))
}
