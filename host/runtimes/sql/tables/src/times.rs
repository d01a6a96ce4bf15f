//! Dates and times as values of SQL. Digits beyond a type's precision are dropped.

use millrace_formats::notation::Moment;
pub use millrace_formats::time::MILLISECOND_NS;
use millrace_formats::time::{put_date, put_time, unit_ns};
use millrace_formats::typed::Kind;
use sql_scalar::calendar::{DAY_SECONDS, SECOND_MS};
use sql_scalar::{Type, Value};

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

/// Returns the host's type for a date, a time or a timestamp.
#[inline]
pub fn kind(ty: &Type) -> Kind {
    match ty {
        Type::Date => Kind::Date,
        // A time of day is stored in milliseconds.
        Type::Time(digits) => Kind::Time((*digits).min(3)),
        Type::Timestamp(digits) => Kind::Timestamp(*digits),
        _ => Kind::TimestampLtz(precision(ty)),
    }
}

#[inline]
pub fn from_moment(moment: Moment, ty: &Type) -> Value {
    if matches!(ty, Type::Date) { Value::Int(moment.days()) } else { from_seconds((moment.seconds, moment.nanos), ty) }
}

/// Reads the standard spelling.
pub fn parse(text: &str, ty: &Type) -> Option<Value> {
    Moment::parse_standard(text, &kind(ty)).map(|moment| from_moment(moment, ty))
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
