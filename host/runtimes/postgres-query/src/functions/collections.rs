//! Array functions, JSON operators and set-returning functions.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::overload::{Body, Overload, overload, unsupported_overload};
use super::strings::{join_non_null, split};
use crate::error::{Result, fail, sqlstate};
use crate::syntax::name_parts;
use crate::values::text::checked_text;
use crate::values::times::Zone;
use crate::values::types::Type::{
    AnyArray, AnyElement, Array, Bool, Int2, Int2Vector, Int4, Int8, Interval, Json, Numeric, Record, Text, Timestamp,
    Timestamptz,
};
use crate::values::value::Value;

/// Maximum length of a series, which is built in memory.
const SERIES_MAX: usize = 2_000_000;

/// Generates the values from `args[0]` to `args[1]`. `direction` is the sign of the step, and `next` returns `None` on
/// overflow.
fn series(args: &[Value], direction: Ordering, next: impl Fn(i64) -> Result<Option<i64>>) -> Result<Value> {
    if direction.is_eq() {
        return fail(sqlstate::INVALID_PARAMETER_VALUE, "step size cannot equal zero");
    }
    let mut items = Vec::new();
    let mut current = Some(args[0].int());
    let end = args[1].int();

    while let Some(item) = current
        && item.cmp(&end) != direction
    {
        if items.len() == SERIES_MAX {
            return fail(
                sqlstate::PROGRAM_LIMIT_EXCEEDED,
                format!("generate_series can return at most {SERIES_MAX} rows"),
            );
        }
        items.push(item);
        current = next(item)?;
    }
    Ok(items.into_iter().collect())
}

fn timestamp_series(args: &[Value], zone: &Zone) -> Result<Value> {
    let step = args[2].interval();
    series(args, step.span_us().cmp(&0), |timestamp| step.add_to(timestamp, zone).map(Some))
}

/// Returns the element at a zero-based index, or NULL if there is none.
fn element(items: &Value, index: i64) -> Result<Value> {
    Ok(usize::try_from(index).ok().and_then(|index| items.array().get(index)).cloned().into())
}

/// Takes an array and a dimension, and returns that dimension's length. An empty array has no dimensions.
fn dimension_length(args: &[Value]) -> Option<usize> {
    let length = args[0].array().len();
    let dimension = args[1].int();
    if dimension == 1 && length > 0 { Some(length) } else { None }
}

fn contains(items: &Value, item: &Value) -> bool {
    !item.is_null() && items.array().contains(item)
}

fn concatenate(arrays: &[Value]) -> Value {
    if arrays.iter().all(Value::is_null) {
        return Value::Null;
    }
    arrays.iter().filter_map(Value::non_null).flat_map(Value::array).cloned().collect()
}

/// The JSON was validated when it was read, but decoding can still fail on an unpaired surrogate.
fn or_invalid_json<T>(outcome: serde_json::Result<T>) -> Result<T> {
    outcome
        .or_else(|error| fail(sqlstate::INVALID_TEXT_REPRESENTATION, format!("invalid input for type json: {error}")))
}

/// Implements `json -> key` and `json -> index`. A negative index counts from the end.
fn json_member(args: &[Value]) -> Result<Option<&str>> {
    let json = args[0].text().trim_ascii_start();
    let found = match &args[1] {
        Value::Int(index) if json.starts_with('[') => {
            let items: Vec<&RawValue> = or_invalid_json(serde_json::from_str(json))?;
            let index = if *index < 0 { index + items.len() as i64 } else { *index };
            usize::try_from(index).ok().and_then(|index| items.get(index).copied())
        }
        Value::Text(name) if json.starts_with('{') => {
            or_invalid_json(serde_json::from_str::<BTreeMap<String, &RawValue>>(json))?.remove(&**name)
        }
        _ => None,
    };
    Ok(found.map(RawValue::get))
}

/// Implements `->>`, which unquotes a string and turns a JSON null into NULL.
fn json_member_text(args: &[Value]) -> Result<Value> {
    match json_member(args)? {
        Some(json) if json.starts_with('"') => {
            checked_text(or_invalid_json(serde_json::from_str::<String>(json))?.as_bytes()).map(Value::from)
        }
        other => Ok(other.filter(|json| *json != "null").into()),
    }
}

fn string_to_array(text: &Value, separator: &Value) -> Value {
    let Value::Text(text) = text else { return Value::Null };

    // A NULL separator splits into characters, and an empty string has no parts.
    if separator.is_null() || text.is_empty() {
        return text.chars().map(String::from).collect();
    }
    split(text, separator.text()).into_iter().collect()
}

