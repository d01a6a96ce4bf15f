//! The Avro schema and the Avro encoding of typed rows. A type that allows null is a union that begins with `null`.

use serde_json::{Value, json};

use crate::numbers::decimal_bytes;
use crate::time::{in_unit, unit_digits};
use crate::typed::{Cell, Field, Kind, Type};
use crate::varint::put as put_long;

pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_long(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

/// Returns whether Avro allows a name.
pub fn is_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Returns a new name of a type. `named` counts those that were given.
fn new_name(stem: &str, named: &mut u32) -> String {
    *named += 1;
    format!("{stem}{named}")
}

pub fn record_of<'a>(fields: impl Iterator<Item = &'a Field>, named: &mut u32) -> Result<Value, String> {
    let name = new_name("Row", named);
    let described = |Field { name, of, .. }: &Field| {
        if !is_name(name) {
            return Err(format!(
                "Avro allows only letters, digits and '_' in a name, which must not start with a digit: {name:?}"
            ));
        }
        let mut field = json!({ "name": name, "type": schema_of(of, named)? });
        if of.is_nullable {
            field["default"] = Value::Null;
        }
        Ok(field)
    };
    Ok(json!({ "type": "record", "name": name, "fields": fields.map(described).collect::<Result<Value, _>>()? }))
}

pub fn schema_of(of: &Type, named: &mut u32) -> Result<Value, String> {
    let timed = |primitive: &str, logical: &str, digits: &u8| {
        let unit = ["millis", "micros", "nanos"][usize::from(unit_digits(*digits) / 3 - 1)];
        json!({ "type": primitive, "logicalType": format!("{logical}-{unit}") })
    };
    let schema = match &of.kind {
        Kind::Boolean => json!("boolean"),
        Kind::TinyInt | Kind::SmallInt | Kind::Int => json!("int"),
        Kind::BigInt | Kind::Unsigned => json!("long"),
        Kind::Float => json!("float"),
        Kind::Double => json!("double"),
        Kind::Decimal { precision, scale } => json!({
            "type": "fixed", "name": new_name("Decimal", named), "size": decimal_bytes(*precision),
            "logicalType": "decimal", "precision": precision, "scale": scale,
        }),
        Kind::String => json!("string"),
        Kind::Bytes => json!("bytes"),
        Kind::Binary(length) => json!({ "type": "fixed", "name": new_name("Binary", named), "size": length }),
        Kind::Uuid => json!({ "type": "string", "logicalType": "uuid" }),
        Kind::Date => json!({ "type": "int", "logicalType": "date" }),
        Kind::Time(digits @ ..=3) => timed("int", "time", digits),
        Kind::Time(digits @ ..=6) => timed("long", "time", digits),
        Kind::Time(_) => return Err("Avro has no type for a TIME with more than 6 digits".to_owned()),
        Kind::Timestamp(digits) => timed("long", "local-timestamp", digits),
        Kind::TimestampLtz(digits) => timed("long", "timestamp", digits),
        Kind::Array(item) => json!({ "type": "array", "items": schema_of(item, named)? }),
        Kind::Map(_, value) => json!({ "type": "map", "values": schema_of(value, named)? }),
        Kind::Row(row) => record_of(row.fields().iter(), named)?,
    };
    Ok(if of.is_nullable { json!(["null", schema]) } else { schema })
}

pub fn put_value(out: &mut Vec<u8>, of: &Type, cell: Cell<'_>) -> Result<(), String> {
    if of.is_nullable {
        put_long(out, i64::from(cell != Cell::Null));
    }
    match (cell, &of.kind) {
        (Cell::Null, _) => {}
        (Cell::Boolean(value), _) => out.push(value.into()),
        (Cell::Integer(number), _) => put_long(out, number),
        (Cell::Float(number), _) => out.extend_from_slice(&number.to_le_bytes()),
        (Cell::Double(number), _) => out.extend_from_slice(&number.to_le_bytes()),
        (Cell::Decimal(digits), Kind::Decimal { precision, .. }) => {
            out.extend_from_slice(&digits.to_be_bytes()[size_of::<i128>() - decimal_bytes(*precision)..]);
        }
        (Cell::Instant(seconds, nanos), Kind::Time(digits) | Kind::Timestamp(digits) | Kind::TimestampLtz(digits)) => {
            put_long(out, in_unit(seconds, nanos, *digits)?);
        }
        (Cell::Bytes(bytes), Kind::Binary(_)) => out.extend_from_slice(bytes),
        (Cell::Bytes(_), Kind::Uuid) => put_text(out, &of.kind, cell),
        (Cell::Bytes(bytes), _) => put_bytes(out, bytes),
        (Cell::Nested(column, row), Kind::Row(inner)) => {
            let mut fields = inner.fields().iter().zip(&column.children);
            fields.try_for_each(|(field, child)| put_value(out, &field.of, child.get(row)))?;
        }
        (Cell::Nested(column, row), Kind::Array(item) | Kind::Map(_, item)) => {
            if !column.range(row).is_empty() {
                put_long(out, column.range(row).len() as i64);
            }
            for at in column.range(row) {
                if let Kind::Map(key, _) = &of.kind {
                    put_text(out, &key.kind, column.children[0].get(at));
                }
                put_value(out, item, column.children[column.children.len() - 1].get(at))?;
            }
            put_long(out, 0);
        }
        (_, kind) => return Err(format!("it is not of the type {kind}")),
    }
    Ok(())
}

fn put_text(out: &mut Vec<u8>, kind: &Kind, cell: Cell<'_>) {
    let mut text = Vec::new();
    cell.put_text(kind, &mut text);
    put_bytes(out, &text);
}
