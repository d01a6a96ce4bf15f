//! One operator, or a few, fed record by record: Flink's `OneInputStreamOperatorTestHarness`.

use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use super::engine::{Bounds, Engine};
use super::stand_ins::StandIns;
use super::stored::{self, StoredEntry, StoredTimer};
use crate::accumulators::Accumulated;
use crate::batch::{BatchWriter, NO_TIMESTAMP};
use crate::connector::{NativeSink, NativeSource};
use crate::data::Data;
use crate::error::{Error, Result};
use crate::format::Opaque;
use crate::graph::NodeKind;
use crate::program::Program;
use crate::stream::Stream;

/// Feeds operators and collects what they emit.
///
/// ```
/// use millrace::prelude::*;
/// use millrace::testing::OperatorHarness;
///
/// let mut harness = OperatorHarness::new(|words: Stream<String>| {
///     words.map(|word| (word, 1u32)).key_by(|(word, _)| word.clone()).reduce(|a, b| (a.0, a.1 + b.1))
/// })
/// .unwrap();
/// for word in ["to", "be", "to"] {
///     harness.push(word.to_owned()).unwrap();
/// }
/// let expected: Vec<(String, u32)> = vec![("to".into(), 1), ("be".into(), 1), ("to".into(), 2)];
/// assert_eq!(harness.take_outputs().unwrap(), expected);
/// ```
pub struct OperatorHarness<I, O> {
    engine: Engine,
    source: u32,
    sink: u32,
    types: PhantomData<fn(I) -> O>,
}

impl<I: Data, O: Data> OperatorHarness<I, O> {
    /// Creates a harness at parallelism 1. `operators` builds the output stream from the input stream.
    pub fn new(operators: impl Fn(Stream<I>) -> Stream<O> + 'static) -> Result<Self> {
        Self::with_cache(8 << 20, operators)
    }

    /// Like [`new`](Self::new), with a limit on the state cache, in bytes.
    pub fn with_cache(state_cache_bytes: u32, operators: impl Fn(Stream<I>) -> Stream<O> + 'static) -> Result<Self> {
        let build = Rc::new(move || {
            let builder = |env: &crate::Environment, _: &crate::Args| {
                let input = env.from_source(NativeSource::<I, Opaque>::new("harness"), "harness");
                operators(input).sink_to(NativeSink::<Opaque>::new("harness"), "harness");
                Ok(())
            };
            Program::build(builder, &[], 1)
        });
        let bounds = Bounds { state_cache_bytes, ..Bounds::default() };
        let engine = Engine::new(build, bounds, StandIns::default(), None)?;
        let missing = || Error::msg("the operators do not lead from the input to the output");
        let source = engine.find("harness", |kind| matches!(kind, NodeKind::NativeSource(_))).ok_or_else(missing)?;
        let sink = engine.find("harness", |kind| matches!(kind, NodeKind::NativeSink(_))).ok_or_else(missing)?;
        Ok(Self { engine, source, sink, types: PhantomData })
    }

    /// Feeds a record without a timestamp.
    pub fn push(&mut self, value: I) -> Result<()> {
        self.push_batch([(value, NO_TIMESTAMP)])
    }

    /// Feeds a record with a timestamp, in milliseconds since 1970.
    pub fn push_at(&mut self, value: I, timestamp_ms: i64) -> Result<()> {
        self.push_batch([(value, timestamp_ms)])
    }

    /// Feeds records with timestamps as one batch.
    pub fn push_batch(&mut self, values: impl IntoIterator<Item = (I, i64)>) -> Result<()> {
        let values: Vec<(I, i64)> = values.into_iter().collect();
        let mut batch = BatchWriter::new(values.iter().any(|(_, at)| *at != NO_TIMESTAMP), false);
        for (value, at) in &values {
            batch.row(*at, &[], &value.to_bytes());
        }
        self.engine.emit((self.source, 0), 0, batch.finish())?;
        self.engine.run()
    }

    /// Switches to a split of the source, from which the next records come. Watermarks are generated for each split,
    /// and the lowest one counts.
    pub fn turn(&mut self, split: u32) -> Result<()> {
        self.engine.turn((self.source, 0), split)
    }

    /// Ends a split, so that it no longer holds back the watermark.
    pub fn end_split(&mut self, split: u32) -> Result<()> {
        self.engine.end_split((self.source, 0), split)
    }

