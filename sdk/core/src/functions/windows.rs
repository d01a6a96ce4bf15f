//! Windows and window functions.

use std::time::Duration;

use millrace::bulk::{Care, Records, care};
use millrace::{
    Clock, DefaultTrigger, Error, EventTimeSessionWindows, GlobalWindows, KeyedStream, OutputTag, ProcessContext,
    ProcessingTimeSessionWindows, Result, SlidingEventTimeWindows, SlidingProcessingTimeWindows, Stream, TimeWindow,
    TumblingEventTimeWindows, TumblingProcessingTimeWindows, WindowAssigner, WindowContext,
};

use crate::functions::chain::{Call, Head, needs_no_times};
use crate::functions::keep::{Keep, Kept};
use crate::functions::own_triggers::OwnTrigger;
use crate::functions::plain::take;
use crate::json::{self, Json};
use crate::layer::Function;
use crate::plan::{Fires, Trigger, Windows};

/// The name of the state of a sliding count window.
pub(crate) const COUNT_WINDOW: &str = "core-count-window";

/// Input size of one call. Larger calls would use more memory and save no time.
const CALL_BYTES: usize = 256 * 1024;

/// A time window that has ended: its key, its start and end, and its contents.
pub(crate) type Ended = (Json, (i64, i64), Kept);

/// All records of a key, when the input has ended.
pub(crate) type EndedInput = (Json, Kept);

/// A window that has ended, as input for a window function.
pub(crate) trait HasEnded {
    fn parts(&self) -> (&Json, Option<(i64, i64)>, &Kept);
}

impl HasEnded for Ended {
    fn parts(&self) -> (&Json, Option<(i64, i64)>, &Kept) {
        (&self.0, Some(self.1), &self.2)
    }
}

impl HasEnded for EndedInput {
    fn parts(&self) -> (&Json, Option<(i64, i64)>, &Kept) {
        (&self.0, None, &self.1)
    }
}

/// All kinds of time windows in one type, so that their operators are compiled only once.
pub(crate) enum TimeWindows<T> {
    Tumbling(TumblingEventTimeWindows),
    TumblingProcessing(TumblingProcessingTimeWindows),
    Sliding(SlidingEventTimeWindows),
    SlidingProcessing(SlidingProcessingTimeWindows),
    Session(EventTimeSessionWindows<T>),
    SessionProcessing(ProcessingTimeSessionWindows<T>),
}

/// Calls a method on the window assigner of any variant.
macro_rules! of_windows {
    ($self:ident, $method:ident($($argument:expr),*)) => {
        match $self {
            Self::Tumbling(windows) => WindowAssigner::<T>::$method(windows, $($argument),*),
            Self::TumblingProcessing(windows) => WindowAssigner::<T>::$method(windows, $($argument),*),
            Self::Sliding(windows) => WindowAssigner::<T>::$method(windows, $($argument),*),
            Self::SlidingProcessing(windows) => WindowAssigner::<T>::$method(windows, $($argument),*),
            Self::Session(windows) => WindowAssigner::<T>::$method(windows, $($argument),*),
            Self::SessionProcessing(windows) => WindowAssigner::<T>::$method(windows, $($argument),*),
        }
    };
}

impl<T: 'static> WindowAssigner<T> for TimeWindows<T> {
    type Window = TimeWindow;

    fn assign(&self, element: &T, at_ms: i64, windows: &mut Vec<TimeWindow>) {
        of_windows!(self, assign(element, at_ms, windows));
    }

    fn clock(&self) -> Clock {
        of_windows!(self, clock())
    }

    fn default_trigger(&self) -> DefaultTrigger {
        of_windows!(self, default_trigger())
    }

    fn name(&self) -> &'static str {
        of_windows!(self, name())
    }

    fn is_merging(&self) -> bool {
        of_windows!(self, is_merging())
    }

    fn shortcut(&self) -> Option<millrace::Shortcut> {
        of_windows!(self, shortcut())
    }
}

/// Returns the assigner of time windows, or `None` if they have no times. `json_of` returns a record's JSON, and
/// `function` the function of a number.
pub(crate) fn time_windows<T: 'static>(
    windows: Windows,
    json_of: fn(&T) -> &Json,
    function: impl Fn(u32) -> Function,
) -> Option<TimeWindows<T>> {
    let ms = Duration::from_millis;
    Some(match windows {
        Windows::EndOfInput {} | Windows::Count { .. } => return None,
        Windows::Session { gap: Some(gap), processing_time, .. } => {
            let function = function(gap);
            let gap_of =
                move |record: &T| function.call_or_panic(&format!("[{}]", json_of(record)), |gaps| read_gap(&gaps));
            match processing_time {
                true => TimeWindows::SessionProcessing(ProcessingTimeSessionWindows::with_dynamic_gap(gap_of)),
                false => TimeWindows::Session(EventTimeSessionWindows::with_dynamic_gap(gap_of)),
            }
        }
        Windows::Tumbling { size_ms, offset_ms, processing_time: false } => {
            TimeWindows::Tumbling(TumblingEventTimeWindows::of(ms(size_ms)).with_offset_ms(offset_ms))
        }
        Windows::Tumbling { size_ms, offset_ms, processing_time: true } => {
            let windows = TumblingProcessingTimeWindows::of(ms(size_ms));
            TimeWindows::TumblingProcessing(windows.with_offset_ms(offset_ms))
        }
        Windows::Sliding { size_ms, slide_ms, offset_ms, processing_time: false } => {
            let windows = SlidingEventTimeWindows::of(ms(size_ms), ms(slide_ms));
            TimeWindows::Sliding(windows.with_offset_ms(offset_ms))
        }
        Windows::Sliding { size_ms, slide_ms, offset_ms, processing_time: true } => {
            let windows = SlidingProcessingTimeWindows::of(ms(size_ms), ms(slide_ms));
            TimeWindows::SlidingProcessing(windows.with_offset_ms(offset_ms))
        }
        Windows::Session { gap_ms, processing_time: false, .. } => {
            TimeWindows::Session(EventTimeSessionWindows::with_gap(ms(gap_ms)))
        }
        Windows::Session { gap_ms, processing_time: true, .. } => {
            TimeWindows::SessionProcessing(ProcessingTimeSessionWindows::with_gap(ms(gap_ms)))
        }
    })
}

