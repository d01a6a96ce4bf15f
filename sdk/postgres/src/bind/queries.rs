//! `WITH`, set operations, `VALUES` and `LIMIT`.

use std::collections::BTreeSet;

use super::binder::{Binder, Calls, Names, Query, Scope, common_modifier, slots_of};
use super::from::renamed;
use crate::error::{BAD_ARGUMENT, MISMATCH, Result, SYNTAX, fail, located, unsupported};
use crate::plan::{Expr, Operator, Plan, Slot};
use crate::syntax::ast::{self, Body, CommonTable, SetOperator};
use crate::values::types::{NO_MODIFIER, Type};
use crate::values::value::Value;

impl<'a> Binder<'a> {
    pub fn query(&mut self, query: &'a ast::Query) -> Result<Query> {
        self.open_query(query).and_then(|query| self.settled(query))
    }

    /// Leaves the types of literal columns open.
    fn open_query(&mut self, query: &'a ast::Query) -> Result<Query> {
        let outer = self.scopes.len();
        let mut names = BTreeSet::new();
        if let Some(name) = query.with.iter().map(|table| &table.alias.name).find(|name| !names.insert(*name)) {
            return fail("42712", format!("WITH query name \"{name}\" specified more than once"));
        }
        // With `RECURSIVE`, a table hides outer ones of its name also from those before it.
        self.scopes.extend(query.with.iter().filter(|it| it.is_recursive).map(|it| Scope::Recursion(it, None)));
        self.scopes.extend(query.with.iter().map(Scope::With));
        let (bound, _) = self.with_calls(Calls::default(), |binder| {
            let sorted = match &query.body {
                Body::Select(select) => binder.select(select, &query.order)?,
                body if query.order.is_empty() => binder.body(body)?,
                body => {
                    let Query { plan, mut columns } = binder.body(body).and_then(|body| binder.settled(body))?;
                    let scope = Scope::Select(Names { tables: Vec::new(), columns: columns.clone() });
                    let order = binder.within(scope, |binder| binder.order_of_output(&query.order, &mut columns))?;
                    Query { plan: plan.then(Operator::Sort { order, needed: None }, Vec::new()), columns }
                }
            };
            binder.limited(sorted, query)
        })?;
        self.scopes.truncate(outer);
        Ok(bound)
    }

    fn limited(&mut self, Query { mut plan, columns }: Query, query: &'a ast::Query) -> Result<Query> {
        let offset = self.row_count(query.offset.as_ref())?.unwrap_or(0);
        let count = self.row_count(query.limit.as_ref())?;
        if let Operator::Sort { needed, .. } = &mut plan.operator {
            *needed = count.map(|count| count.saturating_add(offset));
        }
        if offset > 0 || count.is_some() {
            plan = plan.then(Operator::Limit { offset, count }, Vec::new());
        }
        Ok(Query { plan, columns })
    }

    fn row_count(&mut self, written: Option<&'a ast::Expr>) -> Result<Option<usize>> {
        let Some(written) = written else { return Ok(None) };
        let count = self.expr(written)?;
        let count = if count.of.is_number() { self.cast(count, Type::Int8) } else { self.coerced(count, Type::Int8) }?;
        match count.as_constant() {
            Some(Value::Int(..0)) => fail(BAD_ARGUMENT, "LIMIT and OFFSET must not be negative"),
            Some(count) => Ok(count.non_null().map(|count| usize::try_from(count.int()).unwrap_or(usize::MAX))),
            None if self.arguments.is_none() => Ok(None),
            None => located(written.at, unsupported("a LIMIT or OFFSET that is not constant")),
        }
    }

    fn body(&mut self, body: &'a Body) -> Result<Query> {
        match body {
            Body::Select(select) => self.select(select, &[]),
            Body::Nested(query) => self.open_query(query),
            Body::Values(rows) => {
                let mut rows = self.within(Scope::Select(Names::default()), |binder| {
                    rows.iter().map(|row| binder.exprs(row)).collect::<Result<Vec<_>>>()
                })?;
                let columns: Vec<_> =
                    (1..).map(|number| format!("column{number}")).zip(self.stacked(&mut rows)?).collect();
                Ok(Query { plan: Plan::leaf(Operator::Values(rows), slots_of(&columns)), columns })
            }
            Body::Set { operator, is_all, sides } => {
                let sides = [self.body(&sides[0])?, self.body(&sides[1])?];
                self.set_operation(*operator, *is_all, sides, None)
            }
        }
    }

