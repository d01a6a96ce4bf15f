//! The one table that says how a value of one type becomes a value of another: a stored one of the declared type, or a
//! declared one of the type that its target has.
//!
//! Invariant: a value is converted exactly, or refused. The exceptions are those that the declared type asks for: a number
//! becomes the nearest `FLOAT` or `DOUBLE`, and a reader rounds to a decimal's scale and truncates to a time's precision.

use std::sync::Arc;

use super::chunk::Chunk;
use super::column::{Cell, Column, Layout};
use super::scalar::{misfit, parse_text};
use super::schema::{Field, Kind, RowType, Type};
use super::validate::IS_NULL;
use crate::calendar::DAY_SECONDS;
use crate::json::within;
use crate::numbers::parse_scaled;
use crate::time::{TimeText, loses_milliseconds, unit_ns};

/// The dates that stand for `-infinity` and `infinity`: the first and the last New Year's Day whose microseconds fit 64
/// bits, in the years -290307 and 294247.
pub const INFINITE_DAYS: [i64; 2] = [-106_751_981, 106_751_982];

/// What happens to the fractional digits that a time or a decimal has no room for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Digits {
    /// As in Flink's readers, a time is truncated, and a decimal is rounded half up.
    Drop,
    /// For sinks.
    Refuse,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Rule {
    /// Every value stays as it is, in the same layout.
    Same,
    /// Integers and decimals, and the booleans 0 and 1.
    Exact,
    /// Between floats and other numbers.
    Approximate,
    Instant,
    /// Between text and bytes.
    Bytes,
    ToText,
    FromText,
    Nested,
}

fn rule(from: &Kind, to: &Kind) -> Result<Rule, String> {
    use Kind::{Array, Binary, Boolean, Bytes, Decimal, Double, Float, Map, Row, Time, Timestamp, TimestampLtz, Uuid};
    let is_exact = |kind: &Kind| kind.integer_range().is_some() || matches!(kind, Kind::Unsigned | Decimal { .. });
    let is_number = |kind: &Kind| is_exact(kind) || matches!(kind, Float | Double);
    Ok(match (from, to) {
        (Array(_), Array(_)) | (Map(..) | Row(_), Map(..) | Row(_)) => Rule::Nested,
        _ if from == to => Rule::Same,
        (Kind::String | Binary(_) | Uuid, Bytes) => Rule::Same,
        (Kind::String | Bytes | Binary(_) | Uuid, Binary(_)) | (Bytes | Binary(_), Kind::String | Uuid) => Rule::Bytes,
        (_, Kind::String) => Rule::ToText,
        (Kind::String, _) if to.is_scalar() => Rule::FromText,
        (_, Boolean) if from.integer_range().is_some() => Rule::Exact,
        _ if is_exact(from) && is_exact(to) => Rule::Exact,
        _ if is_number(from) && is_number(to) => Rule::Approximate,
        (Time(_), Time(_)) | (Timestamp(_) | TimestampLtz(_), Timestamp(_)) | (TimestampLtz(_), TimestampLtz(_)) => {
            Rule::Instant
        }
        (Timestamp(_), TimestampLtz(_)) => return Err(format!("a {from} has no zone, and cannot become a {to}")),
        _ => return Err(format!("a value of the type {from} cannot become one of the type {to}")),
    })
}

/// Refuses two types that no value could be converted between.
pub fn check_pair(from: &Kind, to: &Kind) -> Result<(), String> {
    rule(from, to)?;
    match (from, to) {
        (Kind::Row(from), Kind::Row(to)) => to.fields().iter().try_for_each(|field| {
            let Some(at) = from.find(&field.name) else { return Ok(()) };
            check_name(from, &field.name)?;
            check_pair(&from.fields()[at].of.kind, &field.of.kind).map_err(|reason| within(&field.name, &reason))
        }),
        (Kind::Array(_), Kind::Array(_)) | (Kind::Map(..), Kind::Map(..)) => {
            from.parts().into_iter().zip(to.parts()).try_for_each(|(from, to)| check_pair(&from.kind, &to.kind))
        }
        _ => Ok(()),
    }
}

