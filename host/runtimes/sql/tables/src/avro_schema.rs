//! The Avro schema that Flink derives from a table's columns.

use serde_json::{Value as Json, json};
use sql_scalar::{Field, Type};

use crate::payload::Payload;
use crate::table::Table;

const RECORD: &str = "record";
const NAMESPACE: &str = "org.apache.flink.avro.generated";

/// Returns the schema of a key or a value, or why Avro cannot hold it.
pub fn derive(table: &Table, payload: &Payload) -> Result<String, String> {
    let is_required = |field: usize| table.required.contains(&payload.positions[field]);
    let mut schema = if payload.codec.has_changes() {
        let row = |name| {
            Ok::<_, String>(field(name, record(&format!("{RECORD}_{name}"), &payload.fields, &is_required)?, false))
        };
        json!({ "type": "record", "name": RECORD, "fields": [row("before")?, row("after")?, field("op", json!("string"), false)] })
    } else {
        record(RECORD, &payload.fields, &is_required)?
    };
    schema["namespace"] = NAMESPACE.into();
    Ok(schema.to_string())
}

fn field(name: &str, ty: Json, is_required: bool) -> Json {
    let mut field = json!({ "name": name });
    if !is_required {
        field["default"] = Json::Null;
    }
    field["type"] = if is_required { ty } else { json!(["null", ty]) };
    field
}

fn record(name: &str, fields: &[Field], is_required: &dyn Fn(usize) -> bool) -> Result<Json, String> {
    let fields = fields.iter().enumerate().map(|(position, Field { name: own, ty })| {
        let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
        if !own.chars().all(is_letter) || own.starts_with(|letter: char| letter.is_ascii_digit()) {
            return Err(format!("`{own}` cannot be a name in Avro; use ASCII letters, digits and '_'"));
        }
        Ok(field(own, of_type(&format!("{name}_{own}"), ty)?, is_required(position)))
    });
    Ok(json!({ "type": "record", "name": name, "fields": fields.collect::<Result<Vec<_>, _>>()? }))
}

/// `name` is the one that a record gets here.
fn of_type(name: &str, ty: &Type) -> Result<Json, String> {
    let logical = |ty, name| json!({ "type": ty, "logicalType": name });
    let nullable = |ty| of_type(name, ty).map(|ty| json!(["null", ty]));
    Ok(match ty {
        Type::Boolean => json!("boolean"),
        Type::TinyInt | Type::SmallInt | Type::Int => json!("int"),
        Type::BigInt => json!("long"),
        Type::Float => json!("float"),
        Type::Double => json!("double"),
        Type::Char(_) | Type::Varchar(_) => json!("string"),
        Type::Binary(_) | Type::Varbinary(_) => json!("bytes"),
        Type::Decimal(precision, scale) => {
            json!({ "type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale })
        }
        Type::Date => logical("int", "date"),
        Type::Time(_) => logical("int", "time-millis"),
        Type::Timestamp(..=3) | Type::TimestampLtz(..=3) => logical("long", "timestamp-millis"),
        Type::Timestamp(..=6) | Type::TimestampLtz(..=6) => logical("long", "timestamp-micros"),
        Type::Array(element) => json!({ "type": "array", "items": nullable(element)? }),
        Type::Map(key, value) if key.is_string() => json!({ "type": "map", "values": nullable(value)? }),
        Type::Multiset(key) if key.is_string() => json!({ "type": "map", "values": ["null", "int"] }),
        Type::Row(fields) => record(name, fields, &|_| false)?,
        _ => return Err(format!("Avro has no type for {ty}")),
    })
}
