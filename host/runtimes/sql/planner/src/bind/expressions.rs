//! Binds scalar expressions: resolves columns and functions, checks types, and expands shorthands.

use sql_scalar::{Expr, Type, call, cast, is_assignable, is_function, suggestion, try_cast};
use sql_syntax::ast::{self, ExprKind};
use sql_syntax::{Error, Position, Result};

use super::aggregates;
use super::binder::{Binder, GROUP_ID, OVER_ONLY};
use super::dialects::replacement_function;
use super::lost_digits;
use super::scope::{Content, Scope, field};
use crate::exprs::{self, AGGREGATE, GROUP_WINDOW, GROUPING, OVER, SUBQUERY, USER_CALL, all, calls, placeholder, test};
use crate::plan::{Order, Subquery, SubqueryKind};

/// The placeholders that only some clauses allow, each with the error message for the other clauses.
const PLACEHOLDERS: [(&str, &str); 5] = [
    (AGGREGATE, "an aggregate is not allowed here; use HAVING, or compute it in a subquery"),
    (GROUPING, "GROUPING is allowed only in the SELECT and HAVING clauses of a query with GROUP BY"),
    (GROUP_WINDOW, "this function needs a GROUP BY with the same window, such as GROUP BY TUMBLE(time, size)"),
    (OVER, "a function with OVER is not allowed here; use QUALIFY, or compute it in a subquery"),
    (SUBQUERY, "a subquery is not allowed here; move it to WHERE, or compute it in a view"),
];

/// Fails if an expression contains one of the [`PLACEHOLDERS`] that is not `allowed`.
pub(super) fn allow_only(at: Position, expr: &Expr, allowed: &[&str]) -> Result<()> {
    for (name, message) in PLACEHOLDERS {
        if !allowed.contains(&name) && calls(expr, name) {
            return at.fail(message);
        }
    }
    Ok(())
}

/// Checks that an expression is a condition. A bare `NULL` becomes a boolean.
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

/// Binds a built-in scalar function. `BETWEEN` becomes two comparisons, which the plan can use as separate bounds.
fn scalar_call(at: Position, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
    let compare = |name, a: &Expr, b: &Expr| at.locate(call(name, vec![a.clone(), b.clone()]));
    let between = |value, low, high| Ok(all(vec![compare(">=", value, low)?, compare("<=", value, high)?]));
    match (name, &arguments[..]) {
        ("BETWEEN", [value, low, high]) => between(value, low, high),
        ("BETWEEN SYMMETRIC", [value, a, b]) => Ok(test("OR", &[&between(value, a, b)?, &between(value, b, a)?])),
        ("CASE OF", [subject, branches @ .., otherwise]) => simple_case(at, subject, branches, otherwise),
        _ => at.locate(call(name, arguments)),
    }
}

/// Rewrites `CASE x WHEN 1 THEN a WHEN 2, 3 THEN b END` to `CASE WHEN x = 1 THEN a WHEN x IN (2, 3) THEN b END`.
/// `branches` alternates between the values of a `WHEN` and its result.
fn simple_case(at: Position, subject: &Expr, branches: &[Expr], otherwise: &Expr) -> Result<Expr> {
    let branch_count = branches.len() / 2;
    check_size(at, exprs::size(subject).saturating_mul(branch_count))?;

    let is_random = ["RAND", "RAND_INTEGER", "UUID"].iter().any(|name| calls(subject, name));
    if is_random && branch_count > 1 {
        return at.fail(
            "the CASE operand is non-deterministic and would be evaluated again for each WHEN; select it in a \
             subquery first",
        );
    }

    let mut arguments = Vec::new();
    for branch in branches.chunks_exact(2) {
        let values = exprs::arguments(&branch[0]);
        let operator = if values.len() == 1 { "=" } else { "IN" };
        let operands = [subject].into_iter().chain(values).cloned().collect();
        arguments.push(at.locate(call(operator, operands))?);
        arguments.push(branch[1].clone());
    }
    arguments.push(otherwise.clone());
    at.locate(call("CASE", arguments))
}

