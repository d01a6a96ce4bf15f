//! Casts from and to strings.

use crate::access::{char_offset, wrap};
use crate::calendar::DAY_MS;
use crate::decimal;
use crate::limits::{check_size, excerpt};
use crate::numerals::{Numeral, parse_float, parse_integer, to_hex, write_decimal, write_float, write_padded};
use crate::settings::Settings;
use crate::time_text::{parse_date, parse_time, parse_timestamp, write_date, write_time, write_timestamp};
use crate::types::Type;
use crate::value::Value;

/// Casts a string. A decimal with too many digits before its point is null.
pub fn parse_text(text: &str, ty: &Type, settings: &Settings) -> Result<Value, String> {
    let trimmed = text.trim_ascii();
    let value = match ty {
        Type::Char(_) | Type::Varchar(_) => return fit_string(text, ty),
        Type::Binary(_) | Type::Varbinary(_) => return fit_bytes(text.as_bytes(), ty),
        Type::Boolean => parse_boolean(text).map(Value::Bool),
        Type::TinyInt | Type::SmallInt | Type::Int | Type::BigInt => parse_integer(text.trim_matches(' '))
            .filter(|number| wrap(*number, ty.spare_bits()) == *number)
            .map(Value::Int),
        Type::Float | Type::Double => parse_float(trimmed, matches!(ty, Type::Float)).map(Value::Float),
        Type::Decimal(precision, scale) => {
            Numeral::parse(trimmed).map(|number| decimal::fit(number.unscaled((*scale).into()), *precision))
        }
        Type::Date => parse_date(text).map(Value::Int),
        Type::Time(digits) => parse_time(trimmed).map(|(ms, _)| Value::Int(Value::of_time(ms, 0, *digits).int())),
        Type::Timestamp(digits) => parse_timestamp(text).map(|(ms, nanos)| Value::of_time(ms, nanos, *digits)),
        Type::TimestampLtz(digits) => {
            parse_timestamp(text).map(|(ms, nanos)| Value::of_time(settings.to_epoch(ms), nanos, *digits))
        }
        _ => None,
    };
    value.ok_or_else(|| format!("'{}' is not a valid {ty}", excerpt(text)))
}

fn parse_boolean(text: &str) -> Option<bool> {
    let words = ["true", "false", "t", "f", "yes", "no", "y", "n", "1", "0"];
    words.iter().position(|word| word.eq_ignore_ascii_case(text)).map(|at| at % 2 == 0)
}

/// Cuts a string to the type's length, and pads a `CHAR`.
pub(crate) fn fit_string(text: &str, ty: &Type) -> Result<Value, String> {
    let length = ty.length() as usize;
    let text = if text.len() > length { &text[..char_offset(text, length as i64)] } else { text };
    if matches!(ty, Type::Varchar(_)) {
        return Ok(Value::of_str(text));
    }
    check_size(length as u64)?;
    Ok(Value::of_str(&[text, &" ".repeat(length - text.chars().count())].concat()))
}

pub(crate) fn fit_bytes(bytes: &[u8], ty: &Type) -> Result<Value, String> {
    let length = ty.length() as usize;
    let mut fitted = bytes[..length.min(bytes.len())].to_vec();
    if matches!(ty, Type::Binary(_)) {
        check_size(length as u64)?;
        fitted.resize(length, 0);
    }
    Ok(Value::Bytes(fitted.into()))
}

/// Casts to a string. A null is written as `NULL`.
pub fn write_text(value: &Value, ty: &Type, settings: &Settings, out: &mut String) {
    match (value, ty) {
        (Value::Null, _) => out.push_str("NULL"),
        (Value::Str(text), _) => out.push_str(text),
        (Value::Bytes(bytes), _) => out.push_str(&String::from_utf8_lossy(bytes)),
        (Value::Bool(truth), _) => out.push_str(if *truth { "TRUE" } else { "FALSE" }),
        (Value::Float(number), _) => write_float(*number, matches!(ty, Type::Float), out),
        (Value::Timestamp(ms, nanos), Type::TimestampLtz(digits)) => {
            write_timestamp(settings.to_local(*ms), *nanos, *digits, out)
        }
        (Value::Timestamp(ms, nanos), _) => write_timestamp(*ms, *nanos, ty.scale(), out),
        (Value::List(items), _) => write_items(items, ty, settings, out),
        (Value::Wide(_), _) | (_, Type::Decimal(..)) => write_decimal(value.wide(), ty.scale(), out),
        (Value::Int(days), Type::Date) => write_date(*days, out),
        (Value::Int(ms), Type::Time(digits)) => {
            // As in Flink, zeros at the end are left out, down to one digit.
            let needed = 1 + u8::from(ms % 100 != 0) + u8::from(ms % 10 != 0);
            write_time(*ms, 0, needed.min(*digits), out)
        }
        (Value::Int(months), Type::YearMonthInterval) => {
            out.push(if *months < 0 { '-' } else { '+' });
            write_padded((months / 12).abs(), 1, out);
            out.push('-');
            write_padded((months % 12).abs(), 2, out);
        }
        (Value::Int(ms), Type::DayTimeInterval) => {
            out.push(if *ms < 0 { '-' } else { '+' });
            write_padded((ms / DAY_MS).abs(), 1, out);
            out.push(' ');
            write_time((ms % DAY_MS).abs(), 0, 3, out);
        }
        (Value::Int(number), _) => write_padded(*number, 1, out),
    }
}

fn write_items(items: &[Value], ty: &Type, settings: &Settings, out: &mut String) {
    let [open, close] = match ty {
        Type::Row(_) => ['(', ')'],
        Type::Array(_) => ['[', ']'],
        _ => ['{', '}'],
    };
    out.push(open);
    for (at, item) in items.iter().enumerate() {
        let (separator, inner) = match ty {
            Type::Row(fields) => (", ", fields.get(at).map_or(&Type::Null, |field| &field.ty)),
            Type::Map(..) | Type::Multiset(_) if at % 2 == 1 => ("=", ty.mapped()),
            _ => (", ", ty.element()),
        };
        out.push_str(if at > 0 { separator } else { "" });
        write_text(item, inner, settings, out);
    }
    out.push(close);
}

pub(crate) fn to_text(value: &Value, ty: &Type, settings: &Settings) -> String {
    let mut out = String::new();
    write_text(value, ty, settings, &mut out);
    out
}

/// Shows a value in an error.
pub(crate) fn shown(value: &Value, ty: &Type, settings: &Settings) -> String {
    match value {
        Value::Str(text) => format!("'{}'", excerpt(text)),
        Value::Bytes(bytes) => format!("x'{}'", excerpt(&to_hex(bytes))),
        _ => excerpt(&to_text(value, ty, settings)),
    }
}
