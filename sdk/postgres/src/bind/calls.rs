//! Calls of functions, of aggregates and of window functions.

use super::binder::{Binder, Calls, common_modifier};
use super::comparisons::compared_type;
use crate::error::{BAD_ARGUMENT, GROUPING, Result, fail, unsupported};
use crate::functions::aggregates::Function;
use crate::functions::overload::{Body, choose, missing};
use crate::functions::overloads;
use crate::plan::{Aggregate, Callee, Expr, ExprKind, Slot, Slots};
use crate::syntax::ast::{self, Call, Kind, Order, Over, Window};
use crate::values::types::{NO_MODIFIER, Type};
use crate::values::value::Value;

/// Adds a call to those of its `SELECT`, unless an equal one is there, and returns its slot.
fn slot_among<T: PartialEq>(calls: &mut Option<Vec<(T, Slot)>>, call: T, free: Slot, what: &str) -> Result<Slot> {
    let Some(calls) = calls else { return fail(GROUPING, format!("{what} are not allowed here")) };
    Ok(calls.iter().find(|(known, _)| *known == call).map(|(_, slot)| *slot).unwrap_or_else(|| {
        calls.push((call, free));
        free
    }))
}

fn has_subquery(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Subquery(_)) || expr.operands.iter().any(has_subquery)
}

fn joined(values: &[Value], separator: &str) -> String {
    values.iter().filter_map(Value::non_null).map(Value::text).collect::<Vec<_>>().join(separator)
}

fn json_object(values: &[Value]) -> Result<Value> {
    let json = |value: &Value| match value {
        Value::Bool(value) => value.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Numeric(number) => number.to_string(),
        Value::Text(text) => serde_json::Value::from(&**text).to_string(),
        _ => "null".to_owned(),
    };
    let member = |pair: &[Value]| match pair {
        [name @ Value::Text(_), value] => Ok(format!("{} : {}", json(name), json(value))),
        _ => fail(BAD_ARGUMENT, "json_build_object takes alternating text keys and values"),
    };
    Ok(format!("{{{}}}", values.chunks(2).map(member).collect::<Result<Vec<_>>>()?.join(", ")).into())
}

impl<'a> Binder<'a> {
    pub fn call(&mut self, call: &'a Call) -> Result<Expr> {
        let Call { name, is_distinct, order, filter, over, .. } = call;
        if let Some(function) = Function::named(name) {
            return match over {
                Some(over) => self.window_call(function, call, over),
                None => self.aggregate_call(function, call),
            };
        }
        if *is_distinct || !order.is_empty() || filter.is_some() || over.is_some() {
            return unsupported(format_args!("{name} as an aggregate or window function"));
        }
        let mut arguments = self.exprs(&call.arguments)?;
        let has_plain_json = |it: &Expr| it.of.turns_into(Type::Numeric) || it.of.is_string() || it.of == Type::Bool;
        match (name.as_str(), arguments.len()) {
            ("coalesce" | "greatest" | "least", 1..) => self.choice(name, arguments),
            ("nullif", 2) => self.null_if(arguments.remove(0), arguments.remove(0)),
            ("concat", 1..) => self.concatenation(name, arguments, |a, _| Ok(joined(a, "").into())),
            ("concat_ws", 2..) if arguments[0].of.turns_into(Type::Text) => {
                self.concatenation(name, arguments, |a, _| {
                    Ok(a[0].non_null().map(|by| joined(&a[1..], by.text())).into())
                })
            }
            ("json_build_object", _) if arguments.iter().all(has_plain_json) => {
                Ok(self.apply(name, arguments, Type::Json, |a, _| json_object(a)))
            }
            ("pg_typeof", 1) => {
                arguments.push(Expr::constant(i64::from(arguments[0].of.id()), Type::Regtype));
                Ok(self.apply(name, arguments, Type::Regtype, |a, _| Ok(a[1].clone())))
            }
            ("date", 1) => self.cast(arguments.remove(0), Type::Date),
            ("array_to_string", 2) if arguments[0].of.element().is_some_and(|of| of != Type::Bool) => {
                arguments[0] = self.cast(arguments[0].clone(), Type::Array(&Type::Text))?;
                self.function(name, arguments)
            }
            _ => self.function(name, arguments),
        }
    }

