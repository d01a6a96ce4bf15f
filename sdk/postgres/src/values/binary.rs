//! Reads and writes values in the protocol's binary form.

use num_bigint::BigInt;

use super::interval::Interval;
use super::numeric::{Numeric, Rounding, SCALE_MAX};
use super::text::{self, checked_text, fitted};
use super::times::DAY_US;
use super::types::Type;
use super::value::Value;
use crate::context::Context;
use crate::error::{Result, fail, unsupported};

/// The protocol counts from 2000-01-01.
const EPOCH_DAYS: i64 = 10_957;
const NEGATIVE: i64 = 0x4000;

fn epoch(of: Type) -> i64 {
    match of {
        Type::Date => EPOCH_DAYS,
        Type::Timestamp | Type::Timestamptz => EPOCH_DAYS * DAY_US,
        _ => 0,
    }
}

fn malformed<T>() -> Result<T> {
    fail("22P03", "incorrect binary data format in a parameter")
}

fn take<'a>(rest: &mut &'a [u8], count: i64) -> Result<&'a [u8]> {
    usize::try_from(count).ok().and_then(|count| rest.split_off(..count)).map_or_else(malformed, Ok)
}

fn integer(rest: &mut &[u8], width: i16) -> Result<i64> {
    let bytes = take(rest, width.into())?;
    Ok(bytes.iter().fold(-i64::from(bytes[0] >> 7), |sum, byte| sum << 8 | i64::from(*byte)))
}

fn put_integer(out: &mut Vec<u8>, number: i64, width: i16) {
    out.extend_from_slice(&number.to_be_bytes()[8 - width.unsigned_abs() as usize..]);
}

pub fn read(mut bytes: &[u8], of: Type, context: &Context<'_>) -> Result<Value> {
    let rest = &mut bytes;
    let value = match of {
        Type::Name if rest.len() > text::NAME_BYTES_MAX => return fail("42622", "identifier too long"),
        _ if of.category() == 'S' || of == Type::Json => return text::read(checked_text(rest)?, of, context),
        Type::Bool => (integer(rest, 1)? != 0).into(),
        Type::Bytea => std::mem::take(rest).to_vec().into(),
        Type::Uuid => take(rest, 16)?.to_vec().into(),
        Type::Float4 => f64::from(f32::from_bits(integer(rest, 4)? as u32)).into(),
        Type::Float8 => f64::from_bits(integer(rest, 8)? as u64).into(),
        Type::Numeric => numeric(rest)?.into(),
        Type::Interval => {
            Interval { us: integer(rest, 8)?, days: integer(rest, 4)? as i32, months: integer(rest, 4)? as i32 }.into()
        }
        Type::Array(element) => array(rest, *element, context)?,
        _ if of.is_id() => i64::from(integer(rest, 4)? as u32).into(),
        _ if of.is_integer() || of.category() == 'D' => integer(rest, of.bytes())?.saturating_add(epoch(of)).into(),
        _ => return unsupported(format_args!("binary parameters of type {of}")),
    };
    if rest.is_empty() { fitted(value, of) } else { malformed() }
}

fn numeric(rest: &mut &[u8]) -> Result<Numeric> {
    let [count, weight, sign, scale] = [integer(rest, 2)?, integer(rest, 2)?, integer(rest, 2)?, integer(rest, 2)?];
    if ![0, NEGATIVE].contains(&sign)
        || [count, weight.abs(), scale].iter().any(|it| !(0..=SCALE_MAX.into()).contains(it))
    {
        return unsupported("a numeric that is NaN or has too many digits");
    }
    let mut digits = BigInt::default();
    for _ in 0..count {
        match integer(rest, 2)? {
            group @ 0..10_000 => digits = digits * 10_000 + if sign == NEGATIVE { -group } else { group },
            _ => return malformed(),
        }
    }
    Ok(Numeric::new(digits, 4 * (count - weight - 1) as i32).rounded(scale as i32, Rounding::TowardZero))
}

fn array(rest: &mut &[u8], element: Type, context: &Context<'_>) -> Result<Value> {
    let [dimensions, flags, id] = [integer(rest, 4)?, integer(rest, 4)?, integer(rest, 4)?];
    let [count, first] = if dimensions == 1 { [integer(rest, 4)?, integer(rest, 4)?] } else { [0, 1] };
    if id != i64::from(element.id()) || dimensions < 0 || count < 0 || !matches!(flags, 0 | 1) {
        return malformed();
    }
    if dimensions > 1 || first != 1 {
        return unsupported("multidimensional arrays, or arrays with custom bounds");
    }
    let item = |_| match integer(rest, 4)? {
        -1 => Ok(Value::Null),
        length => read(take(rest, length)?, element, context),
    };
    (0..count).map(item).collect()
}

/// Appends a length, and then what `write` appends. Null has the length -1.
pub fn put_counted(out: &mut Vec<u8>, value: &Value, write: impl FnOnce(&mut Vec<u8>) -> Result<()>) -> Result<()> {
    put_integer(out, -1, 4);
    let start = out.len();
    if !value.is_null() {
        write(out)?;
        let length = (out.len() - start) as u32;
        out[start - 4..start].copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

pub fn write(value: &Value, of: Type, out: &mut Vec<u8>) -> Result<()> {
    match value {
        Value::Null => {}
        Value::Bool(value) => out.push((*value).into()),
        Value::Int(number) => put_integer(out, number - epoch(of), of.bytes()),
        Value::Float(number) if of == Type::Float4 => out.extend((number.0 as f32).to_be_bytes()),
        Value::Float(number) => out.extend(number.0.to_be_bytes()),
        Value::Text(text) if of == Type::Char => out.push(text.bytes().next().unwrap_or(0)),
        Value::Text(text) => out.extend_from_slice(text.as_bytes()),
        Value::Bytes(bytes) => out.extend_from_slice(bytes),
        Value::Numeric(number) => {
            let (mut groups, weight) = number.groups();
            while groups.pop_if(|last| *last == 0).is_some() {}
            let head = [
                groups.len() as i64,
                weight.into(),
                if number.signum() < 0 { NEGATIVE } else { 0 },
                number.scale.into(),
            ];
            head.into_iter().chain(groups.into_iter().map(i64::from)).for_each(|field| put_integer(out, field, 2));
        }
        Value::Interval(interval) => {
            out.extend(interval.us.to_be_bytes());
            out.extend([interval.days, interval.months].into_iter().flat_map(i32::to_be_bytes));
        }
        Value::Array(items) => {
            let Some(element) = of.element() else { return unsupported("records as values") };
            let head = [
                (!items.is_empty()).into(),
                items.contains(&Value::Null).into(),
                element.id().into(),
                items.len() as i64,
                of.is_array().into(),
            ];
            head.into_iter().take(if items.is_empty() { 3 } else { 5 }).for_each(|field| put_integer(out, field, 4));
            for item in items.iter() {
                put_counted(out, item, |out| write(item, element, out))?;
            }
        }
    }
    Ok(())
}
