//! Timestamps and watermarks.
//!
//! The operator calls `emit_watermark` once in every call with records, even if the watermark has not advanced.
//! Otherwise the host would consider the operator idle. Custom generators also run while there are no records. Each
//! source split has its own generator, because splits advance independently. The host combines their watermarks.
//!
//! A record whose timestamp exceeds the job's limit is passed on, but no generator sees it.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use crate::accumulators::Accumulated;
use crate::batch::BatchReader;
use crate::chunk::Chunk;
use crate::error::{Error, Result};
use crate::graph::WatermarkAlignment;
use crate::host::{Addition, Clock, Host};
use crate::operator::bulk::Records;
use crate::runtime::assembly::Control;
use crate::runtime::current::Label;
use crate::runtime::link::Chained;
use crate::runtime::receiver::{BoxReceiver, Receiver};

/// Maximum number of splits, besides the current one, whose generators are kept. A dropped generator restarts at the
/// split's watermark.
const GENERATORS_KEPT_MAX: usize = 256;

/// Assigns timestamps to the records of a chunk.
type Stamp<T> = Box<dyn Fn(&mut Chunk<T>) -> Result<()>>;
/// Creates the generator of an instance.
type NewGenerator<T> = Box<dyn Fn() -> Box<dyn WatermarkGenerator<T>>>;

/// Generates watermarks from records and their timestamps: Flink's `WatermarkGenerator`.
///
/// An instance creates a generator for each split of the upstream source. A generator's fields are lost when the
/// instance is replaced, so treat them as hints. The watermark itself survives, and never goes back.
pub trait WatermarkGenerator<T>: 'static {
    /// Called for each record. May emit a watermark, which is sent after the records of this batch.
    fn on_event(&mut self, event: &T, timestamp_ms: i64, output: &mut WatermarkOutput);

    /// Called after each batch of records, and every `pipeline.auto-watermark-interval` (200 ms) unless the split is
    /// idle. May emit a watermark that `on_event` did not, or one that depends on the wall clock.
    fn on_periodic_emit(&mut self, output: &mut WatermarkOutput);
}

/// Receives the watermarks of a generator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WatermarkOutput {
    watermark: i64,
}

impl WatermarkOutput {
    const NONE: Self = Self { watermark: i64::MIN };

    /// Promises that no record with this timestamp or an earlier one follows, in milliseconds since 1970. Has no effect
    /// unless it exceeds earlier watermarks.
    pub fn emit_watermark(&mut self, timestamp_ms: i64) {
        self.watermark = self.watermark.max(timestamp_ms);
    }
}

/// The latest timestamp minus a delay: Flink's `BoundedOutOfOrdernessWatermarks`.
struct Bounded {
    delay_ms: i64,
    latest: i64,
}

impl Bounded {
    fn watermark(&self) -> i64 {
        // Minus one, because another record with the same timestamp may follow.
        self.latest.saturating_sub(self.delay_ms).saturating_sub(1)
    }
}

enum Generator<T> {
    Bounded {
        delay_ms: i64,
    },
    Custom(NewGenerator<T>),
    /// Only the end of all input is signalled.
    Silent,
}

impl<T> Generator<T> {
    fn start(&self) -> Running<T> {
        match self {
            Self::Bounded { delay_ms } => Running::Bounded(Bounded { delay_ms: *delay_ms, latest: i64::MIN }),
            Self::Custom(generator) => Running::Custom(generator()),
            Self::Silent => Running::Silent,
        }
    }
}

/// Assigns timestamps to records, and generates the watermarks of the stream.
///
/// ```
/// use std::time::Duration;
/// use millrace::prelude::*;
///
/// let strategy = WatermarkStrategy::bounded_out_of_orderness(5_000, |(_, at_ms): &(String, i64)| *at_ms)
///     .with_idleness(Duration::from_secs(30))
///     .with_watermark_alignment("readings", Duration::from_secs(60), Duration::from_secs(1));
/// ```
pub struct WatermarkStrategy<T> {
    stamp: Stamp<T>,
    generator: Generator<T>,
    pub(crate) idle_timeout_ms: Option<u64>,
    pub(crate) alignment: Option<WatermarkAlignment>,
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl<T: 'static> WatermarkStrategy<T> {
    fn new(generator: Generator<T>, timestamp_of: impl Fn(&T) -> i64 + 'static) -> Self {
        let stamp: Stamp<T> = Box::new(move |chunk| {
            chunk.set_times(|value, _| timestamp_of(value));
            Ok(())
        });
        Self { stamp, generator, idle_timeout_ms: None, alignment: None }
    }

    /// Returns whether watermarks may rise without records.
    pub(crate) fn is_periodic(&self) -> bool {
        matches!(self.generator, Generator::Custom(_))
    }