pub const IS_AMBIGUOUS: &str =
    "several stored fields match this name in another letter case; declare it with the exact case";

/// Refuses a declared name that could mean several stored fields.
pub fn check_name(stored: &RowType, name: &str) -> Result<(), String> {
    let similar = || stored.fields().iter().filter(|field| field.name.eq_ignore_ascii_case(name)).count();
    if stored.position(name).is_none() && similar() > 1 { Err(within(name, IS_AMBIGUOUS)) } else { Ok(()) }
}

/// Converts a value to a scalar type. `text` gets the bytes that the result needs.
pub fn convert_scalar<'a>(
    cell: Cell<'a>,
    (from, to): (&Kind, &Kind),
    digits: Digits,
    text: &'a mut Vec<u8>,
) -> Result<Cell<'a>, String> {
    if cell == Cell::Null { Ok(cell) } else { apply(rule(from, to)?, cell, (from, to), digits, text, &mut 0) }
}

/// Adds 1 to `rounded` if a number is rounded to the scale of a decimal, or a time loses milliseconds.
#[inline]
fn apply<'a>(
    rule: Rule,
    cell: Cell<'a>,
    (from, to): (&Kind, &Kind),
    digits: Digits,
    text: &'a mut Vec<u8>,
    rounded: &mut u64,
) -> Result<Cell<'a>, String> {
    let converted = match (rule, cell, to) {
        (Rule::Same, ..) => Some(cell),
        (Rule::Exact, ..) => exact(cell, from, to).or_else(|| decimal(&text_of(cell, from), to, digits, rounded)),
        (Rule::Approximate, ..) => approximate(cell, from, to, digits, rounded),
        (Rule::Instant, Cell::Instant(seconds, nanos), _) => instant((seconds, nanos), to, digits, rounded),
        (Rule::Bytes, Cell::Bytes(bytes), Kind::String) => {
            return str::from_utf8(bytes)
                .map(|_| cell)
                .map_err(|_| "its bytes are not UTF-8: declare BYTES".to_owned());
        }
        (Rule::Bytes, Cell::Bytes(bytes), Kind::Binary(length)) => (bytes.len() == *length as usize).then_some(cell),
        (Rule::Bytes, Cell::Bytes(bytes), _) => (bytes.len() == 16).then_some(cell),
        (Rule::ToText, ..) => {
            text.clear();
            cell.put_text(from, text);
            return Ok(Cell::Bytes(text));
        }
        (Rule::FromText, Cell::Bytes(bytes), _) => match str::from_utf8(bytes.trim_ascii()) {
            Ok(given) if to.is_temporal() => temporal(given, to, digits, rounded),
            Ok(given) if matches!(to, Kind::Decimal { .. }) => decimal(given, to, digits, rounded),
            Ok(given) => return parse_text(to, given, text),
            Err(_) => None,
        },
        _ => None,
    };
    converted.ok_or_else(|| misfit(&text_of(cell, from), to))
}

fn text_of(cell: Cell<'_>, kind: &Kind) -> String {
    let mut text = Vec::new();
    cell.put_text(kind, &mut text);
    String::from_utf8_lossy(&text).into_owned()
}

