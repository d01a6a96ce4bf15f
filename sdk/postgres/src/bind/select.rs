//! One `SELECT`, from its tables to its order.

use super::binder::{Binder, Calls, Column, Names, Query, Scope, find_column};
use crate::error::{GROUPING, Result, SYNTAX, fail, located, unsupported};
use crate::plan::{Expr, Operator, Plan, Slots};
use crate::pushdown;
use crate::syntax::ast::{self, Body, Kind, Order, Select, SubqueryKind};
use crate::values::types::Type;

const UNNAMED: &str = "?column?";

/// The expressions of a `SELECT` after its `WHERE`.
struct Clauses {
    columns: Vec<Column>,
    keys: Vec<Expr>,
    having: Option<Expr>,
    order: Vec<Order<Expr>>,
    distinct: Vec<Expr>,
}

/// Returns the name of a column without an alias. The flag says whether it outlasts a cast.
fn name_of(expr: &ast::Expr) -> (&str, bool) {
    fn first_of(body: &Body) -> Option<&str> {
        match body {
            Body::Select(select) => {
                select.items.first().map(|(expr, alias)| alias.as_deref().unwrap_or_else(|| name_of(expr).0))
            }
            Body::Values(_) => Some("column1"),
            Body::Nested(query) => first_of(&query.body),
            Body::Set { sides, .. } => first_of(&sides[0]),
        }
    }
    let lasting = |inner| Some(name_of(inner)).filter(|(_, lasts)| *lasts);
    match &expr.kind {
        Kind::Name(parts) => (parts.last().map_or(UNNAMED, String::as_str), true),
        Kind::Star(_) => ("*", true),
        Kind::Field(_, name) => (name, true),
        Kind::Call(call) => (&call.name, true),
        Kind::Cast(operand, to) => lasting(&**operand).unwrap_or((&to.name, false)),
        Kind::Case { otherwise, .. } => otherwise.as_deref().and_then(lasting).unwrap_or(("case", false)),
        Kind::Operator(name, operands) if name == "[]" || name == "collate" => name_of(&operands[0]),
        Kind::Array(_) | Kind::Subquery(SubqueryKind::Array, _) => ("array", true),
        Kind::Subquery(SubqueryKind::Exists, _) => ("exists", true),
        Kind::Subquery(SubqueryKind::Scalar, query) => (first_of(&query.body).unwrap_or(UNNAMED), true),
        _ => (UNNAMED, false),
    }
}

/// Checks that an expression has one value in each group. A column that its table's key decides becomes a key too, since
/// stored keys can be null or finer than microseconds, and such rows must stay apart.
fn check_grouped(expr: &Expr, keys: &mut Vec<Expr>, names: &Names) -> Result<()> {
    if keys.contains(expr) {
        return Ok(());
    }
    let Some(slot) = expr.as_column() else {
        return expr.operands.iter().try_for_each(|operand| check_grouped(operand, keys, names));
    };
    let is_it = |column: &Expr| column.as_column() == Some(slot);
    for table in &names.tables {
        if let Some((name, column)) = table.columns.iter().find(|(_, it)| is_it(it) && !keys.iter().any(is_it)) {
            if table.key.is_empty() || table.key.iter().any(|it| !keys.contains(it)) {
                let advice = "must appear in the GROUP BY clause or be used in an aggregate function";
                return fail(GROUPING, format!("column \"{}.{name}\" {advice}", table.name));
            }
            keys.push(column.clone());
        }
    }
    Ok(())
}

