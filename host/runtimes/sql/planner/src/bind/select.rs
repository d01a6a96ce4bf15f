//! One `SELECT`, from `FROM` to `DISTINCT`.

use std::collections::BTreeSet;

use sql_scalar::{Expr, Type};
use sql_syntax::ast::{self, ExprKind};
use sql_syntax::{Position, Result};

use super::binder::Binder;
use super::expressions::{allow_only, boolean};
use super::over::EARLIER;
use super::scope::Scope;
use crate::catalog::Bound;
use crate::exprs::{AGGREGATE, OVER, SUBQUERY, calls, conjuncts, constant, field, truth};
use crate::plan::{Op, distinct, expand_subqueries, filter, filter_with_subqueries, make, project};

const COLUMNS_MAX: usize = 2_000;

/// Gives a repeated name a number. Flink does that for the columns of `*` and of a result; other repeats are ambiguous.
fn unused(names: &[String], name: String) -> String {
    if !names.contains(&name) {
        return name;
    }
    let endings: BTreeSet<&str> = names.iter().filter_map(|known| known.strip_prefix(&name)).collect();
    format!("{name}{}", (0..).take_while(|number: &usize| endings.contains(&*number.to_string())).count())
}

pub(crate) fn unique(names: Vec<String>) -> Vec<String> {
    let mut unique = Vec::new();
    names.into_iter().for_each(|name| unique.push(unused(&unique, name)));
    unique
}

impl Binder<'_> {
    /// Returns the query, whose relation has one more column for each sort key that is not selected, and each key's column.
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
        let mut names = Vec::new();
        let mut exprs = Vec::new();
        for item in &select.items {
            for (name, expr) in self.item(&scope, item, names.len())? {
                let is_expanded = matches!(item.expr.kind, ExprKind::Star(_));
                names.push(if is_expanded { unused(&names, name) } else { name });
                exprs.push((item.expr.at, expr));
            }
            if names.len() > COLUMNS_MAX {
                return item.expr.at.fail(format!("the query has over {COLUMNS_MAX} columns; select fewer"));
            }
        }

        let mut with_aliases = scope.clone();
        with_aliases.0.iter_mut().for_each(|named| named.needs_table |= names.contains(&named.name));
        with_aliases.0.extend(Scope::new(None, &names, exprs.iter().map(|(_, expr)| expr.clone()).collect()).0);
        let keys =
            order.iter().map(|key| self.sort_column([&with_aliases, &scope], &key.expr, names.len(), &mut exprs));
        let keys = keys.collect::<Result<_>>()?;
        if let Some((at, _)) = exprs.get(names.len()).filter(|_| select.is_distinct) {
            return at.fail("with SELECT DISTINCT, an ORDER BY expression must appear in the SELECT list");
        }
        let always = || Ok((select.at, truth(true)));
        exprs.push(select.qualify.as_ref().map_or_else(always, |condition| {
            let bound = self.expr(&scope, condition).or_else(|_| self.expr(&with_aliases, condition))?;
            Ok((condition.at, boolean(condition.at, bound)?))
        })?);
        exprs.push(
            select
                .having
                .as_ref()
                .map_or_else(always, |having| Ok((having.at, self.condition(&scope, having, &EARLIER)?)))?,
        );
        if select.groups.is_some() || select.having.is_some() || exprs.iter().any(|(_, expr)| calls(expr, AGGREGATE)) {
            rel = self.group(&scope, select, rel, &mut exprs)?;
        }
        self.named_windows = enclosing_windows;
        exprs.iter().try_for_each(|(at, expr)| allow_only(*at, expr, &[OVER, SUBQUERY]))?;
        let over_at = exprs.iter().find(|(_, expr)| calls(expr, OVER)).map_or(select.at, |(at, _)| *at);
        let mut exprs: Vec<Expr> = exprs.into_iter().map(|(_, expr)| expr).collect();
        let having = exprs.remove(exprs.len() - 1);
        rel = filter_with_subqueries(rel, &having, &self.subqueries)?;
        exprs = expand_subqueries(&mut rel, &exprs, &self.subqueries)?;
        exprs = self.expand_overs(over_at, &mut rel, &exprs)?;
        let qualify = exprs.remove(exprs.len() - 1);
        rel = project(filter(rel, conjuncts(&qualify))?, exprs)?;
        Ok((Bound::new(if select.is_distinct { distinct(rel)? } else { rel }, names), keys))
    }

    fn item(&mut self, scope: &Scope, item: &ast::Item, position: usize) -> Result<Vec<(String, Expr)>> {
        let name = match (&item.alias, &item.expr.kind) {
            (Some(name), _) | (_, ExprKind::Field(_, name)) => name.text.clone(),
            (_, ExprKind::Star(path)) => {
                return self.star(scope, item.expr.at, path).inspect(|columns| self.implicit += columns.len());
            }
            (_, ExprKind::Path(path)) => path[path.len() - 1].clone(),
            _ => format!("EXPR${position}"),
        };
        Ok(vec![(name, self.expr(scope, &item.expr)?)])
    }

    fn star(&mut self, scope: &Scope, at: Position, path: &[String]) -> Result<Vec<(String, Expr)>> {
        if scope.0.is_empty() {
            return at.fail("* needs a table; add FROM");
        }
        if path.is_empty() || path.len() == 1 && scope.has_table(&path[0]) {
            let columns = scope.columns(path.first().map(String::as_str));
            return Ok(columns.map(|named| (named.name.clone(), named.expr.clone())).collect());
        }
        let row = self.resolve(scope, at, path)?;
        let Type::Row(fields) = &row.ty else { return at.fail(".* can follow only a table or a ROW; remove it") };
        Ok(fields
            .iter()
            .enumerate()
            .map(|(position, own)| (own.name.clone(), field(&row, position, &own.ty)))
            .collect())
    }

    /// Returns the position of a sort key among `exprs`, to which it is added if it is new. The first scope in which the key
    /// is valid counts.
    pub(super) fn sort_column(
        &mut self,
        scopes: [&Scope; 2],
        key: &ast::Expr,
        selected: usize,
        exprs: &mut Vec<(Position, Expr)>,
    ) -> Result<usize> {
        if let ExprKind::Literal(literal) = &key.kind
            && let Some(position) = constant(literal)
        {
            let is_valid = (1..=selected as i64).contains(&position);
            return if is_valid {
                Ok(position as usize - 1)
            } else {
                key.at.fail(format!("the column position is out of range; use a position from 1 to {selected}"))
            };
        }
        if let ExprKind::Path(path) = &key.kind
            && path.len() == 1
        {
            // An ambiguous alias must not fall back to the input's column.
            scopes[0].find(key.at, path)?;
        }
        let expr = self.expr(scopes[0], key).or_else(|error| self.expr(scopes[1], key).map_err(|_| error))?;
        Ok(exprs.iter().position(|(_, known)| *known == expr).unwrap_or_else(|| {
            exprs.push((key.at, expr));
            exprs.len() - 1
        }))
    }
}
