//! Filter pushdown: creates filters and joins with each condition as close to the sources as it can go.
//!
//! ```sql
//! -- Before
//! SELECT * FROM users u, orders o WHERE u.id = o.user_id AND o.total > 100
//! -- After
//! SELECT * FROM users u JOIN (SELECT * FROM orders WHERE total > 100) o ON u.id = o.user_id
//! ```
//!
//! This is more than an optimisation. It is how an inner join gets its keys and time bounds, and how a condition on
//! `ROW_NUMBER()` reaches the node that it turns into a top-N.
//!
//! Apart from join keys, only [pure](is_pure) conditions move, because a move changes how often they are evaluated.

use sql_operators::joins::JoinKind;
use sql_scalar::Expr;
use sql_syntax::{Position, Result};

use super::build::make;
use super::joins::{JoinParts, Strategy, key_of, on_side, side_of};
use super::node::{JoinMode, LEFT, Op, RIGHT, Rel};
use crate::exprs::{OUTER, calls, conjuncts, inline, is_pure, shift_columns};

/// Returns the rows of `rel` that meet all conditions.
pub(crate) fn filter(rel: Rel, mut conditions: Vec<Expr>) -> Result<Rel> {
    if conditions.is_empty() {
        return Ok(rel);
    }
    if let Op::Filter(existing) = &rel.op {
        return filter(rel.inputs[0].clone(), [existing.clone(), conditions].concat());
    }

    let mut op = rel.op.clone();
    let pushed_by_input = distribute(&mut op, &rel.inputs, &mut conditions);
    let must_stay_append_only = relies_on_append_only(&op, &rel.inputs);

    let mut inputs = Vec::new();
    let mut first_column = 0;
    for (input, pushed) in rel.inputs.iter().zip(pushed_by_input) {
        let mut filtered = filter(input.clone(), pushed.clone())?;

        // A bound on a row number can turn an append-only input into an updating top-N. Keep such bounds above.
        if must_stay_append_only && filtered.is_updating && !input.is_updating {
            let (bounds, harmless): (Vec<_>, Vec<_>) = pushed.into_iter().partition(|part| causes_updates(input, part));
            conditions.extend(bounds.iter().map(|bound| shift_columns(bound, first_column)));
            filtered = filter(input.clone(), harmless)?;
        }

        inputs.push(filtered);
        first_column += input.width();
    }

    let rebuilt = make(rel.at, op, inputs)?;
    if conditions.is_empty() {
        return Ok(rebuilt);
    }
    make(rel.at, Op::Filter(conditions), vec![rebuilt])
}

/// Creates a join. An `ON` condition that reads only one input moves into it, unless the join keeps that input's
/// unmatched rows:
///
/// ```sql
/// -- Before
/// users u LEFT JOIN orders o ON u.id = o.user_id AND u.active AND o.paid
/// -- After
/// users u LEFT JOIN (SELECT * FROM orders WHERE paid) o ON u.id = o.user_id AND u.active
/// ```
pub(crate) fn join(at: Position, kind: JoinKind, mut inputs: [Rel; 2], mut conditions: Vec<Expr>) -> Result<Rel> {
    let mode = JoinMode::Plain;

    // For an inner join, ON and WHERE mean the same.
    if kind == JoinKind::Inner {
        let cross_join = make(at, Op::Join { kind, conditions: Vec::new(), mode }, inputs.into())?;
        return filter(cross_join, conditions);
    }

    let left_width = inputs[LEFT].width();
    for side in [LEFT, RIGHT] {
        if !kind.keeps_unmatched(side) {
            let pushed = take_for_side(&mut conditions, side, left_width);
            inputs[side] = filter(inputs[side].clone(), pushed)?;
        }
    }
    make(at, Op::Join { kind, conditions, mode }, inputs.into())
}

/// Decides where each condition above `op` goes. Returns those to push into each input, adds to `op` those that it can
/// apply itself, and leaves the others in `conditions`.
fn distribute(op: &mut Op, inputs: &[Rel], conditions: &mut Vec<Expr>) -> Vec<Vec<Expr>> {
    let mut pushed = vec![Vec::new(); inputs.len()];
    match op {
        Op::Project(exprs) => {
            pushed[0] = take_rewritten(conditions, &|condition| inline(condition, exprs).filter(is_pure))
        }
        Op::Union => pushed.fill(take_if(conditions, &is_pure)),
        // Removing a row early could split or shorten its session.
        Op::Window { window, .. } if window.is_session() => {}
        // These append columns to their input's, as a join does to its left input's.
        Op::Window { .. } | Op::Unnest { .. } => pushed[0] = take_for_side(conditions, LEFT, inputs[0].width()),
        Op::Rank(rank) => rank.absorb_bounds(conditions, inputs[0].width()),
        Op::Join { kind, conditions: join_conditions, mode } => {
            let left_width = inputs[LEFT].width();
            let is_plain = matches!(mode, JoinMode::Plain);

            // A condition on a side that is padded with nulls has to see those nulls, so it stays above the join.
            if !kind.keeps_unmatched(RIGHT) {
                pushed[LEFT] = take_for_side(conditions, LEFT, left_width);
            }
            if is_plain && matches!(kind, JoinKind::Inner | JoinKind::Right) {
                pushed[RIGHT] = take_for_side(conditions, RIGHT, left_width);
            }

            // A key need not be pure, because it is computed once per row, before the join.
            if is_plain && *kind == JoinKind::Inner {
                let is_key = |condition: &Expr| key_of(condition, left_width).is_some() && !calls(condition, OUTER);
                join_conditions.extend(take_if(conditions, &|condition| is_pure(condition) || is_key(condition)));
            }
        }
        _ => {}
    }
    pushed
}

/// Returns whether an operation uses time attributes, which its inputs would lose if they became a top-N.
fn relies_on_append_only(op: &Op, inputs: &[Rel]) -> bool {
    match op {
        Op::Join { kind, conditions, mode: mode @ JoinMode::Plain } => {
            let strategy = JoinParts::of(*kind, conditions, mode, inputs).strategy;
            !matches!(strategy, Strategy::Regular)
        }
        Op::Join { .. } | Op::Window { .. } => true,
        _ => false,
    }
}

fn causes_updates(input: &Rel, condition: &Expr) -> bool {
    filter(input.clone(), vec![condition.clone()]).is_ok_and(|filtered| filtered.is_updating)
}

/// Removes the pure conditions that read only one input of a join, and returns them over that input's columns.
fn take_for_side(conditions: &mut Vec<Expr>, side: usize, left_width: usize) -> Vec<Expr> {
    let taken = take_if(conditions, &|condition| is_pure(condition) && side_of(condition, left_width) == Some(side));
    taken.iter().map(|condition| on_side(condition, side, left_width)).collect()
}

fn take_if(conditions: &mut Vec<Expr>, can_move: &dyn Fn(&Expr) -> bool) -> Vec<Expr> {
    take_rewritten(conditions, &|condition| can_move(condition).then(|| condition.clone()))
}

/// Removes the conditions for which `rewrite` has a result, and returns the conjuncts of those results.
fn take_rewritten(conditions: &mut Vec<Expr>, rewrite: &dyn Fn(&Expr) -> Option<Expr>) -> Vec<Expr> {
    let mut taken = Vec::new();
    for condition in std::mem::take(conditions) {
        match rewrite(&condition) {
            Some(rewritten) => taken.extend(conjuncts(&rewritten)),
            None => conditions.push(condition),
        }
    }
    taken
}
