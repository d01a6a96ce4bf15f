//! Literals, casts, `CASE`, arrays and subqueries.

use super::binder::{Binder, Query, common_modifier};
use crate::error::{Result, SYNTAX, fail, located, unsupported};
use crate::plan::{Expr, ExprKind, Plan, Subquery};
use crate::syntax::ast::{self, Kind, SubqueryKind, TypeName};
use crate::values::text;
use crate::values::types::Type;
use crate::values::value::Value;

pub fn subquery(kind: SubqueryKind, plan: Plan, column: Expr, of: Type) -> Expr {
    let outer = plan.free().into_iter().map(|slot| Expr::column(slot, Type::Unknown)).collect();
    let modifier = column.modifier;
    Expr {
        modifier,
        ..Expr::new(ExprKind::Subquery(Subquery { kind, plan, column, results: Default::default() }.into()), outer, of)
    }
}

impl<'a> Binder<'a> {
    pub fn exprs(&mut self, exprs: &'a [ast::Expr]) -> Result<Vec<Expr>> {
        exprs.iter().map(|expr| self.expr(expr)).collect()
    }

    pub fn condition(&mut self, expr: &'a ast::Expr) -> Result<Expr> {
        located(expr.at, self.expr(expr).and_then(|bound| self.coerced(bound, Type::Bool)))
    }

    pub fn expr(&mut self, expr: &'a ast::Expr) -> Result<Expr> {
        let bound = match &expr.kind {
            Kind::Null => Ok(Expr::constant(Value::Null, Type::Unknown)),
            Kind::Bool(value) => Ok(Expr::constant(*value, Type::Bool)),
            Kind::String(text) => Ok(Expr::constant(text.as_str(), Type::Unknown)),
            Kind::Number(digits) => match digits.parse::<i64>() {
                Ok(number) => {
                    Ok(Expr::constant(number, if i32::try_from(number).is_ok() { Type::Int4 } else { Type::Int8 }))
                }
                Err(_) => {
                    text::read(digits, Type::Numeric, self.machine.context).map(|it| Expr::constant(it, Type::Numeric))
                }
            },
            Kind::Parameter(number) => self.parameter(*number),
            Kind::Name(parts) => self.column(parts),
            Kind::Star(_) | Kind::Row(_) => unsupported("a whole row as a value"),
            Kind::Operator(name, operands) => self.operator(name, operands),
            Kind::Quantified { operator, is_all, sides } => self.quantified(operator, *is_all, &sides[0], &sides[1]),
            Kind::Call(call) if call.name == "coalesce" => self.conditional(|binder| binder.call(call)),
            Kind::Call(call) => self.call(call),
            Kind::Cast(operand, to) => self.written_cast(operand, to),
            Kind::Case { operand, arms, otherwise } => {
                self.conditional(|binder| binder.case(operand.as_deref(), arms, otherwise.as_deref()))
            }
            Kind::Subquery(kind, query) => self.subquery(*kind, query),
            Kind::Array(items) if items.is_empty() => fail("42P18", "cannot determine type of empty array"),
            Kind::Array(items) => {
                self.exprs(items).and_then(|items| self.unified(items)).and_then(|(items, of)| self.array(items, of))
            }
            Kind::Field(record, name) => {
                self.expr(record).and_then(|record| self.function(&format!(".{name}"), vec![record]))
            }
        };
        located(expr.at, bound)
    }

    fn parameter(&mut self, number: usize) -> Result<Expr> {
        self.parameter_types.resize(self.parameter_types.len().max(number + 1), Type::Unknown);
        let of = self.parameter_types[number];
        match self.arguments.as_ref().map(|values| values.get(number)) {
            None => Ok(Expr::new(ExprKind::Parameter(number), Vec::new(), of)),
            Some(Some(value)) => Ok(Expr::constant(value.clone(), of)),
            Some(None) => fail("42P02", format!("there is no parameter ${}", number + 1)),
        }
    }

    pub fn array(&mut self, items: Vec<Expr>, element: Type) -> Result<Expr> {
        let modifier = common_modifier(&items);
        Ok(Expr { modifier, ..self.apply("array", items, element.array()?, |items, _| Ok(items.to_vec().into())) })
    }

    fn written_cast(&mut self, operand: &'a ast::Expr, to: &TypeName) -> Result<Expr> {
        let (to, modifier) = Type::named(to)?;
        let cast = match (&operand.kind, to) {
            (Kind::Array(items), Type::Array(element)) => {
                let items = self.exprs(items)?.into_iter().map(|item| {
                    if item.of.is_array() { unsupported("arrays of arrays") } else { self.cast(item, *element) }
                });
                let items = items.collect::<Result<_>>()?;
                self.array(items, *element)?
            }
            _ => match self.expr(operand)? {
                // psql writes this for a table without rows, so only a row may fail.
                vector if vector.of == Type::Int2Vector && to.is_array() => {
                    self.apply("cast", vec![vector], to, |_, _| unsupported("an array that begins at 0; omit the cast"))
                }
                operand => self.cast(operand, to)?,
            },
        };
        Ok(if cast.modifier == modifier {
            cast
        } else {
            self.folded(Expr { modifier, ..Expr::new(ExprKind::Cast, vec![cast], to) })
        })
    }

    fn case(
        &mut self,
        operand: Option<&'a ast::Expr>,
        arms: &'a [[ast::Expr; 2]],
        otherwise: Option<&'a ast::Expr>,
    ) -> Result<Expr> {
        let operand = operand.map(|operand| self.expr(operand).and_then(|operand| self.typed(operand))).transpose()?;
        let mut conditions = Vec::new();
        let mut results = Vec::new();
        for [when, then] in arms {
            conditions.push(match &operand {
                Some(operand) => self.expr(when).and_then(|value| self.binary("=", operand.clone(), value))?,
                None => self.condition(when)?,
            });
            results.push(self.expr(then)?);
        }
        // The default has the first say in the type.
        results.insert(0, otherwise.map_or(Ok(Expr::constant(Value::Null, Type::Unknown)), |it| self.expr(it))?);
        let (mut results, of) = self.unified(results)?;
        let modifier = common_modifier(&results);
        let default = results.remove(0);
        let operands = conditions.into_iter().zip(results).flat_map(<[Expr; 2]>::from).chain([default]).collect();
        Ok(self.folded(Expr { modifier, ..Expr::new(ExprKind::Case, operands, of) }))
    }

    pub fn one_column(&mut self, query: &'a ast::Query) -> Result<(Plan, Expr)> {
        let Query { plan, mut columns } = self.query(query)?;
        match columns.pop().filter(|_| columns.is_empty()) {
            Some((_, column)) => Ok((plan, column)),
            None => fail(SYNTAX, "subquery must return only one column"),
        }
    }

    fn subquery(&mut self, kind: SubqueryKind, query: &'a ast::Query) -> Result<Expr> {
        if kind == SubqueryKind::Exists {
            return Ok(subquery(kind, self.query(query)?.plan, Expr::constant(true, Type::Bool), Type::Bool));
        }
        let (plan, column) = self.one_column(query)?;
        let of = if kind == SubqueryKind::Array { column.of.array()? } else { column.of };
        Ok(subquery(kind, plan, column, of))
    }
}