    /// Generates watermarks for timestamps that never decrease within a source split. Without splits, this applies to
    /// each subtask. Timestamps are in milliseconds since 1970.
    pub fn monotonous(timestamp_of: impl Fn(&T) -> i64 + 'static) -> Self {
        Self::bounded_out_of_orderness(0, timestamp_of)
    }

    /// Generates watermarks for timestamps that are at most `delay_ms` out of order within a source split. Without
    /// splits, this applies to each subtask.
    pub fn bounded_out_of_orderness(delay_ms: i64, timestamp_of: impl Fn(&T) -> i64 + 'static) -> Self {
        Self::new(Generator::Bounded { delay_ms: delay_ms.max(0) }, timestamp_of)
    }

    /// Uses the watermarks of a custom generator.
    pub fn for_generator<G: WatermarkGenerator<T>>(
        generator: impl Fn() -> G + 'static,
        timestamp_of: impl Fn(&T) -> i64 + 'static,
    ) -> Self {
        Self::new(Generator::Custom(Box::new(move || Box::new(generator()))), timestamp_of)
    }

    /// Assigns timestamps without watermarks: event time stands still until the end of the input.
    pub fn no_watermarks(timestamp_of: impl Fn(&T) -> i64 + 'static) -> Self {
        Self::new(Generator::Silent, timestamp_of)
    }

    /// Computes timestamps from records and their existing timestamps, if any, in milliseconds since 1970.
    #[must_use]
    pub fn with_timestamp_assigner(mut self, timestamp_of: impl Fn(&T, Option<i64>) -> i64 + 'static) -> Self {
        self.stamp = Box::new(move |chunk| {
            chunk.set_times(&timestamp_of);
            Ok(())
        });
        self
    }

    /// Computes the timestamps of several records at once.
    #[doc(hidden)]
    #[must_use]
    pub fn with_bulk_timestamps(
        mut self,
        timestamps_of: impl Fn(Records<'_, T>) -> Result<Vec<i64>> + 'static,
    ) -> Self {
        self.stamp = Box::new(move |chunk| {
            let times = timestamps_of(Records { values: chunk.values(), times: chunk.times() })?;
            let records = chunk.values().len();
            if times.len() != records {
                let what = format_args!("got {} timestamps for {records} records", times.len());
                return Err(Error::msg(what));
            }
            chunk.replace_times(times);
            Ok(())
        });
        self
    }

    /// Marks a source split as idle after this long without records, so that the watermark does not wait for it.
    /// Without splits, marks the subtask as idle.
    #[must_use]
    pub fn with_idleness(mut self, timeout: Duration) -> Self {
        self.idle_timeout_ms = Some(millis(timeout));
        self
    }

    /// Makes the upstream source pause splits whose watermarks are more than `max_drift` ahead of the group's lowest.
    /// Every `update_interval`, sources report their watermarks and receive the group's.
    #[must_use]
    pub fn with_watermark_alignment(
        mut self,
        group: impl Into<String>,
        max_drift: Duration,
        update_interval: Duration,
    ) -> Self {
        self.alignment = Some(WatermarkAlignment {
            group: group.into(),
            max_drift_ms: millis(max_drift),
            update_interval_ms: millis(update_interval),
        });
        self
    }
}

/// The running generator of a strategy.
enum Running<T> {
    Bounded(Bounded),
    Custom(Box<dyn WatermarkGenerator<T>>),
    Silent,
}

/// The generator and watermark of one split.
struct OfSplit<T> {
    /// `None` if the records do not come from a source in this task.
    split: Option<u32>,
    running: Running<T>,
    /// The watermark to send after this call's records. A new instance may send a lower watermark than its predecessor
    /// did, but the host ignores a watermark that does not advance.
    watermark: WatermarkOutput,
}

/// Assigns timestamps to records, and emits watermarks.
pub(crate) struct Watermarks<T> {
    stamp: Stamp<T>,
    generator: Generator<T>,
    label: Label,
    host: Rc<dyn Host>,
    output: BoxReceiver<T>,
    /// The split whose records are being read.
    current: OfSplit<T>,
    /// Other splits, the most recently read one last.
    others: VecDeque<OfSplit<T>>,
    /// Whether to emit a watermark after this call.
    is_asked: bool,
    is_ended: bool,
}

impl<T> Watermarks<T> {
    pub fn new(strategy: WatermarkStrategy<T>, label: Label, host: Rc<dyn Host>, output: BoxReceiver<T>) -> Self {
        let WatermarkStrategy { stamp, generator, .. } = strategy;
        let current = OfSplit { split: None, running: generator.start(), watermark: WatermarkOutput::NONE };
        let others = VecDeque::new();
        Self { stamp, generator, label, host, output, current, others, is_asked: false, is_ended: false }
    }

