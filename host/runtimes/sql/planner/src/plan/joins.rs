//! Splits a join's conditions into keys, time bounds and the rest, and chooses the join strategy.
//!
//! ```sql
//! SELECT * FROM shipments s JOIN orders o
//! ON s.order_id = o.id AND s.ts BETWEEN o.ts AND o.ts + INTERVAL '1' MINUTE AND s.weight > o.weight
//! ```
//!
//! ```text
//! keys      s.order_id = o.id
//! strategy  Interval: 0 ms <= s.ts - o.ts <= 60,000 ms
//! rest      s.weight > o.weight
//! ```

use sql_operators::joins::JoinKind;
use sql_scalar::{Expr, Type};

use super::node::{JoinMode, LEFT, RIGHT, Rel, Role, Window};
use crate::exprs::{columns_in, constant, flip_comparison, renumber};

/// A longer interval is not used as a time bound, so that times cannot overflow. This is about 35,000 years.
const DISTANCE_MS_MAX: u64 = 1 << 50;

/// An equality between the two inputs, by which the join partitions and looks up rows.
pub(crate) struct Key {
    /// The left and the right operand, each over the columns of its own input.
    pub sides: [Expr; 2],
    /// Set for `IS NOT DISTINCT FROM`.
    pub matches_nulls: bool,
}

/// The join algorithm, which determines how long rows stay in state.
#[derive(Clone, Copy)]
pub(crate) enum Strategy {
    /// Keeps rows until they are deleted or their state expires.
    Regular,
    /// Keeps rows while they can still match: `lower <= left time - right time <= upper`, in milliseconds. `times`
    /// holds each input's time column.
    Interval { times: [usize; 2], lower: i64, upper: i64 },
    /// Keeps rows until their window closes. The number is the position of `window_end` among the keys.
    Window(Window, usize),
}

/// A join's conditions, sorted by how the operator uses them.
pub(crate) struct JoinParts {
    pub keys: Vec<Key>,
    /// The conditions to evaluate for each pair of rows with equal keys.
    pub rest: Vec<Expr>,
    pub strategy: Strategy,
}

impl JoinParts {
    /// Analyses a join. It prefers a window join to an interval join, and that to a regular join.
    pub fn of(kind: JoinKind, conditions: &[Expr], mode: &JoinMode, inputs: &[Rel]) -> Self {
        let left_width = inputs[LEFT].width();
        let regular = Self::regular(conditions, mode, left_width);

        // Window joins and interval joins need append-only inputs.
        if !matches!(mode, JoinMode::Plain) || inputs.iter().any(|input| input.is_updating) {
            return regular;
        }
        if let Some(strategy) = window_strategy(&regular.keys, inputs) {
            return Self { strategy, ..regular };
        }
        if kind.emits_pairs()
            && let Some((strategy, other_conditions)) = interval_strategy(conditions, inputs)
        {
            return Self { strategy, ..Self::regular(&other_conditions, mode, left_width) };
        }
        regular
    }

    fn regular(conditions: &[Expr], mode: &JoinMode, left_width: usize) -> Self {
        let is_usable = |key: &Key| match mode {
            // A temporal join stores versions under the primary key alone.
            JoinMode::Temporal { key: primary_key, .. } => primary_key.contains(&key.sides[RIGHT]),
            JoinMode::Plain | JoinMode::Lookup => true,
        };

        let mut parts = Self { keys: Vec::new(), rest: Vec::new(), strategy: Strategy::Regular };
        for condition in conditions {
            match key_of(condition, left_width) {
                Some(key) if is_usable(&key) => parts.keys.push(key),
                _ => parts.rest.push(condition.clone()),
            }
        }
        parts
    }
}

/// Returns the one input that an expression reads, or `None` if it reads both or neither.
pub(super) fn side_of(expr: &Expr, left_width: usize) -> Option<usize> {
    let columns = columns_in([expr]);
    if *columns.last()? < left_width {
        Some(LEFT)
    } else if *columns.first()? >= left_width {
        Some(RIGHT)
    } else {
        None
    }
}

/// Rewrites an expression that reads only one input of a join to use that input's own column positions.
pub(super) fn on_side(expr: &Expr, side: usize, left_width: usize) -> Expr {
    if side == LEFT { expr.clone() } else { renumber(expr, &|column| column - left_width) }
}

