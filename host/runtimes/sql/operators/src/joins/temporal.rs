//! Joins each left row with the version that its key had at the row's event time, once the watermark has passed that time.
//!
//! A version is stored under its time. An empty version says that the key has no row from then on.

use millrace::{Clock, Result};
use sql_scalar::{Change, Value};

use super::pair::{Join, Pair};
use crate::codec::{Record, bytes};
use crate::keyed::{Context, Operator};
use crate::sort_key::{leading_int, of_int};
use crate::state::{Cache, Entry, Overflow, Scope, SortedState, States, ValueState};
use crate::time::millis;

pub struct TemporalJoin {
    times: [usize; 2],
    waiting: SortedState,
    versions: SortedState,
    /// The versions that left rows were joined with, if these can be deleted.
    joined: Option<(ValueState, Overflow)>,
    pair: Pair,
}

impl TemporalJoin {
    pub fn new(states: &mut States<'_, '_>, join: &Join, times: [usize; 2]) -> Result<Self> {
        Ok(Self {
            times,
            waiting: SortedState::declare(states, "waiting", false),
            versions: SortedState::new(states, "versions"),
            joined: join.takes_deletes[0]
                .then(|| (ValueState::new(states, "joined"), Overflow::new(states, "joined", true))),
            pair: Pair::new(join)?,
        })
    }

    fn time_of(&mut self, side: usize, row: &[u8]) -> Result<i64> {
        self.pair.set(side, row)?;
        millis(&self.pair.side(side)[self.times[side]])
    }

    /// Returns the version at a time, and deletes the older ones.
    fn move_to(&mut self, scope: Scope<'_>, time: i64) -> Result<Option<Entry>> {
        let mut current = None;
        let mut cursor = self.versions.seek(scope, None)?;
        while let Some(entry) = self.versions.next(&mut cursor)?.filter(|entry| leading_int(entry.key()) <= time) {
            if let Some(older) = current.replace(entry) {
                self.versions.delete(scope, older.key())?;
            }
        }
        Ok(current)
    }

    fn result(&mut self, row: &[u8], version: &[u8]) -> Result<Option<&[Value]>> {
        self.pair.set(0, row)?;
        if !version.is_empty() {
            self.pair.set(1, version)?;
            if self.pair.matches()? {
                return Ok(Some(&self.pair.values));
            }
        }
        Ok(self.pair.single(0, false))
    }

    /// Returns the version with which a left row was emitted. If it still waits, it is removed instead.
    fn delete_left(&mut self, scope: Scope<'_>, row: &[u8], context: &mut Context) -> Result<Option<Value>> {
        let time = of_int(self.time_of(0, row)?);
        let mut cursor = self.waiting.seek(scope, Some(&time))?;
        while let Some(entry) = self.waiting.next(&mut cursor)?.filter(|entry| entry.key().starts_with(&time)) {
            if entry.value() == row {
                self.waiting.delete(scope, entry.key())?;
                return Ok(None);
            }
        }
        let Some((joined, older)) = &mut self.joined else { return Ok(None) };
        let slot = joined.slot(scope, row)?;
        let version = joined.get_mut(slot).pop();
        older.balance(Scope { prefix: row, ..scope }, joined.get_mut(slot))?;
        context.dropped.deletes += i64::from(version.is_none());
        Ok(version)
    }

    fn remember(&mut self, scope: Scope<'_>, row: &[u8], version: &[u8]) -> Result<()> {
        if let Some((joined, older)) = &mut self.joined {
            let slot = joined.slot(scope, row)?;
            joined.get_mut(slot).push(Value::Bytes(version.into()));
            older.balance(Scope { prefix: row, ..scope }, joined.get_mut(slot))?;
        }
        Ok(())
    }

    fn change_left(&mut self, record: &Record<'_>, context: &mut Context) -> Result<()> {
        let scope = Scope::of(record.key);
        let mut after = record.after.map(|row| self.time_of(0, row).map(|time| (row, time))).transpose()?;
        if let Some(row) = record.before
            && let Some(version) = self.delete_left(scope, row, context)?
        {
            let before = self.result(row, bytes(&version))?.map(<[Value]>::to_vec);
            let mut change = Change { before: before.as_deref(), after: None };
            // An update that keeps its time keeps its version, which may be gone from `versions` by now.
            let time = self.time_of(0, row)?;
            if let Some((row, _)) = after.take_if(|(_, new_time)| *new_time == time) {
                self.remember(scope, row, bytes(&version))?;
                change.after = self.result(row, bytes(&version))?;
            }
            context.output.push(change)?;
        }
        if let Some((row, time)) = after {
            // The version of a late row may be gone. The row must not pass for one that had none.
            if time < context.watermark
                && self.versions.first(scope)?.is_none_or(|first| leading_int(first.key()) > time)
            {
                context.dropped.late_rows += 1;
                return Ok(());
            }
            self.waiting.put(scope, [of_int(time), of_int(context.next_sequence())].as_flattened(), &[row])?;
            context.set_timer(Clock::EventTime, record.key, time);
        }
        Ok(())
    }

    fn change_right(&mut self, record: &Record<'_>, context: &mut Context) -> Result<()> {
        let scope = Scope::of(record.key);
        self.pair.set(1, record.after.or(record.before).unwrap_or_default())?;
        let time = &self.pair.side(1)[self.times[1]];
        let time = if record.after.is_none() && time.is_null() {
            // A tombstone without a time takes that of the row that it deletes, as a complete delete would have.
            let mut latest = i64::MIN;
            let mut cursor = self.versions.seek(scope, None)?;
            while let Some(entry) = self.versions.next(&mut cursor)? {
                latest = leading_int(entry.key());
            }
            latest
        } else {
            millis(time)?
        };
        self.versions.put(scope, &of_int(time), &[record.after.unwrap_or_default()])?;
        context.set_timer(Clock::EventTime, record.key, time);
        Ok(())
    }
}

impl Operator for TemporalJoin {
    fn holds_timers(&self) -> bool {
        true
    }

    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.waiting.prefetch(keys)?;
        self.versions.prefetch(keys)
    }

    fn process(&mut self, input: usize, records: &[Record<'_>], context: &mut Context) -> Result<()> {
        let change = if input == 0 { Self::change_left } else { Self::change_right };
        records.iter().try_for_each(|record| change(self, record, context))
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        let scope = Scope::of(key);
        while let Some(left) = self.waiting.pop_if(scope, |key| leading_int(key) <= time)? {
            let version = self.move_to(scope, leading_int(left.key()))?;
            let version = version.as_ref().map(Entry::value).unwrap_or_default();
            self.remember(scope, left.value(), version)?;
            context.output.push(Change { before: None, after: self.result(left.value(), version)? })?;
            context.released_bytes += left.value().len() + version.len();
            if context.postpones(Clock::EventTime, key, time) {
                return Ok(());
            }
        }
        if let Some(deleted) = self.move_to(scope, time)?.filter(|version| version.value().is_empty()) {
            self.versions.delete(scope, deleted.key())?;
        }
        Ok(())
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        let mut caches: Vec<&mut dyn Cache> = vec![&mut self.waiting, &mut self.versions];
        if let Some((joined, older)) = &mut self.joined {
            caches.extend([joined as &mut dyn Cache, older]);
        }
        caches
    }
}
