//! Reads and writes the documents of SQL's JSON functions.
//!
//! The syntax and the tree are those of `millrace_formats`. This file adds SQL's limits and Flink's rules: numbers keep
//! all their digits, keys are written in sorted order, and the last of several equal keys counts.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt::Write;

pub use millrace_formats::json::Json;
use millrace_formats::json::Reader;

use crate::limits::ELEMENTS_MAX;
use crate::numerals::{Numeral, all_digits};

const DEPTH_MAX: usize = 256;
const WHITE_SPACE: [char; 4] = [' ', '\t', '\r', '\n'];

/// Returns `None` for text that is not JSON, and fails for a document above the limits.
pub fn parse(text: &str) -> Result<Option<Json<'_>>, String> {
    match parse_start(text)? {
        Some((document, rest)) if rest.trim_start_matches(WHITE_SPACE).is_empty() => Ok(Some(document)),
        _ => Ok(None),
    }
}

/// Like [`parse`], but reads only the first value, and also returns the text after it.
pub fn parse_start(text: &str) -> Result<Option<(Json<'_>, &str)>, String> {
    let mut reader = Reader::new(text, ());
    let mut size = Size::default();
    let result = read_value(&mut reader, 0, &mut size);
    size.check()?;
    let Ok(document) = result else { return Ok(None) };

    // A scalar must not run into other text, as in `12abc`.
    let rest = &text[reader.position..];
    let is_delimited = !is_scalar(&document) || rest.is_empty() || rest.starts_with(WHITE_SPACE);
    Ok(is_delimited.then_some((document, rest)))
}

/// Like [`parse`], for a value that is known to be valid. The most common ones need no reader.
#[inline]
pub fn parse_valid(text: &str) -> Result<Option<Json<'_>>, String> {
    match text.as_bytes() {
        [b'"', inner @ .., b'"'] if !inner.contains(&b'\\') => Ok(Some(Json::String(text[1..=inner.len()].into()))),
        [b'-' | b'0'..=b'9', ..] => Ok(Some(Json::Number(text.into()))),
        _ => parse(text),
    }
}

/// Returns whether a value is neither an array nor an object.
pub fn is_scalar(value: &Json<'_>) -> bool {
    !matches!(value, Json::List(_) | Json::Object(_))
}

/// Returns a string without its quotes, and anything else as JSON.
pub fn to_text<'a>(value: &'a Json<'_>) -> Cow<'a, str> {
    match value {
        Json::String(text) => Cow::Borrowed(text),
        // A valid number has no leading zeros, so this is its only spelling.
        Json::Number(text) if all_digits(text) => Cow::Borrowed(text),
        _ => Cow::Owned(serialize(value)),
    }
}

/// Returns a value as JSON, in Flink's spelling.
pub fn serialize(value: &Json<'_>) -> String {
    match value {
        Json::Null => "null".into(),
        Json::Bool(truth) => truth.to_string(),
        Json::Number(text) => number(text),
        Json::String(text) => quote(text),
        Json::List(items) => array(&items.iter().map(serialize).collect::<Vec<_>>()),
        Json::Object(members) => object(members.iter().map(|(key, value)| (&**key, serialize(value))).collect()),
    }
}

pub fn number(text: &str) -> String {
    let mut out = String::new();
    match Numeral::parse(text) {
        Some(numeral) => numeral.write(&mut out),
        None => out.push_str(text),
    }
    out
}

pub fn array(items: &[String]) -> String {
    ["[", &items.join(","), "]"].concat()
}

pub fn object(mut members: Vec<(&str, String)>) -> String {
    members.reverse();
    members.sort_by(|a, b| java_order(a.0, b.0));
    members.dedup_by_key(|member| member.0);
    let members: Vec<_> = members.iter().map(|(key, value)| quote(key) + ":" + value).collect();
    ["{", &members.join(","), "}"].concat()
}

#[inline(never)]
fn java_order(a: &str, b: &str) -> Ordering {
    a.encode_utf16().cmp(b.encode_utf16())
}

pub fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' | '\n' | '\r' | '\t' => out.extend(letter.escape_default()),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            ..' ' => _ = write!(out, "\\u{:04X}", u32::from(letter)),
            _ => out.push(letter),
        }
    }
    out + "\""
}

/// The size of the part of a document that has been read.
#[derive(Default)]
struct Size {
    depth: usize,
    values: usize,
}

impl Size {
    #[inline]
    fn check(&self) -> Result<(), String> {
        if self.depth > DEPTH_MAX || self.values > ELEMENTS_MAX {
            return Err(format!("the JSON has more than {DEPTH_MAX} levels or {ELEMENTS_MAX} values"));
        }
        Ok(())
    }
}

fn read_value<'a>(reader: &mut Reader<'a>, depth: usize, size: &mut Size) -> Result<Json<'a>, String> {
    size.depth = size.depth.max(depth);
    size.values += 1;
    size.check()?;

    match reader.peek() {
        Some(b'"') => read_string(reader).map(Json::String),
        Some(b'[') => {
            let mut items = Vec::new();
            reader.elements(&mut |reader| {
                items.push(read_value(reader, depth + 1, size)?);
                Ok(())
            })?;
            Ok(Json::List(items))
        }
        Some(b'{') => {
            let mut members = Vec::new();
            reader.sequence(*b"{}", &mut |reader| {
                let key = read_string(reader)?;
                reader.expect(b':')?;
                members.push((key, read_value(reader, depth + 1, size)?));
                Ok(())
            })?;
            Ok(Json::Object(members))
        }
        _ => match reader.word()? {
            "null" => Ok(Json::Null),
            "true" => Ok(Json::Bool(true)),
            "false" => Ok(Json::Bool(false)),
            number if is_valid_number(number) => Ok(Json::Number(number.into())),
            _ => Err(reader.expected("a valid number")),
        },
    }
}

/// Rejects unescaped control characters. A strict reader would also reject half a surrogate pair, which Flink accepts.
fn read_string<'a>(reader: &mut Reader<'a>) -> Result<Cow<'a, str>, String> {
    // This skips the white space before the string, which may contain line breaks.
    reader.peek();
    let before = reader.rest();
    let text = reader.string()?;

    let literal = &before[..before.len() - reader.rest().len()];
    if literal.iter().any(|byte| *byte < b' ') {
        return Err(reader.expected("a string without control characters"));
    }
    Ok(text)
}

/// The reader tolerates leading zeros and exponents of any size. The JSON functions accept neither.
fn is_valid_number(text: &str) -> bool {
    let has_leading_zero = matches!(text.trim_start_matches('-').as_bytes(), [b'0', b'0'..=b'9', ..]);
    let exponent_fits = text.split_once(['e', 'E']).is_none_or(|(_, exponent)| exponent.parse::<i32>().is_ok());
    !has_leading_zero && exponent_fits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_feed_is_not_white_space() {
        for text in ["\x0c1", "1\x0c", "[\x0c]", "{}\x0c"] {
            assert_eq!(parse(text), Ok(None), "{text:?}");
        }
    }

    #[test]
    fn the_functions_are_stricter_than_the_json_format() {
        for text in ["01", "[-00.5]", "1e9999999999", "\"a\tb\"", "{\"\n\":1}"] {
            assert_eq!(parse(text), Ok(None), "{text:?}");
        }
    }

    #[test]
    fn a_document_that_is_too_deep_is_an_error() {
        let nested = |depth| "[".repeat(depth) + "1" + &"]".repeat(depth);
        assert!(parse(&nested(DEPTH_MAX)).unwrap().is_some());
        assert!(parse(&nested(DEPTH_MAX + 1)).is_err());
    }
}
