//! Binds calls of scalar, set-returning, aggregate and window functions.

use super::binder::{Binder, Calls, common_modifier};
use super::comparisons::compared_type;
use crate::error::{Result, fail, sqlstate, unsupported};
use crate::functions::aggregates::Function;
use crate::functions::overload::{Body, resolve, undefined_function};
use crate::functions::{join_non_null, overloads};
use crate::plan::{Aggregate, Expr, ExprKind, ScalarFunction, Slot, Slots, WindowCall};
use crate::syntax::ast::{self, Call, Kind, Order, Over, Window};
use crate::values::types::{Category, NO_MODIFIER, Type};
use crate::values::value::Value;

/// Adds a call to those of its `SELECT`, unless an equal one is there, and returns its slot.
fn register_call<T: PartialEq>(
    calls: &mut Option<Vec<(T, Slot)>>,
    call: T,
    new_slot: Slot,
    what: &str,
) -> Result<Slot> {
    let Some(calls) = calls else { return fail(sqlstate::GROUPING_ERROR, format!("{what} are not allowed here")) };
    if let Some((_, slot)) = calls.iter().find(|(known, _)| *known == call) {
        return Ok(*slot);
    }

    calls.push((call, new_slot));
    Ok(new_slot)
}

fn has_subquery(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Subquery(_)) || expr.operands.iter().any(has_subquery)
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
        _ => fail(sqlstate::INVALID_PARAMETER_VALUE, "json_build_object takes alternating text keys and values"),
    };
    Ok(format!("{{{}}}", values.chunks(2).map(member).collect::<Result<Vec<_>>>()?.join(", ")).into())
}

impl<'a> Binder<'a> {
    /// Binds any function call.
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

