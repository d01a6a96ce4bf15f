//! Decorrelation: pulls the conditions that refer to the enclosing query out of a subquery.
//!
//! A streaming job cannot rerun a subquery for each outer row. Without those conditions, the subquery is an ordinary
//! relation, and `subqueries` joins it on them:
//!
//! ```sql
//! -- Before
//! SELECT * FROM users u WHERE EXISTS (SELECT * FROM orders o WHERE o.user_id = u.id AND o.total > 100)
//! -- After
//! SELECT * FROM users u SEMI JOIN (SELECT * FROM orders WHERE total > 100) o ON o.user_id = u.id
//! ```
//!
//! Inside the subquery, `u.id` is an [`OUTER`] placeholder, whose number is a position in [`Enclosing::values`].

use std::ops::Range;

use sql_operators::joins::JoinKind;
use sql_scalar::Expr;
use sql_syntax::Result;

use super::build::{make, project};
use super::grouping::{aggregate, distinct};
use super::node::{AggregateCall, JoinMode, Op, RIGHT, Rank, Rel};
use super::pushdown::{filter, join};
use crate::exprs::{OUTER, as_placeholder, calls, columns_in, placeholder, renumber, rewrite, shift_columns, test};

/// A subquery whose correlated conditions have been pulled out.
pub(super) struct Lifted {
    /// The uncorrelated relation. The original columns come first, followed by any that the conditions may need.
    pub rel: Rel,
    /// The conditions that remain to be applied, over the columns of `rel` and [`OUTER`] placeholders.
    pub conditions: Vec<Expr>,
}

/// The query around a subquery.
pub(super) struct Enclosing<'a> {
    pub rel: &'a Rel,
    /// The values that the subquery refers to, over the columns of `rel`.
    pub values: &'a [Expr],
}

/// Replaces each [`OUTER`] placeholder with the value that it stands for.
pub(super) fn bind_outer(expr: &Expr, values: &[Expr]) -> Expr {
    rewrite(expr, &mut |part| {
        let (number, _) = as_placeholder(part, OUTER)?;
        Some(values[number].clone())
    })
}

