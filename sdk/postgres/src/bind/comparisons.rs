//! Operators, above all those that compare: values, rows, and a value with many others.

use super::binder::Binder;
use super::expressions::subquery;
use crate::error::{Result, SYNTAX, fail};
use crate::functions::overload::missing;
use crate::plan::{EQUAL, Expr, ExprKind, Operator};
use crate::syntax::ast::{self, Kind, Order, SubqueryKind};
use crate::values::types::Type;
use crate::values::value::Value;

/// Each field adds a level to the comparison.
const ROW_FIELDS_MAX: usize = 32;

fn comparison(operator: &str) -> Option<ExprKind> {
    match operator {
        "=" | "<>" | "<" | "<=" | ">" | ">=" => {
            Some(ExprKind::Compare(['<', '=', '>'].map(|sign| operator.contains(sign))))
        }
        "is" => Some(ExprKind::NotDistinct),
        _ => None,
    }
}

/// Returns the type in which two others are compared.
pub fn compared_type(operator: &str, types: [Type; 2]) -> Result<Type> {
    match Type::common(types.into_iter()) {
        Ok(Type::Float4) if types.iter().any(|of| !matches!(of, Type::Float4 | Type::Unknown)) => Ok(Type::Float8),
        Ok(Type::Varchar) => Ok(Type::Text),
        Ok(Type::Name) if !types.contains(&Type::Unknown) => Ok(Type::Text),
        Ok(of) if of.check_comparable().is_ok() => Ok(of),
        _ if types.iter().all(|of| of.category() == 'S') => Ok(Type::Text),
        _ => missing(operator, &types),
    }
}

impl<'a> Binder<'a> {
    pub fn operator(&mut self, name: &str, operands: &'a [ast::Expr]) -> Result<Expr> {
        let logical = [("and", ExprKind::And), ("or", ExprKind::Or), ("not", ExprKind::Not)];
        if let Some((_, kind)) = logical.into_iter().find(|(word, _)| *word == name) {
            let conditions = operands.iter().map(|operand| self.condition(operand)).collect::<Result<_>>()?;
            return Ok(self.test(kind, conditions));
        }
        match (name, operands) {
            ("collate", [operand]) => match self.expr(operand)? {
                text if text.of == Type::Unknown || text.of.category() == 'S' => Ok(text),
                other => missing(name, &[other.of]),
            },
            ("is null", [operand]) => {
                let operand = self.expr(operand)?;
                let null = Expr::constant(Value::Null, operand.of);
                Ok(self.test(ExprKind::NotDistinct, vec![operand, null]))
            }
            ("between", [value, low, high]) => self.conditional(|binder| {
                let bounds = vec![binder.written_binary(">=", value, low)?, binder.written_binary("<=", value, high)?];
                Ok(binder.test(ExprKind::And, bounds))
            }),
            ("in", [value, query @ ast::Expr { kind: Kind::Subquery(SubqueryKind::Scalar, _), .. }]) => {
                self.quantified("=", false, value, query)
            }
            ("in", [value, items @ ..]) => self.in_list(value, items),
            (_, [left, right]) => self.written_binary(name, left, right),
            _ => self.exprs(operands).and_then(|operands| self.function(name, operands)),
        }
    }

    fn written_binary(&mut self, operator: &str, left: &'a ast::Expr, right: &'a ast::Expr) -> Result<Expr> {
        if let (Kind::Row(left), Kind::Row(right), Some(_)) = (&left.kind, &right.kind, comparison(operator)) {
            if left.len() != right.len() {
                return fail(SYNTAX, "unequal number of entries in row expressions");
            }
            if left.len() > ROW_FIELDS_MAX {
                return fail("54011", format!("a row comparison can have at most {ROW_FIELDS_MAX} fields"));
            }
            let mut pairs: Vec<_> = self.exprs(left)?.into_iter().zip(self.exprs(right)?).collect();
            let last = pairs
                .pop()
                .map_or_else(|| missing(operator, &[]), |(left, right)| self.binary(operator, left, right))?;
            return pairs.into_iter().try_rfold(last, |rest, pair| self.compare_rows(operator, pair, rest));
        }
        let [left, right] = [self.expr(left)?, self.expr(right)?];
        self.binary(operator, left, right)
    }

    /// Compares rows by their first fields, and by the comparison of the others.
    fn compare_rows(&mut self, operator: &str, (left, right): (Expr, Expr), rest: Expr) -> Result<Expr> {
        let first = self.binary(operator, left.clone(), right.clone())?;
        Ok(match operator {
            "=" | "is" => self.test(ExprKind::And, vec![first, rest]),
            "<>" => self.test(ExprKind::Or, vec![first, rest]),
            _ => self.binary("=", left, right).map(|equal| self.test(ExprKind::Case, vec![equal, rest, first]))?,
        })
    }

