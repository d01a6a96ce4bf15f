//! All aggregate calls of an operator.
//!
//! What grows with the group has states of its own: the values seen by `DISTINCT`, and those from which `MIN`, `MAX`,
//! `FIRST_VALUE` and `LAST_VALUE` choose after a delete.

use millrace::Result;
use millrace::runtime::StateKind;
use sql_scalar::Value;

use super::calls::{Call, Calls, Distinct, Input, Lane, Running};
use super::function::{Accumulator, Function, increase};
use super::lists::{self, kept};
use crate::codec::{self, int};
use crate::keyed::Context;
use crate::sort_key::{self, SortKey};
use crate::state::{Cache, KEPT_MAX, Names, Overflow, Scope, Slot, SortedState, States, Table, ValueState};
use crate::steps::RowWriter;

pub(crate) struct Aggregator {
    pub(super) calls: Calls,
    /// The accumulator and the offset of each `SUM` or variance of integers.
    integer_sums: Vec<(Accumulator, usize)>,
    takes_deletes: bool,
    /// For each value and call: how often the call has it. Without deletes, one byte says whether it has.
    seen: Table,
    kept: Kept,
    /// See [`Generations`](super::Generations).
    pub(super) generations: ValueState,
    names: Names,
    slots: Vec<Slot>,
    /// Whether a row is removed and added only to prolong its life. It then keeps its place among the values.
    pub is_prolonging: bool,
}

/// The values from which calls choose after a delete.
struct Kept {
    candidates: SortedState,
    overflow: Overflow,
    defers_removals: bool,
}

impl Kept {
    #[inline(always)]
    fn add(
        &mut self,
        scope: Scope<'_>,
        running: &Running,
        state: &mut [Value],
        (value, weight): (&Value, i64),
        is_prolonging: bool,
    ) -> Result<()> {
        let state = &mut state[running.offset..];
        if running.has_candidates {
            add_candidate(&mut self.candidates, scope, running, state, value, weight)
        } else if is_prolonging && running.accumulator.keeps_values {
            Ok(())
        } else if running.has_overflow {
            add_ordered(&mut self.overflow, scope, running, state, value, weight)
        } else if weight < 0 && self.defers_removals && running.call.function == Function::Array {
            lists::remove_later(state, value);
            Ok(())
        } else {
            running.accumulator.add(state, value, weight)
        }
    }
}

fn prefix_of_call(scope: Scope<'_>, running: &Running) -> Vec<u8> {
    [scope.prefix, &(running.offset as u32).to_be_bytes()].concat()
}

#[inline]
pub(super) fn append_name_in_set(lane: &Lane, value: &Value, out: &mut Vec<u8>) {
    out.extend_from_slice(&lane.set.to_be_bytes());
    codec::encode(std::slice::from_ref(value), out);
}

impl Aggregator {
    pub fn new(states: &mut States<'_, '_>, calls: &[Call], takes_deletes: bool) -> Self {
        let calls = Calls::new(calls, takes_deletes);
        Self {
            integer_sums: calls.results.iter().filter(|(call, _)| call.may_overflow()).cloned().collect(),
            calls,
            takes_deletes,
            seen: Table::on(states.declare("distinct", StateKind::Keyed, false)),
            kept: Kept {
                candidates: SortedState::declare(states, "candidates", false),
                overflow: Overflow::new(states, "values", false),
                defers_removals: false,
            },
            generations: ValueState::on(states.declare("generations", StateKind::Keyed, false)),
            names: Names::default(),
            slots: Vec::new(),
            is_prolonging: false,
        }
    }

    /// Makes deletes from arrays cheap, for an operator that does not read its results after each row.
    pub(super) fn deferring_removals(mut self) -> Self {
        self.kept.defers_removals = true;
        self
    }

    /// Applies the deferred removals, so that they are not worked out again for each result.
    pub(super) fn apply_removals(&self, state: &mut [Value]) {
        for running in self.calls.all().filter(|running| running.call.function == Function::Array) {
            lists::apply_removals(&mut state[running.offset..]);
        }
    }

    /// Returns whether the state of a call grows with the input.
    pub(super) fn collects(&self) -> bool {
        self.calls.all().any(|running| running.call.function.collects())
    }

    /// See [`Accumulator::size`].
    pub(super) fn size(&self, state: &[Value]) -> usize {
        if !Self::has_rows(state) {
            return 0;
        }
        self.calls.results.iter().map(|(accumulator, offset)| accumulator.size(&state[*offset..])).sum()
    }

    /// Returns whether all sums and variances of integers fit their types.
    #[inline(always)]
    pub fn sums_fit(&self, state: &[Value]) -> bool {
        self.integer_sums.iter().all(|(accumulator, offset)| accumulator.fits(&state[*offset..]))
    }

    pub fn width(&self) -> usize {
        self.calls.width
    }

