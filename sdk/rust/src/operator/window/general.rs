//! Windows of any kind, with any trigger.
//!
//! A key has few windows at a time, so they share one state value. Each window tracks its timers. A record in a known
//! window therefore needs no host call, and a dropped window leaves no timers. Invariants: every window with an end has
//! a clean-up timer; merging windows never overlap or touch each other.

use std::cell::RefCell;
use std::rc::Rc;

use super::Lateness;
use super::assigner::WindowAssigner;
use super::contents::Contents;
use super::context::{WindowContext, split};
use super::entry::Entry;
use super::function::ClearWindow;
use super::time::Window;
use super::trigger::{Trigger, TriggerContext, TriggerResult};
use crate::batch::{BatchReader, NO_TIMESTAMP, Row};
use crate::data::Data;
use crate::error::{Error, Result};
use crate::host::Clock;
use crate::operator::KeyedContext;
use crate::operator::keyed::end;
use crate::runtime::assembly::Control;
use crate::runtime::current::Label;
use crate::runtime::input::BatchInput;
use crate::state::ValueState;
use crate::state::timers::Next;

/// After the end of the input, every event-time timer is due at once, so a trigger that always sets another would never
/// stop. It may do so this often for a window whose contents still wait to be emitted.
const RENEWALS_MAX: u16 = 1_000;
/// The lower limit for a timer that has emitted the window or found it empty. Later ones can only repeat the result.
const REPEATING_RENEWALS_MAX: u16 = 10;

/// A key's windows.
pub(crate) type Windows<W, C, S> = Vec<Entry<W, C, S>>;

/// The windows of each key. `E` emits a window's result.
pub(crate) struct WindowOperator<K, T, U, A, R, C, E>
where
    A: WindowAssigner<T>,
    R: Trigger<T, A::Window>,
    C: Contents<T>,
{
    pub label: Label,
    pub assigner: A,
    pub trigger: R,
    pub contents: C,
    pub emit: E,
    /// Clears the window function's state of a window.
    pub clear: Option<ClearWindow<A::Window>>,
    pub lateness: Lateness<T>,
    pub windows: ValueState<Windows<A::Window, C::Kept, R::State>>,
    pub context: KeyedContext<K, U>,
    /// Empty between two records.
    pub assigned: Vec<A::Window>,
    pub namespace: Vec<u8>,
    /// The wall clock at the start of the call.
    pub now_ms: i64,
    /// The time up to which windows have ended, as of the start of the batch.
    pub watermark: i64,
}

type EntryOf<T, A, R, C> = Entry<
    <A as WindowAssigner<T>>::Window,
    <C as Contents<T>>::Kept,
    <R as Trigger<T, <A as WindowAssigner<T>>::Window>>::State,
>;

