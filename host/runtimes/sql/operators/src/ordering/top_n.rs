//! Top-N. Each row is followed by its rank, or by null if nobody reads it: then a row that only moves is not sent again.

use millrace::{Clock, Result};
use sql_scalar::{Settings, Value};

use super::partition::{Changes, Partitions, align, for_each_key};
use super::tail::{Tail, Tails};
use super::top::Top;
use crate::codec::Record;
use crate::keyed::{Context, Operator};
use crate::sort_key::SortKey;
use crate::state::{Cache, Entry, Scope, States, Summaries, are_equal};
use crate::time::Time;

/// A key gets a tail when a batch has this many of its records. Beginning one costs more than it saves a rare key.
const TAIL_RECORDS_MIN: usize = 2;

#[derive(Clone)]
pub struct Ranks {
    pub order: Vec<SortKey>,
    /// Whether the later of two rows that tie comes first.
    pub newest_first: bool,
    /// The ranks to emit, counted from 1.
    pub first: i64,
    pub last: i64,
    pub is_numbered: bool,
    /// The column with the end of the key's window, and its zone. Rows are then emitted once, when it closes.
    pub window: Option<(usize, Settings)>,
}

pub struct TopN {
    ranks: Ranks,
    partitions: Partitions,
    tops: Summaries<Top>,
    tails: Tails,
}

impl TopN {
    pub fn new(states: &mut States<'_, '_>, ranks: &Ranks, input: &Changes) -> Self {
        let window = ranks.window.as_ref().map(|(column, _)| *column);
        let mut partitions = Partitions::new(states, &ranks.order, window, input);
        partitions.newest_first = ranks.newest_first;
        Self { ranks: ranks.clone(), partitions, tops: Summaries::default(), tails: Tails::default() }
    }

    fn process_key(&mut self, key: &[u8], records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let scope = Scope::of(key);
        let records = self.skip_rows_below_top(scope, records)?;
        if records.is_empty() {
            return Ok(());
        }

        let size = self.ranks.last as usize;
        let top = self.tops.take(key).map_or_else(|| Top::read(&mut self.partitions, scope, size), Ok)?;
        let mut tail = self.tails.take(key);
        if tail.is_none() && records.len() >= TAIL_RECORDS_MIN && self.may_have_tails(context) {
            tail = Tail::begin(&mut self.partitions, scope, &top)?;
        }

        let mut batch = Batch { scope, top, tail, before: None, has_changes: false };
        for (record, (row, weight)) in records.iter().flat_map(|record| record.weighted().map(move |row| (record, row)))
        {
            if (weight > 0 || record.after.is_none())
                && let Some(displaced) = self.partitions.index.apply(record)?
                && !batch.removes_from_tail(&displaced)
            {
                self.partitions.read(&displaced, context)?;
                self.apply(&mut batch, &displaced, -1)?;
            }
            if weight < 0 && batch.removes_from_tail(row) {
                continue;
            }
            self.partitions.read(row, context)?;
            if let Some((column, zone)) = &self.ranks.window {
                let time = Time::WindowEnd(*column).of(&self.partitions.row, zone, 0)?;
                if context.has_passed(Clock::EventTime, time) {
                    context.dropped.late_rows += 1;
                    continue;
                }
                if batch.top.is_empty() {
                    context.set_timer(Clock::EventTime, key, time);
                }
            }
            context.dropped.deletes += i64::from(!self.apply(&mut batch, row, weight)?);
        }
        if batch.has_changes {
            self.finish(&mut batch, context)?;
        }
        if let Some(mut tail) = batch.tail {
            tail.tighten(&mut self.partitions, &batch.top)?;
            self.tails.put(tail);
        }
        if batch.top.is_worth_keeping() && !self.partitions.rows.expires() {
            self.tops.offer(key, batch.top);
        }
        Ok(())
    }

