//! Explicit casts. [`Type::coerces_to`] says which of them are also implicit.

use super::numeric::{Numeric, Rounding};
use super::text::{self, fit_to_type};
use super::times::DAY_US;
use super::types::{Category, Type, modifier_parts};
use super::value::Value;
use crate::context::Context;
use crate::error::{Result, fail, out_of_range, sqlstate};

/// Returns whether `CAST` supports this pair of types.
pub fn exists(from: Type, to: Type) -> bool {
    match (from, to) {
        (Type::Bool, Type::Int4) | (Type::Int4, Type::Bool) => true,
        (Type::Timestamp | Type::Timestamptz, _) if to.category() == Category::DateTime => true,
        (_, Type::Array(to)) if let Some(from) = from.element() => exists(from, *to),
        (_, Type::Int4 | Type::Int8) if from.is_oid() => true,
        _ => from.coerces_to(to) || from.is_string() || to.is_string() || (from.is_number() && to.is_number()),
    }
}

/// Converts a value. The binder has checked that the cast [`exists`].
pub fn cast(value: Value, from: Type, to: Type, context: &Context<'_>) -> Result<Value> {
    let cast = match (&value, to) {
        (Value::Null, _) | (Value::Text(_), Type::Text | Type::Varchar) => return Ok(value),
        _ if from == to => return Ok(value),
        (Value::Text(text), _) => text::read(text, to, context)?,
        (Value::Bool(value), Type::Text | Type::Varchar) => value.to_string().into(),
        _ if to.is_string() => text::read(&text::write(&value, from, context)?, to, context)?,
        (Value::Array(items), Type::Array(to)) => {
            let from = from.element().unwrap_or(from);
            items.iter().map(|item| cast(item.clone(), from, *to, context)).collect::<Result<_>>()?
        }
        (Value::Bool(value), _) => i64::from(*value).into(),
        (Value::Int(number), Type::Bool) => (*number != 0).into(),
        (Value::Int(number), Type::Numeric) => Numeric::new(*number, 0).into(),
        (Value::Int(number), Type::Float4) => f64::from(*number as f32).into(),
        (Value::Int(number), Type::Float8) => (*number as f64).into(),
        (Value::Int(time), Type::Date | Type::Time | Type::Timestamp | Type::Timestamptz) => {
            cast_time(*time, from, to, context)?.into()
        }
        (Value::Float(number), Type::Numeric) => {
            let significant_digits = if from == Type::Float4 { f32::DIGITS } else { f64::DIGITS };
            Numeric::from_float(number.0, significant_digits as usize)?.into()
        }
        (Value::Float(number), _) if to.is_integer() => {
            if number.0.is_nan() {
                return out_of_range(to);
            }
            let rounded = number.0.round_ties_even() as i128;
            i64::try_from(rounded).or_else(|_| out_of_range(to))?.into()
        }
        (Value::Numeric(number), Type::Float4 | Type::Float8) => text::read(&number.to_string(), to, context)?,
        (Value::Numeric(number), _) => {
            i64::try_from(number.rounded(0, Rounding::HalfAway).digits).or_else(|_| out_of_range(to))?.into()
        }
        _ => value,
    };
    fit_to_type(cast, to)
}

/// Converts between date and time types, by way of the session's local time.
fn cast_time(time: i64, from: Type, to: Type, context: &Context<'_>) -> Result<i64> {
    let local = match from {
        Type::Date => time * DAY_US,
        Type::Timestamptz => context.zone.to_local(time)?,
        _ => time,
    };

    Ok(match to {
        Type::Date => local.div_euclid(DAY_US),
        Type::Time => local.rem_euclid(DAY_US),
        Type::Timestamptz => context.zone.to_instant(local)?,
        _ => local,
    })
}

/// Rounds a value to `numeric(precision, scale)`, or truncates it to `varchar(length)`.
pub fn apply_modifier(value: Value, modifier: i32) -> Result<Value> {
    let Some([precision, size]) = modifier_parts(modifier) else { return Ok(value) };
    Ok(match value {
        Value::Numeric(number) => match number.rounded(size, Rounding::HalfAway) {
            rounded if rounded.fits_precision(precision) => rounded.into(),
            _ => return fail(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, "numeric field overflow"),
        },
        Value::Text(text) => text.chars().take(size.unsigned_abs() as usize).collect::<String>().into(),
        Value::Array(items) => {
            items.iter().map(|item| apply_modifier(item.clone(), modifier)).collect::<Result<_>>()?
        }
        other => other,
    })
}
