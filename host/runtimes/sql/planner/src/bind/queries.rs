//! `WITH`, `VALUES`, set operations, `ORDER BY` and `LIMIT`.

use sql_operators::SortKey;
use sql_operators::aggregates::Function;
use sql_operators::joins::JoinKind;
use sql_scalar::{Expr, Type, call, cast, common_type};
use sql_syntax::ast::{self, Body, SetOperator};
use sql_syntax::{Position, Result};

use super::binder::Binder;
use super::expressions::allow_only;
use super::scope::{Scope, check_unique, renamed};
use crate::catalog::Bound;
use crate::exprs::{int, renumber, test, truth};
use crate::plan::{AggregateCall, Op, Order, Rank, Rel, aggregate, distinct, filter, join, make, project, time_order};

impl Binder<'_> {
    pub fn view(&mut self, view: &ast::View) -> Result<Bound> {
        let bound = self.query(&view.query)?;
        Ok(Bound::new(bound.rel, renamed(bound.names, &view.columns)?))
    }

    /// Binds a query within another, where an order without a limit means nothing.
    pub(super) fn query(&mut self, query: &ast::Query) -> Result<Bound> {
        self.ordered_query(query, false)
    }

    pub fn outermost_query(&mut self, query: &ast::Query) -> Result<Bound> {
        self.ordered_query(query, true)
    }

    fn ordered_query(&mut self, query: &ast::Query, is_outermost: bool) -> Result<Bound> {
        let known = self.named_queries.len();
        check_unique("query", query.with.iter().map(|view| &view.name))?;
        // A named query may be used at any depth, so it cannot refer to an enclosing one.
        let levels = std::mem::take(&mut self.levels);
        let declared = query
            .with
            .iter()
            .try_for_each(|view| self.view(view).map(|bound| self.named_queries.push((view.name.text.clone(), bound))));
        self.levels = levels;
        let body = declared.and_then(|()| self.sortable_body(query));
        self.named_queries.truncate(known);
        let (Bound { mut rel, names, .. }, columns) = body?;
        let keys = query.order.iter().zip(columns);
        let mut keys: Vec<_> = keys
            .map(|(key, column)| SortKey { column, is_descending: key.is_descending, nulls_first: key.nulls_first })
            .collect();
        let order = |&SortKey { column, is_descending, nulls_first }| Order {
            expr: rel.column(column),
            is_descending,
            nulls_first,
        };
        let order: Vec<_> = keys.iter().map(order).collect();
        let mut selected = rel.all_columns()[..names.len()].to_vec();
        let at = query.order.first().map_or(query.at, |key| key.expr.at);
        let mut unsorted = None;
        if query.limit.is_some() || query.offset > 0 || is_outermost && time_order(&rel, &order).is_some() {
            rel = make(at, Op::Rank(Rank { partition: Vec::new(), order, first: 1, last: None }), vec![rel])?;
            let compare = |name, bound: u64| {
                test(name, &[&rel.column(rel.width() - 1), &int(bound.try_into().unwrap_or(i64::MAX))])
            };
            let last = query.limit.map(|limit| compare("<=", limit.saturating_add(query.offset)));
            let conditions = last.into_iter().chain([compare(">", query.offset)]).collect();
            rel = filter(rel, conditions)?;
        } else if is_outermost && !order.is_empty() {
            if !order.iter().all(|key| can_clients_sort(&key.expr.ty)) {
                return at.fail(
                    "ORDER BY without LIMIT is applied by the client, which cannot sort intervals or nested values; \
                     add a LIMIT",
                );
            }
            selected = rel.all_columns();
            unsorted = Some(at);
        }
        let is_known = |key: &&SortKey| selected.get(key.column).is_some_and(|column| can_clients_sort(&column.ty));
        keys.truncate(keys.iter().take_while(is_known).count());
        Ok(Bound { rel: project(rel, selected)?, names, order: keys, unsorted })
    }

    fn sortable_body(&mut self, query: &ast::Query) -> Result<(Bound, Vec<usize>)> {
        if let Body::Select(select) = &query.body {
            return self.select(select, &query.order);
        }
        let Bound { rel, names, .. } = self.body(query.at, &query.body)?;
        let scope = Scope::new(None, &names, rel.all_columns());
        let mut exprs = rel.all_columns().into_iter().map(|column| (query.at, column)).collect();
        let columns = query.order.iter().map(|key| self.sort_column([&scope; 2], &key.expr, names.len(), &mut exprs));
        let columns = columns.collect::<Result<_>>()?;
        let exprs =
            exprs.into_iter().map(|(at, expr)| allow_only(at, &expr, &[]).map(|()| expr)).collect::<Result<_>>()?;
        Ok((Bound::new(project(rel, exprs)?, names), columns))
    }

    fn body(&mut self, at: Position, body: &Body) -> Result<Bound> {
        match body {
            Body::Select(select) => Ok(self.select(select, &[])?.0),
            Body::Nested(query) => self.query(query),
            Body::Values(rows) => {
                let rows = rows.iter().map(|row| self.plain_exprs(&Scope::default(), row.row_values()));
                let rows = with_common_types(at, rows.collect::<Result<_>>()?)?;
                let names = (0..rows[0].len()).map(|position| format!("EXPR${position}")).collect();
                Ok(Bound::new(make(at, Op::Expand(rows), vec![make(at, Op::Unit, Vec::new())?])?, names))
            }
            Body::Set { at, operator, is_all, inputs } => {
                let inputs = inputs.iter().map(|input| self.body(*at, input)).collect::<Result<Vec<_>>>()?;
                let names = inputs[0].names.clone();
                let rows = with_common_types(*at, inputs.iter().map(|input| input.rel.all_columns()).collect())?;
                let inputs =
                    inputs.into_iter().zip(rows).map(|(input, row)| project(input.rel, row)).collect::<Result<_>>()?;
                Ok(Bound::new(set_operation(*at, *operator, *is_all, inputs)?, names))
            }
        }
    }
}