/// Some functions treat an argument by its form, and not only by its type. This gives the column of a view or subquery
/// the same treatment as the expression that defines it.
fn convert_by_content(scope: &Scope, function: &str, arguments: &mut [Expr]) {
    let convert = |value: &mut Expr, content, conversion, ty| {
        if scope.0.iter().any(|column| column.content == content && column.expr == *value) {
            *value = Expr::call(conversion, vec![value.clone()], ty);
        }
    };
    let embed_json = |value: &mut Expr| convert(value, Content::Json, "JSON", Type::STRING);

    match function {
        // Every second argument is a key.
        "JSON_OBJECT" => arguments.iter_mut().step_by(2).for_each(embed_json),
        "JSON_ARRAY" => arguments.iter_mut().for_each(embed_json),
        // A string is normally cast to the type of the number, which would drop the fraction of '1.5'.
        "<" | "<=" | ">" | ">=" | "BETWEEN" | "BETWEEN SYMMETRIC" => {
            let number = arguments.iter().find(|value| value.ty.is_numeric());
            let is_exact = number.is_some_and(|number| !matches!(number.ty, Type::Float | Type::Double));
            if is_exact {
                for value in arguments {
                    convert(value, Content::Text, "CAST", Type::Decimal(38, 18));
                }
            }
        }
        _ => {}
    }
}

