//! `GROUP BY`. Groups come out in the order of their first rows.

use hashbrown::{HashMap, HashSet};

use super::executor::{Consumer, Machine, sort};
use crate::error::Result;
use crate::functions::aggregates::Accumulator;
use crate::plan::{Aggregate, Expr, Plan, Row};
use crate::values::value::Value;

enum State {
    Running(Accumulator),
    Distinct(HashSet<Row>),
    /// The values of the order, and then the arguments.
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
    pub fn add(&self, to: &mut Accumulator, arguments: &[Value]) -> Result<()> {
        to.add(self.function, self.result, &arguments[0], arguments.get(1).unwrap_or(&Value::Null))
    }
}

/// The number of each key's group.
#[derive(Default)]
struct Numbers {
    /// Keys of one integer, date or time, which hash and compare several times as fast as rows.
    integers: HashMap<i64, usize>,
    rows: HashMap<Row, usize>,
    key: Row,
}

impl Numbers {
    /// Returns that of the row in the slots. A new key gets `next`.
    #[inline(always)]
    fn find(&mut self, machine: &mut Machine<'_>, keys: &[Expr], next: usize) -> Result<usize> {
        let integer = match keys {
            [] => return Ok(0),
            [only] if let Some(Value::Int(key)) = machine.borrowed(only) => *key,
            _ => return self.find_row(machine, keys, next),
        };
        Ok(*self.integers.entry(integer).or_insert(next))
    }

    #[inline(never)]
    fn find_row(&mut self, machine: &mut Machine<'_>, keys: &[Expr], next: usize) -> Result<usize> {
        self.key.clear();
        for expr in keys {
            self.key.push(machine.eval(expr)?);
        }
        Ok(self.rows.get(&self.key).copied().unwrap_or_else(|| {
            self.rows.insert(self.key.clone(), next);
            next
        }))
    }
}

impl<'a> Machine<'a> {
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
        let exprs = call.order.iter().map(|key| &key.expr).chain(&call.arguments);
        match (state, call.arguments.as_slice()) {
            _ if !self.all_hold(call.filter.as_slice())? => {}
            (State::Running(accumulator), [only]) => call.add(accumulator, &[self.eval(only)?])?,
            (State::Running(accumulator), _) => call.add(accumulator, &self.eval_all(exprs)?)?,
            (State::Distinct(rows), _) => drop(rows.insert(self.eval_all(exprs)?)),
            (State::Ordered(rows), _) => rows.push(self.eval_all(exprs)?),
        }
        Ok(())
    }

    pub fn aggregate(
        &mut self,
        plan: &Plan,
        keys: &[Expr],
        calls: &[Aggregate],
        consumer: Consumer<'_, 'a>,
    ) -> Result<bool> {
        let slots = self.used_outputs(&plan.inputs[0]);
        let new_group = |first: Row| (first, calls.iter().map(State::new).collect::<Vec<_>>());
        let mut groups = Vec::from_iter(keys.is_empty().then(|| new_group(Row::new())));
        let mut numbers = Numbers::default();
        self.run(&plan.inputs[0], &mut |machine| {
            let number = numbers.find(machine, keys, groups.len())?;
            if number == groups.len() {
                groups.push(new_group(machine.save(&slots).collect()));
            }
            calls.iter().zip(&mut groups[number].1).try_for_each(|(call, state)| machine.accumulate(call, state))?;
            Ok(true)
        })?;
        drop(numbers);
        self.each(groups, |machine, (first, states)| {
            for ((slot, call), state) in plan.slots.iter().zip(calls).zip(states) {
                machine.slots[*slot] = state.result(call)?;
            }
            machine.emit(&slots, &first, consumer)
        })
    }
}
