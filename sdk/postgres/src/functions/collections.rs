//! Functions of arrays and JSON, and those that return rows.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::overload::{Body, Overload, lacking, of};
use super::strings::split;
use crate::error::{BAD_ARGUMENT, Result, TOO_LARGE, fail};
use crate::syntax::name_parts;
use crate::values::text::checked_text;
use crate::values::times::Zone;
use crate::values::types::Type::{
    AnyArray, AnyElement, Array, Bool, Int2, Int2Vector, Int4, Int8, Interval, Json, Numeric, Record, Text, Timestamp,
    Timestamptz,
};
use crate::values::value::Value;

const SERIES_MAX: usize = 2_000_000;

/// `direction` is the sign of the step.
fn series(a: &[Value], direction: Ordering, next: impl Fn(i64) -> Result<Option<i64>>) -> Result<Value> {
    if direction.is_eq() {
        return fail(BAD_ARGUMENT, "step size cannot equal zero");
    }
    let mut items = Vec::new();
    let mut at = Some(a[0].int());
    while let Some(item) = at.filter(|item| item.cmp(&a[1].int()) != direction) {
        if items.len() == SERIES_MAX {
            return fail(TOO_LARGE, format!("generate_series can return at most {SERIES_MAX} rows"));
        }
        items.push(item);
        at = next(item)?;
    }
    Ok(items.into_iter().collect())
}

fn times(a: &[Value], zone: &Zone) -> Result<Value> {
    series(a, a[2].interval().span_us().cmp(&0), |at| a[2].interval().after(at, zone).map(Some))
}

fn element(items: &Value, at: i64) -> Result<Value> {
    Ok(usize::try_from(at).ok().and_then(|at| items.array().get(at)).cloned().into())
}

/// Returns the length of a dimension, unless the array lacks it.
fn extent(a: &[Value]) -> Option<usize> {
    Some(a[0].array().len()).filter(|length| *length > 0 && a[1].int() == 1)
}

fn has(items: &Value, item: &Value) -> bool {
    !item.is_null() && items.array().contains(item)
}

fn concatenated(arrays: &[Value]) -> Value {
    if arrays.iter().all(Value::is_null) {
        return Value::Null;
    }
    arrays.iter().filter_map(Value::non_null).flat_map(Value::array).cloned().collect()
}

/// Fails for an escape of half a character.
fn decoded<T>(outcome: serde_json::Result<T>) -> Result<T> {
    outcome.or_else(|error| fail("22P02", format!("invalid input for type json: {error}")))
}

fn member(a: &[Value]) -> Result<Option<&str>> {
    let json = a[0].text().trim_ascii_start();
    let found = match &a[1] {
        Value::Int(at) if json.starts_with('[') => {
            let items: Vec<&RawValue> = decoded(serde_json::from_str(json))?;
            let at = if *at < 0 { at + items.len() as i64 } else { *at };
            usize::try_from(at).ok().and_then(|at| items.get(at).copied())
        }
        Value::Text(name) if json.starts_with('{') => {
            decoded(serde_json::from_str::<BTreeMap<String, &RawValue>>(json))?.remove(&**name)
        }
        _ => None,
    };
    Ok(found.map(RawValue::get))
}

fn member_text(a: &[Value]) -> Result<Value> {
    match member(a)? {
        Some(json) if json.starts_with('"') => {
            checked_text(decoded(serde_json::from_str::<String>(json))?.as_bytes()).map(Value::from)
        }
        other => Ok(other.filter(|json| *json != "null").into()),
    }
}

