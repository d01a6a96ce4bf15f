//! `OVER` in any order, or on rows that change. A batch computes the parts of a partition again that its changes reach.

use std::borrow::Cow;

use millrace::{Error, Result};
use sql_scalar::{Change, Type, Value};

use super::over::Frame;
use super::partition::{Changes, Partitions, ROWS_MAX, align, for_each_key};
use super::segments::{Extent, Region, Segment, regions};
use crate::aggregates::{Accumulator, Call, Function, Withheld};
use crate::codec::{self, Record};
use crate::keyed::{Context, Operator};
use crate::sort_key::{self, SortKey};
use crate::state::{Cache, Entry, Scope, States, Summaries};

/// A segment has at least this many rows when it is made.
const SEGMENT_ROWS: usize = 16;
/// Each segment has a copy of the calls' states. With longer ones, a partition is a single segment.
const STATE_VALUES_MAX: usize = 4 * SEGMENT_ROWS;
/// It sorts after whatever follows a row's sort key in the state.
const AFTER_PEERS: u8 = 0xff;

pub struct ChangingOver {
    /// Only a frame of rows may be bounded.
    frame: Frame,
    /// None is `DISTINCT`.
    calls: Vec<Call>,
    partitions: Partitions,
    /// `None` if any change can change all results.
    extent: Option<Extent>,
    segments: Summaries<Vec<Segment>>,
    withheld: Withheld,
}

fn extent(frame: Frame, calls: &[Call]) -> Option<Extent> {
    let preceding = frame.preceding.map(|rows| usize::try_from(rows).unwrap_or(ROWS_MAX).min(ROWS_MAX) + 1);
    let mut extent = Extent { back: 0, history: preceding.unwrap_or(0), is_unbounded: false };
    for call in calls {
        match (call.function, preceding) {
            (Function::PartitionSize, _) => return None,
            (Function::Lead(offset), _) => extent.back = extent.back.max(offset.min(ROWS_MAX)),
            (Function::Lag(offset), None) if call.filter.is_none() => {
                extent.history = extent.history.max(offset.min(ROWS_MAX))
            }
            // The last digit of a sum of floats can depend on values that have left the frame.
            (Function::Sum, Some(_)) if matches!(call.ty, Type::Float | Type::Double) => extent.is_unbounded = true,
            (Function::Count | Function::Sum | Function::Mean | Function::Min | Function::Max, Some(_)) => {}
            _ => extent.is_unbounded = true,
        }
    }
    let keeps_many_values = |call: &Call| {
        let kept = match call.function {
            Function::Nth(offset) | Function::Lag(offset) => offset,
            _ => preceding.unwrap_or(usize::MAX),
        };
        kept > STATE_VALUES_MAX && Accumulator::new(call.function, &call.ty, preceding.is_some()).keeps_values
    };
    (!extent.is_unbounded || !calls.iter().any(keeps_many_values)).then_some(extent)
}

/// The rows of some regions, with their results.
#[derive(Default)]
struct Results {
    entries: Vec<Entry>,
    rows: Vec<Vec<Value>>,
    /// Whether the sums of each row fit their types.
    fits: Vec<bool>,
}

impl ChangingOver {
    pub fn new(states: &mut States<'_, '_>, order: &[SortKey], frame: Frame, calls: &[Call], input: &Changes) -> Self {
        let mut partitions = Partitions::new(states, order, None, input);
        // Its own state never expires, so it does not know whether that of its sender does.
        partitions.index.has_ttl = true;
        Self {
            frame,
            calls: calls.to_vec(),
            partitions,
            extent: extent(frame, calls),
            segments: Summaries::default(),
            withheld: Withheld::new(states),
        }
    }

    fn are_peers(&self, one: &[Value], other: &[Value]) -> bool {
        self.partitions.order.iter().all(|key| one[key.column] == other[key.column])
    }

    /// Adds the results of a region, and returns its rows as new segments.
    fn compute(
        &mut self,
        scope: Scope<'_>,
        segments: &[Segment],
        region: &Region,
        out: &mut Results,
    ) -> Result<Vec<Segment>> {
        let earlier = |segment: usize| segment.checked_sub(1).map(|earlier| &segments[earlier]);
        let [after, upto] = [region.history, region.changed.end].map(|segment| earlier(segment)?.upto.as_deref());
        let mut entries = self.partitions.between(scope, [after, upto], ROWS_MAX + 1)?;
        let mut rows = entries.iter().map(|entry| codec::to_row(entry.counted().1)).collect::<Result<Vec<_>>>()?;
        let history: usize = segments[region.history..region.changed.start].iter().map(|segment| segment.rows).sum();
        let mut made = Vec::new();
        let mut start = history;
        for end in history + SEGMENT_ROWS..rows.len().saturating_sub(SEGMENT_ROWS) {
            if end - start >= SEGMENT_ROWS && self.extent.is_some() && !self.are_peers(&rows[end - 1], &rows[end]) {
                let mut bound = Vec::new();
                sort_key::encode(&self.partitions.order, &rows[end - 1], &mut bound);
                bound.push(AFTER_PEERS);
                made.push(Segment { upto: Some(bound), rows: end - start, states: Vec::new() });
                start = end;
            }
        }
        made.push(Segment { upto: upto.map(<[u8]>::to_vec), rows: rows.len() - start, states: Vec::new() });
        let mut fits = vec![true; rows.len()];
        for (position, call) in self.calls.iter().enumerate() {
            let state = earlier(region.changed.start).and_then(|earlier| earlier.states.get(position));
            self.append(call, state, &mut rows, &mut fits, history, &mut made)?;
        }
        out.entries.extend(entries.drain(history..));
        out.rows.extend(rows.drain(history..));
        out.fits.extend(fits.drain(history..));
        Ok(made)
    }

