//! Binds one `SELECT`. Its operators are stacked in SQL's order of evaluation: `FROM`, `WHERE`, aggregation, `HAVING`,
//! window functions, set-returning functions, the projection, and finally `DISTINCT` and `ORDER BY`.

use super::binder::{Binder, Calls, Column, Names, Query, Scope, find_column};
use super::column_names::column_name;
use crate::error::{Result, fail, sqlstate, unsupported, with_offset};
use crate::plan::{Expr, Operator, Plan, Slots};
use crate::pushdown;
use crate::syntax::ast::{self, Kind, Order, Select};
use crate::values::types::Type;

/// The bound clauses that are evaluated after `WHERE`.
struct Clauses {
    columns: Vec<Column>,
    group_keys: Vec<Expr>,
    having: Option<Expr>,
    order: Vec<Order<Expr>>,
    distinct: Vec<Expr>,
}

/// Checks that an expression has a single value in each group.
///
/// A column is also allowed if its table's primary key is grouped. It is then added to the grouping keys, because stored
/// keys can be NULL or differ by less than a microsecond, and such rows must not be merged.
fn check_grouped(expr: &Expr, group_keys: &mut Vec<Expr>, names: &Names) -> Result<()> {
    if group_keys.contains(expr) {
        return Ok(());
    }
    let Some(slot) = expr.as_column() else {
        return expr.operands.iter().try_for_each(|operand| check_grouped(operand, group_keys, names));
    };

    let is_this_column = |column: &Expr| column.as_column() == Some(slot);
    if group_keys.iter().any(is_this_column) {
        return Ok(());
    }

    // A slot that belongs to none of these tables is an outer column or the result of a call.
    for table in &names.tables {
        let Some((name, column)) = table.columns.iter().find(|(_, column)| is_this_column(column)) else { continue };

        let is_primary_key_grouped = !table.key.is_empty() && table.key.iter().all(|part| group_keys.contains(part));
        if !is_primary_key_grouped {
            let advice = "must appear in the GROUP BY clause or be used in an aggregate function";
            return fail(sqlstate::GROUPING_ERROR, format!("column \"{}.{name}\" {advice}", table.name));
        }
        group_keys.push(column.clone());
        break;
    }
    Ok(())
}

impl<'a> Binder<'a> {
    /// Binds a `SELECT` together with the `ORDER BY` that follows it.
    pub fn select(&mut self, select: &'a Select, order: &'a [Order<ast::Expr>]) -> Result<Query> {
        let (mut plan, names) = match &select.from {
            // The empty scope separates the lateral scopes of this `FROM` from those of an enclosing one.
            Some(from) => self.with_scope(Scope::Select(Names::default()), |binder| binder.relation(from))?,
            None => (Plan::unit(), Names::default()),
        };

        let allowed = Calls {
            aggregates: Some(Vec::new()),
            windows: Some(Vec::new()),
            sets: Some(Vec::new()),
            named_windows: &select.windows,
        };
        let (mut clauses, calls) = self.with_scope(Scope::Select(names.clone()), |binder| {
            binder.with_calls(allowed, |binder| {
                let columns = binder.items(select, &names)?;
                if let Some(filter) = &select.filter {
                    let (condition, _) = binder.with_calls(Calls::default(), |binder| binder.condition(filter))?;
                    pushdown::filter(&mut plan, condition);
                }
                binder.clauses(select, order, columns, &names)
            })
        })?;

        // In PostgreSQL, the result of this combination depends on the plan that it chooses.
        let has_distinct_on = select.distinct.as_ref().is_some_and(|on| !on.is_empty());
        if has_distinct_on && calls.sets.as_ref().is_some_and(|calls| !calls.is_empty()) {
            return unsupported("DISTINCT ON together with a set-returning function; move the function into FROM");
        }

        let is_recursive_term =
            matches!(self.scopes.last(), Some(Scope::Recursion(..))) && !plan.free_slots().is_empty();
        if is_recursive_term && calls.aggregates.as_ref().is_some_and(|calls| !calls.is_empty()) {
            return fail(
                sqlstate::INVALID_RECURSION,
                "aggregate functions are not allowed in a recursive query's recursive term",
            );
        }

        let plan = plan_calls(plan, &mut clauses, calls, &names)?;
        Ok(self.plan_output(plan, select, clauses))
    }

    /// Adds the projection, `DISTINCT` and `ORDER BY`.
    fn plan_output(&mut self, plan: Plan, select: &Select, clauses: Clauses) -> Query {
        let Clauses { mut columns, mut order, mut distinct, .. } = clauses;
        let typed_columns = columns.iter_mut().map(|(_, column)| column).filter(|column| column.ty != Type::Unknown);
        let sort_keys = order.iter_mut().map(|key| &mut key.expr);
        let plan = self.project(plan, typed_columns.chain(sort_keys).chain(&mut distinct));

        let deduplicate = |plan: Plan| plan.then(Operator::Distinct(distinct), Vec::new());
        let sort = |plan: Plan| {
            if order.is_empty() { plan } else { plan.then(Operator::Sort { order, limit: None }, Vec::new()) }
        };
        let plan = match select.distinct.as_deref() {
            None => sort(plan),
            Some([]) => sort(deduplicate(plan)),
            // `DISTINCT ON` keeps the first row in sort order.
            Some(_) => deduplicate(sort(plan)),
        };
        Query { plan, columns }
    }