    pub fn function(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        let types: Vec<_> = arguments.iter().map(|argument| argument.of).collect();
        let chosen = choose(name, overloads(name), &types)?;
        let Some(body) = chosen.body else { return missing(name, &types) };
        let modifier = if name == "[]" { arguments[0].modifier } else { NO_MODIFIER };
        let result = match chosen.result {
            Type::AnyArray if types.contains(&Type::Int2Vector) => return missing(name, &types),
            Type::AnyArray => types[0],
            Type::AnyElement => types[0].element().unwrap_or(chosen.result),
            result => result,
        };
        let convert = |(argument, to)| if to == Type::AnyArray { Ok(argument) } else { self.cast(argument, to) };
        let operands = arguments.into_iter().zip(chosen.parameters).map(convert).collect::<Result<_>>()?;
        let callee = Callee { name: name.to_owned(), body, takes_nulls: chosen.takes_nulls };
        let call = Expr { modifier, ..Expr::new(ExprKind::Call(callee), operands, result) };
        if !chosen.returns_rows {
            return Ok(self.folded(call));
        }
        if self.calls.sets.iter().flatten().any(|(_, slot)| call.reads().contains(slot)) {
            return unsupported("nested set-returning functions");
        }
        let free = self.new_slot();
        Ok(Expr::column(slot_among(&mut self.calls.sets, call, free, "set-returning functions")?, result))
    }

    fn choice(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        let (arguments, of) = self.unified(arguments)?;
        let modifier = common_modifier(&arguments);
        // The first of equal values wins, which shows in a scale.
        let body: Body = match name {
            "coalesce" => return Ok(self.folded(Expr { modifier, ..Expr::new(ExprKind::Coalesce, arguments, of) })),
            "least" => |a, _| Ok(a.iter().min().cloned().into()),
            _ => |a, _| Ok(a.iter().rev().filter_map(Value::non_null).max().cloned().into()),
        };
        of.check_comparable().map(|()| Expr { modifier, ..self.apply(name, arguments, of, body) })
    }

    /// The result has the type that PostgreSQL's `=` takes on its left. It has such operators for some pairs of types.
    fn null_if(&mut self, value: Expr, other: Expr) -> Result<Expr> {
        let compared = compared_type("=", [value.of, other.of])?;
        let is_kept = matches!(value.of, Type::Float4 | Type::Name)
            || value.of.category() == 'D'
            || (value.of.is_integer() && compared.is_integer());
        let value = if is_kept { value } else { self.cast(value, compared)? };
        let Expr { of, modifier, .. } = value;
        let operands = vec![self.binary("=", value.clone(), other)?, Expr::constant(Value::Null, of), value];
        Ok(self.folded(Expr { modifier, ..Expr::new(ExprKind::Case, operands, of) }))
    }

    fn concatenation(&mut self, name: &str, arguments: Vec<Expr>, body: Body) -> Result<Expr> {
        let texts = arguments
            .into_iter()
            .map(|it| self.typed(it).map(|it| self.folded(Expr::new(ExprKind::Output, vec![it], Type::Text))));
        let texts = texts.collect::<Result<_>>()?;
        Ok(self.apply(name, texts, Type::Text, body))
    }

    fn key(&mut self, key: &'a ast::Expr) -> Result<Expr> {
        self.expr(key).and_then(|key| self.comparable(key))
    }

    pub fn order(&mut self, order: &'a [Order<ast::Expr>]) -> Result<Vec<Order<Expr>>> {
        order.iter().map(|key| Ok(key.of(self.key(&key.expr)?))).collect()
    }

