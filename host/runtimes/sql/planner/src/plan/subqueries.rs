//! Turns subqueries into joins, which append columns to the enclosing query's.

use sql_operators::aggregates::Function;
use sql_operators::joins::JoinKind;
use sql_scalar::{Expr, Type, call, string_literal};
use sql_syntax::{Position, Result};

use super::build::{make, project};
use super::decorrelate::{Enclosing, Lifted, bind_outer};
use super::grouping::distinct;
use super::grouping::or_empty;
use super::node::{AggregateCall, Op, Rel};
use super::pushdown::{filter, join};
use crate::exprs::{
    self, OUTER, SUBQUERY, as_placeholder, calls, case, conjuncts, inline, int, null, renumber, substitute, test, truth,
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SubqueryKind {
    Scalar,
    Exists,
    In,
    Lateral,
}

/// The arguments of its placeholder are the left side of `IN`, and then the values that it refers to.
pub(crate) struct Subquery {
    pub at: Position,
    pub kind: SubqueryKind,
    pub rel: Rel,
}

pub(crate) fn filter_with_subqueries(rel: Rel, condition: &Expr, subqueries: &[Subquery]) -> Result<Rel> {
    let (nested, plain): (Vec<_>, Vec<_>) = conjuncts(condition).into_iter().partition(|part| calls(part, SUBQUERY));
    let mut rel = filter(rel, plain)?;
    for condition in &nested {
        let (kind, positive) = match condition.as_call() {
            Some(("NOT", [inner])) => (JoinKind::Anti, inner),
            _ => (JoinKind::Semi, condition),
        };
        if let Some((number, arguments)) = as_placeholder(positive, SUBQUERY)
            && subqueries[number].kind != SubqueryKind::Scalar
        {
            let subquery = &subqueries[number];
            let arguments = expand_subqueries(&mut rel, arguments, subqueries)?;
            rel = subquery.join_matches(rel, kind, &arguments, false)?;
            if kind == JoinKind::Anti && subquery.kind == SubqueryKind::In {
                rel = subquery.join_matches(rel, kind, &arguments, true)?;
            }
        } else {
            let conditions = expand_subqueries(&mut rel, std::slice::from_ref(condition), subqueries)?;
            rel = filter(rel, conditions)?;
        }
    }
    Ok(rel)
}

pub(crate) fn expand_subqueries(rel: &mut Rel, exprs: &[Expr], subqueries: &[Subquery]) -> Result<Vec<Expr>> {
    let expand = |expr: &Expr| {
        let mut arguments = expand_subqueries(rel, exprs::arguments(expr), subqueries)?;
        // A count is 0 until its first row arrives, which must not fail the job.
        if let Some(("/" | "%" | "MOD", [_, divisor])) = expr.as_call()
            && calls(divisor, SUBQUERY)
        {
            let divisor = arguments.remove(1);
            arguments.push(rel.at.locate(call("NULLIF", vec![divisor, int(0)]))?);
        }
        let expr = exprs::with_arguments(expr, arguments);
        let Some((number, arguments)) = as_placeholder(&expr, SUBQUERY) else { return Ok(expr) };
        let subquery = &subqueries[number];
        let mut mark = |is_unknown| {
            *rel = subquery.join_matches(rel.clone(), JoinKind::Mark, arguments, is_unknown)?;
            Ok(rel.column(rel.width() - 1))
        };
        match subquery.kind {
            SubqueryKind::Exists => mark(false),
            SubqueryKind::In => {
                Ok(case(mark(false)?, truth(true), case(mark(true)?, null(&Type::Boolean), truth(false))))
            }
            SubqueryKind::Scalar | SubqueryKind::Lateral => subquery.join_value(rel, arguments),
        }
    };
    exprs.iter().map(expand).collect()
}

/// Rewrites an expression of a subquery for its join with the enclosing query.
fn joined(expr: &Expr, outer: &Enclosing<'_>) -> Expr {
    bind_outer(&renumber(expr, &|column| column + outer.rel.width()), outer.values)
}

impl Subquery {
    pub fn is_global_aggregate(&self) -> bool {
        matches!(&self.unprojected().0.op, Op::Aggregate { keys, window: None, .. } if keys.is_empty())
    }

    /// Returns the subquery below its last projections, and the selected expressions.
    fn unprojected(&self) -> (&Rel, Vec<Expr>) {
        let mut rel = &self.rel;
        let mut selected = rel.all_columns();
        while let Op::Project(exprs) = &rel.op
            && let Some(below) =
                selected.iter().map(|expr| inline(expr, exprs).filter(|expr| !exprs::has_volatile(expr))).collect()
        {
            selected = below;
            rel = &rel.inputs[0];
        }
        (rel, selected)
    }

    /// Joins with the rows for which `IN` is true. With `is_unknown`, it joins with at least those for which it is unknown.
    fn join_matches(&self, rel: Rel, kind: JoinKind, arguments: &[Expr], is_unknown: bool) -> Result<Rel> {
        let (operands, values) = arguments.split_at(if self.kind == SubqueryKind::In { self.rel.width() } else { 0 });
        let outer = Enclosing { rel: &rel, values };
        let (inner, selected) = self.unprojected();
        let Lifted { rel: mut inner, mut conditions } = outer.lift(inner)?;
        let mut comparisons = Vec::new();
        for (operand, value) in operands.iter().zip(&selected) {
            let equal = self.at.locate(call("=", vec![operand.clone(), joined(value, &outer)]))?;
            comparisons.push(if is_unknown { test("NOT", &[&test("IS FALSE", &[&equal])]) } else { equal });
        }
        // Such a join has no key, so the subquery is reduced to what matters: whether it has rows, and nulls.
        if !self.rel.is_correlated && (operands.is_empty() || is_unknown && operands.len() == 1) {
            let nulls = selected[..operands.len()].iter().map(|value| test("IS NULL", &[value])).collect();
            inner = distinct(project(inner, nulls)?)?;
            let either = |operand| test("OR", &[&test("IS NULL", &[operand]), &joined(&inner.column(0), &outer)]);
            comparisons = operands.iter().map(either).collect();
        }
        conditions = conditions.iter().map(|condition| joined(condition, &outer)).chain(comparisons).collect();
        join(self.at, kind, [rel, inner], conditions)
    }

    /// Joins with aggregates of the subquery's rows, and returns their values.
    fn join_aggregates(
        &self,
        rel: &mut Rel,
        values: &[Expr],
        input: &Rel,
        results: &[AggregateCall],
        is_single: bool,
    ) -> Result<Vec<Expr>> {
        if results.iter().any(|result| calls(&result.argument, OUTER) || calls(&result.filter, OUTER)) {
            return self.at.fail("an aggregate of a subquery cannot use a column of the enclosing query; write a join");
        }
        let outer = Enclosing { rel, values };
        let mut lifted = outer.aggregate(input, &[], results)?;
        if is_single && input.is_updating {
            lifted.rel = make(self.at, Op::SingleRow, vec![lifted.rel])?;
        }
        let results =
            results.iter().zip(lifted.rel.all_columns()).map(or_empty).map(|value| joined(&value, &outer)).collect();
        let conditions = lifted.conditions.iter().map(|condition| joined(condition, &outer)).collect();
        *rel = join(self.at, JoinKind::Left, [rel.clone(), lifted.rel], conditions)?;
        Ok(results)
    }

    /// Returns the selected values of a subquery that always has one row, or `None` for any other.
    fn join_one_row(&self, rel: &mut Rel, values: &[Expr]) -> Result<Option<Vec<Expr>>> {
        let (inner, selected) = self.unprojected();
        let results = match &inner.op {
            Op::Aggregate { keys, calls, window: None } if keys.is_empty() => {
                self.join_aggregates(rel, values, &inner.inputs[0], calls, false)?
            }
            Op::Unit if self.rel.is_correlated => Vec::new(),
            _ => return Ok(None),
        };
        Ok(Some(selected.iter().map(|expr| bind_outer(&substitute(expr, &results), values)).collect()))
    }

    fn join_value(&self, rel: &mut Rel, values: &[Expr]) -> Result<Expr> {
        if let Some(mut selected) = self.join_one_row(rel, values)? {
            return Ok(selected.remove(0));
        }
        let value = self.rel.column(0);
        let call =
            |function, argument, ty| AggregateCall { function, argument, filter: truth(true), is_distinct: false, ty };
        // This text is part of the plan, from which uids are hashed. Rewording it would orphan saved state.
        let message =
            string_literal("a subquery that is used as a value has more than one row; add an aggregate or LIMIT 1");
        let failure = Expr::call("$FAIL", vec![message], value.ty.clone());
        let calls = [call(Function::Min, value.clone(), value.ty), call(Function::Count, truth(true), Type::BigInt)];
        let results = self.join_aggregates(rel, values, &self.rel, &calls, true)?;
        Ok(case(test(">", &[&results[1], &int(1)]), failure, results[0].clone()))
    }

    /// Joins a `LATERAL` subquery. `condition` is on the columns of the result.
    pub fn join_lateral(&self, mut rel: Rel, values: &[Expr], kind: JoinKind, condition: &Expr) -> Result<Rel> {
        let own = rel.all_columns();
        let padded = |has_match: &Expr, selected: Vec<Expr>| {
            let pad = |expr: Expr| {
                if *has_match == truth(true) { expr } else { case(has_match.clone(), expr.clone(), null(&expr.ty)) }
            };
            own.iter().cloned().chain(selected.into_iter().map(pad)).collect()
        };
        if let Some(selected) = self.join_one_row(&mut rel, values)? {
            let condition = substitute(condition, &[&own[..], &selected].concat());
            return match kind {
                JoinKind::Inner => project(filter(rel, conjuncts(&condition))?, padded(&truth(true), selected)),
                _ => project(rel, padded(&condition, selected)),
            };
        }
        let outer = Enclosing { rel: &rel, values };
        let (inner, selected) = self.unprojected();
        let Lifted { rel: mut inner, conditions } = outer.lift(inner)?;
        let selected: Vec<Expr> = selected.iter().map(|expr| joined(expr, &outer)).collect();
        let mut conditions: Vec<Expr> = conditions.iter().map(|condition| joined(condition, &outer)).collect();
        conditions.extend(conjuncts(&substitute(condition, &[&own[..], &selected].concat())));
        let mut has_match = truth(true);
        if kind == JoinKind::Left {
            has_match = joined(&Expr::column(inner.width(), Type::Boolean), &outer);
            inner = project(inner.clone(), [inner.all_columns(), vec![truth(true)]].concat())?;
        }
        project(join(self.at, kind, [rel, inner], conditions)?, padded(&has_match, selected))
    }
}
