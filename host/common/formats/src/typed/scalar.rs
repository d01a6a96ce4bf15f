//! Converts between values and their text, which for a scalar is its JSON without quotes and escapes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::chunk::Chunk;
use super::column::{Cell, Column};
use super::schema::{Kind, RowType};
use crate::calendar::DAY_SECONDS;
use crate::form::{parse_float, put_float};
use crate::json::{Json, shortened};
use crate::numbers::{parse_scaled, write_integer, write_plain};
use crate::text::{put_base64, put_uuid, quoted, write_string};
use crate::time::{TimeText, put_date, put_time, unit_ns};

/// Parses the text of a scalar. `bytes` gets a value that is not its own text.
///
/// # Errors
/// If the type cannot hold the value exactly.
#[inline]
pub fn parse_text<'a>(kind: &Kind, text: &'a str, bytes: &'a mut Vec<u8>) -> Result<Cell<'a>, String> {
    let mut keep = |found: Option<Vec<u8>>| found.map(|found| *bytes = found);
    let cell = match kind {
        Kind::String => Some(Cell::Bytes(text.as_bytes())),
        Kind::Boolean if text.eq_ignore_ascii_case("true") => Some(Cell::Boolean(true)),
        Kind::Boolean => text.eq_ignore_ascii_case("false").then_some(Cell::Boolean(false)),
        _ if kind.is_numeric() => return parse_number(kind, text),
        Kind::Bytes => keep(STANDARD.decode(text).ok()).map(|()| Cell::Bytes(bytes)),
        Kind::Binary(length) => {
            keep(STANDARD.decode(text).ok().filter(|it| it.len() == *length as usize)).map(|()| Cell::Bytes(bytes))
        }
        Kind::Uuid => keep(uuid(text).map(|number| number.to_be_bytes().to_vec())).map(|()| Cell::Bytes(bytes)),
        _ => temporal(kind, text),
    };
    cell.ok_or_else(|| misfit(text, kind))
}

/// As [`parse_text`], for the numeric types.
#[inline]
pub fn parse_number(kind: &Kind, text: &str) -> Result<Cell<'static>, String> {
    let exact = |scale| parse_scaled(text, scale).filter(|scaled| scaled.is_exact).map(|scaled| scaled.truncated);
    let cell = match kind {
        // Also takes `1.0` and `1e3`, since some languages have only floats.
        _ if let Some(range) = kind.integer_range() => {
            let number = text.parse().ok().or_else(|| exact(0)?.try_into().ok());
            number.filter(|number| range.contains(number)).map(Cell::Integer)
        }
        Kind::Float => Some(Cell::Float(parse_float(text)?)),
        Kind::Double => Some(Cell::Double(parse_float(text)?)),
        Kind::Decimal { precision, scale } => {
            exact(*scale).filter(|digits| digits.unsigned_abs() < 10_u128.pow((*precision).into())).map(Cell::Decimal)
        }
        _ => None,
    };
    cell.ok_or_else(|| misfit(text, kind))
}

impl Cell<'_> {
    /// Appends the text of a value. Null has none, and that of an array, a map or a row is its JSON.
    #[inline]
    pub fn put_text(self, kind: &Kind, out: &mut Vec<u8>) {
        match (self, kind) {
            (Self::Null, _) => {}
            (Self::Boolean(value), _) => out.extend_from_slice(if value { b"true" } else { b"false" }),
            (Self::Integer(days), Kind::Date) => put_date(out, days),
            (Self::Integer(number), _) => write_integer(number, out),
            (Self::Float(number), _) => put_bare_float(out, number),
            (Self::Double(number), _) => put_bare_float(out, number),
            (Self::Decimal(digits), Kind::Decimal { scale, .. }) => write_plain(digits, (*scale).into(), out),
            (Self::Decimal(number), _) => write_integer(number, out),
            (Self::Instant(seconds, nanos), Kind::Time(_)) => put_time(out, seconds, nanos, 0),
            (Self::Instant(seconds, nanos), _) => {
                put_date(out, seconds.div_euclid(DAY_SECONDS));
                out.push(b'T');
                put_time(out, seconds, nanos, 0);
                out.extend(matches!(kind, Kind::TimestampLtz(_)).then_some(b'Z'));
            }
            (Self::Bytes(bytes), Kind::String) => out.extend_from_slice(bytes),
            (Self::Bytes(bytes), Kind::Uuid) => put_uuid(out, bytes),
            (Self::Bytes(bytes), _) => put_base64(out, bytes),
            (Self::Nested(column, row), _) => put_nested(column, row, kind, out),
        }
    }

    pub fn to_json(self, kind: &Kind) -> Json<'static> {
        let mut json = Vec::new();
        self.put_json(kind, &mut json);
        Json::parse(&json).map_or(Json::Null, |value| value.to_static())
    }

    #[inline(always)]
    pub fn put_json(self, kind: &Kind, out: &mut Vec<u8>) {
        match (self, kind) {
            (Self::Null, _) => out.extend_from_slice(b"null"),
            (Self::Integer(number), _) if !matches!(kind, Kind::Date) => write_integer(number, out),
            (Self::Float(number), _) => put_float(out, number),
            (Self::Double(number), _) => put_float(out, number),
            (Self::Bytes(bytes), Kind::String) => write_string(bytes, out),
            (Self::Nested(..), _) | (_, Kind::Boolean | Kind::Unsigned) => self.put_text(kind, out),
            _ => quoted(out, |out| self.put_text(kind, out)),
        }
    }
}

