//! Moves conditions toward their tables, and finds the keys of joins. Joins keep the order in which they are written.

use crate::plan::{EQUAL, Expr, ExprKind, Join, Operator, Plan, Slots};
use crate::syntax::ast::JoinKind;

fn conjuncts(condition: Expr) -> Vec<Expr> {
    if condition.kind == ExprKind::And {
        condition.operands.into_iter().flat_map(conjuncts).collect()
    } else {
        vec![condition]
    }
}

/// Returns the sides of an equality of something else with an expression of these slots.
fn as_key<'a>(condition: &'a Expr, slots: &Slots) -> Option<[&'a Expr; 2]> {
    let [left, right] = condition.operands.as_slice() else { return None };
    let is_key = |sides: &[&Expr; 2]| {
        let [other, own] = sides.map(Expr::reads);
        !own.is_empty() && !other.is_empty() && own.is_subset(slots) && other.is_disjoint(slots)
    };
    [[left, right], [right, left]].into_iter().filter(|_| condition.kind == EQUAL).find(is_key)
}

pub fn join(kind: JoinKind, [left, right]: [Plan; 2], condition: Option<Expr>) -> Plan {
    if kind == JoinKind::Right {
        return join(JoinKind::Left, [right, left], condition);
    }
    let is_lateral = !right.free().is_disjoint(&left.outputs());
    let mut join =
        Join { kind, keys: Default::default(), conditions: Vec::new(), is_lateral, kept: Default::default() };
    let mut inputs = vec![left, right];
    for condition in condition.into_iter().flat_map(conjuncts) {
        add_to_join(&mut join, &mut inputs, condition);
    }
    Plan { operator: Operator::Join(join), inputs, slots: Vec::new() }
}

fn add_to_join(join: &mut Join, inputs: &mut [Plan], condition: Expr) {
    let right = inputs[1].outputs();
    if join.kind != JoinKind::Full && condition.reads().is_subset(&right) {
        filter(&mut inputs[1], condition);
    } else if let Some(sides) = as_key(&condition, &right) {
        join.keys.iter_mut().zip(sides).for_each(|(keys, side)| keys.push(side.clone()));
    } else {
        join.conditions.push(condition);
    }
}

pub fn filter(plan: &mut Plan, condition: Expr) {
    for condition in conjuncts(condition) {
        let is_correlated = as_key(&condition, &plan.outputs()).is_some();
        match &mut plan.operator {
            Operator::Join(join)
                if join.kind != JoinKind::Full && condition.reads().is_disjoint(&plan.inputs[1].outputs()) =>
            {
                filter(&mut plan.inputs[0], condition);
            }
            Operator::Join(join) if join.kind == JoinKind::Inner => add_to_join(join, &mut plan.inputs, condition),
            Operator::Filter(conditions) if !is_correlated => conditions.push(condition),
            _ => {
                let input = std::mem::replace(plan, Plan::unit());
                // As the right side of a join, a subquery's table is read once for all outer rows.
                *plan = match is_correlated {
                    true => join(JoinKind::Inner, [Plan::unit(), input], Some(condition)),
                    false => input.then(Operator::Filter(vec![condition]), Vec::new()),
                };
            }
        }
    }
}
