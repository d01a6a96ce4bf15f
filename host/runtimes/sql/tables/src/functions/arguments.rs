//! Writes the arguments of functions. They are typed rows, except that bytes are numbers: serde reads those as `Vec<u8>`.

use millrace_formats::numbers;
use sql_scalar::{Field, Type, Value};

use crate::json::{self, Dialect, write_each};
use crate::{maps, text};

/// Returns the JSON by which Python and JavaScript choose the class of an argument.
pub fn describe(ty: &Type) -> String {
    let name = match ty {
        Type::Array(element) => return format!(r#"["ARRAY",{}]"#, describe(element)),
        Type::Multiset(element) => return format!(r#"["MAP",{},"INT"]"#, describe(element)),
        Type::Map(key, value) => return format!(r#"["MAP",{},{}]"#, describe(key), describe(value)),
        Type::Row(fields) => {
            return format!(r#"["ROW",[{}]]"#, fields.iter().map(describe_field).collect::<Vec<_>>().join(","));
        }
        Type::Boolean => "BOOLEAN",
        Type::TinyInt | Type::SmallInt | Type::Int | Type::YearMonthInterval => "INT",
        Type::BigInt | Type::DayTimeInterval => "BIGINT",
        Type::Float | Type::Double => "DOUBLE",
        Type::Decimal(..) => "DECIMAL",
        Type::Null | Type::Char(_) | Type::Varchar(_) => "STRING",
        Type::Binary(_) | Type::Varbinary(_) => "BYTES",
        Type::Date => "DATE",
        Type::Time(_) => "TIME",
        Type::Timestamp(..=6) | Type::TimestampLtz(..=6) => "TIMESTAMP",
        Type::Timestamp(_) | Type::TimestampLtz(_) => "TIMESTAMP_NANOS",
    };
    format!("\"{name}\"")
}

fn describe_field(field: &Field) -> String {
    let mut name = Vec::new();
    json::write_string(&field.name, &mut name);
    format!("[{},{}]", String::from_utf8_lossy(&name), describe(&field.ty))
}

pub fn write(value: &Value, ty: &Type, out: &mut Vec<u8>) -> Result<(), String> {
    match (value, ty, maps::entry_types(ty)) {
        (Value::Bytes(bytes), ..) => write_each(*b"[]", bytes.iter(), out, |byte, out| {
            numbers::write_integer(*byte, out);
            Ok(())
        }),
        (Value::List(values), Type::Array(element), _) => {
            write_each(*b"[]", values.iter(), out, |value, out| write(value, element, out))
        }
        (Value::List(values), Type::Row(fields), _) => {
            write_each(*b"{}", fields.iter().zip(values.iter()), out, |(field, value), out| {
                write_member(&field.name, value, &field.ty, out)
            })
        }
        (Value::List(entries), _, Some((key_type, value_type))) => {
            write_each(*b"{}", entries.as_chunks().0, out, |[key, value], out| {
                if matches!(key, Value::Null | Value::List(_) | Value::Bytes(_)) {
                    return Err("a map's key cannot be NULL, bytes or nested".to_owned());
                }
                let mut name = Vec::new();
                text::write(key, key_type, Dialect::TYPED, &mut name);
                write_member(text::utf8(&name)?, value, value_type, out)
            })
        }
        _ => json::write(value, ty, Dialect::TYPED, out),
    }
}

fn write_member(name: &str, value: &Value, ty: &Type, out: &mut Vec<u8>) -> Result<(), String> {
    json::write_string(name, out);
    out.push(b':');
    write(value, ty, out)
}
