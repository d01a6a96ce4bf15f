//! Hash aggregation. Groups are emitted in the order in which they first appeared.
//!
//! The `inline` attributes keep the common cases in the per-row loop, and the rest out of it. Calls are comparatively
//! expensive in the sandbox, which checks for interruption at every function entry.

use hashbrown::{HashMap, HashSet};

use super::executor::{Consumer, Executor, sort};
use crate::error::Result;
use crate::functions::aggregates::Accumulator;
use crate::plan::{Aggregate, Expr, Plan, Row};
use crate::values::value::Value;

/// The state of one aggregate call in one group. With `DISTINCT` or `ORDER BY`, it buffers its input as rows of the
/// sort keys followed by the arguments.
enum State {
    Running(Accumulator),
    Distinct(HashSet<Row>),

    Ordered(Vec<Row>),
}

impl State {
    fn new(call: &Aggregate) -> Self {
        match (call.is_distinct, call.order.is_empty()) {
            (true, _) => Self::Distinct(HashSet::new()),
            (false, true) => Self::Running(Accumulator::default()),
            (false, false) => Self::Ordered(Vec::new()),
        }
    }

    fn result(self, call: &Aggregate) -> Result<Value> {
        let mut rows = match self {
            Self::Running(accumulator) => return accumulator.result(call.function, call.result),
            Self::Ordered(rows) => rows,
            Self::Distinct(rows) => {
                let mut rows = Vec::from_iter(rows);
                rows.sort_unstable();
                rows
            }
        };

        sort(&mut rows, &call.order);
        let mut accumulator = Accumulator::default();
        rows.iter().try_for_each(|row| call.add(&mut accumulator, &row[call.order.len()..]))?;
        accumulator.result(call.function, call.result)
    }
}

impl Aggregate {
    /// Adds the arguments of one row to an accumulator.
    pub fn add(&self, accumulator: &mut Accumulator, arguments: &[Value]) -> Result<()> {
        accumulator.add(self.function, self.result, &arguments[0], arguments.get(1).unwrap_or(&Value::Null))
    }
}

/// Maps each grouping key to the index of its group.
#[derive(Default)]
struct GroupIndexes {
    /// A fast path for a single integer, date or time column, which is several times cheaper to hash than a row.
    integers: HashMap<i64, usize>,
    rows: HashMap<Row, usize>,
    /// A reused buffer, so that finding an existing group does not allocate.
    key: Row,
}

impl GroupIndexes {
    /// Returns the group index of the current row. A new key is assigned `next`.
    #[inline(always)]
    fn find(&mut self, executor: &mut Executor<'_>, keys: &[Expr], next: usize) -> Result<usize> {
        let integer = match keys {
            [] => return Ok(0),
            [only] if let Some(Value::Int(key)) = executor.borrowed(only) => *key,
            _ => return self.find_row(executor, keys, next),
        };
        Ok(*self.integers.entry(integer).or_insert(next))
    }

    #[inline(never)]
    fn find_row(&mut self, executor: &mut Executor<'_>, keys: &[Expr], next: usize) -> Result<usize> {
        self.key.clear();
        for expr in keys {
            self.key.push(executor.eval(expr)?);
        }

        if let Some(index) = self.rows.get(&self.key) {
            return Ok(*index);
        }
        self.rows.insert(self.key.clone(), next);
        Ok(next)
    }
}

struct Group {
    first_row: Row,
    states: Vec<State>,
}

impl<'a> Executor<'a> {
    #[inline(always)]
    fn accumulate(&mut self, call: &Aggregate, state: &mut State) -> Result<()> {
        if let State::Running(accumulator) = state
            && call.filter.is_none()
            && let [only] = call.arguments.as_slice()
            && let Some(value) = self.borrowed(only)
        {
            return accumulator.add(call.function, call.result, value, &Value::Null);
        }
        self.accumulate_computed(call, state)
    }

    #[inline(never)]
    fn accumulate_computed(&mut self, call: &Aggregate, state: &mut State) -> Result<()> {
        if !self.all_true(call.filter.as_slice())? {
            return Ok(());
        }

        let exprs = call.order.iter().map(|key| &key.expr).chain(&call.arguments);
        match (state, call.arguments.as_slice()) {
            (State::Running(accumulator), [only]) => call.add(accumulator, &[self.eval(only)?])?,
            (State::Running(accumulator), _) => call.add(accumulator, &self.eval_all(exprs)?)?,
            (State::Distinct(rows), _) => {
                rows.insert(self.eval_all(exprs)?);
            }
            (State::Ordered(rows), _) => rows.push(self.eval_all(exprs)?),
        }
        Ok(())
    }

    /// Runs an `Aggregate` operator.
    pub fn aggregate(
        &mut self,
        plan: &Plan,
        keys: &[Expr],
        calls: &[Aggregate],
        consumer: Consumer<'_, 'a>,
    ) -> Result<bool> {
        let slots = self.used_outputs(&plan.inputs[0]);
        let new_group = |first_row| Group { first_row, states: calls.iter().map(State::new).collect() };

        // Without `GROUP BY` there is exactly one group, even for empty input.
        let mut groups = Vec::new();
        if keys.is_empty() {
            groups.push(new_group(Row::new()));
        }

        let mut indexes = GroupIndexes::default();
        self.run(&plan.inputs[0], &mut |executor| {
            let index = indexes.find(executor, keys, groups.len())?;
            if index == groups.len() {
                groups.push(new_group(executor.save(&slots).collect()));
            }
            for (call, state) in calls.iter().zip(&mut groups[index].states) {
                executor.accumulate(call, state)?;
            }
            Ok(true)
        })?;

        drop(indexes);
        self.each(groups, |executor, Group { first_row, states }| {
            for ((slot, call), state) in plan.slots.iter().zip(calls).zip(states) {
                executor.slots[*slot] = state.result(call)?;
            }
            executor.emit(&slots, &first_row, consumer)
        })
    }
}
