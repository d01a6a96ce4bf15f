//! Logic with three values, and conditionals.

use super::comparison::are_equal;
use crate::coercion::{coerce, require_common, unify, unify_some};
use crate::column::Tag;
use crate::convert::convert;
use crate::decimal::Operation;
use crate::expr::Expr;
use crate::function::{BOOLEAN, FIRST, Function, compiled};
use crate::kernels::{on_all_rows, test_all_rows};
use crate::lazy::{Case, Coalesce, Connective};
use crate::node::Node;
use crate::site::{Outcome, Site};
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    compiled("AND", "BOOLEAN, BOOLEAN...", BOOLEAN, |site| {
        Ok(Node::call(Connective { operands: site.nodes, decisive: false }))
    }),
    compiled("OR", "BOOLEAN, BOOLEAN...", BOOLEAN, |site| {
        Ok(Node::call(Connective { operands: site.nodes, decisive: true }))
    }),
    compiled("NOT", "BOOLEAN", BOOLEAN, |mut site| {
        let input = site.take(0);
        let node = Node::unary(input, |value| Ok(Value::of_truth(value.truth().map(|truth| !truth))));
        Ok(node.with_kernel(|inputs, chunk| on_all_rows(inputs, chunk, [Tag::Bool; 3], |truth, _| truth ^ 1)))
    }),
    compiled("IS NULL, IS NOT NULL", "ANY", BOOLEAN, |mut site| {
        let input = site.take(0);
        let is_negated = site.context.name.contains("NOT");
        let node = Node::unary(input, move |value| Ok(Value::Bool(value.is_null() != is_negated)));
        Ok(node.with_kernel(move |inputs, chunk| {
            Some(test_all_rows(&inputs[0], chunk, |tag, _| (tag == Tag::Null) != is_negated))
        }))
    }),
    compiled("IS TRUE, IS FALSE, IS NOT TRUE, IS NOT FALSE", "BOOLEAN", BOOLEAN, |mut site| {
        let input = site.take(0);
        let wanted = site.context.name.contains("TRUE");
        let is_negated = site.context.name.contains("NOT");
        let node = Node::unary(input, move |value| Ok(Value::Bool((value.truth() == Some(wanted)) != is_negated)));
        let test = move |tag, word| ((tag == Tag::Bool) & (word == i64::from(wanted))) != is_negated;
        Ok(node.with_kernel(move |inputs, chunk| Some(test_all_rows(&inputs[0], chunk, test))))
    }),
    compiled("CASE", "ANY, ANY, ANY...", case_type, case),
    compiled("IF", "BOOLEAN, ANY, ANY", case_type, case),
    compiled("COALESCE", "ANY, ANY...", coalesce_type, coalesce),
    compiled("IFNULL", "ANY, ANY", coalesce_type, coalesce),
    compiled("NULLIF", "ANY, ANY", FIRST, null_if),
];

fn case_type(arguments: &mut [Expr]) -> Outcome<Type> {
    for [condition, _] in arguments.as_chunks_mut().0 {
        if !matches!(condition.ty, Type::Boolean | Type::Null) {
            return Err(format!("a condition must be BOOLEAN, not {}", condition.ty));
        }
        coerce(condition, &Type::Boolean)?;
    }
    let last = arguments.len() - 1;
    let is_result = |at: usize| at % 2 == 1 || at == last;
    // In Flink, the first result decides between the two kinds of timestamps, and between FLOAT and DOUBLE.
    let first = arguments[1].ty.clone();
    for result in arguments.iter_mut() {
        match (&first, &result.ty) {
            (Type::Timestamp(_), &Type::TimestampLtz(digits)) => coerce(result, &Type::Timestamp(digits))?,
            (Type::Float, Type::Double) => coerce(result, &first)?,
            _ => {}
        }
    }
    unify_some(arguments, &is_result)
}

fn case(site: Site) -> Outcome<Node> {
    Ok(Node::call(Case(site.nodes)))
}

/// In Flink, a `FLOAT` after a decimal stays one here, unlike in `CASE`.
fn coalesce_type(values: &mut [Expr]) -> Outcome<Type> {
    if let [first @ Expr { ty: Type::Decimal(..), .. }, Expr { ty: Type::Float, .. }] = values {
        coerce(first, &Type::Float)?;
    }
    unify(values)
}

fn coalesce(site: Site) -> Outcome<Node> {
    Ok(Node::call(Coalesce(site.nodes)))
}

/// The result is the first argument as it is, so the casts for the comparison happen here.
fn null_if(site: Site) -> Outcome<Node> {
    let ty = require_common(site.ty(0), site.ty(1))?;
    let shifts = Operation::Subtract.shifts([site.ty(0).scale(), site.ty(1).scale(), 0]);
    Ok(site.with_nulls(move |a| {
        let converted = |at| convert(&a[at], a.ty(at), &ty, a.settings());
        let is_equal = match &ty {
            _ if a[1].is_null() => false,
            _ if ty.is_string() || ty.is_integer() => are_equal(&a[0], &a[1]),
            Type::Decimal(..) => {
                Operation::Subtract.apply(a[0].wide(), a[1].wide(), [shifts[0], shifts[1], 0]) == Some(0)
            }
            _ => are_equal(&converted(0)?, &converted(1)?),
        };
        Ok(if is_equal { Value::Null } else { a[0].clone() })
    }))
}
