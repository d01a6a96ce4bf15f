//! Event-time timers that the guest holds until a flush, each perhaps with a row that waits for it. Most fire before that,
//! and never reach the host.
//!
//! The host still decides when timers fire. It gets copies of a few, and whenever it delivers timers, the held ones up to
//! its last one fire among them. So the order is the host's, and the watermark never passes a held timer.
//!
//! Invariant: between calls, the host has a timer that is not later than the first held one.

use std::cmp::Ordering;

use millrace::batch::BatchWriter;
use millrace::raw::append;

use crate::state::{are_equal, compare};

/// One call fires about this many held timers, as many as the host would deliver.
const FIRED_MAX: usize = 1024;
/// The payload with which the host sets a timer.
const SET: &[u8] = &[1];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timer<'a> {
    pub time: i64,
    pub key: &'a [u8],
    /// What waits for it, or nothing.
    pub row: &'a [u8],
}

impl Timer<'_> {
    /// Returns whether both are one timer for the host.
    #[inline(always)]
    pub fn is_same(&self, other: &Timer<'_>) -> bool {
        self.time == other.time && are_equal(self.key, other.key)
    }

    /// Adds it to the changes for the host, without its row.
    #[inline]
    pub fn set_in(&self, changes: &mut BatchWriter) {
        changes.row(self.time, self.key, SET);
    }

    fn is_after(&self, other: &Timer<'_>) -> bool {
        self.time > other.time || (self.time == other.time && compare(self.key, other.key).is_gt())
    }
}

/// A timer whose key and row are in the bytes of a run.
#[derive(Clone, Copy)]
struct Item {
    time: i64,
    /// The first bytes of the key, which decide most ties.
    head: u64,
    start: u32,
    key_end: u32,
    end: u32,
}

impl Item {
    #[inline(always)]
    fn timer<'a>(&self, bytes: &'a [u8]) -> Timer<'a> {
        let [start, key_end, end] = [self.start, self.key_end, self.end].map(|offset| offset as usize);
        Timer { time: self.time, key: &bytes[start..key_end], row: &bytes[key_end..end] }
    }

    /// Compares by time, key and row.
    #[inline(always)]
    fn compare(&self, bytes: &[u8], other: &Self, other_bytes: &[u8]) -> Ordering {
        if self.time != other.time {
            self.time.cmp(&other.time)
        } else if self.head != other.head {
            self.head.cmp(&other.head)
        } else {
            self.compare_bytes(bytes, other, other_bytes)
        }
    }

    #[inline(never)]
    fn compare_bytes(&self, bytes: &[u8], other: &Self, other_bytes: &[u8]) -> Ordering {
        let (one, other) = (self.timer(bytes), other.timer(other_bytes));
        if are_equal(one.key, other.key) { compare(one.row, other.row) } else { compare(one.key, other.key) }
    }
}

#[inline(always)]
fn head_of(key: &[u8]) -> u64 {
    match key.first_chunk() {
        Some(head) => u64::from_be_bytes(*head),
        None => key.iter().rev().fold(0, |head, byte| head >> 8 | u64::from(*byte) << 56),
    }
}

/// Timers that lie back to back.
#[derive(Default)]
pub(crate) struct Run {
    items: Vec<Item>,
    bytes: Vec<u8>,
    /// The number of items at the front that have left.
    taken: usize,
}

impl Run {
    pub fn timers(&self) -> impl Iterator<Item = Timer<'_>> {
        self.rest().iter().map(|item| item.timer(&self.bytes))
    }

    pub fn bytes(&self) -> usize {
        self.items.capacity() * size_of::<Item>() + self.bytes.capacity()
    }

    #[inline(always)]
    fn rest(&self) -> &[Item] {
        &self.items[self.taken..]
    }

    #[inline(always)]
    fn last(&self) -> Option<Timer<'_>> {
        self.rest().last().map(|item| item.timer(&self.bytes))
    }

    #[inline(always)]
    fn push(&mut self, time: i64, key: &[u8], write_row: impl FnOnce(&mut Vec<u8>)) {
        let start = self.bytes.len() as u32;
        append(&mut self.bytes, key);
        let key_end = self.bytes.len() as u32;
        write_row(&mut self.bytes);
        self.items.push(Item { time, head: head_of(key), start, key_end, end: self.bytes.len() as u32 });
    }

    #[inline(always)]
    fn push_copy(&mut self, item: &Item, from: &[u8]) {
        let start = self.bytes.len() as u32;
        append(&mut self.bytes, &from[item.start as usize..item.end as usize]);
        let key_end = start + (item.key_end - item.start);
        self.items.push(Item { start, key_end, end: self.bytes.len() as u32, ..*item });
    }

    fn sort(&mut self) {
        let bytes = &self.bytes;
        self.items.sort_unstable_by(|one, other| one.compare(bytes, other, bytes));
    }
}