    /// Converts rows to the common types of their columns, and returns new columns of those.
    fn stacked(&mut self, rows: &mut [Vec<Expr>]) -> Result<Vec<Expr>> {
        if rows.iter().any(|row| row.len() != rows[0].len()) {
            return fail(
                SYNTAX,
                "all rows of VALUES, and both sides of a set operation, need the same number of columns",
            );
        }
        let width = rows[0].len();
        let column = |at: usize| {
            let (cells, of) = self.unified(rows.iter().map(|row| row[at].clone()).collect())?;
            let column = self.new_column(of, common_modifier(&cells));
            rows.iter_mut().zip(cells).for_each(|(row, cell)| row[at] = cell);
            Ok(column)
        };
        (0..width).map(column).collect()
    }

    fn set_operation(
        &mut self,
        operator: SetOperator,
        is_all: bool,
        sides: [Query; 2],
        working: Option<Slot>,
    ) -> Result<Query> {
        let mut exprs = sides.each_ref().map(|side| side.columns.iter().map(|(_, column)| column.clone()).collect());
        let columns: Vec<_> =
            sides[0].columns.iter().map(|(name, _)| name.clone()).zip(self.stacked(&mut exprs)?).collect();
        if (operator, is_all) != (SetOperator::Union, true) {
            columns.iter().try_for_each(|(_, column)| column.of.check_comparable())?;
        }
        if working.is_some() && columns.iter().zip(&sides[0].columns).any(|(all, first)| all.1.of != first.1.of) {
            return fail(
                MISMATCH,
                "the non-recursive term of a recursive query must have the column types of the overall result; add a \
                 cast",
            );
        }
        let operator = Operator::Set { operator, is_all, is_recursive: working.is_some(), columns: exprs };
        let slots = slots_of(&columns).into_iter().chain(working).collect();
        Ok(Query { plan: Plan { operator, inputs: sides.map(|side| side.plan).into(), slots }, columns })
    }

    /// Plans a table of `WITH` anew for each use. All read the same rows, and no function is random.
    pub fn common_table(&mut self, name: &str) -> Result<Option<Query>> {
        let is_meant = |scope: &Scope<'a>| matches!(scope, Scope::With(table) | Scope::Recursion(table, _) if table.alias.name == name);
        let Some(at) = self.scopes.iter().rposition(is_meant) else { return Ok(None) };
        let query = match &mut self.scopes[at] {
            &mut Scope::With(table) if table.is_recursive => self.outside(at, |binder| binder.recursive(table))?,
            &mut Scope::With(table) => renamed(self.outside(at, |binder| binder.query(&table.query))?, &table.alias)?,
            Scope::Recursion(_, rows @ Some(_)) => {
                let (first, working) = rows.take().unwrap_or_default();
                let columns: Vec<_> =
                    first.into_iter().map(|(name, it)| (name, self.new_column(it.of, NO_MODIFIER))).collect();
                Query {
                    plan: Plan::leaf(Operator::Rows(Expr::column(working, Type::AnyArray)), slots_of(&columns)),
                    columns,
                }
            }
            _ => {
                return fail(
                    "42P19",
                    format!(
                        "\"{name}\" can be referenced only after its definition, or once in its own recursive term after UNION"
                    ),
                );
            }
        };
        Ok(Some(query))
    }

    fn recursive(&mut self, table: &'a CommonTable) -> Result<Query> {
        let ast::Query { with, body, order, limit, offset } = &table.query;
        let is_bare = with.is_empty() && order.is_empty() && limit.is_none() && offset.is_none();
        let ordinary = |binder: &mut Self| {
            renamed(binder.within(Scope::Recursion(table, None), |binder| binder.query(&table.query))?, &table.alias)
        };
        let (Body::Set { operator: SetOperator::Union, is_all, sides }, true) = (body, is_bare) else {
            return ordinary(self);
        };
        let first = self.within(Scope::Recursion(table, None), |binder| binder.body(&sides[0]))?;
        let first = renamed(self.settled(first)?, &table.alias)?;
        let working = self.new_slot();
        let next = self
            .within(Scope::Recursion(table, Some((first.columns.clone(), working))), |binder| binder.body(&sides[1]))?;
        if !next.plan.free().contains(&working) {
            return ordinary(self);
        }
        self.set_operation(SetOperator::Union, *is_all, [first, next], Some(working))
    }
}
