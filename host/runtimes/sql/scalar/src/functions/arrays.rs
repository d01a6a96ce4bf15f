//! The functions of arrays. Among elements, null equals null.

use std::collections::BTreeSet;

use super::collections::{array_of, list};
use super::string_edits::join;
use crate::coercion::{coerce, require_common, unify};
use crate::expr::Expr;
use crate::function::{FIRST, Function, Typing, strict, with_nulls};
use crate::limits::check_count;
use crate::site::{Args, Outcome};
use crate::types::Type;
use crate::value::Value;

const ELEMENT: Typing = |a| Ok(a[0].ty.element().clone());

pub const FUNCTIONS: &[Function] = &[
    strict("ELEMENT", "ARRAY", ELEMENT, |a| match a[0].items() {
        [] => Ok(Value::Null),
        [only] => Ok(only.clone()),
        _ => Err("the array has more than one element; array[1] gives the first".into()),
    }),
    with_nulls(
        "ARRAY_CONTAINS",
        "ARRAY, ANY",
        |a| widen(a).map(|_| Type::Boolean),
        |a| unless_null(a, Ok(Value::Bool(a[0].items().contains(&a[1])))),
    ),
    strict(
        "ARRAY_POSITION",
        "ARRAY, ANY",
        |a| widen(a).map(|_| Type::Int),
        |a| Ok(Value::Int(a[0].items().iter().position(|item| *item == a[1]).map_or(0, |at| at as i64 + 1))),
    ),
    with_nulls("ARRAY_APPEND", "ARRAY, ANY", widen, |a| unless_null(a, list(&mut a[0].items().iter().chain([&a[1]])))),
    with_nulls("ARRAY_PREPEND", "ARRAY, ANY", widen, |a| {
        unless_null(a, list(&mut [&a[1]].into_iter().chain(a[0].items())))
    }),
    with_nulls("ARRAY_REMOVE", "ARRAY, ANY", widen, |a| {
        unless_null(a, list(&mut a[0].items().iter().filter(|item| **item != a[1])))
    }),
    strict("ARRAY_REVERSE", "ARRAY", FIRST, |a| list(&mut a[0].items().iter().rev())),
    strict("ARRAY_CONCAT", "ARRAY, ARRAY...", unify, |a| {
        check_count(all_items(a).count())?;
        list(&mut all_items(a))
    }),
    strict("ARRAY_DISTINCT", "ARRAY", FIRST, |a| distinct(&mut all_items(a))),
    strict("ARRAY_UNION", "ARRAY, ARRAY", unify, |a| distinct(&mut all_items(a))),
    strict("ARRAY_EXCEPT", "ARRAY, ARRAY", unify, |a| by_membership(a, false)),
    strict("ARRAY_INTERSECT", "ARRAY, ARRAY", unify, |a| by_membership(a, true)),
    strict("ARRAY_MAX", "ARRAY", ELEMENT, |a| Ok(a[0].items().iter().max().cloned().unwrap_or_default())),
    strict("ARRAY_MIN", "ARRAY", ELEMENT, |a| {
        Ok(a[0].items().iter().filter(|item| !item.is_null()).min().cloned().unwrap_or_default())
    }),
    strict("ARRAY_SLICE", "ARRAY, INTEGER, INTEGER?", FIRST, slice),
    strict("ARRAY_SORT", "ARRAY, BOOLEAN?, BOOLEAN?", FIRST, sort),
    strict("ARRAY_JOIN", "ARRAY, STRING, STRING?", joined_type, |a| {
        join(&mut a[0].items().iter().map(|item| if item.is_null() { &a[2] } else { item }), a[1].str())
    }),
];

/// Gives an array's elements and one more value their common type.
fn widen(arguments: &mut [Expr]) -> Outcome<Type> {
    let element = require_common(arguments[0].ty.element(), &arguments[1].ty)?;
    coerce(&mut arguments[0], &array_of(&element)?)?;
    coerce(&mut arguments[1], &element)?;
    array_of(&element)
}

fn joined_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let ty = &arguments[0].ty;
    if ty.element().is_string() {
        Ok(Type::STRING)
    } else {
        Err(format!("the array must contain strings; CAST the {ty} to ARRAY<STRING>"))
    }
}

fn unless_null(a: &Args<'_>, result: Outcome) -> Outcome {
    if a[0].is_null() { Ok(Value::Null) } else { result }
}

fn all_items<'a>(a: &Args<'a>) -> impl Iterator<Item = &'a Value> {
    a.values.iter().flat_map(|array| array.items())
}

fn distinct(items: &mut dyn Iterator<Item = &Value>) -> Outcome {
    let mut seen = BTreeSet::new();
    list(&mut items.filter(|item| seen.insert(*item)))
}

fn by_membership(a: &Args<'_>, is_member: bool) -> Outcome {
    let mut others = a[1].items().to_vec();
    others.sort();
    distinct(&mut a[0].items().iter().filter(|item| others.binary_search(item).is_ok() == is_member))
}

fn slice(a: &Args<'_>) -> Outcome {
    let length = a[0].items().len() as i64;
    let [first, last] = [a[1].int(), a.int_or(2, length)].map(|at| if at < 0 { at + length + 1 } else { at.max(1) });
    let range = (first - 1).clamp(0, length) as usize..last.clamp(0, length) as usize;
    list(&mut a[0].items().get(range).unwrap_or_default().iter())
}

fn sort(a: &Args<'_>) -> Outcome {
    let is_ascending = a.get(1).is_none_or(Value::is_true);
    let mut items = a[0].items().to_vec();
    items.sort();
    if a.get(2).is_some_and(|nulls_first| nulls_first.is_true() != is_ascending) {
        let nulls = items.partition_point(Value::is_null);
        items.rotate_left(nulls);
    }
    if !is_ascending {
        items.reverse();
    }
    Ok(Value::of_items(items))
}