impl<'a> Binder<'a> {
    pub fn select(&mut self, select: &'a Select, order: &'a [Order<ast::Expr>]) -> Result<Query> {
        // This scope parts the tables beside a relation from those beside this query.
        let from = select
            .from
            .as_ref()
            .map(|from| self.within(Scope::Select(Names::default()), |binder| binder.relation(from)));
        let (mut plan, names) = from.transpose()?.unwrap_or_else(|| (Plan::unit(), Names::default()));
        let allowed = Calls {
            aggregates: Some(Vec::new()),
            windows: Some(Vec::new()),
            sets: Some(Vec::new()),
            named_windows: &select.windows,
        };
        let (mut clauses, calls) = self.within(Scope::Select(names.clone()), |binder| {
            binder.with_calls(allowed, |binder| {
                let columns = binder.items(select, &names)?;
                if let Some(filter) = &select.filter {
                    pushdown::filter(
                        &mut plan,
                        binder.with_calls(Calls::default(), |binder| binder.condition(filter))?.0,
                    );
                }
                binder.clauses(select, order, columns, &names)
            })
        })?;
        // PostgreSQL decides by its plan which of the two comes first.
        if select.distinct.as_ref().is_some_and(|on| !on.is_empty()) && calls.sets.iter().any(|it| !it.is_empty()) {
            return unsupported("DISTINCT ON together with a set-returning function; move the function into FROM");
        }
        let is_recursive_part = matches!(self.scopes.last(), Some(Scope::Recursion(..))) && !plan.free().is_empty();
        if is_recursive_part && calls.aggregates.iter().any(|it| !it.is_empty()) {
            return fail("42P19", "aggregate functions are not allowed in a recursive query's recursive term");
        }
        let plan = computed(plan, &mut clauses, calls, &names)?;
        let Clauses { mut columns, mut order, mut distinct, .. } = clauses;
        let typed = columns.iter_mut().map(|(_, column)| column).filter(|column| column.of != Type::Unknown);
        let mut plan = self.project(plan, typed.chain(order.iter_mut().map(|key| &mut key.expr)).chain(&mut distinct));
        let sort = (!order.is_empty()).then_some(Operator::Sort { order, needed: None });
        let mut last = [sort, select.distinct.as_ref().map(|_| Operator::Distinct(distinct))];
        // Only `DISTINCT ON` needs its rows in order.
        if select.distinct.as_ref().is_some_and(Vec::is_empty) {
            last.reverse();
        }
        for operator in last.into_iter().flatten() {
            plan = plan.then(operator, Vec::new());
        }
        Ok(Query { plan, columns })
    }

    fn items(&mut self, select: &'a Select, names: &Names) -> Result<Vec<Column>> {
        let mut columns = Vec::new();
        for (expr, alias) in &select.items {
            let all = match &expr.kind {
                Kind::Star(None) if names.tables.is_empty() => return fail(SYNTAX, "SELECT * needs a table"),
                Kind::Star(None) => names.columns.clone(),
                Kind::Star(Some(table)) => located(expr.at, self.table(table))?.columns.clone(),
                _ if alias.is_none() && name_of(expr).0 == "*" => {
                    return located(expr.at, unsupported("a column that is named after a *; add an alias"));
                }
                _ => vec![(alias.clone().unwrap_or_else(|| name_of(expr).0.to_owned()), self.expr(expr)?)],
            };
            columns.extend(all.into_iter().map(|(name, column)| (name, self.used(column))));
        }
        Ok(columns)
    }

    fn clauses(
        &mut self,
        select: &'a Select,
        order: &'a [Order<ast::Expr>],
        mut columns: Vec<Column>,
        names: &Names,
    ) -> Result<Clauses> {
        // Even a window that no call names can make the query an aggregate.
        for (_, window) in &select.windows {
            self.exprs(&window.partition)?;
            self.order(&window.order)?;
        }
        let having = select.having.as_ref().map(|having| self.condition(having)).transpose()?;
        let order = self.order_of_output(order, &mut columns)?;
        let keys = select
            .groups
            .iter()
            .map(|key| self.output_or_expr(key, &mut columns, &names.columns))
            .collect::<Result<_>>()?;
        let mut distinct = Vec::new();
        for key in select.distinct.iter().flatten() {
            distinct.push(self.output_or_expr(key, &mut columns, &[])?);
        }
        if select.distinct.as_ref().is_some_and(Vec::is_empty) {
            for (_, column) in &mut columns {
                *column = self.comparable(column.clone())?;
                distinct.push(column.clone());
            }
            if order.iter().any(|key| !distinct.contains(&key.expr)) {
                return fail("42P10", "for SELECT DISTINCT, ORDER BY expressions must appear in select list");
            }
        } else if order.iter().take(distinct.len()).any(|key| !distinct.contains(&key.expr)) {
            return fail("42P10", "SELECT DISTINCT ON expressions must match initial ORDER BY expressions");
        }
        Ok(Clauses { columns, keys, having, order, distinct })
    }

