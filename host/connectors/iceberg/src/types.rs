//! Converts between Iceberg's schemas and those of typed rows.

use millrace_connector_file::partition::{call_of, position_in};
use millrace_formats::typed::{DEPTH_MAX, Kind, RowType, Type};
use serde_json::{Value, json};

use super::transform::Transform;

/// The id of a table's first partition field.
const FIRST_PARTITION_ID: usize = 1000;

/// Times have microseconds in version 2 of the format.
const DIGITS: u8 = 6;

const PRIMITIVES: [(&str, Kind); 12] = [
    ("boolean", Kind::Boolean),
    ("int", Kind::Int),
    ("long", Kind::BigInt),
    ("float", Kind::Float),
    ("double", Kind::Double),
    ("string", Kind::String),
    ("binary", Kind::Bytes),
    ("uuid", Kind::Uuid),
    ("date", Kind::Date),
    ("time", Kind::Time(DIGITS)),
    ("timestamp", Kind::Timestamp(DIGITS)),
    ("timestamptz", Kind::TimestampLtz(DIGITS)),
];

/// Returns the rows of a table's schema, or of a struct in it.
pub fn row_of(schema: &Value, depth: usize) -> Result<RowType, String> {
    let field = |field: &Value| {
        let name = field["name"].as_str().ok_or("a field has no name")?;
        let of = type_of(&field["type"], &field["id"], field["required"] == true, depth);
        Ok((name.to_owned(), of.map_err(|reason| format!("{name:?}: {reason}"))?))
    };
    RowType::new(schema["fields"].as_array().into_iter().flatten().map(field).collect::<Result<Vec<_>, String>>()?)
}

fn type_of(of: &Value, id: &Value, is_required: bool, depth: usize) -> Result<Type, String> {
    if depth > DEPTH_MAX {
        return Err(format!("it is nested more than {DEPTH_MAX} deep"));
    }
    let inner = |name: &str| {
        let is_required = name == "key" || of[format!("{name}-required")] == true;
        type_of(&of[name], &of[format!("{name}-id")], is_required, depth + 1).map(Box::new)
    };
    let kind = match (of.as_str(), of["type"].as_str()) {
        (Some(name), _) => primitive_of(name).ok_or_else(|| format!("the type {name:.50} is not supported"))?,
        (_, Some("struct")) => Kind::Row(row_of(of, depth + 1)?),
        (_, Some("list")) => Kind::Array(inner("element")?),
        (_, Some("map")) if of["key"].is_string() => Kind::Map(inner("key")?, inner("value")?),
        _ => return Err("its type is not supported".to_owned()),
    };
    let id = id.as_i64().and_then(|id| id.try_into().ok()).ok_or("it has no id")?;
    Ok(Type { kind, is_nullable: !is_required, id: Some(id) })
}

pub fn primitive_of(name: &str) -> Option<Kind> {
    if let Some((_, kind)) = PRIMITIVES.into_iter().find(|(known, _)| *known == name) {
        return Some(kind);
    }
    // The parser of schemas knows the limits of these two.
    let text = match name.strip_prefix("fixed[") {
        Some(rest) => format!("field BINARY({})", rest.strip_suffix(']')?),
        None => format!("field DECIMAL{}", name.strip_prefix("decimal")?),
    };
    Some(text.parse::<RowType>().ok()?.fields()[0].of.kind.clone())
}

/// Returns the schema and the partition spec of a table that is created.
pub fn new_table(schema: &RowType, partition_by: &[String], key: &[String]) -> Result<(Value, Value), String> {
    let mut described = struct_of(schema, &mut 0).map_err(|reason| format!("option \"schema\": {reason}"))?;
    let identifier = |name: &String| {
        let at = schema.position(name)?;
        let Type { kind, is_nullable, .. } = &schema.fields()[at].of;
        (!is_nullable && kind.is_scalar() && !matches!(kind, Kind::Float | Kind::Double)).then_some(at + 1)
    };
    // Iceberg takes only such fields as identifiers. The sink itself needs none.
    if let Some(ids) = key.iter().map(identifier).collect::<Option<Vec<_>>>().filter(|ids| !ids.is_empty()) {
        described["identifier-field-ids"] = json!(ids);
    }
    let field = |(number, text): (usize, &String)| {
        let (function, arguments) = call_of(text).unwrap_or(("identity", text));
        let (transform, name) = match (function, arguments.split_once(',')) {
            ("bucket" | "truncate", Some((count, name))) => (format!("{function}[{}]", count.trim()), name.trim()),
            _ => (function.to_owned(), arguments),
        };
        let position = position_in(Some(schema), name)?;
        Transform::parse(&transform)?.result(&schema.fields()[position].of.kind)?;
        let name = if function == "identity" { name.to_owned() } else { format!("{name}_{function}") };
        Ok(
            json!({ "source-id": position + 1, "field-id": FIRST_PARTITION_ID + number, "name": name, "transform": transform }),
        )
    };
    let fields: Result<Value, String> = partition_by.iter().enumerate().map(field).collect();
    let fields = fields.map_err(|reason| format!("option \"partition-by\": {reason}"))?;
    Ok((described, json!({ "spec-id": 0, "fields": fields })))
}

/// The fields of a struct get their ids before those in them, as in Iceberg's own libraries.
fn struct_of(row: &RowType, last_id: &mut usize) -> Result<Value, String> {
    let ids = *last_id + 1..;
    *last_id += row.fields().len();
    let fields = row.fields().iter().zip(ids).map(|(field, id)| {
        let of = described(&field.of.kind, last_id).map_err(|reason| format!("{:?}: {reason}", field.name))?;
        Ok(json!({ "id": id, "name": field.name, "required": !field.of.is_nullable, "type": of }))
    });
    Ok(json!({ "type": "struct", "fields": fields.collect::<Result<Value, String>>()? }))
}

/// Returns the JSON of a type, whose parts get the next ids.
pub fn described(kind: &Kind, last_id: &mut usize) -> Result<Value, String> {
    let id = *last_id + 1;
    let widened = match kind {
        Kind::Row(row) => return struct_of(row, last_id),
        Kind::Array(item) => {
            *last_id += 1;
            let element = described(&item.kind, last_id)?;
            return Ok(
                json!({ "type": "list", "element-id": id, "element": element, "element-required": !item.is_nullable }),
            );
        }
        Kind::Map(key, value) => {
            *last_id += 2;
            return Ok(json!({
                "type": "map", "key-id": id, "key": described(&key.kind, last_id)?,
                "value-id": id + 1, "value": described(&value.kind, last_id)?, "value-required": !value.is_nullable,
            }));
        }
        Kind::Decimal { precision, scale } => return Ok(json!(format!("decimal({precision}, {scale})"))),
        Kind::Binary(length) => return Ok(json!(format!("fixed[{length}]"))),
        Kind::TinyInt | Kind::SmallInt => &Kind::Int,
        Kind::Time(..=DIGITS) => &Kind::Time(DIGITS),
        Kind::Timestamp(..=DIGITS) => &Kind::Timestamp(DIGITS),
        Kind::TimestampLtz(..=DIGITS) => &Kind::TimestampLtz(DIGITS),
        other => other,
    };
    let found = PRIMITIVES.into_iter().find(|(_, known)| known == widened);
    found
        .map(|(name, _)| json!(name))
        .ok_or_else(|| format!("Iceberg has no type for {kind}: declare {DIGITS} digits of precision"))
}
