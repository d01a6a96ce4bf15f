//! SQL's types as those of the host's typed rows.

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
