//! Aggregates the inserts of one call before the exchange, so that a group sends one partial aggregate instead of many rows.
//!
//! It keeps nothing between calls, so no row waits, and the watermark still follows the rows before it. It takes only functions
//! whose results do not depend on how their rows are divided.

use std::ops::Range;

use hashbrown::HashTable;
use millrace::Result;
use millrace::batch::BatchWriter;
use millrace::raw::{self, allocated_bytes};
use sql_scalar::{Buffer, Chunk, Column, Tag, Type, Value};

use super::calls::{Call, Calls, Running};
use super::function::{Function, increase};
use super::short_keys::{self, Guesses};
use super::window::{Assigner, Windowing};
use crate::codec::{self, PARTIAL};
use crate::state::{are_equal, hash, wide};
use crate::time::Time;

/// The partial aggregates are sent at this number of groups or of distinct values, or when they take this many bytes.
const GROUPS_MAX: usize = 1024;
const VALUES_MAX: usize = 16 * 1024;
const BYTES_MAX: usize = 4 << 20;
/// A partial aggregate is larger than a row, and has to stand for this many.
const ROWS_PER_GROUP_MIN: usize = 3;
/// If it does not, this many times as many rows are sent as they are, before the next try.
const PAUSE_FACTOR: usize = 64;
const NONE: u32 = u32::MAX;

#[derive(Clone)]
pub struct Combining {
    calls: Vec<Call>,
    windowing: Option<Windowing>,
}

impl Combining {
    pub fn of(calls: &[Call], windowing: Option<&Windowing>) -> Option<Self> {
        let assigner = windowing.map(|windowing| windowing.assigner);
        let overlaps = matches!(assigner, Some(Assigner::Aligned(windows)) if windows.size > windows.step);
        let merges_exactly = |call: &Call| match call.function {
            Function::Count | Function::Min | Function::Max => true,
            Function::Sum | Function::Mean => !matches!(call.ty, Type::Float | Type::Double),
            Function::First | Function::Last => !call.is_distinct && !overlaps,
            _ => false,
        };
        let is_possible = calls.iter().all(merges_exactly) && !matches!(assigner, Some(Assigner::Session(_)));
        is_possible.then(|| Self { calls: calls.to_vec(), windowing: windowing.cloned() })
    }
}

