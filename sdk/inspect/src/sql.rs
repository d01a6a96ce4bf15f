//! The state of SQL's operators, as `host/runtimes/sql/operators` writes it. Values carry tags but no types, so a decimal is shown
//! without its point, and a date as a number of days.

use serde_json::{Value, json};

use crate::hex::opaque;
use crate::sql_tags::{BYTES, FALSE, FLOAT, INT_32, INT_64, LIST, LONG, MILLIS, NANOS, NULL, STR, TRUE, WIDE};

/// What the fingerprints of this version of that state begin with.
pub(crate) const FINGERPRINT: &str = "sql-1";

const DEPTH_MAX: usize = 70;

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

fn length(bytes: &mut &[u8]) -> Option<usize> {
    match take(bytes)? {
        [LONG] => Some(u32::from_le_bytes(take(bytes)?) as usize),
        [short] => Some(short.into()),
    }
}

/// With `has_rows`, bytes are rows themselves.
fn value(bytes: &mut &[u8], has_rows: bool, depth: usize) -> Option<String> {
    let depth = Some(depth + 1).filter(|depth| *depth < DEPTH_MAX)?;
    let [tag] = take(bytes)?;
    Some(match tag {
        NULL => "null".to_owned(),
        FALSE | TRUE => (tag == TRUE).to_string(),
        INT_32 => i32::from_le_bytes(take(bytes)?).to_string(),
        INT_64 => i64::from_le_bytes(take(bytes)?).to_string(),
        WIDE => i128::from_le_bytes(take(bytes)?).to_string(),
        FLOAT => match f64::from_le_bytes(take(bytes)?) {
            number if number.is_finite() => json!(number).to_string(),
            number => format!("\"{number}\""),
        },
        MILLIS => json!({ "ms": i64::from_le_bytes(take(bytes)?) }).to_string(),
        NANOS => json!({ "ms": i64::from_le_bytes(take(bytes)?), "ns": u32::from_le_bytes(take(bytes)?) }).to_string(),
        STR | BYTES => {
            let length = length(bytes)?;
            let content = bytes.split_off(..length)?;
            match tag {
                STR => json!(str::from_utf8(content).ok()?).to_string(),
                _ if has_rows => row(content)?,
                _ => opaque(content),
            }
        }
        LIST => listed((0..length(bytes)?).map(|_| value(bytes, has_rows, depth)))?,
        _ => return None,
    })
}

fn listed(items: impl Iterator<Item = Option<String>>) -> Option<String> {
    Some(format!("[{}]", items.collect::<Option<Vec<_>>>()?.join(",")))
}

fn values(mut bytes: &[u8], has_rows: bool) -> Option<String> {
    listed(std::iter::from_fn(|| (!bytes.is_empty()).then(|| value(&mut bytes, has_rows, 0))))
}

pub(crate) fn row(bytes: &[u8]) -> Option<String> {
    values(bytes, false)
}

/// Returns the key that a JSON array stands for, or a single value.
pub(crate) fn key(json: &str) -> Option<Vec<u8>> {
    let parts = match serde_json::from_str(json).ok()? {
        Value::Array(parts) => parts,
        single => vec![single],
    };
    let mut bytes = Vec::new();
    let mut put = |tag, content: &[u8]| bytes.extend([&[tag], content].concat());
    for part in parts {
        match (&part, part.as_i64()) {
            (Value::Null, _) => put(NULL, &[]),
            (Value::Bool(truth), _) => put(if *truth { TRUE } else { FALSE }, &[]),
            (_, Some(number)) => match i32::try_from(number) {
                Ok(short) => put(INT_32, &short.to_le_bytes()),
                Err(_) => put(INT_64, &number.to_le_bytes()),
            },
            (Value::String(text), _) => match u8::try_from(text.len()) {
                Ok(length) if length < LONG => put(STR, &[&[length], text.as_bytes()].concat()),
                _ => put(STR, &[&[LONG], &(text.len() as u32).to_le_bytes()[..], text.as_bytes()].concat()),
            },
            (Value::Object(time), _) if time.len() == 1 => put(MILLIS, &time.get("ms")?.as_i64()?.to_le_bytes()),
            _ => put(FLOAT, &part.as_f64()?.to_le_bytes()),
        }
    }
    Some(bytes)
}

/// Shows an entry of a sorted map.
fn sorted_entry(state: &str, key: &[u8], value: &[u8]) -> Option<String> {
    let counted = |copies: u32, content| Some(format!(r#"{{"row":{},"copies":{copies}}}"#, row(content)?));
    match (state, value.split_first_chunk::<8>()) {
        // An interval join has a time and a number as its key, and notes whether the row has a match.
        ("left" | "right", _) if key.len() == 16 && value.len() != 8 => row(value.get(1..)?),
        ("left" | "right", Some(([a, b, c, d, ..], rest))) => counted(
            u32::from_le_bytes([*a, *b, *c, *d]),
            if rest.is_empty() && row(key).is_some() { key } else { rest },
        ),
        ("rows" | "candidates", Some(([a, b, c, d, ..], rest))) => counted(u32::from_le_bytes([*a, *b, *c, *d]), rest),
        ("waiting" | "versions" | "frames" | "collected", _) => row(value),
        _ if state.ends_with("-overflow") => values(value, true).or_else(|| row(value)),
        _ => None,
    }
}

/// Shows a small sorted map, whose entries begin with two lengths and an expiry.
fn packed(state: &str, mut bytes: &[u8]) -> Option<String> {
    let mut next = || {
        let rest = (!bytes.is_empty()).then_some(&mut bytes)?;
        let entry = (|| {
            let [key, value] = [take(rest)?, take(rest)?].map(|length| usize::from(u16::from_le_bytes(length)));
            take::<8>(rest)?;
            sorted_entry(state, rest.split_off(..key)?, rest.split_off(..value)?)
        })();
        Some(entry)
    };
    listed(std::iter::from_fn(&mut next))
}

/// Shows the value of an entry. What only finds other entries stays bytes.
pub(crate) fn entry(state: &str, sub_key: &[u8], value: &[u8]) -> Option<String> {
    match state {
        _ if state.ends_with("-large") => sorted_entry(state.strip_suffix("-large")?, sub_key, value),
        "groups" | "windows" | "partitions" | "counts" | "runs" | "recent" | "values" | "progress" | "table" => {
            row(value)
        }
        _ if state.ends_with("-by-key") => row(value),
        "members" | "held" | "joined" => values(value, true),
        // Both top-N and the latest rows of keys have this name.
        "rows" => packed(state, value).or_else(|| values(value, true)),
        "best" => {
            let (length, rest) = value.split_first_chunk()?;
            row(rest.get(u32::from_le_bytes(*length) as usize..)?)
        }
        _ => packed(state, value),
    }
}
