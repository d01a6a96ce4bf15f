//! Joins with `FOR SYSTEM_TIME AS OF`.
//!
//! The filters and projections of the right side are applied after the join. A filter before it would hide a version, and so
//! prolong the one before.

use sql_operators::joins::JoinKind;
use sql_scalar::Expr;
use sql_syntax::{Position, Result};

use super::windows::not_a_time;
use crate::exprs::{case, conjuncts, inline, int, null, renumber, test};
use crate::plan::{JoinMode, JoinParts, Op, Rel, Role, make, project};

/// A relation as the filtered projection of another.
struct Peeled {
    base: Rel,
    columns: Vec<Expr>,
    conditions: Vec<Expr>,
}

fn inline_all(at: Position, exprs: &[Expr], columns: &[Expr]) -> Result<Vec<Expr>> {
    let inlined = exprs.iter().map(|expr| inline(expr, columns)).collect::<Option<_>>();
    inlined.ok_or_else(|| {
        at.error("the expressions of this view are too large to inline; join with its underlying table instead")
    })
}

impl Peeled {
    fn of(rel: Rel) -> Result<Self> {
        let mut peeled = Self { columns: rel.all_columns(), conditions: Vec::new(), base: rel };
        loop {
            match peeled.base.op.clone() {
                Op::Project(exprs) => peeled.replace(&exprs)?,
                Op::Filter(conditions) => drop(peeled.conditions.splice(..0, conditions)),
                Op::Normalize(_) => {}
                _ => return Ok(peeled),
            }
            peeled.base = peeled.base.inputs[0].clone();
        }
    }

    fn replace(&mut self, columns: &[Expr]) -> Result<()> {
        self.columns = inline_all(self.base.at, &self.columns, columns)?;
        self.conditions = inline_all(self.base.at, &self.conditions, columns)?;
        Ok(())
    }

    /// Makes the base a relation of all versions, and returns their key and time.
    fn versions(&mut self) -> Result<Option<(Vec<Expr>, usize)>> {
        let base = self.base.clone();
        Ok(match &base.op {
            Op::Scan(scan) if !scan.table.table.primary_key.is_empty() => {
                let key = scan.table.table.primary_key.iter().map(|column| base.column(*column)).collect();
                base.columns.iter().position(|column| column.role == Role::EventTime).map(|time| (key, time))
            }
            Op::Rank(rank) if rank.is_deduplication(&base.inputs[0]) && rank.order[0].is_descending => {
                self.base = base.inputs[0].clone();
                self.replace(&[self.base.all_columns(), vec![int(1)]].concat())?;
                let time =
                    rank.order[0].expr.as_column().filter(|time| self.base.columns[*time].role == Role::EventTime);
                time.map(|time| (rank.partition.clone(), time))
            }
            _ => None,
        })
    }
}

pub(super) fn join_as_of(
    at: Position,
    kind: JoinKind,
    [left, right]: [Rel; 2],
    time: &Expr,
    condition: &Expr,
) -> Result<Rel> {
    let mut right = Peeled::of(right)?;
    let mode = match (left.role_of(time), time.as_column()) {
        (Role::ProcessingTime, _) if matches!(right.base.op, Op::Scan(_)) => JoinMode::Lookup,
        (Role::ProcessingTime, _) => {
            return at.fail("a lookup join needs a table on its right side; join this view without FOR SYSTEM_TIME");
        }
        (Role::EventTime, Some(column)) => {
            let Some((key, version)) = right.versions()? else {
                return at.fail(
                    "the right side of this temporal join is not a versioned table; give it a PRIMARY KEY and a \
                     WATERMARK, or use PROCTIME() for a lookup join",
                );
            };
            let other = right.base.column(version).ty;
            if std::mem::discriminant(&time.ty) != std::mem::discriminant(&other) {
                return at.fail(format!(
                    "the event time columns of this temporal join have different types, {} and {other}; declare both \
                     with the same type",
                    time.ty
                ));
            }
            JoinMode::Temporal { times: [column, version], key }
        }
        _ => return not_a_time(at),
    };
    let width = left.width();
    let shifted = |expr: &Expr| renumber(expr, &|column| column + width);
    let columns: Vec<Expr> = left.all_columns().into_iter().chain(right.columns.iter().map(shifted)).collect();
    let conditions =
        [right.conditions.iter().map(shifted).collect(), inline_all(at, &conjuncts(condition), &columns)?].concat();
    let inputs = vec![left, right.base];
    let keys = JoinParts::of(kind, &conditions, &mode, &inputs).keys;
    let is_compared = |part: &Expr| keys.iter().any(|key| key.sides[1] == *part);
    let has_whole_key = !matches!(&mode, JoinMode::Temporal { key, .. } if !key.iter().all(is_compared));
    let Some(key) = keys.iter().find(|key| !key.matches_nulls && has_whole_key) else {
        return at.fail(
            "the ON clause of a temporal join must compare every primary key column of the right side with a \
                 value of the same type, using =",
        );
    };
    let has_match = test("IS NOT NULL", &[&shifted(&key.sides[1])]);
    let padded = |expr: Expr| match expr.as_column() {
        None if kind == JoinKind::Left => case(has_match.clone(), expr.clone(), null(&expr.ty)),
        _ => expr,
    };
    project(make(at, Op::Join { kind, conditions, mode }, inputs)?, columns.into_iter().map(padded).collect())
}
