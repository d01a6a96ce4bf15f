//! `GROUP BY`, with grouping sets and the older syntax of windows.

use std::collections::BTreeSet;

use sql_operators::aggregates::Assigner;
use sql_scalar::{Expr, takes_keywords};
use sql_syntax::ast::{self, ExprKind};
use sql_syntax::{Position, Result};

use super::binder::{Binder, GROUP_ID};
use super::expressions::allow_only;
use super::scope::Scope;
use super::variances::limit_variances;
use super::windows::assign_windows;
use crate::exprs::{
    AGGREGATE, GROUP_WINDOW, GROUPING, arguments, as_placeholder, constant, int, intern, null, rewrite, truth, walk,
    with_arguments,
};
use crate::plan::{Op, Rel, aggregate, expand_subqueries, make, with_row_if_empty};

/// The keys, and for each grouping set the positions of its own.
#[derive(Default)]
struct Groups {
    keys: Vec<Expr>,
    sets: Vec<Vec<usize>>,
}

impl Groups {
    /// Returns the value of `GROUPING` in a set.
    fn grouping(&self, at: Position, set: &[usize], arguments: &[Expr]) -> Result<Expr> {
        let bits = arguments.iter().try_fold(0, |bits: i64, argument| {
            match self.keys.iter().position(|key| key == argument) {
                Some(key) => Ok(bits << 1 | i64::from(!set.contains(&key))),
                None => at.fail("the arguments of GROUPING must appear in GROUP BY"),
            }
        });
        bits.map(int)
    }
}

impl Binder<'_> {
    fn groups(&mut self, scope: &Scope, select: &ast::Select) -> Result<Groups> {
        let mut groups = Groups::default();
        for set in select.groups.as_deref().unwrap_or(&[Vec::new()]) {
            let mut own = Vec::new();
            for key in set {
                match &key.kind {
                    ExprKind::Literal(number) if number.ty.is_integer() => {
                        return key.at.fail(
                            "GROUP BY does not support column positions; repeat the expression from the SELECT list",
                        );
                    }
                    ExprKind::Path(path)
                        if scope.find(key.at, path)?.is_none()
                            && select
                                .items
                                .iter()
                                .filter_map(|item| item.alias.as_ref())
                                .any(|alias| alias.text == path[0]) =>
                    {
                        return key.at.fail("GROUP BY cannot use an alias of SELECT; repeat the expression");
                    }
                    _ => own.push(intern(&mut groups.keys, self.restricted(scope, key, &[GROUP_WINDOW])?)),
                }
            }
            groups.sets.push(own);
        }
        Ok(groups)
    }

    /// Replaces a key such as `TUMBLE(time, size)` with the columns of its windows.
    fn group_by_window(
        &self,
        at: Position,
        rel: &mut Rel,
        groups: &mut Groups,
        exprs: &mut [(Position, Expr)],
    ) -> Result<()> {
        let found =
            groups.keys.iter().enumerate().find_map(|(position, key)| match as_placeholder(key, GROUP_WINDOW)? {
                (number, [time]) if groups.sets.len() == 1 => Some((position, number, time.clone())),
                _ => None,
            });
        if let Some((position, number, time)) = found {
            groups.keys.remove(position);
            let window = self.group_windows[number];
            let partition =
                if matches!(window.assigner, Assigner::Session(_)) { groups.keys.clone() } else { Vec::new() };
            *rel = assign_windows(at, rel.clone(), window, &time, partition)?;
            let columns = rel.all_columns().split_off(rel.width() - 3);
            for (_, expr) in exprs {
                *expr = rewrite(expr, &mut |part| match as_placeholder(part, GROUP_WINDOW)? {
                    (other, [of, column]) if other == number && *of == time => {
                        Some(columns[constant(column)? as usize].clone())
                    }
                    _ => None,
                });
            }
            groups.keys.extend(columns);
            groups.sets = vec![(0..groups.keys.len()).collect()];
        }
        groups.keys.iter().try_for_each(|key| allow_only(at, key, &[]))
    }

    /// Aggregates a relation, and rewrites expressions for the result.
    pub(super) fn group(
        &mut self,
        scope: &Scope,
        select: &ast::Select,
        mut rel: Rel,
        exprs: &mut [(Position, Expr)],
    ) -> Result<Rel> {
        let at = select.groups.iter().flatten().flatten().last().map_or(select.at, |key| key.at);
        let mut groups = self.groups(scope, select)?;
        self.group_by_window(at, &mut rel, &mut groups, exprs)?;
        let [groupings, aggregates] = [GROUPING, AGGREGATE].map(|name| {
            let mut found = Vec::new();
            for (_, expr) in exprs.iter() {
                walk(expr, &mut |part| _ = as_placeholder(part, name).map(|_| intern(&mut found, part.clone())));
            }
            found
        });
        let implicit = expand_subqueries(&mut rel, &aggregates, &self.subqueries)?;
        let calls = implicit.iter().zip(&aggregates).filter_map(|(expanded, result)| {
            let (number, arguments) = as_placeholder(expanded, AGGREGATE)?;
            let mut call = self.aggregates[number].call(expanded, arguments);
            limit_variances(&mut call.function, &call.argument, result, exprs.iter().map(|(_, expr)| expr));
            Some(call)
        });
        let mut keys = groups.keys.clone();
        if groups.sets.len() != 1 || !groupings.is_empty() {
            let width = rel.width();
            rel = expand_sets(at, rel, &groups, &groupings)?;
            keys = rel.all_columns().split_off(width);
        }
        let first_call = keys.len();
        let rel = with_row_if_empty(aggregate(at, rel, keys, calls.collect())?)?;
        let known = groups.keys.iter().chain(&groupings).zip(0..).chain(aggregates.iter().zip(first_call..));
        for (at, expr) in exprs {
            let mut stray = None;
            *expr = rewrite(expr, &mut |part| {
                // A constant key must not replace the constants that a function needs.
                let found = known.clone().find(|(known, _)| *known == part && part.as_literal().is_none());
                if found.is_none() && (part.as_column().is_some() || as_placeholder(part, GROUP_WINDOW).is_some()) {
                    stray.get_or_insert_with(|| part.clone());
                }
                found.map(|(_, column)| rel.column(column))
            });
            if groups.sets.len() > 1 && *expr != truth(true) {
                *expr = with_constant_keys(expr, &groups.keys, &rel);
            }
            if let Some(stray) = stray {
                allow_only(*at, &stray, &[])?;
                let name = scope.0.iter().find(|named| named.expr == stray).map_or("?", |named| &named.name);
                return at.fail(format!(
                    "the column '{name}' is not grouped; add it to GROUP BY, or put it into an aggregate"
                ));
            }
        }
        Ok(rel)
    }
}

