//! Dispatches on a plan's operator, and implements filters, sorts, limits and set operations.

use hashbrown::{HashMap, HashSet};

use super::executor::{Consumer, Executor, sort};
use crate::error::Result;
use crate::plan::{Expr, Operator, Plan, Row, Slot};
use crate::syntax::ast::{Order, SetOperator};
use crate::values::value::Value;

/// A top-N sort discards surplus rows whenever it has buffered twice its limit, or twice this number if that is larger.
const SORTED_ROWS_MIN: usize = 1_024;

impl<'a> Executor<'a> {
    /// Passes each row of a plan to the consumer. Returns false if the consumer stopped early.
    pub fn run(&mut self, plan: &Plan, consumer: Consumer<'_, 'a>) -> Result<bool> {
        let Plan { operator, inputs, slots } = plan;
        let mut project = |executor: &mut Self, exprs: &Vec<Expr>| {
            for (slot, expr) in slots.iter().zip(exprs) {
                executor.slots[*slot] = executor.eval(expr)?;
            }
            consumer(executor)
        };

        match operator {
            Operator::Values(rows) => self.each(rows, project),
            Operator::Project(exprs) => self.run(&inputs[0], &mut |executor| project(executor, exprs)),
            Operator::Scan { .. } => self.scan(plan, &[], consumer),
            Operator::Rows(rows) => {
                let rows = self.eval(rows)?;
                self.each(rows.array(), |executor, row| executor.emit(slots, row.array(), consumer))
            }
            Operator::Expand(calls) => {
                self.run(&inputs[0], &mut |executor| executor.expand_row(calls, slots, consumer))
            }
            Operator::Filter(conditions) => self.scan(&inputs[0], conditions, &mut |executor| {
                if executor.all_true(conditions)? { consumer(executor) } else { Ok(true) }
            }),
            Operator::Join(join) => self.join(join, inputs, consumer),
            Operator::Aggregate { keys, calls } => self.aggregate(plan, keys, calls, consumer),
            Operator::Window(over) => self.window(plan, &over.window, &over.call, consumer),
            Operator::Sort { order, limit } => {
                let rows = self.sorted(&inputs[0], order, *limit)?;
                let slots = self.used_outputs(&inputs[0]);
                self.each(rows, |executor, row| executor.emit(&slots, &row[order.len()..], consumer))
            }
            Operator::Distinct(keys) => {
                let mut seen = HashSet::new();
                self.run(&inputs[0], &mut |executor| {
                    let is_new = seen.insert(executor.eval_all(keys)?);
                    if is_new { consumer(executor) } else { Ok(true) }
                })
            }
            Operator::Limit { offset, count } => self.limit(&inputs[0], *offset, *count, consumer),
            Operator::Set { operator: SetOperator::Union, is_all, is_recursive, columns } => {
                self.union(plan, columns, *is_all, *is_recursive, consumer)
            }
            Operator::Set { operator, is_all, columns, .. } => {
                self.intersect_or_except(plan, columns, *operator, *is_all, consumer)
            }
        }
    }

    /// Emits the results of set-returning functions side by side, padding the shorter ones with NULL.
    fn expand_row(&mut self, calls: &[Expr], slots: &[Slot], consumer: Consumer<'_, 'a>) -> Result<bool> {
        let results = self.eval_all(calls)?;
        let sets: Vec<_> = results.iter().map(|set| set.non_null().map_or(&[][..], Value::array)).collect();
        let row_count = sets.iter().map(|set| set.len()).max().unwrap_or(0);

        self.each(0..row_count, |executor, index| {
            let values = sets.iter().map(|set| set.get(index).cloned().unwrap_or(Value::Null));
            let ordinality = Value::from(index + 1);
            let row: Row = values.chain([ordinality]).collect();
            executor.emit(slots, &row, consumer)
        })
    }

    fn limit(&mut self, input: &Plan, offset: usize, count: Option<usize>, consumer: Consumer<'_, 'a>) -> Result<bool> {
        if count == Some(0) {
            return Ok(true);
        }

        let mut seen = 0;
        let mut wants_more = true;
        self.run(input, &mut |executor| {
            seen += 1;
            if seen <= offset {
                return Ok(true);
            }

            wants_more = consumer(executor)?;
            let has_reached_limit = count == Some(seen - offset);
            Ok(wants_more && !has_reached_limit)
        })?;

        // Reaching the limit stops only the input. An enclosing `UNION` must still run its other side.
        Ok(wants_more)
    }

    /// Runs a plan and sorts its rows. Each returned row holds the sort keys followed by the used output slots.
    pub fn sorted(&mut self, plan: &Plan, order: &[Order<Expr>], limit: Option<usize>) -> Result<Vec<Row>> {
        let slots = self.used_outputs(plan);
        let mut rows = Vec::new();
        self.run(plan, &mut |executor| {
            let mut row = Row::with_capacity(order.len() + slots.len());
            for key in order {
                row.push(executor.eval(&key.expr)?);
            }
            row.extend(executor.save(&slots));
            rows.push(row);
            if let Some(limit) = limit
                && rows.len() / 2 > SORTED_ROWS_MIN.max(limit)
            {
                sort(&mut rows, order);
                rows.truncate(limit);
            }
            Ok(true)
        })?;

        sort(&mut rows, order);
        Ok(rows)
    }

    /// Runs the left input and then the right one. A recursive union repeats the right input on the rows of the
    /// previous iteration, until an iteration adds none.
    fn union(
        &mut self,
        plan: &Plan,
        columns: &[Vec<Expr>; 2],
        is_all: bool,
        is_recursive: bool,
        consumer: Consumer<'_, 'a>,
    ) -> Result<bool> {
        let (slots, working_slot) = plan.slots.split_at(columns[0].len());
        let mut seen = HashSet::new();
        let mut side = 0;
        loop {
            let mut new_rows = Vec::new();
            let wants_more = self.run(&plan.inputs[side], &mut |executor| {
                let row = executor.eval_all(&columns[side])?;
                if !is_all && !seen.insert(row.clone()) {
                    return Ok(true);
                }
                if is_recursive {
                    new_rows.push(Value::from(row.clone()));
                }
                executor.emit(slots, &row, consumer)
            })?;
            if !wants_more || (side == 1 && new_rows.is_empty()) {
                return Ok(wants_more);
            }
            self.load(working_slot, &[new_rows.into()]);
            side = 1;
        }
    }

    /// Runs `INTERSECT` or `EXCEPT`.
    fn intersect_or_except(
        &mut self,
        plan: &Plan,
        columns: &[Vec<Expr>; 2],
        operator: SetOperator,
        is_all: bool,
        consumer: Consumer<'_, 'a>,
    ) -> Result<bool> {
        #[derive(Default)]
        struct Occurrences {
            left: usize,
            right: usize,
        }

        let mut counts = HashMap::<Row, Occurrences>::new();
        self.run(&plan.inputs[1], &mut |executor| {
            counts.entry(executor.eval_all(&columns[1])?).or_default().right += 1;
            Ok(true)
        })?;

        self.run(&plan.inputs[0], &mut |executor| {
            let row = executor.eval_all(&columns[0])?;
            let count = counts.entry(row.clone()).or_default();
            count.left += 1;
            if !is_all && count.left > 1 {
                return Ok(true);
            }

            // The nth copy of a row on the left is paired with its nth copy on the right.
            let has_partner = count.left <= count.right;
            let is_kept = if operator == SetOperator::Intersect { has_partner } else { !has_partner };
            if is_kept { executor.emit(&plan.slots, &row, consumer) } else { Ok(true) }
        })
    }
}
