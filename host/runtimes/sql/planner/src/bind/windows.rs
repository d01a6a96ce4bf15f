//! Binds `TUMBLE`, `HOP`, `CUMULATE` and `SESSION`, as table functions and in `GROUP BY`.

use sql_operators::aggregates::Assigner;
use sql_operators::time::Windows;
use sql_scalar::{Expr, Type};
use sql_syntax::{Position, Result};

use super::binder::Binder;
use crate::exprs::{GROUP_WINDOW, constant, int, intern, placeholder};
use crate::plan::{Op, Rel, Role, Window, make, project};

/// Maximum number of windows that a row is in.
const OVERLAP_MAX: i64 = 100_000;
/// About 1,000 years.
const INTERVAL_MS_MAX: i64 = 365_250 * 86_400_000;
/// Maximum length of a `ROWS` frame, offset of `LAG` and the like, and number of buckets.
const ROW_COUNT_MAX: i64 = 999_999;

/// The columns that a window table function appends.
pub(super) const COLUMNS: [&str; 3] = ["window_start", "window_end", "window_time"];

/// Evaluates a constant interval of at least `min_ms`.
pub(super) fn interval_ms(at: Position, expr: &Expr, min_ms: i64) -> Result<i64> {
    let (Type::DayTimeInterval, Some(ms)) = (&expr.ty, constant(expr)) else {
        return at.fail("expected a constant interval in seconds, minutes, hours or days, such as INTERVAL '5' MINUTE");
    };
    if !(min_ms..=INTERVAL_MS_MAX).contains(&ms) {
        return at.fail("the interval must be positive and at most 1,000 years");
    }
    Ok(ms)
}

/// Evaluates a constant number of rows.
pub(super) fn row_count(at: Position, expr: &Expr) -> Result<usize> {
    match constant(expr) {
        Some(rows @ 0..=ROW_COUNT_MAX) if expr.ty.is_integer() => Ok(rows as usize),
        _ => at.fail(format!("expected a constant number of rows from 0 to {ROW_COUNT_MAX}")),
    }
}

/// Checks the arguments of a window table function or a group window, and returns the window.
pub(super) fn window(at: Position, function: &str, time: &Expr, intervals: &[Expr]) -> Result<Window> {
    let is_zoned = matches!(time.ty, Type::TimestampLtz(_));
    let (step, size, offset) = match (function, intervals) {
        ("SESSION", [gap]) => return Ok(Window { assigner: Assigner::Session(interval_ms(at, gap, 1)?), is_zoned }),
        ("TUMBLE", [size] | [size, _]) => (size, size, intervals.get(1)),
        ("HOP" | "CUMULATE", [step, size] | [step, size, _]) => (step, size, intervals.get(2)),
        _ => {
            return at.fail(
                "wrong number of window arguments; after the time attribute, TUMBLE takes a size, HOP and \
                     CUMULATE take a step and a size, and SESSION takes a gap",
            );
        }
    };

    let windows = Windows {
        size: interval_ms(at, size, 1)?,
        step: interval_ms(at, step, 1)?,
        offset: offset.map_or(Ok(0), |offset| interval_ms(at, offset, -INTERVAL_MS_MAX))?,
        is_cumulative: function == "CUMULATE",
    };

    if windows.step > windows.size {
        return at.fail("the window's step is larger than its size; give the step first");
    }
    if windows.is_cumulative && windows.size % windows.step != 0 {
        return at.fail("the size of a CUMULATE window must be a multiple of its step");
    }
    if windows.size / windows.step > OVERLAP_MAX {
        return at.fail(format!("each row would be in over {OVERLAP_MAX} windows; use a larger step"));
    }
    Ok(Window { assigner: Assigner::Aligned(windows), is_zoned })
}

/// Fails because an expression is not a time attribute.
pub(super) fn not_a_time<T>(at: Position) -> Result<T> {
    at.fail(
        "this is not a time attribute; use a column with a WATERMARK, a window_time or PROCTIME(). A time attribute \
         becomes an ordinary timestamp after a calculation, an aggregation or a join without time bounds",
    )
}

/// Returns the [`COLUMNS`] of a relation that [`assign_windows`] has created.
pub(super) fn window_columns(rel: &Rel) -> Vec<Expr> {
    rel.columns_from(rel.width() - COLUMNS.len())
}

/// Assigns the rows of `input` to their windows, and appends the [`COLUMNS`].
pub(super) fn assign_windows(
    at: Position,
    mut input: Rel,
    window: Window,
    time: &Expr,
    partition: Vec<Expr>,
) -> Result<Rel> {
    match input.role_of(time) {
        Role::ProcessingTime if input.is_updating => {
            return at.fail(
                "processing-time windows need an append-only input, but this input has updates or deletes; use a \
                 column with a WATERMARK",
            );
        }
        Role::EventTime | Role::ProcessingTime => {}
        _ => return not_a_time(at),
    }

    match window.assigner {
        Assigner::Session(_) if input.is_updating => {
            return at.fail(
                "session windows need an append-only input, but this input has updates or deletes; use TUMBLE or HOP",
            );
        }
        Assigner::Aligned(_) if !partition.is_empty() => {
            return at.fail("only SESSION takes PARTITION BY; use GROUP BY");
        }
        _ => {}
    }

    // The operation needs the time as a column, which a direct call of PROCTIME() is not.
    let mut columns = input.all_columns();
    let time = intern(&mut columns, time.clone());
    input = project(input, columns)?;
    make(at, Op::Window { window, time, partition }, vec![input])
}

impl Binder<'_> {
    /// Binds a legacy group window function, such as `TUMBLE` or `TUMBLE_END`. Returns `None` for any other call.
    ///
    /// The placeholder's arguments are the time and, if the name has a suffix, a position in [`COLUMNS`].
    pub(super) fn group_window(&mut self, at: Position, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let (function, suffix) = name.split_once('_').unwrap_or((name, ""));
        let ("TUMBLE" | "HOP" | "SESSION", [time, intervals @ ..]) = (function, arguments) else { return Ok(None) };
        let column = match suffix {
            "" => None,
            "START" => Some(0),
            "END" => Some(1),
            "ROWTIME" | "PROCTIME" => Some(2),
            _ => return Ok(None),
        };

        let window = window(at, function, time, intervals)?;
        let is_window_time = column == Some(2);
        let ty = if window.is_zoned && is_window_time { Type::TimestampLtz(3) } else { Type::Timestamp(3) };

        let mut arguments = vec![time.clone()];
        arguments.extend(column.map(int));
        Ok(Some(placeholder(GROUP_WINDOW, intern(&mut self.group_windows, window), arguments, ty)))
    }
}
