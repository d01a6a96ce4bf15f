//! Finds the keys of joins that a condition implies without stating them, as when each branch of an `OR` has one.

use sql_scalar::{Expr, Type};

use super::joins::{key_of, side_of};
use super::node::{JoinMode, Node, Op};
use crate::exprs::{OUTER, SUBQUERY, USER_CALL, all, calls, conjuncts, has_volatile, inline, renumber, test, walk};

const EQUAL: &str = "=";
const NOT_DISTINCT: &str = "IS NOT DISTINCT FROM";

/// Adds to a condition on a relation the equalities that follow from it, and that a join can use.
pub(crate) fn with_join_keys(rel: &Node, condition: Expr) -> Expr {
    let mut parts = conjuncts(&condition);
    let stated = parts.len();
    for key in facts(&condition, true) {
        let is_equality = matches!(key.as_call(), Some((EQUAL | NOT_DISTINCT, _)));
        if is_equality && !holds(&parts, &key) && is_safe(&key) && (calls(&key, OUTER) || is_key(rel, &key)) {
            parts.push(key);
        }
    }
    if parts.len() == stated { condition } else { all(parts) }
}

/// Returns the equalities and the tests for null that are true if a condition has this value.
fn facts(condition: &Expr, value: bool) -> Vec<Expr> {
    let Some((name, operands)) = condition.as_call() else { return Vec::new() };
    match (name, operands, value) {
        (EQUAL | NOT_DISTINCT | "IS NULL", _, true) => vec![condition.clone()],
        ("IN", [a, b], true) | ("<>", [a, b], false) => vec![test(EQUAL, &[a, b])],
        ("NOT", [inner], _) => facts(inner, !value),
        ("IS TRUE" | "IS FALSE", [inner], true) => facts(inner, name == "IS TRUE"),
        ("AND", _, true) | ("OR", _, false) => operands.iter().flat_map(|part| facts(part, value)).collect(),
        ("AND" | "OR", ..) => {
            let branches: Vec<_> = operands.iter().map(|part| facts(part, value)).collect();
            // A branch may only say that both sides are null, so the first one need not have the key.
            let has_equality =
                |branch: &&Vec<Expr>| branch.iter().any(|fact| matches!(fact.as_call(), Some((_, [_, _]))));
            let candidates = branches.iter().find(has_equality).into_iter().flatten();
            let is_common = |fact: &Expr| branches.iter().all(|branch| holds(branch, fact));
            candidates
                .filter_map(|fact| [Some(fact.clone()), weakened(fact)].into_iter().flatten().find(is_common))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the equality that also holds for two nulls. As a key, it would keep the two zeros of a float apart.
fn weakened(fact: &Expr) -> Option<Expr> {
    let (EQUAL | NOT_DISTINCT, [a, b]) = fact.as_call()? else { return None };
    (fact.as_call()?.0 == NOT_DISTINCT || !matches!(a.ty, Type::Float | Type::Double))
        .then(|| test(NOT_DISTINCT, &[a, b]))
}

fn holds(known: &[Expr], fact: &Expr) -> bool {
    let Some((name, [a, b])) = fact.as_call() else { return known.contains(fact) };
    let has = |name| known.contains(&test(name, &[a, b])) || known.contains(&test(name, &[b, a]));
    let is_null = |value| known.contains(&test("IS NULL", &[value]));
    has(EQUAL) || name == NOT_DISTINCT && (has(NOT_DISTINCT) || is_null(a) && is_null(b))
}

/// A key is computed for every row, so it must not need the conditions before it to keep it from failing.
fn is_safe(key: &Expr) -> bool {
    let mut parses = false;
    walk(key, &mut |part| {
        parses |= matches!(part.as_call(), Some(("CAST", [text])) if text.ty.is_string() && !part.ty.is_string())
    });
    !parses
        && !has_volatile(key)
        && !["/", "%", "MOD", "ELEMENT", USER_CALL, SUBQUERY].iter().any(|name| calls(key, name))
}

fn is_key(rel: &Node, equality: &Expr) -> bool {
    match &rel.op {
        Op::Filter(_) => is_key(&rel.inputs[0], equality),
        Op::Project(exprs) => inline(equality, exprs).is_some_and(|equality| is_key(&rel.inputs[0], &equality)),
        Op::Join { kind, mode: JoinMode::Plain, .. } => {
            let width = rel.inputs[0].width();
            match side_of(equality, width) {
                Some(side) if side == 0 || kind.emits_pairs() => {
                    is_key(&rel.inputs[side], &renumber(equality, &|column| column - side * width))
                }
                _ => kind.emits_pairs() && key_of(equality, width).is_some(),
            }
        }
        _ => false,
    }
}