impl Enclosing<'_> {
    /// Pulls the correlated conditions up through `rel`. Fails at an operation that they cannot pass, such as a union.
    pub fn lift(&self, rel: &Rel) -> Result<Lifted> {
        if !rel.is_correlated {
            return Ok(Lifted { rel: rel.clone(), conditions: Vec::new() });
        }

        // Only a filter may itself refer to the enclosing query.
        let input = &rel.inputs[0];
        let uses_outer = rel.op.exprs().iter().any(|expr| calls(expr, OUTER));
        match &rel.op {
            Op::Filter(conditions) => self.lift_from_filter(input, conditions),
            Op::Project(exprs) if !uses_outer => self.lift_through_project(input, exprs),
            // Without keys, an aggregation has a row even for an empty input. `subqueries` handles that case.
            Op::Aggregate { keys, calls, window: None } if !uses_outer && !keys.is_empty() => {
                self.lift_through_aggregate(input, keys, calls)
            }
            Op::Rank(rank) if !uses_outer => self.lift_through_rank(rel, rank),
            Op::Join { kind, conditions, mode: JoinMode::Plain }
                if !uses_outer && !kind.keeps_unmatched(RIGHT) && !rel.inputs[RIGHT].is_correlated =>
            {
                self.lift_through_join(rel, *kind, conditions)
            }
            _ => rel.at.fail("a subquery of this form cannot use a column of the enclosing query; write it as a join"),
        }
    }

    /// Rewrites an expression of the subquery for a join that has the enclosing query on its left.
    pub fn in_join(&self, expr: &Expr) -> Expr {
        bind_outer(&shift_columns(expr, self.rel.width()), self.values)
    }

    /// Applies [`Self::in_join`] to each expression.
    pub fn all_in_join(&self, exprs: &[Expr]) -> Vec<Expr> {
        exprs.iter().map(|expr| self.in_join(expr)).collect()
    }

    fn lift_from_filter(&self, input: &Rel, filters: &[Expr]) -> Result<Lifted> {
        let Lifted { rel, mut conditions } = self.lift(input)?;

        let (correlated, local): (Vec<_>, Vec<_>) = filters.iter().cloned().partition(|part| calls(part, OUTER));
        conditions.extend(correlated);
        Ok(Lifted { rel: filter(rel, local)?, conditions })
    }

    /// Appends all input columns to a projection, so that the conditions can read them. Lowering prunes unused ones.
    fn lift_through_project(&self, input: &Rel, exprs: &[Expr]) -> Result<Lifted> {
        let Lifted { rel, conditions } = self.lift(input)?;

        let widened = [exprs, &rel.all_columns()].concat();
        let conditions = conditions.iter().map(|condition| shift_columns(condition, exprs.len())).collect();
        Ok(Lifted { rel: project(rel, widened)?, conditions })
    }

    /// Adds the correlation keys to an aggregation's keys. An outer value without matching rows gets no result row.
    ///
    /// ```sql
    /// -- Before
    /// SELECT shop, SUM(total) FROM orders WHERE user_id = u.id GROUP BY shop
    /// -- After, to be joined on user_id = u.id
    /// SELECT shop, SUM(total), user_id FROM orders GROUP BY shop, user_id
    /// ```
    pub fn lift_through_aggregate(&self, input: &Rel, keys: &[Expr], calls: &[AggregateCall]) -> Result<Lifted> {
        let (Lifted { rel, conditions }, correlation_keys) = self.lift_as_equalities(input)?;
        let grouped = aggregate(input.at, rel, [keys, &correlation_keys].concat(), calls.to_vec())?;

        let added = keys.len()..keys.len() + correlation_keys.len();
        let mut key_column = |part: &Expr| {
            let position = correlation_keys.iter().position(|key| key == part)?;
            Some(grouped.column(added.start + position))
        };
        let conditions = conditions.iter().map(|condition| rewrite(condition, &mut key_column)).collect();

        Lifted { rel: grouped, conditions }.move_to_end(added)
    }

    /// Adds the correlation keys to the partition of a `LIMIT` or `ROW_NUMBER()`.
    ///
    /// ```sql
    /// -- Before
    /// SELECT * FROM orders WHERE user_id = u.id ORDER BY total LIMIT 3
    /// -- After, to be joined on user_id = u.id
    /// SELECT * FROM orders QUALIFY ROW_NUMBER() OVER (PARTITION BY user_id ORDER BY total) <= 3
    /// ```
    fn lift_through_rank(&self, rel: &Rel, rank: &Rank) -> Result<Lifted> {
        let input = &rel.inputs[0];
        let (lifted, correlation_keys) = self.lift_as_equalities(input)?;
        let added = input.width()..lifted.rel.width();

        let mut rank = rank.clone();
        rank.partition.extend(correlation_keys);
        let ranked = make(rel.at, Op::Rank(rank), vec![lifted.rel])?;

        Lifted { rel: ranked, conditions: lifted.conditions }.move_to_end(added)
    }

    /// Lifts the conditions of a join's left input above the join.
    fn lift_through_join(&self, rel: &Rel, kind: JoinKind, join_conditions: &[Expr]) -> Result<Lifted> {
        let (left, right) = (&rel.inputs[0], &rel.inputs[1]);
        let lifted = self.lift(left)?;

        // Columns that were added to the left input displace those of the right input.
        let added = left.width()..lifted.rel.width();
        let new_position = |column| if column < added.start { column } else { column + added.len() };
        let join_conditions = join_conditions.iter().map(|condition| renumber(condition, &new_position)).collect();
        let joined = join(rel.at, kind, [lifted.rel, right.clone()], join_conditions)?;

        Lifted { rel: joined, conditions: lifted.conditions }.move_to_end(added)
    }

    /// Like [`Self::lift`], but every condition has the form `key = outer value`, which can pass an operation that
    /// groups by `key`. Also returns these correlation keys.
    ///
    /// If there are other conditions, it applies them in a join with the *domain*, the distinct outer values:
    ///
    /// ```sql
    /// -- Before
    /// SELECT * FROM orders WHERE total > u.budget
    /// -- After, to be joined on d.budget IS NOT DISTINCT FROM u.budget
    /// SELECT * FROM orders JOIN (SELECT DISTINCT budget FROM users) d ON total > d.budget
    /// ```
    fn lift_as_equalities(&self, rel: &Rel) -> Result<(Lifted, Vec<Expr>)> {
        let lifted = self.lift(rel)?;
        let keys: Option<Vec<Expr>> = lifted.conditions.iter().map(correlation_key).collect();
        if let Some(keys) = keys {
            return Ok((lifted, keys));
        }

        let domain = distinct(project(self.rel.clone(), self.values.to_vec())?)?;
        let keys: Vec<Expr> = domain.all_columns().iter().map(|key| shift_columns(key, lifted.rel.width())).collect();
        let on_domain = lifted.conditions.iter().map(|condition| bind_outer(condition, &keys)).collect();
        let joined = join(rel.at, JoinKind::Inner, [lifted.rel, domain], on_domain)?;

        let mut conditions = Vec::new();
        for (number, key) in keys.iter().enumerate() {
            let outer_value = placeholder(OUTER, number, Vec::new(), key.ty.clone());
            conditions.push(test("IS NOT DISTINCT FROM", &[key, &outer_value]));
        }
        Ok((Lifted { rel: joined, conditions }, keys))
    }
}

impl Lifted {
    /// Moves added columns to the end, so that the original columns regain their positions.
    fn move_to_end(self, added: Range<usize>) -> Result<Self> {
        let mut order: Vec<usize> = (0..self.rel.width()).collect();
        order[added.start..].rotate_left(added.len());

        let new_position = |column| order.iter().take_while(|other| **other != column).count();
        let conditions = self.conditions.iter().map(|condition| renumber(condition, &new_position)).collect();
        let exprs = order.iter().map(|column| self.rel.column(*column)).collect();
        Ok(Self { rel: project(self.rel, exprs)?, conditions })
    }
}

/// Returns the subquery's side of an equality between the subquery and the enclosing query.
fn correlation_key(condition: &Expr) -> Option<Expr> {
    let ("=" | "IS NOT DISTINCT FROM", [a, b]) = condition.as_call()? else { return None };
    let reads_subquery = |expr: &Expr| !columns_in([expr]).is_empty();

    for (inner, outer) in [(a, b), (b, a)] {
        if reads_subquery(inner) && !calls(inner, OUTER) && !reads_subquery(outer) {
            return Some(inner.clone());
        }
    }
    None
}