    /// Appends a call's results to the rows after the `history`. It begins with their state, or else with the history.
    fn append(
        &self,
        call: &Call,
        state: Option<&Vec<Value>>,
        rows: &mut [Vec<Value>],
        fits: &mut [bool],
        history: usize,
        segments: &mut [Segment],
    ) -> Result<()> {
        let any = Value::Bool(true);
        let keeps_states = self.extent.is_some_and(|extent| extent.is_unbounded);
        if call.function.looks_ahead() {
            for position in history..rows.len() {
                let result = match call.function {
                    Function::Lead(offset) => rows
                        .get(position.saturating_add(offset))
                        .map_or(Value::Null, |row| call.argument.map_or(&any, |column| &row[column]).clone()),
                    _ => Value::Int(rows.len() as i64),
                };
                rows[position].push(result);
            }
            segments.iter_mut().filter(|_| keeps_states).for_each(|segment| segment.states.push(Vec::new()));
            return Ok(());
        }
        let accumulator = Accumulator::new(call.function, &call.ty, self.frame.preceding.is_some());
        let add = |state: &mut [Value], row: &[Value], weight| match call.filter {
            Some(column) if !row[column].is_true() => Ok(()),
            _ => accumulator.add(state, call.argument.map_or(&any, |column| &row[column]), weight),
        };
        let advance = |state: &mut [Value], rows: &[Vec<Value>], position: usize| {
            if let Some(out) = self.frame.preceding.and_then(|rows| usize::try_from(position as i64 - rows - 1).ok()) {
                add(state, &rows[out], -1)?;
            }
            add(state, &rows[position], 1)
        };
        let unseen = if state.is_some() { 0 } else { history };
        let mut state = state.cloned().unwrap_or_else(|| vec![Value::Null; accumulator.width()]);
        (0..unseen).try_for_each(|position| advance(&mut state, rows, position))?;
        let mut first_peer = history;
        for segment in segments {
            let positions = first_peer..first_peer + segment.rows;
            for position in positions {
                advance(&mut state, rows, position)?;
                if self.frame.is_rows
                    || !rows.get(position + 1).is_some_and(|next| self.are_peers(&rows[position], next))
                {
                    let result = accumulator.result(&state);
                    rows[first_peer..=position].iter_mut().for_each(|row| row.push(result.clone()));
                    if !accumulator.fits(&state) {
                        fits[first_peer..=position].fill(false);
                    }
                    first_peer = position + 1;
                }
            }
            segment.states.extend(keeps_states.then(|| state.clone()));
        }
        Ok(())
    }

    fn process_key(&mut self, key: &[u8], records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let scope = Scope::of(key);
        let mut changes = Vec::new();
        for record in records {
            let displaced = self.partitions.index.apply(record)?.map(|row| (Cow::Owned(row), -1));
            for (row, weight) in
                displaced.into_iter().chain(record.weighted().map(|(row, weight)| (row.into(), weight)))
            {
                self.partitions.read(&row, context)?;
                changes.push((self.partitions.key.clone(), row, weight));
            }
        }
        let mut segments =
            self.segments.take(key).unwrap_or_else(|| vec![Segment { upto: None, rows: 0, states: Vec::new() }]);
        let extent = self.extent.unwrap_or(Extent { back: 0, history: 0, is_unbounded: true });
        let regions = regions(&segments, changes.iter().map(|(key, ..)| &key[..]), extent);
        let [mut before, mut after] = [Results::default(), Results::default()];
        regions.iter().try_for_each(|region| self.compute(scope, &segments, region, &mut before).map(drop))?;
        for (key, row, weight) in &changes {
            let is_known = self.partitions.apply(scope, key, row, *weight)?;
            context.dropped.deletes += i64::from(!is_known && matches!(row, Cow::Borrowed(_)));
        }
        let made = regions
            .iter()
            .map(|region| self.compute(scope, &segments, region, &mut after))
            .collect::<Result<Vec<_>>>()?;
        regions.into_iter().zip(made).rev().for_each(|(region, made)| drop(segments.splice(region.changed, made)));
        let rows: usize = segments.iter().map(|segment| segment.rows).sum();
        if rows > ROWS_MAX {
            return Err(Error::msg(format_args!(
                "an OVER partition has more than {ROWS_MAX} rows; use smaller partitions, or order an append-only \
                 input by a time attribute"
            )));
        }
        // Deletes can leave many segments with few rows. They are made anew then.
        if (2..=rows).contains(&segments.len()) && !context.output.passes_unchanged {
            self.segments.offer(key, segments);
        }
        align(&before.entries, &after.entries).into_iter().try_for_each(|[old, new]| {
            let change =
                Change { before: old.map(|old| &before.rows[old][..]), after: new.map(|new| &after.rows[new][..]) };
            let fits = [old.is_none_or(|old| before.fits[old]), new.is_none_or(|new| after.fits[new])];
            self.withheld.push(key, change, fits, context)
        })
    }
}

impl Operator for ChangingOver {
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.partitions.rows.prefetch(keys)
    }

    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        for_each_key(records, |key, records| self.process_key(key, records, context))
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        self.withheld.check(key, time, context)
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches = self.partitions.caches();
        caches.push(&mut self.segments);
        caches.push(&mut self.withheld.rows);
        caches
    }
}
