//! The text of a value that has no parts, as CSV and JSON share it.

pub use millrace_formats::json::shown;
use millrace_formats::notation::{Moment, Scope, parse_boolean_word};
use millrace_formats::numbers;
use millrace_formats::time::loses_milliseconds;
use millrace_formats::typed::Kind;
use std::ops::RangeInclusive;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sql_scalar::{Settings, Type, Value, write_text};

use crate::dialect::{Decimals, Dialect, Times};
use crate::notation::Notation;
use crate::{nulled, times};

/// Programs print a `DOUBLE` with at most this many digits. A longer number was meant to be exact.
pub const DOUBLE_DIGITS_MAX: usize = 17;

pub fn utf8(bytes: &[u8]) -> Result<&str, String> {
    sql_scalar::utf8(bytes).ok_or_else(|| "it is not UTF-8 text".to_owned())
}

pub fn is_nested(ty: &Type) -> bool {
    matches!(ty, Type::Array(_) | Type::Multiset(_) | Type::Map(..) | Type::Row(_))
}

#[cold]
pub fn misfit(text: &str, ty: &Type) -> String {
    let example = match ty {
        Type::Date => ", such as '2026-01-31'",
        Type::TimestampLtz(_) => ", such as '2026-01-31 08:00:00Z'; a time without a zone is a TIMESTAMP",
        Type::Timestamp(_) => ", such as '2026-01-31 08:00:00'",
        _ => "",
    };
    format!("{} is not a valid {ty}{example}", shown(text))
}

/// Reads the value in a directory's name as `PARTITIONED BY` does, whatever the notation of the files is.
pub fn parse_path_value(text: &str, ty: &Type) -> Result<Value, String> {
    if text == "NULL" && !ty.is_string() {
        return Ok(Value::Null);
    }
    parse(text, ty, Dialect::TYPED)
}

pub fn parse(text: &str, ty: &Type, dialect: Dialect) -> Result<Value, String> {
    if ty.is_string() {
        let is_padded = dialect.trims_char && matches!(ty, Type::Char(_));
        return Ok(Value::Str(if is_padded { text.trim_end_matches(' ') } else { text }.into()));
    }

    let trimmed = text.trim_ascii();
    let Some(notation) = dialect.notation else {
        return parse_standard(trimmed, ty, dialect).ok_or_else(|| misfit(text, ty));
    };
    if notation.values.is_null(trimmed) {
        return Ok(Value::Null);
    }
    if notation.values.has_only_true && *ty == Type::Boolean {
        return Ok(Value::Bool(trimmed.eq_ignore_ascii_case("true")));
    }
    if dialect.is_exact && ty.is_numeric() && is_code(trimmed) {
        return Err(format!(
            "{} would lose its leading zeros as {ty}; declare the column as STRING, or turn off 'exact-values'",
            shown(text)
        ));
    }
    if !notation.is_custom(ty)
        && let Some(value) = parse_standard(trimmed, ty, dialect)
    {
        return Ok(value);
    }

    let value = if ty.is_numeric() {
        notation.values.numbers.to_standard(trimmed).and_then(|number| parse_standard(&number, ty, dialect))
    } else if times::is_temporal(ty) {
        notation.values.times.parse(trimmed, &times::kind(ty)).and_then(|moment| temporal(moment, ty, dialect))
    } else {
        parse_standard(trimmed, ty, dialect)
    };
    value.ok_or_else(|| match hint(trimmed, ty, dialect) {
        Some(hint) => format!("{} is not a valid {ty}; {hint}", shown(text)),
        None => misfit(text, ty),
    })
}

/// Recognises digits whose leading zeros may matter, as in a postal code.
fn is_code(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    digits.len() > 1 && digits.starts_with('0') && digits.bytes().all(|byte| byte.is_ascii_digit())
}

#[cold]
fn hint(text: &str, ty: &Type, dialect: Dialect) -> Option<String> {
    // Nobody reads an error that is ignored.
    let notation = dialect.notation.filter(|_| !dialect.ignores_errors)?;
    let kind = match ty {
        Type::Boolean => Kind::Boolean,
        _ if ty.is_numeric() => Kind::Double,
        _ if times::is_temporal(ty) => times::kind(ty),
        _ => Kind::Bytes,
    };
    let hint = notation.values.hint(text, &kind)?;

    // Inference turns this option on, so the user may not know of it.
    if dialect.is_exact && fits_if_rounded(text, ty, notation) {
        let option = notation.values.names.key(Scope::Table, "exact-values");
        return Some(format!("{hint}, or set '{option}' = 'false' to round it"));
    }
    Some(hint)
}

fn fits_if_rounded(text: &str, ty: &Type, notation: &Notation) -> bool {
    if times::is_temporal(ty) {
        return notation.values.times.parse(text, &times::kind(ty)).is_some();
    }
    let rounded = notation.values.numbers.to_standard(text).and_then(|text| parse_standard(&text, ty, Dialect::TYPED));
    ty.is_numeric() && rounded.is_some()
}

fn temporal(moment: Moment, ty: &Type, dialect: Dialect) -> Option<Value> {
    if dialect.is_exact && !moment.fits(&times::kind(ty)) {
        return None;
    }
    if moment.is_ambiguous {
        sql_scalar::count(sql_scalar::Counter::AmbiguousValues, dialect.column());
    }
    // Without a notation there is no column to name.
    if dialect.notation.is_some() && *ty != Type::Date && loses_milliseconds(moment.nanos, times::precision(ty)) {
        sql_scalar::count(sql_scalar::Counter::RoundedValues, dialect.column());
    }
    Some(times::from_moment(moment, ty))
}