    /// Returns the records from the first one that may change the top. Without deletes, most do not, and it need not be read.
    fn skip_rows_below_top<'a, 'r>(
        &mut self,
        scope: Scope<'_>,
        mut records: &'a [Record<'r>],
    ) -> Result<&'a [Record<'r>]> {
        // A window has to count its late rows.
        if self.partitions.takes_deletes || self.ranks.window.is_some() {
            return Ok(records);
        }

        let last_position = (self.ranks.last as usize).saturating_sub(1);
        while let [Record { before: None, after: Some(row), .. }, rest @ ..] = records
            && self.partitions.is_clearly_after(scope, row, last_position)?
        {
            records = rest;
        }
        Ok(records)
    }

    /// Without deletes, no row below the top is kept. Rows that expire, or whose window closes, leave without a delete.
    fn may_have_tails(&self, context: &Context) -> bool {
        let leave_by_deletes = !self.partitions.rows.expires() && self.ranks.window.is_none();
        self.partitions.takes_deletes && leave_by_deletes && context.held_bytes_max > 0
    }

    /// Returns whether a change of the top can change rows that stay in it.
    fn compares_all_rows(&self) -> bool {
        (self.ranks.is_numbered || self.ranks.first > 1) && self.ranks.window.is_none()
    }

    /// Adds or removes the row that was read last. Returns `false` if there was none to remove.
    fn apply(&mut self, batch: &mut Batch<'_>, row: &[u8], weight: i64) -> Result<bool> {
        let Partitions { rows, key, takes_deletes, .. } = &mut self.partitions;
        let takes_deletes = *takes_deletes;
        if weight > 0 && batch.tail.as_mut().is_some_and(|tail| tail.insert(key, row)) {
            return Ok(true);
        }

        let reaches_top = batch.top.reaches(key);
        batch.has_changes |= takes_deletes || reaches_top;
        if takes_deletes && !rows.count(batch.scope, key, weight, row)? {
            return Ok(false);
        }
        if reaches_top {
            let entry = Entry::new(key, &[&1i64.to_le_bytes(), row], i64::MAX);
            if self.compares_all_rows() && batch.before.is_none() {
                batch.before = Some(batch.top.rows());
            }
            if weight > 0 {
                batch.top.insert(entry, takes_deletes);
            } else {
                self.remove_from_top(batch, entry)?;
            }
        }
        Ok(true)
    }

    fn remove_from_top(&mut self, Batch { scope, top, tail, .. }: &mut Batch<'_>, entry: Entry) -> Result<()> {
        let partitions = &mut self.partitions;
        let has_successor = tail.as_ref().map_or(Ok(true), |tail| tail.has_reserve(partitions, top))?;
        let Some(needed) = tail.take_if(|_| !has_successor) else { return top.remove(entry, partitions, *scope) };

        needed.store(partitions)?;
        top.remove(entry, partitions, *scope)?;
        *tail = Tail::begin(partitions, *scope, top)?;
        Ok(())
    }

    fn finish(&mut self, Batch { scope, top, before, .. }: &mut Batch<'_>, context: &mut Context) -> Result<()> {
        let [left, come] = top.take_changes();
        // Without deletes, a row that has left the top never returns, and so is not stored.
        if !self.partitions.takes_deletes {
            for [old, new] in
                align(&left, &come).into_iter().map(|[old, new]| [old.map(|at| &left[at]), new.map(|at| &come[at])])
            {
                if !is_same(old, new) {
                    old.map(|old| self.partitions.rows.delete(*scope, old.key())).transpose()?;
                    new.map(|new| self.partitions.rows.put(*scope, new.key(), &[new.value()])).transpose()?;
                }
            }
        }
        // The top expires as a whole, or else ranks would shift without a change being sent.
        if self.partitions.rows.expires() {
            let stored = self.partitions.between(*scope, [None; 2], self.ranks.last as usize)?;
            self.partitions.rows.prolong(*scope, &stored)?;
            self.partitions.index.prolong(scope.key, stored.iter().map(|entry| entry.counted().1))?;
        }
        match before {
            Some(before) => self.emit(before, &top.rows(), context),
            None if self.ranks.window.is_none() => self.emit(&left, &come, context),
            None => Ok(()),
        }
    }

    fn emit(&self, before: &[Entry], after: &[Entry], context: &mut Context) -> Result<()> {
        let [before, after] = [before, after].map(|rows| rows.get(self.ranks.first as usize - 1..).unwrap_or_default());
        if !self.ranks.is_numbered {
            return align(before, after).into_iter().try_for_each(|[old, new]| {
                let [old, new] = [old.map(|old| &before[old]), new.map(|new| &after[new])];
                if is_same(old, new) {
                    return Ok(());
                }
                context.output.push_encoded(
                    old.map(|old| old.counted().1),
                    new.map(|new| new.counted().1),
                    &[Value::Null],
                )
            });
        }
        // The old row of the rank before, if that has changed.
        let mut displaced = None;
        let mut width = 0;
        for (position, rank) in (0..before.len().max(after.len())).zip(self.ranks.first..) {
            let [old, new] = [before.get(position), after.get(position)];
            let is_changed = !is_same(old, new);
            // Most rows only move down by one rank, and need not be decoded again.
            let distance = is_same(displaced, new).then_some(2 + usize::from(old.is_some()));
            displaced = old.filter(|_| is_changed);
            if is_changed {
                let rows = [old.map(|old| (old, None)), new.map(|new| (new, distance))];
                context.output.push_with(rows, |(entry, distance), out| {
                    if !distance.is_some_and(|distance| out.repeat(distance, width)) {
                        out.encoded(entry.counted().1)?;
                    }
                    width = out.width();
                    out.value(&Value::Int(rank));
                    Ok(())
                })?;
            }
        }
        Ok(())
    }
}

/// What a batch does to one key.
struct Batch<'a> {
    scope: Scope<'a>,
    top: Top,
    tail: Option<Tail>,
    /// The whole top before its first change, if that is needed.
    before: Option<Vec<Entry>>,
    has_changes: bool,
}

impl Batch<'_> {
    #[inline]
    fn removes_from_tail(&mut self, row: &[u8]) -> bool {
        self.tail.as_mut().is_some_and(|tail| tail.remove(row))
    }
}

fn is_same(one: Option<&Entry>, other: Option<&Entry>) -> bool {
    one.zip(other).is_some_and(|(one, other)| are_equal(one.key(), other.key()))
}

impl Operator for TopN {
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.partitions.rows.prefetch(keys)
    }

    fn process(&mut self, _: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        for_each_key(records, |key, records| self.process_key(key, records, context))
    }

    fn advance(&mut self, key: &[u8], _: i64, context: &mut Context) -> Result<()> {
        let top = self.partitions.between(Scope::of(key), [None; 2], self.ranks.last as usize)?;
        self.tops.take(key);
        self.partitions.rows.clear(Scope::of(key))?;
        self.emit(&[], &top, context)
    }

    fn held_bytes(&self) -> usize {
        self.tails.bytes
    }

    fn store_held(&mut self) -> Result<()> {
        self.tails.store(&mut self.partitions)
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches = self.partitions.caches();
        caches.push(&mut self.tops);
        caches
    }
}