        // The special cases are variadic or polymorphic in ways that a list of overloads cannot express.
        let mut arguments = self.exprs(&call.arguments)?;
        let has_plain_json = |argument: &Expr| {
            argument.ty.coerces_to(Type::Numeric) || argument.ty.is_string() || argument.ty == Type::Bool
        };
        match (name.as_str(), arguments.len()) {
            ("coalesce" | "greatest" | "least", 1..) => self.choice(name, arguments),
            ("nullif", 2) => self.null_if(arguments.remove(0), arguments.remove(0)),
            ("concat", 1..) => self.concatenation(name, arguments, |args, _| Ok(join_non_null(args, "").into())),
            ("concat_ws", 2..) if arguments[0].ty.coerces_to(Type::Text) => {
                self.concatenation(name, arguments, |args, _| {
                    Ok(args[0].non_null().map(|separator| join_non_null(&args[1..], separator.text())).into())
                })
            }
            ("json_build_object", _) if arguments.iter().all(has_plain_json) => {
                Ok(self.apply(name, arguments, Type::Json, |args, _| json_object(args)))
            }
            ("pg_typeof", 1) => {
                arguments.push(Expr::constant(i64::from(arguments[0].ty.oid()), Type::Regtype));
                Ok(self.apply(name, arguments, Type::Regtype, |args, _| Ok(args[1].clone())))
            }
            ("date", 1) => self.cast(arguments.remove(0), Type::Date),
            ("array_to_string", 2) if arguments[0].ty.element().is_some_and(|ty| ty != Type::Bool) => {
                arguments[0] = self.cast(arguments[0].clone(), Type::Array(&Type::Text))?;
                self.function(name, arguments)
            }
            _ => self.function(name, arguments),
        }
    }

    /// Resolves the overload of a function or an operator, and casts the arguments to its parameter types.
    pub fn function(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        let types: Vec<_> = arguments.iter().map(|argument| argument.ty).collect();
        let overload = resolve(name, overloads(name), &types)?;
        let Some(body) = overload.body else { return undefined_function(name, &types) };

        let modifier = if name == "[]" { arguments[0].modifier } else { NO_MODIFIER };
        let result = match overload.result {
            Type::AnyArray if types.contains(&Type::Int2Vector) => return undefined_function(name, &types),
            Type::AnyArray => types[0],
            Type::AnyElement => types[0].element().unwrap_or(overload.result),
            result => result,
        };

        let convert = |(argument, to)| if to == Type::AnyArray { Ok(argument) } else { self.cast(argument, to) };
        let operands = arguments.into_iter().zip(overload.parameters).map(convert).collect::<Result<_>>()?;
        let function = ScalarFunction { name: name.to_owned(), body, takes_nulls: overload.takes_nulls };
        let call = Expr { modifier, ..Expr::new(ExprKind::Call(function), operands, result) };
        if !overload.returns_set {
            return Ok(self.fold(call));
        }

        if self.calls.sets.iter().flatten().any(|(_, slot)| call.slots_read().contains(slot)) {
            return unsupported("nested set-returning functions");
        }
        let new_slot = self.new_slot();
        Ok(Expr::column(register_call(&mut self.calls.sets, call, new_slot, "set-returning functions")?, result))
    }

    /// Binds `coalesce`, `least` or `greatest`.
    fn choice(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        let (arguments, ty) = self.unify(arguments)?;
        let modifier = common_modifier(&arguments);

        // Among equal values, such as 1.0 and 1.00, the first one is returned. NULL sorts last, so `min` skips it.
        let body: Body = match name {
            "coalesce" => return Ok(self.fold(Expr { modifier, ..Expr::new(ExprKind::Coalesce, arguments, ty) })),
            "least" => |args, _| Ok(args.iter().min().cloned().into()),
            _ => |args, _| Ok(args.iter().rev().filter_map(Value::non_null).max().cloned().into()),
        };
        ty.check_comparable()?;
        Ok(Expr { modifier, ..self.apply(name, arguments, ty, body) })
    }

    /// Rewrites `nullif(a, b)` to `CASE WHEN a = b THEN NULL ELSE a END`.
    fn null_if(&mut self, value: Expr, other: Expr) -> Result<Expr> {
        let compared = compared_type("=", [value.ty, other.ty])?;

        // The result has the left operand type of the `=` that PostgreSQL would choose. For these types it has
        // cross-type operators, such as `int2 = int8`, so the value is not converted.
        let keeps_type = matches!(value.ty, Type::Float4 | Type::Name)
            || value.ty.category() == Category::DateTime
            || (value.ty.is_integer() && compared.is_integer());
        let value = if keeps_type { value } else { self.cast(value, compared)? };

        let Expr { ty, modifier, .. } = value;
        let operands = vec![self.binary("=", value.clone(), other)?, Expr::constant(Value::Null, ty), value];
        Ok(self.fold(Expr { modifier, ..Expr::new(ExprKind::Case, operands, ty) }))
    }

    /// Binds `concat` or `concat_ws`, which convert each argument to its output text.
    fn concatenation(&mut self, name: &str, arguments: Vec<Expr>, body: Body) -> Result<Expr> {
        let mut texts = Vec::new();
        for argument in arguments {
            let argument = self.default_to_text(argument)?;
            texts.push(self.fold(Expr::new(ExprKind::Output, vec![argument], Type::Text)));
        }
        Ok(self.apply(name, texts, Type::Text, body))
    }

    fn key(&mut self, key: &'a ast::Expr) -> Result<Expr> {
        self.expr(key).and_then(|key| self.comparable(key))
    }

    /// Binds the `ORDER BY` of an aggregate or a window.
    pub fn order(&mut self, order: &'a [Order<ast::Expr>]) -> Result<Vec<Order<Expr>>> {
        order.iter().map(|key| Ok(key.with_expr(self.key(&key.expr)?))).collect()
    }

    /// Binds the parts that aggregate and window calls share.
    fn aggregate(&mut self, function: Function, call: &'a Call) -> Result<Aggregate> {
        let mut arguments = match call.arguments.as_slice() {
            [ast::Expr { kind: Kind::Star(None), .. }] if function == Function::Count => {
                vec![Expr::constant(true, Type::Bool)]
            }
            arguments => self.exprs(arguments)?,
        };
        let order = self.order(&call.order)?;

        // An ordered-set aggregate takes the values of `WITHIN GROUP (ORDER BY ...)` as its first argument.
        let is_ordered_set = matches!(function, Function::Percentile { .. } | Function::Mode);
        if call.is_within_group != is_ordered_set
            || (is_ordered_set && arguments.iter().any(|argument| !argument.slots_read().is_empty()))
        {
            return fail(
                sqlstate::WRONG_OBJECT_TYPE,
                "mode and the percentile functions require WITHIN GROUP and constant arguments; no other function \
                 accepts WITHIN GROUP",
            );
        }
        if is_ordered_set {
            arguments.splice(..0, order.iter().map(|key| key.expr.clone()));
        }

        if call.is_distinct {
            arguments.iter().try_for_each(|argument| argument.ty.check_comparable())?;
            if order.iter().any(|key| !arguments.contains(&key.expr)) {
                return fail(
                    sqlstate::INVALID_COLUMN_REFERENCE,
                    "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list",
                );
            }
        }

        let given_types: Vec<_> = arguments.iter().map(|argument| argument.ty).collect();
        let (types, result) = function.signature(&call.name, &given_types)?;
        let arguments =
            arguments.into_iter().zip(types).map(|(argument, to)| self.coerce(argument, to)).collect::<Result<_>>()?;
        let filter = call.filter.as_ref().map(|filter| self.condition(filter)).transpose()?;
        Ok(Aggregate { function, arguments, is_distinct: call.is_distinct, order, filter, result })
    }

    fn aggregate_call(&mut self, function: Function, call: &'a Call) -> Result<Expr> {
        if matches!(function, Function::Window(_)) {
            return fail(sqlstate::WRONG_OBJECT_TYPE, format!("window function {} requires an OVER clause", call.name));
        }
        let (aggregate, _) = self.with_calls(Calls::default(), |binder| binder.aggregate(function, call))?;

        // In SQL, an aggregate of only outer columns belongs to the outer query, which is not implemented. A subquery
        // can name such columns in an unused CTE, where `slots_read` does not see them.
        let slots_read: Slots = aggregate.exprs().flat_map(Expr::slots_read).collect();
        let own_columns = self.visible().take(1).flat_map(|names| &names.tables).flat_map(|table| &table.columns);
        let own_slots: Slots = own_columns.flat_map(|(_, column)| column.slots_read()).collect();
        let may_hide_columns = self.visible().count() > 1 && aggregate.exprs().any(has_subquery);
        if (!slots_read.is_empty() || may_hide_columns) && slots_read.is_disjoint(&own_slots) {
            return unsupported("an aggregate that refers only to columns of an outer query");
        }
        let result = aggregate.result;
        let new_slot = self.new_slot();
        Ok(Expr::column(register_call(&mut self.calls.aggregates, aggregate, new_slot, "aggregate functions")?, result))
    }

    fn window_call(&mut self, function: Function, call: &'a Call, over: &'a Over) -> Result<Expr> {
        let definition = match over {
            Over::Window(window) => window,
            Over::Named(name) => match self.calls.named_windows.iter().find(|(known, _)| known == name) {
                Some((_, window)) => window,
                None => return fail(sqlstate::UNDEFINED_OBJECT, format!("window \"{name}\" does not exist")),
            },
        };
        if call.is_distinct
            || !call.order.is_empty()
            || (call.filter.is_some() && matches!(function, Function::Window(_)))
        {
            return unsupported("DISTINCT, ORDER BY or FILTER in this window function");
        }

        // A window call may contain aggregates, as in `sum(count(*)) OVER ()`, but no other window calls.
        let allowed = Calls { aggregates: self.calls.aggregates.take(), ..Calls::default() };
        let (bound, inner) = self.with_calls(allowed, |binder| {
            let aggregate = binder.aggregate(function, call)?;
            let partition = definition.partition.iter().map(|key| binder.key(key)).collect::<Result<_>>()?;
            let window = Window { partition, order: binder.order(&definition.order)?, frame: definition.frame };
            Ok(WindowCall { window, call: aggregate })
        })?;
        self.calls.aggregates = inner.aggregates;
        let result = bound.call.result;
        let new_slot = self.new_slot();
        Ok(Expr::column(register_call(&mut self.calls.windows, bound, new_slot, "window functions")?, result))
    }
}
