//! Lifts the conditions on an enclosing query's columns out of a subquery, so that they can be a join's.

use sql_operators::joins::JoinKind;
use sql_scalar::Expr;
use sql_syntax::Result;

use super::build::{make, project};
use super::grouping::{aggregate, distinct};
use super::node::{AggregateCall, JoinMode, Op, Rank, Rel};
use super::pushdown::{filter, join};
use crate::exprs::{OUTER, as_placeholder, calls, columns_in, placeholder, renumber, rewrite, test};

/// A relation whose columns begin with those of the original, and the conditions that it lacks.
pub(super) struct Lifted {
    pub rel: Rel,
    pub conditions: Vec<Expr>,
}

/// The enclosing query, and the values of it that the subquery refers to.
pub(super) struct Enclosing<'a> {
    pub rel: &'a Rel,
    pub values: &'a [Expr],
}

pub(super) fn bind_outer(expr: &Expr, values: &[Expr]) -> Expr {
    rewrite(expr, &mut |part| Some(values[as_placeholder(part, OUTER)?.0].clone()))
}

impl Lifted {
    /// Moves the columns of a range to the end.
    fn move_back(self, range: std::ops::Range<usize>) -> Result<Self> {
        let mut order: Vec<usize> = (0..self.rel.width()).collect();
        order[range.start..].rotate_left(range.len());
        let position = |column| order.iter().take_while(|other| **other != column).count();
        let conditions = self.conditions.iter().map(|condition| renumber(condition, &position)).collect();
        let exprs = order.iter().map(|column| self.rel.column(*column)).collect();
        Ok(Self { rel: project(self.rel, exprs)?, conditions })
    }
}

impl Enclosing<'_> {
    pub fn lift(&self, rel: &Rel) -> Result<Lifted> {
        if !rel.is_correlated {
            return Ok(Lifted { rel: rel.clone(), conditions: Vec::new() });
        }
        let input = &rel.inputs[0];
        let is_own_correlated = rel.op.exprs().iter().any(|expr| calls(expr, OUTER));
        match &rel.op {
            Op::Filter(own) => {
                let Lifted { rel, conditions } = self.lift(input)?;
                let (lifted, kept): (Vec<_>, Vec<_>) =
                    own.iter().cloned().partition(|condition| calls(condition, OUTER));
                Ok(Lifted { rel: filter(rel, kept)?, conditions: [conditions, lifted].concat() })
            }
            Op::Project(exprs) if !is_own_correlated => {
                let Lifted { rel, conditions } = self.lift(input)?;
                let conditions =
                    conditions.iter().map(|condition| renumber(condition, &|column| column + exprs.len())).collect();
                let all = [exprs.clone(), rel.all_columns()].concat();
                Ok(Lifted { rel: project(rel, all)?, conditions })
            }
            Op::Aggregate { keys, calls, window: None } if !is_own_correlated && !keys.is_empty() => {
                self.aggregate(input, keys, calls)
            }
            Op::Rank(rank) if !is_own_correlated => {
                let (Lifted { rel: lifted, conditions }, keys) = self.lift_equalities(input)?;
                let extra = input.width()..lifted.width();
                let rank = Rank { partition: [rank.partition.clone(), keys].concat(), ..rank.clone() };
                Lifted { rel: make(rel.at, Op::Rank(rank), vec![lifted])?, conditions }.move_back(extra)
            }
            Op::Join { kind, conditions: own, mode: JoinMode::Plain }
                if !is_own_correlated && !kind.keeps_unmatched(1) && !rel.inputs[1].is_correlated =>
            {
                let Lifted { rel: left, conditions } = self.lift(input)?;
                let extra = input.width()..left.width();
                let position = |column| if column < extra.start { column } else { column + extra.len() };
                let own = own.iter().map(|condition| renumber(condition, &position)).collect();
                Lifted { rel: join(rel.at, *kind, [left, rel.inputs[1].clone()], own)?, conditions }.move_back(extra)
            }
            _ => rel.at.fail("a subquery of this form cannot use a column of the enclosing query; write it as a join"),
        }
    }

    /// Aggregates for each value of the enclosing query. A value without rows has no result.
    pub fn aggregate(&self, input: &Rel, keys: &[Expr], calls: &[AggregateCall]) -> Result<Lifted> {
        let (Lifted { rel, conditions }, more) = self.lift_equalities(input)?;
        let grouped = aggregate(input.at, rel, [keys, &more].concat(), calls.to_vec())?;
        let mut on_keys = |part: &Expr| Some(grouped.column(keys.len() + more.iter().position(|key| key == part)?));
        let conditions = conditions.iter().map(|condition| rewrite(condition, &mut on_keys)).collect();
        Lifted { rel: grouped, conditions }.move_back(keys.len()..keys.len() + more.len())
    }

    /// Like [`Self::lift`], but each condition says that one of the returned keys equals something outside.
    fn lift_equalities(&self, rel: &Rel) -> Result<(Lifted, Vec<Expr>)> {
        let lifted = self.lift(rel)?;
        let inner_side = |condition: &Expr| {
            let ("=" | "IS NOT DISTINCT FROM", [a, b]) = condition.as_call()? else { return None };
            let fits = |[inner, outer]: &[&Expr; 2]| {
                !calls(inner, OUTER) && !columns_in([*inner]).is_empty() && columns_in([*outer]).is_empty()
            };
            [[a, b], [b, a]].into_iter().find(fits).map(|[inner, _]| inner.clone())
        };
        if let Some(keys) = lifted.conditions.iter().map(inner_side).collect() {
            return Ok((lifted, keys));
        }
        // Other conditions are applied in a join with all values that the enclosing query has.
        let domain = distinct(project(self.rel.clone(), self.values.to_vec())?)?;
        let width = lifted.rel.width();
        let keys: Vec<Expr> = domain.all_columns().iter().map(|key| renumber(key, &|column| column + width)).collect();
        let applied = lifted.conditions.iter().map(|condition| bind_outer(condition, &keys)).collect();
        let equal = |(number, key): (usize, &Expr)| {
            test("IS NOT DISTINCT FROM", &[key, &placeholder(OUTER, number, Vec::new(), key.ty.clone())])
        };
        let conditions = keys.iter().enumerate().map(equal).collect();
        Ok((Lifted { rel: join(rel.at, JoinKind::Inner, [lifted.rel, domain], applied)?, conditions }, keys))
    }
}
