//! Numbers the rows of each key in the order of time, and passes on those of some ranks. Its results never change.

use std::ops::RangeInclusive;

use millrace::Result;
use sql_scalar::{Change, Value};

use super::by_time::InOrder;
use crate::codec::int;
use crate::keyed::Context;
use crate::state::{Cache, Scope, States, ValueState};

pub struct FirstRows {
    ranks: RangeInclusive<i64>,
    counts: ValueState,
}

impl FirstRows {
    pub fn new(states: &mut States<'_, '_>, ranks: RangeInclusive<i64>) -> Self {
        Self { ranks, counts: ValueState::new(states, "counts") }
    }
}

impl InOrder for FirstRows {
    fn add(&mut self, key: &[u8], _: i64, mut row: Vec<Value>, context: &mut Context) -> Result<()> {
        let slot = self.counts.slot(Scope::of(key), &[])?;
        let rank = self.counts.get(slot).first().map_or(0, int) + 1;
        if rank <= *self.ranks.end() {
            self.counts.get_or_nulls(slot, 1)[0] = Value::Int(rank);
        }
        row.push(Value::Int(rank));
        context.output.push(Change { before: None, after: self.ranks.contains(&rank).then_some(&row) })
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.counts]
    }
}
