//! `GROUP BY` with windows. Its rows are the key, the results, and the window's start, end and time.

use std::ops::{Range, RangeInclusive};

use millrace::{Clock, Result};
use sql_scalar::{Settings, Value};

use super::aggregator::Aggregator;
use super::backlog::{Backlog, Collecting};
use super::calls::{Call, Input, Running};
use super::members::{Changing, Members};
use super::slices::Slices;
use super::spans::Spans;
use super::spilled::{self, Spilled};
use super::sum_overflow::check_sums;
use crate::codec::{self, PartialDecoder, Record, bytes, int};
use crate::keyed::{Context, Operator};
use crate::sort_key::{leading_int, of_int};
use crate::state::{Cache, Scope, Slot, SortedState, States, ValueState};
use crate::time::{Time, Windows, closing_time, millis, window_columns};

/// The number of rows that a session collects in its slice, and in each further result.
const COLLECTED_MAX: i64 = 1_000;
/// A key's slices are spilled if it has this many more than usual.
const EXTRA_SLICES_MAX: usize = 512;
/// They are also spilled if it has any more than usual, and they have collected this many values.
const COLLECTED_VALUES_MAX: usize = 8_192;
/// The estimated memory that closing a spilled window takes, for itself and for each collected value.
const WINDOW_BYTES: usize = 2_048;
const VALUE_BYTES: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Assigner {
    Aligned(Windows),
    /// Sessions with this gap. Their aggregator must be able to merge.
    Session(i64),
    /// Rows come with their window, which is part of the key.
    Attached,
}

#[derive(Clone)]
pub struct Windowing {
    pub assigner: Assigner,
    pub time: Time,
    pub zone: Settings,
    /// Whether the only call collects a session's rows, which may then come in several results.
    pub collects: bool,
}

pub struct WindowAggregate {
    keys: ValueState,
    spilled: Spilled,
    /// The number of slices that a key can have even if its rows arrive in order.
    usual_slices: usize,
    logic: Logic,
    decoder: PartialDecoder,
    row: Vec<Value>,
    partial: Vec<Value>,
}

struct Logic {
    windowing: Windowing,
    /// The windows, if their slices are panes.
    paned: Option<Windows>,
    /// For distinct values without deletes, in windows that overlap.
    spans: Option<Spans>,
    aggregator: Aggregator,
    collects_values: bool,
    members: Option<Members>,
    /// The further rows of long sessions, under their time and a sequence number.
    collected: SortedState,
}

impl WindowAggregate {
    pub fn open(
        states: &mut States<'_, '_>,
        windowing: &Windowing,
        calls: &[Call],
        input: Option<&Changing>,
    ) -> Box<dyn Operator> {
        let aggregator = Aggregator::new(states, calls, input.is_some()).deferring_removals();
        // A session that collects its rows keeps only the first ones in its slice.
        let grows = aggregator.collects() && !windowing.collects;
        let overlapping = match windowing.assigner {
            Assigner::Aligned(windows) if windows.size > windows.step && windows.size % windows.step == 0 => {
                Some(windows)
            }
            _ => None,
        };
        let decoder = PartialDecoder::new(aggregator.columns().chain(windowing.time.column()));
        let logic = Logic {
            windowing: windowing.clone(),
            paned: overlapping.filter(|_| aggregator.can_merge()),
            spans: overlapping
                .filter(|_| aggregator.has_distinct() && input.is_none())
                .map(|windows| Spans::new(states, windows)),
            collects_values: aggregator.collects(),
            aggregator,
            members: input.map(|input| Members::new(states, input)),
            collected: SortedState::new(states, "collected"),
        };
        let windows_per_row = match windowing.assigner {
            Assigner::Aligned(windows) => (windows.size / windows.step) as usize,
            _ => 1,
        };
        let operator = Box::new(Self {
            keys: ValueState::new(states, "windows"),
            spilled: Spilled::new(states, logic.stride()),
            usual_slices: 2 * (windows_per_row + 1),
            logic,
            row: vec![Value::Null; decoder.width()],
            decoder,
            partial: Vec::new(),
        });
        if grows { Box::new(Backlog::new(states, operator)) } else { operator }
    }

