//! `GROUP BY`. Groups come out in the order of their first rows.

use hashbrown::{HashMap, HashSet};

use super::machine::{Consumer, Machine, sort};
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

impl<'a> Machine<'a> {
    fn accumulate(&mut self, call: &Aggregate, state: &mut State) -> Result<()> {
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
        let mut numbers = HashMap::new();
        let mut key = vec![Value::Null; keys.len()];
        self.run(&plan.inputs[0], &mut |machine| {
            for (value, expr) in key.iter_mut().zip(keys) {
                *value = machine.eval(expr)?;
            }
            let known = if keys.is_empty() { Some(0) } else { numbers.get(&key).copied() };
            let number = known.unwrap_or_else(|| {
                numbers.insert(key.clone(), groups.len());
                groups.push(new_group(machine.save(&slots).collect()));
                groups.len() - 1
            });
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
