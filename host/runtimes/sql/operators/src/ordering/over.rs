//! `OVER` in the order of time. Each row is followed by the results of its frame.

use millrace::{Clock, Result};
use sql_scalar::Value;

use super::by_time::InOrder;
use crate::aggregates::{Aggregator, Call, Generations, check_sums};
use crate::codec::{PartialDecoder, int};
use crate::keyed::Context;
use crate::sort_key::{leading_int, of_int};
use crate::state::{Cache, Scope, Slot, SortedState, States, ValueState};
use crate::time::Time;

/// A frame that ends with the current row, or for `RANGE` with its last peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame {
    pub is_rows: bool,
    /// Rows or milliseconds; `None` is unbounded.
    pub preceding: Option<i64>,
}

pub struct Over {
    frame: Frame,
    clock: Clock,
    aggregator: Aggregator,
    partitions: ValueState,
    /// The rows in a bounded frame, under their time and a sequence number.
    rows: SortedState,
    decoder: PartialDecoder,
    /// The columns that the calls read, of the row that is being added or removed.
    values: Vec<Value>,
}

impl Over {
    pub fn new(states: &mut States<'_, '_>, time: Time, frame: Frame, calls: &[Call]) -> Self {
        let aggregator = Aggregator::new(states, calls, frame.preceding.is_some());
        let decoder = PartialDecoder::new(aggregator.columns());
        Self {
            frame,
            clock: time.clock(),
            aggregator,
            partitions: ValueState::new(states, "partitions"),
            rows: SortedState::new(states, "frames"),
            values: vec![Value::Null; decoder.width()],
            decoder,
        }
    }

    fn generations(&mut self) -> Generations<'_> {
        Generations { groups: &mut self.partitions, aggregator: &mut self.aggregator, members: None }
    }

    /// Removes the rows that are outside the frame of a new row.
    fn slide(&mut self, scope: Scope<'_>, slot: Slot, time: i64, preceding: i64) -> Result<()> {
        let state = self.partitions.get_mut(slot);
        while Aggregator::has_rows(state) {
            let is_out = |key: &[u8]| {
                if self.frame.is_rows { int(&state[0]) > preceding } else { leading_int(key) + preceding < time }
            };
            let Some(entry) = self.rows.pop_if(scope, is_out)? else { return Ok(()) };
            self.decoder.read(entry.value(), &mut self.values)?;
            self.aggregator.add(scope, state, &self.values, -1)?;
        }
        state.clear();
        Ok(())
    }
}

impl InOrder for Over {
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        if self.frame.preceding.is_some() {
            self.rows.prefetch(keys)?;
        }
        self.partitions.prefetch(keys)
    }

    fn add(&mut self, key: &[u8], time: i64, row: &[u8], context: &mut Context) -> Result<()> {
        let scope = Scope::of(key);
        let slot = self.partitions.slot(scope, &[])?;
        if let Some(preceding) = self.frame.preceding {
            self.slide(scope, slot, time, preceding)?;
            self.rows.put(scope, [of_int(time), of_int(context.next_sequence())].as_flattened(), &[row])?;
            if !self.frame.is_rows {
                // The timer only frees a key that gets no more rows, so many rows can share one.
                let step = preceding + 1;
                context.set_timer(self.clock, key, (time.div_euclid(step) + 2) * step);
            }
        }
        let may_expire = self.frame.preceding.is_none();
        self.generations().watch(key, slot, context)?;
        let generation = may_expire.then(|| self.aggregator.generation(&mut self.partitions, slot, context));
        let scope = generation.as_ref().map_or(scope, |prefix| Scope { key, prefix });
        let state = self.partitions.get_or_nulls(slot, self.aggregator.width());
        self.decoder.read(row, &mut self.values)?;
        self.aggregator.add(scope, state, &self.values, 1)?;
        if self.needs_peers() { Ok(()) } else { self.finish(key, row, context) }
    }

    fn needs_peers(&self) -> bool {
        !self.frame.is_rows
    }

    fn finish(&mut self, key: &[u8], row: &[u8], context: &mut Context) -> Result<()> {
        let slot = self.partitions.slot(Scope::of(key), &[])?;
        let state = self.partitions.get(slot);
        check_sums(self.aggregator.sums_fit(state), context.sum_overflow)?;
        context.output.push_with([None, Some(row)], |row, out| {
            out.encoded(row)?;
            self.aggregator.write_results(state, out);
            Ok(())
        })
    }

    fn advance(&mut self, key: &[u8], time: i64, _: &mut Context) -> Result<()> {
        let Frame { is_rows: false, preceding: Some(preceding) } = self.frame else { return Ok(()) };
        let slot = self.partitions.slot(Scope::of(key), &[])?;
        self.slide(Scope::of(key), slot, time, preceding)
    }

    fn expire(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        if self.frame.preceding.is_none() { self.generations().check(key, time, context) } else { Ok(()) }
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches = self.aggregator.caches_with(&mut self.partitions);
        caches.push(&mut self.rows);
        caches
    }
}