fn read_gap(answer: &str) -> Result<Duration> {
    match json::read::<[i64; 1]>(answer)? {
        [ms] if ms > 0 => Ok(Duration::from_millis(ms.unsigned_abs())),
        [ms] => Err(Error::msg(format_args!("the gap of a session is {ms} ms: return at least 1 ms"))),
    }
}

/// What fires a window.
pub(crate) enum Firing {
    AtItsEnd,
    ReadyMade(Trigger),
    Own(OwnTrigger),
}

impl Firing {
    pub fn of(trigger: Option<Trigger>, function: impl Fn(u32) -> Function) -> Self {
        match trigger {
            None => Self::AtItsEnd,
            Some(Trigger { fires: Fires::Own(own), purges }) => {
                Self::Own(OwnTrigger { function: function(own), purges })
            }
            Some(trigger) => Self::ReadyMade(trigger),
        }
    }
}

/// The allowed lateness, and the side output for records that arrive even later.
pub(crate) struct Lateness {
    pub allowed: Duration,
    pub side: Option<OutputTag<Json>>,
}

impl Lateness {
    pub fn new(allowed_ms: u64, side: Option<&str>) -> Self {
        Self { allowed: Duration::from_millis(allowed_ms), side: side.map(OutputTag::new) }
    }
}

/// Groups the records of each key in time windows. Emits each window when it ends.
pub(crate) fn by_time(
    keyed: &KeyedStream<Json, Json>,
    windows: TimeWindows<Json>,
    lateness: &Lateness,
    keep: Keep,
    firing: Firing,
) -> Stream<Ended> {
    let mut windowed = keyed.window(windows).allowed_lateness(lateness.allowed).with_host_timers();
    if let Some(tag) = &lateness.side {
        windowed = windowed.side_output_late_data(tag);
    }
    if !keep.merges() {
        windowed = windowed.in_arrival_order();
    }
    let emit = |key: &Json, window: &TimeWindow, kept, context: &mut WindowContext<'_, Ended>| {
        context.collect((key.clone(), (window.start, window.end), kept));
        Ok(())
    };
    match firing {
        Firing::ReadyMade(trigger) => windowed.trigger(trigger).aggregate_with(keep, emit),
        Firing::Own(trigger) => windowed.trigger(trigger).aggregate_with(keep, emit),
        Firing::AtItsEnd => windowed.aggregate_with(keep, emit),
    }
}

/// Gathers the records of each key until the trigger fires, or without one until the input ends.
pub(crate) fn to_the_end(keyed: &KeyedStream<Json, Json>, keep: Keep, firing: Firing) -> Stream<EndedInput> {
    match firing {
        Firing::ReadyMade(trigger) => keyed.window(GlobalWindows::create()).trigger(trigger).aggregate(keep),
        Firing::Own(trigger) => keyed.window(GlobalWindows::create()).trigger(trigger).aggregate(keep),
        Firing::AtItsEnd => keyed.window(GlobalWindows::end_of_stream()).aggregate(keep),
    }
}

/// Emits the last records of a key after every `slide` of them.
pub(crate) fn by_count(
    keyed: &KeyedStream<Json, Json>,
    counts: (u32, u32),
    fold: Option<Function>,
) -> Stream<EndedInput> {
    keyed.last_records(COUNT_WINDOW, counts, move |records, ends, context| {
        // A record cannot be taken out again, since it has pushed an older one out.
        if let Some(fold) = fold.as_ref().filter(|_| care() != Care::None) {
            fold.call(&format!("[null,{}]", json::array(records)))?;
        }
        if ends {
            context.collect((context.key().clone(), (None, records.join(","))));
        }
        Ok(())
    })
}

/// Wraps a window function, which turns ended windows into records.
pub(crate) fn finish<E: HasEnded>(
    function: Function,
    head: Option<Head>,
) -> impl Fn(Records<'_, E>, &mut ProcessContext<Json>) -> Result<()> {
    move |ended, context| {
        let mut windows = ended.values.iter().enumerate().peekable();
        while let Some((first, _)) = windows.peek() {
            let first = *first;
            let mut rows = Vec::new();
            let mut bytes = 0;
            // Limit the call's size, because many windows may end at once, each with all its records.
            while bytes < CALL_BYTES
                && let Some((_, window)) = windows.next()
            {
                let (key, window, (state, records)) = window.parts();
                let window = window.map_or_else(|| "null".to_owned(), |(start, end)| format!("[{start},{end}]"));
                let row = format!("[{key},{window},{},[{records}]]", state.as_deref().unwrap_or("null"));
                bytes += row.len();
                rows.push(row);
            }

            let call = Call::new(head.as_ref(), context.outputs().links().take_while(needs_no_times), rows.len());
            let mut input = json::array(&rows);
            if head.is_some() {
                input = format!("{}\"windows\":{input}}}", call.input_start());
            }
            take(&call, function.call(&input), &|index| ended.time(first + index), context)?;
        }
        Ok(())
    }
}
