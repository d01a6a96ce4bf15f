//! Finds the keys and the bounds in time among a join's conditions.

use sql_operators::joins::JoinKind;
use sql_scalar::{Expr, Type};

use super::node::{JoinMode, Rel, Role, Window};
use crate::exprs::{columns_in, constant, renumber};

/// Larger distances are plain conditions, so that times cannot overflow. This is about 35,000 years.
const DISTANCE_MS_MAX: u64 = 1 << 50;

pub(crate) struct Key {
    /// Each on the columns of its own side.
    pub sides: [Expr; 2],
    pub matches_nulls: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Strategy {
    Regular,
    /// The left time minus the right time is within the bounds.
    Interval {
        times: [usize; 2],
        lower: i64,
        upper: i64,
    },
    /// This key is the window's end.
    Window(Window, usize),
}

pub(crate) struct JoinParts {
    pub keys: Vec<Key>,
    pub rest: Vec<Expr>,
    pub strategy: Strategy,
}

/// Returns the side that has all the columns of an expression, if it has any.
pub(super) fn side_of(expr: &Expr, left_width: usize) -> Option<usize> {
    let columns = columns_in([expr]);
    let is_right = *columns.first()? >= left_width;
    (is_right == (*columns.last()? >= left_width)).then_some(is_right.into())
}

pub(super) fn key_of(condition: &Expr, left_width: usize) -> Option<Key> {
    let (name @ ("=" | "IS NOT DISTINCT FROM"), [a, b]) = condition.as_call()? else { return None };
    let [left, right] = match (side_of(a, left_width)?, side_of(b, left_width)?) {
        (0, 1) => [a, b],
        (1, 0) => [b, a],
        _ => return None,
    };
    Some(Key { sides: [left.clone(), renumber(right, &|column| column - left_width)], matches_nulls: name != "=" })
}

/// Reads an expression as a column plus milliseconds.
fn shifted_column(expr: &Expr) -> Option<(usize, i64)> {
    let Some((sign @ ("+" | "-"), [time, interval])) = expr.as_call() else { return Some((expr.as_column()?, 0)) };
    let (column, shift) = shifted_column(time).filter(|_| interval.ty == Type::DayTimeInterval)?;
    let more = constant(interval).filter(|ms| ms.unsigned_abs() < DISTANCE_MS_MAX)?;
    Some((column, if sign == "+" { shift + more } else { shift - more }))
}

struct Bound {
    times: [usize; 2],
    lower: Option<i64>,
    upper: Option<i64>,
}

fn bound_of(condition: &Expr, inputs: &[Rel]) -> Option<Bound> {
    let (name @ ("=" | "<" | "<=" | ">" | ">="), [a, b]) = condition.as_call()? else { return None };
    let mut sides = [shifted_column(a)?, shifted_column(b)?];
    let is_swapped = sides[0].0 > sides[1].0;
    sides.sort_unstable();
    let times = [sides[0].0, sides[1].0.checked_sub(inputs[0].width())?];
    let role = inputs[0].columns.get(times[0])?.role;
    if role != inputs[1].columns[times[1]].role || !matches!(role, Role::EventTime | Role::ProcessingTime) {
        return None;
    }
    let distance = sides[1].1 - sides[0].1;
    let margin = i64::from(!name.ends_with('='));
    let is_upper = name.starts_with('<') != is_swapped;
    Some(Bound {
        times,
        lower: (name == "=" || !is_upper).then_some(distance + margin),
        upper: (name == "=" || is_upper).then_some(distance - margin),
    })
}

impl JoinParts {
    pub fn of(kind: JoinKind, conditions: &[Expr], mode: &JoinMode, inputs: &[Rel]) -> Self {
        let split = |is_taken: &dyn Fn(&Expr) -> bool, strategy| {
            let mut parts = Self { keys: Vec::new(), rest: Vec::new(), strategy };
            for condition in conditions.iter().filter(|condition| !is_taken(condition)) {
                // Versions are stored under the primary key alone.
                let is_usable =
                    |found: &Key| !matches!(mode, JoinMode::Temporal { key, .. } if !key.contains(&found.sides[1]));
                match key_of(condition, inputs[0].width()).filter(is_usable) {
                    Some(key) => parts.keys.push(key),
                    None => parts.rest.push(condition.clone()),
                }
            }
            parts
        };
        let regular = split(&|_| false, Strategy::Regular);
        if !matches!(mode, JoinMode::Plain) || inputs.iter().any(|input| input.is_updating) {
            return regular;
        }
        let roles: Vec<_> =
            regular.keys.iter().map(|key| [0, 1].map(|side| inputs[side].role_of(&key.sides[side]))).collect();
        for (position, pair) in roles.iter().enumerate() {
            if let Role::WindowEnd(window) = pair[0]
                && pair[0] == pair[1]
                && roles.contains(&[Role::WindowStart(window); 2])
            {
                return Self { strategy: Strategy::Window(window, position), ..regular };
            }
        }
        let bounds: Vec<Bound> = conditions.iter().filter_map(|condition| bound_of(condition, inputs)).collect();
        let interval = bounds.iter().filter(|_| kind.emits_pairs()).find_map(|&Bound { times, .. }| {
            let own = bounds.iter().filter(|bound| bound.times == times);
            let lower = own.clone().filter_map(|bound| bound.lower).max()?;
            let upper = own.filter_map(|bound| bound.upper).min()?;
            let is_bound = |condition: &Expr| bound_of(condition, inputs).is_some_and(|bound| bound.times == times);
            Some(split(&is_bound, Strategy::Interval { times, lower, upper }))
        });
        interval.unwrap_or(regular)
    }
}