#[inline]
fn exact(cell: Cell<'_>, from: &Kind, to: &Kind) -> Option<Cell<'static>> {
    let scale = |kind: &Kind| if let Kind::Decimal { scale, .. } = kind { u32::from(*scale) } else { 0 };
    let digits = match cell {
        Cell::Integer(number) => i128::from(number),
        Cell::Decimal(digits) => digits,
        _ => return None,
    };
    let digits = match (scale(from), scale(to)) {
        (from, to) if from == to => digits,
        (from, to) if from < to => digits.checked_mul(10_i128.pow(to - from))?,
        (from, to) => Some(10_i128.pow(from - to)).filter(|unit| digits % unit == 0).map(|unit| digits / unit)?,
    };
    match to {
        Kind::Boolean => matches!(digits, 0 | 1).then_some(Cell::Boolean(digits == 1)),
        Kind::Decimal { precision, .. } => {
            (digits.unsigned_abs() < 10_u128.pow((*precision).into())).then_some(Cell::Decimal(digits))
        }
        _ => i64::try_from(digits)
            .ok()
            .filter(|it| to.integer_range().is_some_and(|all| all.contains(it)))
            .map(Cell::Integer),
    }
}

/// Reads the text of a number, if the new type is a decimal.
fn decimal(number: &str, to: &Kind, digits: Digits, rounded: &mut u64) -> Option<Cell<'static>> {
    let Kind::Decimal { precision, scale } = to else { return None };
    let scaled = parse_scaled(number, *scale).filter(|scaled| scaled.is_exact || digits == Digits::Drop)?;
    let fits = scaled.rounded.unsigned_abs() < 10_u128.pow((*precision).into());
    *rounded += u64::from(fits && !scaled.is_exact);
    fits.then_some(Cell::Decimal(scaled.rounded))
}

fn approximate(cell: Cell<'_>, from: &Kind, to: &Kind, digits: Digits, rounded: &mut u64) -> Option<Cell<'static>> {
    let whole = match cell {
        Cell::Float(number) if *to == Kind::Double => return Some(Cell::Double(number.into())),
        Cell::Double(number) if *to == Kind::Float => {
            return ((number as f32).is_finite() == number.is_finite()).then_some(Cell::Float(number as f32));
        }
        // The shortest text of a large float ends with zeros that it does not have.
        Cell::Float(number) if number.fract() == 0.0 => {
            return exact(Cell::Decimal(number as i128), &Kind::Unsigned, to);
        }
        Cell::Double(number) if number.fract() == 0.0 => {
            return exact(Cell::Decimal(number as i128), &Kind::Unsigned, to);
        }
        Cell::Integer(number) => Some(i128::from(number)),
        Cell::Decimal(number) => (*from == Kind::Unsigned).then_some(number),
        _ => None,
    };
    match (whole, to) {
        (Some(number), Kind::Float) => Some(Cell::Float(number as f32)),
        (Some(number), _) => Some(Cell::Double(number as f64)),
        (None, Kind::Decimal { .. }) => decimal(&text_of(cell, from), to, digits, rounded),
        (None, _) => match parse_text(to, &text_of(cell, from), &mut Vec::new()).ok()? {
            Cell::Float(number) => Some(Cell::Float(number)),
            Cell::Double(number) => Some(Cell::Double(number)),
            _ => None,
        },
    }
}

#[inline]
fn instant((seconds, nanos): (i64, u32), to: &Kind, digits: Digits, rounded: &mut u64) -> Option<Cell<'static>> {
    let (Kind::Time(precision) | Kind::Timestamp(precision) | Kind::TimestampLtz(precision)) = to else { return None };
    let beyond = nanos % unit_ns(*precision);
    let is_in_range = !matches!(to, Kind::Time(_)) || (0..DAY_SECONDS).contains(&seconds);
    let fits = is_in_range && (beyond == 0 || digits == Digits::Drop);
    *rounded += u64::from(fits && loses_milliseconds(nanos, *precision));
    fits.then_some(Cell::Instant(seconds, nanos - beyond))
}

/// A `TIMESTAMP_LTZ` needs a zone. A `TIMESTAMP` that has one is converted to UTC.
fn temporal(given: &str, to: &Kind, digits: Digits, rounded: &mut u64) -> Option<Cell<'static>> {
    let infinite = ["-infinity", "infinity"].into_iter().zip(INFINITE_DAYS).find(|(word, _)| *word == given);
    let text = &mut TimeText::new(given, true);
    let cell = match (to, infinite) {
        (Kind::Time(_), _) => instant(text.time()?, to, digits, rounded),
        (Kind::Date, Some((_, days))) => return Some(Cell::Integer(days)),
        (_, Some((_, days))) => return Some(Cell::Instant(days * DAY_SECONDS, 0)),
        (Kind::Date, _) => text.date().map(Cell::Integer),
        _ => instant(text.moment(!matches!(to, Kind::Timestamp(_)))?, to, digits, rounded),
    };
    cell.filter(|_| text.has_ended())
}

