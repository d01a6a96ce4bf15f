//! Reduces the records of a key and window in each subtask, before an exchange.
//!
//! Records are held until the end of the call, as in [`super::local`]. A cache finds the held record of a key. On a
//! miss, the key gets an additional held record, and the operator after the exchange reduces them all. Invariant: a
//! key's results are emitted in input order.

use std::hash::Hash;
use std::ops::Range;

use super::NO_TIMESTAMP_HINT;
use super::time::{Grid, Pane};
use crate::batch::{BatchReader, NO_TIMESTAMP};
use crate::chunk::Chunk;
use crate::collector::Collector;
use crate::error::Result;
use crate::host::Clock;
use crate::runtime::assembly::Control;
use crate::runtime::receiver::Receiver;
use crate::state::hash::hash_value;

/// Maximum number of held records. At this limit, the operator emits them before the call ends.
const HELD_MAX: usize = 2048;

/// Number of upper hash bits that select a cache bucket.
const PLACE_BITS: u32 = 13;

/// Consecutive records of a key in one window, reduced to one.
struct Held<K, T> {
    key: K,
    window: Range<i64>,
    /// `None` only while it is being reduced.
    value: Option<T>,
    /// The latest timestamp.
    at: i64,
}

/// Reduces the records of each key and window. `S` selects the key.
pub(crate) struct KeyedLocalReduce<K, T, S, F> {
    select: S,
    function: F,
    grid: Grid,
    output: Collector<T>,
    held: Vec<Held<K, T>>,
    /// Maps a hash to the index of the record held last. Stale indexes are harmless, because look-ups compare keys.
    places: Box<[u16; 1 << PLACE_BITS]>,
    /// The window of the record that was held last.
    window: Pane,
    watermark: i64,
}

impl<K: Hash + Eq, T, S: Fn(&T) -> K, F: Fn(T, T) -> T> KeyedLocalReduce<K, T, S, F> {
    pub fn new(select: S, function: F, grid: Grid, output: Collector<T>) -> Self {
        let places = Box::new([0; 1 << PLACE_BITS]);
        Self { select, function, grid, output, held: Vec::new(), places, window: Pane::NONE, watermark: i64::MIN }
    }

    /// Holds a record that cannot be added to another one.
    #[inline(never)]
    fn hold(&mut self, place: usize, key: K, value: T, at: i64) {
        if at == NO_TIMESTAMP {
            return self.output.fail(self.output.label().error(NO_TIMESTAMP_HINT));
        }
        if self.held.len() == HELD_MAX {
            self.collect_held();
        }
        if at < self.window.start || at >= self.window.end {
            self.window = self.grid.pane(at);
        }
        // Do not reduce late records, because a side output may receive them.
        let is_late = self.window.first_fires_at <= self.watermark;
        let window = if is_late { 0..0 } else { self.window.start..self.window.end };
        self.places[place] = self.held.len() as u16;
        self.held.push(Held { key, window, value: Some(value), at });
    }

    fn collect_held(&mut self) {
        for Held { value, at, .. } in self.held.drain(..) {
            if let Some(value) = value {
                self.output.collect_at(value, at);
            }
        }
    }
}

impl<K: Hash + Eq, T, S: Fn(&T) -> K, F: Fn(T, T) -> T> Receiver<T> for KeyedLocalReduce<K, T, S, F> {
    fn push(&mut self, chunk: &mut Chunk<T>) -> Result<()> {
        self.output.label().enter();
        for (value, at) in chunk.drain() {
            let key = (self.select)(&value);
            let place = (hash_value(&key) >> (u64::BITS - PLACE_BITS)) as usize;
            match self.held.get_mut(usize::from(self.places[place])) {
                Some(held) if held.key == key && held.window.contains(&at) => {
                    held.value = held.value.take().map(|so_far| (self.function)(so_far, value));
                    held.at = held.at.max(at);
                }
                _ => self.hold(place, key, value, at),
            }
        }
        Ok(())
    }
}

impl<K: Hash + Eq, T, S: Fn(&T) -> K, F: Fn(T, T) -> T> Control for KeyedLocalReduce<K, T, S, F> {
    fn timers(&mut self, _: Clock, _: &BatchReader<'_>) -> Result<()> {
        Err(self.output.label().error("received timers, but this operator sets none"))
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        self.set_watermark(timestamp);
        Ok(())
    }

    fn set_watermark(&mut self, watermark: i64) {
        self.watermark = watermark;
    }

    fn emit_held(&mut self) -> Result<()> {
        self.collect_held();
        self.output.check()
    }

    fn end_call(&mut self) {}

    fn flush(&mut self) {}
}
