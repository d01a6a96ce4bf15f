//! Converts between SQL's types and those of the host's typed rows.
//!
//! [`to_row_type`] converts for code in this component. The other functions return text, because their results become
//! part of a connector's options, a catalog entry or a statement that users see.

use millrace_formats::typed::{self, DEPTH_MAX, FIELDS_MAX, Kind, RowType};
use sql_scalar::{Field, Type};

/// Returns the type of typed rows with these fields. It equals what the host parses from their [`schema`].
///
/// # Errors
/// If typed rows cannot hold the fields.
pub fn to_row_type<'a>(fields: impl IntoIterator<Item = &'a Field>) -> Result<RowType, String> {
    Conversion::default().row(fields, 0)
}

#[derive(Default)]
struct Conversion {
    /// The number of fields so far, at all depths.
    field_count: usize,
}

impl Conversion {
    fn row<'a>(&mut self, fields: impl IntoIterator<Item = &'a Field>, depth: usize) -> Result<RowType, String> {
        let mut converted = Vec::new();
        for field in fields {
            self.field_count += 1;
            if self.field_count > FIELDS_MAX {
                return Err(format!("it has more than {FIELDS_MAX} fields"));
            }
            if field.name.is_empty() {
                return Err("a field's name is empty".to_owned());
            }

            converted.push((field.name.clone(), self.kind(&field.ty, depth)?.nullable()));
        }
        RowType::new(converted)
    }

    fn kind(&mut self, ty: &Type, depth: usize) -> Result<Kind, String> {
        if depth > DEPTH_MAX {
            return Err(format!("it is nested more than {DEPTH_MAX} deep"));
        }

        Ok(match ty {
            Type::Null | Type::Char(0) | Type::Varchar(0) | Type::Varbinary(0) => {
                return Err(format!("a type such as STRING, BIGINT or TIMESTAMP(3) is expected instead of {ty}"));
            }
            Type::Boolean => Kind::Boolean,
            Type::TinyInt => Kind::TinyInt,
            Type::SmallInt => Kind::SmallInt,
            Type::Int => Kind::Int,
            Type::BigInt | Type::YearMonthInterval | Type::DayTimeInterval => Kind::BigInt,
            Type::Float => Kind::Float,
            Type::Double => Kind::Double,
            Type::Decimal(precision, scale) => Kind::Decimal { precision: *precision, scale: *scale },
            Type::Char(_) | Type::Varchar(_) => Kind::String,
            Type::Binary(_) | Type::Varbinary(_) => Kind::Bytes,
            Type::Date => Kind::Date,
            Type::Time(digits) => Kind::Time(*digits),
            Type::Timestamp(digits) => Kind::Timestamp(*digits),
            Type::TimestampLtz(digits) => Kind::TimestampLtz(*digits),
            Type::Array(element) => Kind::Array(Box::new(self.kind(element, depth + 1)?.nullable())),
            Type::Multiset(element) => self.map(element, &Type::Int, depth + 1)?,
            Type::Map(key, value) => self.map(key, value, depth + 1)?,
            Type::Row(fields) => Kind::Row(self.row(fields.iter(), depth + 1)?),
        })
    }

    fn map(&mut self, key: &Type, value: &Type, depth: usize) -> Result<Kind, String> {
        let key = typed::Type { kind: self.kind(key, depth)?, is_nullable: false, id: None };
        if !key.kind.is_scalar() {
            return Err(format!("the key of a map cannot be of the type {}", key.kind));
        }

        let value = self.kind(value, depth)?.nullable();
        Ok(Kind::Map(Box::new(key), Box::new(value)))
    }
}

/// Returns the schema that declares these fields to the host. Unlike [`RowType::text`], it keeps the lengths of strings.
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

#[cfg(test)]
mod tests {
    use super::*;

    fn field(name: &str, ty: &Type) -> Field {
        Field { name: name.to_owned(), ty: ty.clone() }
    }

    fn assert_agrees_with_host(fields: &[Field]) {
        assert_eq!(to_row_type(fields), schema(fields).parse());
    }

    #[test]
    fn every_type_converts_to_what_the_host_parses() {
        let types = [
            Type::Boolean,
            Type::TinyInt,
            Type::SmallInt,
            Type::Int,
            Type::BigInt,
            Type::Float,
            Type::Double,
            Type::Decimal(38, 7),
            Type::Char(2),
            Type::Varchar(3),
            Type::STRING,
            Type::Binary(4),
            Type::Varbinary(5),
            Type::BYTES,
            Type::Date,
            Type::Time(0),
            Type::Timestamp(3),
            Type::TimestampLtz(9),
            Type::YearMonthInterval,
            Type::DayTimeInterval,
            Type::Array(Type::Date.into()),
            Type::Row([field("a`b", &Type::Int)].into()),
        ];
        for ty in types {
            assert_agrees_with_host(&[field("a", &ty)]);
            assert_agrees_with_host(&[field("a", &Type::Multiset(ty.clone().into()))]);
            assert_agrees_with_host(&[field("a", &Type::Map(Type::STRING.into(), ty.into()))]);
        }
    }

    #[test]
    fn the_conversion_has_the_limits_of_the_host() {
        let mut nested = Type::Int;
        for _ in 0..=DEPTH_MAX {
            nested = Type::Array(nested.into());
            assert_agrees_with_host(&[field("a", &nested)]);
        }

        let too_many: Vec<_> = (0..=FIELDS_MAX).map(|index| field(&index.to_string(), &Type::Int)).collect();
        assert_agrees_with_host(&too_many);
        assert_agrees_with_host(&too_many[1..]);
        assert_agrees_with_host(&[field("", &Type::Int)]);
    }
}
