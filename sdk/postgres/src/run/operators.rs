//! Starts each operator, and has the simple ones.

use hashbrown::{HashMap, HashSet};

use super::executor::{Consumer, Machine, sort};
use crate::error::Result;
use crate::plan::{Expr, Operator, Plan, Row};
use crate::syntax::ast::{Order, SetOperator};
use crate::values::value::Value;

/// A sort with a limit drops what is beyond it after at least this many rows.
const SORTED_ROWS_MIN: usize = 1_024;

impl<'a> Machine<'a> {
    pub fn run(&mut self, plan: &Plan, consumer: Consumer<'_, 'a>) -> Result<bool> {
        let Plan { operator, inputs, slots } = plan;
        let mut project = |machine: &mut Self, exprs: &Vec<Expr>| {
            for (slot, expr) in slots.iter().zip(exprs) {
                machine.slots[*slot] = machine.eval(expr)?;
            }
            consumer(machine)
        };
        match operator {
            Operator::Values(rows) => self.each(rows, project),
            Operator::Project(exprs) => self.run(&inputs[0], &mut |machine| project(machine, exprs)),
            Operator::Scan { .. } => self.scan(plan, &[], consumer),
            Operator::Rows(rows) => {
                let rows = self.eval(rows)?;
                self.each(rows.array(), |machine, row| machine.emit(slots, row.array(), consumer))
            }
            Operator::Expand(arrays) => self.run(&inputs[0], &mut |machine| {
                let arrays = machine.eval_all(arrays)?;
                let arrays: Vec<_> =
                    arrays.iter().map(|array| array.non_null().map_or(&[][..], Value::array)).collect();
                machine.each(0..arrays.iter().map(|items| items.len()).max().unwrap_or(0), |machine, at| {
                    let row: Row =
                        arrays.iter().map(|items| items.get(at).cloned().into()).chain([(at + 1).into()]).collect();
                    machine.emit(slots, &row, consumer)
                })
            }),
            Operator::Filter(conditions) => self
                .scan(&inputs[0], conditions, &mut |machine| Ok(!machine.all_hold(conditions)? || consumer(machine)?)),
            Operator::Join(join) => self.join(join, inputs, consumer),
            Operator::Aggregate { keys, calls } => self.aggregate(plan, keys, calls, consumer),
            Operator::Window(over) => self.window(plan, &over.0, &over.1, consumer),
            Operator::Sort { order, needed } => {
                let rows = self.sorted(&inputs[0], order, *needed)?;
                let slots = self.used_outputs(&inputs[0]);
                self.each(rows, |machine, row| machine.emit(&slots, &row[order.len()..], consumer))
            }
            Operator::Distinct(keys) => {
                let mut seen = HashSet::new();
                self.run(&inputs[0], &mut |machine| Ok(!seen.insert(machine.eval_all(keys)?) || consumer(machine)?))
            }
            Operator::Limit { count: Some(0), .. } => Ok(true),
            Operator::Limit { offset, count } => {
                let mut seen = 0_usize;
                let mut wants_more = true;
                self.run(&inputs[0], &mut |machine| {
                    seen += 1;
                    wants_more = seen <= *offset || consumer(machine)?;
                    Ok(wants_more && Some(seen.saturating_sub(*offset)) != *count)
                })?;
                Ok(wants_more)
            }
            Operator::Set { operator: SetOperator::Union, is_all, is_recursive, columns } => {
                self.union(plan, columns, *is_all, *is_recursive, consumer)
            }
            Operator::Set { operator, is_all, columns, .. } => {
                self.compare_sets(plan, columns, *operator, *is_all, consumer)
            }
        }
    }

    /// Returns rows of the values of the order, and then of the used slots.
    pub fn sorted(&mut self, plan: &Plan, order: &[Order<Expr>], needed: Option<usize>) -> Result<Vec<Row>> {
        let slots = self.used_outputs(plan);
        let mut rows = Vec::new();
        self.run(plan, &mut |machine| {
            let mut row = Row::with_capacity(order.len() + slots.len());
            for key in order {
                row.push(machine.eval(&key.expr)?);
            }
            row.extend(machine.save(&slots));
            rows.push(row);
            if let Some(needed) = needed.filter(|needed| rows.len() / 2 > SORTED_ROWS_MIN.max(*needed)) {
                sort(&mut rows, order);
                rows.truncate(needed);
            }
            Ok(true)
        })?;
        sort(&mut rows, order);
        Ok(rows)
    }

    fn union(
        &mut self,
        plan: &Plan,
        columns: &[Vec<Expr>; 2],
        is_all: bool,
        is_recursive: bool,
        consumer: Consumer<'_, 'a>,
    ) -> Result<bool> {
        let (slots, working) = plan.slots.split_at(columns[0].len());
        let mut seen = HashSet::new();
        let mut side = 0;
        loop {
            let mut newest = Vec::new();
            let wants_more = self.run(&plan.inputs[side], &mut |machine| {
                let row = machine.eval_all(&columns[side])?;
                if !is_all && !seen.insert(row.clone()) {
                    return Ok(true);
                }
                newest.extend(is_recursive.then(|| Value::from(row.clone())));
                machine.emit(slots, &row, consumer)
            })?;
            if !wants_more || (side == 1 && newest.is_empty()) {
                return Ok(wants_more);
            }
            self.load(working, &[newest.into()]);
            side = 1;
        }
    }

    fn compare_sets(
        &mut self,
        plan: &Plan,
        columns: &[Vec<Expr>; 2],
        operator: SetOperator,
        is_all: bool,
        consumer: Consumer<'_, 'a>,
    ) -> Result<bool> {
        // How often each row has been on the left and on the right.
        let mut counts = HashMap::<Row, [usize; 2]>::new();
        self.run(&plan.inputs[1], &mut |machine| {
            counts.entry(machine.eval_all(&columns[1])?).or_default()[1] += 1;
            Ok(true)
        })?;
        self.run(&plan.inputs[0], &mut |machine| {
            let row = machine.eval_all(&columns[0])?;
            let [left, right] = counts.entry(row.clone()).or_default();
            *left += 1;
            let is_kept = (is_all || *left == 1) && (left <= right) == (operator == SetOperator::Intersect);
            Ok(!is_kept || machine.emit(&plan.slots, &row, consumer)?)
        })
    }
}