impl<K, T, U, A, R, C, E> WindowOperator<K, T, U, A, R, C, E>
where
    K: Data,
    T: Clone + 'static,
    U: Data,
    A: WindowAssigner<T>,
    R: Trigger<T, A::Window>,
    C: Contents<T>,
    E: Fn(&K, &A::Window, C::Kept, &mut WindowContext<'_, U>) -> Result<()>,
{
    /// Processes a batch of records, which `decode` reads.
    pub fn process(&mut self, batch: &BatchReader<'_>, decode: impl Fn(&Row<'_>) -> Result<T>) -> Result<()> {
        self.context.store.prepare(batch).map_err(|error| self.label.error(error))?;
        self.label.enter();
        self.now_ms = self.context.store.backing().now_ms();
        self.watermark = self.lateness.watermark(self.context.watermark).map_err(|error| self.label.error(error))?;
        for (index, row) in batch.rows().enumerate() {
            let slot = self.context.store.select(batch, index).map_err(|error| self.label.error(error))?;
            let result = decode(&row).and_then(|value| self.element(slot, row.timestamp, value));
            if let Err(error) = result {
                self.context.output.check()?;
                return Err(self.label.error(error));
            }
        }
        self.context.output.check()
    }

    fn take_windows(&self) -> Vec<EntryOf<T, A, R, C>> {
        self.windows.take().unwrap_or_default()
    }

    fn put_windows(&self, windows: Vec<EntryOf<T, A, R, C>>) {
        if !windows.is_empty() {
            self.windows.set(windows);
        }
    }

    fn element(&mut self, slot: u32, at: i64, value: T) -> Result<()> {
        let assigned_at = match self.assigner.clock() {
            Clock::EventTime if at == NO_TIMESTAMP => {
                return Err(Error::msg(super::NO_TIMESTAMP_HINT));
            }
            Clock::EventTime => at,
            Clock::ProcessingTime => self.now_ms,
        };
        let mut assigned = std::mem::take(&mut self.assigned);
        self.assigner.assign(&value, assigned_at, &mut assigned);
        let mut windows = self.take_windows();
        let mut is_skipped = true;
        for window in assigned.drain(..) {
            if let Some(place) = self.place(slot, &mut windows, window) {
                is_skipped = false;
                self.add(slot, at, &value, &mut windows[place])?;
                if windows[place].is_spent() {
                    windows.remove(place);
                }
            }
        }
        self.put_windows(windows);
        self.assigned = assigned;
        if is_skipped
            && self.assigner.clock() == Clock::EventTime
            && at.saturating_add(self.lateness.allowed_ms) <= self.watermark
        {
            self.lateness.reject(value, at, &mut self.context)?;
        }
        Ok(())
    }

    /// Returns the index of a record's window among the key's windows, or `None` if the window has expired.
    fn place(&mut self, slot: u32, windows: &mut Vec<EntryOf<T, A, R, C>>, window: A::Window) -> Option<usize> {
        if self.assigner.is_merging() {
            let place = self.merge(slot, windows, window);
            if self.is_over(&windows[place].window) {
                let gone = windows.remove(place);
                self.delete_timers(slot, &gone);
                return None;
            }
            return Some(place);
        }
        if self.is_over(&window) {
            return None;
        }
        let known = windows.iter().rposition(|entry| entry.window == window);
        Some(known.unwrap_or_else(|| {
            windows.push(Entry::new(window));
            windows.len() - 1
        }))
    }

    /// Adds a window to the key's windows and merges any that touch it. Returns the resulting window's index.
    fn merge(&mut self, slot: u32, windows: &mut Vec<EntryOf<T, A, R, C>>, window: A::Window) -> usize {
        let mut result = window.clone();
        let mut merged: Vec<EntryOf<T, A, R, C>> = Vec::new();
        let mut place = 0;
        while place < windows.len() {
            match windows[place].window.merged(&window) {
                // The new window lies within an existing one, so it cannot touch any other.
                Some(whole) if whole == windows[place].window => return place,
                Some(whole) => {
                    result = result.merged(&whole).unwrap_or(result);
                    merged.push(windows.remove(place));
                }
                None => place += 1,
            }
        }
        let mut entry = Entry::new(result);
        let is_new = merged.is_empty();
        for old in merged {
            self.delete_timers(slot, &old);
            self.trigger.merge_state(&mut entry.trigger, old.trigger);
            entry.contents = match (entry.contents.take(), old.contents) {
                (Some(one), Some(other)) => Some(self.contents.merge(one, other)),
                (one, other) => one.or(other),
            };
        }
        if !is_new {
            self.with_trigger(slot, &mut entry, |trigger, window, ctx| trigger.on_merge(window, ctx));
        }
        windows.push(entry);
        windows.len() - 1
    }

    fn add(&mut self, slot: u32, at: i64, value: &T, entry: &mut EntryOf<T, A, R, C>) -> Result<()> {
        let cleanup = (self.assigner.clock(), self.cleanup_time(&entry.window));
        let result = self.with_trigger(slot, entry, |trigger, window, ctx| {
            let result = trigger.on_element(value, at, window, ctx);
            if cleanup.1 != i64::MAX {
                ctx.change(cleanup.0, cleanup.1, true);
                if cleanup.0 == Clock::ProcessingTime {
                    // The input may end before the window does.
                    ctx.change(Clock::EventTime, i64::MAX, true);
                }
            }
            result
        });
        self.contents.add(&mut entry.contents, value.clone());
        self.act(result, entry, false)
    }

    /// Applies the trigger's result. `is_last`: the window's contents are no longer needed.
    fn act(&mut self, result: TriggerResult, entry: &mut EntryOf<T, A, R, C>, is_last: bool) -> Result<()> {
        let contents = if result.purges() || is_last { entry.contents.take() } else { None };
        if !result.fires() {
            return Ok(());
        }
        let Some(contents) = contents.or_else(|| entry.contents.clone()) else { return Ok(()) };
        let slot = self.context.store.current_slot();
        let (key, mut ctx) = split(&mut self.context, slot, entry.window.max_timestamp());
        let key = key.ok_or_else(|| Error::msg("a window without a key"))?;
        (self.emit)(key, &entry.window, contents, &mut ctx)
    }

    fn with_trigger<V>(
        &mut self,
        slot: u32,
        entry: &mut EntryOf<T, A, R, C>,
        call: impl FnOnce(&R, &A::Window, &mut TriggerContext<'_, R::State>) -> V,
    ) -> V {
        self.namespace.clear();
        entry.window.encode(&mut self.namespace);
        let KeyedContext { event_timers, processing_timers, watermark, .. } = &mut self.context;
        let mut ctx = TriggerContext {
            state: &mut entry.trigger,
            event_timers,
            processing_timers,
            set: &mut entry.timers,
            slot,
            namespace: &self.namespace,
            watermark: *watermark,
            now_ms: self.now_ms,
            window_clock: self.assigner.clock(),
        };
        call(&self.trigger, &entry.window, &mut ctx)
    }

    fn delete_timers(&mut self, slot: u32, entry: &EntryOf<T, A, R, C>) {
        let namespace = entry.window.to_bytes();
        for (is_event_time, timestamp) in &entry.timers {
            let clock = if *is_event_time { Clock::EventTime } else { Clock::ProcessingTime };
            self.context.pending(clock).change(*timestamp, slot, namespace.clone(), false);
        }
    }

    /// Returns a window's clean-up time, in the assigner's time domain.
    fn cleanup_time(&self, window: &A::Window) -> i64 {
        match self.assigner.clock() {
            Clock::EventTime => window.max_timestamp().saturating_add(self.lateness.allowed_ms),
            Clock::ProcessingTime => window.max_timestamp(),
        }
    }

    fn is_over(&self, window: &A::Window) -> bool {
        self.assigner.clock() == Clock::EventTime && self.cleanup_time(window) <= self.watermark
    }

    fn on_timer(&mut self, clock: Clock, timestamp: i64, slot: u32, namespace: &[u8]) -> Result<()> {
        let window = A::Window::from_bytes(namespace)?;
        let is_end = clock == Clock::EventTime && timestamp == i64::MAX;
        if is_end && self.assigner.clock() == Clock::ProcessingTime && window.max_timestamp() < i64::MAX {
            return self.end_with_input(slot, &window, namespace);
        }
        let mut windows = self.take_windows();
        if let Some(place) = windows.iter().position(|entry| entry.window == window) {
            let entry = &mut windows[place];
            entry.timers.retain(|timer| *timer != (clock == Clock::EventTime, timestamp));
            let result = match clock {
                Clock::EventTime => self.on_event_time(timestamp, slot, entry),
                Clock::ProcessingTime => self.with_trigger(slot, entry, |trigger, window, ctx| {
                    trigger.on_processing_time(timestamp, window, ctx)
                }),
            };
            // Earlier code may have allowed another lateness, and set the clean-up timer for that.
            let cleanup_time = self.cleanup_time(&window);
            let is_cleanup = clock == self.assigner.clock() && timestamp >= cleanup_time;
            if clock == self.assigner.clock() && !is_cleanup && cleanup_time != i64::MAX {
                self.with_trigger(slot, entry, |_, _, ctx| ctx.change(clock, cleanup_time, true));
            }
            // No record comes after the end of all input.
            let is_last = is_cleanup || is_end;
            self.act(result, entry, is_last)?;
            if is_last {
                self.with_trigger(slot, entry, |trigger, window, ctx| trigger.clear(window, ctx));
                let gone = windows.remove(place);
                self.delete_timers(slot, &gone);
                if let Some(clear) = &self.clear {
                    clear(&window)?;
                }
            } else if entry.is_spent() {
                windows.remove(place);
            }
        }
        self.put_windows(windows);
        Ok(())
    }

    /// Passes an event-time timer to the trigger. Deletes the timers that it sets beyond [`RENEWALS_MAX`].
    fn on_event_time(&mut self, timestamp: i64, slot: u32, entry: &mut EntryOf<T, A, R, C>) -> TriggerResult {
        let ends_by_itself = self.assigner.clock() == Clock::EventTime
            && (timestamp <= entry.window.max_timestamp() || self.cleanup_time(&entry.window) < i64::MAX);
        let may_be_endless = self.context.watermark == i64::MAX && !ends_by_itself;
        let before = may_be_endless.then(|| entry.timers.clone());

        let result =
            self.with_trigger(slot, entry, |trigger, window, ctx| trigger.on_event_time(timestamp, window, ctx));
        let Some(before) = before else { return result };

        let mut added = entry.timers.clone();
        added.retain(|timer @ (is_event_time, _)| *is_event_time && !before.contains(timer));
        let is_emitted = result.fires() || entry.contents.is_none();
        let limit = if is_emitted { REPEATING_RENEWALS_MAX } else { RENEWALS_MAX };
        if entry.renewals < limit {
            entry.renewals += u16::from(!added.is_empty());
            return result;
        }

        for (_, at) in &added {
            self.with_trigger(slot, entry, |_, _, ctx| ctx.delete_event_time_timer(*at));
        }
        // The trigger might have fired later, so stopping it must not lose the window's contents.
        if result == TriggerResult::Continue && !added.is_empty() { TriggerResult::Fire } else { result }
    }

    fn processing_timers(&self, window: &A::Window) -> Vec<i64> {
        self.windows.with(|windows| {
            let entry = windows.into_iter().flatten().find(|entry| entry.window == *window);
            entry.map(Entry::processing_timers).unwrap_or_default()
        })
    }

    /// Fires a window's processing-time timers early, because the input has ended.
    fn end_with_input(&mut self, slot: u32, window: &A::Window, namespace: &[u8]) -> Result<()> {
        for timestamp in self.processing_timers(window) {
            // An earlier timer may have deleted this one.
            if self.processing_timers(window).contains(&timestamp) {
                self.context.processing_timers.change(timestamp, slot, namespace.to_vec(), false);
                self.on_timer(Clock::ProcessingTime, timestamp, slot, namespace)?;
            }
        }
        Ok(())
    }

    /// Returns whether a stored value has a window whose contents wait for the wall clock.
    fn waits_for_clock(stored: &[u8]) -> bool {
        let windows = Vec::<EntryOf<T, A, R, C>>::from_bytes(stored).unwrap_or_default();
        windows.iter().any(|entry| entry.contents.is_some() && !entry.processing_timers().is_empty())
    }

    /// Ends the windows that the last watermark has left open, such as global ones, for the keys of a chunk of timers.
    fn end_keys(&mut self, due: &BatchReader<'_>) -> Result<()> {
        if self.context.continue_scan(due, Self::waits_for_clock)? {
            return Ok(());
        }

        for index in 0..due.len() {
            let slot = self.context.store.select(due, index)?;
            let open: Vec<A::Window> =
                self.windows.with(|windows| windows.into_iter().flatten().map(|entry| entry.window.clone()).collect());
            for window in open {
                self.end_with_input(slot, &window, &window.to_bytes())?;
            }
        }
        self.context.discard_timers();
        Ok(())
    }

    fn fire(&mut self, clock: Clock, timestamp: i64, slot: u32, namespace: &[u8]) -> Result<()> {
        self.context.store.select_slot(slot);
        if let Err(error) = self.on_timer(clock, timestamp, slot, namespace) {
            self.context.output.check()?;
            return Err(self.label.error(error));
        }
        Ok(())
    }
}

impl<K, T, U, A, R, C, E> Control for WindowOperator<K, T, U, A, R, C, E>
where
    K: Data,
    T: Clone + 'static,
    U: Data,
    A: WindowAssigner<T>,
    R: Trigger<T, A::Window>,
    C: Contents<T>,
    E: Fn(&K, &A::Window, C::Kept, &mut WindowContext<'_, U>) -> Result<()>,
{
    fn timers(&mut self, clock: Clock, due: &BatchReader<'_>) -> Result<()> {
        self.context.store.prepare(due).map_err(|error| self.label.error(error))?;
        self.label.enter();
        self.now_ms = self.context.store.backing().now_ms();
        if end::is_end(due) {
            let result = self.end_keys(due);
            self.context.output.check()?;
            return result.map_err(|error| self.label.error(error));
        }

        for (index, row) in due.rows().enumerate() {
            let slot = self.context.store.select(due, index).map_err(|error| self.label.error(error))?;
            loop {
                match self.context.pending(clock).next(row.timestamp, slot, row.payload) {
                    Next::Earlier((timestamp, slot, namespace)) => self.fire(clock, timestamp, slot, &namespace)?,
                    Next::Due => break self.fire(clock, row.timestamp, slot, row.payload)?,
                    Next::Nothing => break,
                }
            }
        }
        self.context.output.check()
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        self.context.watermark = timestamp;
        Ok(())
    }

    fn set_watermark(&mut self, watermark: i64) {
        self.context.watermark = watermark;
    }

    fn finish(&mut self) -> Result<()> {
        self.context.begin_end(Self::waits_for_clock)
    }

    fn end_call(&mut self) {
        self.context.send_timers(self.label.node);
        self.context.store.end_call();
    }

    fn flush(&mut self) {
        self.context.store.flush();
    }
}

/// One input of a window operator. `D` reads a record from its row.
pub(crate) struct WindowInput<O, D> {
    pub operator: Rc<RefCell<O>>,
    pub decode: D,
}

impl<K, T, U, A, R, C, E, D> BatchInput for WindowInput<WindowOperator<K, T, U, A, R, C, E>, D>
where
    K: Data,
    T: Clone + 'static,
    U: Data,
    A: WindowAssigner<T>,
    R: Trigger<T, A::Window>,
    C: Contents<T>,
    E: Fn(&K, &A::Window, C::Kept, &mut WindowContext<'_, U>) -> Result<()>,
    D: Fn(&Row<'_>) -> Result<T>,
{
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        self.operator.borrow_mut().process(batch, &self.decode)
    }
}