/// Returns this module's overloads of a name.
pub fn functions(name: &str) -> Vec<Overload> {
    // An `int2vector` needs its own overloads, because its subscripts start at 0.
    let array_and_vector = |array: Body, vector: Body| {
        vec![overload(&[AnyArray, Int4], Int4, array), overload(&[Int2Vector, Int4], Int4, vector)]
    };
    let array_predicate = |body: Body| vec![overload(&[AnyArray; 2], Bool, body)];
    let integer_series: Body = |args, _| {
        let step = args.get(2).map_or(1, Value::int);
        series(args, step.cmp(&0), |number| Ok(number.checked_add(step)))
    };

    match name {
        "generate_series" => vec![
            overload(&[Int4; 3], Int4, integer_series).optional(1).set_returning(),
            overload(&[Int8; 3], Int8, integer_series).optional(1).set_returning(),
            overload(&[Timestamp, Timestamp, Interval], Timestamp, |args, _| timestamp_series(args, &Zone::UTC))
                .set_returning(),
            overload(&[Timestamptz, Timestamptz, Interval], Timestamptz, |args, context| {
                timestamp_series(args, &context.zone)
            })
            .set_returning(),
            unsupported_overload(&[Numeric; 3]).optional(1),
        ],
        "unnest" => vec![overload(&[AnyArray], AnyElement, |args, _| Ok(args[0].clone())).set_returning()],
        "generate_subscripts" => {
            let both = array_and_vector(
                |args, _| Ok((1..=dimension_length(args).unwrap_or(0)).collect()),
                |args, _| Ok((0..dimension_length(args).unwrap_or(0)).collect()),
            );
            both.into_iter().map(Overload::set_returning).collect()
        }
        // Clients list the columns of a key with this. It returns records with a value `x` and a position `n`.
        "_pg_expandarray" => {
            let numbered: Body = |args, _| {
                Ok(args[0].array().iter().zip(1..).map(|(item, index)| vec![item.clone(), Value::Int(index)]).collect())
            };
            vec![overload(&[Int2Vector], Record, numbered).set_returning()]
        }
        ".x" => vec![overload(&[Record], Int2, |args, _| element(&args[0], 0))],
        ".n" => vec![overload(&[Record], Int4, |args, _| element(&args[0], 1))],
        "[]" => vec![
            overload(&[AnyArray, Int8], AnyElement, |args, _| element(&args[0], args[1].int().saturating_sub(1))),
            overload(&[Int2Vector, Int8], Int2, |args, _| element(&args[0], args[1].int())),
        ],
        "array_length" => vec![overload(&[AnyArray, Int4], Int4, |args, _| Ok(dimension_length(args).into()))],
        "array_lower" => array_and_vector(
            |args, _| Ok(dimension_length(args).map(|_| 1_i64).into()),
            |args, _| Ok(dimension_length(args).map(|_| 0_i64).into()),
        ),
        "array_upper" => array_and_vector(
            |args, _| Ok(dimension_length(args).into()),
            |args, _| Ok(dimension_length(args).map(|length| length - 1).into()),
        ),
        "cardinality" => vec![overload(&[AnyArray], Int4, |args, _| Ok(args[0].array().len().into()))],
        "@>" => array_predicate(|args, _| Ok(args[1].array().iter().all(|item| contains(&args[0], item)).into())),
        "<@" => array_predicate(|args, _| Ok(args[0].array().iter().all(|item| contains(&args[1], item)).into())),
        "&&" => array_predicate(|args, _| Ok(args[0].array().iter().any(|item| contains(&args[1], item)).into())),
        "||" => vec![overload(&[AnyArray; 2], AnyArray, |args, _| Ok(concatenate(args))).taking_nulls()],
        "array_to_string" => vec![overload(&[Array(&Text), Text], Text, |args, _| {
            Ok(join_non_null(args[0].array(), args[1].text()).into())
        })],
        "string_to_array" => {
            vec![overload(&[Text; 2], Array(&Text), |args, _| Ok(string_to_array(&args[0], &args[1]))).taking_nulls()]
        }
        "parse_ident" => {
            vec![overload(&[Text], Array(&Text), |args, _| Ok(name_parts(args[0].text())?.into_iter().collect()))]
        }
        "->" => [Text, Int4]
            .map(|key_type| overload(&[Json, key_type], Json, |args, _| Ok(json_member(args)?.into())))
            .into(),
        "->>" => {
            [Text, Int4].map(|key_type| overload(&[Json, key_type], Text, |args, _| json_member_text(args))).into()
        }
        _ => Vec::new(),
    }
}
