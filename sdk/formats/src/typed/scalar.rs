//! Converts between scalar values and their text, which is their JSON without quotes and escapes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::row::{Cell, Row};
use super::schema::Kind;
use super::text::{put_base64, put_decimal, put_integer, put_string, put_uuid, quoted};
use super::time::{TimeText, put_date, put_time, put_timestamp};
use crate::decimal::Decimal;
use crate::form::{parse_float, put_float};
use crate::json::shortened;

impl Row {
    /// Parses the text of a value, and keeps its bytes.
    ///
    /// # Errors
    /// If the type cannot hold the value exactly.
    pub fn parse_text(&mut self, kind: &Kind, text: &str) -> Result<Cell, String> {
        let cell = match kind {
            Kind::String => Some(self.store(text.as_bytes())),
            Kind::Boolean if text.eq_ignore_ascii_case("true") => Some(Cell::Boolean(true)),
            Kind::Boolean => text.eq_ignore_ascii_case("false").then_some(Cell::Boolean(false)),
            Kind::TinyInt => integer::<i8>(text),
            Kind::SmallInt => integer::<i16>(text),
            Kind::Int => integer::<i32>(text),
            Kind::BigInt => integer::<i64>(text),
            Kind::Float => Some(Cell::Float(parse_float(text)?)),
            Kind::Double => Some(Cell::Double(parse_float(text)?)),
            Kind::Decimal { precision, scale } => decimal(text, *precision, *scale),
            Kind::Bytes => STANDARD.decode(text).ok().map(|bytes| self.store(&bytes)),
            Kind::Binary(length) => {
                STANDARD.decode(text).ok().filter(|bytes| bytes.len() == *length as usize).map(|it| self.store(&it))
            }
            Kind::Uuid => uuid(text).map(|number| self.store(&number.to_be_bytes())),
            Kind::Date | Kind::Time(_) | Kind::Timestamp(_) | Kind::TimestampLtz(_) => temporal(kind, text),
            Kind::Array(_) | Kind::Map(..) | Kind::Row(_) => None,
        };
        cell.ok_or_else(|| format!("{:?} does not fit the type {kind}{}", shortened(text), hint(kind)))
    }

    /// Appends the text of a scalar value. Null has none.
    pub fn put_text(&self, kind: &Kind, cell: Cell, out: &mut Vec<u8>) {
        match (cell, kind) {
            (Cell::Boolean(value), _) => out.extend_from_slice(if value { b"true" } else { b"false" }),
            (Cell::Integer(days), Kind::Date) => put_date(out, days),
            (Cell::Integer(number), _) => put_integer(out, number),
            (Cell::Float(number), _) => put_bare_float(out, number),
            (Cell::Double(number), _) => put_bare_float(out, number),
            (Cell::Decimal(digits), Kind::Decimal { scale, .. }) => put_decimal(out, digits, usize::from(*scale)),
            (Cell::Instant(seconds, nanos), Kind::Time(_)) => put_time(out, seconds as u32, nanos),
            (Cell::Instant(seconds, nanos), _) => {
                put_timestamp(out, seconds, nanos, matches!(kind, Kind::TimestampLtz(_)));
            }
            (Cell::Bytes(span), Kind::String) => out.extend_from_slice(self.bytes(span)),
            (Cell::Bytes(span), Kind::Uuid) => put_uuid(out, self.bytes(span)),
            (Cell::Bytes(span), _) => put_base64(out, self.bytes(span)),
            (Cell::Null | Cell::Decimal(_) | Cell::Nested(_), _) => {}
        }
    }

    /// Appends the JSON of a scalar value.
    pub fn put_json(&self, kind: &Kind, cell: Cell, out: &mut Vec<u8>) {
        match (cell, kind) {
            (Cell::Null, _) => out.extend_from_slice(b"null"),
            (Cell::Float(number), _) => put_float(out, number),
            (Cell::Double(number), _) => put_float(out, number),
            (Cell::Bytes(span), Kind::String) => put_string(out, &String::from_utf8_lossy(self.bytes(span))),
            (_, Kind::Boolean | Kind::TinyInt | Kind::SmallInt | Kind::Int | Kind::BigInt) => {
                self.put_text(kind, cell, out);
            }
            _ => quoted(out, |out| self.put_text(kind, cell, out)),
        }
    }
}

fn put_bare_float<T: Copy + Into<f64> + serde::Serialize>(out: &mut Vec<u8>, number: T) {
    let start = out.len();
    put_float(out, number);
    if out.pop_if(|last| *last == b'"').is_some() {
        out.remove(start);
    }
}

/// Also takes `1.0` and `1e3`, since some languages have only floats.
fn integer<T: TryFrom<i128> + Into<i64>>(text: &str) -> Option<Cell> {
    let number = text.parse::<i64>().ok().map(i128::from).or_else(|| Decimal::parse(text).ok()?.to_i128())?;
    T::try_from(number).ok().map(|number| Cell::Integer(number.into()))
}

fn decimal(text: &str, precision: u8, scale: u8) -> Option<Cell> {
    let digits = Decimal::parse(text).ok()?.shifted(scale.into()).to_i128()?;
    (digits.unsigned_abs() < 10_u128.pow(precision.into())).then_some(Cell::Decimal(digits))
}

fn uuid(text: &str) -> Option<u128> {
    let is_shaped = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let mut digits = text.chars().filter(|c| *c != '-');
    is_shaped.then(|| digits.try_fold(0, |sum: u128, digit| Some(sum << 4 | u128::from(digit.to_digit(16)?))))?
}

fn temporal(kind: &Kind, text: &str) -> Option<Cell> {
    let mut text = TimeText(text.as_bytes());
    let instant = |(seconds, nanos): (i64, u32), digits: &u8| {
        nanos.is_multiple_of(10_u32.pow(9 - u32::from(*digits))).then_some(Cell::Instant(seconds, nanos))
    };
    let cell = match kind {
        Kind::Time(digits) => instant(text.time()?, digits),
        Kind::Timestamp(digits) => instant(text.timestamp()?, digits),
        Kind::TimestampLtz(digits) => {
            let (seconds, nanos) = text.timestamp()?;
            instant((seconds - text.offset()?, nanos), digits)
        }
        _ => i32::try_from(text.date()?).ok().map(|days| Cell::Integer(days.into())),
    };
    cell.filter(|_| text.0.is_empty())
}

fn hint(kind: &Kind) -> String {
    let time = |example: &str, digits: &u8| format!(": write {example}, with at most {digits} digits of a fraction");
    match kind {
        Kind::Decimal { .. } => ", and decimals are never rounded".to_owned(),
        Kind::Bytes | Kind::Binary(_) => ": write base64".to_owned(),
        Kind::Date => ": write 2026-01-31".to_owned(),
        Kind::Time(digits) => time("08:00:00", digits),
        Kind::Timestamp(digits) => time("2026-01-31T08:00:00 without a zone", digits),
        Kind::TimestampLtz(digits) => time("2026-01-31T08:00:00Z or another offset", digits),
        _ => String::new(),
    }
}