    /// Notes the timestamps that a chain has assigned. Only a generator that needs no records can follow them.
    pub fn observe(&mut self, chained: &Chained<T>) {
        if let Some(latest) = chained.latest_ms {
            self.is_asked = true;
            self.advance_bounded(latest, chained.records.iter().filter_map(|(_, at)| *at));
        }
    }

    /// Advances a bounded generator to `latest`, or if that is too far in the future, to the latest of the other `times`.
    fn advance_bounded(&mut self, latest: i64, times: impl Iterator<Item = i64>) {
        let Running::Bounded(bounded) = &mut self.current.running else { return };
        let timestamp_max = self.host.timestamp_max();
        if latest <= timestamp_max {
            bounded.latest = bounded.latest.max(latest);
            return;
        }

        let mut ignored = 0;
        for at in times {
            if at > timestamp_max {
                ignored += 1;
            } else {
                bounded.latest = bounded.latest.max(at);
            }
        }
        self.count_ignored(ignored);
    }

    fn count_ignored(&self, count: i64) {
        if count > 0 {
            let added = Accumulated::LongCounter(count);
            self.host.accumulate(&[Addition { node: self.label.node, name: "numFutureTimestampsIgnored", added }]);
        }
    }
}

impl<T: 'static> Receiver<T> for Watermarks<T> {
    fn push(&mut self, chunk: &mut Chunk<T>) -> Result<()> {
        if chunk.is_empty() {
            return Ok(());
        }
        self.label.enter();
        self.is_asked = true;
        (self.stamp)(chunk).map_err(|error| self.label.error(error))?;
        match &mut self.current.running {
            Running::Bounded(_) => {
                let latest = chunk.span().map_or(i64::MIN, |(_, latest)| latest);
                self.advance_bounded(latest, chunk.times().iter().copied());
            }
            Running::Custom(generator) => {
                let timestamp_max = self.host.timestamp_max();
                let mut ignored = 0;
                for (value, at) in chunk.values().iter().zip(chunk.times()) {
                    if *at > timestamp_max {
                        ignored += 1;
                    } else {
                        generator.on_event(value, *at, &mut self.current.watermark);
                    }
                }
                self.count_ignored(ignored);
            }
            Running::Silent => {}
        }
        self.output.push(chunk)
    }
}

impl<T: 'static> Control for Watermarks<T> {
    fn timers(&mut self, _: Clock, due: &BatchReader<'_>) -> Result<()> {
        if !due.is_empty() {
            return Err(self.label.error("received timers, but this operator sets none"));
        }
        // An empty timer batch is the host's request for a periodic watermark.
        self.is_asked = true;
        Ok(())
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        // This operator generates its own watermarks, so it ignores all upstream watermarks except the final one.
        self.is_ended |= timestamp == i64::MAX;
        Ok(())
    }

    fn turn(&mut self, split: u32, watermark: i64) {
        if self.current.split != Some(split) {
            let kept = self.others.iter().position(|other| other.split == Some(split));
            let next = kept.and_then(|at| self.others.remove(at));
            let start =
                || OfSplit { split: Some(split), running: self.generator.start(), watermark: WatermarkOutput::NONE };
            let last = std::mem::replace(&mut self.current, next.unwrap_or_else(start));
            if self.others.len() >= GENERATORS_KEPT_MAX {
                self.others.pop_front();
            }
            self.others.extend(last.split.is_some().then_some(last));
        }
        self.current.watermark.emit_watermark(watermark);
    }

    fn end_call(&mut self) {
        if std::mem::take(&mut self.is_asked) {
            self.label.enter();
            let OfSplit { running, watermark, .. } = &mut self.current;
            match running {
                Running::Bounded(bounded) => watermark.emit_watermark(bounded.watermark()),
                Running::Custom(generator) => generator.on_periodic_emit(watermark),
                Running::Silent => {}
            }
            self.host.emit_watermark(self.label.node, watermark.watermark);
        }
        if std::mem::take(&mut self.is_ended) {
            self.host.emit_watermark(self.label.node, i64::MAX);
        }
    }

    fn flush(&mut self) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Flink's `BoundedOutOfOrdernessWatermarksTest`.
    #[test]
    fn the_watermark_lags_the_latest_timestamp_by_the_delay_and_one() {
        let mut bounded = Bounded { delay_ms: 10, latest: i64::MIN };
        assert_eq!(bounded.watermark(), i64::MIN);
        bounded.latest = 12_345;
        assert_eq!(bounded.watermark(), 12_334);
        bounded.delay_ms = 0;
        assert_eq!(bounded.watermark(), 12_344);
    }

    #[test]
    fn an_emitted_watermark_does_not_go_back() {
        let mut output = WatermarkOutput::NONE;
        output.emit_watermark(5);
        output.emit_watermark(3);
        assert_eq!(output.watermark, 5);
    }
}