fn can_clients_sort(ty: &Type) -> bool {
    !matches!(
        ty,
        Type::DayTimeInterval
            | Type::YearMonthInterval
            | Type::Array(_)
            | Type::Multiset(_)
            | Type::Map(..)
            | Type::Row(_)
    )
}

fn with_common_types(at: Position, mut rows: Vec<Vec<Expr>>) -> Result<Vec<Vec<Expr>>> {
    let width = rows[0].len();
    if let Some(other) = rows.iter().find(|row| row.len() != width || row.is_empty()) {
        return at.fail(format!(
            "cannot combine rows with {width} and {} columns; use the same number of columns in each",
            other.len()
        ));
    }
    for column in 0..width {
        let mut types: Vec<Type> = rows.iter().map(|row| row[column].ty.clone()).collect();
        types.dedup();
        let Some(ty) = common_type(&types) else {
            let types: Vec<String> = types.iter().take(8).map(Type::to_string).collect();
            return at.fail(format!(
                "column {} has the incompatible types {}; CAST them to a common type",
                column + 1,
                types.join(" and ")
            ));
        };
        for row in &mut rows {
            row[column] = at.locate(cast(row[column].clone(), &ty))?;
        }
    }
    Ok(rows)
}

fn set_operation(at: Position, operator: SetOperator, is_all: bool, inputs: Vec<Rel>) -> Result<Rel> {
    let columns = inputs[0].all_columns();
    let width = columns.len();
    let is_except = operator == SetOperator::Except;
    if operator == SetOperator::Union {
        let union = make(at, Op::Union, inputs)?;
        return if is_all { Ok(union) } else { distinct(union) };
    }
    if !is_all {
        let equal = |column| test("IS NOT DISTINCT FROM", &[column, &renumber(column, &|position| position + width)]);
        let kind = if is_except { JoinKind::Anti } else { JoinKind::Semi };
        let sides = [distinct(inputs[0].clone())?, distinct(inputs[1].clone())?];
        return join(at, kind, sides, columns.iter().map(equal).collect());
    }
    let marked = inputs
        .into_iter()
        .zip([true, false])
        .map(|(input, is_left)| project(input, [&columns[..], &[truth(is_left), truth(!is_left)]].concat()));
    let union = make(at, Op::Union, marked.collect::<Result<_>>()?)?;
    let counts = [width, width + 1].map(|side| AggregateCall {
        function: Function::Count,
        argument: truth(true),
        filter: union.column(side),
        is_distinct: false,
        ty: Type::BigInt,
    });
    let counted = aggregate(at, union, columns.clone(), counts.into())?;
    let copies = at.locate(call(if is_except { "-" } else { "LEAST" }, counted.all_columns().split_off(width)))?;
    project(make(at, Op::Repeat(copies), vec![counted])?, columns)
}
