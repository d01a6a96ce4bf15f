//! Records, keys and states as JSON texts, which every language can read and write.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Display;

use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Number, Value};

/// A record, a key or a state: one JSON value.
pub type Json = String;

/// 2^53. An `f64` represents every integer up to this value exactly.
const WHOLE_MAX: f64 = 9_007_199_254_740_992.0;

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
    match json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inner) if !inner.contains('\\') => Ok(Cow::Borrowed(inner)),
        Some(_) => Ok(Cow::Owned(serde_json::from_str(json)?)),
        None => Ok(Cow::Borrowed(json)),
    }
}

/// Returns the canonical text of a key, so that all languages send equal keys to the same subtask.
pub fn canonical(key: &str) -> Result<Json> {
    if key.starts_with('"') && !key.contains('\\') {
        return Ok(key.to_owned());
    }
    Ok(whole_numbers(serde_json::from_str(key)?).to_string())
}

/// Converts whole floats to integers, since some languages write `1.0` as `1`.
fn whole_numbers(value: Value) -> Value {
    match value {
        Value::Number(number) => match number.as_f64() {
            Some(float) if number.is_f64() && float.fract() == 0.0 && float.abs() <= WHOLE_MAX =>
            {
                #[expect(clippy::cast_possible_truncation, reason = "it is whole and small enough")]
                Value::Number(Number::from(float as i64))
            }
            _ => Value::Number(number),
        },
        Value::Array(values) => values.into_iter().map(whole_numbers).collect(),
        // Inserts the fields sorted by name, so the result is sorted even if the map keeps insertion order.
        Value::Object(fields) => {
            let sorted: BTreeMap<_, _> = fields.into_iter().collect();
            sorted.into_iter().map(|(name, value)| (name, whole_numbers(value))).collect()
        }
        other => other,
    }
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
    let mut out = Json::from("[");
    for item in items {
        if out.len() > 1 {
            out.push(',');
        }
        write(item, &mut out);
    }
    out.push(']');
    out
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

    #[test]
    fn a_key_has_one_text_whichever_language_wrote_it() {
        for (written, canon) in [
            ("\"a\"", "\"a\""),
            (r#""\u00e4\/""#, "\"ä/\""),
            ("1.0", "1"),
            ("1e2", "100"),
            ("1.5", "1.5"),
            ("12345678901234567890", "12345678901234567890"),
            ("[1.0, \"b\"]", "[1,\"b\"]"),
            ("{\"b\": 1, \"a\": null}", "{\"a\":null,\"b\":1}"),
        ] {
            assert_eq!(canonical(written).unwrap(), canon);
        }
        assert!(canonical("nope").is_err());
    }

    #[test]
    fn a_key_keeps_every_digit_of_a_double() {
        for double in (1..1_000).map(|number| f64::from(number).sqrt() + 0.5_f64.sqrt()) {
            assert_eq!(canonical(&double.to_string()).unwrap().parse::<f64>().unwrap(), double);
        }
    }
}