    pub fn binary(&mut self, operator: &str, left: Expr, right: Expr) -> Result<Expr> {
        let types = [left.of, right.of];
        // A text can be joined with any single value. Beside bytes, a literal would be bytes too.
        let joins_text = operator == "||"
            && types.iter().any(|of| of.turns_into(Type::Text))
            && types.iter().all(|of| of.element().is_none() && *of != Type::Bytea);
        let shared = match comparison(operator) {
            Some(_) => Some(compared_type(operator, types)?),
            None if matches!(operator, "@>" | "<@" | "&&") => Some(compared_type(operator, types)?),
            None if operator == "||" && types.iter().any(|of| of.element().is_some()) => {
                Some(compared_type(operator, types)?)
            }
            None => joins_text.then_some(Type::Text),
        };
        let operands = match shared {
            Some(of) => vec![self.cast(left, of)?, self.cast(right, of)?],
            None if operator == "[]" && right.of == Type::Unknown => vec![left, self.cast(right, Type::Int4)?],
            None => vec![left, right],
        };
        match comparison(operator) {
            Some(kind) => Ok(self.test(kind, operands)),
            None => self.function(operator, operands),
        }
    }

    /// As in PostgreSQL, several items without columns of this query get one type, and the others are compared one by one.
    fn in_list(&mut self, value: &'a ast::Expr, items: &'a [ast::Expr]) -> Result<Expr> {
        if matches!(value.kind, Kind::Row(_)) {
            let tests = items.iter().map(|item| self.written_binary("=", value, item)).collect::<Result<_>>()?;
            return Ok(self.test(ExprKind::Or, tests));
        }
        let value = self.expr(value)?;
        let items = self.exprs(items)?;
        let outer = self.slots_without_own_columns();
        let (mut fixed, others): (Vec<_>, Vec<_>) = items.into_iter().partition(|item| item.reads().is_subset(&outer));
        let mut tests = Vec::new();
        if let Ok(of) = Type::common([&value].into_iter().chain(&fixed).map(|expr| expr.of))
            && fixed.len() > 1
            && !of.is_array()
        {
            let items = fixed.drain(..).map(|item| self.coerced(item, of)).collect::<Result<_>>()?;
            let array = self.array(items, of)?;
            tests.push(self.with_elements("=", false, value.clone(), array)?);
        }
        for item in fixed.into_iter().chain(others) {
            tests.push(self.binary("=", value.clone(), item)?);
        }
        Ok(self.test(ExprKind::Or, tests))
    }

    pub fn quantified(
        &mut self,
        operator: &str,
        is_all: bool,
        left: &'a ast::Expr,
        right: &'a ast::Expr,
    ) -> Result<Expr> {
        if (operator, is_all) == ("<>", true) {
            return self.quantified("=", false, left, right).map(|any| self.test(ExprKind::Not, vec![any]));
        }
        let value = self.expr(left)?;
        let Kind::Subquery(SubqueryKind::Scalar, query) = &right.kind else {
            return self.expr(right).and_then(|array| self.with_elements(operator, is_all, value, array));
        };
        let (plan, column) = self.one_column(query)?;
        if (operator, is_all) != ("=", false) {
            let of = column.of.array()?;
            return self.with_elements(operator, is_all, value, subquery(SubqueryKind::Array, plan, column, of));
        }
        let of = compared_type(operator, [value.of, column.of])?;
        let column = self.cast(column, of)?;
        let order = vec![Order { expr: column.clone(), is_descending: false, nulls_first: false }];
        let sorted = plan.then(Operator::Sort { order, needed: None }, Vec::new());
        let operands = vec![self.cast(value, of)?, subquery(SubqueryKind::Array, sorted, column, Type::AnyArray)];
        Ok(self.test(ExprKind::Member, operands))
    }

    fn with_elements(&mut self, operator: &str, is_all: bool, value: Expr, mut array: Expr) -> Result<Expr> {
        if array.of == Type::Unknown {
            array = self.cast(array, compared_type(operator, [value.of, Type::Unknown])?.array()?)?;
        }
        let Some(element) = array.of.element() else {
            return fail("42809", "ANY and ALL need an array on their right side");
        };
        let of = compared_type(operator, [value.of, element])?;
        let value = self.cast(value, of)?;
        if comparison(operator) == Some(EQUAL) && !is_all {
            let array = self.cast(array, of.array()?)?;
            let sorted = self.apply("sorted", vec![array], Type::AnyArray, |a, _| {
                let mut items = a[0].non_null().map(|array| array.array().to_vec());
                items.iter_mut().for_each(|items| items.sort_unstable());
                Ok(items.into())
            });
            return Ok(self.test(ExprKind::Member, vec![value, sorted]));
        }
        let slots = [self.new_slot(), self.new_slot()];
        let test = self.binary(operator, Expr::column(slots[0], of), Expr::column(slots[1], element))?;
        let test = self.coerced(test, Type::Bool)?;
        Ok(self.test(ExprKind::Quantified { slots, is_all }, vec![value, array, test]))
    }
}
