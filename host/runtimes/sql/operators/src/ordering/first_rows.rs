//! Numbers the rows of each key in the order of time, and passes on those of some ranks. Its results never change.

use std::ops::RangeInclusive;

use millrace::Result;
use sql_scalar::Value;

use super::by_time::InOrder;
use crate::codec::{self, int};
use crate::keyed::Context;
use crate::state::{Cache, Scope, States, Table};

pub struct FirstRows {
    ranks: RangeInclusive<i64>,
    /// Each count is a row with one integer. Most keys come once, so it is not kept decoded.
    counts: Table,
    encoded: Vec<u8>,
}

impl FirstRows {
    pub fn new(states: &mut States<'_, '_>, ranks: RangeInclusive<i64>) -> Self {
        Self { ranks, counts: Table::new(states, "counts"), encoded: Vec::new() }
    }
}

impl InOrder for FirstRows {
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.counts.prefetch(keys)
    }

    fn add(&mut self, key: &[u8], _: i64, row: &[u8], context: &mut Context) -> Result<()> {
        let slot = self.counts.slot(Scope::of(key), &[])?;
        let count = codec::to_row(self.counts.get(slot))?.first().map_or(0, int);
        let rank = count + 1;
        if rank > *self.ranks.end() {
            return Ok(());
        }

        let numbered = [Value::Int(rank)];
        self.encoded.clear();
        codec::encode(&numbered, &mut self.encoded);
        self.counts.set(slot, &[&self.encoded]);
        if rank < *self.ranks.start() { Ok(()) } else { context.output.push_encoded(None, Some(row), &numbered) }
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.counts]
    }
}
