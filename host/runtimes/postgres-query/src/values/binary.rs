//! The binary format of parameters and results. All integers are big-endian.

use num_bigint::BigInt;

use super::interval::Interval;
use super::numeric::{Numeric, Rounding, SCALE_MAX};
use super::text::{self, checked_text, fit_to_type};
use super::times::DAY_US;
use super::types::{Category, Type};
use super::value::Value;
use crate::context::Context;
use crate::error::{Result, fail, sqlstate, unsupported};
use crate::syntax::NAME_BYTES_MAX;

/// The days from 1970-01-01, where values count from, to 2000-01-01, where the binary format does.
const EPOCH_DAYS: i64 = 10_957;
/// The sign field of a negative `numeric`.
const NEGATIVE: i64 = 0x4000;

fn epoch(ty: Type) -> i64 {
    match ty {
        Type::Date => EPOCH_DAYS,
        Type::Timestamp | Type::Timestamptz => EPOCH_DAYS * DAY_US,
        _ => 0,
    }
}

fn malformed<T>() -> Result<T> {
    fail(sqlstate::INVALID_BINARY_REPRESENTATION, "incorrect binary data format in a parameter")
}

fn take<'a>(rest: &mut &'a [u8], count: i64) -> Result<&'a [u8]> {
    usize::try_from(count).ok().and_then(|count| rest.split_off(..count)).map_or_else(malformed, Ok)
}

/// Consumes a signed integer of `width` bytes.
fn take_integer(rest: &mut &[u8], width: i16) -> Result<i64> {
    let bytes = take(rest, width.into())?;
    let sign_extension = if bytes[0] >= 0x80 { -1 } else { 0 };
    Ok(bytes.iter().fold(sign_extension, |sum, byte| sum << 8 | i64::from(*byte)))
}

fn put_integer(out: &mut Vec<u8>, number: i64, width: i16) {
    out.extend_from_slice(&number.to_be_bytes()[8 - width.unsigned_abs() as usize..]);
}

/// Decodes a parameter.
pub fn read(mut bytes: &[u8], ty: Type, context: &Context<'_>) -> Result<Value> {
    let rest = &mut bytes;
    let value = match ty {
        Type::Name if rest.len() > NAME_BYTES_MAX => return fail(sqlstate::NAME_TOO_LONG, "identifier too long"),
        _ if ty.category() == Category::String || ty == Type::Json => {
            return text::read(checked_text(rest)?, ty, context);
        }
        Type::Bool => (take_integer(rest, 1)? != 0).into(),
        Type::Bytea => std::mem::take(rest).to_vec().into(),
        Type::Uuid => take(rest, 16)?.to_vec().into(),
        Type::Float4 => f64::from(f32::from_bits(take_integer(rest, 4)? as u32)).into(),
        Type::Float8 => f64::from_bits(take_integer(rest, 8)? as u64).into(),
        Type::Numeric => take_numeric(rest)?.into(),
        Type::Interval => Interval {
            us: take_integer(rest, 8)?,
            days: take_integer(rest, 4)? as i32,
            months: take_integer(rest, 4)? as i32,
        }
        .into(),
        Type::Array(element) => take_array(rest, *element, context)?,
        _ if ty.is_oid() => i64::from(take_integer(rest, 4)? as u32).into(),
        _ if ty.is_integer() || ty.category() == Category::DateTime => {
            take_integer(rest, ty.bytes())?.saturating_add(epoch(ty)).into()
        }
        _ => return unsupported(format_args!("binary parameters of type {ty}")),
    };
    if rest.is_empty() { fit_to_type(value, ty) } else { malformed() }
}

/// A `numeric` consists of base-10,000 digits. `weight` is the exponent of the first one.
fn take_numeric(rest: &mut &[u8]) -> Result<Numeric> {
    let count = take_integer(rest, 2)?;
    let weight = take_integer(rest, 2)?;
    let sign = take_integer(rest, 2)?;
    let scale = take_integer(rest, 2)?;

    let is_finite = sign == 0 || sign == NEGATIVE;
    let is_within_limits = [count, weight.abs(), scale].iter().all(|field| (0..=SCALE_MAX.into()).contains(field));
    if !is_finite || !is_within_limits {
        return unsupported("a numeric that is NaN or has too many digits");
    }
    let mut digits = BigInt::default();
    for _ in 0..count {
        match take_integer(rest, 2)? {
            group @ 0..10_000 => digits = digits * 10_000 + if sign == NEGATIVE { -group } else { group },
            _ => return malformed(),
        }
    }
    Ok(Numeric::new(digits, 4 * (count - weight - 1) as i32).rounded(scale as i32, Rounding::TowardZero))
}