    /// Advances the watermark; `i64::MAX` is the end of all input.
    pub fn watermark(&mut self, timestamp_ms: i64) -> Result<()> {
        self.engine.emit_watermark((self.source, 0), timestamp_ms)?;
        self.engine.run()
    }

    /// Sets the wall clock, fires the timers that are due, and calls `on_periodic_emit` of custom watermark generators.
    pub fn set_processing_time(&mut self, now_ms: i64) -> Result<()> {
        self.engine.set_processing_time(now_ms)
    }

    /// Keeps timestamps that are further ahead of the processing time from advancing the watermark, as the option
    /// `pipeline.max-future-timestamp` does.
    pub fn set_max_future_timestamp(&mut self, limit: Duration) {
        let limit_ms = i64::try_from(limit.as_millis()).unwrap_or(i64::MAX);
        for task in self.engine.tasks.values() {
            task.host.set_future_ms_max(limit_ms);
        }
    }

    /// Writes all changed state to the host, as before a checkpoint.
    pub fn flush(&mut self) -> Result<()> {
        self.engine.flush_all()
    }

    /// Flushes the instance, discards it and continues with a new one.
    pub fn discard_instance(&mut self) -> Result<()> {
        self.engine.replace_all()
    }

    /// Stops with a savepoint and restores it. State, timers and the watermarks of operators with keyed state are kept.
    pub fn restore(&mut self) -> Result<()> {
        self.engine.restore_all()
    }

    /// Returns the records emitted since the last call.
    pub fn take_outputs(&mut self) -> Result<Vec<O>> {
        Ok(self.take_outputs_at()?.into_iter().map(|(value, _)| value).collect())
    }

    /// Returns the records emitted since the last call, with timestamps.
    pub fn take_outputs_at(&mut self) -> Result<Vec<(O, Option<i64>)>> {
        let rows = self.engine.take_sink(self.sink).into_iter();
        rows.map(|row| {
            let at = (row.timestamp != NO_TIMESTAMP).then_some(row.timestamp);
            Ok((O::from_bytes(&row.payload)?, at))
        })
        .collect()
    }

    /// Returns the value of an accumulator, or `None` if no operator has one of this name.
    pub fn accumulated(&self, name: &str) -> Option<Accumulated> {
        self.engine.accumulated(name)
    }

    /// Flushes all changed state, and returns the numbers of state entries and timers in the host.
    pub fn kept(&mut self) -> Result<(usize, usize)> {
        self.engine.flush_all()?;
        Ok(self.engine.kept())
    }

    /// Returns the entries of all states.
    pub fn state(&mut self) -> Result<Vec<StoredEntry>> {
        stored::entries(&mut self.engine)
    }

    /// Returns all timers that are set.
    pub fn timers(&mut self) -> Result<Vec<StoredTimer>> {
        stored::timers(&mut self.engine)
    }

    /// Returns the number of `get` calls to the host. The cache skips reads of keys that it knows are absent.
    pub fn state_reads(&self) -> u64 {
        self.engine.gets()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;
    use std::time::Duration;

    use proptest::prelude::*;

    use super::OperatorHarness;
    use crate::{Stream, TumblingEventTimeWindows};

    proptest! {
        #[test]
        fn another_size_of_unpinned_windows_fails_the_job_or_loses_no_record(
            (old, new) in (1..30u64, 1..30u64),
            times in proptest::collection::vec(0..100i64, 1..10),
        ) {
            let size = Rc::new(Cell::new(old));
            let open = |size: Rc<Cell<u64>>| {
                OperatorHarness::new(move |ones: Stream<u64>| {
                    let windows = TumblingEventTimeWindows::of(Duration::from_millis(size.get()));
                    ones.key_by(|_| 0u8).window(windows).reduce(|a, b| a + b)
                })
            };
            let mut harness = open(Rc::clone(&size)).unwrap();
            harness.push_batch(times.iter().map(|at| (1, *at))).unwrap();
            size.set(new);
            // Bundles before 0.4 have not declared their size, so nothing refuses another one.
            for (place, task) in &mut harness.engine.tasks {
                task.descriptors.clone_from(&open(Rc::clone(&size)).unwrap().engine.tasks[place].descriptors);
            }
            harness.restore().unwrap();
            match harness.watermark(1000) {
                Ok(()) => prop_assert_eq!(harness.take_outputs().unwrap().iter().sum::<u64>(), times.len() as u64),
                Err(error) => prop_assert!(old != new && error.to_string().contains("another size"), "{}", error),
            }
        }
    }
}
