//! The distinct values of windows that overlap. A value is looked up twice for each row, and not once for each window.
//!
//! A span is as many consecutive windows as a row is in. So a row is in the last windows of one span, and in the first ones of
//! the next. For a span, a value and a call, two numbers say how many of the first and of the last windows have that value.

use std::ops::Range;

use millrace::Result;
use millrace::runtime::StateKind;

use super::aggregator::append_name_in_set;
use super::calls::{Calls, Distinct};
use crate::state::{Cache, Scope, States, Table};
use crate::time::Windows;

const COUNTS_BYTES: usize = 2 * size_of::<u64>();

pub(super) struct Spans {
    windows: Windows,
    values: Table,
    /// For each key with open windows: the last end of those that release 0.3 has opened. They have their own values.
    first_ends: Table,
    name: Vec<u8>,
}

impl Spans {
    /// The windows' size has to be a multiple of their step.
    pub fn new(states: &mut States<'_, '_>, windows: Windows) -> Self {
        let [values, first_ends] =
            ["spans", "spans-after"].map(|name| Table::on(states.declare(name, StateKind::Keyed, false)));
        Self { windows, values, first_ends, name: Vec::new() }
    }

    /// Returns the end after which a key's windows use spans. `last_open` is that of its last window.
    pub fn begin(&mut self, key: &[u8], last_open: Option<i64>) -> Result<i64> {
        let slot = self.first_ends.slot(Scope::of(key), &[])?;
        if let Some(known) = self.first_ends.get(slot).first_chunk() {
            return Ok(i64::from_le_bytes(*known));
        }
        let end = last_open.unwrap_or(i64::MIN);
        self.first_ends.set(slot, &[&end.to_le_bytes()]);
        Ok(end)
    }

    /// Forgets a key whose windows have all closed.
    pub fn end(&mut self, key: &[u8]) -> Result<()> {
        self.first_ends.find(Scope::of(key))?.into_iter().for_each(|slot| self.first_ends.set(slot, &[]));
        Ok(())
    }

    /// Returns the end of the last window in the span of another.
    pub fn last_end(&self, end: i64) -> i64 {
        Windows { is_cumulative: true, ..self.windows }.start_of(end) + self.windows.size
    }

    /// Notes a value of a row. Its windows are counted from the one with `first_end`, and the `open` ones use spans. Calls `add`
    /// with each call's position in its lane, and those of them that have lacked the value.
    pub fn add(
        &mut self,
        key: &[u8],
        (first_end, open): (i64, Range<usize>),
        calls: &Calls,
        distinct: Distinct<'_>,
        mut add: impl FnMut(usize, Range<usize>) -> Result<()>,
    ) -> Result<()> {
        let Windows { size, step, .. } = self.windows;
        let lane = &calls.lanes[distinct.lane];
        let span_end = self.last_end(first_end);
        let length = (size / step) as usize;
        let in_first = ((span_end - first_end) / step) as usize + 1;
        self.name.clear();
        append_name_in_set(lane, distinct.value, &mut self.name);
        let count = open.end;
        let spans = [
            (open.start < in_first).then_some((span_end, true)),
            (count > in_first).then_some((span_end + size, false)),
        ];
        for (span_end, is_first) in spans.into_iter().flatten() {
            let slot = self.values.slot(Scope { key, prefix: &span_end.to_be_bytes() }, &self.name)?;
            for position in distinct.positions() {
                let at = (lane.first + position) * COUNTS_BYTES;
                let known = |part: usize| {
                    self.values
                        .get(slot)
                        .get(at + 8 * part..)?
                        .first_chunk()
                        .map(|bytes| u64::from_le_bytes(*bytes) as usize)
                };
                let [leading, trailing] = [0, 1].map(|part| known(part).unwrap_or(0));
                let (part, own, known) =
                    if is_first { (1, in_first, trailing) } else { (0, count - in_first, leading) };
                if own <= known {
                    continue;
                }
                self.values.get_or_zeros(slot, lane.set_calls * COUNTS_BYTES)[at + 8 * part..][..8]
                    .copy_from_slice(&(own as u64).to_le_bytes());
                let lacking = match is_first {
                    true => leading.saturating_sub(length - own)..own - trailing,
                    false => in_first + leading..in_first + own.min(length - trailing),
                };
                add(position, lacking.start.max(open.start)..lacking.end)?;
            }
        }
        Ok(())
    }

    /// Deletes the values of a span when its last window closes.
    pub fn close(&mut self, key: &[u8], end: i64) {
        if self.last_end(end) == end {
            self.values.retire(Scope { key, prefix: &end.to_be_bytes() });
        }
    }

    pub fn caches(&mut self) -> [&mut dyn Cache; 2] {
        [&mut self.values, &mut self.first_ends]
    }
}
