//! The fast path for tumbling and sliding event-time windows. Overlapping windows must reduce or aggregate to use it.
//!
//! A record changes one pane, however many windows it belongs to. A window merges its panes when it fires at its end. A
//! key's panes share one state value, so each record and each firing costs one look-up.
//!
//! Only a key's next window has a timer, and firing it sets the following timer. Timers normally stay in the guest
//! until a flush. A restored watermark may be behind windows that have fired, for example after a drain. A record
//! for such a window makes it emit another result.
//!
//! Invariants: a key with panes has a timer, in the guest or the host, for its next firing or else its next clean-up.
//! The cache never evicts a key with a timer in the guest. A timer for a key without panes has no effect.

use std::cell::RefCell;
use std::rc::Rc;

use super::Lateness;
use super::contents::Contents;
use super::context::{WindowContext, split};
use super::pane_list::Panes;
use super::time::{Grid, Pane, TimeWindow, Window, window_time};
use super::timers::HeldTimers;
use crate::batch::{BatchReader, NO_TIMESTAMP, Row};
use crate::data::Data;
use crate::error::{Error, Result};
use crate::host::Clock;
use crate::operator::KeyedContext;
use crate::runtime::assembly::Control;
use crate::runtime::current::Label;
use crate::runtime::input::BatchInput;
use crate::state::table::ValueTable;

const OTHER_GRID: &str = "the stored windows have another size, slide or offset, and their records would be \
    lost: restore the previous window settings, or give the window another uid";

/// The windows of each key, in panes. `E` emits a window's result.
pub(crate) struct PaneOperator<K, T, U, C: Contents<T>, E> {
    pub label: Label,
    pub grid: Grid,
    /// Whether a window has to get its records in the order of their arrival, and not pane by pane.
    pub keeps_order: bool,
    pub contents: C,
    pub emit: E,
    pub lateness: Lateness<T>,
    pub panes: Rc<RefCell<ValueTable<Panes<C::Kept>>>>,
    pub context: KeyedContext<K, U>,
    pub timers: HeldTimers,
    /// The pane of the last record.
    pub pane: Pane,
}

/// The effects of a timer's timestamp, which are the same for all keys.
#[derive(Clone, Copy)]
struct Tick {
    timestamp: i64,
    /// The window that ends, and the next one.
    ending: Option<(TimeWindow, TimeWindow)>,
    /// Panes that start before this time are dropped.
    kept_from: i64,
}

/// One input of windows that share panes. `D` reads a record from its row.
pub(crate) struct PaneInput<O, D> {
    pub operator: Rc<RefCell<O>>,
    pub decode: D,
}

