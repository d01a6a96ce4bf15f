//! Evaluates expressions.

use super::executor::Machine;
use crate::error::{Result, fail};
use crate::plan::{Callee, Constant, Expr, ExprKind, Row, Subquery};
use crate::syntax::ast::SubqueryKind;
use crate::values::value::Value;
use crate::values::{casts, text};

/// Maximum number of results that a subquery remembers.
const RESULTS_MAX: usize = 4_096;

impl Machine<'_> {
    pub fn eval_all<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) -> Result<Row> {
        exprs.into_iter().map(|expr| self.eval(expr)).collect()
    }

    pub fn all_hold(&mut self, conditions: &[Expr]) -> Result<bool> {
        self.each(conditions, |machine, condition| Ok(matches!(machine.eval(condition)?, Value::Bool(true))))
    }

    /// Returns the value of a column or a constant without a copy.
    #[inline(always)]
    pub fn borrowed<'v>(&'v self, expr: &'v Expr) -> Option<&'v Value> {
        match &expr.kind {
            ExprKind::Column(slot) => Some(&self.slots[*slot]),
            ExprKind::Constant(Constant(value)) => Some(value),
            _ => None,
        }
    }

    #[inline]
    pub fn eval(&mut self, expr: &Expr) -> Result<Value> {
        match self.borrowed(expr) {
            Some(value) => Ok(value.clone()),
            None => self.compute(expr),
        }
    }

    fn compute(&mut self, Expr { kind, operands, of, modifier }: &Expr) -> Result<Value> {
        Ok(match kind {
            ExprKind::Column(slot) => self.slots[*slot].clone(),
            ExprKind::Constant(Constant(value)) => value.clone(),
            ExprKind::Parameter(number) => return fail("42P02", format!("there is no parameter ${}", number + 1)),
            ExprKind::Call(callee) => text::fitted(self.call(callee, operands)?, *of)?,
            ExprKind::Cast => {
                casts::modified(casts::cast(self.eval(&operands[0])?, operands[0].of, *of, self.context)?, *modifier)?
            }
            ExprKind::Output => self
                .eval(&operands[0])?
                .non_null()
                .map(|it| text::write(it, operands[0].of, self.context))
                .transpose()?
                .into(),
            ExprKind::Compare(holds) => match [self.eval(&operands[0])?, self.eval(&operands[1])?] {
                [Value::Null, _] | [_, Value::Null] => Value::Null,
                [left, right] => holds[(left.cmp(&right) as isize + 1) as usize].into(),
            },
            ExprKind::NotDistinct => (self.eval(&operands[0])? == self.eval(&operands[1])?).into(),
            ExprKind::Not => self.eval(&operands[0])?.non_null().map(|value| !value.boolean()).into(),
            ExprKind::And => self.junction(true, operands, Self::eval)?,
            ExprKind::Or => self.junction(false, operands, Self::eval)?,
            ExprKind::Case => {
                for (result, condition) in operands.chunks(2).filter_map(<[Expr]>::split_last) {
                    if self.all_hold(condition)? {
                        return self.eval(result);
                    }
                }
                Value::Null
            }
            ExprKind::Coalesce => {
                operands.iter().map(|it| self.eval(it)).find(|it| *it != Ok(Value::Null)).transpose()?.into()
            }
            ExprKind::Quantified { slots, is_all } => {
                let [value, Value::Array(items)] = [self.eval(&operands[0])?, self.eval(&operands[1])?] else {
                    return Ok(Value::Null);
                };
                self.slots[slots[0]] = value;
                self.junction(*is_all, &items, |machine, item| {
                    machine.slots[slots[1]] = item.clone();
                    machine.eval(&operands[2])
                })?
            }
            ExprKind::Member => match [self.eval(&operands[0])?, self.eval(&operands[1])?] {
                [_, Value::Array(items)] if items.is_empty() => false.into(),
                [Value::Null, _] | [_, Value::Null] => Value::Null,
                [value, items] if items.array().binary_search(&value).is_ok() => true.into(),
                [_, items] => items.array().last().and_then(Value::non_null).map(|_| false).into(),
            },
            ExprKind::Subquery(subquery) => self.remembered(subquery, operands)?,
        })
    }

    fn call(&mut self, callee: &Callee, operands: &[Expr]) -> Result<Value> {
        let arguments: &[Value] = match operands {
            [only] => &[self.eval(only)?],
            [left, right] => &[self.eval(left)?, self.eval(right)?],
            _ => &self.eval_all(operands)?,
        };
        if callee.takes_nulls || !arguments.iter().any(Value::is_null) {
            (callee.body)(arguments, self.context)
        } else {
            Ok(Value::Null)
        }
    }

    /// `AND` or `OR`, with three values.
    fn junction<T>(
        &mut self,
        is_and: bool,
        items: &[T],
        test: impl Fn(&mut Self, &T) -> Result<Value>,
    ) -> Result<Value> {
        let mut result = is_and.into();
        for item in items {
            match test(self, item)? {
                Value::Null => result = Value::Null,
                value if value.boolean() != is_and => return Ok(value),
                _ => {}
            }
        }
        Ok(result)
    }

    fn remembered(&mut self, subquery: &Subquery, outer: &[Expr]) -> Result<Value> {
        let key = self.eval_all(outer)?;
        if let Some(known) = subquery.results.borrow().get(&key) {
            return Ok(known.clone());
        }
        let result = self.subquery(subquery)?;
        // Other values can be equal, and yet be spelled differently.
        let is_exact =
            key.iter().all(|value| matches!(value, Value::Null | Value::Bool(_) | Value::Int(_) | Value::Text(_)));
        if is_exact && subquery.results.borrow().len() < RESULTS_MAX {
            subquery.results.borrow_mut().insert(key, result.clone());
        }
        Ok(result)
    }

    fn subquery(&mut self, Subquery { kind, plan, column, .. }: &Subquery) -> Result<Value> {
        let mut values = Vec::new();
        self.run(plan, &mut |machine| {
            if *kind == SubqueryKind::Scalar && !values.is_empty() {
                return fail("21000", "more than one row returned by a subquery used as an expression");
            }
            values.push(machine.eval(column)?);
            Ok(*kind != SubqueryKind::Exists)
        })?;
        Ok(match kind {
            SubqueryKind::Scalar => values.pop().into(),
            SubqueryKind::Exists => (!values.is_empty()).into(),
            SubqueryKind::Array => values.into(),
        })
    }
}