    /// Closes the due windows of a spilled key. Returns `true` once it has so few that they are back in its value.
    fn advance_spilled(&mut self, key: &[u8], slot: Slot, time: i64, context: &mut Context) -> Result<bool> {
        let header = self.keys.get_mut(slot);
        // Gathering at half the usual number keeps a key from moving back and forth.
        while spilled::count(header) > self.usual_slices / 2 {
            let mut slices = self.spilled.take(key, header, i64::MIN..=int(&header[0]))?;
            let size = self.logic.size(slices.values);
            let has_closed = self.logic.close_if_due(key, &mut slices, time, context)?;
            self.spilled.put_back(key, header, size)?;

            context.released_bytes += WINDOW_BYTES + size * VALUE_BYTES;
            if !has_closed || context.postpones(self.logic.windowing.time.clock(), key, time) {
                return Ok(false);
            }
        }
        self.spilled.gather(key, header)?;
        Ok(true)
    }

    #[inline]
    fn spill_if_large(&mut self, key: &[u8], slot: Slot, context: &Context) -> Result<()> {
        let stride = self.logic.stride();
        let value = self.keys.get(slot);
        let extra_width = value.len().saturating_sub(1 + self.usual_slices * stride);
        if extra_width == 0
            || (extra_width <= EXTRA_SLICES_MAX * stride && self.logic.size(value) <= COLLECTED_VALUES_MAX)
        {
            return Ok(());
        }

        // Spans have to see the key's last slice before it moves out.
        let slices = Slices { values: self.keys.get_mut(slot), stride };
        self.logic.spans_begin(key, &slices, context)?;
        self.spilled.spill(key, slices.values)
    }
}

impl Logic {
    fn stride(&self) -> usize {
        2 + self.aggregator.width()
    }

    /// Returns the number of values that slices have collected.
    fn size(&self, value: &[Value]) -> usize {
        if !self.collects_values {
            return 0;
        }
        let slices = value.get(1..).unwrap_or_default().chunks(self.stride());
        slices.map(|slice| self.aggregator.size(&slice[2..])).sum()
    }

    /// Returns the ends of the slices that a row can change.
    fn affected_ends(&self, time: i64) -> RangeInclusive<i64> {
        match self.windowing.assigner {
            Assigner::Session(gap) => time..=time + gap,
            Assigner::Attached => time + 1..=time + 1,
            Assigner::Aligned(windows) if self.paned.is_some() || windows.size == windows.step => {
                windows.first_end(time)..=windows.first_end(time)
            }
            Assigner::Aligned(windows) => {
                let last = time + windows.size;
                windows.first_end(time)..=self.spans.as_ref().map_or(last, |spans| spans.last_end(last))
            }
        }
    }

    fn is_open(&self, end: i64, context: &Context) -> bool {
        !context.has_passed(self.windowing.time.clock(), closing_time(end, &self.windowing.zone))
    }

    /// Returns a row's time on the scale of windows.
    fn local_time(&self, given: &Value, context: &Context) -> Result<i64> {
        Ok(match self.windowing.time {
            Time::WindowEnd(_) => millis(given)? - 1,
            Time::Event(_) => self.windowing.zone.to_local(millis(given)?),
            Time::Processing => self.windowing.zone.to_local(context.now_ms),
        })
    }

    /// Returns the end after which a key's windows have their distinct values in spans.
    fn spans_begin(&mut self, key: &[u8], slices: &Slices<'_>, context: &Context) -> Result<i64> {
        let Some(spans) = &mut self.spans else { return Ok(i64::MAX) };
        context.note_derived_state();
        spans.begin(key, slices.last_end())
    }

