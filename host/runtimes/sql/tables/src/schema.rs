//! SQL's types as those of the host's typed rows.

use millrace_formats::typed::{Kind, RowType};
use sql_scalar::{Field, Type};

/// Returns the host's schema for some fields.
pub fn schema<'a>(fields: impl IntoIterator<Item = &'a Field>) -> String {
    let field = |field: &Field| format!("`{}` {}", field.name.replace('`', "``"), stored_type(&field.ty));
    fields.into_iter().map(field).collect::<Vec<_>>().join(", ")
}

fn stored_type(ty: &Type) -> String {
    match ty {
        Type::Binary(_) => "BYTES".to_owned(),
        Type::YearMonthInterval | Type::DayTimeInterval => "BIGINT".to_owned(),
        Type::Array(element) => format!("ARRAY<{}>", stored_type(element)),
        Type::Multiset(element) => format!("MAP<{}, INT>", stored_type(element)),
        Type::Map(key, value) => format!("MAP<{}, {}>", stored_type(key), stored_type(value)),
        Type::Row(fields) => format!("ROW<{}>", schema(fields.iter())),
        _ => ty.to_string(),
    }
}

/// The reverse of [`schema`]: returns the columns of a `CREATE TABLE` that reads such rows.
pub fn columns_of(schema: &str) -> Result<String, String> {
    schema.parse().map(|row| declared_fields(&row))
}

fn declared_fields(row: &RowType) -> String {
    let fields = row.fields().iter();
    let fields = fields.map(|field| format!("`{}` {}", field.name.replace('`', "``"), declared_type(&field.of.kind)));
    fields.collect::<Vec<_>>().join(", ")
}

fn declared_type(kind: &Kind) -> String {
    match kind {
        Kind::Uuid => "STRING".to_owned(),
        Kind::Array(item) => format!("ARRAY<{}>", declared_type(&item.kind)),
        Kind::Map(key, value) => format!("MAP<{}, {}>", declared_type(&key.kind), declared_type(&value.kind)),
        Kind::Row(row) => format!("ROW<{}>", declared_fields(row)),
        _ => kind.to_string(),
    }
}
