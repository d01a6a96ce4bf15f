//! `MATCH_RECOGNIZE`.

use sql_operators::aggregates::Function;
use sql_operators::ordering::{Pattern, Reference, Skip, Term};
use sql_scalar::{Expr, call};
use sql_syntax::ast::{self, ExprKind, Name};
use sql_syntax::{Position, Result};

use super::binder::{Aggregate, Binder};
use super::scope::{Content, Named, Scope, check_unique};

use super::variances::limit_variances;
use super::windows::{distance, interval_ms, not_a_time};
use crate::catalog::Bound;
use crate::error::unknown;
use crate::exprs::{
    self, AGGREGATE, PATTERN_COLUMN, USER_CALL, as_placeholder, calls, case, intern, null, placeholder, renumber,
    rewrite, truth,
};
use crate::plan::{Op, Rel, make, project, time_order};

fn check_terms(terms: &[ast::Term]) -> Result<()> {
    check_unique("variable", terms.iter().map(|term| &term.variable))?;
    let last = &terms[terms.len() - 1];
    if terms.iter().all(|term| term.min == 0) {
        return last.variable.at.fail("the PATTERN allows an empty match; make at least one variable required");
    }
    if !last.is_reluctant && last.max.is_none_or(|max| max > last.min.max(1)) {
        return last
            .variable
            .at
            .fail("a pattern cannot end with a greedy quantifier; add a variable for the row that ends it");
    }
    Ok(())
}

