//! Reads and writes values as text.

use serde_json::value::RawValue;

use super::floats;
use super::interval::Interval;
use super::numeric::Numeric;
use super::times::{self, DAY_US};
use super::types::Type;
use super::value::Value;
use crate::context::Context;
use crate::error::{Result, fail, out_of_range, unsupported};

pub const NAME_BYTES_MAX: usize = 63;

/// Checks that a value is in the range of its type, and rounds a `real`.
pub fn fitted(value: Value, of: Type) -> Result<Value> {
    let fits = match (&value, of) {
        (Value::Int(number), Type::Int2) => i16::try_from(*number).is_ok(),
        (Value::Int(number), Type::Int4) => i32::try_from(*number).is_ok(),
        (Value::Int(days), Type::Date) => times::check_days(*days).map(|_| true)?,
        (Value::Int(us), Type::Time) => (0..=DAY_US).contains(us),
        (Value::Int(us), Type::Timestamp | Type::Timestamptz) => times::check_moment(*us).map(|_| true)?,
        (Value::Int(number), _) => !of.is_id() || u32::try_from(*number).is_ok(),
        (Value::Numeric(number), _) => number.check_size().map(|()| true)?,
        (Value::Float(wide), Type::Float4) => {
            let narrow = f64::from(wide.0 as f32);
            let is_lost = narrow != wide.0 && (narrow == 0.0 || narrow.is_infinite());
            return if is_lost { out_of_range(of) } else { Ok(narrow.into()) };
        }
        _ => true,
    };
    if fits { Ok(value) } else { out_of_range(of) }
}

pub fn checked_text(bytes: &[u8]) -> Result<&str> {
    let text = str::from_utf8(bytes).ok().filter(|_| !bytes.contains(&0));
    text.map_or_else(
        || fail("22021", "a string is not UTF-8, or contains a zero byte, which PostgreSQL's text type cannot hold"),
        Ok,
    )
}

pub fn read(text: &str, of: Type, context: &Context<'_>) -> Result<Value> {
    let bare = text.trim_ascii();
    let value = match of {
        Type::Text | Type::Varchar | Type::Unknown => Some(text.into()),
        Type::Name => Some(text[..text.floor_char_boundary(NAME_BYTES_MAX)].into()),
        Type::Char if text.starts_with('\\') => None,
        Type::Char => text.get(..text.len().min(1)).map(Value::from),
        Type::Bool => boolean(&bare.to_ascii_lowercase()).map(Value::from),
        Type::Int2 | Type::Int4 | Type::Int8 | Type::Oid => bare.parse().ok().map(Value::Int),
        Type::Regclass | Type::Regtype | Type::Regnamespace => {
            Some(Value::Int(bare.parse().or_else(|_| context.id_of(bare, of))?))
        }
        Type::Numeric => Numeric::parse(bare).map(Value::from),
        Type::Float4 | Type::Float8 => floats::read(bare, of).map(Value::from),
        Type::Bytea if text.contains('\\') => text.strip_prefix("\\x").and_then(from_hex).map(Value::from),
        Type::Bytea => Some(text.as_bytes().to_vec().into()),
        Type::Uuid => from_hex(&text.replace('-', "")).filter(|bytes| bytes.len() == 16).map(Value::from),
        Type::Json => serde_json::from_str::<&RawValue>(text).ok().map(|_| text.into()),
        Type::Time => times::parse_time(bare).map(Value::Int),
        Type::Date | Type::Timestamp | Type::Timestamptz => match (times::parse_moment(bare), of) {
            (None, _) => None,
            (Some((days, ..)), Type::Date) => Some(days.into()),
            (Some((days, us, _)), Type::Timestamp) => Some((days * DAY_US + us).into()),
            (Some((days, us, Some(offset))), _) => Some((days * DAY_US + us - offset).into()),
            (Some((days, us, None)), _) => Some(context.zone.to_instant(days * DAY_US + us)?.into()),
        },
        Type::Interval => Interval::parse(bare).map(Value::from),
        Type::Int2Vector => {
            Some(text.split_whitespace().map(|item| read(item, Type::Int2, context)).collect::<Result<_>>()?)
        }
        Type::Array(element) => {
            let item = |item: Option<String>| item.map_or(Ok(Value::Null), |item| read(&item, *element, context));
            array_items(bare).map(|items| items.into_iter().map(item).collect()).transpose()?
        }
        Type::Void | Type::Record | Type::AnyArray | Type::AnyElement => None,
    };
    match (value, of.category()) {
        (Some(value), _) => fitted(value, of),
        (None, 'D' | 'T') => fail(
            "22007",
            format!("Millrace cannot read \"{text:.80}\" as {of}; write '2026-01-31 08:00:00+01' or '2 hours'"),
        ),
        (None, _) => fail("22P02", format!("invalid or unsupported input for type {of}: \"{text:.80}\"")),
    }
}

