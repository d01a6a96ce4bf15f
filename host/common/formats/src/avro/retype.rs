//! Converts the values of a typed row to the types that an Avro schema has for them, in the JSON that the writer takes.

use super::columns::scalar_kind;
use super::types::{Place, Type, Types};
use crate::json::{Json, within};
use crate::time::in_unit;
use crate::typed::{Cell, Digits, Kind, RowType, check_pair, convert_scalar, parse_text};

pub fn row(types: &Types, place: Place, declared: &RowType, value: &mut Json<'_>) -> Result<(), String> {
    let (Type::Record(record), Json::Object(entries)) = (types.get(place), value) else { return Ok(()) };
    entries.iter_mut().try_for_each(|(name, value)| {
        let (Some(stored), Some(own)) = (record.by_name.get(&**name), declared.position(name)) else { return Ok(()) };
        let converted = convert(types, record.fields[*stored].of, &declared.fields()[own].of.kind, value);
        converted.map_err(|reason| within(name, &reason))
    })
}

/// The recursion follows the declared type. The writer refuses what has another shape.
fn convert(types: &Types, place: Place, declared: &Kind, value: &mut Json<'_>) -> Result<(), String> {
    match (types.get(place), declared, &mut *value) {
        (_, _, Json::Null) | (Type::Null, ..) => Ok(()),
        (Type::Union(union), ..) => {
            // Among several types, the writer chooses for JSON's own values.
            let suits = |branch: &&Place| match (types.get(**branch), declared) {
                (Type::Null | Type::Union(_), _) => false,
                (Type::Int | Type::Long, _) if declared.is_temporal() => true,
                (Type::Array(_), Kind::Array(_)) | (Type::Map(_), Kind::Map(..)) | (Type::Record(_), Kind::Row(_)) => {
                    true
                }
                _ => !union.has_choice,
            };
            union.branches.iter().find(suits).map_or(Ok(()), |branch| convert(types, *branch, declared, value))
        }
        (_, Kind::Row(inner), _) => row(types, place, inner, value),
        (Type::Array(items), Kind::Array(item), Json::List(all)) => {
            all.iter_mut().try_for_each(|value| convert(types, *items, &item.kind, value))
        }
        (Type::Map(values), Kind::Map(_, item), Json::Object(all)) => {
            all.iter_mut().try_for_each(|(_, value)| convert(types, *values, &item.kind, value))
        }
        (_, _, Json::String(text) | Json::Number(text)) if let Some(stored) = scalar_kind(types, place, declared) => {
            let stored = match (stored, declared) {
                // As in Flink, a TIMESTAMP is an instant in UTC.
                (Kind::TimestampLtz(digits), Kind::Timestamp(_)) => Kind::Timestamp(digits),
                (Kind::Decimal { .. }, _) => return check_pair(declared, &Kind::ANY_DECIMAL),
                (stored, _) => stored,
            };
            let (mut parsed, mut converted) = (Vec::new(), Vec::new());
            let cell = parse_text(declared, text, &mut parsed)?;
            *value = match (convert_scalar(cell, (declared, &stored), Digits::Refuse, &mut converted)?, &stored) {
                (Cell::Instant(seconds, nanos), Kind::Time(it) | Kind::Timestamp(it) | Kind::TimestampLtz(it)) => {
                    Cell::Integer(in_unit(seconds, nanos, *it)?).to_json(&Kind::BigInt)
                }
                (days, Kind::Date) => days.to_json(&Kind::Int),
                (cell, _) => cell.to_json(&stored),
            };
            Ok(())
        }
        _ => Ok(()),
    }
}
