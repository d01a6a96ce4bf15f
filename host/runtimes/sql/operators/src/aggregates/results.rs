//! Emits the results of the groups that a batch has changed.
//!
//! Results are computed and written one column at a time. Such loops are short and handle one function, so the Wasm engine keeps
//! their variables in registers. They are functions of their own for the same reason.

use std::ops::Range;

use millrace::Result;
use sql_scalar::{Buffer, Builder, Change, Value};

use super::aggregator::Aggregator;
use super::function::Accumulator;
use super::sum_overflow::Withheld;
use crate::codec;
use crate::keyed::Context;
use crate::state::{Slot, ValueState};
use crate::steps::Output;

/// A group that a batch changes.
pub(super) struct Changed<'a> {
    pub slot: Slot,
    pub key: &'a [u8],
    had_rows: bool,
    pub has_rows: bool,
    /// Whether its sums fit their types before the batch, and after it.
    did_fit: bool,
    fits: bool,
}

impl<'a> Changed<'a> {
    #[inline(always)]
    pub fn new(slot: Slot, key: &'a [u8], had_rows: bool) -> Self {
        Self { slot, key, had_rows, has_rows: true, did_fit: true, fits: true }
    }
}

pub(super) struct Results {
    /// One for each call.
    columns: Vec<ResultColumn>,
    /// The number of groups that are written before the size of the output is checked again.
    groups_together_max: usize,
}

struct ResultColumn {
    accumulator: Accumulator,
    /// Where the accumulator's values begin in a group's state.
    offset: usize,
    /// The results of the changed groups before the batch and after it, if all are integers that fit their type.
    earlier_integers: Option<Vec<i64>>,
    later_integers: Option<Vec<i64>>,
    /// Otherwise, the results before the batch. Those after it may be large, and are computed as they are written.
    earlier_values: Buffer,
}

impl Results {
    pub fn new(aggregator: &Aggregator) -> Self {
        let columns = aggregator.calls.results.iter().map(|(accumulator, offset)| ResultColumn {
            accumulator: accumulator.clone(),
            offset: *offset,
            earlier_integers: None,
            later_integers: None,
            earlier_values: Buffer::default(),
        });

        // A single collection can fill a chunk.
        let groups_together_max = if aggregator.collects() { 1 } else { usize::MAX };
        Self { columns: columns.collect(), groups_together_max }
    }

