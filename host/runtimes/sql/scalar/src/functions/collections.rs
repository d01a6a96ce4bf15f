//! Builds rows, arrays and maps, and reads their parts.

use crate::access::item;
use crate::coercion::{coerce, require_common, unify, unify_some};
use crate::expr::Expr;
use crate::function::{Function, INT, compiled, strict, with_nulls};
use crate::node::Node;
use crate::site::{Args, Outcome, Site};
use crate::types::{Field, Type};
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    with_nulls("ROW", "ANY, ANY...", row_type, |a| Ok(Value::List(a.values.iter().copied().cloned().collect()))),
    with_nulls("ARRAY", "ANY, ANY...", |a| array_of(&unify(a)?), |a| list(&mut a.values.iter().copied())),
    with_nulls("MAP", "ANY, ANY, ANY...", map_type, |a| {
        Ok(Value::of_entries(a.values.as_chunks().0.iter().map(|entry| entry.map(Value::clone)).collect()))
    }),
    compiled("FIELD", "ROW, INTEGER", field_type, field),
    strict("ITEM", "ARRAY, INTEGER | MAP, ANY | MULTISET, ANY", item_type, |a| {
        Ok(look_up(a).cloned().unwrap_or_default())
    }),
    strict("CARDINALITY", "ARRAY | MAP | MULTISET", INT, |a| {
        Ok(Value::Int(match a.ty(0) {
            Type::Array(_) => a[0].items().len() as i64,
            Type::Map(..) => a[0].entries().len() as i64,
            _ => a[0].entries().iter().map(|[_, count]| count.int()).sum(),
        }))
    }),
    strict(
        "MAP_KEYS",
        "MAP",
        |a| array_of(a[0].ty.element()),
        |a| list(&mut a[0].entries().iter().map(|[key, _]| key)),
    ),
    strict(
        "MAP_VALUES",
        "MAP",
        |a| array_of(a[0].ty.mapped()),
        |a| list(&mut a[0].entries().iter().map(|[_, value]| value)),
    ),
    strict("MAP_ENTRIES", "MAP", entries_type, |a| {
        Ok(Value::of_items(a[0].entries().iter().map(|entry| Value::of_items(entry.into())).collect()))
    }),
    strict("MAP_UNION", "MAP, MAP...", unify, |a| {
        Ok(Value::of_entries(a.values.iter().flat_map(|map| map.entries()).cloned().collect()))
    }),
    strict(
        "MAP_FROM_ARRAYS",
        "ARRAY, ARRAY",
        |a| Ok(Type::Map(a[0].ty.element().clone().into(), a[1].ty.element().clone().into())),
        |a| {
            if a[0].items().len() != a[1].items().len() {
                return Err("there must be as many keys as values".into());
            }
            Ok(Value::of_entries(
                a[0].items().iter().zip(a[1].items()).map(|(key, value)| [key.clone(), value.clone()]).collect(),
            ))
        },
    ),
];

pub fn list(items: &mut dyn Iterator<Item = &Value>) -> Outcome {
    Ok(Value::of_items(items.cloned().collect()))
}

pub fn array_of(element: &Type) -> Outcome<Type> {
    Ok(Type::Array(element.clone().into()))
}

fn row_type(values: &mut [Expr]) -> Outcome<Type> {
    Ok(Type::Row(
        values
            .iter()
            .enumerate()
            .map(|(at, value)| Field { name: format!("EXPR${at}"), ty: value.ty.clone() })
            .collect(),
    ))
}

fn map_type(arguments: &mut [Expr]) -> Outcome<Type> {
    if arguments.len() % 2 == 1 {
        return Err("each key needs a value".into());
    }
    Ok(Type::Map(unify_some(arguments, &|at| at % 2 == 0)?.into(), unify_some(arguments, &|at| at % 2 == 1)?.into()))
}

fn entries_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let field = |name: &str, ty: &Type| Field { name: name.into(), ty: ty.clone() };
    array_of(&Type::Row([field("key", arguments[0].ty.element()), field("value", arguments[0].ty.mapped())].into()))
}

fn field_type(arguments: &mut [Expr]) -> Outcome<Type> {
    match (&arguments[0].ty, arguments[1].as_literal()) {
        (Type::Row(fields), Some(Value::Int(at))) if (0..fields.len() as i64).contains(at) => {
            Ok(fields[*at as usize].ty.clone())
        }
        (ty, _) => Err(format!("{ty} has no such field; write row.name")),
    }
}

fn field(mut site: Site) -> Outcome<Node> {
    let at = site.constant(1).map_or(0, Value::int) as usize;
    Ok(match site.take(0) {
        Node::Column(column) => Node::Field(column, at),
        input => Node::unary(input, move |row| Ok(item(row.items(), at).clone()))
            .with_kernel(move |inputs, _| inputs[0].field(at).cloned()),
    })
}

fn item_type(arguments: &mut [Expr]) -> Outcome<Type> {
    let ty = arguments[0].ty.clone();
    if let Type::Array(element) = &ty {
        if let Some(Value::Int(..=0)) = arguments[1].as_literal() {
            return Err("array indexes start at 1".into());
        }
        return Ok(Type::clone(element));
    }
    let key = require_common(ty.element(), &arguments[1].ty)?;
    if !key.is_string() && !key.is_integer() {
        coerce(&mut arguments[1], &key)?;
        let wider = if let Type::Map(_, value) = &ty {
            Type::Map(key.into(), value.clone())
        } else {
            Type::Multiset(key.into())
        };
        coerce(&mut arguments[0], &wider)?;
    }
    Ok(ty.mapped().clone())
}

fn look_up<'a>(a: &'a Args<'_>) -> Option<&'a Value> {
    if let Type::Array(_) = a.ty(0) {
        return a[0].items().get(usize::try_from(a[1].int()).ok()?.checked_sub(1)?);
    }
    let entries = a[0].entries();
    Some(&entries[entries.binary_search_by(|[key, _]| key.cmp(&a[1])).ok()?][1])
}
