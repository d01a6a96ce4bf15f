//! Reads the results of functions. Unlike a table's format, it converts nothing: a result fits its type, or is an error.

use std::collections::BTreeMap;

use millrace_formats::numbers;
use sql_scalar::{Field, Type, Value};

use crate::json::{Dialect, Reader};
use crate::{maps, text, times};

/// A float from here on may have been rounded.
const EXACT_FLOATS_END: u128 = 1 << 53;

pub fn table(reader: &mut Reader<'_>, row: &Type) -> Result<Value, String> {
    let mut rows = Vec::new();
    if !reader.eat_null() {
        reader.elements(&mut |reader| {
            rows.push(match (reader.peek(), row) {
                (Some(b'[' | b'{'), _) => value(reader, row)?,
                (_, Type::Row(fields)) if fields.len() == 1 => Value::List([field(reader, &fields[0])?].into()),
                _ => return Err(misfit(reader.skip()?, row)),
            });
            Ok(())
        })?;
    }
    Ok(Value::List(rows.into()))
}

pub fn value(reader: &mut Reader<'_>, ty: &Type) -> Result<Value, String> {
    if reader.eat_null() {
        return Ok(Value::Null);
    }
    match (reader.peek(), ty, maps::entry_types(ty)) {
        (Some(b'['), Type::Array(element), _) => {
            let mut values = Vec::new();
            reader.elements(&mut |reader| value(reader, element).map(|value| values.push(value)))?;
            Ok(Value::List(values.into()))
        }
        (Some(b'['), Type::Binary(length) | Type::Varbinary(length), _) => bytes(reader, *length),
        (Some(b'['), Type::Row(fields), _) => row_in_order(reader, fields),
        (Some(b'{'), Type::Row(fields), _) => row_by_name(reader, fields),
        (Some(b'{'), _, Some((key, value))) => map(reader, key, value),
        (Some(b'"'), ..) => {
            let text = reader.string()?;
            let is_text = match ty {
                Type::Float | Type::Double => is_named_float(&text),
                _ => ty.is_string() || times::is_temporal(ty) || matches!(ty, Type::Decimal(..)),
            };
            if is_text { scalar(&text, ty) } else { Err(format!("the string {}", misfit(&text, ty))) }
        }
        _ if ty.is_string() => Err(format!("the JSON {}", misfit(reader.skip()?, ty))),
        _ => scalar(reader.skip()?, ty),
    }
}

fn is_named_float(text: &str) -> bool {
    matches!(text, "NaN" | "Infinity" | "-Infinity")
}

#[cold]
fn misfit(text: &str, ty: &Type) -> String {
    format!("{} is not a value of {ty}", text::shown(text))
}

fn scalar(text: &str, ty: &Type) -> Result<Value, String> {
    let parse = |text| text::parse(text, ty, Dialect::TYPED).ok();
    let exactly = |scale| numbers::parse_scaled(text, scale).filter(|scaled| scaled.is_exact);
    let value = match ty {
        _ if ty.is_integer() => {
            let whole_float = || exactly(0).filter(|scaled| scaled.rounded.unsigned_abs() < EXACT_FLOATS_END);
            let number = text.parse().ok().or_else(|| whole_float().map(|scaled| scaled.rounded as i64));
            number.and_then(|number| text::integer(number, ty))
        }
        Type::Char(length) | Type::Varchar(length) => {
            parse(text).filter(|_| text.len() <= *length as usize || text.chars().count() <= *length as usize)
        }
        Type::Float | Type::Double => parse(text)
            .filter(|value| matches!(value, Value::Float(number) if number.is_finite()) || is_named_float(text)),
        Type::Decimal(_, scale) => exactly(*scale).and_then(|_| parse(text)),
        Type::Date => parse(text.trim_end_matches("T00:00:00Z").trim_end_matches("T00:00:00.000Z")),
        Type::Time(digits) => parse(text).filter(|_| fraction_digits(text) <= usize::from(*digits).min(3)),
        Type::Timestamp(_) if has_offset(text) => None,
        Type::Timestamp(digits) | Type::TimestampLtz(digits) => {
            parse(text).filter(|_| fraction_digits(text) <= usize::from(*digits))
        }
        Type::Binary(_) | Type::Varbinary(_) => None,
        _ => parse(text),
    };
    value.ok_or_else(|| misfit(text, ty))
}

fn fraction_digits(time: &str) -> usize {
    let fraction = time.split_once('.').and_then(|(_, rest)| rest.split(['Z', '+', '-']).next());
    fraction.unwrap_or("").trim_end_matches('0').len()
}

/// Returns whether a timestamp is in a zone other than UTC, so that it is unclear which local time is meant.
fn has_offset(timestamp: &str) -> bool {
    timestamp.split_once(':').is_some_and(|(_, rest)| rest.trim_end_matches("+00:00").contains(['+', '-']))
}

fn bytes(reader: &mut Reader<'_>, length_max: u32) -> Result<Value, String> {
    let mut bytes = Vec::new();
    reader.elements(&mut |reader| {
        let text = reader.skip()?;
        text.parse().map(|byte: u8| bytes.push(byte)).map_err(|_| format!("{} is not a byte", text::shown(text)))
    })?;
    if bytes.len() > length_max as usize {
        return Err(format!("it has {} bytes, but at most {length_max} fit", bytes.len()));
    }
    Ok(Value::Bytes(bytes.into()))
}

fn map(reader: &mut Reader<'_>, key_type: &Type, value_type: &Type) -> Result<Value, String> {
    let mut entries = BTreeMap::new();
    reader.members(|reader, key| match entries.insert(scalar(key, key_type)?, value(reader, value_type)?) {
        Some(_) => Err(format!("a map has the key {} twice", text::shown(key))),
        None => Ok(()),
    })?;
    Ok(maps::from_entries(entries))
}

fn field(reader: &mut Reader<'_>, field: &Field) -> Result<Value, String> {
    value(reader, &field.ty).map_err(|reason| format!("`{}`: {reason}", field.name))
}

fn row_in_order(reader: &mut Reader<'_>, fields: &[Field]) -> Result<Value, String> {
    let mut values = Vec::with_capacity(fields.len());
    reader.elements(&mut |reader| {
        let next = fields.get(values.len()).ok_or("a row has more fields than are declared")?;
        field(reader, next).map(|value| values.push(value))
    })?;
    fields.get(values.len()).map_or(Ok(Value::List(values.into())), |field| Err(missing(field)))
}

fn row_by_name(reader: &mut Reader<'_>, fields: &[Field]) -> Result<Value, String> {
    let mut values = vec![None; fields.len()];
    reader.members(|reader, name| {
        // Go's fields begin with a capital.
        let in_any_case = || fields.iter().position(|field| field.name.eq_ignore_ascii_case(name));
        let at = fields.iter().position(|field| field.name == name).or_else(in_any_case);
        let at = at.filter(|at| values[*at].is_none());
        let at = at.ok_or_else(|| format!("a row has the field {}, which is not declared", text::shown(name)))?;
        values[at] = Some(field(reader, &fields[at])?);
        Ok(())
    })?;
    let values = values.into_iter().zip(fields).map(|(value, field)| value.ok_or_else(|| missing(field)));
    values.collect::<Result<_, _>>().map(Value::List)
}

fn missing(field: &Field) -> String {
    format!("a row lacks the field `{}`", field.name)
}
