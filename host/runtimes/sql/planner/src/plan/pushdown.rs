//! Moves conditions toward the sources. This is more than an optimisation: it turns a comma into a join with keys, and a
//! condition on a row's number into top-N.

use sql_operators::aggregates::Assigner;
use sql_operators::joins::JoinKind;
use sql_scalar::Expr;
use sql_syntax::{Position, Result};

use super::build::make;
use super::joins::{JoinParts, Strategy, key_of, side_of};
use super::node::{JoinMode, Op, Rank, Rel};
use crate::exprs::{OUTER, calls, conjuncts, constant, inline, is_pure, renumber, truth};

/// Removes the conditions that `moved` rewrites, and returns the results.
fn take(conditions: &mut Vec<Expr>, moved: &dyn Fn(&Expr) -> Option<Expr>) -> Vec<Expr> {
    let mut taken = Vec::new();
    conditions.retain(|condition| moved(condition).map(|moved| taken.extend(conjuncts(&moved))).is_none());
    taken
}

fn take_side(conditions: &mut Vec<Expr>, side: usize, left_width: usize) -> Vec<Expr> {
    take(conditions, &|condition| {
        let is_own = is_pure(condition) && side_of(condition, left_width) == Some(side);
        is_own.then(|| renumber(condition, &|column| column - side * left_width))
    })
}

pub(crate) fn filter(rel: Rel, mut conditions: Vec<Expr>) -> Result<Rel> {
    if conditions.is_empty() {
        return Ok(rel);
    }
    let mut op = rel.op.clone();
    let mut inputs = rel.inputs.clone();
    let width = inputs.first().map_or(0, |input| input.width());
    let mut pushed = vec![Vec::new(); inputs.len()];
    match &mut op {
        Op::Filter(earlier) => return filter(inputs.remove(0), [std::mem::take(earlier), conditions].concat()),
        Op::Project(exprs) => pushed[0] = take(&mut conditions, &|condition| inline(condition, exprs).filter(is_pure)),
        Op::Union => pushed.fill(take(&mut conditions, &|condition| Some(condition.clone()).filter(is_pure))),
        Op::Window { window, .. } if matches!(window.assigner, Assigner::Session(_)) => {}
        Op::Window { .. } | Op::Unnest { .. } => pushed[0] = take_side(&mut conditions, 0, width),
        Op::Rank(rank) => limit(rank, &mut conditions, width),
        Op::Join { kind, conditions: own, mode } => {
            let is_plain = matches!(mode, JoinMode::Plain);
            if !kind.keeps_unmatched(1) {
                pushed[0] = take_side(&mut conditions, 0, width);
            }
            if is_plain && matches!(kind, JoinKind::Inner | JoinKind::Right) {
                pushed[1] = take_side(&mut conditions, 1, width);
            }
            if is_plain && *kind == JoinKind::Inner {
                let fits = |condition: &Expr| {
                    is_pure(condition) || key_of(condition, width).is_some() && !calls(condition, OUTER)
                };
                own.extend(take(&mut conditions, &|condition| Some(condition.clone()).filter(fits)));
            }
        }
        _ => {}
    }
    let needs_inserts = match &op {
        Op::Join { kind, conditions, mode: mode @ JoinMode::Plain } => {
            !matches!(JoinParts::of(*kind, conditions, mode, &inputs).strategy, Strategy::Regular)
        }
        Op::Join { .. } | Op::Window { .. } => true,
        _ => false,
    };
    for (side, (input, mut pushed)) in inputs.iter_mut().zip(pushed).enumerate() {
        let mut filtered = filter(input.clone(), pushed.clone())?;
        // A bound on a row's number can turn inserts with an event time into a top-N with changes.
        if needs_inserts && filtered.is_updating && !input.is_updating {
            let changes =
                |condition: &mut Expr| filter(input.clone(), vec![condition.clone()]).is_ok_and(|rel| rel.is_updating);
            conditions
                .extend(pushed.extract_if(.., changes).map(|kept| renumber(&kept, &|column| column + side * width)));
            filtered = filter(input.clone(), pushed)?;
        }
        *input = filtered;
    }
    let rel = make(rel.at, op, inputs)?;
    if conditions.is_empty() { Ok(rel) } else { make(rel.at, Op::Filter(conditions), vec![rel]) }
}

pub(crate) fn join(at: Position, kind: JoinKind, mut inputs: [Rel; 2], mut conditions: Vec<Expr>) -> Result<Rel> {
    let mode = JoinMode::Plain;
    if kind == JoinKind::Inner {
        return filter(make(at, Op::Join { kind, conditions: Vec::new(), mode }, inputs.into())?, conditions);
    }
    let width = inputs[0].width();
    for (side, input) in inputs.iter_mut().enumerate().filter(|(side, _)| !kind.keeps_unmatched(*side)) {
        *input = filter(input.clone(), take_side(&mut conditions, side, width))?;
    }
    make(at, Op::Join { kind, conditions, mode }, inputs.into())
}

/// Returns the first and the last number that a condition lets through, and whether it says no more than that.
fn range_of(condition: &Expr, column: usize) -> Option<([i64; 2], bool)> {
    let (name, [a, rest @ ..]) = condition.as_call()? else { return None };
    let is_swapped = a.as_column() != Some(column);
    let bound = match rest {
        _ if name == "IN" && !is_swapped => {
            return Some(([1, rest.iter().try_fold(0, |last, number| Some(constant(number)?.max(last)))?], false));
        }
        [b] if !is_swapped => constant(b)?,
        [b] if b.as_column() == Some(column) => constant(a)?,
        _ => return None,
    };
    let range = match (name, is_swapped) {
        ("=", _) => [bound, bound],
        ("<", false) | (">", true) => [1, bound.saturating_sub(1)],
        ("<=", false) | (">=", true) => [1, bound],
        (">", false) | ("<", true) => [bound.saturating_add(1), i64::MAX],
        (">=", false) | ("<=", true) => [bound, i64::MAX],
        _ => return None,
    };
    Some((range, true))
}

fn limit(rank: &mut Rank, conditions: &mut Vec<Expr>, column: usize) {
    let ranges = conditions.iter().filter_map(|condition| range_of(condition, column));
    let own = [rank.first, rank.last.unwrap_or(i64::MAX)];
    let [first, last] = ranges.fold(own, |[first, last], (range, _)| [first.max(range[0]), last.min(range[1])]);
    if last == i64::MAX {
        return;
    }
    conditions.retain(|condition| !range_of(condition, column).is_some_and(|(_, is_exact)| is_exact));
    if first > last {
        conditions.push(truth(false));
    }
    rank.last = Some(last.max(1));
    rank.first = first.min(last.max(1));
}
