//! Converts values from PostgreSQL's text to JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use millrace_connector_api::change_events::tell_from_unavailable;
use millrace_formats::numbers::{parse_scaled, write_plain};
use millrace_formats::text::{label, quoted, write_string};
use millrace_formats::time::{TimeText, loses_milliseconds};
use millrace_formats::typed::{self, Cell, Digits, RowType, convert_scalar, parse_text};

use crate::client::Money;
use crate::error::{Error, Result};
use crate::types::Kind;

/// PostgreSQL's limit.
const DIMENSIONS_MAX: usize = 6;

const BAD_ARRAY: Error = Error::Protocol("an array is damaged");

/// A column as a member of JSON objects.
#[derive(Debug, Clone)]
pub struct Member {
    pub name: String,
    /// The name in quotes, and a colon.
    label: Vec<u8>,
    kind: Kind,
    declared: Option<typed::Kind>,
    keeps_bounds: bool,
}

impl Member {
    /// With a `row_type` that has the column, its values are converted to that type.
    pub fn new(name: &str, kind: Kind, row_type: Option<&RowType>) -> Self {
        let declared = row_type.and_then(|row| row.kind_of(name)).cloned();
        Self { name: name.to_owned(), label: label(name), kind, declared, keeps_bounds: false }
    }

    /// A list cannot say where its indexes begin. If that is not at 1, this writes the server's text of an untyped
    /// array, and an error for a typed one.
    pub fn keeping_bounds(self, keeps: bool) -> Self {
        Self { keeps_bounds: keeps && matches!(self.kind, Kind::Array { .. }), ..self }
    }

    /// Begins the next member of the object that `out` ends in.
    pub fn write_label(&self, out: &mut Vec<u8>) {
        if out.last() != Some(&b'{') {
            out.push(b',');
        }
        out.extend_from_slice(&self.label);
    }

    fn invalid_text(&self) -> Error {
        let label = String::from_utf8_lossy(&self.label);
        let message = format!("a value of the column {} cannot be converted to UTF-8", label.trim_end_matches(':'));
        Error::unusable(message, "correct the row; if it came from the WAL, also take a new snapshot")
    }

    /// Returns how many numbers or times in a value have more fractional digits than the declared type.
    pub fn count_rounded(&self, value: &[u8]) -> u64 {
        let Some(declared) = self.declared.as_ref().and_then(rounding_kind) else { return 0 };
        let text = str::from_utf8(value).unwrap_or_default();
        let is_rounded = |scalar: &str| loses_digits(scalar, declared);

        match &self.kind {
            Kind::Array { .. } => text.split(['{', ',', '}']).map(is_rounded).map(u64::from).sum(),
            Kind::Money(money) => {
                let mut amount = Vec::new();
                write_amount(*money, text, &mut amount);
                u64::from(str::from_utf8(&amount).is_ok_and(is_rounded))
            }
            _ => u64::from(is_rounded(text)),
        }
    }

    /// Returns the JSON of one value.
    pub fn json(&self, text: &str) -> Result<String> {
        let mut object = vec![b'{'];
        self.write(Some(text.as_bytes()), &mut object)?;
        Ok(String::from_utf8_lossy(&object[1 + self.label.len()..]).into_owned())
    }

