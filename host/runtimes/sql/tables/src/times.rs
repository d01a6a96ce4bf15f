//! Dates and times as values of SQL. Digits beyond a type's precision are dropped.

use millrace_formats::time::{TimeText, put_date, put_time, unit_ns};
use sql_scalar::calendar::{DAY_SECONDS, SECOND_MS};
use sql_scalar::{Type, Value};

pub const MILLISECOND_NS: u32 = 1_000_000;

pub fn is_temporal(ty: &Type) -> bool {
    ty.is_timestamp() || matches!(ty, Type::Date | Type::Time(_))
}

pub fn precision(ty: &Type) -> u8 {
    match ty {
        Type::Time(digits) | Type::Timestamp(digits) | Type::TimestampLtz(digits) => *digits,
        _ => 0,
    }
}

#[inline]
pub fn from_seconds((seconds, nanos): (i64, u32), ty: &Type) -> Value {
    let nanos = nanos - nanos % unit_ns(precision(ty));
    let millis = seconds * SECOND_MS + i64::from(nanos / MILLISECOND_NS);
    if ty.is_timestamp() { Value::Timestamp(millis, nanos % MILLISECOND_NS) } else { Value::Int(millis) }
}

#[inline]
pub fn to_seconds(value: &Value, ty: &Type) -> (i64, u32) {
    let (millis, nanos) = match value {
        Value::Timestamp(millis, nanos) => (*millis, *nanos),
        Value::Int(millis) => (*millis, 0),
        _ => (0, 0),
    };
    let nanos = millis.rem_euclid(SECOND_MS) as u32 * MILLISECOND_NS + nanos;
    (millis.div_euclid(SECOND_MS), nanos - nanos % unit_ns(precision(ty)))
}

/// A `TIMESTAMP_LTZ` needs a zone. A `TIMESTAMP` that has one is converted to UTC.
pub fn parse(text: &str, ty: &Type) -> Option<Value> {
    let mut text = TimeText::new(text, true);
    let value = match ty {
        Type::Date => Value::Int(text.date()?),
        Type::Time(_) => from_seconds(text.time()?, ty),
        _ => from_seconds(text.moment(!matches!(ty, Type::Timestamp(_)))?, ty),
    };
    text.has_ended().then_some(value)
}

/// Writes a date or a time. Zeros at the end of the fraction are dropped, down to `digits_min`.
pub fn write(value: &Value, ty: &Type, separator: u8, digits_min: u8, out: &mut Vec<u8>) {
    if let (Value::Int(days), Type::Date) = (value, ty) {
        return put_date(out, *days);
    }
    let (seconds, nanos) = to_seconds(value, ty);
    if ty.is_timestamp() {
        put_date(out, seconds.div_euclid(DAY_SECONDS));
        out.push(separator);
    }
    put_time(out, seconds, nanos, digits_min);
    if matches!(ty, Type::TimestampLtz(_)) {
        out.push(b'Z');
    }
}