    /// Adds an input to its open windows, and returns the first of their ends.
    fn add(
        &mut self,
        key: &[u8],
        slices: &mut Slices<'_>,
        time: i64,
        (input, encoded): (Input<'_>, &[u8]),
        weight: i64,
        context: &mut Context,
    ) -> Result<Option<i64>> {
        let windows = match self.windowing.assigner {
            Assigner::Session(gap) => {
                return self.add_to_session(key, slices, time..time + gap, (input, encoded), context);
            }
            Assigner::Aligned(windows) => windows,
            Assigner::Attached => Windows { size: 1, step: 1, offset: 0, is_cumulative: false },
        };
        let mut first_closed = None;
        let mut first_open = None;
        let mut spans_begin = i64::MAX;
        let mut next_slice = slices.len().saturating_sub(1);
        // The number of the row's windows so far, and of the last ones that use spans.
        let mut count = 0;
        let mut in_spans = 0;
        for end in windows.ends(time) {
            count += 1;
            if first_open.is_none() {
                if !self.is_open(end, context) {
                    first_closed.get_or_insert(end);
                    continue;
                }
                first_open = Some(end);
                spans_begin = self.spans_begin(key, slices, context)?;
            }
            let pane_end = first_closed.unwrap_or(end);
            let bounds =
                if self.paned.is_some() { pane_end - windows.step..pane_end } else { windows.start_of(end)..end };
            let scope = Scope { key, prefix: &end.to_be_bytes() };
            next_slice = slices.find_or_insert(&bounds, next_slice) + 1;
            let state = slices.state(next_slice - 1);
            if end > spans_begin {
                in_spans += 1;
                self.aggregator.add_plain(scope, state, input, weight)?;
            } else if self.members.is_none() || self.change_members(scope, state, encoded, weight, context)? {
                self.aggregator.add_input(scope, state, input, weight)?;
            }
            if self.paned.is_some() {
                break;
            }
        }
        if let (Some(spans), 1..) = (&mut self.spans, in_spans) {
            let first_end = windows.first_end(time);
            let calls = &self.aggregator.calls;
            for distinct in calls.distinct_values(input).filter(|distinct| distinct.calls != 0) {
                spans.add(key, (first_end, count - in_spans..count), calls, distinct, |position, mut lacking| {
                    let Running { accumulator, offset, .. } = &calls.lanes[distinct.lane].calls[position];
                    lacking.try_for_each(|window| {
                        accumulator.add(&mut slices.state(next_slice + window - count)[*offset..], distinct.value, 1)
                    })
                })?;
            }
            // The span's last window deletes its values, even if it has no rows.
            let end = spans.last_end(first_end + (count as i64 - 1) * windows.step);
            slices.find_or_insert(&(windows.start_of(end)..end), slices.len() - 1);
        }
        if first_open.is_none() && first_closed.is_some() {
            context.dropped.late_rows += if let Input::Partial(state) = input { int(&state[0]) } else { 1 };
        }
        Ok(first_open)
    }

    /// Applies a change to a window's members, and subtracts the row that it removes. Returns whether the caller still has to
    /// add or subtract the given row.
    fn change_members(
        &mut self,
        window: Scope<'_>,
        state: &mut [Value],
        row: &[u8],
        weight: i64,
        context: &mut Context,
    ) -> Result<bool> {
        let Some(members) = &mut self.members else { return Ok(true) };
        // A window from release 0.3 has rows without members, and lacks this mark.
        let mark = members.state.slot(window, &[])?;
        if !Aggregator::has_rows(state) {
            members.state.get_or_nulls(mark, 1);
        } else if members.state.get(mark).is_empty() {
            return Ok(true);
        }
        let slot = members.reserve(window, row)?;
        members.state.load()?;
        match if weight > 0 { members.add(slot, row) } else { members.remove(slot, row) } {
            Some(removed) => self.aggregator.add(window, state, &codec::to_row(bytes(&removed))?, -1)?,
            None => context.dropped.deletes += i64::from(weight < 0),
        }
        Ok(weight > 0)
    }

    fn add_to_session(
        &mut self,
        key: &[u8],
        slices: &mut Slices<'_>,
        own: Range<i64>,
        (input, encoded): (Input<'_>, &[u8]),
        context: &mut Context,
    ) -> Result<Option<i64>> {
        let first = slices.search(own.start);
        let mut next = first;
        let time = own.start;
        let mut merged = own;
        while let Some(other) = slices.bounds(next).filter(|other| other.start <= merged.end) {
            merged = merged.start.min(other.start)..merged.end.max(other.end);
            next += 1;
        }
        if next == first {
            if !self.is_open(merged.end, context) {
                context.dropped.late_rows += 1;
                return Ok(None);
            }
            slices.insert(first);
        } else if next > first + 1 {
            for other in slices.remove(first + 1..next).chunks(slices.stride) {
                self.aggregator.merge(slices.state(first), &other[2..])?;
            }
        }
        slices.set_bounds(first, &merged);
        if self.windowing.collects && int(&slices.state(first)[0]) >= COLLECTED_MAX {
            self.collected.put(
                Scope::of(key),
                [of_int(time), of_int(context.next_sequence())].as_flattened(),
                &[encoded],
            )?;
        } else {
            self.aggregator.add_input(Scope::default(), slices.state(first), input, 1)?;
        }
        Ok(Some(merged.end))
    }

    fn emit(&self, key: &[u8], window: &Range<i64>, state: &[Value], context: &mut Context) -> Result<()> {
        if !Aggregator::has_rows(state) {
            return Ok(());
        }
        check_sums(self.aggregator.sums_fit(state), context.sum_overflow)?;
        context.output.push_with([None, Some(())], |(), row| {
            row.encoded(key)?;
            self.aggregator.write_results(state, row);
            row.values(&window_columns(window.start, window.end, &self.windowing.zone));
            Ok(())
        })
    }

    /// If a session has further rows, emits those of its slice and moves the next ones there. Returns whether it had.
    fn emit_part(
        &mut self,
        key: &[u8],
        session: &Range<i64>,
        state: &mut [Value],
        context: &mut Context,
    ) -> Result<bool> {
        let is_own = |key: &[u8]| leading_int(key) < session.end;
        if !self.collected.first(Scope::of(key))?.is_some_and(|entry| is_own(entry.key())) {
            return Ok(false);
        }
        self.emit(key, session, state, context)?;
        state.fill(Value::Null);
        while int(&state[0]) < COLLECTED_MAX
            && let Some(entry) = self.collected.pop_if(Scope::of(key), is_own)?
        {
            context.released_bytes += entry.value().len();
            self.aggregator.add(Scope::default(), state, &codec::to_row(entry.value())?, 1)?;
        }
        Ok(true)
    }

    fn set_timer(&self, key: &[u8], slices: &mut Slices<'_>, end: i64, context: &mut Context) {
        slices.values[0] = Value::Int(end);
        context.set_timer(self.windowing.time.clock(), key, closing_time(end, &self.windowing.zone));
    }

    /// Emits the window that ends first, or sets a timer for it. Returns whether a window has closed.
    fn close_if_due(&mut self, key: &[u8], slices: &mut Slices<'_>, time: i64, context: &mut Context) -> Result<bool> {
        let Some(first) = slices.bounds(0) else { return Ok(false) };
        let end = first.end.max(int(&slices.values[0]));
        if closing_time(end, &self.windowing.zone) > time {
            self.set_timer(key, slices, end, context);
            return Ok(false);
        }

        while self.windowing.collects && self.emit_part(key, &first, slices.state(0), context)? {
            if context.postpones(self.windowing.time.clock(), key, time) {
                return Ok(false);
            }
        }
        let (start, state) = self.close(key, slices, &first, end, context)?;
        self.emit(key, &(start..end), &state, context)?;
        Ok(true)
    }

    /// Returns the start and the state of the window that ends first, and removes the slices that no other needs.
    fn close(
        &mut self,
        key: &[u8],
        slices: &mut Slices<'_>,
        first: &Range<i64>,
        end: i64,
        context: &Context,
    ) -> Result<(i64, Vec<Value>)> {
        let Some(windows) = self.paned else {
            let scope = Scope { key, prefix: &end.to_be_bytes() };
            if self.spans_begin(key, slices, context)? >= end {
                self.aggregator.retire(scope)?;
            }
            self.spans.iter_mut().for_each(|spans| spans.close(key, end));
            self.members.iter_mut().for_each(|members| members.state.retire(scope));
            return Ok((first.start, slices.remove(0..1).split_off(2)));
        };
        let panes = slices.search(end + 1);
        let mut state = vec![Value::Null; self.aggregator.width()];
        (0..panes).try_for_each(|pane| self.aggregator.merge(&mut state, slices.state(pane)))?;
        let next_start = windows.start_of(end + windows.step);
        if windows.is_cumulative && next_start < end {
            slices.remove(1..panes);
            slices.state(0).clone_from_slice(&state);
        } else {
            slices.remove(0..slices.search(next_start + 1));
        }
        slices.values[0] = Value::Int(end + windows.step);
        Ok((windows.start_of(end), state))
    }
}

impl Operator for WindowAggregate {
    fn takes_partials(&self) -> bool {
        true
    }

    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.keys.prefetch(keys)
    }

    fn loads_batches(&self) -> bool {
        true
    }

    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        for (record, slot) in records.iter().zip(self.keys.slots(records)?) {
            let value = self.keys.get_or_nulls(slot, 1);
            let is_spilled = spilled::is_header(value);
            let old_width = value.len();
            for (row, weight) in record.weighted() {
                let (time, input) = if record.is_partial {
                    let (time, state) =
                        codec::decode(row, &mut self.partial)?.split_first().ok_or_else(codec::damaged)?;
                    (time, Input::Partial(state))
                } else {
                    self.decoder.read(row, &mut self.row)?;
                    let time = self.logic.windowing.time.column().map_or(&Value::Null, |column| &self.row[column]);
                    (time, Input::Row(&self.row))
                };
                let time = self.logic.local_time(time, context)?;
                let mut slices = if is_spilled {
                    self.spilled.take(record.key, value, self.logic.affected_ends(time))?
                } else {
                    Slices { values: value, stride: self.logic.stride() }
                };
                let end = self.logic.add(record.key, &mut slices, time, (input, row), weight, context)?;
                if let Some(end) = end.filter(|end| slices.values[0].is_null() || *end < int(&slices.values[0])) {
                    self.logic.set_timer(record.key, &mut slices, end, context);
                }
                if is_spilled {
                    let size = self.logic.size(slices.values);
                    self.spilled.put_back(record.key, value, size)?;
                }
            }

            if value.len() == 1 {
                value.clear();
            } else if value.len() > old_width || (self.logic.collects_values && self.keys.is_first_visit(slot)) {
                self.spill_if_large(record.key, slot, context)?;
            }
        }
        Ok(())
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        let slot = self.keys.slot(Scope::of(key), &[])?;
        // A key that was restored from release 0.4 can have any number of slices.
        self.spill_if_large(key, slot, context)?;
        if spilled::is_header(self.keys.get(slot)) && !self.advance_spilled(key, slot, time, context)? {
            return Ok(());
        }

        let mut slices = Slices { values: self.keys.get_or_nulls(slot, 1), stride: self.logic.stride() };
        while slices.bounds(0).is_some() {
            if !self.logic.close_if_due(key, &mut slices, time, context)? {
                return Ok(());
            }
        }
        *slices.values = Vec::new();
        self.logic.spans.as_mut().map_or(Ok(()), |spans| spans.end(key))
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches = self.logic.aggregator.caches_with(&mut self.keys);
        caches.push(&mut self.logic.collected);
        caches.extend(self.spilled.caches());
        caches.extend(self.logic.spans.iter_mut().flat_map(Spans::caches));
        caches.extend(self.logic.members.as_mut().map(|members| &mut members.state as &mut dyn Cache));
        caches
    }
}

impl Collecting for WindowAggregate {
    fn size(&mut self, key: &[u8]) -> Result<usize> {
        let slot = self.keys.slot(Scope::of(key), &[])?;
        let value = self.keys.get(slot);
        Ok(if spilled::is_header(value) { spilled::size(value) } else { self.logic.size(value) })
    }

    fn window_clock(&self) -> Option<Clock> {
        Some(self.logic.windowing.time.clock())
    }

    fn closing_time(&mut self, record: &Record<'_>, context: &Context) -> Result<i64> {
        let Windowing { assigner, time, zone, .. } = &self.logic.windowing;
        let is_open = |end: &i64| self.logic.is_open(*end, context);
        let mut first = i64::MAX;
        for (row, _) in record.weighted() {
            self.decoder.read(row, &mut self.row)?;
            let time =
                self.logic.local_time(time.column().map_or(&Value::Null, |column| &self.row[column]), context)?;
            let end = match assigner {
                Assigner::Aligned(windows) => windows.ends(time).find(is_open),
                Assigner::Session(gap) => Some(time + gap).filter(is_open),
                Assigner::Attached => Some(time + 1).filter(is_open),
            };
            first = end.map_or(first, |end| first.min(closing_time(end, zone)));
        }
        Ok(first)
    }
}