    /// Returns the prefix of the other states of a group that may expire, and keeps it as one more value of the group. Their
    /// entries outlive the group for a while, and must not count for its successor.
    ///
    /// With deletes it is negative, except in groups from release 0.3, which have not stored their members.
    #[inline]
    pub fn generation(&self, groups: &mut ValueState, group: Slot, context: &Context) -> [u8; 8] {
        if self.can_merge() {
            return [0; 8];
        }
        let generation = &mut groups.get_or_nulls(group, self.width() + 1)[self.width()];
        if generation.is_null() {
            *generation = Value::Int(context.next_sequence() * if self.takes_deletes { -1 } else { 1 });
        }
        int(generation).to_be_bytes()
    }

    pub fn has_distinct(&self) -> bool {
        !self.calls.lanes.is_empty()
    }

    pub(super) fn has_other_states(&self) -> bool {
        self.has_distinct() || self.calls.all().any(|running| running.has_candidates || running.has_overflow)
    }

    pub fn can_merge(&self) -> bool {
        !self.has_distinct() && !self.takes_deletes
    }

    /// Adds the names of an input's distinct values.
    #[inline]
    pub(super) fn name_values(&self, scope: Scope<'_>, input: Input<'_>, names: &mut Names) {
        for Distinct { lane, value, .. } in self.calls.distinct_values(input).filter(|distinct| distinct.calls != 0) {
            names.push(scope, |out| append_name_in_set(&self.calls.lanes[lane], value, out));
        }
    }

    /// Loads distinct values, and appends their slots.
    pub(super) fn load(&mut self, names: &mut Names, slots: &mut Vec<Slot>) -> Result<()> {
        self.seen.load_all(names, slots)
    }

    /// Adds a row with the weight 1, or removes one with -1.
    #[inline]
    pub fn add(&mut self, scope: Scope<'_>, state: &mut [Value], row: &[Value], weight: i64) -> Result<()> {
        self.add_input(scope, state, Input::Row(row), weight)
    }

    pub(super) fn add_input(
        &mut self,
        scope: Scope<'_>,
        state: &mut [Value],
        input: Input<'_>,
        weight: i64,
    ) -> Result<()> {
        if !self.has_distinct() {
            return self.add_plain(scope, state, input, weight).map(drop);
        }
        let mut slots = std::mem::take(&mut self.slots);
        slots.clear();
        let mut names = std::mem::take(&mut self.names);
        self.name_values(scope, input, &mut names);
        self.load(&mut names, &mut slots)?;
        self.names = names;
        self.add_loaded(scope, state, input, weight, &slots)?;
        self.slots = slots;
        Ok(())
    }

    /// Adds to the calls that are not `DISTINCT`. Returns `false` if the group has no row to remove.
    #[inline]
    pub(super) fn add_plain(
        &mut self,
        scope: Scope<'_>,
        state: &mut [Value],
        input: Input<'_>,
        weight: i64,
    ) -> Result<bool> {
        let row = match input {
            Input::Row(row) => row,
            Input::Partial(partial) => return self.merge(state, partial).map(|()| true),
        };
        let rows = int(&state[0]) + weight;
        if rows < 0 {
            return Ok(false);
        }
        state[0].set(Value::Int(rows));
        let any = &Value::Bool(true);
        for running in &self.calls.plain {
            let passes = running.call.filter.is_none_or(|column| row[column].is_true());
            let value = running.call.argument.map_or(any, |column| &row[column]);
            if running.call.function == Function::Count {
                increase(&mut state[running.offset], weight * i64::from(passes & !value.is_null()));
            } else if passes && running.accumulator.takes(value) {
                self.kept.add(scope, running, state, (value, weight), self.is_prolonging)?;
            }
        }
        Ok(true)
    }

    pub(super) fn add_loaded(
        &mut self,
        scope: Scope<'_>,
        state: &mut [Value],
        input: Input<'_>,
        weight: i64,
        slots: &[Slot],
    ) -> Result<()> {
        if !self.add_plain(scope, state, input, weight)? || slots.is_empty() {
            return Ok(());
        }
        let values = self.calls.distinct_values(input).filter(|distinct| distinct.calls != 0);
        for (distinct @ Distinct { lane, value, .. }, slot) in values.zip(slots) {
            let lane = &self.calls.lanes[lane];
            let known = self.seen.get(*slot);
            if !self.takes_deletes && distinct.positions().all(|position| known.get(lane.first + position) == Some(&1))
            {
                continue;
            }
            for position in distinct.positions() {
                let is_change = if self.takes_deletes {
                    count(&mut self.seen, *slot, lane.set_calls, lane.first + position, weight)
                } else {
                    std::mem::replace(&mut self.seen.get_or_zeros(*slot, lane.set_calls)[lane.first + position], 1) == 0
                };
                if is_change {
                    self.kept.add(scope, &lane.calls[position], state, (value, weight), self.is_prolonging)?;
                }
            }
        }
        Ok(())
    }

