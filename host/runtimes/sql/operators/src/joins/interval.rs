//! The join of rows that are close in time, or in the same window. It keeps a row only while a match can still come.
//!
//! An entry's key is the row's time and a sequence number. Its value says in one byte whether the row had a match.
//! A late row may have missed matches. If it finds none, it is dropped and counted, since nobody knows that it has none.

use millrace::{Clock, Result};
use sql_scalar::{Change, Settings};

use super::pair::{Join, Pair};
use crate::codec::Record;
use crate::keyed::{Context, Operator};
use crate::sort_key::{leading_int, of_int};
use crate::state::{Cache, Scope, SortedState, States};
use crate::time::Time;

const UNMATCHED: u8 = 0;
const MATCHED: u8 = 1;
const LATE: u8 = 2;

/// Rows match if the left time minus the right time is from `lower` to `upper`.
#[derive(Clone)]
pub struct Interval {
    pub times: [Time; 2],
    pub lower: i64,
    pub upper: i64,
    /// The zone of windows.
    pub zone: Settings,
}

impl Interval {
    pub fn is_window(&self) -> bool {
        matches!(self.times[0], Time::WindowEnd(_))
    }

    /// Returns how much later than a row of this side its matches may be.
    fn reach(&self, side: usize) -> i64 {
        if side == 0 { -self.lower } else { self.upper }
    }

    /// Returns how long a row is kept. As in Flink, a row whose time equals the watermark still finds its matches.
    pub fn retention(&self, side: usize) -> i64 {
        self.reach(side) + i64::from(!self.is_window())
    }
}

pub struct IntervalJoin {
    interval: Interval,
    sides: [SortedState; 2],
    pair: Pair,
}

impl IntervalJoin {
    pub fn new(states: &mut States<'_, '_>, join: &Join, interval: &Interval) -> Result<Self> {
        let sides = ["left", "right"].map(|name| SortedState::new(states, name));
        Ok(Self { interval: interval.clone(), sides, pair: Pair::new(join)? })
    }

    fn probe(&mut self, scope: Scope<'_>, own: usize, time: i64, context: &mut Context) -> Result<bool> {
        let other = 1 - own;
        let rows = &mut self.sides[other];
        let last = time + self.interval.reach(own);
        let mut has_match = false;
        let mut cursor = rows.seek(scope, Some(&of_int(time - self.interval.reach(other))))?;
        while let Some(entry) = rows.next(&mut cursor)?.filter(|entry| leading_int(entry.key()) <= last) {
            let (had_match, row) = entry.value().split_at(1);
            self.pair.set(other, row)?;
            if self.pair.matches()? {
                has_match = true;
                if had_match == [LATE] || had_match == [UNMATCHED] && self.pair.kind.counts_matches(other) {
                    rows.put(scope, entry.key(), &[&[MATCHED], row])?;
                }
                if self.pair.kind.emits_pairs() {
                    context.output.push(Change::insert(&self.pair.values))?;
                }
            }
        }
        Ok(has_match)
    }
}

/// Emits what stands for a row alone, once no more match can come.
fn finish(pair: &mut Pair, side: usize, outcome: u8, context: &mut Context) -> Result<()> {
    if outcome == LATE {
        context.dropped.late_rows += 1;
        return Ok(());
    }
    context.output.push(Change { before: None, after: pair.single(side, outcome == MATCHED) })
}

impl Operator for IntervalJoin {
    fn holds_timers(&self) -> bool {
        self.interval.times[0].clock() == Clock::EventTime
    }

    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.sides.iter_mut().try_for_each(|rows| rows.prefetch(keys))
    }

    fn process(&mut self, own: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let clock = self.interval.times[own].clock();
        let mut last_timer = None;
        for record in records {
            let scope = Scope::of(record.key);
            let row = record.inserted()?;
            self.pair.set(own, row)?;
            let time = self.interval.times[own].of(self.pair.side(own), &self.interval.zone, context.now_ms)?;
            let deadline = time + self.interval.retention(own);
            let is_over = context.has_passed(clock, deadline);
            if is_over && self.interval.is_window() {
                context.dropped.late_rows += 1;
                continue;
            }
            let is_late = clock == Clock::EventTime && !self.interval.is_window() && time < context.watermark;
            let outcome = if self.probe(scope, own, time, context)? {
                MATCHED
            } else if is_late {
                LATE
            } else {
                UNMATCHED
            };
            if is_over {
                finish(&mut self.pair, own, outcome, context)?;
                continue;
            }
            let key = [of_int(time), of_int(context.next_sequence())];
            self.sides[own].put(scope, key.as_flattened(), &[&[outcome], row])?;
            if last_timer.replace((record.key, deadline)) != last_timer {
                context.set_timer(clock, record.key, deadline);
            }
        }
        Ok(())
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        for (side, rows) in self.sides.iter_mut().enumerate() {
            let retention = self.interval.retention(side);
            let counts_matches = self.pair.kind.counts_matches(side);
            // The key contains the window, so all its rows are due.
            if self.interval.is_window() && !counts_matches {
                rows.clear(Scope::of(key))?;
                continue;
            }
            while let Some(entry) = rows.pop_if(Scope::of(key), |key| leading_int(key) + retention <= time)? {
                let (outcome, row) = entry.value().split_at(1);
                if counts_matches || outcome == [LATE] {
                    self.pair.set(side, row)?;
                    finish(&mut self.pair, side, outcome[0], context)?;
                    context.released_bytes += row.len();
                    if context.postpones(self.interval.times[side].clock(), key, time) {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let [left, right] = &mut self.sides;
        vec![left, right]
    }
}