/// Replaces the constants that are keys, and so are null in some sets.
fn with_constant_keys(expr: &Expr, keys: &[Expr], grouped: &Rel) -> Expr {
    if let Some(key) = keys.iter().position(|key| key == expr && key.as_literal().is_some()) {
        return grouped.column(key);
    }
    let needs_constants = expr.as_call().is_some_and(|(name, _)| name.starts_with('$') || takes_keywords(name));
    let parts = arguments(expr).iter().map(|part| match part.as_literal() {
        Some(_) if needs_constants => part.clone(),
        _ => with_constant_keys(part, keys, grouped),
    });
    with_arguments(expr, parts.collect())
}

/// Repeats each row for each set, with the set's keys, its values of `GROUPING` and its number.
fn expand_sets(at: Position, rel: Rel, groups: &Groups, groupings: &[Expr]) -> Result<Rel> {
    if groups.sets.is_empty() {
        return at.fail("GROUPING SETS is empty; to aggregate over all rows, write GROUPING SETS (())");
    }
    let mut rows = Vec::new();
    for (set, number) in groups.sets.iter().zip(0..) {
        let mut row = rel.all_columns();
        row.extend(
            groups
                .keys
                .iter()
                .enumerate()
                .map(|(position, key)| if set.contains(&position) { key.clone() } else { null(&key.ty) }),
        );
        let is_same = |other: &&Vec<usize>| BTreeSet::from_iter(*other) == BTreeSet::from_iter(set);
        let repeats = groups.sets[..number as usize].iter().filter(is_same).count();
        for (kind, arguments) in groupings.iter().filter_map(|call| as_placeholder(call, GROUPING)) {
            row.push(if kind == GROUP_ID { int(repeats as i64) } else { groups.grouping(at, set, arguments)? });
        }
        row.push(int(number));
        rows.push(row);
    }
    make(at, Op::Expand(rows), vec![rel])
}