    /// Adds a row if [`Self::can_merge`], which means that a group has no other states.
    #[inline(always)]
    pub(super) fn insert(&self, state: &mut [Value], row: &[Value]) -> Result<()> {
        increase(&mut state[0], 1);
        for Running { call, accumulator, offset, .. } in &self.calls.plain {
            let passes = call.filter.is_none_or(|column| row[column].is_true());
            if call.function == Function::Count {
                let has_value = call.argument.is_none_or(|column| !row[column].is_null());
                increase(&mut state[*offset], i64::from(passes & has_value));
            } else if passes {
                let value = call.argument.map_or(&Value::Bool(true), |column| &row[column]);
                accumulator.add(&mut state[*offset..], value, 1)?;
            }
        }
        Ok(())
    }

    /// Adds a later state of the calls that are not `DISTINCT`.
    pub fn merge(&self, state: &mut [Value], other: &[Value]) -> Result<()> {
        increase(&mut state[0], int(&other[0]));
        let mut calls = self.calls.plain.iter();
        calls.try_for_each(|Running { accumulator, offset, .. }| {
            accumulator.merge(&mut state[*offset..], &other[*offset..])
        })
    }

    pub fn has_rows(state: &[Value]) -> bool {
        state.first().is_some_and(|rows| int(rows) > 0)
    }

    /// Returns the columns that the calls read.
    pub fn columns(&self) -> impl Iterator<Item = usize> {
        self.calls.all().flat_map(|running| [running.call.argument, running.call.filter]).flatten()
    }

    pub fn write_results(&self, state: &[Value], row: &mut RowWriter<'_>) {
        for (accumulator, offset) in &self.calls.results {
            let result = accumulator.result(&state[*offset..]);
            row.value(&result);
            result.discard();
        }
    }

    /// Deletes the states of a group that is never used again.
    pub fn retire(&mut self, scope: Scope<'_>) -> Result<()> {
        if self.has_distinct() {
            self.seen.retire(scope);
        }
        for running in self.calls.all().filter(|running| running.has_candidates || running.has_overflow) {
            let scope = Scope { key: scope.key, prefix: &prefix_of_call(scope, running) };
            if running.has_candidates { self.kept.candidates.clear(scope)? } else { self.kept.overflow.clear(scope)? }
        }
        Ok(())
    }

    pub fn caches_with<'a>(&'a mut self, groups: &'a mut ValueState) -> Vec<&'a mut dyn Cache> {
        vec![groups, &mut self.seen, &mut self.kept.candidates, &mut self.kept.overflow, &mut self.generations]
    }
}

/// Changes a call's count of a value, and returns whether the value has come or gone.
fn count(seen: &mut Table, slot: Slot, calls: usize, position: usize, weight: i64) -> bool {
    let counts = seen.get_or_zeros(slot, calls * size_of::<i64>());
    let count = &mut counts.as_chunks_mut().0[position];
    let before = i64::from_le_bytes(*count);
    let after = (before + weight).max(0);
    *count = after.to_le_bytes();
    if after == 0 && counts.iter().all(|byte| *byte == 0) {
        seen.set(slot, &[]);
    }
    (before > 0) != (after > 0)
}

fn add_candidate(
    candidates: &mut SortedState,
    group: Scope<'_>,
    running: &Running,
    state: &mut [Value],
    value: &Value,
    weight: i64,
) -> Result<()> {
    let scope = Scope { key: group.key, prefix: &prefix_of_call(group, running) };
    let order = SortKey { column: 0, is_descending: running.call.function == Function::Max, nulls_first: true };
    let mut key = Vec::new();
    sort_key::encode(&[order], std::slice::from_ref(value), &mut key);
    let mut encoded = Vec::new();
    codec::encode(std::slice::from_ref(value), &mut encoded);
    candidates.count(scope, &key, weight, &encoded)?;
    if weight > 0 {
        running.accumulator.add(state, value, 1)?;
    } else if *value == state[0] {
        let best = candidates.first(scope)?.map(|entry| codec::to_row(entry.counted().1)).transpose()?;
        state[0] = best.and_then(|mut best| best.pop()).unwrap_or_default();
    }
    Ok(())
}

/// Adds or removes a value of `FIRST_VALUE` or `LAST_VALUE`. The state keeps the values that are nearest to the result.
fn add_ordered(
    overflow: &mut Overflow,
    group: Scope<'_>,
    running: &Running,
    state: &mut [Value],
    value: &Value,
    weight: i64,
) -> Result<()> {
    let scope = Scope { key: group.key, prefix: &prefix_of_call(group, running) };
    let is_last = running.call.function == Function::Last;
    if weight > 0 && !is_last && (kept(state).len() >= KEPT_MAX || !overflow.is_empty(scope)?) {
        return overflow.push(scope, value, false);
    }
    // A delete removes the oldest copy.
    if weight > 0 || !((is_last || !kept(state).contains(value)) && overflow.remove(scope, value)?) {
        running.accumulator.add(state, value, weight)?;
    }
    if kept(state).is_empty()
        && let Some(next) = overflow.pop(scope, is_last)?
    {
        running.accumulator.add(state, &next, 1)?;
    }
    if is_last && kept(state).len() > KEPT_MAX {
        let mut values = kept(state).to_vec();
        overflow.balance(scope, &mut values)?;
        lists::replace_all(state, values.into());
    }
    Ok(())
}
