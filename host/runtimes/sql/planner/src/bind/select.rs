//! Binds one `SELECT`. The plan applies its clauses in SQL's logical order: `FROM`, `WHERE`, `GROUP BY`, `HAVING`,
//! window functions, `QUALIFY`, the select list, `DISTINCT`.

use std::collections::BTreeSet;

use sql_scalar::{Expr, Type};
use sql_syntax::ast::{self, ExprKind};
use sql_syntax::{Position, Result};

use super::binder::Binder;
use super::expressions::{allow_only, boolean};
use super::over::BEFORE_OVER;
use super::scope::Scope;
use crate::catalog::Bound;
use crate::exprs::{AGGREGATE, OVER, SUBQUERY, calls, conjuncts, constant, field, truth};
use crate::plan::{Op, Rel, distinct, expand_subqueries, filter, filter_with_subqueries, make, project};

const COLUMNS_MAX: usize = 2_000;

/// Bound expressions, each with the position for its errors.
type LocatedExprs = Vec<(Position, Expr)>;

/// Returns `name`, or if that is taken, the first free one of `name0`, `name1` and so on.
fn unused_name(names: &[String], name: String) -> String {
    if !names.contains(&name) {
        return name;
    }

    let suffixes: BTreeSet<&str> = names.iter().filter_map(|taken| taken.strip_prefix(&name)).collect();
    let mut number = 0;
    while suffixes.contains(number.to_string().as_str()) {
        number += 1;
    }
    format!("{name}{number}")
}

/// Numbers repeated names. Flink does this for the columns of a result and of `*`; other repeats stay ambiguous.
pub(crate) fn unique(names: Vec<String>) -> Vec<String> {
    let mut unique = Vec::new();
    for name in names {
        unique.push(unused_name(&unique, name));
    }
    unique
}

