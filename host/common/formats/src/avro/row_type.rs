//! Finds the typed rows that hold the values of a schema exactly.

use super::types::{DecimalType, Place, Type, Types};
use crate::json::within;
use crate::typed::{self, DEPTH_MAX, FIELDS_MAX, Kind, PRECISION_MAX, RowType};

pub fn of(types: &Types, root: Place) -> Result<RowType, String> {
    match kind(types, root, 0, &mut 0)? {
        Kind::Row(row) => Ok(row),
        _ => Err("it is not a record".to_owned()),
    }
}

/// `count` is the number of types so far. A short schema can name a record very often.
fn kind(types: &Types, place: Place, depth: usize, count: &mut usize) -> Result<Kind, String> {
    *count += 1;
    if depth > DEPTH_MAX || *count > FIELDS_MAX {
        return Err(format!("it contains itself, or has over {DEPTH_MAX} levels or {FIELDS_MAX} fields"));
    }
    if let Some(time) = types.times.get(&place).or(types.connect_times.get(&place)) {
        return Ok(time.clone());
    }
    let mut part = |place| kind(types, place, depth + 1, count).map(Kind::nullable);
    Ok(match types.get(place) {
        Type::Boolean => Kind::Boolean,
        Type::Int => Kind::Int,
        Type::Long => Kind::BigInt,
        Type::Float => Kind::Float,
        Type::Double => Kind::Double,
        Type::Fixed(16) if types.uuids.contains(&place) => Kind::Uuid,
        Type::Bytes | Type::Fixed(_) => Kind::Bytes,
        Type::Null | Type::String | Type::Enum(_) => Kind::String,
        Type::Decimal(decimal) => decimal_kind(decimal).unwrap_or(Kind::String),
        Type::Record(record) if record.is_decimal => Kind::String,
        Type::Array(item) => Kind::Array(part(*item)?.into()),
        Type::Map(value) => {
            Kind::Map(typed::Type { is_nullable: false, ..Kind::String.nullable() }.into(), part(*value)?.into())
        }
        Type::Union(union) if union.has_choice => return Err("it is a union of several types".to_owned()),
        Type::Union(union) => match union.branches.iter().find(|it| !matches!(types.get(**it), Type::Null)) {
            Some(branch) => part(*branch)?.kind,
            None => Kind::String,
        },
        Type::Record(record) => {
            let mut fields = Vec::new();
            for field in &record.fields {
                fields.push((field.name.clone(), part(field.of).map_err(|reason| within(&field.name, &reason))?));
            }
            Kind::Row(RowType::new(fields)?)
        }
        Type::Constant(constant) => kind(&constant.types, constant.of, depth + 1, count)?,
    })
}

fn decimal_kind(decimal: &DecimalType) -> Option<Kind> {
    let precision = u8::try_from(decimal.precision?).ok().filter(|digits| (1..=PRECISION_MAX).contains(digits))?;
    let scale = u8::try_from(decimal.scale).ok().filter(|scale| *scale <= precision)?;
    Some(Kind::Decimal { precision, scale })
}
