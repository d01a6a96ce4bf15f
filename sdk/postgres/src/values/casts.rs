//! Casts.

use super::numeric::{Numeric, Rounding};
use super::text::{self, fitted};
use super::times::DAY_US;
use super::types::{Type, modifier_parts};
use super::value::Value;
use crate::context::Context;
use crate::error::{Result, fail, out_of_range};

pub fn exists(from: Type, to: Type) -> bool {
    match (from, to) {
        (Type::Bool, Type::Int4) | (Type::Int4, Type::Bool) => true,
        (Type::Timestamp | Type::Timestamptz, _) if to.category() == 'D' => true,
        (_, Type::Array(to)) if let Some(from) = from.element() => exists(from, *to),
        (_, Type::Int4 | Type::Int8) if from.is_id() => true,
        _ => from.turns_into(to) || from.is_string() || to.is_string() || (from.is_number() && to.is_number()),
    }
}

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
            time_as(*time, from, to, context)?.into()
        }
        (Value::Float(number), Type::Numeric) => {
            Numeric::from_float(number.0, if from == Type::Float4 { 6 } else { 15 })?.into()
        }
        (Value::Float(number), _) if to.is_integer() => {
            let whole = i64::try_from(number.0.round_ties_even() as i128).ok().filter(|_| !number.0.is_nan());
            whole.map_or_else(|| out_of_range(to), Ok)?.into()
        }
        (Value::Numeric(number), Type::Float4 | Type::Float8) => text::read(&number.to_string(), to, context)?,
        (Value::Numeric(number), _) => {
            i64::try_from(number.rounded(0, Rounding::HalfAway).digits).or_else(|_| out_of_range(to))?.into()
        }
        _ => value,
    };
    fitted(cast, to)
}

fn time_as(time: i64, from: Type, to: Type, context: &Context<'_>) -> Result<i64> {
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

/// Rounds or cuts a value to the precision or length of a cast.
pub fn modified(value: Value, modifier: i32) -> Result<Value> {
    let Some([precision, size]) = modifier_parts(modifier) else { return Ok(value) };
    Ok(match value {
        Value::Numeric(number) => match number.rounded(size, Rounding::HalfAway) {
            rounded if rounded.has_at_most(precision) => rounded.into(),
            _ => return fail("22003", "numeric field overflow"),
        },
        Value::Text(text) => text.chars().take(size.unsigned_abs() as usize).collect::<String>().into(),
        Value::Array(items) => items.iter().map(|item| modified(item.clone(), modifier)).collect::<Result<_>>()?,
        other => other,
    })
}
