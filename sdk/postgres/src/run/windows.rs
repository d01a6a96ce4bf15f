//! A call with `OVER`.

use std::ops::Range;

use super::executor::{Consumer, Machine};
use crate::error::{BAD_ARGUMENT, Result, fail};
use crate::functions::aggregates::{Accumulator, Function, WindowFunction};
use crate::plan::{Aggregate, Expr, Plan, Row};
use crate::syntax::ast::{Frame, Order, Window};
use crate::values::value::Value;

/// The place of a row in its partition.
struct Place {
    at: usize,
    peers: Range<usize>,
    dense_rank: usize,
}

struct Partition<'p> {
    call: &'p Aggregate,
    frame: Frame,
    /// Those of each row. A row that the call's filter leaves out has none.
    arguments: Vec<Row>,
    /// The rows that have been added. While frames only grow, each is added once.
    added: (Range<usize>, Accumulator),
    /// The result for those, which peers share.
    known: Option<Value>,
}

impl Partition<'_> {
    fn rows_in_frame(&self, Place { at, peers, .. }: &Place) -> Range<usize> {
        let count = self.arguments.len();
        let current = if self.frame.has_peers { peers.clone() } else { *at..at + 1 };
        let moved = |from: usize, by: i32| from.saturating_add_signed(by as isize).min(count);
        let start = self.frame.start.map_or(0, |by| moved(current.start, by));
        start..self.frame.end.map_or(count, |by| moved(current.end, by)).max(start)
    }

    fn result(&mut self, place: &Place) -> Result<Value> {
        let frame = self.rows_in_frame(place);
        let Function::Window(function) = self.call.function else {
            if let Some(known) = self.known.as_ref().filter(|_| frame == self.added.0) {
                return Ok(known.clone());
            }
            if frame.start != self.added.0.start {
                self.added = (frame.start..frame.start, Accumulator::default());
            }
            for arguments in self.arguments[self.added.0.end..frame.end].iter().filter(|it| !it.is_empty()) {
                self.call.add(&mut self.added.1, arguments)?;
            }
            self.added.0 = frame;
            return Ok(self.known.insert(self.added.1.result(self.call.function, self.call.result)?).clone());
        };
        let own = &self.arguments[place.at];
        Ok(match function {
            WindowFunction::RowNumber => (place.at + 1).into(),
            WindowFunction::Rank => (place.peers.start + 1).into(),
            WindowFunction::DenseRank => place.dense_rank.into(),
            WindowFunction::First => self.arguments[frame].first().map(|row| row[0].clone()).into(),
            WindowFunction::Last => self.arguments[frame].last().map(|row| row[0].clone()).into(),
            WindowFunction::Tile => self.tile(place.at)?,
            WindowFunction::Lag | WindowFunction::Lead => {
                let Value::Int(by) = own.get(1).unwrap_or(&Value::Int(1)) else { return Ok(Value::Null) };
                let at = place.at as i64 + if function == WindowFunction::Lag { -by } else { *by };
                usize::try_from(at).ok().and_then(|at| self.arguments.get(at)?.first()).or(own.get(2)).cloned().into()
            }
        })
    }

    /// The first tiles have one row more than the others.
    fn tile(&self, at: usize) -> Result<Value> {
        let Value::Int(tiles @ 1..) = self.arguments[0][0] else {
            return fail(BAD_ARGUMENT, "argument of ntile must be greater than zero");
        };
        let [size, larger] = [self.arguments.len() / tiles as usize, self.arguments.len() % tiles as usize];
        Ok((1 + if at < larger * (size + 1) { at / (size + 1) } else { (at - larger) / size }).into())
    }
}

impl<'a> Machine<'a> {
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
        let agree_in = |count: usize| move |a: &Row, b: &Row| a[..count] == b[..count];
        self.each(rows.chunk_by(agree_in(window.partition.len())), |machine, rows| {
            let mut partition =
                Partition { call, frame: window.frame, arguments: Vec::new(), added: Default::default(), known: None };
            for row in rows {
                machine.load(&slots, &row[order.len()..]);
                let is_taken = machine.all_hold(call.filter.as_slice())?;
                partition.arguments.push(machine.eval_all(call.arguments.iter().filter(|_| is_taken))?);
            }
            let mut peers = 0..0;
            machine.each(rows.chunk_by(agree_in(order.len())).zip(1..), |machine, (equal, dense_rank)| {
                peers = peers.end..peers.end + equal.len();
                machine.each(peers.clone(), |machine, at| {
                    machine.slots[plan.slots[0]] = partition.result(&Place { at, peers: peers.clone(), dense_rank })?;
                    machine.emit(&slots, &rows[at][order.len()..], consumer)
                })
            })
        })
    }
}