fn float(number: f64, text: &str, dialect: Dialect) -> Option<Value> {
    let is_rejected = dialect.is_exact && is_rounded(number, text);
    (!is_rejected).then_some(Value::Float(number))
}

/// Floats approximate fractions by nature, so only an overflow, an underflow, a changed integer, and more digits than
/// a `DOUBLE` has count.
fn is_rounded(number: f64, text: &str) -> bool {
    if number.is_infinite() || number == 0.0 {
        let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
        return mantissa.bytes().any(|byte| matches!(byte, b'1'..=b'9'));
    }

    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if fraction.bytes().all(|byte| byte == b'0') {
        return whole.parse::<i128>().is_ok_and(|integer| integer != number as i128);
    }
    if text.len() <= DOUBLE_DIGITS_MAX || fraction.contains(['e', 'E']) {
        return false;
    }

    // A program may also print all digits of the binary fraction.
    let significant = text.trim_start_matches(['+', '-', '0', '.']).trim_end_matches('0');
    let places = fraction.len();
    significant.bytes().filter(u8::is_ascii_digit).count() > DOUBLE_DIGITS_MAX && format!("{number:.places$}") != text
}

/// Reads the spelling that sinks write, whatever the column's notation is.
pub fn parse_standard(text: &str, ty: &Type, dialect: Dialect) -> Option<Value> {
    match ty {
        Type::Boolean if text.is_empty() => dialect.coerces.then_some(Value::Null),
        Type::Boolean if dialect.coerces => parse_boolean_word(text).map(Value::Bool),
        Type::Boolean if text.eq_ignore_ascii_case("true") => Some(Value::Bool(true)),
        Type::Boolean => text.eq_ignore_ascii_case("false").then_some(Value::Bool(false)),
        Type::TinyInt | Type::SmallInt | Type::Int | Type::BigInt | Type::YearMonthInterval | Type::DayTimeInterval => {
            // Spreadsheets write a whole number as 7.0 or 1.2E+03.
            let with_point = || {
                let scaled = numbers::parse_scaled(text, 0).filter(|scaled| scaled.is_exact && dialect.coerces)?;
                scaled.truncated.try_into().ok()
            };
            integer(text.parse().ok().or_else(with_point)?, ty)
        }
        Type::Float => float(text.parse::<f32>().ok()?.into(), text, dialect),
        Type::Double => float(text.parse().ok()?, text, dialect),
        Type::Decimal(precision, scale) => {
            let scaled = numbers::parse_scaled(text, *scale)?;
            let unscaled = scaled.rounded;
            let fits = unscaled.abs() < 10i128.saturating_pow((*precision).into());
            if dialect.is_exact && !(fits && scaled.is_exact) {
                return None;
            }
            // Without a notation there is no column to name, and the text may be the value of an option.
            if fits && !scaled.is_exact && dialect.notation.is_some() {
                sql_scalar::count(sql_scalar::Counter::RoundedValues, dialect.column());
            }
            if fits { Some(Value::decimal(unscaled)) } else { dialect.coerces.then(nulled::null) }
        }
        Type::Binary(_) | Type::Varbinary(_) => STANDARD.decode(text).ok().map(|bytes| Value::Bytes(bytes.into())),
        _ if times::is_temporal(ty) => temporal(Moment::parse_standard(text, &times::kind(ty))?, ty, dialect),
        _ => None,
    }
}

pub fn integer(number: i64, ty: &Type) -> Option<Value> {
    integer_range(ty).contains(&number).then_some(Value::Int(number))
}

pub fn integer_range(ty: &Type) -> RangeInclusive<i64> {
    let kind = match ty {
        Type::TinyInt => &Kind::TinyInt,
        Type::SmallInt => &Kind::SmallInt,
        Type::Int => &Kind::Int,
        _ => &Kind::BigInt,
    };
    kind.integer_range().unwrap_or(i64::MIN..=i64::MAX)
}

/// Writes a value without quotes or escapes.
pub fn write(value: &Value, ty: &Type, dialect: Dialect, out: &mut Vec<u8>) {
    match (value, ty) {
        (Value::Str(text), _) => out.extend_from_slice(text.as_bytes()),
        (Value::Bool(truth), _) => out.extend_from_slice(if *truth { b"true" } else { b"false" }),
        (Value::Bytes(bytes), _) => millrace_formats::text::put_base64(out, bytes),
        (_, Type::Decimal(_, scale)) => {
            let is_scientific = dialect.decimals == Decimals::Scientific;
            let write = if is_scientific { numbers::write_scientific } else { numbers::write_plain };
            write(value.unscaled().unwrap_or(0), (*scale).into(), out);
        }
        _ if times::is_temporal(ty) => {
            times::write(value, ty, if dialect.times == Times::Sql { b' ' } else { b'T' }, 0, out);
        }
        (Value::Int(number), _) => numbers::write_integer(*number, out),
        _ => out.extend_from_slice(cast_to_string(value, ty, &Settings::default()).as_bytes()),
    }
}

pub fn cast_to_string(value: &Value, ty: &Type, settings: &Settings) -> String {
    let mut text = String::new();
    write_text(value, ty, settings, &mut text);
    text
}
