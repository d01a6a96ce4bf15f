//! Binds operators, including row comparisons, `IN`, `ANY` and `ALL`.

use super::binder::Binder;
use super::expressions::subquery;
use crate::error::{Result, fail, sqlstate};
use crate::functions::overload::undefined_function;
use crate::plan::{EQUAL, Expr, ExprKind, Operator};
use crate::syntax::ast::{self, Kind, Order, SubqueryKind};
use crate::values::types::{Category, Type};
use crate::values::value::Value;

/// Each field of a row comparison adds a level of nesting to the bound expression.
const ROW_FIELDS_MAX: usize = 32;

fn comparison(operator: &str) -> Option<ExprKind> {
    match operator {
        "=" | "<>" | "<" | "<=" | ">" | ">=" => Some(ExprKind::Compare {
            if_less: operator.contains('<'),
            if_equal: operator.contains('='),
            if_greater: operator.contains('>'),
        }),
        "is" => Some(ExprKind::NotDistinct),
        _ => None,
    }
}

/// Returns the type to which both operands of a comparison are cast.
///
/// This is their common type, except where PostgreSQL's cross-type operators give a different result. For example, it
/// compares a `real` with a `numeric` as `double precision`.
pub fn compared_type(operator: &str, types: [Type; 2]) -> Result<Type> {
    match Type::common(types.into_iter()) {
        Ok(Type::Float4) if types.iter().any(|ty| !matches!(ty, Type::Float4 | Type::Unknown)) => Ok(Type::Float8),
        Ok(Type::Varchar) => Ok(Type::Text),
        Ok(Type::Name) if !types.contains(&Type::Unknown) => Ok(Type::Text),
        Ok(ty) if ty.check_comparable().is_ok() => Ok(ty),
        _ if types.iter().all(|ty| ty.category() == Category::String) => Ok(Type::Text),
        _ => undefined_function(operator, &types),
    }
}

/// Returns the type to which both operands are cast, or `None` if overload resolution decides.
fn shared_operand_type(operator: &str, types: [Type; 2]) -> Result<Option<Type>> {
    let has_array = types.iter().any(|ty| ty.element().is_some());
    let is_array_operator = matches!(operator, "@>" | "<@" | "&&") || (operator == "||" && has_array);
    if comparison(operator).is_some() || is_array_operator {
        return compared_type(operator, types).map(Some);
    }

    // Text can be concatenated with any scalar. Next to a `bytea`, however, PostgreSQL reads a literal as `bytea`.
    if operator == "||" && types.iter().any(|ty| ty.coerces_to(Type::Text)) && !types.contains(&Type::Bytea) {
        return Ok(Some(Type::Text));
    }
    Ok(None)
}

impl<'a> Binder<'a> {
    /// Binds any operator of the syntax tree.
    pub fn operator(&mut self, name: &str, operands: &'a [ast::Expr]) -> Result<Expr> {
        let logical = [("and", ExprKind::And), ("or", ExprKind::Or), ("not", ExprKind::Not)];
        if let Some((_, kind)) = logical.into_iter().find(|(word, _)| *word == name) {
            let conditions = operands.iter().map(|operand| self.condition(operand)).collect::<Result<_>>()?;
            return Ok(self.predicate(kind, conditions));
        }

        match (name, operands) {
            ("collate", [operand]) => match self.expr(operand)? {
                text if text.ty == Type::Unknown || text.ty.category() == Category::String => Ok(text),
                other => undefined_function(name, &[other.ty]),
            },
            ("is null", [operand]) => {
                let operand = self.expr(operand)?;
                let null = Expr::constant(Value::Null, operand.ty);
                Ok(self.predicate(ExprKind::NotDistinct, vec![operand, null]))
            }
            ("between", [value, low, high]) => self.without_set_functions(|binder| {
                let bounds = vec![binder.bind_binary(">=", value, low)?, binder.bind_binary("<=", value, high)?];
                Ok(binder.predicate(ExprKind::And, bounds))
            }),
            ("in", [value, query @ ast::Expr { kind: Kind::Subquery(SubqueryKind::Scalar, _), .. }]) => {
                self.quantified("=", false, value, query)
            }
            ("in", [value, items @ ..]) => self.in_list(value, items),
            (_, [left, right]) => self.bind_binary(name, left, right),
            _ => self.exprs(operands).and_then(|operands| self.function(name, operands)),
        }
    }

