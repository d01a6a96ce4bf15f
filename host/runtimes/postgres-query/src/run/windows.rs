//! Window functions. Each call sorts its input by partition and order, and then processes one partition at a time.

use std::ops::Range;

use super::executor::{Consumer, Executor};
use crate::error::{Result, fail, sqlstate};
use crate::functions::aggregates::{Accumulator, Function, WindowFunction};
use crate::plan::{Aggregate, Expr, Plan, Row};
use crate::syntax::ast::{Frame, Order, Window};
use crate::values::value::Value;

/// The position of a row in its partition.
struct Position {
    index: usize,
    /// The rows with the same sort key, including this one.
    peers: Range<usize>,
    dense_rank: usize,
}

struct Partition<'p> {
    call: &'p Aggregate,
    frame: Frame,
    /// The call's arguments for each row. Empty for a row that `FILTER` excludes.
    arguments: Vec<Row>,
    /// The aggregate over the rows in `accumulated`.
    accumulator: Accumulator,
    accumulated: Range<usize>,
    /// The accumulator's result, which rows with the same frame share.
    cached_result: Option<Value>,
}

impl Partition<'_> {
    fn rows_in_frame(&self, Position { index, peers, .. }: &Position) -> Range<usize> {
        let count = self.arguments.len();
        let current = if self.frame.has_peers { peers.clone() } else { *index..index + 1 };
        let shift = |from: usize, offset: i32| from.saturating_add_signed(offset as isize).min(count);
        let start = self.frame.start.map_or(0, |offset| shift(current.start, offset));
        let end = self.frame.end.map_or(count, |offset| shift(current.end, offset));
        start..end.max(start)
    }

    /// Aggregates a frame: incrementally while its start stays the same, and otherwise from scratch.
    fn aggregate(&mut self, frame: Range<usize>) -> Result<Value> {
        if frame == self.accumulated
            && let Some(result) = &self.cached_result
        {
            return Ok(result.clone());
        }

        if frame.start != self.accumulated.start {
            self.accumulator = Accumulator::default();
            self.accumulated = frame.start..frame.start;
        }
        for arguments in &self.arguments[self.accumulated.end..frame.end] {
            if !arguments.is_empty() {
                self.call.add(&mut self.accumulator, arguments)?;
            }
        }
        self.accumulated = frame;

        let result = self.accumulator.result(self.call.function, self.call.result)?;
        self.cached_result = Some(result.clone());
        Ok(result)
    }

    fn result(&mut self, position: &Position) -> Result<Value> {
        let frame = self.rows_in_frame(position);
        let Function::Window(function) = self.call.function else { return self.aggregate(frame) };

        let arguments = &self.arguments[position.index];
        Ok(match function {
            WindowFunction::RowNumber => (position.index + 1).into(),
            WindowFunction::Rank => (position.peers.start + 1).into(),
            WindowFunction::DenseRank => position.dense_rank.into(),
            WindowFunction::First => self.arguments[frame].first().map(|row| row[0].clone()).into(),
            WindowFunction::Last => self.arguments[frame].last().map(|row| row[0].clone()).into(),
            WindowFunction::Ntile => self.ntile(position.index)?,
            WindowFunction::Lag | WindowFunction::Lead => {
                let Value::Int(offset) = arguments.get(1).unwrap_or(&Value::Int(1)) else { return Ok(Value::Null) };
                let index = position.index as i64 + if function == WindowFunction::Lag { -offset } else { *offset };
                let value = usize::try_from(index).ok().and_then(|index| self.arguments.get(index)?.first());
                let default = arguments.get(2);
                value.or(default).cloned().into()
            }
        })
    }

    /// Returns a row's bucket for `ntile`. If the rows do not divide evenly, the first buckets get one extra row each.
    fn ntile(&self, index: usize) -> Result<Value> {
        let Value::Int(buckets @ 1..) = self.arguments[0][0] else {
            return fail(sqlstate::INVALID_PARAMETER_VALUE, "argument of ntile must be greater than zero");
        };

        let size = self.arguments.len() / buckets as usize;
        let larger_buckets = self.arguments.len() % buckets as usize;
        let is_in_larger_bucket = index < larger_buckets * (size + 1);
        let bucket = if is_in_larger_bucket { index / (size + 1) } else { (index - larger_buckets) / size };
        Ok((bucket + 1).into())
    }
}

impl<'a> Executor<'a> {
    /// Runs a `Window` operator.
    pub fn window(
        &mut self,
        plan: &Plan,
        window: &Window<Expr>,
        call: &Aggregate,
        consumer: Consumer<'_, 'a>,
    ) -> Result<bool> {
        let by_partition =
            window.partition.iter().cloned().map(|expr| Order { expr, is_descending: false, nulls_first: false });
        let order: Vec<_> = by_partition.chain(window.order.iter().cloned()).collect();
        let rows = self.sorted(&plan.inputs[0], &order, None)?;
        let slots = self.used_outputs(&plan.inputs[0]);

        let same_prefix = |count: usize| move |a: &Row, b: &Row| a[..count] == b[..count];
        self.each(rows.chunk_by(same_prefix(window.partition.len())), |executor, rows| {
            let mut partition = Partition {
                call,
                frame: window.frame,
                arguments: Vec::new(),
                accumulator: Accumulator::default(),
                accumulated: 0..0,
                cached_result: None,
            };
            for row in rows {
                executor.load(&slots, &row[order.len()..]);
                let passes_filter = executor.all_true(call.filter.as_slice())?;
                let arguments = if passes_filter { executor.eval_all(&call.arguments)? } else { Row::new() };
                partition.arguments.push(arguments);
            }

            let mut peers = 0..0;
            executor.each(rows.chunk_by(same_prefix(order.len())).zip(1..), |executor, (peer_rows, dense_rank)| {
                peers = peers.end..peers.end + peer_rows.len();
                executor.each(peers.clone(), |executor, index| {
                    executor.slots[plan.slots[0]] =
                        partition.result(&Position { index, peers: peers.clone(), dense_rank })?;
                    executor.emit(&slots, &rows[index][order.len()..], consumer)
                })
            })
        })
    }
}