impl Binder<'_> {
    /// Binds an expression. The result may contain any placeholder.
    pub(super) fn expr(&mut self, scope: &Scope, expr: &ast::Expr) -> Result<Expr> {
        let at = expr.at;
        let bound = match &expr.kind {
            ExprKind::Path(path) => self.resolve(scope, at, path),
            ExprKind::Star(_) => at.fail("* is allowed only in the SELECT list and in COUNT(*); name a column here"),
            ExprKind::Literal(literal) => Ok(literal.clone()),
            ExprKind::Field(row, name) => field(name.at, &self.expr(scope, row)?, &name.text),
            ExprKind::Cast { value, to, is_try } => {
                let value = self.expr(scope, value)?;
                at.locate(if *is_try { try_cast(value, to) } else { cast(value, to) })
            }
            ExprKind::Call(call) => self.call(scope, at, call),
            ExprKind::Scalar(query) => self.subquery(scope, SubqueryKind::Scalar, &[], query),
            ExprKind::Exists(query) => self.subquery(scope, SubqueryKind::Exists, &[], query),
            ExprKind::In(value, query) => self.subquery(scope, SubqueryKind::In, value.row_values(), query),
        }?;

        check_size(at, exprs::size(&bound))?;
        Ok(bound)
    }

    fn exprs(&mut self, scope: &Scope, exprs: &[ast::Expr]) -> Result<Vec<Expr>> {
        exprs.iter().map(|expr| self.expr(scope, expr)).collect()
    }

    /// Binds an expression that may contain only the `allowed` placeholders.
    pub(super) fn expr_allowing(&mut self, scope: &Scope, expr: &ast::Expr, allowed: &[&str]) -> Result<Expr> {
        let bound = self.expr(scope, expr)?;
        allow_only(expr.at, &bound, allowed)?;
        Ok(bound)
    }

    /// Binds expressions that may contain only the `allowed` placeholders.
    pub(super) fn exprs_allowing(&mut self, scope: &Scope, exprs: &[ast::Expr], allowed: &[&str]) -> Result<Vec<Expr>> {
        exprs.iter().map(|expr| self.expr_allowing(scope, expr, allowed)).collect()
    }

    /// Binds expressions without aggregates, window functions or subqueries.
    pub(super) fn plain_exprs(&mut self, scope: &Scope, exprs: &[ast::Expr]) -> Result<Vec<Expr>> {
        self.exprs_allowing(scope, exprs, &[])
    }

    /// Binds a boolean expression.
    pub(super) fn condition(&mut self, scope: &Scope, expr: &ast::Expr, allowed: &[&str]) -> Result<Expr> {
        boolean(expr.at, self.expr_allowing(scope, expr, allowed)?)
    }

    /// Binds the `ORDER BY` of a window or a pattern.
    pub(super) fn order(&mut self, scope: &Scope, keys: &[ast::Order], allowed: &[&str]) -> Result<Vec<Order>> {
        let key = |&ast::Order { ref expr, is_descending, nulls_first }| {
            Ok(Order { expr: self.expr_allowing(scope, expr, allowed)?, is_descending, nulls_first })
        };
        keys.iter().map(key).collect()
    }

    fn call(&mut self, scope: &Scope, at: Position, call: &ast::Call) -> Result<Expr> {
        let name = call.name.as_str();
        if let Some(window) = &call.over {
            return self.over(scope, at, call, window);
        }
        if self.is_aggregate(name) {
            return self.aggregate(scope, at, call, &[SUBQUERY], &mut Self::aggregate_placeholder);
        }
        if call.is_distinct || call.filter.is_some() {
            return at.fail(format!("{name} is not an aggregate function; leave out DISTINCT and FILTER"));
        }

        let mut arguments = self.exprs(scope, &call.arguments)?;
        convert_by_content(scope, name, &mut arguments);

        // A user-defined function hides a built-in scalar function of the same name.
        if let Some(function) = self.catalog.function(name) {
            return self.user_call(at, function, arguments, false);
        }
        if let Some(window) = self.group_window(at, name, &arguments)? {
            return Ok(window);
        }
        if let Some(value) = self.pattern_function(at, name, &arguments)? {
            return Ok(value);
        }

        match name {
            "GROUPING" | "GROUPING_ID" => Ok(placeholder(GROUPING, 0, arguments, Type::BigInt)),
            "GROUP_ID" if arguments.is_empty() => Ok(placeholder(GROUPING, GROUP_ID, arguments, Type::BigInt)),
            _ if OVER_ONLY.contains(&name) => at.fail(format!("{name} needs OVER (PARTITION BY … ORDER BY …)")),
            _ => scalar_call(at, name, arguments).map_err(|error| self.with_function_advice(at, name, error)),
        }
    }

    /// Improves the error of a failed call, if the function is misspelled or belongs to another dialect.
    fn with_function_advice(&self, at: Position, name: &str, error: Error) -> Error {
        if is_function(name) {
            return error;
        }
        if let Some(replacement) = replacement_function(name) {
            return at.error(format!("there is no function {name}; use {replacement}"));
        }

        let declared = self.catalog.function_names();
        let candidates = declared.iter().map(String::as_str).chain(aggregates::NAMES);
        match suggestion(name, candidates) {
            Some(meant) => at.error(format!("there is no function {name}; did you mean {meant}?")),
            None => error,
        }
    }

    /// Binds a call of a user-defined function. `is_table` says whether the call is in `FROM`.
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

        let mut converted = Vec::new();
        for (index, (value, ty)) in arguments.into_iter().zip(&function.arguments).enumerate() {
            let argument = format!("argument {} of {name}", index + 1);
            self.catalog.warnings.borrow_mut().extend(lost_digits::of_argument(&argument, &value, ty));
            converted.push(assign(at, value, ty, &argument)?);
        }
        Ok(placeholder(USER_CALL, number, converted, function.result.clone()))
    }

    /// Binds a subquery in an expression. `operands` are the values on the left of `IN`.
    fn subquery(
        &mut self,
        scope: &Scope,
        kind: SubqueryKind,
        operands: &[ast::Expr],
        query: &ast::Query,
    ) -> Result<Expr> {
        let mut operands = self.exprs(scope, operands)?;
        let (rel, captured) = self.capturing(scope, |binder| Ok(binder.query(query)?.rel))?;

        let width = operands.len().max(1);
        if kind != SubqueryKind::Exists && rel.width() != width {
            return query.at.fail(format!("this subquery has {} columns; select exactly {width}", rel.width()));
        }

        // In SQL, an aggregation without GROUP BY always has one row, but its operator emits none for an empty input.
        // So EXISTS becomes TRUE, and `x IN (SELECT MAX(…) …)` becomes `x = (SELECT MAX(…) …)`.
        let mut subquery = Subquery { at: query.at, kind, rel };
        if subquery.is_global_aggregate() {
            if kind == SubqueryKind::Exists {
                return Ok(exprs::truth(true));
            }
            if operands.len() == 1 {
                subquery.kind = SubqueryKind::Scalar;
                operands.push(self.subquery_placeholder(subquery, captured));
                return query.at.locate(call("=", operands));
            }
        }
        Ok(self.subquery_placeholder(subquery, [operands, captured].concat()))
    }

    fn subquery_placeholder(&mut self, subquery: Subquery, arguments: Vec<Expr>) -> Expr {
        let ty = if subquery.kind == SubqueryKind::Scalar { subquery.rel.column(0).ty } else { Type::Boolean };
        let number = self.subqueries.len();
        self.subqueries.push(subquery);
        placeholder(SUBQUERY, number, arguments, ty)
    }
}