/// Numbers byte strings in the order in which they first come.
#[derive(Default)]
struct Names {
    index: HashTable<(u32, u32)>,
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Names {
    #[inline(always)]
    fn get(&self, number: usize) -> &[u8] {
        &self.bytes[number.checked_sub(1).map_or(0, |before| self.ends[before])..self.ends[number]]
    }

    /// Returns the number of a name with a seed, which tells equal names apart.
    #[inline(always)]
    fn number(&mut self, seed: u64, name: &[u8], has_seed: impl Fn(usize) -> bool) -> usize {
        let hash = (hash(seed, name).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as u32;
        for &(known, number) in self.index.iter_hash(wide(hash)) {
            if known == hash && has_seed(number as usize) && are_equal(self.get(number as usize), name) {
                return number as usize;
            }
        }
        self.add(hash, name)
    }

    #[inline(never)]
    fn add(&mut self, hash: u32, name: &[u8]) -> usize {
        self.index.insert_unique(wide(hash), (hash, self.ends.len() as u32), |(hash, _)| wide(*hash));
        raw::append(&mut self.bytes, name);
        self.ends.push(self.bytes.len());
        self.ends.len() - 1
    }

    fn clear(&mut self) {
        self.index.clear();
        self.bytes.clear();
        self.bytes.shrink_to(BYTES_MAX / 4);
        self.ends.clear();
    }
}

struct Group {
    pane: i64,
    /// Its key, if that has come as a word.
    word: Option<i64>,
    /// The time of its first row, which is in the same windows as the others.
    time: Value,
    /// Its newest distinct value.
    distinct: u32,
}

struct Seen {
    /// Its group in the upper half, and its lane.
    owner: u64,
    calls: u32,
    /// The group's value before it.
    earlier: u32,
}

pub(crate) struct Combiner {
    calls: Calls,
    windowing: Option<Windowing>,
    keys: Names,
    groups: Vec<Group>,
    guesses: Guesses,
    states: Buffer,
    values: Names,
    seen: Vec<Seen>,
    rows: usize,
    paused_rows: usize,
    allocated_bytes_max: usize,
    scratch: Vec<u8>,
}

impl Combiner {
    pub fn new(Combining { calls, windowing }: &Combining) -> Self {
        Self {
            calls: Calls::new(calls, false),
            windowing: windowing.clone(),
            keys: Names::default(),
            groups: Vec::new(),
            guesses: Guesses::default(),
            states: Buffer::default(),
            values: Names::default(),
            seen: Vec::new(),
            rows: 0,
            paused_rows: 0,
            allocated_bytes_max: 0,
            scratch: Vec::new(),
        }
    }

    /// Returns whether it wants the next rows. If not, it has to be drained before they are sent.
    pub fn takes(&mut self, chunk: Chunk<'_>) -> bool {
        let is_paused = self.paused_rows > 0;
        self.paused_rows = self.paused_rows.saturating_sub(chunk.rows.len());
        // A part of a sum of long decimals can have too many digits, though the whole has not.
        let may_overflow = |Running { call, .. }: &Running| {
            matches!(call.function, Function::Sum | Function::Mean)
                && call.argument.is_some_and(|column| !chunk.columns[column].has_only(Tag::Int))
        };
        !is_paused && !raw::may_skip_records() && !self.calls.all().any(may_overflow)
    }

    /// Returns a number for each row that is equal only for rows in the same windows.
    fn panes(&self, chunk: Chunk<'_>) -> Option<(usize, Vec<i64>)> {
        let Windowing { assigner, time: Time::Event(column) | Time::WindowEnd(column), zone, .. } =
            self.windowing.as_ref()?
        else {
            return None;
        };
        let times = &chunk.columns[*column];
        let mut last = 0..0;
        let pane = |row: &usize| {
            let time = match times.tags()[*row] {
                Tag::Millis => times.words()[*row],
                // The receiver says what is wrong with a null.
                _ => {
                    if let Value::Timestamp(millis, _) = times.value(*row) {
                        millis
                    } else {
                        return i64::MIN;
                    }
                }
            };
            let Assigner::Aligned(windows) = assigner else { return time };
            let local = zone.to_local(time);
            if !last.contains(&local) {
                last = windows.pane(local);
            }
            last.start
        };
        Some((*column, chunk.rows.iter().map(pane).collect()))
    }

    /// Encodes some columns of all rows before any is read again, which the processor could not do at once. Returns their ends.
    fn encode(&mut self, columns: &[Column], rows: &[usize]) -> Vec<usize> {
        self.scratch.clear();
        self.scratch.shrink_to(BYTES_MAX / 4);
        let mut ends = Vec::with_capacity(rows.len() + 1);
        ends.push(0);
        for &row in rows {
            columns.iter().for_each(|column| codec::encode_cell(column, row, &mut self.scratch));
            ends.push(self.scratch.len());
        }
        ends
    }

    /// Returns the group of each row.
    fn group(&mut self, key: &[Column], chunk: Chunk<'_>) -> Vec<usize> {
        let (times, panes) = match self.panes(chunk) {
            Some((column, panes)) => (Some(&chunk.columns[column]), panes),
            None => (None, vec![0; chunk.rows.len()]),
        };

        let mut groups = vec![0; chunk.rows.len()];
        if let [column] = key
            && let Some(words) = short_keys::words_of(column, chunk.rows)
        {
            for (position, ((group, word), pane)) in groups.iter_mut().zip(words).zip(panes).enumerate() {
                *group = usize::from(*self.guesses.of(word));
                if !self.groups.get(*group).is_some_and(|known| known.word == Some(word) && known.pane == pane) {
                    *group = self.group_of_word(word, column, pane, times, chunk.rows[position]);
                }
            }
        } else {
            let ends = self.encode(key, chunk.rows);
            for (position, (group, bounds)) in groups.iter_mut().zip(ends.windows(2)).enumerate() {
                *group = self.group_of_key(bounds[0]..bounds[1], panes[position], times, chunk.rows[position]);
            }
        }
        self.states.values.resize_with(self.groups.len() * self.calls.width, Value::default);
        groups
    }

    /// Returns the group of a row whose key is in a part of `scratch`.
    #[inline(always)]
    fn group_of_key(&mut self, key: Range<usize>, pane: i64, times: Option<&Column>, row: usize) -> usize {
        let group = self.keys.number(pane as u64, &self.scratch[key], |group| self.groups[group].pane == pane);
        if group == self.groups.len() {
            let time = times.map(|times| times.value(row)).unwrap_or_default();
            self.groups.push(Group { pane, word: None, time, distinct: NONE });
        }
        group
    }

    /// Returns the group of a row after a wrong guess, and corrects that.
    #[inline(never)]
    fn group_of_word(&mut self, word: i64, key: &Column, pane: i64, times: Option<&Column>, row: usize) -> usize {
        self.scratch.clear();
        codec::encode_cell(key, row, &mut self.scratch);
        let group = self.group_of_key(0..self.scratch.len(), pane, times, row);

        self.groups[group].word = Some(word);
        *self.guesses.of(word) = group as u16;
        group
    }

    /// Adds inserts, and returns whether the partial aggregates have to be sent now.
    pub fn add(&mut self, key: &[Column], chunk: Chunk<'_>) -> Result<bool> {
        if self.rows == 0 {
            self.allocated_bytes_max = allocated_bytes() + BYTES_MAX;
        }
        self.rows += chunk.rows.len();
        let groups = self.group(key, chunk);
        let width = self.calls.width;
        let states = &mut self.states.values[..];
        groups.iter().for_each(|group| increase(&mut states[group * width], 1));
        for Running { call, accumulator, offset, .. } in &self.calls.plain {
            let [argument, filter] = [call.argument, call.filter].map(|column| Some(&chunk.columns[column?]));
            let passes = |row| {
                filter.is_none_or(|filter| filter.is_true(row)) & argument.is_none_or(|values| !values.is_null(row))
            };
            let rows = chunk.rows.iter().zip(&groups).map(|(row, group)| (*row, group * width + offset));
            match argument.filter(|_| call.function != Function::Count) {
                None => rows.for_each(|(row, at)| increase(&mut states[at], passes(row).into())),
                Some(values) => rows.filter(|(row, _)| passes(*row)).try_for_each(|(row, at)| {
                    let value = values.value(row);
                    let added = accumulator.add(&mut states[at..], &value, 1);
                    value.discard();
                    added
                })?,
            }
        }
        (0..self.calls.lanes.len()).for_each(|lane| self.add_distinct(lane, chunk, &groups));
        Ok(self.groups.len() > GROUPS_MAX
            || self.seen.len() > VALUES_MAX
            || allocated_bytes() > self.allocated_bytes_max)
    }

    fn add_distinct(&mut self, lane: usize, chunk: Chunk<'_>, groups: &[usize]) {
        let values = &chunk.columns[self.calls.lanes[lane].column];
        let ends = self.encode(std::slice::from_ref(values), chunk.rows);
        let mut calls = vec![0; chunk.rows.len()];
        for (position, Running { call, .. }) in self.calls.lanes[lane].calls.iter().enumerate() {
            let filter = call.filter.map(|column| &chunk.columns[column]);
            for (bits, &row) in calls.iter_mut().zip(chunk.rows) {
                *bits |= u32::from(filter.is_none_or(|filter| filter.is_true(row)) & !values.is_null(row)) << position;
            }
        }
        for ((bounds, calls), &group) in ends.windows(2).zip(calls).zip(groups).filter(|((_, calls), _)| *calls != 0) {
            let owner = (group as u64) << 32 | lane as u64;
            let number = self
                .values
                .number(owner, &self.scratch[bounds[0]..bounds[1]], |number| self.seen[number].owner == owner);
            if number == self.seen.len() {
                let earlier = std::mem::replace(&mut self.groups[group].distinct, number as u32);
                self.seen.push(Seen { owner, calls: 0, earlier });
            }
            self.seen[number].calls |= calls;
        }
    }

    /// Writes a record for each group, and calls `written` after each.
    pub fn drain(&mut self, out: &mut BatchWriter, written: &mut dyn FnMut(&mut BatchWriter)) {
        let states = self.states.values.chunks_exact(self.calls.width);
        for (number, (group, state)) in self.groups.iter().zip(states).enumerate() {
            out.key(|out| raw::append(out, self.keys.get(number)));
            let payload = out.payload();
            payload.push(PARTIAL);
            if self.windowing.is_some() {
                codec::encode(std::slice::from_ref(&group.time), payload);
            }
            codec::encode(state, payload);
            let mut next = group.distinct;
            while let Some(seen) = self.seen.get(next as usize) {
                codec::encode(&[Value::Int((seen.owner << 32) as i64 | i64::from(seen.calls))], payload);
                raw::append(payload, self.values.get(next as usize));
                next = seen.earlier;
            }
            out.end_row();
            written(out);
        }
        if self.rows < ROWS_PER_GROUP_MIN * self.groups.len() {
            self.paused_rows = PAUSE_FACTOR * self.rows;
        }
        self.rows = 0;
        self.keys.clear();
        self.groups.clear();
        self.states = Buffer::default();
        self.values.clear();
        self.seen.clear();
    }
}
