//! The names that are in scope, and the conversions between types.

use std::collections::BTreeSet;

use crate::context::Context;
use crate::error::{MISMATCH, Result, fail, unsupported};
use crate::functions::overload::Body;
use crate::plan::{Aggregate, Callee, Expr, ExprKind, Operator, Plan, Slot, Slots, WindowCall};
use crate::run::executor::Machine;
use crate::syntax::ast::{self, CommonTable, Window};
use crate::values::types::{NO_MODIFIER, Type};
use crate::values::value::Value;
use crate::values::{casts, text};

pub type Column = (String, Expr);

pub struct Query {
    pub plan: Plan,
    /// Slots of the plan. Only a literal or a parameter of unknown type stands for itself, so that a union can give it one.
    pub columns: Vec<Column>,
}

#[derive(Clone)]
pub struct Table {
    pub name: String,
    /// Missing unless it is a relation that goes by its own name.
    pub schema: Option<String>,
    pub columns: Vec<Column>,
    /// The columns that decide all others.
    pub key: Vec<Expr>,
}

#[derive(Clone, Default)]
pub struct Names {
    pub tables: Vec<Table>,
    /// Those of `*`, which can be named without their table.
    pub columns: Vec<Column>,
}

/// The calls that operators of a `SELECT` compute, each with its slot. A list is missing where such a call is not allowed.
#[derive(Default)]
pub struct Calls<'a> {
    pub aggregates: Option<Vec<(Aggregate, Slot)>>,
    pub windows: Option<Vec<(WindowCall, Slot)>>,
    pub sets: Option<Vec<(Expr, Slot)>>,
    pub named_windows: &'a [(String, Window<ast::Expr>)],
}

pub enum Scope<'a> {
    Select(Names),
    /// The left side of a join, while its right side is bound.
    Lateral(Names),
    With(&'a CommonTable),
    /// A recursive table within its own query, with its columns and the slot of its newest rows. The first side has none.
    Recursion(&'a CommonTable, Option<(Vec<Column>, Slot)>),
}

pub struct Binder<'a> {
    pub machine: Machine<'a>,
    /// Literals keep the meaning that they had then.
    pub when_prepared: &'a Context<'a>,
    pub scopes: Vec<Scope<'a>>,
    pub calls: Calls<'a>,
    pub parameter_types: Vec<Type>,
    /// Missing if the statement is only described.
    pub arguments: Option<Vec<Value>>,
    pub stored_tables: BTreeSet<usize>,
}

pub fn find_column<'c>(columns: &'c [Column], name: &str) -> Result<Option<&'c Expr>> {
    let mut found = columns.iter().filter(|(known, _)| known == name).map(|(_, expr)| expr);
    match found.next() {
        Some(first) if found.any(|other| other != first) => {
            fail("42702", format!("column reference \"{name}\" is ambiguous"))
        }
        first => Ok(first),
    }
}

pub fn slots_of(columns: &[Column]) -> Vec<Slot> {
    columns.iter().filter_map(|(_, column)| column.as_column()).collect()
}

pub fn common_modifier<'e>(exprs: impl IntoIterator<Item = &'e Expr>) -> i32 {
    exprs
        .into_iter()
        .map(|expr| expr.modifier)
        .reduce(|a, b| if a == b { a } else { NO_MODIFIER })
        .unwrap_or(NO_MODIFIER)
}

impl<'a> Binder<'a> {
    pub fn new_slot(&mut self) -> Slot {
        self.machine.slots.push(Value::Null);
        self.machine.is_used.push(true);
        self.machine.slots.len() - 1
    }

    pub fn new_column(&mut self, of: Type, modifier: i32) -> Expr {
        Expr { modifier, ..Expr::column(self.new_slot(), of) }
    }

    pub fn used(&mut self, column: Expr) -> Expr {
        column.reads().into_iter().for_each(|slot| self.machine.is_used[slot] = true);
        column
    }

    pub fn within<T>(&mut self, scope: Scope<'a>, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.scopes.push(scope);
        let bound = bind(self);
        self.scopes.pop();
        bound
    }

    /// Binds something that sees only this many of the outermost scopes.
    pub fn outside<T>(&mut self, count: usize, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let hidden = self.scopes.split_off(count);
        let bound = bind(self);
        self.scopes.extend(hidden);
        bound
    }

    pub fn with_calls<T>(
        &mut self,
        calls: Calls<'a>,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Calls<'a>)> {
        let outer = std::mem::replace(&mut self.calls, calls);
        let bound = bind(self);
        Ok((bound?, std::mem::replace(&mut self.calls, outer)))
    }

    /// Returns the innermost first.
    pub fn visible(&self) -> impl Iterator<Item = &Names> {
        self.scopes.iter().rev().filter_map(|scope| match scope {
            Scope::Select(names) | Scope::Lateral(names) => Some(names),
            Scope::With(_) | Scope::Recursion(..) => None,
        })
    }

    /// Returns the slots of outer queries, and of the calls that name no column of this one.
    pub fn slots_without_own_columns(&self) -> Slots {
        let tables = self.visible().skip(1).flat_map(|names| &names.tables);
        let mut slots: Slots = tables.flat_map(|table| &table.columns).flat_map(|(_, column)| column.reads()).collect();
        let windows = self.calls.windows.iter().flatten().map(|((_, call), slot)| (call, slot));
        for (call, slot) in self.calls.aggregates.iter().flatten().map(|(call, slot)| (call, slot)).chain(windows) {
            if call.exprs().all(|expr| expr.reads().is_subset(&slots)) {
                slots.insert(*slot);
            }
        }
        slots
    }