/// Takes the first timers of sorted runs, as long as `takes` accepts the next one. It also sees those taken so far.
#[inline(always)]
fn merge(runs: &mut [Run], mut merged: Run, takes: impl Fn(&Run, &Timer<'_>) -> bool) -> Run {
    loop {
        let mut first: Option<(usize, &Item, &[u8])> = None;
        for (position, run) in runs.iter().enumerate() {
            let Some(item) = run.items.get(run.taken) else { continue };
            if first.is_none_or(|(_, best, bytes)| item.compare(&run.bytes, best, bytes).is_lt()) {
                first = Some((position, item, &run.bytes));
            }
        }
        let Some((position, item, bytes)) = first else { return merged };
        let timer = item.timer(bytes);
        if !takes(&merged, &timer) {
            return merged;
        }

        // Operators set the same timer for many rows.
        let is_repeated = timer.row.is_empty() && merged.last().is_some_and(|last| last.is_same(&timer));
        if !is_repeated {
            merged.push_copy(item, bytes);
        }
        runs[position].taken += 1;
    }
}

#[derive(Default)]
pub(crate) struct HeldTimers {
    /// Sorted, and not empty. The older ones are larger, so they are few.
    runs: Vec<Run>,
    /// The newest timers, which are sorted only when one of them is due, and the position of the earliest.
    fresh: Run,
    earliest_fresh: usize,
    /// The time of a timer that the host is known to have.
    announced_time: Option<i64>,
}

impl HeldTimers {
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty() && self.fresh.items.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.fresh.bytes() + self.runs.iter().map(Run::bytes).sum::<usize>()
    }

    /// Adds a timer. The rows of one time and key come back in the order of their bytes.
    #[inline(always)]
    pub fn push(&mut self, time: i64, key: &[u8], write_row: impl FnOnce(&mut Vec<u8>)) {
        if self.fresh.items.get(self.earliest_fresh).is_none_or(|earliest| time < earliest.time) {
            self.earliest_fresh = self.fresh.items.len();
        }
        self.fresh.push(time, key, write_row);
    }

    /// Removes all timers, in any order.
    pub fn take_all(&mut self) -> Vec<Run> {
        let Self { mut runs, fresh, .. } = std::mem::take(self);
        runs.push(fresh);
        runs
    }

    /// Notes that the host has delivered timers, and so may no longer have the one that was announced.
    pub fn note_delivery(&mut self) {
        self.announced_time = None;
    }

    /// Returns the timers that fire in a call, in their order: the delivered ones, and the held ones up to the last of
    /// those. If that would be too many, the last delivered ones go back to the host.
    pub fn take_due<'a>(&mut self, delivered: impl Iterator<Item = (i64, &'a [u8])>, host: &mut BatchWriter) -> Run {
        let mut own = Run::default();
        delivered.for_each(|(time, key)| own.push(time, key, |_| {}));
        own.sort();
        let Some(last) = own.last() else { return own };
        let last_key = last.key.to_vec();
        let last = Timer { time: last.time, key: &last_key, row: &[] };
        let count_max = own.items.len() + FIRED_MAX;

        self.sort_fresh_if_due(last.time);
        self.runs.push(own);
        let due = merge(&mut self.runs, Run::default(), |due, next| {
            let has_room = due.items.len() < count_max || due.last().is_some_and(|last| last.is_same(next));
            has_room && !next.is_after(&last)
        });

        if let Some(own) = self.runs.pop() {
            own.timers().for_each(|timer| timer.set_in(host));
        }
        self.runs.retain(|run| !run.rest().is_empty());
        due
    }

    /// Gives the host the timers that it needs to call again in time. Has to end every call.
    pub fn announce(&mut self, watermark: i64, host: &mut BatchWriter) {
        let earliest_fresh = self.fresh.items.get(self.earliest_fresh).map(|item| item.timer(&self.fresh.bytes));
        let firsts = self.runs.iter().filter_map(|run| run.timers().next()).chain(earliest_fresh);
        let Some(first) = firsts.min_by_key(|timer| timer.time) else { return };
        if self.announced_time.is_some_and(|time| time <= first.time) {
            return;
        }
        first.set_in(host);
        self.announced_time = Some(first.time);

        // With the last due timer, one call can fire all that are before it.
        self.sort_fresh_if_due(watermark);
        let mut last_due: Option<Timer<'_>> = None;
        for run in &self.runs {
            let due = &run.rest()[..run.rest().partition_point(|item| item.time <= watermark)];
            let Some(timer) = due.last().map(|item| item.timer(&run.bytes)) else { continue };
            if last_due.is_none_or(|last| timer.is_after(&last)) {
                last_due = Some(timer);
            }
        }
        if let Some(timer) = last_due {
            timer.set_in(host);
        }
    }

    fn sort_fresh_if_due(&mut self, time: i64) {
        if self.fresh.items.get(self.earliest_fresh).is_none_or(|earliest| earliest.time > time) {
            return;
        }

        // The new run itself is not merged yet, since much of it is about to fire.
        while let [.., older, newer] = &self.runs[..]
            && 2 * newer.rest().len() >= older.rest().len()
        {
            let items = Vec::with_capacity(older.rest().len() + newer.rest().len());
            let mut both = self.runs.split_off(self.runs.len() - 2);
            self.runs.push(merge(&mut both, Run { items, ..Run::default() }, |_, _| true));
        }

        self.fresh.sort();
        self.runs.push(std::mem::take(&mut self.fresh));
        self.earliest_fresh = 0;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use fastrand::Rng;
    use millrace::batch::BatchReader;

    use super::*;

    type Name = (i64, Vec<u8>);

    /// A guest and its host, beside a model that has all timers in one map.
    #[derive(Default)]
    struct Subject {
        held: HeldTimers,
        changes: Option<BatchWriter>,
        host: BTreeSet<Name>,
        /// The rows that are still held, by timer.
        model: BTreeMap<Name, BTreeSet<Vec<u8>>>,
        rows: u32,
    }

    impl Subject {
        fn set(&mut self, random: &mut Rng, earliest: i64) {
            let span = [1, 40, 3_000][random.usize(..3)];
            let time = earliest + random.i64(0..span);
            let key: Vec<u8> = (0..random.usize(..11)).map(|_| random.u8(..8) / 7).collect();
            self.rows += 1;
            let row = if random.bool() { self.rows.to_le_bytes().to_vec() } else { Vec::new() };

            self.held.push(time, &key, |out| out.extend(&row));
            self.model.entry((time, key)).or_default().extend(Some(row).filter(|row| !row.is_empty()));
        }

        fn end_call(&mut self, watermark: i64) {
            let mut changes = self.changes.take().unwrap_or_else(|| BatchWriter::new(true, true));
            self.held.announce(watermark, &mut changes);
            let changes = BatchReader::new(changes.finish()).unwrap();
            self.host.extend(changes.rows().map(|row| (row.timestamp, row.key.to_vec())));
        }

        fn flush(&mut self) {
            for timer in self.held.take_all().iter().flat_map(Run::timers) {
                let name = (timer.time, timer.key.to_vec());
                assert!(timer.row.is_empty() || self.model.get_mut(&name).unwrap().remove(timer.row));
                self.host.insert(name);
            }
            assert!(self.host.iter().eq(self.model.keys()));
            assert!(self.model.values().all(BTreeSet::is_empty));
        }

        fn fire(&mut self, random: &mut Rng, watermark: i64) {
            loop {
                let due = self.host.iter().take_while(|(time, _)| *time <= watermark);
                let delivered: Vec<Name> = due.take(random.usize(1..50)).cloned().collect();
                if delivered.is_empty() {
                    return;
                }
                delivered.iter().for_each(|name| assert!(self.host.remove(name)));

                self.held.note_delivery();
                let changes = self.changes.insert(BatchWriter::new(true, true));
                let due = self.held.take_due(delivered.iter().map(|(time, key)| (*time, &key[..])), changes);
                for same in Vec::from_iter(due.timers()).chunk_by(Timer::is_same) {
                    let (name, rows) = self.model.pop_first().unwrap();
                    assert_eq!((same[0].time, same[0].key), (name.0, &name.1[..]));
                    assert!(name.0 <= watermark);
                    assert!(same.iter().map(|timer| timer.row).filter(|row| !row.is_empty()).eq(&rows));
                }

                // A handler may set a timer that is already due.
                if random.u8(..4) == 0 {
                    self.set(random, watermark - 20);
                }
                self.end_call(watermark);
            }
        }
    }

    #[test]
    fn each_timer_fires_once_and_in_order_before_the_watermark_passes() {
        for seed in 0..12 {
            let random = &mut Rng::with_seed(seed);
            let mut subject = Subject::default();
            let mut watermark = 0;
            for _ in 0..60 {
                let count_max = if random.u8(..20) == 0 { 4 * FIRED_MAX } else { 60 };
                (0..random.usize(..count_max)).for_each(|_| subject.set(random, watermark));
                subject.end_call(watermark);
                if random.u8(..12) == 0 {
                    subject.flush();
                }

                watermark += if random.u8(..10) == 0 { 2_000 } else { random.i64(1..30) };
                subject.fire(random, watermark);
                assert!(subject.model.keys().all(|(time, _)| *time > watermark), "seed {seed}");
                assert!(subject.held.runs.len() < 16, "seed {seed}");
            }
            subject.flush();
        }
    }
}
