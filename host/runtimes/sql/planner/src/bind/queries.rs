//! Binds the parts of a query around its `SELECT`s: `WITH`, `VALUES`, set operations, `ORDER BY` and `LIMIT`.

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
use crate::exprs::{int, shift_columns, test, truth};
use crate::plan::{AggregateCall, Op, Order, Rank, Rel, aggregate, distinct, filter, join, make, project, time_order};

impl Binder<'_> {
    /// Binds a view or a common table expression, and applies its column list.
    pub fn view(&mut self, view: &ast::View) -> Result<Bound> {
        let bound = self.query(&view.query)?;
        Ok(Bound::new(bound.rel, renamed(bound.names, &view.columns)?))
    }

    /// Binds a nested query, in which `ORDER BY` has no effect without `LIMIT` or `OFFSET`.
    pub(super) fn query(&mut self, query: &ast::Query) -> Result<Bound> {
        self.ordered_query(query, false)
    }

    /// Binds the query of a statement, whose `ORDER BY` matters.
    pub fn outermost_query(&mut self, query: &ast::Query) -> Result<Bound> {
        self.ordered_query(query, true)
    }

    fn ordered_query(&mut self, query: &ast::Query, is_outermost: bool) -> Result<Bound> {
        let enclosing_count = self.named_queries.len();
        let body = self.with_clause(&query.with).and_then(|()| self.sortable_body(query));
        self.named_queries.truncate(enclosing_count);
        let (Bound { mut rel, names, .. }, sort_columns) = body?;

        let mut order = Vec::new();
        let mut client_order = Vec::new();
        for (&ast::Order { is_descending, nulls_first, .. }, column) in query.order.iter().zip(sort_columns) {
            order.push(Order { expr: rel.column(column), is_descending, nulls_first });
            client_order.push(SortKey { column, is_descending, nulls_first });
        }

        // A job can maintain a top-N, or sort by time. Any other order is left to the client.
        let at = query.order.first().map_or(query.at, |key| key.expr.at);
        let has_limit = query.limit.is_some() || query.offset > 0;
        let sorts_by_time = is_outermost && time_order(&rel, &order).is_some();

        let mut selected = rel.all_columns()[..names.len()].to_vec();
        let mut unsorted = None;
        if has_limit || sorts_by_time {
            rel = sort_and_limit(at, rel, order, query.offset, query.limit)?;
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

        // The client applies the keys up to the first that it does not receive or cannot compare.
        let is_usable = |key: &&SortKey| selected.get(key.column).is_some_and(|column| can_clients_sort(&column.ty));
        let usable_count = client_order.iter().take_while(is_usable).count();
        client_order.truncate(usable_count);

        Ok(Bound { rel: project(rel, selected)?, names, order: client_order, unsorted })
    }

    /// Brings common table expressions into scope. Each may use those before it.
    fn with_clause(&mut self, views: &[ast::View]) -> Result<()> {
        check_unique("query", views.iter().map(|view| &view.name))?;

        // They may be used at any depth of nesting, so they cannot refer to an enclosing query.
        let outer_scopes = std::mem::take(&mut self.outer_scopes);
        let result = views.iter().try_for_each(|view| {
            let bound = self.view(view)?;
            self.named_queries.push((view.name.text.clone(), bound));
            Ok(())
        });
        self.outer_scopes = outer_scopes;
        result
    }

    /// Binds a query's body, appends the sort keys that it does not select, and returns the column of each key.
    fn sortable_body(&mut self, query: &ast::Query) -> Result<(Bound, Vec<usize>)> {
        if let Body::Select(select) = &query.body {
            return self.select(select, &query.order);
        }

        let Bound { rel, names, .. } = self.body(query.at, &query.body)?;
        let scope = Scope::new(None, &names, rel.all_columns());
        let mut exprs = rel.all_columns().into_iter().map(|column| (query.at, column)).collect();
        let columns = query.order.iter().map(|key| self.sort_column([&scope; 2], &key.expr, names.len(), &mut exprs));
        let columns = columns.collect::<Result<_>>()?;

        for (at, expr) in &exprs {
            allow_only(*at, expr, &[])?;
        }
        let exprs = exprs.into_iter().map(|(_, expr)| expr).collect();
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
                let unit = make(at, Op::Unit, Vec::new())?;
                Ok(Bound::new(make(at, Op::Expand(rows), vec![unit])?, names))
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

/// Rewrites `ORDER BY`, `LIMIT` and `OFFSET` to a filter on the row number.
///
/// ```sql
/// -- Before
/// SELECT * FROM t ORDER BY x LIMIT 10 OFFSET 5
/// -- After
/// SELECT * FROM (SELECT *, ROW_NUMBER() OVER (ORDER BY x) AS n FROM t) WHERE n <= 15 AND n > 5
/// ```
fn sort_and_limit(at: Position, rel: Rel, order: Vec<Order>, offset: u64, limit: Option<u64>) -> Result<Rel> {
    let ranked = make(at, Op::Rank(Rank { partition: Vec::new(), order, first: 1, last: None }), vec![rel])?;
    let row_number = ranked.last_column();
    let compare = |operator, bound: u64| test(operator, &[&row_number, &int(bound.try_into().unwrap_or(i64::MAX))]);

    let mut conditions = Vec::new();
    if let Some(limit) = limit {
        conditions.push(compare("<=", limit.saturating_add(offset)));
    }
    conditions.push(compare(">", offset));
    filter(ranked, conditions)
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

/// Casts each column of `VALUES` or of a set operation to a type that fits all rows.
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
    match operator {
        SetOperator::Union if is_all => make(at, Op::Union, inputs),
        SetOperator::Union => distinct(make(at, Op::Union, inputs)?),
        SetOperator::Intersect if is_all => set_operation_by_counting(at, "LEAST", inputs),
        SetOperator::Intersect => set_operation_by_join(at, JoinKind::Semi, &inputs),
        SetOperator::Except if is_all => set_operation_by_counting(at, "-", inputs),
        SetOperator::Except => set_operation_by_join(at, JoinKind::Anti, &inputs),
    }
}

/// Rewrites `INTERSECT` to a semi join, or `EXCEPT` to an anti join.
///
/// ```sql
/// -- Before
/// SELECT x FROM a EXCEPT SELECT y FROM b
/// -- After
/// SELECT x FROM (SELECT DISTINCT x FROM a) ANTI JOIN (SELECT DISTINCT y FROM b) ON x IS NOT DISTINCT FROM y
/// ```
fn set_operation_by_join(at: Position, kind: JoinKind, inputs: &[Rel]) -> Result<Rel> {
    let columns = inputs[0].all_columns();
    let equal = |column| test("IS NOT DISTINCT FROM", &[column, &shift_columns(column, columns.len())]);
    let sides = [distinct(inputs[0].clone())?, distinct(inputs[1].clone())?];
    join(at, kind, sides, columns.iter().map(equal).collect())
}

/// Counts each row on both sides. The function `combine` turns the two counts into the number of copies to emit.
///
/// ```sql
/// -- Before
/// SELECT x FROM a EXCEPT ALL SELECT y FROM b
/// -- After, with each row repeated n times
/// SELECT x, COUNT(*) FILTER (WHERE in_a) - COUNT(*) FILTER (WHERE in_b) AS n
/// FROM (SELECT x, TRUE AS in_a, FALSE AS in_b FROM a UNION ALL SELECT y, FALSE, TRUE FROM b) GROUP BY x
/// ```
fn set_operation_by_counting(at: Position, combine: &str, inputs: Vec<Rel>) -> Result<Rel> {
    let columns = inputs[0].all_columns();
    let width = columns.len();

    let mut marked = Vec::new();
    for (input, is_left) in inputs.into_iter().zip([true, false]) {
        let markers = [truth(is_left), truth(!is_left)];
        marked.push(project(input, [&columns[..], &markers].concat())?);
    }
    let union = make(at, Op::Union, marked)?;

    let counts = [width, width + 1].map(|side| AggregateCall {
        function: Function::Count,
        argument: truth(true),
        filter: union.column(side),
        is_distinct: false,
        ty: Type::BigInt,
    });
    let counted = aggregate(at, union, columns.clone(), counts.into())?;

    let copies = at.locate(call(combine, counted.columns_from(width)))?;
    project(make(at, Op::Repeat(copies), vec![counted])?, columns)
}