impl<K, T, U, C, E> PaneOperator<K, T, U, C, E>
where
    K: Data,
    T: Clone + 'static,
    U: Data,
    C: Contents<T>,
    E: Fn(&K, &TimeWindow, C::Kept, &mut WindowContext<'_, U>) -> Result<()>,
{
    /// Returns a window's clean-up time.
    fn cleanup_time(&self, window: &TimeWindow) -> i64 {
        window.max_timestamp().saturating_add(self.lateness.allowed_ms)
    }

    #[inline(always)]
    fn row(&mut self, mut at: i64, value: T, slot: u32) -> Result<()> {
        let watermark = self.lateness.watermark(self.context.watermark)?;
        if at < self.pane.start || at >= self.pane.end {
            if at == NO_TIMESTAMP {
                return Err(Error::msg(super::NO_TIMESTAMP_HINT));
            }
            at = window_time(at);
            self.pane = self.grid.pane(at);
        }
        let Some(last) = self.pane.last.filter(|last| self.cleanup_time(last) > watermark) else {
            return self.late(at, value, watermark);
        };
        let Pane { start, first_fires_at, .. } = self.pane;
        let mut table = self.panes.borrow_mut();
        let panes = table.value_mut(slot).get_or_insert_default();
        let fired_end = panes.fired_end;
        if first_fires_at < fired_end && fired_end - 1 > watermark && !self.fires_once() {
            drop(table);
            return self.add_again(at, value, slot, fired_end);
        }
        let (kept, is_new) = panes.pane(start, self.keeps_order);
        self.contents.add(kept, value);
        drop(table);
        // A pane that has fired is still there if earlier code has allowed lateness.
        if (is_new || (first_fires_at < fired_end && self.fires_once())) && first_fires_at > watermark {
            self.timers.set(first_fires_at, slot);
        } else if is_new {
            self.set_timer(slot, start, last, watermark);
        }
        let is_late = first_fires_at <= watermark && self.lateness.allowed_ms > 0;
        if is_late { self.fire_late(slot, start, watermark) } else { Ok(()) }
    }

    /// Returns whether each window has exactly one pane, which is dropped when the window fires.
    fn fires_once(&self) -> bool {
        self.grid.is_tumbling() && self.lateness.allowed_ms == 0
    }

    /// Sets a timer for the first unfired window of a new pane. If all its windows have fired, sets a clean-up timer.
    #[cold]
    fn set_timer(&mut self, slot: u32, start: i64, last: TimeWindow, watermark: i64) {
        let to_fire = self.grid.windows(start).take_while(|window| window.max_timestamp() > watermark).last();
        let at = to_fire.map_or_else(|| self.cleanup_time(&last), |window| window.max_timestamp());
        self.timers.set(at, slot);
    }

    /// Adds a record whose windows include some that fired before a restore. Windows that still exist fire again.
    /// Expired windows emit a result for this record alone: their panes are gone or now belong to later windows.
    #[cold]
    fn add_again(&mut self, at: i64, value: T, slot: u32, fired_end: i64) -> Result<()> {
        let is_open = |window: &TimeWindow| self.cleanup_time(window) > self.context.watermark;
        let windows = self.grid.windows(at).filter(is_open);
        let (kept, gone): (Vec<_>, Vec<_>) = windows.partition(|window| self.cleanup_time(window) >= fired_end);
        for window in gone {
            let mut alone = None;
            self.contents.add(&mut alone, value.clone());
            self.emit_result(slot, window, alone)?;
        }
        let Some(last) = kept.first().copied() else { return Ok(()) };
        let start = self.pane.start;
        let mut table = self.panes.borrow_mut();
        let (pane, is_new) = table.value_mut(slot).get_or_insert_default().pane(start, self.keeps_order);
        self.contents.add(pane, value);
        drop(table);
        if is_new {
            self.set_timer(slot, start, last, fired_end.saturating_sub(1));
        }
        kept.into_iter().filter(|window| window.end <= fired_end).try_for_each(|window| self.emit_window(slot, window))
    }

    /// Handles a record that has no window.
    #[cold]
    fn late(&mut self, at: i64, value: T, watermark: i64) -> Result<()> {
        if at.saturating_add(self.lateness.allowed_ms) <= watermark {
            self.lateness.reject(value, at, &mut self.context)?;
        }
        Ok(())
    }

    /// Fires a late record's windows again, if they have ended but not yet expired.
    #[cold]
    fn fire_late(&mut self, slot: u32, start: i64, watermark: i64) -> Result<()> {
        // Record the latest ended window, which is needed after a restore. A key that had no panes lacks this value.
        let last_passed = self.grid.windows(start).find(|window| window.max_timestamp() <= watermark);
        let seen = self.panes.borrow().value(slot).as_ref().map(|panes| panes.fired_end);
        if let Some(passed) = last_passed.filter(|window| Some(window.end) > seen) {
            self.panes.borrow_mut().value_mut(slot).get_or_insert_default().fired_end = passed.end;
        }
        for window in self.grid.windows(start) {
            if window.max_timestamp() <= watermark && self.cleanup_time(&window) > watermark {
                self.emit_window(slot, window)?;
            }
        }
        Ok(())
    }

    /// Emits the result of a window.
    fn emit_window(&mut self, slot: u32, window: TimeWindow) -> Result<()> {
        let merge = |one, other| self.contents.merge(one, other);
        let kept = self.panes.borrow().value(slot).as_ref().and_then(|panes| panes.merged(window, merge));
        self.emit_result(slot, window, kept)
    }

    #[inline(always)]
    fn emit_result(&mut self, slot: u32, window: TimeWindow, kept: Option<C::Kept>) -> Result<()> {
        let Some(kept) = kept else { return Ok(()) };
        let (key, mut ctx) = split(&mut self.context, slot, window.max_timestamp());
        let key = key.ok_or_else(|| Error::msg("a window without a key"))?;
        (self.emit)(key, &window, kept, &mut ctx)
    }

    fn tick(&self, timestamp: i64) -> Tick {
        let ending = self.grid.window_of_end(timestamp.saturating_add(1));
        Tick {
            timestamp,
            ending: ending.map(|window| (window, self.grid.next(window))),
            kept_from: self.grid.kept_from(timestamp, self.lateness.allowed_ms),
        }
    }

    /// Handles a timer of a key: fires the window that ends, drops expired panes, and sets the next timer.
    #[inline(never)]
    fn on_timer(&mut self, tick: &Tick, slot: u32) -> Result<()> {
        let mut table = self.panes.borrow_mut();
        // A timer may come twice, or for a key without panes.
        if table.value(slot).is_none() {
            return Ok(());
        }
        let value = table.value_mut(slot);
        let Some(panes) = value else { return Ok(()) };
        // Bundles before 0.4 have not pinned their grid, so the panes and the timer may be of other windows.
        if let Some(start) = panes.first().map(|pane| pane.start) {
            let last = self.grid.windows(start).next();
            if last.is_none_or(|last| last.max_timestamp() < tick.timestamp && last.end > panes.fired_end) {
                return Err(Error::msg(OTHER_GRID));
            }
            let to_fire = || self.grid.windows(start).take_while(|it| it.max_timestamp() > tick.timestamp).last();
            if let Some(window) = tick.ending.is_none().then(to_fire).flatten() {
                self.timers.set(window.max_timestamp(), slot);
            }
        }
        let fires_once = self.fires_once();
        let merge = |one, other| self.contents.merge(one, other);
        let ending = tick.ending.as_ref().filter(|(window, _)| window.end > panes.fired_end || fires_once);
        let kept = ending.and_then(|(window, _)| match fires_once {
            true => panes.take(*window, merge),
            false => panes.fire(*window, merge),
        });
        panes.drop_before(tick.kept_from);
        if let Some((window, next)) = ending {
            panes.fired_end = panes.fired_end.max(window.end);
            if panes.has(*next) {
                self.timers.set(next.max_timestamp(), slot);
            }
        }
        match panes.first() {
            None => {
                *value = None;
                table.release(slot);
            }
            // The first pane is the first to expire, once all of its windows have fired.
            Some(first) if self.lateness.allowed_ms > 0 => {
                let last = self.grid.windows(first.start).next();
                if let Some(last) = last.filter(|last| last.max_timestamp() <= tick.timestamp) {
                    self.timers.set(self.cleanup_time(&last), slot);
                }
            }
            Some(_) => {}
        }
        drop(table);
        let Some((window, _)) = ending else { return Ok(()) };
        self.emit_result(slot, *window, kept)
    }

    /// Fast path for the most common timer: the key's only pane belongs to the ending window, and no lateness is
    /// allowed. Returns the window's contents, or `None` if the fast path does not apply.
    #[inline(always)]
    fn advance_single_pane(&mut self, window: TimeWindow, next: TimeWindow, slot: u32) -> Option<C::Kept> {
        let mut table = self.panes.borrow_mut();
        let value = table.changed_value_mut(slot)?;
        let pane = value.as_mut()?.fire_single(window)?;
        if pane.start >= next.start {
            self.timers.set(next.max_timestamp(), slot);
            return pane.kept.clone();
        }
        let kept = pane.kept.take();
        *value = None;
        table.release(slot);
        kept
    }

    /// Fires the timers that some keys have for one timestamp.
    #[inline(never)]
    fn fire(&mut self, tick: &Tick, slots: &[u32]) -> Result<()> {
        let simple = tick.ending.filter(|(_, next)| self.lateness.allowed_ms == 0 && next.start == tick.kept_from);
        for &slot in slots {
            let fired = if let Some((window, next)) = simple
                && let Some(kept) = self.advance_single_pane(window, next, slot)
            {
                self.emit_result(slot, window, Some(kept))
            } else {
                self.on_timer(tick, slot)
            };
            if let Err(error) = fired {
                self.context.output.check()?;
                return Err(self.label.error(error));
            }
        }
        Ok(())
    }

    /// Fires the timers held in the guest, up to a timestamp.
    fn fire_held(&mut self, up_to: i64) -> Result<()> {
        while let Some((timestamp, slots)) = self.timers.take_first(up_to) {
            self.fire(&self.tick(timestamp), &slots)?;
        }
        Ok(())
    }

    fn send_timers(&mut self) {
        self.timers.send(&self.context.store, self.label.node);
    }
}

impl<K, T, U, C, E, D> BatchInput for PaneInput<PaneOperator<K, T, U, C, E>, D>
where
    K: Data,
    T: Clone + 'static,
    U: Data,
    C: Contents<T>,
    E: Fn(&K, &TimeWindow, C::Kept, &mut WindowContext<'_, U>) -> Result<()>,
    D: Fn(&Row<'_>) -> Result<T>,
{
    fn process(&mut self, batch: &BatchReader<'_>) -> Result<()> {
        let decode = &self.decode;
        let operator = &mut *self.operator.borrow_mut();
        operator.context.store.prepare(batch).map_err(|error| operator.label.error(error))?;
        operator.label.enter();
        for (index, row) in batch.rows().enumerate() {
            let slot = operator.context.store.select(batch, index).map_err(|error| operator.label.error(error))?;
            let result = decode(&row).and_then(|value| operator.row(row.timestamp, value, slot));
            if let Err(error) = result {
                operator.context.output.check()?;
                return Err(operator.label.error(error));
            }
        }
        operator.context.output.check()
    }
}

impl<K, T, U, C, E> Control for PaneOperator<K, T, U, C, E>
where
    K: Data,
    T: Clone + 'static,
    U: Data,
    C: Contents<T>,
    E: Fn(&K, &TimeWindow, C::Kept, &mut WindowContext<'_, U>) -> Result<()>,
{
    fn timers(&mut self, clock: Clock, due: &BatchReader<'_>) -> Result<()> {
        if clock == Clock::ProcessingTime {
            return Err(self.label.error("an event-time window received a processing-time timer"));
        }
        self.context.store.prepare(due).map_err(|error| self.label.error(error))?;
        self.label.enter();
        let mut tick = self.tick(i64::MIN);
        for (index, row) in due.rows().enumerate() {
            if tick.timestamp != row.timestamp {
                tick = self.tick(row.timestamp);
                // Fire earlier timers held in the guest first, to keep timestamp order.
                self.fire_held(row.timestamp.saturating_sub(1))?;
            }
            let slot = self.context.store.select(due, index).map_err(|error| self.label.error(error))?;
            self.fire(&tick, &[slot])?;
        }
        self.context.output.check()
    }

    fn watermark(&mut self, timestamp: i64) -> Result<()> {
        self.context.watermark = timestamp;
        self.label.enter();
        self.fire_held(timestamp)?;
        self.context.output.check()
    }

    fn set_watermark(&mut self, watermark: i64) {
        self.context.watermark = watermark;
    }

    fn end_call(&mut self) {
        if self.timers.is_full() {
            self.send_timers();
        }
        self.context.store.end_call_with(|store| self.timers.send(store, self.label.node));
    }

    fn flush(&mut self) {
        self.send_timers();
        self.context.store.flush();
    }
}