    /// Binds both operands of a binary operator, and then the operator.
    fn bind_binary(&mut self, operator: &str, left: &'a ast::Expr, right: &'a ast::Expr) -> Result<Expr> {
        if let (Kind::Row(left), Kind::Row(right)) = (&left.kind, &right.kind)
            && comparison(operator).is_some()
        {
            return self.compare_rows(operator, left, right);
        }

        let left = self.expr(left)?;
        let right = self.expr(right)?;
        self.binary(operator, left, right)
    }

    /// Rewrites a comparison of rows to comparisons of their fields.
    ///
    /// ```sql
    /// (a, b) =  (x, y)  -- becomes: a = x AND b = y
    /// (a, b) <> (x, y)  -- becomes: a <> x OR b <> y
    /// (a, b) <  (x, y)  -- becomes: CASE WHEN a = x THEN b < y ELSE a < x END
    /// ```
    fn compare_rows(&mut self, operator: &str, left: &'a [ast::Expr], right: &'a [ast::Expr]) -> Result<Expr> {
        if left.len() != right.len() {
            return fail(sqlstate::SYNTAX_ERROR, "unequal number of entries in row expressions");
        }
        if left.len() > ROW_FIELDS_MAX {
            return fail(
                sqlstate::TOO_MANY_COLUMNS,
                format!("a row comparison can have at most {ROW_FIELDS_MAX} fields"),
            );
        }

        // The expression is built from the last field backwards.
        let mut pairs = self.exprs(left)?.into_iter().zip(self.exprs(right)?).rev();
        let Some((left, right)) = pairs.next() else { return undefined_function(operator, &[]) };
        let mut result = self.binary(operator, left, right)?;

        for (left, right) in pairs {
            let this_field = self.binary(operator, left.clone(), right.clone())?;
            result = match operator {
                "=" | "is" => self.predicate(ExprKind::And, vec![this_field, result]),
                "<>" => self.predicate(ExprKind::Or, vec![this_field, result]),
                _ => {
                    let is_tie = self.binary("=", left, right)?;
                    self.predicate(ExprKind::Case, vec![is_tie, result, this_field])
                }
            };
        }
        Ok(result)
    }

    /// Applies a binary operator to bound operands.
    pub fn binary(&mut self, operator: &str, left: Expr, right: Expr) -> Result<Expr> {
        let operands = match shared_operand_type(operator, [left.ty, right.ty])? {
            Some(ty) => vec![self.cast(left, ty)?, self.cast(right, ty)?],
            None if operator == "[]" && right.ty == Type::Unknown => vec![left, self.cast(right, Type::Int4)?],
            None => vec![left, right],
        };

        match comparison(operator) {
            Some(kind) => Ok(self.predicate(kind, operands)),
            None => self.function(operator, operands),
        }
    }

    /// Binds `value IN (items)`. As in PostgreSQL, the items that read no column of this query are coerced to a common
    /// type, and the others are compared separately: `x IN (1, 2.5, y)` becomes `x = ANY (ARRAY[1, 2.5]) OR x = y`.
    fn in_list(&mut self, value: &'a ast::Expr, items: &'a [ast::Expr]) -> Result<Expr> {
        if matches!(value.kind, Kind::Row(_)) {
            let tests = items.iter().map(|item| self.bind_binary("=", value, item)).collect::<Result<_>>()?;
            return Ok(self.predicate(ExprKind::Or, tests));
        }
        let value = self.expr(value)?;
        let items = self.exprs(items)?;
        let outer = self.slots_without_own_columns();
        let (mut invariant, others): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|item| item.slots_read().is_subset(&outer));

