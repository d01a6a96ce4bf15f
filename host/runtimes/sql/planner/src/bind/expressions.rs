//! Scalar expressions.

use sql_scalar::{Expr, Type, call, cast, is_assignable, is_function, suggestion, try_cast};
use sql_syntax::ast::{self, ExprKind};
use sql_syntax::{Position, Result};

use super::aggregates;
use super::binder::{Binder, GROUP_ID, Level, OVER_ONLY};
use super::dialects::replacement_function;
use super::scope::{Content, Scope, field};
use crate::exprs::{self, AGGREGATE, GROUP_WINDOW, GROUPING, OVER, SUBQUERY, USER_CALL, all, calls, placeholder, test};
use crate::plan::{Order, Subquery, SubqueryKind};

/// The placeholders, with what to say where they are not allowed.
const PLACEHOLDERS: [(&str, &str); 5] = [
    (AGGREGATE, "an aggregate is not allowed here; use HAVING, or compute it in a subquery"),
    (GROUPING, "GROUPING is allowed only in the SELECT and HAVING clauses of a query with GROUP BY"),
    (GROUP_WINDOW, "this function needs a GROUP BY with the same window, such as GROUP BY TUMBLE(time, size)"),
    (OVER, "a function with OVER is not allowed here; use QUALIFY, or compute it in a subquery"),
    (SUBQUERY, "a subquery is not allowed here; move it to WHERE, or compute it in a view"),
];

pub(super) fn allow_only(at: Position, expr: &Expr, allowed: &[&str]) -> Result<()> {
    let refused = PLACEHOLDERS.iter().find(|(name, _)| !allowed.contains(name) && calls(expr, name));
    refused.map_or(Ok(()), |(_, message)| at.fail(*message))
}

pub(super) fn boolean(at: Position, expr: Expr) -> Result<Expr> {
    if !matches!(expr.ty, Type::Boolean | Type::Null) {
        return at.fail(format!("a condition has to be a BOOLEAN, not {}; compare it with a value", expr.ty));
    }
    at.locate(cast(expr, &Type::Boolean))
}

/// Casts a value for a column or a parameter. As in Flink, the lengths of strings are not enforced.
pub(super) fn assign(at: Position, value: Expr, to: &Type, target: &str) -> Result<Expr> {
    if value.ty.is_string() && to.is_string() {
        return Ok(value);
    }
    if !is_assignable(&value.ty, to) {
        return at.fail(format!(
            "{target} has the type {to}, but the value has the type {}; check the order of the values, or add a CAST",
            value.ty
        ));
    }
    at.locate(cast(value, to))
}

fn check_size(at: Position, size: usize) -> Result<()> {
    if size > exprs::SIZE_MAX {
        return at.fail(format!(
            "the expression is too large: it expands to more than {} terms; simplify it, or move its values into a \
             table and join with that table",
            exprs::SIZE_MAX
        ));
    }
    Ok(())
}

fn scalar_call(at: Position, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
    let compare = |name, a: &Expr, b: &Expr| at.locate(call(name, vec![a.clone(), b.clone()]));
    let between = |value, low, high| Ok(all(vec![compare(">=", value, low)?, compare("<=", value, high)?]));
    match (name, &arguments[..]) {
        ("BETWEEN", [value, low, high]) => between(value, low, high),
        ("BETWEEN SYMMETRIC", [value, a, b]) => Ok(test("OR", &[&between(value, a, b)?, &between(value, b, a)?])),
        ("CASE OF", [subject, branches @ .., otherwise]) => {
            check_size(at, exprs::size(subject).saturating_mul(branches.len() / 2))?;
            let is_random = ["RAND", "RAND_INTEGER", "UUID"].iter().any(|name| exprs::calls(subject, name));
            if is_random && branches.len() > 2 {
                return at.fail(
                    "the CASE operand is non-deterministic and would be evaluated again for each WHEN; select it in \
                     a subquery first",
                );
            }
            let mut searched = Vec::new();
            for branch in branches.chunks_exact(2) {
                let values = exprs::arguments(&branch[0]);
                let operands = [subject].into_iter().chain(values).cloned().collect();
                searched.extend([
                    at.locate(call(if values.len() == 1 { "=" } else { "IN" }, operands))?,
                    branch[1].clone(),
                ]);
            }
            searched.push(otherwise.clone());
            at.locate(call("CASE", searched))
        }
        _ => at.locate(call(name, arguments)),
    }
}

