//! Windows and window functions.
//!
//! Windows that never overlap or merge fold their records as they arrive, many at a time. Other windows do so only
//! if there is a function that merges two states. Otherwise they keep their records.

use std::time::Duration;

use millrace::bulk::Records;
use millrace::{
    AggregateFunction, Clock, DefaultTrigger, EventTimeSessionWindows, GlobalWindows, KeyedStream, OutputTag,
    ProcessContext, ProcessingTimeSessionWindows, Result, SlidingEventTimeWindows, SlidingProcessingTimeWindows,
    Stream, TimeWindow, TumblingEventTimeWindows, TumblingProcessingTimeWindows, WindowAssigner, WindowContext,
};

use crate::functions::plain::take;
use crate::json::{self, Json};
use crate::layer::Function;
use crate::plan::{Trigger, Windows};

/// Number of record bytes to buffer before a fold call. A window that ends sooner folds fewer. The search for a bad
/// record relies on this number and on [`Kept`] (`sdk/rust/src/inspect/windows.rs`).
const FOLDED_BYTES: usize = 4 * 1024;

/// Input size of one call. Larger calls would use more memory and save no time.
const CALL_BYTES: usize = 256 * 1024;

/// A window's contents: the folded state, and the records that are not folded yet, separated by commas.
pub(crate) type Kept = (Option<Json>, Json);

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

/// The aggregate function that collects a window's contents.
pub(crate) struct Keep {
    /// Folds records as they come.
    pub fold: Option<Function>,
    pub merge: Option<Function>,
}

fn shown((state, records): &Kept) -> String {
    format!("[{},[{records}]]", state.as_deref().unwrap_or("null"))
}

/// Returns the state that a function makes of its input.
fn folded(function: &Function, input: &str) -> Kept {
    match function.call(input) {
        Ok(state) => (Some(state), Json::new()),
        // An aggregate function can fail only by panicking. The message becomes the task's failure.
        Err(error) => std::panic::panic_any(error.to_string()),
    }
}

impl AggregateFunction<Json> for Keep {
    type Accumulator = Kept;
    type Output = Kept;

    fn create(&self) -> Kept {
        (None, Json::new())
    }

    fn add(&self, kept: &mut Kept, value: Json) {
        json::append(&mut kept.1, &value);
        // A record has at least one byte.
        if let Some(fold) = self.fold.as_ref().filter(|fold| kept.1.len() >= FOLDED_BYTES.min(fold.batch)) {
            *kept = folded(fold, &shown(kept));
        }
    }

    fn merge(&self, kept: &mut Kept, other: Kept) {
        match (&self.merge, &other) {
            (Some(merge), (Some(_), _)) => *kept = folded(merge, &format!("[{},{}]", shown(kept), shown(&other))),
            (None, (Some(_), _)) => {
                std::panic::panic_any("the windows have states, and need a function that merges them".to_owned())
            }
            (_, (None, more)) if more.is_empty() => {}
            (_, (None, more)) => json::append(&mut kept.1, more),
        }
    }

    fn result(&self, kept: Kept) -> Kept {
        kept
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

/// Returns the assigner of time windows, or `None` if all records of a key form one window.
pub(crate) fn time_windows<T>(windows: Windows) -> Option<TimeWindows<T>> {
    let ms = Duration::from_millis;
    Some(match windows {
        Windows::EndOfInput {} => return None,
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
        Windows::Session { gap_ms, processing_time: false } => {
            TimeWindows::Session(EventTimeSessionWindows::with_gap(ms(gap_ms)))
        }
        Windows::Session { gap_ms, processing_time: true } => {
            TimeWindows::SessionProcessing(ProcessingTimeSessionWindows::with_gap(ms(gap_ms)))
        }
    })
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
    Keep { fold, merge }: Keep,
    trigger: Option<Trigger>,
) -> Stream<Ended> {
    let is_apart = matches!(windows, TimeWindows::Tumbling(_) | TimeWindows::TumblingProcessing(_));
    let keep = Keep { fold: fold.filter(|_| is_apart || merge.is_some()), merge };
    let mut windowed = keyed.window(windows).allowed_lateness(lateness.allowed);
    if let Some(tag) = &lateness.side {
        windowed = windowed.side_output_late_data(tag);
    }
    let emit = |key: &Json, window: &TimeWindow, kept, context: &mut WindowContext<'_, Ended>| {
        context.collect((key.clone(), (window.start, window.end), kept));
        Ok(())
    };
    match trigger {
        Some(trigger) => windowed.trigger(trigger).aggregate_with(keep, emit),
        None => windowed.aggregate_with(keep, emit),
    }
}

/// Gathers the records of each key until the trigger fires, or without one until the input ends.
pub(crate) fn to_the_end(keyed: &KeyedStream<Json, Json>, keep: Keep, trigger: Option<Trigger>) -> Stream<EndedInput> {
    match trigger {
        Some(trigger) => keyed.window(GlobalWindows::create()).trigger(trigger).aggregate(keep),
        None => keyed.window(GlobalWindows::end_of_stream()).aggregate(keep),
    }
}

/// Wraps a window function, which turns ended windows into records.
pub(crate) fn finish<E: HasEnded>(
    function: Function,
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
            let answer = function.call(&json::array(&rows))?;
            take(json::read(&answer)?, rows.len(), |index| ended.time(first + index), context)?;
        }
        Ok(())
    }
}