fn take_array(rest: &mut &[u8], element: Type, context: &Context<'_>) -> Result<Value> {
    let dimensions = take_integer(rest, 4)?;
    let flags = take_integer(rest, 4)?;
    let oid = take_integer(rest, 4)?;
    let (count, lower_bound) = if dimensions == 1 { (take_integer(rest, 4)?, take_integer(rest, 4)?) } else { (0, 1) };

    if oid != i64::from(element.oid()) || dimensions < 0 || count < 0 || !matches!(flags, 0 | 1) {
        return malformed();
    }
    if dimensions > 1 || lower_bound != 1 {
        return unsupported("multidimensional arrays, or arrays with custom bounds");
    }
    let item = |_| match take_integer(rest, 4)? {
        -1 => Ok(Value::Null),
        length => read(take(rest, length)?, element, context),
    };
    (0..count).map(item).collect()
}

/// Appends what `write` produces, preceded by its length. NULL is the length -1 alone.
pub fn put_length_prefixed(
    out: &mut Vec<u8>,
    value: &Value,
    write: impl FnOnce(&mut Vec<u8>) -> Result<()>,
) -> Result<()> {
    put_integer(out, -1, 4);
    let start = out.len();
    if !value.is_null() {
        write(out)?;
        let length = (out.len() - start) as u32;
        out[start - 4..start].copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

/// Encodes a value, without its length.
pub fn write(value: &Value, ty: Type, out: &mut Vec<u8>) -> Result<()> {
    match value {
        Value::Null => {}
        Value::Bool(value) => out.push((*value).into()),
        Value::Int(number) => put_integer(out, number - epoch(ty), ty.bytes()),
        Value::Float(number) if ty == Type::Float4 => out.extend((number.0 as f32).to_be_bytes()),
        Value::Float(number) => out.extend(number.0.to_be_bytes()),
        Value::Text(text) if ty == Type::Char => out.push(text.bytes().next().unwrap_or(0)),
        Value::Text(text) => out.extend_from_slice(text.as_bytes()),
        Value::Bytes(bytes) => out.extend_from_slice(bytes),
        Value::Numeric(number) => put_numeric(out, number),
        Value::Interval(interval) => {
            out.extend(interval.us.to_be_bytes());
            out.extend([interval.days, interval.months].into_iter().flat_map(i32::to_be_bytes));
        }
        Value::Array(items) => put_array(out, items, ty)?,
    }
    Ok(())
}

fn put_numeric(out: &mut Vec<u8>, number: &Numeric) {
    let (mut groups, weight) = number.groups();
    while groups.last() == Some(&0) {
        groups.pop();
    }
    let sign = if number.signum() < 0 { NEGATIVE } else { 0 };

    put_integer(out, groups.len() as i64, 2);
    put_integer(out, weight.into(), 2);
    put_integer(out, sign, 2);
    put_integer(out, number.scale.into(), 2);
    for group in groups {
        put_integer(out, group.into(), 2);
    }
}

fn put_array(out: &mut Vec<u8>, items: &[Value], ty: Type) -> Result<()> {
    let Some(element) = ty.element() else { return unsupported("records as values") };
    let dimensions = if items.is_empty() { 0 } else { 1 };
    let has_nulls = items.contains(&Value::Null);

    put_integer(out, dimensions, 4);
    put_integer(out, has_nulls.into(), 4);
    put_integer(out, element.oid().into(), 4);
    if dimensions == 1 {
        let lower_bound = if ty == Type::Int2Vector { 0 } else { 1 };
        put_integer(out, items.len() as i64, 4);
        put_integer(out, lower_bound, 4);
    }

    for item in items {
        put_length_prefixed(out, item, |out| write(item, element, out))?;
    }
    Ok(())
}