/// Treats a column of a subquery or a view as its expression would be treated in its place.
fn as_if_inline(scope: &Scope, function: &str, arguments: &mut [Expr]) {
    let has = |content, value: &Expr| scope.0.iter().any(|named| named.content == content && named.expr == *value);
    let number = arguments
        .iter()
        .find(|value| value.ty.is_numeric())
        .map(|value| !matches!(value.ty, Type::Float | Type::Double));
    let (content, step, conversion, ty) = match (function, number) {
        ("JSON_OBJECT", _) => (Content::Json, 2, "JSON", Type::STRING),
        ("JSON_ARRAY", _) => (Content::Json, 1, "JSON", Type::STRING),
        // Other strings are cast to the type of the number, which would cut a fraction.
        ("<" | "<=" | ">" | ">=" | "BETWEEN" | "BETWEEN SYMMETRIC", Some(true)) => {
            (Content::Text, 1, "CAST", Type::Decimal(38, 18))
        }
        _ => return,
    };
    for value in arguments.iter_mut().step_by(step).filter(|value| has(content, value)) {
        *value = Expr::call(conversion, vec![value.clone()], ty.clone());
    }
}

impl Binder<'_> {
    pub(super) fn expr(&mut self, scope: &Scope, expr: &ast::Expr) -> Result<Expr> {
        let at = expr.at;
        let bound = match &expr.kind {
            ExprKind::Path(path) => self.resolve(scope, at, path),
            ExprKind::Star(_) => at.fail("* is allowed only in the SELECT list and in COUNT(*); name a column here"),
            ExprKind::Literal(literal) => Ok(literal.clone()),
            ExprKind::Field(row, name) => field(name.at, &self.expr(scope, row)?, &name.text),
            ExprKind::Cast { value, to, is_try } => {
                at.locate(if *is_try { try_cast } else { cast }(self.expr(scope, value)?, to))
            }
            ExprKind::Call(call) => self.call(scope, at, call),
            ExprKind::Scalar(query) => self.subquery(scope, SubqueryKind::Scalar, &[], query),
            ExprKind::Exists(query) => self.subquery(scope, SubqueryKind::Exists, &[], query),
            ExprKind::In(value, query) => self.subquery(scope, SubqueryKind::In, value.row_values(), query),
        }?;
        check_size(at, exprs::size(&bound))?;
        Ok(bound)
    }

    pub(super) fn exprs(&mut self, scope: &Scope, exprs: &[ast::Expr]) -> Result<Vec<Expr>> {
        exprs.iter().map(|expr| self.expr(scope, expr)).collect()
    }

    /// Binds an expression that may have only some of the placeholders.
    pub(super) fn restricted(&mut self, scope: &Scope, expr: &ast::Expr, allowed: &[&str]) -> Result<Expr> {
        let bound = self.expr(scope, expr)?;
        allow_only(expr.at, &bound, allowed)?;
        Ok(bound)
    }

    pub(super) fn plain_exprs(&mut self, scope: &Scope, exprs: &[ast::Expr]) -> Result<Vec<Expr>> {
        exprs.iter().map(|expr| self.restricted(scope, expr, &[])).collect()
    }

    pub(super) fn condition(&mut self, scope: &Scope, expr: &ast::Expr, allowed: &[&str]) -> Result<Expr> {
        boolean(expr.at, self.restricted(scope, expr, allowed)?)
    }

    pub(super) fn order(&mut self, scope: &Scope, keys: &[ast::Order], allowed: &[&str]) -> Result<Vec<Order>> {
        let key = |&ast::Order { ref expr, is_descending, nulls_first }| {
            Ok(Order { expr: self.restricted(scope, expr, allowed)?, is_descending, nulls_first })
        };
        keys.iter().map(key).collect()
    }

    fn call(&mut self, scope: &Scope, at: Position, call: &ast::Call) -> Result<Expr> {
        let name = call.name.as_str();
        if let Some(window) = &call.over {
            return self.over(scope, at, call, window);
        }
        if self.is_aggregate(name) {
            return self.aggregate(scope, at, call, &[SUBQUERY], &mut Self::grouped);
        }
        if call.is_distinct || call.filter.is_some() {
            return at.fail(format!("{name} is not an aggregate function; leave out DISTINCT and FILTER"));
        }
        let mut arguments = self.exprs(scope, &call.arguments)?;
        as_if_inline(scope, name, &mut arguments);
        if let Some(function) = self.catalog.function(name) {
            return self.user_call(at, function, arguments, false);
        }
        if let Some(special) = self.group_window(at, name, &arguments).or_else(|| self.navigation(at, name, &arguments))
        {
            return special;
        }
        match name {
            "GROUPING" | "GROUPING_ID" => Ok(placeholder(GROUPING, 0, arguments, Type::BigInt)),
            "GROUP_ID" if arguments.is_empty() => Ok(placeholder(GROUPING, GROUP_ID, arguments, Type::BigInt)),
            _ if OVER_ONLY.contains(&name) => at.fail(format!("{name} needs OVER (PARTITION BY … ORDER BY …)")),
            _ => scalar_call(at, name, arguments).map_err(|error| {
                if let Some(replacement) = replacement_function(name) {
                    return at.error(format!("there is no function {name}; use {replacement}"));
                }

                let declared = self.catalog.function_names();
                let declared = declared.iter().map(String::as_str);
                match suggestion(name, declared.chain(aggregates::NAMES)).filter(|_| !is_function(name)) {
                    Some(meant) => at.error(format!("there is no function {name}; did you mean {meant}?")),
                    None => error,
                }
            }),
        }
    }

    pub(super) fn user_call(&self, at: Position, number: usize, arguments: Vec<Expr>, is_table: bool) -> Result<Expr> {
        let function = self.catalog.function_at(number);
        let name = &function.name;
        if function.is_table != is_table {
            let usage =
                if is_table { "a value; call it in SELECT" } else { "a table; join it with LATERAL TABLE(…)" };
            return at.fail(format!("{name} returns {usage}"));
        }
        if arguments.len() != function.arguments.len() {
            let types: Vec<String> = function.arguments.iter().map(Type::to_string).collect();
            return at.fail(format!(
                "{name} was called with {} arguments; call it as {name}({})",
                arguments.len(),
                types.join(", ")
            ));
        }
        let pairs = arguments.into_iter().zip(&function.arguments).zip(1..);
        let arguments =
            pairs.map(|((value, ty), position)| assign(at, value, ty, &format!("argument {position} of {name}")));
        Ok(placeholder(USER_CALL, number, arguments.collect::<Result<_>>()?, function.result.clone()))
    }

    fn subquery(
        &mut self,
        scope: &Scope,
        kind: SubqueryKind,
        operands: &[ast::Expr],
        query: &ast::Query,
    ) -> Result<Expr> {
        let mut arguments = self.exprs(scope, operands)?;
        self.levels.push(Level { scope: scope.clone(), captured: Vec::new() });
        let rel = self.query(query)?.rel;
        arguments.extend(self.levels.pop().into_iter().flat_map(|level| level.captured));
        let width = operands.len().max(1);
        if kind != SubqueryKind::Exists && rel.width() != width {
            return query.at.fail(format!("this subquery has {} columns; select exactly {width}", rel.width()));
        }
        let value = rel.column(0).ty;
        let mut subquery = Subquery { at: query.at, kind, rel };
        // An aggregate over no rows emits nothing, but as a subquery it has one row all the same.
        let is_one_row = subquery.is_global_aggregate();
        if is_one_row && kind == SubqueryKind::Exists {
            return Ok(exprs::truth(true));
        }
        let compared = (is_one_row && operands.len() == 1).then(|| {
            subquery.kind = SubqueryKind::Scalar;
            arguments.remove(0)
        });
        let ty = if subquery.kind == SubqueryKind::Scalar { value } else { Type::Boolean };
        let result = placeholder(SUBQUERY, self.subqueries.len(), arguments, ty);
        self.subqueries.push(subquery);
        match compared {
            Some(operand) => query.at.locate(call("=", vec![operand, result])),
            None => Ok(result),
        }
    }
}