/// Interprets a condition as a join key, if it is an equality with one operand from each input.
pub(super) fn key_of(condition: &Expr, left_width: usize) -> Option<Key> {
    let (operator @ ("=" | "IS NOT DISTINCT FROM"), [a, b]) = condition.as_call()? else { return None };
    let (left, right) = match (side_of(a, left_width)?, side_of(b, left_width)?) {
        (LEFT, RIGHT) => (a, b),
        (RIGHT, LEFT) => (b, a),
        _ => return None,
    };
    Some(Key { sides: [left.clone(), on_side(right, RIGHT, left_width)], matches_nulls: operator != "=" })
}

/// Recognises `l.window_start = r.window_start AND l.window_end = r.window_end`, with the same window on both sides.
fn window_strategy(keys: &[Key], inputs: &[Rel]) -> Option<Strategy> {
    let roles_of = |key: &Key| [LEFT, RIGHT].map(|side| inputs[side].role_of(&key.sides[side]));
    let roles: Vec<_> = keys.iter().map(roles_of).collect();

    for (position, &[left, right]) in roles.iter().enumerate() {
        if let Role::WindowEnd(window) = left
            && left == right
            && roles.contains(&[Role::WindowStart(window); 2])
        {
            return Some(Strategy::Window(window, position));
        }
    }
    None
}

/// Finds the first pair of time attributes whose difference is bounded in both directions. Also returns the conditions
/// that are not bounds of this pair.
fn interval_strategy(conditions: &[Expr], inputs: &[Rel]) -> Option<(Strategy, Vec<Expr>)> {
    let bounds: Vec<TimeBound> = conditions.iter().filter_map(|condition| time_bound(condition, inputs)).collect();

    for &TimeBound { times, .. } in &bounds {
        let of_pair = bounds.iter().filter(|bound| bound.times == times);
        let lower = of_pair.clone().filter_map(|bound| bound.lower).max();
        let upper = of_pair.filter_map(|bound| bound.upper).min();

        if let (Some(lower), Some(upper)) = (lower, upper) {
            let mut others = conditions.to_vec();
            others.retain(|condition| time_bound(condition, inputs).is_none_or(|bound| bound.times != times));
            return Some((Strategy::Interval { times, lower, upper }, others));
        }
    }
    None
}

/// The inclusive bounds that one condition puts on `left time - right time`, in milliseconds.
struct TimeBound {
    times: [usize; 2],
    lower: Option<i64>,
    upper: Option<i64>,
}

/// Interprets a comparison such as `l.ts < r.ts + INTERVAL '5' SECOND` as a bound, here an upper one of 4,999 ms.
fn time_bound(condition: &Expr, inputs: &[Rel]) -> Option<TimeBound> {
    let (mut operator @ ("=" | "<" | "<=" | ">" | ">="), [a, b]) = condition.as_call()? else { return None };
    let (mut left, mut right) = (OffsetColumn::of(a)?, OffsetColumn::of(b)?);
    if left.column > right.column {
        std::mem::swap(&mut left, &mut right);
        operator = flip_comparison(operator);
    }

    // Each input has to contribute one time attribute, and both of the same kind.
    let times = [left.column, right.column.checked_sub(inputs[LEFT].width())?];
    let role = inputs[LEFT].columns.get(times[LEFT])?.role;
    if role != inputs[RIGHT].columns[times[RIGHT]].role || !role.is_time_attribute() {
        return None;
    }

    let difference_ms = right.offset_ms - left.offset_ms;
    let (lower, upper) = match operator {
        "<" => (None, Some(difference_ms - 1)),
        "<=" => (None, Some(difference_ms)),
        ">" => (Some(difference_ms + 1), None),
        ">=" => (Some(difference_ms), None),
        _ => (Some(difference_ms), Some(difference_ms)),
    };
    Some(TimeBound { times, lower, upper })
}

/// A column plus or minus any number of constant intervals.
struct OffsetColumn {
    column: usize,
    offset_ms: i64,
}

impl OffsetColumn {
    fn of(expr: &Expr) -> Option<Self> {
        if let Some(column) = expr.as_column() {
            return Some(Self { column, offset_ms: 0 });
        }

        let (sign @ ("+" | "-"), [time, interval]) = expr.as_call()? else { return None };
        if interval.ty != Type::DayTimeInterval {
            return None;
        }

        let mut result = Self::of(time)?;
        let interval_ms = constant(interval).filter(|ms| ms.unsigned_abs() < DISTANCE_MS_MAX)?;
        result.offset_ms += if sign == "+" { interval_ms } else { -interval_ms };
        Some(result)
    }
}
