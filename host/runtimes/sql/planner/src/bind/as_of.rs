//! Binds `FOR SYSTEM_TIME AS OF`: a temporal join for event time, or a lookup join for processing time.
//!
//! The right side's filters and projections are pulled above the table:
//!
//! ```sql
//! -- Before, with the view `valid` defined as SELECT id, rate * 100 AS percent FROM rates WHERE rate > 0
//! SELECT percent FROM orders o JOIN valid FOR SYSTEM_TIME AS OF o.ts r ON o.currency = r.id
//! -- After
//! SELECT rate * 100 FROM orders o JOIN rates FOR SYSTEM_TIME AS OF o.ts r ON rate > 0 AND o.currency = r.id
//! ```
//!
//! A filter below the join would hide a version, and the version before it would wrongly stay valid.

use sql_operators::joins::JoinKind;
use sql_scalar::Expr;
use sql_syntax::{Position, Result};

use super::windows::not_a_time;
use crate::exprs::{case, conjuncts, inline, int, null, shift_columns, test};
use crate::plan::{JoinMode, JoinParts, Op, Rel, Role, make, project};

/// A relation in the form `SELECT columns FROM base WHERE conditions`.
struct FlatView {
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

impl FlatView {
    /// Merges all filters and projections at the top of `rel`.
    fn of(rel: Rel) -> Result<Self> {
        let mut view = Self { columns: rel.all_columns(), conditions: Vec::new(), base: rel };
        loop {
            match view.base.op.clone() {
                Op::Project(exprs) => view.inline_projection(&exprs)?,
                Op::Filter(conditions) => view.conditions = [conditions, view.conditions].concat(),
                // The join keeps track of each key's rows itself.
                Op::Normalize(_) => {}
                _ => return Ok(view),
            }
            view.base = view.base.inputs[0].clone();
        }
    }

    /// Rewrites the columns and conditions to read the input of a projection.
    fn inline_projection(&mut self, columns: &[Expr]) -> Result<()> {
        self.columns = inline_all(self.base.at, &self.columns, columns)?;
        self.conditions = inline_all(self.base.at, &self.conditions, columns)?;
        Ok(())
    }

    /// Makes `base` the relation that has all versions, and returns its key and event-time column. Returns `None` if it
    /// is not a versioned table.
    fn versions(&mut self) -> Result<Option<(Vec<Expr>, usize)>> {
        let base = self.base.clone();
        Ok(match &base.op {
            Op::Scan(scan) if !scan.table.table.primary_key.is_empty() => {
                let key = scan.table.table.primary_key.iter().map(|column| base.column(*column)).collect();
                base.columns.iter().position(|column| column.role == Role::EventTime).map(|time| (key, time))
            }
            // A view that keeps the latest row per key. Each input row is a version, with the row number 1.
            Op::Rank(rank) if rank.is_deduplication(&base.inputs[0]) && rank.order[0].is_descending => {
                self.base = base.inputs[0].clone();
                self.inline_projection(&[self.base.all_columns(), vec![int(1)]].concat())?;
                let time =
                    rank.order[0].expr.as_column().filter(|time| self.base.columns[*time].role == Role::EventTime);
                time.map(|time| (rank.partition.clone(), time))
            }
            _ => None,
        })
    }
}

/// Joins each left row with the right side as it was at `time`.
pub(super) fn join_as_of(
    at: Position,
    kind: JoinKind,
    [left, right]: [Rel; 2],
    time: &Expr,
    condition: &Expr,
) -> Result<Rel> {
    let mut right = FlatView::of(right)?;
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

    let left_width = left.width();
    let shifted = |expr: &Expr| shift_columns(expr, left_width);
    let mut columns = left.all_columns();
    columns.extend(right.columns.iter().map(shifted));
    let mut conditions: Vec<Expr> = right.conditions.iter().map(shifted).collect();
    conditions.extend(inline_all(at, &conjuncts(condition), &columns)?);

    let inputs = vec![left, right.base];
    let keys = JoinParts::of(kind, &conditions, &mode, &inputs).keys;
    let is_compared = |part: &Expr| keys.iter().any(|key| key.sides[1] == *part);
    let covers_primary_key = match &mode {
        JoinMode::Temporal { key, .. } => key.iter().all(is_compared),
        _ => true,
    };
    let non_null_key = keys.iter().find(|key| !key.matches_nulls);
    let (true, Some(key)) = (covers_primary_key, non_null_key) else {
        return at.fail(
            "the ON clause of a temporal join must compare every primary key column of the right side with a \
                 value of the same type, using =",
        );
    };

    // The view's expressions are now computed after the join, but must still be null for an unmatched row.
    let has_match = test("IS NOT NULL", &[&shifted(&key.sides[1])]);
    let padded = |expr: Expr| match expr.as_column() {
        None if kind == JoinKind::Left => case(has_match.clone(), expr.clone(), null(&expr.ty)),
        _ => expr,
    };
    let joined = make(at, Op::Join { kind, conditions, mode }, inputs)?;
    project(joined, columns.into_iter().map(padded).collect())
}