impl Binder<'_> {
    /// Binds a `SELECT`, appends the keys of `order` that it does not select, and returns the column of each key.
    pub(super) fn select(&mut self, select: &ast::Select, order: &[ast::Order]) -> Result<(Bound, Vec<usize>)> {
        let (mut rel, scope) = match &select.from {
            Some(from) => self.relation(from)?,
            None => (make(select.at, Op::Unit, Vec::new())?, Scope::default()),
        };
        let enclosing_windows = std::mem::replace(&mut self.named_windows, select.windows.clone());
        if let Some(condition) = &select.filter {
            let condition = self.condition(&scope, condition, &[SUBQUERY])?;
            let condition = self.with_join_keys(&rel, condition);
            rel = filter_with_subqueries(rel, &condition, &self.subqueries)?;
        }

        // `exprs` collects all that is evaluated after grouping: the select list, other sort keys, QUALIFY and HAVING.
        let (names, mut exprs) = self.select_list(&scope, &select.items)?;

        let aliases = Scope::new(None, &names, exprs.iter().map(|(_, expr)| expr.clone()).collect());
        let mut with_aliases = scope.clone();
        with_aliases.require_qualifier(&names);
        with_aliases.0.extend(aliases.0);

        let mut sort_columns = Vec::new();
        for key in order {
            sort_columns.push(self.sort_column([&with_aliases, &scope], &key.expr, names.len(), &mut exprs)?);
        }
        if select.is_distinct
            && let Some((at, _)) = exprs.get(names.len())
        {
            return at.fail("with SELECT DISTINCT, an ORDER BY expression must appear in the SELECT list");
        }

        let qualify = match &select.qualify {
            Some(condition) => {
                // Unlike ORDER BY, QUALIFY prefers an input column to an alias.
                let bound = self.expr(&scope, condition).or_else(|_| self.expr(&with_aliases, condition))?;
                (condition.at, boolean(condition.at, bound)?)
            }
            None => (select.at, truth(true)),
        };
        let having = match &select.having {
            Some(condition) => (condition.at, self.condition(&scope, condition, &BEFORE_OVER)?),
            None => (select.at, truth(true)),
        };
        exprs.extend([qualify, having]);

        let has_aggregate = exprs.iter().any(|(_, expr)| calls(expr, AGGREGATE));
        if select.groups.is_some() || select.having.is_some() || has_aggregate {
            rel = self.group(&scope, select, rel, &mut exprs)?;
        }
        self.named_windows = enclosing_windows;

        let rel = self.after_grouping(select, rel, exprs)?;
        Ok((Bound::new(rel, names), sort_columns))
    }

    /// Adds the operations from `HAVING` on. `exprs` has the output columns, then `QUALIFY`, then `HAVING`.
    fn after_grouping(&self, select: &ast::Select, mut rel: Rel, exprs: LocatedExprs) -> Result<Rel> {
        for (at, expr) in &exprs {
            allow_only(*at, expr, &[OVER, SUBQUERY])?;
        }
        let over_at = exprs.iter().find(|(_, expr)| calls(expr, OVER)).map_or(select.at, |(at, _)| *at);
        let mut exprs: Vec<Expr> = exprs.into_iter().map(|(_, expr)| expr).collect();

        let having = exprs.remove(exprs.len() - 1);
        rel = filter_with_subqueries(rel, &having, &self.subqueries)?;

        exprs = expand_subqueries(&mut rel, &exprs, &self.subqueries)?;
        exprs = self.expand_overs(over_at, &mut rel, &exprs)?;

        let qualify = exprs.remove(exprs.len() - 1);
        rel = filter(rel, conjuncts(&qualify))?;

        rel = project(rel, exprs)?;
        if select.is_distinct { distinct(rel) } else { Ok(rel) }
    }

    /// Returns the names and values of the selected columns.
    fn select_list(&mut self, scope: &Scope, items: &[ast::Item]) -> Result<(Vec<String>, LocatedExprs)> {
        let mut names = Vec::new();
        let mut exprs = Vec::new();
        for item in items {
            let is_star = matches!(item.expr.kind, ExprKind::Star(_));
            for (name, expr) in self.item(scope, item, names.len())? {
                names.push(if is_star { unused_name(&names, name) } else { name });
                exprs.push((item.expr.at, expr));
            }
            if names.len() > COLUMNS_MAX {
                return item.expr.at.fail(format!("the query has over {COLUMNS_MAX} columns; select fewer"));
            }
        }
        Ok((names, exprs))
    }

    /// Binds an item of the select list. Only `*` yields more than one column.
    fn item(&mut self, scope: &Scope, item: &ast::Item, position: usize) -> Result<Vec<(String, Expr)>> {
        let name = match (&item.alias, &item.expr.kind) {
            (Some(name), _) | (_, ExprKind::Field(_, name)) => name.text.clone(),
            (_, ExprKind::Star(path)) => {
                let columns = self.star(scope, item.expr.at, path)?;
                self.implicit_columns += columns.len();
                return Ok(columns);
            }
            (_, ExprKind::Path(path)) => path[path.len() - 1].clone(),
            _ => format!("EXPR${position}"),
        };
        Ok(vec![(name, self.expr(scope, &item.expr)?)])
    }

    /// Expands `*`, `table.*` or `row.*`.
    fn star(&mut self, scope: &Scope, at: Position, path: &[String]) -> Result<Vec<(String, Expr)>> {
        if scope.0.is_empty() {
            return at.fail("* needs a table; add FROM");
        }

        let is_table = matches!(path, [name] if scope.has_table(name));
        if path.is_empty() || is_table {
            let columns = scope.columns(path.first().map(String::as_str));
            return Ok(columns.map(|column| (column.name.clone(), column.expr.clone())).collect());
        }

        let row = self.resolve(scope, at, path)?;
        let Type::Row(fields) = &row.ty else { return at.fail(".* can follow only a table or a ROW; remove it") };
        Ok(fields
            .iter()
            .enumerate()
            .map(|(position, own)| (own.name.clone(), field(&row, position, &own.ty)))
            .collect())
    }

    /// Returns the position of a sort key in `exprs`, and first appends it if it is missing. `selected` is the length
    /// of the select list, for keys such as `ORDER BY 2`.
    pub(super) fn sort_column(
        &mut self,
        [preferred, fallback]: [&Scope; 2],
        key: &ast::Expr,
        selected: usize,
        exprs: &mut LocatedExprs,
    ) -> Result<usize> {
        if let ExprKind::Literal(literal) = &key.kind
            && let Some(position) = constant(literal)
        {
            if !(1..=selected as i64).contains(&position) {
                return key
                    .at
                    .fail(format!("the column position is out of range; use a position from 1 to {selected}"));
            }
            return Ok(position as usize - 1);
        }

        if let ExprKind::Path(path) = &key.kind
            && path.len() == 1
        {
            // An ambiguous alias must not fall back to the input's column.
            preferred.find(key.at, path)?;
        }
        let expr = self.expr(preferred, key).or_else(|error| self.expr(fallback, key).map_err(|_| error))?;

        if let Some(position) = exprs.iter().position(|(_, known)| *known == expr) {
            return Ok(position);
        }
        exprs.push((key.at, expr));
        Ok(exprs.len() - 1)
    }
}