    fn aggregate(&mut self, function: Function, call: &'a Call) -> Result<Aggregate> {
        let mut arguments = match call.arguments.as_slice() {
            [ast::Expr { kind: Kind::Star(None), .. }] if function == Function::Count => {
                vec![Expr::constant(true, Type::Bool)]
            }
            written => self.exprs(written)?,
        };
        let order = self.order(&call.order)?;
        let is_of_order = matches!(function, Function::Percentile { .. } | Function::Mode);
        if call.is_within_group != is_of_order || (is_of_order && arguments.iter().any(|it| !it.reads().is_empty())) {
            return fail(
                "42809",
                "mode and the percentile functions require WITHIN GROUP and constant arguments; no other function \
                 accepts WITHIN GROUP",
            );
        }
        arguments.splice(..0, order.iter().filter(|_| is_of_order).map(|key| key.expr.clone()));
        if call.is_distinct {
            arguments.iter().try_for_each(|argument| argument.of.check_comparable())?;
            if order.iter().any(|key| !arguments.contains(&key.expr)) {
                return fail(
                    "42P10",
                    "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list",
                );
            }
        }
        let (types, result) = function.signature(&call.name, &arguments.iter().map(|it| it.of).collect::<Vec<_>>())?;
        let arguments = arguments.into_iter().zip(types).map(|(it, to)| self.coerced(it, to)).collect::<Result<_>>()?;
        let filter = call.filter.as_ref().map(|filter| self.condition(filter)).transpose()?;
        Ok(Aggregate { function, arguments, is_distinct: call.is_distinct, order, filter, result })
    }

    fn aggregate_call(&mut self, function: Function, call: &'a Call) -> Result<Expr> {
        if matches!(function, Function::Window(_)) {
            return fail("42809", format!("window function {} requires an OVER clause", call.name));
        }
        let (aggregate, _) = self.with_calls(Calls::default(), |binder| binder.aggregate(function, call))?;
        let reads: Slots = aggregate.exprs().flat_map(Expr::reads).collect();
        let own = self.visible().take(1).flat_map(|names| &names.tables).flat_map(|table| &table.columns);
        let own: Slots = own.flat_map(|(_, column)| column.reads()).collect();
        // It would belong to the outer query, even for a column that only an unused table of `WITH` names.
        let may_hide_columns = self.visible().count() > 1 && aggregate.exprs().any(has_subquery);
        if (!reads.is_empty() || may_hide_columns) && reads.is_disjoint(&own) {
            return unsupported("an aggregate that refers only to columns of an outer query");
        }
        let result = aggregate.result;
        let free = self.new_slot();
        Ok(Expr::column(slot_among(&mut self.calls.aggregates, aggregate, free, "aggregate functions")?, result))
    }

    fn window_call(&mut self, function: Function, call: &'a Call, over: &'a Over) -> Result<Expr> {
        let written = match over {
            Over::Window(window) => window,
            Over::Named(name) => match self.calls.named_windows.iter().find(|(known, _)| known == name) {
                Some((_, window)) => window,
                None => return fail("42704", format!("window \"{name}\" does not exist")),
            },
        };
        if call.is_distinct
            || !call.order.is_empty()
            || (call.filter.is_some() && matches!(function, Function::Window(_)))
        {
            return unsupported("DISTINCT, ORDER BY or FILTER in this window function");
        }
        let allowed = Calls { aggregates: self.calls.aggregates.take(), ..Calls::default() };
        let (bound, inner) = self.with_calls(allowed, |binder| {
            let aggregate = binder.aggregate(function, call)?;
            let partition = written.partition.iter().map(|key| binder.key(key)).collect::<Result<_>>()?;
            Ok((Window { partition, order: binder.order(&written.order)?, frame: written.frame }, aggregate))
        })?;
        self.calls.aggregates = inner.aggregates;
        let result = bound.1.result;
        let free = self.new_slot();
        Ok(Expr::column(slot_among(&mut self.calls.windows, bound, free, "window functions")?, result))
    }
}
