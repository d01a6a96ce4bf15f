//! Measures the latency of records from the source to the end of the graph.

use std::cell::Cell;

use millrace::prelude::*;

/// One in this many records is sampled, because reading the clock costs as much as processing a record.
const SAMPLE_ONE_IN: u32 = 64;

/// Emits the due time of each sampled record, and its latency in milliseconds.
pub fn sampled<T: Data>() -> impl Fn(T, &mut ProcessContext<(i64, i64)>) -> Result<()> {
    // The counter is not kept in state: it does not matter which records are sampled.
    let passed = Cell::new(0u32);
    move |_, ctx| {
        passed.set(passed.get().wrapping_add(1));
        if passed.get().is_multiple_of(SAMPLE_ONE_IN)
            && let Some(due_ms) = ctx.timestamp()
        {
            ctx.collect((due_ms, ctx.processing_time() - due_ms));
        }
        Ok(())
    }
}