    /// Binds the select list, and expands each `*`.
    fn items(&mut self, select: &'a Select, names: &Names) -> Result<Vec<Column>> {
        let mut columns = Vec::new();
        for (expr, alias) in &select.items {
            let expanded = match &expr.kind {
                Kind::Star(None) if names.tables.is_empty() => {
                    return fail(sqlstate::SYNTAX_ERROR, "SELECT * needs a table");
                }
                Kind::Star(None) => names.columns.clone(),
                Kind::Star(Some(table)) => with_offset(expr.offset, self.table(table))?.columns.clone(),
                _ if alias.is_none() && column_name(expr) == "*" => {
                    return with_offset(expr.offset, unsupported("a column that is named after a *; add an alias"));
                }
                _ => vec![(alias.clone().unwrap_or_else(|| column_name(expr).to_owned()), self.expr(expr)?)],
            };
            columns.extend(expanded.into_iter().map(|(name, column)| (name, self.mark_used(column))));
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
        // An aggregate in a window definition makes this a grouped query, even if the window is never used.
        for (_, window) in &select.windows {
            self.exprs(&window.partition)?;
            self.order(&window.order)?;
        }

        let having = select.having.as_ref().map(|having| self.condition(having)).transpose()?;
        let order = self.order_of_output(order, &mut columns)?;
        let group_keys = select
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
                return fail(
                    sqlstate::INVALID_COLUMN_REFERENCE,
                    "for SELECT DISTINCT, ORDER BY expressions must appear in select list",
                );
            }
        } else if order.iter().take(distinct.len()).any(|key| !distinct.contains(&key.expr)) {
            return fail(
                sqlstate::INVALID_COLUMN_REFERENCE,
                "SELECT DISTINCT ON expressions must match initial ORDER BY expressions",
            );
        }
        Ok(Clauses { columns, group_keys, having, order, distinct })
    }

    /// Binds the `ORDER BY` of a query.
    pub fn order_of_output(
        &mut self,
        order: &'a [Order<ast::Expr>],
        columns: &mut [Column],
    ) -> Result<Vec<Order<Expr>>> {
        order.iter().map(|key| Ok(key.with_expr(self.output_or_expr(&key.expr, columns, &[])?))).collect()
    }

    /// Binds a sort or grouping key, which may be the position or the name of an output column. A name in `inputs`
    /// takes precedence, as `GROUP BY` requires.
    fn output_or_expr(&mut self, key: &'a ast::Expr, outputs: &mut [Column], inputs: &[Column]) -> Result<Expr> {
        let position = match &key.kind {
            Kind::Number(digits)
                if let Some(number) = digits.parse().ok().filter(|number| (1..=outputs.len()).contains(number)) =>
            {
                Some(number - 1)
            }
            Kind::Number(_) | Kind::String(_) | Kind::Bool(_) | Kind::Null => {
                return with_offset(
                    key.offset,
                    fail(sqlstate::INVALID_COLUMN_REFERENCE, "a constant here has to be a position in the select list"),
                );
            }
            Kind::Name(parts) if parts.len() == 1 && find_column(inputs, &parts[0])?.is_none() => {
                find_column(outputs, &parts[0])?.and(outputs.iter().position(|(name, _)| *name == parts[0]))
            }
            _ => None,
        };

        let expr = match position {
            Some(index) => outputs[index].1.clone(),
            None => self.expr(key)?,
        };
        let expr = with_offset(key.offset, self.comparable(expr))?;

        // An untyped literal has just become text, and the output column must agree.
        if let Some(index) = position {
            outputs[index].1 = expr.clone();
        }
        Ok(expr)
    }
}

/// Adds the operators for aggregation, `HAVING`, window functions and set-returning functions.
fn plan_calls(mut plan: Plan, clauses: &mut Clauses, calls: Calls<'_>, names: &Names) -> Result<Plan> {
    let Clauses { columns, group_keys, having, order, distinct } = clauses;

    let mut after_grouping = Vec::new();
    for (call, slot) in calls.windows.unwrap_or_default() {
        after_grouping.push((Operator::Window(call.into()), vec![slot]));
    }
    let (set_calls, set_slots): (Vec<_>, Vec<_>) = calls.sets.into_iter().flatten().unzip();
    if !set_calls.is_empty() {
        after_grouping.push((Operator::Expand(set_calls), set_slots));
    }

    let (aggregates, aggregate_slots): (Vec<_>, Vec<_>) = calls.aggregates.into_iter().flatten().unzip();
    let is_grouped = !aggregates.is_empty() || !group_keys.is_empty() || having.is_some();
    if is_grouped {
        let later_slots: Slots = after_grouping.iter().flat_map(|(_, slots)| slots.clone()).collect();
        let reads_later_call =
            group_keys.iter().chain(&*having).any(|expr| !expr.slots_read().is_disjoint(&later_slots));
        let groups_by_aggregate =
            group_keys.iter().flat_map(Expr::slots_read).any(|slot| aggregate_slots.contains(&slot));
        if reads_later_call || groups_by_aggregate {
            return fail(
                sqlstate::GROUPING_ERROR,
                "GROUP BY or HAVING contains a function that is evaluated only after that clause; move it into a \
                 subquery",
            );
        }

        let outputs = columns.iter().map(|(_, column)| column);
        let sort_keys = order.iter().map(|key| &key.expr);
        let later_exprs = after_grouping.iter().flat_map(|(operator, _)| operator.exprs());
        for expr in outputs.chain(sort_keys).chain(&*distinct).chain(&*having).chain(later_exprs) {
            check_grouped(expr, group_keys, names)?;
        }

        plan = plan.then(Operator::Aggregate { keys: std::mem::take(group_keys), calls: aggregates }, aggregate_slots);
        plan = plan.then(Operator::Filter(Vec::from_iter(having.take())), Vec::new());
    }

    for (operator, slots) in after_grouping {
        plan = plan.then(operator, slots);
    }
    Ok(plan)
}
