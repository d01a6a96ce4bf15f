//! The last steps of those aggregates that collect their values in an array.

use std::collections::BTreeSet;

use crate::coercion::coerce;
use crate::count_tree;
use crate::expr::Expr;
use crate::function::{Function, strict, string};
use crate::json::{self, Json};
use crate::limits::{check_size, excerpt};
use crate::site::{Args, Outcome};
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    // The values with their frequencies, and the fractions.
    strict("PERCENTILE OF", "ARRAY, DOUBLE | ARRAY, ARRAY", percentile_type, |a| {
        let tree = as_count_tree(&a[0])?;
        match &a[1] {
            Value::List(fractions) => fractions
                .iter()
                .map(|fraction| percentile(&tree, fraction))
                .collect::<Outcome<_>>()
                .map(Value::of_items),
            fraction => percentile(&tree, fraction),
        }
    }),
    // The texts of arrays, or of objects. Flink declares this length, but does not enforce it.
    strict("JSON OF PARTS", "ARRAY", |_| Ok(Type::Varchar(2_000)), merge_json),
];

fn percentile_type(arguments: &mut [Expr]) -> Outcome<Type> {
    if !matches!(arguments[0].ty.element(), Type::Row(fields) if fields.len() == 2) {
        return Err("call it as PERCENTILE".into());
    }
    let ty = if arguments[1].ty == Type::Double { Type::Double } else { Type::Array(Type::Double.into()) };
    coerce(&mut arguments[1], &ty).map(|()| ty)
}

/// An aggregate gives either a count tree, or an array with rows of a value and its frequency.
fn as_count_tree(values: &Value) -> Outcome {
    if count_tree::total(values) > 0 {
        return Ok(values.clone());
    }

    let mut tree = Value::Null;
    for [value, frequency] in values.items().iter().filter_map(|row| row.entries().first()) {
        count_tree::check_room(&tree, frequency.int())?;
        count_tree::add(&mut tree, value, frequency.int());
    }
    Ok(tree)
}

/// Interpolates between the two nearest of the sorted values.
fn percentile(tree: &Value, fraction: &Value) -> Outcome {
    let &Value::Float(fraction @ 0.0..=1.0) = fraction else { return Err("a fraction must be from 0 to 1".into()) };
    let total = count_tree::total(tree);
    let position = fraction * (total - 1) as f64 + 1.0;
    let [lower, upper] = [position.floor(), position.ceil()]
        .map(|place| count_tree::nth(tree, (place as i64).min(total) - 1).map_or(f64::NAN, Value::float));
    let between = (position.ceil() - position) * lower + (position - position.floor()) * upper;
    Ok(Value::Float(if lower == upper { lower } else { between }))
}

fn merge_json(a: &Args<'_>) -> Outcome {
    check_size(a[0].items().iter().map(|part| part.bytes().len() as u64).sum())?;
    let mut merged = None;
    for part in a[0].items() {
        match (&mut merged, json::parse(part.str())?) {
            (Some(Json::List(all)), Some(Json::List(items))) => all.extend(items),
            (Some(Json::Object(all)), Some(Json::Object(members))) => all.extend(members),
            (_, first) => merged = first,
        }
    }
    if let Some(Json::Object(members)) = &merged {
        let mut keys = BTreeSet::new();
        if let Some((key, _)) = members.iter().find(|(key, _)| !keys.insert(key)) {
            return Err(format!(
                "JSON_OBJECTAGG got the key '{}' twice; GROUP BY the key in a subquery first",
                excerpt(key)
            ));
        }
    }
    merged.map_or(Ok(Value::Null), |merged| string(&json::serialize(&merged)))
}
