//! What a cast does to a value.

use crate::access::wrap;
use crate::calendar::DAY_MS;
use crate::decimal;
use crate::numerals::{decimal_to_float, float_to_decimal};
use crate::settings::Settings;
use crate::text::{fit_bytes, fit_string, parse_text, to_text};
use crate::types::Type;
use crate::value::Value;

/// Whether the cast leaves every value as it is.
pub fn keeps_values(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (Type::Null, _) | (Type::Float, Type::Double) => true,
        (Type::Char(a) | Type::Varchar(a), Type::Varchar(b))
        | (Type::Binary(a) | Type::Varbinary(a), Type::Varbinary(b)) => a <= b,
        (Type::Time(a), Type::Time(b))
        | (Type::Timestamp(a), Type::Timestamp(b))
        | (Type::TimestampLtz(a), Type::TimestampLtz(b)) => a <= b,
        (_, Type::Decimal(precision, scale)) => {
            from.exact().is_some_and(|from| from.0 <= *precision && from.1 == *scale)
        }
        (Type::Array(a), Type::Array(b)) => keeps_values(a, b),
        (Type::Row(a), Type::Row(b)) => a.iter().zip(b.iter()).all(|(a, b)| keeps_values(&a.ty, &b.ty)),
        _ if from.is_integer() && to.is_integer() => from.spare_bits() >= to.spare_bits(),
        _ => from == to,
    }
}

pub fn convert(value: &Value, from: &Type, to: &Type, settings: &Settings) -> Result<Value, String> {
    Ok(match (value, to) {
        (Value::Null, _) => Value::Null,
        (Value::Str(text), _) => parse_text(text, to, settings)?,
        (_, Type::Char(_) | Type::Varchar(_)) => fit_string(&to_text(value, from, settings), to)?,
        (Value::Bytes(bytes), _) => fit_bytes(bytes, to)?,
        (Value::List(_), _) => convert_items(value, from, to, settings)?,
        (Value::Bool(truth), _) => from_exact((*truth).into(), 0, to),
        (Value::Float(number), _) => from_float(*number, to)?,
        _ if to.is_datetime() => convert_time(value, from, to, settings),
        _ => from_exact(value.wide(), from.scale(), to),
    })
}

pub fn from_exact(number: i128, scale: u8, to: &Type) -> Value {
    match to {
        Type::Boolean => Value::Bool(number != 0),
        Type::Decimal(precision, wanted) => {
            decimal::fit(decimal::shift(number, i32::from(*wanted) - i32::from(scale)), *precision)
        }
        Type::Float if scale == 0 => Value::Float((number as f32).into()),
        Type::Double if scale == 0 => Value::Float(number as f64),
        Type::Float => Value::Float((decimal_to_float(number, scale.into()) as f32).into()),
        Type::Double => Value::Float(decimal_to_float(number, scale.into())),
        _ if scale == 0 => Value::Int(wrap(number as i64, to.spare_bits())),
        _ => Value::Int(wrap((number / decimal::power(scale)) as i64, to.spare_bits())),
    }
}

pub fn from_float(number: f64, to: &Type) -> Result<Value, String> {
    Ok(match to {
        Type::Boolean => Value::Bool(number != 0.0),
        Type::Float => Value::Float((number as f32).into()),
        Type::Double => Value::Float(number),
        Type::Decimal(..) if !number.is_finite() => return Err(format!("a {to} must be a finite number")),
        Type::Decimal(precision, scale) => decimal::fit(float_to_decimal(number, (*scale).into()), *precision),
        Type::BigInt | Type::DayTimeInterval => Value::Int(number as i64),
        _ => Value::Int(wrap((number as i32).into(), to.spare_bits())),
    })
}

/// Returns a date, time or timestamp in milliseconds of local time.
#[inline]
pub fn local_ms(value: &Value, ty: &Type, settings: &Settings) -> i64 {
    match ty {
        Type::Date => value.int().saturating_mul(DAY_MS),
        Type::TimestampLtz(_) => settings.to_local(value.int()),
        _ => value.int(),
    }
}

pub fn from_local(ms: i64, nanos: u32, to: &Type, settings: &Settings) -> Value {
    match to {
        Type::Date => Value::Int(ms.div_euclid(DAY_MS)),
        Type::Time(digits) => Value::Int(Value::of_time(ms.rem_euclid(DAY_MS), 0, *digits).int()),
        Type::TimestampLtz(digits) => Value::of_time(settings.to_epoch(ms), nanos, *digits),
        _ => Value::of_time(ms, nanos, to.scale()),
    }
}

fn convert_time(value: &Value, from: &Type, to: &Type, settings: &Settings) -> Value {
    if let (Type::TimestampLtz(_), Type::TimestampLtz(digits)) = (from, to) {
        return Value::of_time(value.int(), value.nanos(), *digits);
    }
    from_local(local_ms(value, from, settings), value.nanos(), to, settings)
}

fn convert_items(value: &Value, from: &Type, to: &Type, settings: &Settings) -> Result<Value, String> {
    let mut items = Vec::with_capacity(value.items().len());
    match (from, to) {
        (Type::Row(from), Type::Row(to)) => {
            for ((item, from), to) in value.items().iter().zip(from.iter()).zip(to.iter()) {
                items.push(convert(item, &from.ty, &to.ty, settings)?);
            }
        }
        (Type::Array(from), Type::Array(to)) => {
            for item in value.items() {
                items.push(convert(item, from, to, settings)?);
            }
        }
        _ => {
            let mut entries = Vec::new();
            for [key, item] in value.entries() {
                let key = convert(key, from.element(), to.element(), settings)?;
                entries.push([key, convert(item, from.mapped(), to.mapped(), settings)?]);
            }
            return Ok(Value::of_entries(entries));
        }
    }
    Ok(Value::of_items(items))
}