impl Binder<'_> {
    pub(super) fn navigation(&mut self, at: Position, name: &str, arguments: &[Expr]) -> Option<Result<Expr>> {
        let time = self.pattern_time.clone()?;
        Some(match (name, arguments) {
            ("MATCH_ROWTIME", [] | [_]) => Ok(time),
            ("MATCH_PROCTIME", []) => at.locate(call("PROCTIME", Vec::new())),
            ("FIRST" | "LAST", [value] | [value, _]) => {
                arguments.get(1).map_or(Ok(0), |offset| distance(at, offset)).map(|offset| {
                    let function = if name == "FIRST" { Function::Nth(offset) } else { Function::Lag(offset) };
                    self.grouped(
                        Aggregate { function, is_distinct: false },
                        vec![value.clone(), truth(true)],
                        value.ty.clone(),
                    )
                })
            }
            ("PREV" | "NEXT", _) => {
                at.fail(format!("{name} is not supported; use LAST(column, 1) to read the previous row of the match"))
            }
            _ => return None,
        })
    }

    /// Rewrites an expression to one on the values of references, which it adds.
    fn on_references(&self, at: Position, expr: &Expr, references: &mut Vec<Reference>) -> Result<Expr> {
        let (function, value) = match as_placeholder(expr, AGGREGATE) {
            Some((number, [value, filter])) => {
                let Aggregate { function, is_distinct } = self.aggregates[number];
                let is_array = matches!(function, Function::Array | Function::Distribution);
                if is_distinct || calls(value, AGGREGATE) || is_array && *filter != truth(true) {
                    return at.fail(
                        "MATCH_RECOGNIZE does not support DISTINCT aggregates, nested aggregates or filtered array \
                         aggregates; compute the value in an outer query",
                    );
                }
                (function, case(filter.clone(), value.clone(), null(&value.ty)))
            }
            _ if expr.as_column().is_some() || as_placeholder(expr, PATTERN_COLUMN).is_some() => {
                (Function::Lag(0), expr.clone())
            }
            _ => {
                let arguments = exprs::arguments(expr).iter().map(|part| self.on_references(at, part, references));
                return Ok(exprs::with_arguments(expr, arguments.collect::<Result<_>>()?));
            }
        };
        let mut terms = Vec::new();
        let argument = rewrite(&value, &mut |part| {
            let qualified = as_placeholder(part, PATTERN_COLUMN);
            if qualified.is_some() || part.as_column().is_some() {
                intern(&mut terms, qualified.map(|(term, _)| term));
            }
            qualified.map(|(_, column)| column[0].clone())
        });
        if terms.len() > 1 {
            return at.fail(
                "the argument of an aggregate, FIRST or LAST can refer to only one pattern variable; use a separate \
                 call for each variable",
            );
        }
        let reference = Reference { term: terms.pop().flatten(), function, argument, ty: expr.ty.clone() };
        Ok(Expr::column(intern(references, reference), expr.ty.clone()))
    }

    pub(super) fn match_recognize(
        &mut self,
        at: Position,
        input: Rel,
        columns: &Scope,
        clause: &ast::Match,
    ) -> Result<Bound> {
        check_terms(&clause.pattern)?;
        check_unique("variable", clause.definitions.iter().map(|(name, _)| name))?;
        let partition = self.plain_exprs(columns, &clause.partition)?;
        let order = self.order(columns, &clause.order, &[])?;
        if input.is_updating || order[0].is_descending {
            return at.fail(
                "MATCH_RECOGNIZE needs an append-only input, ordered by an ascending time attribute; check its ORDER \
                 BY, and apply it before any aggregation",
            );
        }
        if time_order(&input, &order).is_none() {
            return not_a_time(clause.order[0].expr.at);
        }
        let variables = clause.pattern.iter().map(|term| term.variable.text.as_str());
        let term_of = |name: &Name| {
            let found = variables.clone().position(|variable| variable == name.text);
            found.ok_or_else(|| name.at.error(unknown("variable", &name.text, variables.clone())))
        };
        let mut scope = Scope(columns.columns(None).map(|named| Named { table: None, ..named.clone() }).collect());
        for (term, variable) in variables.clone().enumerate() {
            scope.0.extend(columns.columns(None).map(|Named { name, expr, .. }| Named {
                table: Some(variable.to_owned()),
                name: name.clone(),
                expr: placeholder(PATTERN_COLUMN, term, vec![expr.clone()], expr.ty.clone()),
                needs_table: true,
                content: Content::Unknown,
            }));
        }
        let time = order[0].expr.clone();
        self.pattern_time = Some(time.clone());
        let mut references =
            vec![Reference { term: None, function: Function::Lag(0), ty: time.ty.clone(), argument: time }];
        let count = |count: u64| count.try_into().unwrap_or(i64::MAX);
        let term = |term: &ast::Term| Term {
            min: count(term.min),
            max: term.max.map_or(i64::MAX, count),
            is_greedy: !term.is_reluctant,
            condition: truth(true),
        };
        let mut terms: Vec<Term> = clause.pattern.iter().map(term).collect();
        for (name, condition) in &clause.definitions {
            let bound = self.condition(&scope, condition, &[AGGREGATE])?;
            terms[term_of(name)?].condition = self.on_references(condition.at, &bound, &mut references)?;
        }
        let mut names = Vec::new();
        let mut exprs = Vec::new();
        for (key, bound) in clause.partition.iter().zip(&partition) {
            let ExprKind::Path(path) = &key.kind else {
                return key.at.fail(
                    "PARTITION BY in MATCH_RECOGNIZE accepts only column names; compute the expression in a view",
                );
            };
            names.push(path[path.len() - 1].clone());
            exprs.push(Expr::column(exprs.len(), bound.ty.clone()));
        }
        for (name, measure) in &clause.measures {
            let bound = self.restricted(&scope, measure, &[AGGREGATE])?;
            names.push(name.text.clone());
            exprs.push(renumber(&self.on_references(measure.at, &bound, &mut references)?, &|column| {
                column + partition.len()
            }));
        }
        let mut inner =
            terms.iter().map(|term| &term.condition).chain(references.iter().map(|reference| &reference.argument));
        if inner.any(|expr| calls(expr, USER_CALL)) {
            return at.fail(
                "DEFINE and the aggregates of MATCH_RECOGNIZE cannot call a user-defined function; call it in a \
                     view, and match on that view",
            );
        }
        let skip = match &clause.skip {
            ast::Skip::PastLastRow => Skip::PastLastRow,
            ast::Skip::ToNextRow => Skip::ToNextRow,
            ast::Skip::ToFirst(name) => Skip::ToFirst(term_of(name)?),
            ast::Skip::ToLast(name) => Skip::ToLast(term_of(name)?),
        };
        if skip == Skip::ToFirst(0) || skip == Skip::ToLast(0) && terms[0].max == 1 {
            return at.fail(
                "AFTER MATCH SKIP points to the match's first row, which would repeat the match forever; use SKIP TO \
                 NEXT ROW",
            );
        }
        let within_ms =
            clause.within.as_ref().map(|within| interval_ms(within.at, &self.expr(columns, within)?, 1)).transpose()?;
        for (column, Reference { function, argument, ty, .. }) in references.iter_mut().enumerate() {
            let conditions = terms.iter().map(|term| &term.condition);
            limit_variances(function, argument, &Expr::column(column, ty.clone()), conditions);
            limit_variances(function, argument, &Expr::column(partition.len() + column, ty.clone()), &exprs);
        }
        let pattern = Pattern { terms, references, skip, within_ms };
        Ok(Bound::new(project(make(at, Op::Match { partition, order, pattern }, vec![input])?, exprs)?, names))
    }
}
