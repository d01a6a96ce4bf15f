//! Windows: Flink's `WindowOperator`.
//!
//! Three implementations give the same results. `panes` handles tumbling and sliding event-time windows that reduce or
//! aggregate. It also handles those that keep all records, if they do not overlap. `aggregate` handles windows that end
//! with the stream, which need only a value and a timer per key. `general` handles the rest.

pub(crate) mod assigner;
pub(crate) mod contents;
pub(crate) mod context;
pub(crate) mod entry;
pub(crate) mod function;
pub(crate) mod general;
pub(crate) mod local;
pub(crate) mod local_keyed;
pub(crate) mod pane_list;
pub(crate) mod panes;
mod running_totals;
pub(crate) mod time;
pub(crate) mod timers;
pub(crate) mod trigger;
pub(crate) mod triggers;

pub use assigner::{
    EventTimeSessionWindows, GlobalWindows, ProcessingTimeSessionWindows, SlidingEventTimeWindows,
    SlidingProcessingTimeWindows, TumblingEventTimeWindows, TumblingProcessingTimeWindows, WindowAssigner,
};
pub use context::WindowContext;
pub use function::ProcessWindowFunction;
pub use time::{GlobalWindow, TimeWindow, Window};
pub use trigger::{Trigger, TriggerContext, TriggerResult};
pub use triggers::{
    ContinuousEventTimeTrigger, ContinuousProcessingTimeTrigger, CountTrigger, DefaultTrigger, EventTimeTrigger,
    NeverTrigger, ProcessingTimeTrigger, PurgingTrigger,
};

use crate::collector::{OutputTag, SideOutputs};
use crate::data::Data;
use crate::error::Result;
use crate::operator::KeyedContext;
use crate::operator::passed::Passed;

/// Receives late records, with their timestamps.
pub(crate) type LateOutput<T> = Box<dyn Fn(&mut SideOutputs, T, i64) -> Result<()>>;

/// The handling of records that come after their windows' ends.
pub(crate) struct Lateness<T> {
    /// Time that a window is kept after its end, in milliseconds of event time.
    pub allowed_ms: i64,
    /// The output for records whose windows have expired.
    pub late: Option<LateOutput<T>>,
    /// For window joins: the event-time progress that an earlier release stored.
    pub passed: Option<Passed>,
}

impl<T: 'static> Lateness<T> {
    /// Allows no lateness and drops late records.
    pub fn none() -> Self {
        Self { allowed_ms: 0, late: None, passed: None }
    }

    pub fn set_tag(&mut self, tag: &OutputTag<T>) {
        let tag = tag.clone();
        self.late = Some(Box::new(move |sides, value, at| sides.push(&tag, value, at)));
    }

    /// Sends a late record to the side output, or else drops and counts it.
    pub fn reject<K: Data, U: Data>(&self, value: T, at: i64, context: &mut KeyedContext<K, U>) -> Result<()> {
        match &self.late {
            Some(late) => late(&mut context.sides, value, at)?,
            None => context.count_late_record(),
        }
        context.output.label().enter();
        Ok(())
    }

    /// Returns the time up to which windows have ended.
    #[inline]
    pub fn watermark(&self, watermark: i64) -> Result<i64> {
        match &self.passed {
            None => Ok(watermark),
            Some(passed) => Ok(watermark.max(passed.until()?)),
        }
    }
}

/// The error for a record without a timestamp in a window of event time.
pub(crate) const NO_TIMESTAMP_HINT: &str = "a record without a timestamp reached an event-time window; call \
                                            assign_timestamps_and_watermarks upstream";