impl Column {
    /// Appends a value of another type. After an error, the column has to be truncated.
    pub fn push_from(&mut self, cell: Cell<'_>, from: &Kind, to: &Type, digits: Digits) -> Result<(), String> {
        let (Cell::Nested(column, row), Ok(Rule::Nested)) = (cell, rule(from, &to.kind)) else {
            return match cell {
                Cell::Null if !to.is_nullable => Err(IS_NULL.to_owned()),
                Cell::Null => self.push(cell),
                _ => self.push_scalar(rule(from, &to.kind)?, cell, (from, &to.kind), digits, &mut Vec::new()),
            };
        };
        let (parts, own) = (&column.children, &mut self.children);
        match (from, &to.kind) {
            (_, Kind::Row(schema)) => {
                for (field, child) in schema.fields().iter().zip(own) {
                    let found = match from {
                        Kind::Row(stored) => {
                            stored.find(&field.name).map(|at| (parts[at].get(row), &stored.fields()[at].of.kind))
                        }
                        Kind::Map(key, value) => {
                            let at = column.range(row).rfind(|at| text_of(parts[0].get(*at), &key.kind) == field.name);
                            at.map(|at| (parts[1].get(at), &value.kind))
                        }
                        _ => None,
                    };
                    let (cell, from) = found.unwrap_or((Cell::Null, from));
                    child.push_from(cell, from, &field.of, digits).map_err(|reason| within(&field.name, &reason))?;
                }
            }
            (Kind::Row(stored), Kind::Map(key, value)) => {
                for (field, part) in stored.fields().iter().zip(parts) {
                    own[0].push_from(Cell::Bytes(field.name.as_bytes()), &Kind::String, key, digits)?;
                    own[1].push_from(part.get(row), &field.of.kind, value, digits)?;
                }
            }
            _ => {
                for ((child, part), (from, to)) in
                    own.iter_mut().zip(parts).zip(from.parts().into_iter().zip(to.kind.parts()))
                {
                    column.range(row).try_for_each(|at| child.push_from(part.get(at), &from.kind, to, digits))?;
                }
            }
        }
        self.end_row(true);
        Ok(())
    }

    #[inline]
    fn push_scalar(
        &mut self,
        rule: Rule,
        cell: Cell<'_>,
        kinds: (&Kind, &Kind),
        digits: Digits,
        text: &mut Vec<u8>,
    ) -> Result<(), String> {
        let converted = apply(rule, cell, kinds, digits, text, &mut self.rounded)?;
        self.push(converted)
    }

    fn rounded_at_any_depth(&self) -> u64 {
        self.rounded + self.children.iter().map(Self::rounded_at_any_depth).sum::<u64>()
    }

    fn convert(&self, from: &Type, to: &Type, digits: Digits) -> Result<Self, String> {
        let (mut converted, mut text) = (Self::new(&to.kind), Vec::new());
        // A column of nulls fits any type: writers make one up for it.
        let rule = if (0..self.len).all(|row| self.is_null(row)) { Rule::Same } else { rule(&from.kind, &to.kind)? };

        // Most Parquet files have microseconds, and event time has milliseconds.
        let cuts_microseconds = rule == Rule::Instant
            && digits == Digits::Drop
            && self.layout == Layout::Instant64(6)
            && matches!(to.kind, Kind::Timestamp(3) | Kind::TimestampLtz(3));
        if cuts_microseconds && (to.is_nullable || self.validity.is_empty()) {
            return Ok(self.microseconds_as_milliseconds());
        }

        for row in 0..self.len {
            match self.get(row) {
                cell @ (Cell::Null | Cell::Nested(..)) => converted.push_from(cell, &from.kind, to, digits)?,
                cell => converted.push_scalar(rule, cell, (&from.kind, &to.kind), digits, &mut text)?,
            }
        }
        Ok(converted)
    }

