//! The Parquet schema of typed rows. Its choices are those that Iceberg prescribes.

use std::sync::Arc;

use millrace_formats::numbers::decimal_bytes;
use millrace_formats::time::unit_digits;
use millrace_formats::typed::{Kind, Type as RowType};
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Stored};
use parquet::errors::Result;
use parquet::schema::types::{Type, TypePtr};

use crate::format::interface::Columns;

pub fn schema_of(columns: &Columns) -> Result<TypePtr> {
    let fields = columns.iter().map(|(_, field)| field_of(&field.name, &field.of)).collect::<Result<_>>()?;
    Type::group_type_builder("schema").with_fields(fields).build().map(Arc::new)
}

fn field_of(name: &str, of: &RowType) -> Result<TypePtr> {
    let repetition = if of.is_nullable { Repetition::OPTIONAL } else { Repetition::REQUIRED };
    let repeated = |name: &str, fields| {
        let entry = Type::group_type_builder(name).with_repetition(Repetition::REPEATED).with_fields(fields);
        entry.build().map(|entry| vec![Arc::new(entry)])
    };
    let (logical, fields) = match &of.kind {
        Kind::Array(item) => (Some(LogicalType::List), repeated("list", vec![field_of("element", item)?])?),
        Kind::Map(key, value) => {
            (Some(LogicalType::Map), repeated("key_value", vec![field_of("key", key)?, field_of("value", value)?])?)
        }
        Kind::Row(row) => (None, row.fields().iter().map(|it| field_of(&it.name, &it.of)).collect::<Result<_>>()?),
        scalar => {
            let (stored, logical, length) = scalar_of(scalar);
            let mut column = Type::primitive_type_builder(name, stored).with_logical_type(logical).with_length(length);
            if let Kind::Decimal { precision, scale } = *scalar {
                column = column.with_precision(precision.into()).with_scale(scale.into());
            }
            return column.with_repetition(repetition).with_id(of.id).build().map(Arc::new);
        }
    };
    let group = Type::group_type_builder(name).with_logical_type(logical).with_fields(fields);
    group.with_repetition(repetition).with_id(of.id).build().map(Arc::new)
}

/// Returns how a scalar is stored, its annotation, and its length if that is fixed.
fn scalar_of(kind: &Kind) -> (Stored, Option<LogicalType>, i32) {
    let unit = |digits: u8| match unit_digits(digits) {
        3 => TimeUnit::MILLIS,
        6 => TimeUnit::MICROS,
        _ => TimeUnit::NANOS,
    };
    let (stored, logical) = match *kind {
        Kind::Boolean => (Stored::BOOLEAN, None),
        Kind::TinyInt => (Stored::INT32, Some(LogicalType::integer(8, true))),
        Kind::SmallInt => (Stored::INT32, Some(LogicalType::integer(16, true))),
        Kind::Int => (Stored::INT32, None),
        Kind::BigInt | Kind::Unsigned => (Stored::INT64, None),
        Kind::Float => (Stored::FLOAT, None),
        Kind::Double => (Stored::DOUBLE, None),
        Kind::Decimal { precision, scale } => {
            let logical = Some(LogicalType::decimal(scale.into(), precision.into()));
            match precision {
                ..=9 => (Stored::INT32, logical),
                10..=18 => (Stored::INT64, logical),
                _ => return (Stored::FIXED_LEN_BYTE_ARRAY, logical, decimal_bytes(precision) as i32),
            }
        }
        Kind::String => (Stored::BYTE_ARRAY, Some(LogicalType::String)),
        Kind::Binary(length) => return (Stored::FIXED_LEN_BYTE_ARRAY, None, length as i32),
        Kind::Uuid => return (Stored::FIXED_LEN_BYTE_ARRAY, Some(LogicalType::Uuid), 16),
        Kind::Date => (Stored::INT32, Some(LogicalType::Date)),
        Kind::Time(digits @ ..=3) => (Stored::INT32, Some(LogicalType::time(false, unit(digits)))),
        Kind::Time(digits) => (Stored::INT64, Some(LogicalType::time(false, unit(digits)))),
        Kind::Timestamp(digits) => (Stored::INT64, Some(LogicalType::timestamp(false, unit(digits)))),
        Kind::TimestampLtz(digits) => (Stored::INT64, Some(LogicalType::timestamp(true, unit(digits)))),
        Kind::Bytes | Kind::Array(_) | Kind::Map(..) | Kind::Row(_) => (Stored::BYTE_ARRAY, None),
    };
    (stored, logical, -1)
}
