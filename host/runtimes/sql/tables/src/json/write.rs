//! Writes values of given types as JSON.

use millrace_formats::text::{label, quoted, write_string};
use sql_scalar::{Cell, Field, Row, Span, Type, Value};

use crate::dialect::{Decimals, Dialect};
use crate::printer::{self, Printer};
use crate::{maps, text};

/// The greatest integer that JavaScript tells from its successor.
const SAFE_INTEGER_MAX: u64 = (1 << 53) - 1;

/// Writes rows of columns as objects.
#[derive(Clone)]
pub struct ObjectWriter {
    members: Vec<Member>,
}

#[derive(Clone)]
struct Member {
    /// `,"name":` and then a block of padding.
    label: Vec<u8>,
    label_len: usize,
    column: usize,
    field: Field,
}

impl ObjectWriter {
    pub fn new(fields: &[Field], columns: &[usize]) -> Self {
        let member = |(field, column): (&Field, &usize)| {
            let mut label = [b",", &label(&field.name)[..]].concat();
            let label_len = label.len();
            label.resize(label_len + Span::BLOCK_BYTES, 0);
            Member { label, label_len, column: *column, field: field.clone() }
        };
        Self { members: fields.iter().zip(columns).map(member).collect() }
    }

    pub fn write(&self, row: Row<'_>, printer: &mut Printer, out: &mut Vec<u8>) -> Result<(), String> {
        let dialect = printer.dialect;
        let start = out.len();
        for Member { label, label_len, column, field: Field { name, ty } } in &self.members {
            let cell = row.cell(*column);
            if dialect.omits_nulls && matches!(cell, Cell::Null) {
                continue;
            }
            Span::new(label, *label_len).append_to(out);
            let needs_quotes = match cell {
                Cell::Text(text) => {
                    printer::write_string(text, out);
                    continue;
                }
                Cell::Int(number) => is_quoted_integer(number, ty, dialect),
                _ => matches!(cell, Cell::Millis(_)),
            };
            let value = out.len();
            if needs_quotes {
                out.push(b'"');
            }
            if !printer.write(cell, ty, out) {
                out.truncate(value);
                write(&row.value(*column), ty, dialect, out).map_err(|reason| format!("`{name}`: {reason}"))?;
            } else if needs_quotes {
                out.push(b'"');
            }
        }
        match out.get_mut(start) {
            Some(comma) => *comma = b'{',
            None => out.push(b'{'),
        }
        out.push(b'}');
        Ok(())
    }
}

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
        (Value::Int(number), _) => is_quoted_integer(*number, ty, dialect),
        (_, Type::Decimal(..)) => dialect.decimals == Decimals::Quoted,
        (Value::Float(number), _) => !number.is_finite(),
        (Value::Bool(_), _) => false,
        _ => true,
    }
}

#[inline(always)]
fn is_quoted_integer(number: i64, ty: &Type, dialect: Dialect) -> bool {
    match ty {
        Type::Decimal(..) => dialect.decimals == Decimals::Quoted,
        Type::Date | Type::Time(_) => true,
        _ => dialect.quotes_big_integers && number.unsigned_abs() > SAFE_INTEGER_MAX,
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