    fn microseconds_as_milliseconds(&self) -> Self {
        let cut = |bytes: &[u8; 8]| i64::from_le_bytes(*bytes).div_euclid(1_000).to_le_bytes();
        let values: Vec<[u8; 8]> = self.values.as_chunks().0.iter().map(cut).collect();
        Self {
            len: self.len,
            validity: self.validity.clone(),
            values: values.into_flattened(),
            ..Self::with_children(Layout::Instant64(3), Vec::new())
        }
    }
}

fn rounded_fields(schema: &RowType, rows: &Column) -> Vec<(String, u64)> {
    let mut found = Vec::new();
    for (field, column) in schema.fields().iter().zip(&rows.children) {
        match (&field.of.kind, column.rounded_at_any_depth()) {
            (_, 0) => {}
            (Kind::Row(inner), _) => {
                let nested = rounded_fields(inner, column).into_iter();
                found.extend(nested.map(|(path, count)| (format!("{}.{path}", field.name), count)));
            }
            (_, count) => found.push((field.name.clone(), count)),
        }
    }
    found
}

impl Chunk {
    /// Returns the path of each field in which conversions have rounded values, and how many.
    pub fn rounded_values(&self) -> Vec<(String, u64)> {
        rounded_fields(&self.schema, &self.rows)
    }

    /// As [`Self::decode`], for a sink: converts the rows to its schema, and refuses what that cannot hold.
    pub fn decode_as(record: &[u8], schema: &Arc<RowType>) -> Result<Self, String> {
        let chunk = Self::decode(record, schema)?;
        for (field, column) in chunk.schema.fields().iter().zip(&chunk.rows.children) {
            schema.position(&field.name).ok_or_else(|| within(&field.name, "the schema has no such field"))?;
            column.check_maps(&field.of.kind).map_err(|reason| within(&field.name, &reason))?;
        }
        if Arc::ptr_eq(&chunk.schema, schema) {
            return Ok(chunk);
        }
        chunk.convert(schema, Digits::Refuse, &|_| None).map_err(|(_, reason)| reason)
    }

    /// Converts the rows to another schema. Fields go by their names, and one that the chunk lacks is null. `given` has the
    /// columns that come from elsewhere.
    ///
    /// # Errors
    /// The chunk itself, and the reason for one of its rows.
    pub fn convert(
        mut self,
        to: &Arc<RowType>,
        digits: Digits,
        given: &dyn Fn(&str) -> Option<(Type, Column)>,
    ) -> Result<Self, (Box<Self>, String)> {
        let is_same = |from: &Type, column: &Column, to: &Type| {
            (from.kind == to.kind || rule(&from.kind, &to.kind) == Ok(Rule::Same))
                && (to.is_nullable || column.validity.is_empty())
        };
        // `Err` is the position of a column that can be moved, once nothing can fail any more.
        let convert = |Field { name, of, .. }: &Field| match (given(name), self.schema.find(name)) {
            (Some((from, column)), _) if is_same(&from, &column, of) => Ok(Ok(column)),
            (Some((from, column)), _) => column.convert(&from, of, digits).map(Ok),
            (None, Some(at)) => match (&self.schema.fields()[at], &self.rows.children[at]) {
                (from, column) if !is_same(&from.of, column, of) => column.convert(&from.of, of, digits).map(Ok),
                (from, column) if from.name != *name => Ok(Ok(column.clone())),
                _ => Ok(Err(at)),
            },
            (None, None) if of.is_nullable => Ok(Ok(Column::nulls(&of.kind, self.len()))),
            (None, None) => Err("it is missing, but its type is NOT NULL".to_owned()),
        };
        let columns = to.fields().iter().map(|field| convert(field).map_err(|reason| within(&field.name, &reason)));
        let columns: Vec<_> = match columns.collect() {
            Ok(columns) => columns,
            Err(reason) => return Err((Box::new(self), reason)),
        };
        let mut take = |at| std::mem::replace(&mut self.rows.children[at], Column::new(&Kind::Int));
        self.rows.children = columns.into_iter().map(|column| column.unwrap_or_else(&mut take)).collect();
        Ok(Self { schema: Arc::clone(to), rows: self.rows })
    }
}
