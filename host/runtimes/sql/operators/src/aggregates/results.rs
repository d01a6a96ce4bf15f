//! Emits the results of the groups that a batch has changed.
//!
//! Results are computed and written one column at a time. Such loops are short and handle one function, so the Wasm engine keeps
//! their variables in registers. They are functions of their own for the same reason.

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
    pub had_rows: bool,
    pub has_rows: bool,
    /// Whether its sums fit their types before the batch, and after it.
    pub did_fit: bool,
    pub fits: bool,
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
    /// The result of each changed group before the batch, if it had one.
    earlier: Buffer,
}

impl Results {
    pub fn new(aggregator: &Aggregator) -> Self {
        let calls = aggregator.calls.results.iter().cloned();
        let columns =
            calls.map(|(accumulator, offset)| ResultColumn { accumulator, offset, earlier: Buffer::default() });

        // A single collection can fill a chunk.
        let groups_together_max = if aggregator.collects() { 1 } else { usize::MAX };
        Self { columns: columns.collect(), groups_together_max }
    }

    /// Keeps the results of groups that are about to change.
    pub fn remember(&mut self, changed: &[Changed<'_>], states: &ValueState) {
        for column in &mut self.columns {
            column.remember(changed, states);
        }
    }

    /// Emits a change for each of the groups that were given to [`Self::remember`], in their order.
    pub fn emit(
        &mut self,
        changed: &[Changed<'_>],
        states: &ValueState,
        withheld: &mut Withheld,
        context: &mut Context,
    ) -> Result<()> {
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
    fn write(&mut self, groups: &[Changed<'_>], first: usize, states: &ValueState, output: &mut Output) -> Result<()> {
        let changes = groups.iter().map(|group| [group.had_rows, group.has_rows]);
        output.push_by_column(changes, |chunk| {
            let row = chunk.rows;
            let mut keys: Vec<&[u8]> = groups.iter().map(|group| group.key).collect();
            let mut key_width = 0;
            while keys.first().is_some_and(|key| !key.is_empty()) {
                write_key_column(groups, &mut keys, chunk.column(key_width), row).ok_or_else(codec::damaged)?;
                key_width += 1;
            }

            for (call, column) in self.columns.iter_mut().enumerate() {
                column.write(groups, first, states, chunk.column(key_width + call), row);
            }
            Ok(())
        })
    }

    /// Returns a group's rows before and after the batch.
    #[cold]
    fn rows(&mut self, group: &Changed<'_>, position: usize, states: &ValueState) -> Result<[Vec<Value>; 2]> {
        let mut before = codec::to_row(group.key)?;
        let mut after = before.clone();
        for ResultColumn { accumulator, offset, earlier } in &mut self.columns {
            before.push(std::mem::take(&mut earlier.values[position]));
            after.push(accumulator.result(&states.get(group.slot)[*offset..]));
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
    #[inline(never)]
    fn remember(&mut self, groups: &[Changed<'_>], states: &ValueState) {
        if self.earlier.values.len() < groups.len() {
            self.earlier.values.resize_with(groups.len(), Value::default);
        }

        for (group, earlier) in groups.iter().zip(&mut self.earlier.values) {
            if group.had_rows {
                let state = &states.get(group.slot)[self.offset..];
                match self.accumulator.integer_result(state) {
                    Some(number) => earlier.set(Value::Int(number)),
                    None => earlier.set(self.accumulator.any_result(state)),
                }
            }
        }
    }

    /// Also frees the earlier results, which may share memory with the states.
    #[inline(never)]
    fn write(&mut self, groups: &[Changed<'_>], first: usize, states: &ValueState, out: &mut Builder, mut row: usize) {
        for (group, earlier) in groups.iter().zip(&mut self.earlier.values[first..]) {
            if group.had_rows {
                match earlier {
                    Value::Int(number) => out.set_int(row, *number),
                    other => write_value(std::mem::take(other), out, row),
                }
                row += 1;
            }

            if group.has_rows {
                let state = &states.get(group.slot)[self.offset..];
                match self.accumulator.integer_result(state) {
                    Some(number) => out.set_int(row, number),
                    None => write_value(self.accumulator.any_result(state), out, row),
                }
                row += 1;
            }
        }
    }
}

#[inline(never)]
fn write_value(value: Value, out: &mut Builder, row: usize) {
    out.set(row, &value);
    value.discard();
}
