//! Writes values of given types as JSON.

use millrace_formats::text::write_string;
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
            out.push(b'[');
            for value in values.iter() {
                write(value, element, dialect, out)?;
                out.push(b',');
            }
            close(b']', out);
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
    out.push(b'"');
    text::write(value, ty, dialect, out);
    out.push(b'"');
}

/// Ends a list, each of whose items is followed by a comma.
fn close(bracket: u8, out: &mut Vec<u8>) {
    out.pop_if(|last| *last == b',');
    out.push(bracket);
}

pub fn write_object(
    fields: &[Field],
    values: &mut dyn Iterator<Item = &Value>,
    dialect: Dialect,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    out.push(b'{');
    for (field, value) in fields.iter().zip(values).filter(|(_, value)| !(dialect.omits_nulls && value.is_null())) {
        write_string(&field.name, out);
        out.push(b':');
        write(value, &field.ty, dialect, out).map_err(|reason| format!("`{}`: {reason}", field.name))?;
        out.push(b',');
    }
    close(b'}', out);
    Ok(())
}

fn write_map(entries: &[Value], ty: &Type, dialect: Dialect, out: &mut Vec<u8>) -> Result<(), String> {
    let (key_type, value_type) = maps::entry_types(ty).ok_or_else(|| format!("a list is not a {ty}"))?;
    out.push(b'{');
    for [key, value] in entries.as_chunks().0 {
        match key {
            Value::Null | Value::List(_) => return Err("in JSON, a map's key cannot be null or nested".to_owned()),
            Value::Str(text) => write_string(text, out),
            _ => write_quoted(key, key_type, dialect, out),
        }
        out.push(b':');
        write(value, value_type, dialect, out)?;
        out.push(b',');
    }
    close(b'}', out);
    Ok(())
}
