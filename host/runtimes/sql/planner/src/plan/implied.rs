//! Adds the join keys that a condition implies without stating them. A join without keys compares all pairs of rows.
//!
//! ```sql
//! -- Before
//! … ON (a.id = b.id AND a.x > 0) OR (a.id = b.id AND b.y > 0)
//! -- After
//! … ON ((a.id = b.id AND a.x > 0) OR (a.id = b.id AND b.y > 0)) AND a.id = b.id
//! ```
//!
//! Likewise, `a.id = b.id OR (a.id IS NULL AND b.id IS NULL)` implies the key `a.id IS NOT DISTINCT FROM b.id`.

use sql_scalar::{Expr, Type};

use super::joins::{key_of, on_side, side_of};
use super::node::{JoinMode, LEFT, Node, Op};
use crate::exprs::{OUTER, SUBQUERY, USER_CALL, all, calls, conjuncts, has_volatile, inline, test, walk};

const EQUAL: &str = "=";
const NOT_DISTINCT: &str = "IS NOT DISTINCT FROM";

/// Extends a condition over `rel` with the equalities that follow from it and that a join can use as keys.
pub(crate) fn with_join_keys(rel: &Node, condition: Expr) -> Expr {
    let mut parts = conjuncts(&condition);
    let stated_count = parts.len();

    for fact in implied_facts(&condition, true) {
        if !is_equality(&fact) || follows_from(&parts, &fact) || !is_safe_as_key(&fact) {
            continue;
        }
        // A correlated equality becomes a key once its subquery is turned into a join.
        if calls(&fact, OUTER) || becomes_join_key(rel, &fact) {
            parts.push(fact);
        }
    }

    if parts.len() == stated_count { condition } else { all(parts) }
}

fn is_equality(fact: &Expr) -> bool {
    matches!(fact.as_call(), Some((EQUAL | NOT_DISTINCT, _)))
}

/// Returns equalities and `IS NULL` tests that are true whenever `condition` evaluates to `value`.
fn implied_facts(condition: &Expr, value: bool) -> Vec<Expr> {
    let Some((name, operands)) = condition.as_call() else { return Vec::new() };
    match (name, operands, value) {
        (EQUAL | NOT_DISTINCT | "IS NULL", _, true) => vec![condition.clone()],
        ("IN", [a, b], true) | ("<>", [a, b], false) => vec![test(EQUAL, &[a, b])],
        ("NOT", [inner], _) => implied_facts(inner, !value),
        ("IS TRUE", [inner], true) => implied_facts(inner, true),
        ("IS FALSE", [inner], true) => implied_facts(inner, false),
        // Every operand has the value.
        ("AND", _, true) | ("OR", _, false) => operands.iter().flat_map(|part| implied_facts(part, value)).collect(),
        // At least one operand has the value, but it could be any of them.
        ("AND", _, false) | ("OR", _, true) => {
            let branches: Vec<_> = operands.iter().map(|part| implied_facts(part, value)).collect();
            common_facts(&branches)
        }
        _ => Vec::new(),
    }
}

/// Returns facts that hold in every branch.
fn common_facts(branches: &[Vec<Expr>]) -> Vec<Expr> {
    // The first branch may only say that both sides are null, which names no key.
    let Some(candidates) = branches.iter().find(|branch| branch.iter().any(is_equality)) else { return Vec::new() };
    let holds_everywhere = |fact: &Expr| branches.iter().all(|branch| follows_from(branch, fact));

    let mut common = Vec::new();
    for fact in candidates {
        if holds_everywhere(fact) {
            common.push(fact.clone());
        } else if let Some(weaker) = null_safe_equality(fact)
            && holds_everywhere(&weaker)
        {
            common.push(weaker);
        }
    }
    common
}

/// Weakens `a = b` to `a IS NOT DISTINCT FROM b`.
fn null_safe_equality(fact: &Expr) -> Option<Expr> {
    let (EQUAL, [a, b]) = fact.as_call()? else { return None };

    // 0.0 equals -0.0, but a null-safe key would tell them apart.
    if matches!(a.ty, Type::Float | Type::Double) {
        return None;
    }
    Some(test(NOT_DISTINCT, &[a, b]))
}

/// Returns whether the `known` conditions state a fact, or a stronger form of it.
fn follows_from(known: &[Expr], fact: &Expr) -> bool {
    let Some((name, [a, b])) = fact.as_call() else { return known.contains(fact) };
    let is_stated = |operator| known.contains(&test(operator, &[a, b])) || known.contains(&test(operator, &[b, a]));
    let is_null = |value| known.contains(&test("IS NULL", &[value]));

    if name == NOT_DISTINCT {
        return is_stated(EQUAL) || is_stated(NOT_DISTINCT) || (is_null(a) && is_null(b));
    }
    is_stated(EQUAL)
}

/// Returns whether an equality can be evaluated for every row, as a key is. In `a.n <> 0 AND a.x / a.n = b.y`, it
/// cannot: the first condition guards the division.
fn is_safe_as_key(equality: &Expr) -> bool {
    let mut parses_text = false;
    walk(equality, &mut |part| {
        if let Some(("CAST", [value])) = part.as_call() {
            parses_text |= value.ty.is_string() && !part.ty.is_string();
        }
    });
    let may_fail = ["/", "%", "MOD", "ELEMENT", USER_CALL, SUBQUERY].iter().any(|name| calls(equality, name));

    !parses_text && !may_fail && !has_volatile(equality)
}

/// Returns whether an equality over `rel` compares the two inputs of some join in `rel`.
fn becomes_join_key(rel: &Node, equality: &Expr) -> bool {
    match &rel.op {
        Op::Filter(_) => becomes_join_key(&rel.inputs[0], equality),
        Op::Project(exprs) => inline(equality, exprs).is_some_and(|inlined| becomes_join_key(&rel.inputs[0], &inlined)),
        Op::Join { kind, mode: JoinMode::Plain, .. } => {
            let left_width = rel.inputs[LEFT].width();
            match side_of(equality, left_width) {
                Some(side) if side == LEFT || kind.emits_pairs() => {
                    becomes_join_key(&rel.inputs[side], &on_side(equality, side, left_width))
                }
                _ => kind.emits_pairs() && key_of(equality, left_width).is_some(),
            }
        }
        _ => false,
    }
}