        let mut tests = Vec::new();
        if let Ok(ty) = Type::common([&value].into_iter().chain(&invariant).map(|expr| expr.ty))
            && invariant.len() > 1
            && !ty.is_array()
        {
            let items = invariant.drain(..).map(|item| self.coerce(item, ty)).collect::<Result<_>>()?;
            let array = self.array(items, ty)?;
            tests.push(self.compare_with_elements("=", false, value.clone(), array)?);
        }
        for item in invariant.into_iter().chain(others) {
            tests.push(self.binary("=", value.clone(), item)?);
        }
        Ok(self.predicate(ExprKind::Or, tests))
    }

    /// Binds `left operator ANY (right)` or `ALL`, where `right` is an array or a subquery.
    pub fn quantified(
        &mut self,
        operator: &str,
        is_all: bool,
        left: &'a ast::Expr,
        right: &'a ast::Expr,
    ) -> Result<Expr> {
        // `NOT (x = ANY (...))` is equivalent, and can use a binary search.
        if (operator, is_all) == ("<>", true) {
            return self.quantified("=", false, left, right).map(|any| self.predicate(ExprKind::Not, vec![any]));
        }

        let value = self.expr(left)?;
        let Kind::Subquery(SubqueryKind::Scalar, query) = &right.kind else {
            return self.expr(right).and_then(|array| self.compare_with_elements(operator, is_all, value, array));
        };
        let (plan, column) = self.one_column(query)?;
        if (operator, is_all) != ("=", false) {
            let ty = column.ty.array()?;
            return self.compare_with_elements(
                operator,
                is_all,
                value,
                subquery(SubqueryKind::Array, plan, column, ty),
            );
        }

        // `x IN (SELECT c ...)` becomes a binary search in `ARRAY(SELECT c ... ORDER BY c)`, which is memoized.
        let ty = compared_type(operator, [value.ty, column.ty])?;
        let column = self.cast(column, ty)?;
        let order = vec![Order { expr: column.clone(), is_descending: false, nulls_first: false }];
        let sorted = plan.then(Operator::Sort { order, limit: None }, Vec::new());
        let operands = vec![self.cast(value, ty)?, subquery(SubqueryKind::Array, sorted, column, Type::AnyArray)];
        Ok(self.predicate(ExprKind::Member, operands))
    }

    /// Compares a value with any or all elements of an array.
    fn compare_with_elements(&mut self, operator: &str, is_all: bool, value: Expr, mut array: Expr) -> Result<Expr> {
        if array.ty == Type::Unknown {
            array = self.cast(array, compared_type(operator, [value.ty, Type::Unknown])?.array()?)?;
        }

        let Some(element) = array.ty.element() else {
            return fail(sqlstate::WRONG_OBJECT_TYPE, "ANY and ALL need an array on their right side");
        };

        let ty = compared_type(operator, [value.ty, element])?;
        let value = self.cast(value, ty)?;
        if comparison(operator) == Some(EQUAL) && !is_all {
            let array = self.cast(array, ty.array()?)?;
            let sorted = self.apply("sorted", vec![array], Type::AnyArray, |args, _| {
                let Value::Array(items) = &args[0] else { return Ok(Value::Null) };
                let mut items = items.to_vec();
                items.sort_unstable();
                Ok(items.into())
            });
            return Ok(self.predicate(ExprKind::Member, vec![value, sorted]));
        }

        let value_slot = self.new_slot();
        let element_slot = self.new_slot();
        let test = self.binary(operator, Expr::column(value_slot, ty), Expr::column(element_slot, element))?;
        let test = self.coerce(test, Type::Bool)?;
        Ok(self.predicate(ExprKind::Quantified { value_slot, element_slot, is_all }, vec![value, array, test]))
    }
}