    pub fn order_of_output(
        &mut self,
        order: &'a [Order<ast::Expr>],
        columns: &mut [Column],
    ) -> Result<Vec<Order<Expr>>> {
        order.iter().map(|key| Ok(key.of(self.output_or_expr(&key.expr, columns, &[])?))).collect()
    }

    /// Binds a key that may be the position or the name of an output column. The names in `inputs` come first.
    fn output_or_expr(&mut self, key: &'a ast::Expr, outputs: &mut [Column], inputs: &[Column]) -> Result<Expr> {
        let position = match &key.kind {
            Kind::Number(digits)
                if let Some(number) = digits.parse().ok().filter(|it| (1..=outputs.len()).contains(it)) =>
            {
                Some(number - 1)
            }
            Kind::Number(_) | Kind::String(_) | Kind::Bool(_) | Kind::Null => {
                return located(key.at, fail("42P10", "a constant here has to be a position in the select list"));
            }
            Kind::Name(parts) if parts.len() == 1 && find_column(inputs, &parts[0])?.is_none() => {
                find_column(outputs, &parts[0])?.and(outputs.iter().position(|(name, _)| *name == parts[0]))
            }
            _ => None,
        };
        let expr = position.map_or_else(|| self.expr(key), |at| Ok(outputs[at].1.clone()))?;
        let expr = located(key.at, self.comparable(expr))?;
        position.inspect(|at| outputs[*at].1 = expr.clone());
        Ok(expr)
    }
}

/// Adds the operators that compute aggregates, windows and functions that return rows.
fn computed(mut plan: Plan, clauses: &mut Clauses, calls: Calls<'_>, names: &Names) -> Result<Plan> {
    let Clauses { columns, keys, having, order, distinct } = clauses;
    let windows = calls.windows.into_iter().flatten().map(|(call, slot)| (Operator::Window(call.into()), vec![slot]));
    let (arrays, slots): (Vec<_>, _) = calls.sets.into_iter().flatten().unzip();
    let later: Vec<_> = windows.chain((!arrays.is_empty()).then_some((Operator::Expand(arrays), slots))).collect();
    let (calls, slots): (Vec<_>, Vec<_>) = calls.aggregates.into_iter().flatten().unzip();
    if !calls.is_empty() || !keys.is_empty() || having.is_some() {
        let too_late: Slots = later.iter().flat_map(|(_, slots)| slots.clone()).collect();
        if keys.iter().chain(&*having).any(|expr| !expr.reads().is_disjoint(&too_late))
            || keys.iter().flat_map(Expr::reads).any(|slot| slots.contains(&slot))
        {
            return fail(
                GROUPING,
                "GROUP BY or HAVING contains a function that is evaluated only after that clause; move it into a \
                 subquery",
            );
        }
        let outputs =
            columns.iter().map(|(_, column)| column).chain(order.iter().map(|key| &key.expr)).chain(&*distinct);
        for expr in outputs.chain(&*having).chain(later.iter().flat_map(|(operator, _)| operator.exprs())) {
            check_grouped(expr, keys, names)?;
        }
        plan = plan.then(Operator::Aggregate { keys: std::mem::take(keys), calls }, slots);
        plan = plan.then(Operator::Filter(Vec::from_iter(having.take())), Vec::new());
    }
    Ok(later.into_iter().fold(plan, |plan, (operator, slots)| plan.then(operator, slots)))
}
