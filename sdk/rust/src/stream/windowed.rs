//! Streams whose records are grouped by key and window.

use std::cell::RefCell;
use std::hash::Hash;
use std::marker::PhantomData;
use std::rc::Rc;
use std::time::Duration;

use super::Stream;
use super::keyed::KeyedStream;
use crate::batch::Row;
use crate::collector::OutputTag;
use crate::data::Data;
use crate::definition::NodeDef;
use crate::error::{Error, Result};
use crate::host::Clock;
use crate::operator::aggregate::{AggregateAll, AggregateFunction, ReduceAll};
use crate::operator::window::assigner::Regular;
use crate::operator::window::contents::{Aggregated, Collected, Contents, Reduced};
use crate::operator::window::function::ClearWindow;
use crate::operator::window::general::{WindowInput, WindowOperator};
use crate::operator::window::local::LocalReduce;
use crate::operator::window::local_keyed::KeyedLocalReduce;
use crate::operator::window::panes::{PaneInput, PaneOperator};
use crate::operator::window::time::{Grid, Pane};
use crate::operator::window::timers::HeldTimers;
use crate::operator::window::{
    DefaultTrigger, Lateness, ProcessWindowFunction, TimeWindow, Trigger, TumblingEventTimeWindows, Window,
    WindowAssigner, WindowContext,
};
use crate::runtime::assembly::Control;
use crate::state::States;

/// The name of the state that all windows use.
pub(super) const CONTENTS: &str = "window-contents";

/// Keeps later code from going on with these windows on another clock, where their timers would not end them, or with
/// a trigger that would misread their state.
pub(super) fn pin_timing(states: &mut States, clock: Clock, trigger: &str) -> Result<()> {
    let clock = if clock == Clock::EventTime { "event-time" } else { "processing-time" };
    states.pin("window-timing", &format!("{clock}{trigger}"))
}

/// The records of each key, grouped in windows: Flink's `WindowedStream`.
///
/// ```
/// use std::time::Duration;
/// use millrace::prelude::*;
///
/// /// The number of clicks of each user in each minute, with the minute's end.
/// fn clicks_a_minute(users: &Stream<String>) -> Stream<(String, i64, u64)> {
///     users
///         .map(|user| (user, 1u64))
///         .key_by(|(user, _)| user.clone())
///         .window(TumblingEventTimeWindows::of(Duration::from_secs(60)))
///         .allowed_lateness(Duration::from_secs(5))
///         .reduce_with(|a, b| (a.0, a.1 + b.1), |user, window, (_, clicks), ctx| {
///             ctx.collect((user.clone(), window.end, clicks));
///             Ok(())
///         })
/// }
/// ```
pub struct WindowedStream<K, T, A, R> {
    keyed: KeyedStream<K, T>,
    assigner: A,
    trigger: R,
    /// Whether the default trigger is used, which may allow a fast path.
    has_default_trigger: bool,
    keeps_order: bool,
    has_host_timers: bool,
    lateness: Lateness<T>,
}

impl<K: Data, T: Data> KeyedStream<K, T> {
    /// Groups the records of each key in windows.
    pub fn window<A: WindowAssigner<T>>(&self, windows: A) -> WindowedStream<K, T, A, DefaultTrigger> {
        WindowedStream::new(self.clone(), windows)
    }
}

impl<K: Data, T: Data, A: WindowAssigner<T>> WindowedStream<K, T, A, DefaultTrigger> {
    pub(super) fn new(keyed: KeyedStream<K, T>, assigner: A) -> Self {
        let trigger = assigner.default_trigger();
        let lateness = Lateness::none();
        Self {
            keyed,
            assigner,
            trigger,
            has_default_trigger: true,
            keeps_order: false,
            has_host_timers: false,
            lateness,
        }
    }
}

impl<K: Data, T: Data, A: WindowAssigner<T>, R: Trigger<T, A::Window>> WindowedStream<K, T, A, R> {
    /// Replaces the default trigger of the windows.
    pub fn trigger<S: Trigger<T, A::Window>>(self, trigger: S) -> WindowedStream<K, T, A, S> {
        let Self { keyed, assigner, keeps_order, has_host_timers, lateness, .. } = self;
        WindowedStream { keyed, assigner, trigger, has_default_trigger: false, keeps_order, has_host_timers, lateness }
    }

