//! Converts values from PostgreSQL's text to JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::error::{Error, Result};
use crate::types::Kind;

/// What Debezium writes in place of a large value that an update has left as it was.
pub const UNAVAILABLE: &str = "__debezium_unavailable_value";

/// PostgreSQL's limit.
const DIMENSIONS_MAX: usize = 6;

const BAD_ARRAY: Error = Error::Protocol("an array is damaged");

/// A column as a member of JSON objects.
#[derive(Debug, Clone)]
pub struct Member {
    /// The name in quotes, and a colon.
    label: Vec<u8>,
    kind: Kind,
}

impl Member {
    pub fn new(name: &str, kind: Kind) -> Self {
        let mut label = Vec::new();
        write_string(name, &mut label);
        label.push(b':');
        Self { label, kind }
    }

    /// Begins the next member of the object that `out` ends in.
    pub fn write_label(&self, out: &mut Vec<u8>) {
        if out.last() != Some(&b'{') {
            out.push(b',');
        }
        out.extend_from_slice(&self.label);
    }

    pub fn write(&self, value: Option<&[u8]>, out: &mut Vec<u8>) -> Result<()> {
        self.write_label(out);
        match value.map(std::str::from_utf8) {
            Some(text) => write_value(&self.kind, text.map_err(|_| Error::Protocol("a value is not UTF-8"))?, out)?,
            None => out.extend_from_slice(b"null"),
        }
        Ok(())
    }
}

/// Writes a row as an object.
pub fn write_row(members: &[Member], values: &[Option<&[u8]>], out: &mut Vec<u8>) -> Result<()> {
    out.push(b'{');
    members.iter().zip(values).try_for_each(|(member, value)| member.write(*value, out))?;
    out.push(b'}');
    Ok(())
}

pub fn write_string(text: &str, out: &mut Vec<u8>) {
    // Writing a text to memory cannot fail.
    let _ = serde_json::to_writer(out, text);
}

pub fn write_value(kind: &Kind, text: &str, out: &mut Vec<u8>) -> Result<()> {
    match kind {
        Kind::Boolean => out.extend_from_slice(if text == "t" { b"true" } else { b"false" }),
        Kind::Float if text.ends_with(['N', 'y']) => write_string(text, out),
        // Parsers take `-0` for the integer 0.
        Kind::Float if text == "-0" => out.extend_from_slice(b"-0.0"),
        Kind::Integer | Kind::Float => out.extend_from_slice(text.as_bytes()),
        Kind::Bytes => {
            let bytes = text.strip_prefix("\\x").and_then(|digits| hex::decode(digits).ok());
            write_string(&STANDARD.encode(bytes.ok_or(Error::Protocol("bytes are not in hexadecimal"))?), out);
        }
        Kind::Timestamp | Kind::TimestampWithZone => {
            write_string(&text.replacen(' ', "T", 1).replacen("+00", "Z", 1), out)
        }
        Kind::Date | Kind::TimeOfDay | Kind::OtherTime | Kind::Text => write_string(text, out),
        Kind::Array { element, delimiter } => {
            // An array whose indexes do not begin at 1 has them in front: `[0:1]={a,b}`.
            let mut rest = text.find('{').map(|at| &text[at..]).ok_or(BAD_ARRAY)?;
            write_array(element, *delimiter, &mut rest, DIMENSIONS_MAX, out)?;
        }
    }
    Ok(())
}

fn write_array(element: &Kind, delimiter: char, rest: &mut &str, dimensions: usize, out: &mut Vec<u8>) -> Result<()> {
    *rest = rest.strip_prefix('{').filter(|_| dimensions > 0).ok_or(BAD_ARRAY)?;
    out.push(b'[');
    while !rest.starts_with('}') {
        if rest.starts_with('{') {
            write_array(element, delimiter, rest, dimensions - 1, out)?;
        } else if rest.starts_with('"') {
            write_value(element, &take_quoted(rest)?, out)?;
        } else {
            let (text, after) = rest.split_at(rest.find([delimiter, '}']).ok_or(BAD_ARRAY)?);
            *rest = after;
            if text == "NULL" { out.extend_from_slice(b"null") } else { write_value(element, text, out)? }
        }
        if let Some(after) = rest.strip_prefix(delimiter) {
            *rest = after;
            out.push(b',');
        }
    }
    *rest = &rest[1..];
    out.push(b']');
    Ok(())
}

fn take_quoted(rest: &mut &str) -> Result<String> {
    let (mut text, mut characters) = (String::new(), rest[1..].chars());
    loop {
        match characters.next().ok_or(BAD_ARRAY)? {
            '"' => break,
            '\\' => text.push(characters.next().ok_or(BAD_ARRAY)?),
            other => text.push(other),
        }
    }
    *rest = characters.as_str();
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn no_array_of_a_hostile_server_panics_or_loops(text in r#"[{}",\\aé]{0,12}"#) {
            let kind = Kind::Array { element: Box::new(Kind::Text), delimiter: ',' };
            let mut out = Vec::new();
            if write_value(&kind, &text, &mut out).is_ok() {
                proptest::prop_assert!(out.starts_with(b"[") && out.ends_with(b"]"));
            }
        }
    }
}