    pub fn write(&self, value: Option<&[u8]>, out: &mut Vec<u8>) -> Result<()> {
        self.write_label(out);
        match value.map(std::str::from_utf8) {
            Some(text) => {
                let text = text.map_err(|_| self.invalid_text())?;
                let start = out.len();
                match (self.keeps_bounds && text.starts_with('['), &self.declared) {
                    (true, None | Some(typed::Kind::String)) => write_string(text, out),
                    (true, Some(typed::Kind::Array(_))) => {
                        out.extend_from_slice(br#"{"@error":"the indexes of an array do not begin at 1"}"#);
                    }
                    (_, declared) => write_value(&self.kind, declared.as_ref(), text, out)?,
                }
                tell_from_unavailable(out, start);
            }
            None => out.extend_from_slice(b"null"),
        }
        Ok(())
    }
}

/// Returns the type of a value, or of an array's elements, if rounding to that type is counted.
fn rounding_kind(declared: &typed::Kind) -> Option<&typed::Kind> {
    use typed::Kind::{Array, Decimal, Time, Timestamp, TimestampLtz};
    match declared {
        Decimal { .. } | Time(0..3) | Timestamp(0..3) | TimestampLtz(0..3) => Some(declared),
        Array(item) => rounding_kind(&item.kind),
        _ => None,
    }
}

fn loses_digits(text: &str, declared: &typed::Kind) -> bool {
    use typed::Kind::{Decimal, Time, Timestamp, TimestampLtz};
    match declared {
        Decimal { scale, .. } => parse_scaled(text.trim_ascii(), *scale).is_some_and(|scaled| !scaled.is_exact),
        Time(digits) | Timestamp(digits) | TimestampLtz(digits) => {
            let clock = text.split([' ', '"']).find(|part| part.contains(':')).unwrap_or_default();
            TimeText::new(clock, true).time().is_some_and(|(_, nanos)| loses_milliseconds(nanos, *digits))
        }
        _ => false,
    }
}

/// Writes a row as an object.
pub fn write_row(members: &[Member], values: &[Option<&[u8]>], out: &mut Vec<u8>) -> Result<()> {
    out.push(b'{');
    members.iter().zip(values).try_for_each(|(member, value)| member.write(*value, out))?;
    out.push(b'}');
    Ok(())
}

/// Appends an amount as a plain decimal. Its text has all digits of the fraction, and any symbols around them.
fn write_amount(money: Money, text: &str, out: &mut Vec<u8>) {
    let unscaled: i128 = text.chars().filter(char::is_ascii_digit).collect::<String>().parse().unwrap_or_default();
    write_plain(if text.contains(['-', '(', '−']) { -unscaled } else { unscaled }, money.digits.into(), out);
}

/// Passes on a scalar in its declared type.
pub fn convert<T>(
    kind: &Kind,
    declared: &typed::Kind,
    text: &str,
    take: impl FnOnce(Cell<'_>) -> T,
) -> Result<T, String> {
    kind.check(declared)?;
    let (stored, mut parsed, mut converted) = (kind.typed(), Vec::new(), Vec::new());
    let (cell, stored) = match kind {
        Kind::Char => (Cell::Bytes(text.trim_end_matches(' ').as_bytes()), stored),
        Kind::Boolean => (Cell::Boolean(text == "t"), stored),
        Kind::Integer | Kind::Real | Kind::Float | Kind::Uuid => (parse_text(&stored, text, &mut parsed)?, stored),
        Kind::Bytes => {
            parsed = text.strip_prefix("\\x").and_then(|digits| hex::decode(digits).ok()).ok_or("it is damaged")?;
            (Cell::Bytes(&parsed), stored)
        }
        _ => {
            match (kind, text.strip_suffix(" BC").and_then(|text| text.split_once('-'))) {
                (Kind::Money(money), _) => write_amount(*money, text, &mut parsed),
                // The year before 1 is 0.
                (_, Some((year, rest))) if kind.is_time() => {
                    parsed =
                        format!("-{:04}-{rest}", year.parse::<u32>().map_err(|_| "it is damaged")?.saturating_sub(1))
                            .into();
                }
                _ => parsed.extend_from_slice(text.as_bytes()),
            }
            (Cell::Bytes(&parsed), typed::Kind::String)
        }
    };
    convert_scalar(cell, (&stored, declared), Digits::Drop, &mut converted).map(take)
}

pub fn write_value(kind: &Kind, declared: Option<&typed::Kind>, text: &str, out: &mut Vec<u8>) -> Result<()> {
    // A string keeps the server's spelling.
    let is_converted = |declared: &&typed::Kind| match (kind, declared) {
        (Kind::Array { .. }, typed::Kind::Array(_)) => false,
        (_, typed::Kind::String) => *kind == Kind::Bytes,
        _ => true,
    };
    match kind {
        _ if let Some(declared) = declared.filter(is_converted) => {
            if let Err(reason) = convert(kind, declared, text, |cell| cell.put_json(declared, out)) {
                out.extend_from_slice(b"{\"@error\":");
                write_string(&reason, out);
                out.push(b'}');
            }
        }
        Kind::Money(money) if money.digits != Money::CENTS.digits => quoted(out, |out| write_amount(*money, text, out)),
        Kind::Boolean => out.extend_from_slice(if text == "t" { b"true" } else { b"false" }),
        Kind::Real | Kind::Float if text.ends_with(['N', 'y']) => write_string(text, out),
        // Parsers take `-0` for the integer 0.
        Kind::Real | Kind::Float if text == "-0" => out.extend_from_slice(b"-0.0"),
        Kind::Integer | Kind::Real | Kind::Float => out.extend_from_slice(text.as_bytes()),
        Kind::Bytes => {
            let bytes = text.strip_prefix("\\x").and_then(|digits| hex::decode(digits).ok());
            write_string(&STANDARD.encode(bytes.ok_or(Error::Protocol("bytes are not in hexadecimal"))?), out);
        }
        Kind::Timestamp | Kind::TimestampWithZone => write_timestamp(text, out),
        Kind::Array { element, delimiter } => {
            // An array whose indexes do not begin at 1 has them in front: `[0:1]={a,b}`.
            let mut rest = text.find('{').map(|at| &text[at..]).ok_or(BAD_ARRAY)?;
            write_array((element, item_of(declared)), *delimiter, &mut rest, DIMENSIONS_MAX, out)?;
        }
        Kind::Char => write_string(text.trim_end_matches(' '), out),
        _ => write_string(text, out),
    }
    Ok(())
}

/// Turns `2026-01-31 08:00:00+00` into `"2026-01-31T08:00:00Z"`.
fn write_timestamp(text: &str, out: &mut Vec<u8>) {
    let start = out.len();
    write_string(text, out);

    if let Some(space) = out[start..].iter_mut().find(|byte| **byte == b' ') {
        *space = b'T';
    }
    if let Some(position) = out[start..].windows(3).rposition(|bytes| bytes == b"+00") {
        let zone = start + position;
        out[zone] = b'Z';
        out.drain(zone + 1..zone + 3);
    }
}

fn item_of(declared: Option<&typed::Kind>) -> Option<&typed::Kind> {
    if let Some(typed::Kind::Array(item)) = declared { Some(&item.kind) } else { None }
}

fn write_array(
    (element, declared): (&Kind, Option<&typed::Kind>),
    delimiter: char,
    rest: &mut &str,
    dimensions: usize,
    out: &mut Vec<u8>,
) -> Result<()> {
    *rest = rest.strip_prefix('{').filter(|_| dimensions > 0).ok_or(BAD_ARRAY)?;
    out.push(b'[');
    while !rest.starts_with('}') {
        if rest.starts_with('{') {
            write_array((element, item_of(declared)), delimiter, rest, dimensions - 1, out)?;
        } else if rest.starts_with('"') {
            write_value(element, declared, &take_quoted(rest)?, out)?;
        } else {
            let (text, after) = rest.split_at(rest.find([delimiter, '}']).ok_or(BAD_ARRAY)?);
            *rest = after;
            if text == "NULL" { out.extend_from_slice(b"null") } else { write_value(element, declared, text, out)? }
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

    #[test]
    fn only_numbers_that_lose_digits_count_as_rounded() {
        let declared = "a DECIMAL(9, 2), b ARRAY<DECIMAL(9, 2)>, c STRING".parse::<RowType>().ok();
        let count = |name: &str, kind: Kind, text: &str| {
            Member::new(name, kind, declared.as_ref()).count_rounded(text.as_bytes())
        };
        let array = Kind::Array { element: Box::new(Kind::Numeric), delimiter: ',' };

        assert_eq!(count("a", Kind::Numeric, "-1.255"), 1);
        assert_eq!(count("a", Kind::Numeric, "1.2500"), 0);
        assert_eq!(count("a", Kind::Float, "1e-05"), 1);
        assert_eq!(count("b", array, "{0.001,NULL,2,0.999}"), 2);
        assert_eq!(count("c", Kind::Numeric, "1.255"), 0);
    }

    #[test]
    fn only_times_that_lose_milliseconds_count_as_rounded() {
        let declared = "a TIME(0), b ARRAY<TIMESTAMP_LTZ(1)>, c TIMESTAMP(3)".parse::<RowType>().ok();
        let count = |name: &str, kind: Kind, text: &str| {
            Member::new(name, kind, declared.as_ref()).count_rounded(text.as_bytes())
        };
        let array = Kind::Array { element: Box::new(Kind::Text), delimiter: ',' };

        assert_eq!(count("a", Kind::Text, "08:00:00.75"), 1);
        assert_eq!(count("a", Kind::Text, "08:00:00"), 0);
        assert_eq!(count("b", array, r#"{"2026-01-31 08:00:00.75+00",NULL,"2026-01-31 08:00:00.7+00"}"#), 1);
        assert_eq!(count("c", Kind::Text, "2026-01-31 08:00:00.750999"), 0);
    }

    proptest::proptest! {
        #[test]
        fn no_array_of_a_hostile_server_panics_or_loops(text in r#"[{}",\\aé]{0,12}"#) {
            let kind = Kind::Array { element: Box::new(Kind::Text), delimiter: ',' };
            let mut out = Vec::new();
            if write_value(&kind, None, &text, &mut out).is_ok() {
                proptest::prop_assert!(out.starts_with(b"[") && out.ends_with(b"]"));
            }
        }
    }
}
