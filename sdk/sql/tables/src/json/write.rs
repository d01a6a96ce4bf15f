//! Writes values of given types as JSON.

use millrace_formats::text::{quoted, write_string};
use sql_scalar::{Field, Type, Value};

use crate::dialect::{Decimals, Dialect};
use crate::{maps, text};

/// The greatest integer that JavaScript tells from its successor.
const SAFE_INTEGER_MAX: u64 = (1 << 53) - 1;

pub fn write(value: &Value, ty: &Type, dialect: Dialect, out: &mut Vec<u8>) -> Result<(), String> {
    match (value, ty) {
        (Value::Null, _) => out.extend_from_slice(b"null"),
        (Value::Str(text), _) => write_string(text, out),
        (Value::List(values), Type::Row(fields)) => write_object(fields, &mut values.iter(), dialect, out)?,
        (Value::List(values), Type::Array(element)) => {
            write_each(*b"[]", values.iter(), out, |value, out| write(value, element, dialect, out))?;
        }
        (Value::List(entries), _) => write_map(entries, ty, dialect, out)?,
        _ if is_quoted(value, ty, dialect) => write_quoted(value, ty, dialect, out),
        _ => text::write(value, ty, dialect, out),
    }
    Ok(())
}

fn is_quoted(value: &Value, ty: &Type, dialect: Dialect) -> bool {
    match (value, ty) {
        (_, Type::Decimal(..)) => dialect.decimals == Decimals::Quoted,
        (_, Type::Date | Type::Time(_)) => true,
        (Value::Int(number), _) => dialect.quotes_big_integers && number.unsigned_abs() > SAFE_INTEGER_MAX,
        (Value::Float(number), _) => !number.is_finite(),
        (Value::Bool(_), _) => false,
        _ => true,
    }
}

fn write_quoted(value: &Value, ty: &Type, dialect: Dialect, out: &mut Vec<u8>) {
    quoted(out, |out| text::write(value, ty, dialect, out));
}

/// Writes items between brackets, separated by commas.
pub fn write_each<T>(
    [open, close]: [u8; 2],
    items: impl IntoIterator<Item = T>,
    out: &mut Vec<u8>,
    write: impl Fn(T, &mut Vec<u8>) -> Result<(), String>,
) -> Result<(), String> {
    out.push(open);
    for item in items {
        write(item, out)?;
        out.push(b',');
    }
    out.pop_if(|last| *last == b',');
    out.push(close);
    Ok(())
}

pub fn write_object(
    fields: &[Field],
    values: &mut dyn Iterator<Item = &Value>,
    dialect: Dialect,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let members = fields.iter().zip(values).filter(|(_, value)| !(dialect.omits_nulls && value.is_null()));
    write_each(*b"{}", members, out, |(field, value), out| {
        write_string(&field.name, out);
        out.push(b':');
        write(value, &field.ty, dialect, out).map_err(|reason| format!("`{}`: {reason}", field.name))
    })
}

fn write_map(entries: &[Value], ty: &Type, dialect: Dialect, out: &mut Vec<u8>) -> Result<(), String> {
    let (key_type, value_type) = maps::entry_types(ty).ok_or_else(|| format!("a list is not a {ty}"))?;
    write_each(*b"{}", entries.as_chunks().0, out, |[key, value], out| {
        match key {
            Value::Null | Value::List(_) => return Err("in JSON, a map's key cannot be null or nested".to_owned()),
            Value::Str(text) => write_string(text, out),
            _ => write_quoted(key, key_type, dialect, out),
        }
        out.push(b':');
        write(value, value_type, dialect, out)
    })
}
