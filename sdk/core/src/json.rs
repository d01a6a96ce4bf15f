//! Records, keys and states as JSON texts, which every language can read and write.

use std::borrow::Cow;
use std::fmt::Display;

use millrace::{Error, Result};
use millrace_inspect::tags::unquote;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

/// A record, a key or a state: one JSON value.
pub type Json = String;

fn needs_escape(byte: u8) -> bool {
    byte < b' ' || byte == b'"' || byte == b'\\'
}

/// Appends a text as a JSON string.
pub fn quote(text: &str, out: &mut String) {
    if text.bytes().any(needs_escape) {
        out.push_str(&Value::from(text).to_string());
    } else {
        out.reserve(text.len() + 2);
        out.push('"');
        out.push_str(text);
        out.push('"');
    }
}

/// Returns the content of a JSON string, or the JSON text of any other value.
pub fn text_of(json: &str) -> Result<Cow<'_, str>> {
    if json.starts_with('"') { Ok(unquote(json)?) } else { Ok(Cow::Borrowed(json)) }
}

/// Appends a value to a comma-separated list.
pub fn append(values: &mut Json, value: &str) {
    if !values.is_empty() {
        values.push(',');
    }
    values.push_str(value);
}

/// Joins values into an array.
pub fn array<S: AsRef<str>>(values: impl IntoIterator<Item = S>) -> Json {
    array_of(values, |value, out| out.push_str(value.as_ref()))
}

/// Builds an array by calling `write` for each item.
pub fn array_of<T>(items: impl IntoIterator<Item = T>, write: impl Fn(T, &mut Json)) -> Json {
    let mut out = Json::new();
    push_array(items, &mut out, write);
    out
}

/// Appends an array by calling `write` for each item.
pub(crate) fn push_array<T>(items: impl IntoIterator<Item = T>, out: &mut Json, mut write: impl FnMut(T, &mut Json)) {
    out.push('[');
    let start = out.len();
    for item in items {
        if out.len() > start {
            out.push(',');
        }
        write(item, out);
    }
    out.push(']');
}

/// Appends a timestamp, or `null`.
pub(crate) fn push_time(time: Option<i64>, out: &mut Json) {
    match time {
        Some(time) => out.push_str(itoa::Buffer::new().format(time)),
        None => out.push_str("null"),
    }
}

/// Splits a text at its line feeds. Unlike `str::split`, this uses SIMD.
pub(crate) fn lines(text: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut start = 0;
    for end in memchr::memchr_iter(b'\n', text.as_bytes()) {
        lines.push(&text[start..end]);
        start = end + 1;
    }
    lines.push(&text[start..]);
    lines
}

/// Parses an answer of a language's layer.
pub fn read<'a, T: Deserialize<'a>>(answer: &'a str) -> Result<T> {
    serde_json::from_str(answer).map_err(fault)
}

/// Returns an error for a bug in a language's SDK, not in the application.
pub fn fault(what: impl Display) -> Error {
    Error::msg(format_args!("a bug in this language's SDK, please report it: {what}"))
}

/// A value that is passed on without parsing.
pub type Raw<'a> = &'a RawValue;

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_text_survives_as_a_json_string() {
        for text in ["", "plain", "ünï", "a \"quote\"", "back\\slash", "line\nend\u{1}", "\u{2028}"] {
            let mut json = String::new();
            quote(text, &mut json);
            assert_eq!(serde_json::from_str::<String>(&json).unwrap(), text);
            assert_eq!(text_of(&json).unwrap(), text);
        }
        assert_eq!(text_of("{\"a\":1}").unwrap(), "{\"a\":1}");
    }
}

/// Milliseconds since 1970. A language that has only floats rounds the earliest and the latest time.
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum Time {
    Exact(i64),
    Rounded(f64),
}

impl Time {
    #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
    pub fn ms(self) -> i64 {
        match self {
            Self::Exact(ms) => ms,
            Self::Rounded(ms) => ms.floor() as i64,
        }
    }
}

/// Returns the values of a comma-separated list.
pub fn split(values: &str) -> Result<Vec<Json>> {
    Ok(read::<Vec<Raw<'_>>>(&format!("[{values}]"))?.into_iter().map(|value| value.get().to_owned()).collect())
}