impl Chunk {
    /// Appends a row as a JSON object.
    pub fn put_json(&self, row: usize, out: &mut Vec<u8>) {
        put_fields(&self.rows, row, &self.schema, out);
    }
}

fn put_fields(rows: &Column, row: usize, schema: &RowType, out: &mut Vec<u8>) {
    let mut before = b'{';
    for (field, column) in schema.fields().iter().zip(&rows.children) {
        out.push(std::mem::replace(&mut before, b','));
        out.extend_from_slice(&field.label);
        column.get(row).put_json(&field.of.kind, out);
    }
    out.push(b'}');
}

fn put_nested(column: &Column, row: usize, kind: &Kind, out: &mut Vec<u8>) {
    let (key, item, [open, close]) = match kind {
        Kind::Row(schema) => return put_fields(column, row, schema, out),
        Kind::Array(item) => (None, item, *b"[]"),
        Kind::Map(key, value) => (Some(&key.kind), value, *b"{}"),
        _ => return,
    };
    out.push(open);
    for at in column.range(row) {
        match key.map(|key| (key, column.children[0].get(at))) {
            None => {}
            Some((Kind::String, name)) => name.put_json(&Kind::String, out),
            Some((key, name)) => quoted(out, |out| name.put_text(key, out)),
        }
        out.extend(key.map(|_| b':'));
        column.children[usize::from(key.is_some())].get(at).put_json(&item.kind, out);
        out.push(b',');
    }
    out.pop_if(|last| *last == b',');
    out.push(close);
}

fn put_bare_float<T: Copy + Into<f64> + serde::Serialize>(out: &mut Vec<u8>, number: T) {
    let start = out.len();
    put_float(out, number);
    if out.pop_if(|last| *last == b'"').is_some() {
        out.remove(start);
    }
}

fn uuid(text: &str) -> Option<u128> {
    let is_shaped = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let mut digits = text.chars().filter(|c| *c != '-');
    is_shaped.then(|| digits.try_fold(0, |sum: u128, digit| Some(sum << 4 | u128::from(digit.to_digit(16)?))))?
}

fn temporal(kind: &Kind, text: &str) -> Option<Cell<'static>> {
    let mut text = TimeText::new(text, false);
    let instant =
        |(seconds, nanos), digits: &u8| (nanos % unit_ns(*digits) == 0).then_some(Cell::Instant(seconds, nanos));
    let cell = match kind {
        Kind::Date => i32::try_from(text.date()?).ok().map(|days| Cell::Integer(days.into())),
        Kind::Time(digits) => instant(text.time()?, digits),
        Kind::Timestamp(digits) => instant(text.timestamp()?, digits),
        Kind::TimestampLtz(digits) => instant(text.moment(true)?, digits),
        _ => None,
    };
    cell.filter(|_| text.has_ended())
}

#[cold]
pub(super) fn misfit(text: &str, kind: &Kind) -> String {
    format!("{:?} does not fit the type {kind}{}", shortened(text), hint(kind))
}

fn hint(kind: &Kind) -> String {
    let time =
        |example: &str, digits: &u8| format!(": write {example}, with at most {digits} digits after the seconds");
    match kind {
        Kind::Decimal { .. } => ": it must be a number within the precision and the scale".to_owned(),
        Kind::Bytes | Kind::Binary(_) => ": write base64".to_owned(),
        Kind::Date => ": write 2026-01-31".to_owned(),
        Kind::Time(digits) => time("08:00:00", digits),
        Kind::Timestamp(digits) => time("2026-01-31T08:00:00 without a zone", digits),
        Kind::TimestampLtz(digits) => time("2026-01-31T08:00:00Z or another offset", digits),
        _ => String::new(),
    }
}
