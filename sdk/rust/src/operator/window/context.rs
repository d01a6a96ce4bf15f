//! The context of window functions.

use crate::accumulators::{Accumulator, Accumulators};
use crate::collector::{Collector, OutputTag, SideOutputs};
use crate::data::Data;
use crate::error::Result;
use crate::host::{Host, Level};
use crate::operator::KeyedContext;

/// Gives a window function its outputs, the time, accumulators and the log.
pub struct WindowContext<'a, U> {
    output: &'a mut Collector<U>,
    sides: &'a mut SideOutputs,
    host: &'a dyn Host,
    watermark: i64,
    accumulators: &'a Accumulators,
}

impl<U: Data> WindowContext<'_, U> {
    /// Emits a record with the latest timestamp that belongs to the window.
    #[inline]
    pub fn collect(&mut self, value: U) {
        self.output.collect(value);
    }

    /// Emits a record to a side output.
    pub fn output<S: Data>(&mut self, tag: &OutputTag<S>, value: S) {
        if let Err(error) = self.sides.push(tag, value, self.output.at) {
            self.output.fail(error);
        }
        self.output.label().enter();
    }

    /// Returns the operator's watermark, in milliseconds since 1970; `i64::MIN` before the first.
    pub fn current_watermark(&self) -> i64 {
        self.watermark
    }

    /// Returns the wall clock, in milliseconds since 1970.
    pub fn processing_time(&self) -> i64 {
        self.host.now_ms()
    }

    /// Returns the operator's accumulator of this name: a figure shown to users.
    pub fn accumulator<A: Accumulator>(&self, name: &str) -> Result<A> {
        self.accumulators.get(name)
    }

    /// Writes a line to the task's log.
    pub fn log(&self, level: Level, message: &str) {
        self.host.log(level, message);
    }
}

impl<'a, U> WindowContext<'a, U> {
    /// Returns the collector, for functions that only emit records.
    pub(crate) fn collector(&mut self) -> &mut Collector<U> {
        self.output
    }
}

/// Lends a keyed operator's context to a window function, with the key of a slot.
#[inline(always)]
pub(crate) fn split<'a, K: Data, U: Data>(
    context: &'a mut KeyedContext<K, U>,
    slot: u32,
    at: i64,
) -> (Option<&'a K>, WindowContext<'a, U>) {
    context.output.at = at;
    let KeyedContext { output, sides, store, host, watermark, accumulators, .. } = context;
    (store.key_of(slot), WindowContext { output, sides, host: &**host, watermark: *watermark, accumulators })
}
