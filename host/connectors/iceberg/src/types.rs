//! Converts between Iceberg's schemas and those of typed rows.

use millrace_connector_file::partition::{call_of, position_in};
use millrace_formats::typed::{DEPTH_MAX, Kind, RowType, Type};
use serde_json::Map;

use super::schema::{Field, FieldType, NestedType, PartitionSpec, Schema, SpecField};
use super::transform::Transform;

/// The id of a table's first partition field.
const FIRST_PARTITION_ID: i64 = 1000;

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

/// Returns the row type of a table's schema.
pub fn row_of(schema: &Schema) -> Result<RowType, String> {
    row_of_fields(&schema.fields, 0)
}

fn row_of_fields(fields: &[Field], depth: usize) -> Result<RowType, String> {
    let mut converted = Vec::new();
    for Field { id, name, required, field_type, .. } in fields {
        let of = type_of(field_type, *id, *required, depth).map_err(|reason| format!("{name:?}: {reason}"))?;
        converted.push((name.clone(), of));
    }
    RowType::new(converted)
}

fn type_of(field_type: &FieldType, id: i64, is_required: bool, depth: usize) -> Result<Type, String> {
    const UNSUPPORTED: &str = "its type is not supported";

    if depth > DEPTH_MAX {
        return Err(format!("it is nested more than {DEPTH_MAX} deep"));
    }

    let inner = |field_type, id, is_required| type_of(field_type, id, is_required, depth + 1).map(Box::new);
    let kind = match field_type {
        FieldType::Primitive(name) => {
            primitive_of(name).ok_or_else(|| format!("the type {name:.50} is not supported"))?
        }
        FieldType::Nested(nested) => match &**nested {
            NestedType::Struct { fields, .. } => Kind::Row(row_of_fields(fields, depth + 1)?),
            NestedType::List { element_id, element, element_required, .. } => {
                Kind::Array(inner(element, *element_id, *element_required)?)
            }
            NestedType::Map { key_id, key: key @ FieldType::Primitive(_), value_id, value, value_required, .. } => {
                Kind::Map(inner(key, *key_id, true)?, inner(value, *value_id, *value_required)?)
            }
            NestedType::Map { .. } => return Err(UNSUPPORTED.to_owned()),
        },
        FieldType::Unknown(_) => return Err(UNSUPPORTED.to_owned()),
    };

    let id = i32::try_from(id).map_err(|_| "it has no id")?;
    Ok(Type { kind, is_nullable: !is_required, id: Some(id) })
}

/// Parses the name of one of Iceberg's primitive types.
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
pub fn new_table(schema: &RowType, partition_by: &[String], key: &[String]) -> Result<(Schema, PartitionSpec), String> {
    let columns = iceberg_fields(schema, &mut 0).map_err(|reason| format!("option \"schema\": {reason}"))?;
    let mut table_schema = Schema::new(columns);

    let identifier = |name: &String| {
        let at = schema.position(name)?;
        let Type { kind, is_nullable, .. } = &schema.fields()[at].of;
        (!is_nullable && kind.is_scalar() && !matches!(kind, Kind::Float | Kind::Double)).then_some(at as i64 + 1)
    };
    // Iceberg takes only such fields as identifiers. The sink itself needs none.
    if let Some(ids) = key.iter().map(identifier).collect::<Option<Vec<_>>>().filter(|ids| !ids.is_empty()) {
        table_schema.identifier_field_ids = Some(ids);
    }

    let field = |(field_id, text): (i64, &String)| {
        let (function, arguments) = call_of(text).unwrap_or(("identity", text));
        let (transform, name) = match (function, arguments.split_once(',')) {
            ("bucket" | "truncate", Some((count, name))) => (format!("{function}[{}]", count.trim()), name.trim()),
            _ => (function.to_owned(), arguments),
        };
        let position = position_in(Some(schema), name)?;
        Transform::parse(&transform)?.result(&schema.fields()[position].of.kind)?;
        let name = if function == "identity" { name.to_owned() } else { format!("{name}_{function}") };
        Ok(SpecField {
            source_id: Some(position as i64 + 1),
            field_id: Some(field_id),
            name,
            transform,
            unknown: Map::new(),
        })
    };
    let fields: Result<Vec<_>, String> = (FIRST_PARTITION_ID..).zip(partition_by).map(field).collect();
    let fields = fields.map_err(|reason| format!("option \"partition-by\": {reason}"))?;
    Ok((table_schema, PartitionSpec { spec_id: 0, fields, unknown: Map::new() }))
}

/// The fields of a struct get their ids before those in them, as in Iceberg's own libraries.
fn iceberg_fields(row: &RowType, last_id: &mut i64) -> Result<Vec<Field>, String> {
    let ids = *last_id + 1..;
    *last_id += row.fields().len() as i64;

    let fields = row.fields().iter().zip(ids).map(|(field, id)| {
        let of = iceberg_type(&field.of.kind, last_id).map_err(|reason| format!("{:?}: {reason}", field.name))?;
        Ok(Field::new(id, &field.name, !field.of.is_nullable, of))
    });
    fields.collect()
}

/// Converts a type to Iceberg's. The parts of a nested type get the ids after `last_id`.
pub fn iceberg_type(kind: &Kind, last_id: &mut i64) -> Result<FieldType, String> {
    let id = *last_id + 1;
    let unknown = Map::new();
    let nested = match kind {
        Kind::Row(row) => NestedType::Struct { fields: iceberg_fields(row, last_id)?, unknown },
        Kind::Array(item) => {
            *last_id += 1;
            let element = iceberg_type(&item.kind, last_id)?;
            NestedType::List { element_id: id, element, element_required: !item.is_nullable, unknown }
        }
        Kind::Map(key, value) => {
            *last_id += 2;
            NestedType::Map {
                key_id: id,
                key: iceberg_type(&key.kind, last_id)?,
                value_id: id + 1,
                value: iceberg_type(&value.kind, last_id)?,
                value_required: !value.is_nullable,
                unknown,
            }
        }
        _ => return primitive_name(kind).map(FieldType::Primitive),
    };
    Ok(FieldType::Nested(Box::new(nested)))
}

fn primitive_name(kind: &Kind) -> Result<String, String> {
    let widened = match kind {
        Kind::Decimal { precision, scale } => return Ok(format!("decimal({precision}, {scale})")),
        Kind::Binary(length) => return Ok(format!("fixed[{length}]")),
        Kind::TinyInt | Kind::SmallInt => &Kind::Int,
        Kind::Time(..=DIGITS) => &Kind::Time(DIGITS),
        Kind::Timestamp(..=DIGITS) => &Kind::Timestamp(DIGITS),
        Kind::TimestampLtz(..=DIGITS) => &Kind::TimestampLtz(DIGITS),
        other => other,
    };
    let found = PRIMITIVES.into_iter().find(|(_, known)| known == widened);
    found
        .map(|(name, _)| name.to_owned())
        .ok_or_else(|| format!("Iceberg has no type for {kind}: declare {DIGITS} digits of precision"))
}