fn boolean(text: &str) -> Option<bool> {
    let begins = |words: [&str; 4]| words.iter().any(|word| word.starts_with(text));
    Some(begins(["true", "yes", "on", "1"])).filter(|is_true| *is_true != begins(["false", "no", "off", "0"]))
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    text.as_bytes().chunks(2).map(|pair| Some((digit(pair.first()?)? << 4 | digit(pair.get(1)?)?) as u8)).collect()
}

pub fn hex(bytes: &[u8]) -> String {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

/// Reads an array of one dimension.
fn array_items(text: &str) -> Option<Vec<Option<String>>> {
    let mut rest = text.strip_prefix('{')?.strip_suffix('}')?.trim_ascii();
    let mut items = Vec::new();
    while !rest.is_empty() {
        if !items.is_empty() {
            rest = rest.strip_prefix(',')?.trim_ascii_start();
        }
        if let Some(quoted) = rest.strip_prefix('"') {
            let mut letters = quoted.chars();
            let mut item = String::new();
            while let Some(letter) = Some(letters.next()?).filter(|letter| *letter != '"') {
                item.push(if letter == '\\' { letters.next()? } else { letter });
            }
            items.push(Some(item));
            rest = letters.as_str().trim_ascii_start();
        } else {
            let item;
            (item, rest) = rest.split_at(rest.find([',', '{', '}', '"', '\\']).unwrap_or(rest.len()));
            let item = Some(item.trim_ascii_end()).filter(|item| !item.is_empty())?;
            items.push((!item.eq_ignore_ascii_case("null")).then(|| item.to_owned()));
        }
    }
    Some(items)
}

pub fn write(value: &Value, of: Type, context: &Context<'_>) -> Result<String> {
    Ok(match (value, of) {
        (Value::Null, _) => "NULL".to_owned(),
        (Value::Bool(value), _) => if *value { "t" } else { "f" }.to_owned(),
        (Value::Int(days), Type::Date) => times::date_text(*days),
        (Value::Int(us), Type::Time) => times::clock_text(us.unsigned_abs()),
        (Value::Int(us), Type::Timestamp) => times::moment_text(*us),
        (Value::Int(us), Type::Timestamptz) => times::instant_text(*us, &context.zone)?,
        (Value::Int(id), Type::Regclass | Type::Regtype | Type::Regnamespace) => context.name_of(*id, of),
        (Value::Int(number), _) => number.to_string(),
        (Value::Float(number), _) => floats::write(number.0, of),
        (Value::Numeric(number), _) => number.to_string(),
        (Value::Text(text), _) => (**text).to_owned(),
        (Value::Bytes(bytes), Type::Uuid) => [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&bytes[part])).join("-"),
        (Value::Bytes(bytes), _) => format!("\\x{}", hex(bytes)),
        (Value::Interval(interval), _) => interval.to_string(),
        (Value::Array(items), Type::Int2Vector) => {
            items.iter().map(|item| item.int().to_string()).collect::<Vec<_>>().join(" ")
        }
        (Value::Array(items), Type::Array(element)) => {
            let item = |item: &Value| {
                write(item, *element, context).map(|text| if item.is_null() { text } else { array_item(text) })
            };
            format!("{{{}}}", items.iter().map(item).collect::<Result<Vec<_>>>()?.join(","))
        }
        (Value::Array(_), _) => return unsupported("records as values"),
    })
}

fn array_item(text: String) -> String {
    if text.is_empty()
        || text.eq_ignore_ascii_case("null")
        || text.contains(|letter| "\"\\{}, \t\n\r\x0b\x0c".contains(letter))
    {
        return format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    }
    text
}