    /// Keeps the results of groups that are about to change.
    pub fn remember(&mut self, changed: &mut [Changed<'_>], states: &ValueState) {
        for column in &mut self.columns {
            column.remember(changed, states);
        }
    }

    /// Emits a change for each of the groups that were given to [`Self::remember`], in their order.
    pub fn emit(
        &mut self,
        changed: &mut [Changed<'_>],
        states: &ValueState,
        withheld: &mut Withheld,
        context: &mut Context,
    ) -> Result<()> {
        for column in &mut self.columns {
            column.check(changed, states);
        }

        let mut position = 0;
        while let Some(next) = changed.get(position) {
            let rest = &changed[position..];
            let room = context.output.room_for_changes().min(self.groups_together_max).min(rest.len());
            let is_unusual = |group: &Changed<'_>| !(group.did_fit & group.fits & (group.had_rows | group.has_rows));
            let count = rest[..room].iter().position(is_unusual).unwrap_or(room);

            if count > 0 {
                self.write(&rest[..count], position, states, &mut context.output)?;
            } else if next.had_rows || next.has_rows {
                let [before, after] = self.rows(next, position, states)?;
                let change =
                    Change { before: next.had_rows.then_some(&before), after: next.has_rows.then_some(&after) };
                withheld.push(next.key, change, [next.did_fit, next.fits], context)?;
            }
            position += count.max(1);
        }
        Ok(())
    }

    /// Writes the changed groups from the position `first` on. Each must have a row before or after the batch.
    #[inline(never)]
    fn write(&mut self, groups: &[Changed<'_>], first: usize, states: &ValueState, output: &mut Output) -> Result<()> {
        let changes = groups.iter().map(|group| [group.had_rows, group.has_rows]);
        output.push_by_column(changes, |chunk, rows| {
            let mut keys: Vec<&[u8]> = groups.iter().map(|group| group.key).collect();
            let mut key_width = 0;
            while keys.first().is_some_and(|key| !key.is_empty()) {
                write_key_column(groups, &mut keys, chunk.column(key_width), rows.start).ok_or_else(codec::damaged)?;
                key_width += 1;
            }

            for (call, column) in self.columns.iter_mut().enumerate() {
                column.write(groups, first, states, chunk.column(key_width + call), rows.clone());
            }
            Ok(())
        })
    }

    /// Returns a group's rows before and after the batch.
    #[cold]
    fn rows(&mut self, group: &Changed<'_>, position: usize, states: &ValueState) -> Result<[Vec<Value>; 2]> {
        let mut before = codec::to_row(group.key)?;
        let mut after = before.clone();
        for column in &mut self.columns {
            before.push(column.take_earlier(position));
            after.push(column.accumulator.result(column.state(group, states)));
        }
        Ok([before, after])
    }
}

/// Moves the first value of each key into a column.
#[inline(never)]
fn write_key_column(groups: &[Changed<'_>], keys: &mut [&[u8]], out: &mut Builder, mut row: usize) -> Option<()> {
    for (group, key) in groups.iter().zip(keys) {
        codec::take_cell(key, out, row)?;
        if group.had_rows & group.has_rows {
            out.repeat(row, row + 1);
            row += 1;
        }
        row += 1;
    }
    Some(())
}

impl ResultColumn {
    #[inline(always)]
    fn state<'a>(&self, group: &Changed<'_>, states: &'a ValueState) -> &'a [Value] {
        &states.get(group.slot)[self.offset..]
    }

    /// Returns the groups' results, if all are integers that fit their type. That of a group without rows means nothing.
    #[inline(never)]
    fn integers(&self, groups: &[Changed<'_>], states: &ValueState) -> Option<Vec<i64>> {
        let position = self.offset + self.accumulator.integer_result_position()?;
        let mut integers = vec![0; groups.len()];
        let mut magnitudes = 0;
        for (group, integer) in groups.iter().zip(&mut integers) {
            let state = states.get(group.slot);
            if let Some(&Value::Int(number)) = state.get(position) {
                *integer = number;
                magnitudes |= if number < 0 { !number } else { number };
            } else if Aggregator::has_rows(state) {
                return None;
            }
        }
        self.accumulator.range_fits(magnitudes).then_some(integers)
    }

    #[inline(never)]
    fn remember(&mut self, groups: &mut [Changed<'_>], states: &ValueState) {
        self.earlier_integers = self.integers(groups, states);
        if self.earlier_integers.is_some() {
            return;
        }

        if self.earlier_values.values.len() < groups.len() {
            self.earlier_values.values.resize_with(groups.len(), Value::default);
        }
        let may_overflow = self.accumulator.may_overflow();
        for (position, group) in groups.iter_mut().enumerate() {
            if group.had_rows {
                let state = self.state(group, states);
                group.did_fit &= !may_overflow || self.accumulator.fits(state);
                self.earlier_values.values[position].set(self.accumulator.result(state));
            }
        }
    }

    /// Finds out whether the results after the batch fit their type.
    #[inline(never)]
    fn check(&mut self, groups: &mut [Changed<'_>], states: &ValueState) {
        self.later_integers = self.integers(groups, states);
        if self.later_integers.is_none() && self.accumulator.may_overflow() {
            for group in groups {
                let fits = !group.has_rows || self.accumulator.fits(self.state(group, states));
                group.fits &= fits;
            }
        }
    }

    /// An earlier result may share memory with its state, so it is not kept.
    #[inline(always)]
    fn take_earlier(&mut self, position: usize) -> Value {
        match &self.earlier_integers {
            Some(integers) => Value::Int(integers[position]),
            None => std::mem::take(&mut self.earlier_values.values[position]),
        }
    }

    #[inline(never)]
    fn write(
        &mut self,
        groups: &[Changed<'_>],
        first: usize,
        states: &ValueState,
        out: &mut Builder,
        rows: Range<usize>,
    ) {
        if let (Some(earlier), Some(later)) = (&self.earlier_integers, &self.later_integers) {
            return write_integers(groups, &earlier[first..], &later[first..], out.ints_mut(rows));
        }

        let mut row = rows.start;
        for (group, position) in groups.iter().zip(first..) {
            if group.had_rows {
                write_value(self.take_earlier(position), out, row);
                row += 1;
            }
            if group.has_rows {
                write_value(self.accumulator.result(self.state(group, states)), out, row);
                row += 1;
            }
        }
    }
}

#[inline(never)]
fn write_integers(groups: &[Changed<'_>], earlier: &[i64], later: &[i64], out: &mut [i64]) {
    let has_only_updates = out.len() == 2 * groups.len();
    if has_only_updates {
        for ((pair, earlier), later) in out.as_chunks_mut::<2>().0.iter_mut().zip(earlier).zip(later) {
            *pair = [*earlier, *later];
        }
        return;
    }

    let mut row = 0;
    for ((group, earlier), later) in groups.iter().zip(earlier).zip(later) {
        // If the group is new, its later result overwrites this. A branch would be hard to predict.
        out[row] = *earlier;
        row += usize::from(group.had_rows);
        if group.has_rows {
            out[row] = *later;
            row += 1;
        }
    }
}

#[inline(always)]
fn write_value(value: Value, out: &mut Builder, row: usize) {
    out.set(row, &value);
    value.discard();
}
