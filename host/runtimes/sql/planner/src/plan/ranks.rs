//! Turns a filter on `ROW_NUMBER()` into a top-N, and chooses the algorithm that numbers the rows.
//!
//! ```sql
//! SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY shop ORDER BY total DESC) AS n FROM orders) WHERE n <= 3
//! ```
//!
//! ```text
//! Before                     After
//! Filter n <= 3              Rank, numbers 1 to 3
//!   Rank, all numbers          Scan orders
//!     Scan orders
//! ```
//!
//! In the first plan, one new order can renumber all orders of its shop. In the second, it changes at most three rows.

use sql_scalar::Expr;

use super::node::{Node, Order, Rank, Role, Window};
use crate::exprs::{constant, flip_comparison, truth};

/// The last row number of a range without an upper bound.
const UNBOUNDED: i64 = i64::MAX;

/// The algorithm that numbers rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RankStrategy {
    /// Numbers rows in time order or arrival order, so each number is final.
    ByTime,
    /// Emits the top rows once, when the window closes. The number is the position of `window_end` in the partition.
    InWindow(Window, usize),
    /// Maintains the top rows, and emits their changes.
    Top,
    /// Numbers all rows, and emits an update whenever a number changes.
    All,
}

/// If `order` sorts an append-only input by an ascending time attribute, returns that attribute's role. This is the
/// only order that a stream can produce without retracting rows.
pub(crate) fn time_order(input: &Node, order: &[Order]) -> Option<Role> {
    let first = order.first()?;
    if first.is_descending || input.is_updating {
        return None;
    }

    let role = input.role_of(&first.expr);
    role.is_time_attribute().then_some(role)
}

impl Rank {
    /// Chooses the algorithm for this input.
    pub fn strategy(&self, input: &Node) -> RankStrategy {
        let is_top_n = self.last.is_some();
        if is_top_n && let Some((window, end)) = input.window_in(&self.partition) {
            return RankStrategy::InWindow(window, end);
        }

        let is_by_time = match time_order(input, &self.order) {
            // Waiting for the watermark drops late rows. In Flink, a top-N does that only if it deduplicates by a key.
            Some(Role::EventTime) => !is_top_n || (self.is_deduplication(input) && !self.partition.is_empty()),
            Some(_) => true,
            None => self.order.is_empty() && !input.is_updating,
        };

        if is_by_time {
            RankStrategy::ByTime
        } else if is_top_n {
            RankStrategy::Top
        } else {
            RankStrategy::All
        }
    }

    /// Returns whether this keeps only the earliest or only the latest row in each partition of an append-only input.
    pub fn is_deduplication(&self, input: &Node) -> bool {
        let [key] = &self.order[..] else { return false };
        let keeps_one_row = self.first == 1 && self.last == Some(1);
        input.role_of(&key.expr).is_time_attribute() && keeps_one_row && !input.is_updating
    }

    /// Narrows the range of numbers to what `conditions` allow, and removes the conditions that become redundant.
    pub(super) fn absorb_bounds(&mut self, conditions: &mut Vec<Expr>, number_column: usize) {
        let mut first = self.first;
        let mut last = self.last.unwrap_or(UNBOUNDED);
        for range in conditions.iter().filter_map(|condition| NumberRange::of(condition, number_column)) {
            first = first.max(range.first);
            last = last.min(range.last);
        }

        // A lower bound alone does not make a top-N.
        if last == UNBOUNDED {
            return;
        }
        conditions.retain(|condition| NumberRange::of(condition, number_column).is_none_or(|range| !range.is_exact));

        // The operator needs a non-empty range, so contradictory bounds become a filter that rejects every row.
        if first > last {
            conditions.push(truth(false));
        }
        let last = last.max(1);
        self.first = first.min(last);
        self.last = Some(last);
    }
}

/// An inclusive range that contains all row numbers that meet a condition.
struct NumberRange {
    first: i64,
    last: i64,
    /// Whether every number in the range meets the condition. This is not so for `n IN (1, 3)`.
    is_exact: bool,
}

impl NumberRange {
    fn of(condition: &Expr, number_column: usize) -> Option<Self> {
        let is_number = |expr: &Expr| expr.as_column() == Some(number_column);
        let (operator, bound) = match condition.as_call()? {
            ("IN", [value, list @ ..]) if is_number(value) => {
                let mut last = 0;
                for item in list {
                    last = constant(item)?.max(last);
                }
                return Some(Self { first: 1, last, is_exact: false });
            }
            (operator, [a, b]) if is_number(a) => (operator, constant(b)?),
            (operator, [a, b]) if is_number(b) => (flip_comparison(operator), constant(a)?),
            _ => return None,
        };

        let (first, last) = match operator {
            "=" => (bound, bound),
            "<" => (1, bound.saturating_sub(1)),
            "<=" => (1, bound),
            ">" => (bound.saturating_add(1), UNBOUNDED),
            ">=" => (bound, UNBOUNDED),
            _ => return None,
        };
        Some(Self { first, last, is_exact: true })
    }
}