    /// Keeps an event-time window for this long after its end. During that time, a late record fires the window again.
    #[must_use]
    pub fn allowed_lateness(mut self, lateness: Duration) -> Self {
        self.lateness.allowed_ms = i64::try_from(lateness.as_millis()).unwrap_or(i64::MAX);
        self
    }

    /// Sends records whose windows have expired to a side output instead of dropping them.
    #[must_use]
    pub fn side_output_late_data(mut self, tag: &OutputTag<T>) -> Self {
        self.lateness.set_tag(tag);
        self
    }

    /// Makes sliding windows reduce or aggregate their records in the order of their arrival. Without it they do so slide
    /// by slide, which needs less state if records are out of order, but also a commutative function.
    #[must_use]
    pub const fn in_arrival_order(mut self) -> Self {
        self.keeps_order = true;
        self
    }

    /// Lets the host fire all windows, so that it decides how many of them a slow function gets in one call.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_host_timers(mut self) -> Self {
        self.has_host_timers = true;
        self
    }

    /// Reduces the records of each key and window to one. The function has to be associative. For sliding windows, see
    /// [`in_arrival_order`](Self::in_arrival_order).
    pub fn reduce(self, function: impl Fn(T, T) -> T + 'static) -> Stream<T> {
        if let (true, Some(Regular::EndOfStream)) = (self.has_default_trigger, self.regular()) {
            return self.keyed.operator("window", self.assigner.name(), ReduceAll(function));
        }
        self.contents(Reduced(function), |_: &K, _: &A::Window, reduced, ctx: &mut WindowContext<'_, T>| {
            ctx.collect(reduced);
            Ok(())
        })
    }

    /// Emits the record of each key and window with the smallest value. In a tie it is the earlier one.
    pub fn min_by<V: PartialOrd>(self, value_of: impl Fn(&T) -> V + 'static) -> Stream<T> {
        self.in_arrival_order().reduce(move |best, next| if value_of(&next) < value_of(&best) { next } else { best })
    }

    /// Like [`min_by`](Self::min_by), for the largest value.
    pub fn max_by<V: PartialOrd>(self, value_of: impl Fn(&T) -> V + 'static) -> Stream<T> {
        self.in_arrival_order().reduce(move |best, next| if value_of(&next) > value_of(&best) { next } else { best })
    }

    /// Reduces the records of each key and window to one, and passes it to a function.
    pub fn reduce_with<U: Data>(
        self,
        function: impl Fn(T, T) -> T + 'static,
        process: impl Fn(&K, &A::Window, T, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        self.contents(Reduced(function), process)
    }

    /// Aggregates the records of each key and window. Emits the key with the result.
    pub fn aggregate<F: AggregateFunction<T>>(self, function: F) -> Stream<(K, F::Output)> {
        if let (true, Some(Regular::EndOfStream)) = (self.has_default_trigger, self.regular()) {
            let function = AggregateAll { function, record: PhantomData };
            return self.keyed.operator("window", self.assigner.name(), function);
        }
        self.aggregate_with(function, |key: &K, _: &A::Window, result, ctx: &mut WindowContext<'_, (K, F::Output)>| {
            ctx.collect((key.clone(), result));
            Ok(())
        })
    }

    /// Aggregates the records of each key and window, and passes the result to a function.
    pub fn aggregate_with<F: AggregateFunction<T>, U: Data>(
        self,
        function: F,
        process: impl Fn(&K, &A::Window, F::Output, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        let function = Rc::new(function);
        let aggregated = Aggregated(Rc::clone(&function));
        self.contents(aggregated, move |key: &K, window: &A::Window, kept, ctx: &mut WindowContext<'_, U>| {
            process(key, window, function.result(kept), ctx)
        })
    }

    /// Passes all records of each key and window to a function, in the order of their arrival.
    pub fn process<U: Data>(
        self,
        process: impl Fn(&K, &A::Window, Vec<T>, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        match (self.has_default_trigger, self.regular()) {
            (true, Some(Regular::Grid(grid))) if grid.is_tumbling() => self.panes(grid, Collected, process),
            // Lists are not merged from panes: each window has its own.
            _ => self.general(Collected, process),
        }
    }

    /// Passes all records of each key and window to a function that has state.
    pub fn process_with<F: ProcessWindowFunction<K, T, A::Window>>(self, function: F) -> Stream<F::Output> {
        self.general_with(Collected, move |states| {
            let function = Rc::new((function.open(states)?, function));
            let clearing = Rc::clone(&function);
            let clear: ClearWindow<A::Window> = Box::new(move |window| clearing.1.clear(&clearing.0, window));
            let emit = move |key: &K, window: &A::Window, records, ctx: &mut WindowContext<'_, F::Output>| {
                function.1.process(&function.0, key, window, records, ctx)
            };
            Ok((emit, Some(clear)))
        })
    }

    fn regular(&self) -> Option<Regular> {
        self.assigner.shortcut().map(|shortcut| shortcut.0)
    }

    fn contents<U: Data, C: Contents<T>>(
        self,
        contents: C,
        emit: impl Fn(&K, &A::Window, C::Kept, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        match (self.has_default_trigger, self.regular()) {
            (true, Some(Regular::Grid(grid))) => self.panes(grid, contents, emit),
            _ => self.general(contents, emit),
        }
    }

    fn panes<U: Data, C: Contents<T>>(
        self,
        grid: Grid,
        contents: C,
        emit: impl Fn(&K, &A::Window, C::Kept, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        let keyed = self.keyed;
        let lateness = self.lateness;
        let keeps_order = self.keeps_order && !grid.is_tumbling();
        let has_host_timers = self.has_host_timers;
        let is_own_key = keyed.is_own_key;
        let decode = move |row: &Row<'_>| Ok(if is_own_key { row.decode_key()? } else { row.decode_payload()? });
        let node = NodeDef::operator(
            "window",
            self.assigner.name(),
            Box::new(move |assembly| {
                let (panes, context) = assembly.keyed::<K, U, _>(|states| {
                    let panes = states.value_table(CONTENTS)?;
                    grid.pin(states).map(|()| panes)
                })?;
                let emit = move |key: &K, window: &TimeWindow, kept, ctx: &mut WindowContext<'_, U>| {
                    let window = A::Window::of_time(*window);
                    emit(key, &window.ok_or_else(|| Error::msg("only time windows can have panes"))?, kept, ctx)
                };
                let operator = Rc::new(RefCell::new(PaneOperator {
                    label: assembly.label(),
                    grid,
                    keeps_order,
                    contents,
                    emit,
                    lateness,
                    panes,
                    context,
                    timers: HeldTimers::new(has_host_timers),
                    pane: Pane::NONE,
                }));
                assembly.control(Rc::clone(&operator) as Rc<RefCell<dyn Control>>);
                assembly.accept_keyed(0, Box::new(PaneInput { operator, decode }));
                Ok(())
            }),
        );
        keyed.feed(node).needs_watermarks(true)
    }

    fn general<U: Data, C: Contents<T>>(
        self,
        contents: C,
        emit: impl Fn(&K, &A::Window, C::Kept, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        self.general_with(contents, |_| Ok((emit, None)))
    }

    /// `open` declares a window function's states and returns two functions. The first emits a window's result. The
    /// second clears the window's state at clean-up.
    fn general_with<U: Data, C: Contents<T>, E>(
        self,
        contents: C,
        open: impl FnOnce(&mut States) -> Result<(E, Option<ClearWindow<A::Window>>)> + 'static,
    ) -> Stream<U>
    where
        E: Fn(&K, &A::Window, C::Kept, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    {
        let Self { keyed, assigner, trigger, lateness, .. } = self;
        let uses_event_time = assigner.clock() == Clock::EventTime || trigger.needs_watermarks();
        if assigner.is_merging() && !trigger.can_merge() {
            let error = format!("{}: merging windows need a trigger that supports merging", assigner.name());
            keyed.stream.definition.borrow_mut().errors.push(error);
        }
        let is_own_key = keyed.is_own_key;
        let node = NodeDef::operator(
            "window",
            assigner.name(),
            Box::new(move |assembly| {
                let ((windows, (emit, clear)), context) = assembly.keyed::<K, U, _>(|states| {
                    let declared = (states.value(CONTENTS)?, open(states)?);
                    pin_timing(states, assigner.clock(), trigger.state_meaning()).map(|()| declared)
                })?;
                let operator = WindowOperator {
                    label: assembly.label(),
                    assigner,
                    trigger,
                    contents,
                    emit,
                    clear,
                    lateness,
                    windows,
                    context,
                    assigned: Vec::new(),
                    namespace: Vec::new(),
                    now_ms: 0,
                    watermark: i64::MIN,
                };
                let operator = Rc::new(RefCell::new(operator));
                assembly.control(Rc::clone(&operator) as Rc<RefCell<dyn Control>>);
                let decode =
                    move |row: &Row<'_>| Ok(if is_own_key { row.decode_key()? } else { row.decode_payload()? });
                assembly.accept_keyed(0, Box::new(WindowInput { operator, decode }));
                Ok(())
            }),
        );
        keyed.feed(node).needs_watermarks(uses_event_time)
    }
}

/// The records of a whole stream, grouped in windows: Flink's `AllWindowedStream`. One subtask handles them all.
pub struct AllWindowedStream<T, A, R> {
    windowed: WindowedStream<(), T, A, R>,
}

impl<T: Data> Stream<T> {
    /// Pre-reduces each batch to one record per window, so that fewer records are sent. Use it before
    /// `window_all(windows).reduce(function)`. The function has to be associative.
    ///
    /// ```
    /// use std::time::Duration;
    /// use millrace::prelude::*;
    ///
    /// /// The highest of all numbers of each ten seconds.
    /// fn highest(numbers: &Stream<i64>) -> Stream<i64> {
    ///     let windows = TumblingEventTimeWindows::of(Duration::from_secs(10));
    ///     numbers.local_reduce(windows, i64::max).window_all(windows).reduce(i64::max)
    /// }
    /// ```
    pub fn local_reduce(&self, windows: TumblingEventTimeWindows, function: impl Fn(T, T) -> T + 'static) -> Self {
        self.operator(NodeDef::operator(
            "local-reduce",
            "Local Reduce",
            Box::new(move |assembly| {
                let reduce = LocalReduce::new(function, windows.grid(), assembly.collector::<T>()?);
                let reduce = Rc::new(RefCell::new(reduce));
                assembly.control(Rc::clone(&reduce) as Rc<RefCell<dyn Control>>);
                assembly.accept::<T>(0, Box::new(reduce))
            }),
        ))
    }

    /// Pre-reduces each batch to one or a few records per key and window: Flink's local-global aggregation. Use it
    /// before `key_by`. It helps if keys repeat within a few thousand records, and takes load off a hot key's subtask.
    ///
    /// The function has to be associative, and must keep the key. A result has the latest timestamp of its records, so
    /// every boundary of a downstream window must also be a boundary of `windows`.
    ///
    /// ```
    /// use std::time::Duration;
    /// use millrace::prelude::*;
    ///
    /// /// The clicks on each page in the last hour, every minute.
    /// fn clicks(pages: &Stream<u64>) -> Stream<(u64, u64)> {
    ///     let minute = Duration::from_secs(60);
    ///     let sum = |one: (u64, u64), other: (u64, u64)| (one.0, one.1 + other.1);
    ///     pages
    ///         .map(|page| (page, 1))
    ///         .local_reduce_by(|(page, _)| *page, TumblingEventTimeWindows::of(minute), sum)
    ///         .key_by(|(page, _)| *page)
    ///         .window(SlidingEventTimeWindows::of(60 * minute, minute))
    ///         .reduce(sum)
    /// }
    /// ```
    pub fn local_reduce_by<K: Hash + Eq + 'static>(
        &self,
        key: impl Fn(&T) -> K + 'static,
        windows: TumblingEventTimeWindows,
        function: impl Fn(T, T) -> T + 'static,
    ) -> Self {
        self.operator(NodeDef::operator(
            "local-reduce-by",
            "Local Reduce",
            Box::new(move |assembly| {
                let reduce = KeyedLocalReduce::new(key, function, windows.grid(), assembly.collector::<T>()?);
                let reduce = Rc::new(RefCell::new(reduce));
                assembly.control(Rc::clone(&reduce) as Rc<RefCell<dyn Control>>);
                assembly.accept::<T>(0, Box::new(reduce))
            }),
        ))
    }

    /// Groups all records in windows, in one subtask.
    pub fn window_all<A: WindowAssigner<T>>(&self, windows: A) -> AllWindowedStream<T, A, DefaultTrigger> {
        AllWindowedStream { windowed: self.key_by(|_| ()).window(windows) }
    }
}

/// Runs an operator in one subtask, independent of the parallelism.
fn alone<U: Data>(stream: Stream<U>) -> Stream<U> {
    stream.set_parallelism(1).set_max_parallelism(1)
}

impl<T: Data, A: WindowAssigner<T>, R: Trigger<T, A::Window>> AllWindowedStream<T, A, R> {
    /// See [`WindowedStream::trigger`].
    pub fn trigger<S: Trigger<T, A::Window>>(self, trigger: S) -> AllWindowedStream<T, A, S> {
        AllWindowedStream { windowed: self.windowed.trigger(trigger) }
    }

    /// See [`WindowedStream::allowed_lateness`].
    #[must_use]
    pub fn allowed_lateness(self, lateness: Duration) -> Self {
        Self { windowed: self.windowed.allowed_lateness(lateness) }
    }

    /// See [`WindowedStream::in_arrival_order`].
    #[must_use]
    pub fn in_arrival_order(self) -> Self {
        Self { windowed: self.windowed.in_arrival_order() }
    }

    /// See [`WindowedStream::side_output_late_data`].
    #[must_use]
    pub fn side_output_late_data(self, tag: &OutputTag<T>) -> Self {
        Self { windowed: self.windowed.side_output_late_data(tag) }
    }

    /// Reduces the records of each window to one. The function has to be associative.
    pub fn reduce(self, function: impl Fn(T, T) -> T + 'static) -> Stream<T> {
        alone(self.windowed.reduce(function))
    }

    /// Emits the record of each window with the smallest value. In a tie it is the earlier one.
    pub fn min_by<V: PartialOrd>(self, value_of: impl Fn(&T) -> V + 'static) -> Stream<T> {
        self.in_arrival_order().reduce(move |best, next| if value_of(&next) < value_of(&best) { next } else { best })
    }

    /// Like [`min_by`](Self::min_by), for the largest value.
    pub fn max_by<V: PartialOrd>(self, value_of: impl Fn(&T) -> V + 'static) -> Stream<T> {
        self.in_arrival_order().reduce(move |best, next| if value_of(&next) > value_of(&best) { next } else { best })
    }

    /// Reduces the records of each window to one, and passes it to a function.
    pub fn reduce_with<U: Data>(
        self,
        function: impl Fn(T, T) -> T + 'static,
        process: impl Fn(&A::Window, T, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        alone(self.windowed.reduce_with(function, move |(), window, reduced, ctx| process(window, reduced, ctx)))
    }

    /// Aggregates the records of each window.
    pub fn aggregate<F: AggregateFunction<T>>(self, function: F) -> Stream<F::Output> {
        self.aggregate_with(function, |_, result, ctx| {
            ctx.collect(result);
            Ok(())
        })
    }

    /// Aggregates the records of each window, and passes the result to a function.
    pub fn aggregate_with<F: AggregateFunction<T>, U: Data>(
        self,
        function: F,
        process: impl Fn(&A::Window, F::Output, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        alone(self.windowed.aggregate_with(function, move |(), window, result, ctx| process(window, result, ctx)))
    }

    /// Passes all records of each window to a function, in the order of their arrival.
    pub fn process<U: Data>(
        self,
        process: impl Fn(&A::Window, Vec<T>, &mut WindowContext<'_, U>) -> Result<()> + 'static,
    ) -> Stream<U> {
        alone(self.windowed.process(move |(), window, records, ctx| process(window, records, ctx)))
    }
}