    /// Binds an expression whose parts are computed only for some rows, so that none may return rows of its own.
    pub fn conditional(&mut self, bind: impl FnOnce(&mut Self) -> Result<Expr>) -> Result<Expr> {
        let sets = self.calls.sets.take();
        let bound = bind(self);
        self.calls.sets = sets;
        bound
    }

    pub fn table(&self, parts: &[String]) -> Result<&Table> {
        let is_named = |table: &&Table| match parts {
            [name] => table.name == *name,
            [schema, name] => table.name == *name && table.schema.as_ref() == Some(schema),
            _ => false,
        };
        let found = self.visible().flat_map(|names| &names.tables).find(is_named);
        found.map_or_else(|| fail("42P01", format!("missing FROM-clause entry for table \"{}\"", parts.join("."))), Ok)
    }

    pub fn column(&mut self, parts: &[String]) -> Result<Expr> {
        let found = match parts {
            [name] => self.visible().find_map(|names| find_column(&names.columns, name).transpose()).transpose()?,
            [table @ .., name] => find_column(&self.table(table)?.columns, name)?,
            [] => None,
        };
        if let Some(column) = found.cloned() {
            return Ok(self.used(column));
        }
        if self.table(parts).is_ok() {
            return unsupported("a whole row as a value; select its columns individually");
        }
        let mut known = self.visible().flat_map(|names| &names.columns).map(|(name, _)| name);
        let meant =
            known.find(|name| parts.last().is_some_and(|last| last != *name && last.eq_ignore_ascii_case(name)));
        let hint = meant.map(|name| format!("; write \"{name}\", in double quotes")).unwrap_or_default();
        fail("42703", format!("column \"{}\" does not exist{hint}", parts.join(".")))
    }

    /// Computes an expression of constants at once. One that fails stays, since no row may ever reach it.
    pub fn folded(&mut self, expr: Expr) -> Expr {
        let is_constant = expr.operands.iter().all(|operand| operand.as_constant().is_some());
        let value = is_constant.then(|| self.machine.eval(&expr).ok()).flatten();
        value.map(|value| Expr { modifier: expr.modifier, ..Expr::constant(value, expr.of) }).unwrap_or(expr)
    }

    pub fn test(&mut self, kind: ExprKind, operands: Vec<Expr>) -> Expr {
        self.folded(Expr::new(kind, operands, Type::Bool))
    }

    /// Calls a function that has no overloads, and that gets nulls too.
    pub fn apply(&mut self, name: &str, operands: Vec<Expr>, of: Type, body: Body) -> Expr {
        self.folded(Expr::new(ExprKind::Call(Callee { name: name.to_owned(), body, takes_nulls: true }), operands, of))
    }

    /// Converts a value where no cast is written.
    pub fn coerced(&mut self, expr: Expr, to: Type) -> Result<Expr> {
        if expr.of.turns_into(to) {
            self.cast(expr, to)
        } else {
            fail(MISMATCH, format!("the expression must be of type {to}, not {}", expr.of))
        }
    }

    pub fn cast(&mut self, expr: Expr, to: Type) -> Result<Expr> {
        match (&expr.kind, expr.as_constant()) {
            _ if expr.of == to => Ok(expr),
            (ExprKind::Parameter(number), _) if expr.of == Type::Unknown => {
                match std::mem::replace(&mut self.parameter_types[*number], to) {
                    earlier if earlier == Type::Unknown || earlier == to => Ok(Expr { of: to, ..expr }),
                    _ => fail("42P08", format!("inconsistent types deduced for parameter ${}", number + 1)),
                }
            }
            (_, Some(Value::Text(literal))) if expr.of == Type::Unknown => {
                Ok(Expr::constant(text::read(literal, to, self.when_prepared)?, to))
            }
            _ if casts::exists(expr.of, to) => Ok(self.folded(Expr::new(ExprKind::Cast, vec![expr], to))),
            _ => fail("42846", format!("Millrace cannot cast type {} to {to}", expr.of)),
        }
    }

    /// Makes a text of what has no type yet.
    pub fn typed(&mut self, expr: Expr) -> Result<Expr> {
        if expr.of == Type::Unknown { self.cast(expr, Type::Text) } else { Ok(expr) }
    }

    pub fn comparable(&mut self, expr: Expr) -> Result<Expr> {
        expr.of.check_comparable().and_then(|()| self.typed(expr))
    }

    /// Converts expressions to their common type.
    pub fn unified(&mut self, exprs: Vec<Expr>) -> Result<(Vec<Expr>, Type)> {
        let of = Type::common(exprs.iter().map(|expr| expr.of))?;
        Ok((exprs.into_iter().map(|expr| self.coerced(expr, of)).collect::<Result<_>>()?, of))
    }

    /// Computes expressions in an operator, and replaces each with its slot.
    pub fn project<'e>(&mut self, plan: Plan, exprs: impl Iterator<Item = &'e mut Expr>) -> Plan {
        let mut computed = Vec::new();
        let mut slots = Vec::new();
        for expr in exprs {
            let column = self.new_column(expr.of, expr.modifier);
            slots.extend(column.as_column());
            computed.push(std::mem::replace(expr, column));
        }
        plan.then(Operator::Project(computed), slots)
    }

    /// Gives each column a type and a slot.
    pub fn settled(&mut self, Query { mut plan, mut columns }: Query) -> Result<Query> {
        if columns.iter().any(|(_, column)| column.of == Type::Unknown) {
            columns =
                columns.into_iter().map(|(name, column)| Ok((name, self.typed(column)?))).collect::<Result<_>>()?;
            plan = self.project(plan, columns.iter_mut().map(|(_, column)| column));
        }
        Ok(Query { plan, columns })
    }
}