pub fn functions(name: &str) -> Vec<Overload> {
    let of_dimension =
        |array: Body, vector: Body| vec![of(&[AnyArray, Int4], Int4, array), of(&[Int2Vector, Int4], Int4, vector)];
    let of_two = |body: Body| vec![of(&[AnyArray; 2], Bool, body)];
    let integers: Body = |a, _| {
        let step = a.get(2).map_or(1, Value::int);
        series(a, step.cmp(&0), |at| Ok(at.checked_add(step)))
    };
    match name {
        "generate_series" => vec![
            of(&[Int4; 3], Int4, integers).optional(1).rows(),
            of(&[Int8; 3], Int8, integers).optional(1).rows(),
            of(&[Timestamp, Timestamp, Interval], Timestamp, |a, _| times(a, &Zone::UTC)).rows(),
            of(&[Timestamptz, Timestamptz, Interval], Timestamptz, |a, cx| times(a, &cx.zone)).rows(),
            lacking(&[Numeric; 3]).optional(1),
        ],
        "unnest" => vec![of(&[AnyArray], AnyElement, |a, _| Ok(a[0].clone())).rows()],
        "generate_subscripts" => {
            let both = of_dimension(
                |a, _| Ok((1..=extent(a).unwrap_or(0)).collect()),
                |a, _| Ok((0..extent(a).unwrap_or(0)).collect()),
            );
            both.into_iter().map(Overload::rows).collect()
        }
        "_pg_expandarray" => {
            let numbered: Body =
                |a, _| Ok(a[0].array().iter().zip(1..).map(|(item, at)| vec![item.clone(), Value::Int(at)]).collect());
            vec![of(&[Int2Vector], Record, numbered).rows()]
        }
        ".x" => vec![of(&[Record], Int2, |a, _| element(&a[0], 0))],
        ".n" => vec![of(&[Record], Int4, |a, _| element(&a[0], 1))],
        "[]" => vec![
            of(&[AnyArray, Int8], AnyElement, |a, _| element(&a[0], a[1].int().saturating_sub(1))),
            of(&[Int2Vector, Int8], Int2, |a, _| element(&a[0], a[1].int())),
        ],
        "array_length" => vec![of(&[AnyArray, Int4], Int4, |a, _| Ok(extent(a).into()))],
        "array_lower" => {
            of_dimension(|a, _| Ok(extent(a).map(|_| 1_i64).into()), |a, _| Ok(extent(a).map(|_| 0_i64).into()))
        }
        "array_upper" => {
            of_dimension(|a, _| Ok(extent(a).into()), |a, _| Ok(extent(a).map(|length| length - 1).into()))
        }
        "cardinality" => vec![of(&[AnyArray], Int4, |a, _| Ok(a[0].array().len().into()))],
        "@>" => of_two(|a, _| Ok(a[1].array().iter().all(|item| has(&a[0], item)).into())),
        "<@" => of_two(|a, _| Ok(a[0].array().iter().all(|item| has(&a[1], item)).into())),
        "&&" => of_two(|a, _| Ok(a[0].array().iter().any(|item| has(&a[1], item)).into())),
        "||" => vec![of(&[AnyArray; 2], AnyArray, |a, _| Ok(concatenated(a))).taking_nulls()],
        "array_to_string" => vec![of(&[Array(&Text), Text], Text, |a, _| {
            Ok(a[0]
                .array()
                .iter()
                .filter_map(Value::non_null)
                .map(Value::text)
                .collect::<Vec<_>>()
                .join(a[1].text())
                .into())
        })],
        "string_to_array" => {
            let parts: Body = |a, _| {
                Ok(match [&a[0], &a[1]].map(|it| it.non_null().map(Value::text)) {
                    [None, _] => Value::Null,
                    [Some(text @ ""), _] | [Some(text), None] => text.chars().map(String::from).collect(),
                    [Some(text), Some(separator)] => split(text, separator).into_iter().collect(),
                })
            };
            vec![of(&[Text; 2], Array(&Text), parts).taking_nulls()]
        }
        "parse_ident" => vec![of(&[Text], Array(&Text), |a, _| Ok(name_parts(a[0].text())?.into_iter().collect()))],
        "->" => [Text, Int4].map(|by| of(&[Json, by], Json, |a, _| Ok(member(a)?.into()))).into(),
        "->>" => [Text, Int4].map(|by| of(&[Json, by], Text, |a, _| member_text(a))).into(),
        _ => Vec::new(),
    }
}
