//! The timers of one operator and clock.
//!
//! Windows set thousands of timers for few timestamps. Timers are therefore looked up by hash, and those of one
//! timestamp are sorted only when they fire.
//!
//! Invariants:
//! - The table determines which timers are set. A [`Moment`] has all set timers of its timestamp, and may have others
//!   that no longer are.
//! - `changes` has every timer that the table marks as changed since changes were last taken.

use std::collections::{BTreeMap, BTreeSet};

use hashbrown::HashMap;
use hashbrown::hash_map::EntryRef;
use millrace_types::{EventTime, Timer, TimerClock, TimerUpdate, key_head};

/// Number of stale entries that are tolerated before a cleanup.
const STALE_MAX: usize = 4096;

/// Approximate size of a timer's entries in the queue besides its key and namespace, in bytes.
const ENTRY_BYTES: usize = 80;

/// Returns the size of a timer, in bytes.
pub(super) fn cost(timer: &Timer) -> u64 {
    (timer.byte_len() + ENTRY_BYTES) as u64
}

/// State of a timer since changes were last taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mark {
    /// It is set, and was set then.
    Known,
    /// It was set since then.
    New,
    /// It was set then, and no longer is.
    Gone,
}

/// The timers of one timestamp.
#[derive(Debug, Default)]
struct Moment {
    /// Unsorted, until the first of them fires.
    timers: Vec<Timer>,
    /// In reverse order, once the first of them has fired.
    order: Option<Vec<Timer>>,
    /// Timers that were set after that.
    late: BTreeSet<Timer>,
}

impl Moment {
    fn push(&mut self, timer: Timer) {
        match self.order {
            None => self.timers.push(timer),
            Some(_) => drop(self.late.insert(timer)),
        }
    }

    /// Removes and returns the first timer.
    fn pop(&mut self) -> Option<Timer> {
        let timers = &mut self.timers;
        let order = self.order.get_or_insert_with(|| in_reverse(&std::mem::take(timers)));
        match (order.last(), self.late.first()) {
            (Some(next), Some(late)) if late < next => self.late.pop_first(),
            (None, _) => self.late.pop_first(),
            (Some(_), _) => order.pop(),
        }
    }

    /// Returns any of the timers.
    fn any(&self) -> Option<&Timer> {
        let ordered = self.order.as_ref().and_then(|order| order.last());
        self.timers.last().or(ordered).or(self.late.first())
    }

    /// Removes the timer that [`Self::any`] returns.
    fn drop_any(&mut self) {
        let dropped = self.timers.pop().or_else(|| self.order.as_mut().and_then(Vec::pop));
        dropped.or_else(|| self.late.pop_first());
    }
}

/// Sorts timers of one timestamp in reverse order.
fn in_reverse(timers: &[Timer]) -> Vec<Timer> {
    // Plain numbers sort fastest: the first bytes of the key, then the position.
    let place = |(at, timer): (u32, &Timer)| key_head(timer.key()) >> u32::BITS << u32::BITS | u128::from(at);
    let mut places: Vec<u128> = (0..).zip(timers).map(place).collect();
    places.sort_unstable();
    let timer = |place: &u128| &timers[*place as u32 as usize];
    for similar in places.chunk_by_mut(|one, other| (one ^ other) >> u32::BITS == 0) {
        similar.sort_unstable_by_key(timer);
    }
    places.iter().rev().map(timer).cloned().collect()
}

/// The timers of one operator and clock.
#[derive(Debug)]
pub(super) struct Queue {
    clock: TimerClock,
    table: HashMap<Timer, Mark>,
    moments: BTreeMap<EventTime, Moment>,
    /// Upper bound on the number of timers in moments that are no longer set.
    stale: usize,
    changes: Vec<Timer>,
    /// Number of timers that are set.
    len: usize,
    /// Reusable buffer for the key of a lookup.
    wanted: Vec<u8>,
}

impl Queue {
    pub(super) fn new(clock: TimerClock) -> Self {
        Self {
            clock,
            table: HashMap::new(),
            moments: BTreeMap::new(),
            stale: 0,
            changes: Vec::new(),
            len: 0,
            wanted: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Sets a timer and returns its size; `None` if it is already set. It is tracked as a change if `is_change`.
    pub(super) fn set(&mut self, timestamp: EventTime, key: &[u8], namespace: &[u8], is_change: bool) -> Option<u64> {
        Timer::write(self.clock, timestamp, key, namespace, &mut self.wanted);
        let timer = match self.table.entry_ref(self.wanted.as_slice()) {
            EntryRef::Occupied(mut entry) if *entry.get() == Mark::Gone => {
                // Deleted and set again: unchanged.
                entry.insert(Mark::Known);
                entry.key().clone()
            }
            EntryRef::Occupied(_) => return None,
            EntryRef::Vacant(entry) => {
                let timer = Timer::from_written(&self.wanted);
                entry.insert_with_key(timer.clone(), if is_change { Mark::New } else { Mark::Known });
                if is_change {
                    self.note(timer.clone());
                }
                timer
            }
        };
        self.len += 1;
        let cost = cost(&timer);
        self.moments.entry(timestamp).or_default().push(timer);
        Some(cost)
    }

    fn note(&mut self, timer: Timer) {
        self.changes.push(timer);
        if self.changes.len() > 2 * self.table.len() + STALE_MAX {
            // Most of these timers were set and have fired in the meantime.
            let table = &self.table;
            self.changes.retain(|timer| table.get(timer).is_some_and(|mark| *mark != Mark::Known));
            self.changes.sort_unstable();
            self.changes.dedup();
        }
    }

    /// Marks a timer as not set. Returns false if it was not set.
    fn unset(&mut self, timer: &Timer, tracked: bool) -> bool {
        match self.table.get_mut(timer) {
            None | Some(Mark::Gone) => return false,
            Some(mark @ Mark::Known) if tracked => {
                *mark = Mark::Gone;
                self.note(timer.clone());
            }
            Some(_) => drop(self.table.remove(timer)),
        }
        self.len -= 1;
        true
    }

    /// Deletes and returns a timer; `None` if it is not set.
    pub(super) fn delete(
        &mut self,
        timestamp: EventTime,
        key: &[u8],
        namespace: &[u8],
        tracked: bool,
    ) -> Option<Timer> {
        Timer::write(self.clock, timestamp, key, namespace, &mut self.wanted);
        let timer = self.table.get_key_value(self.wanted.as_slice())?.0.clone();
        if !self.unset(&timer, tracked) {
            return None;
        }
        self.stale += 1;
        if self.stale > self.len + STALE_MAX {
            self.tidy();
        }
        Some(timer)
    }

    /// Removes timers from the moments that are no longer set.
    fn tidy(&mut self) {
        self.stale = 0;
        self.moments.clear();
        for (timer, mark) in &self.table {
            if *mark != Mark::Gone {
                self.moments.entry(timer.timestamp()).or_default().timers.push(timer.clone());
            }
        }
    }

    /// Removes and returns the first due timer.
    pub(super) fn pop(&mut self, upto: EventTime, tracked: bool) -> Option<Timer> {
        loop {
            let mut first = self.moments.first_entry().filter(|moment| *moment.key() <= upto)?;
            let Some(timer) = first.get_mut().pop() else {
                first.remove();
                continue;
            };
            if self.unset(&timer, tracked) {
                return Some(timer);
            }
            self.stale = self.stale.saturating_sub(1);
        }
    }

    /// Returns the earliest timestamp of a timer that is set.
    pub(super) fn first(&mut self) -> Option<EventTime> {
        loop {
            let mut first = self.moments.first_entry()?;
            match first.get().any().map(|timer| self.table.get(timer)) {
                Some(Some(Mark::Known | Mark::New)) => return Some(*first.key()),
                Some(_) => first.get_mut().drop_any(),
                None => drop(first.remove()),
            }
        }
    }

    /// Deletes all timers. Returns their size.
    pub(super) fn close(&mut self, tracked: bool) -> u64 {
        self.moments.clear();
        self.len = 0;
        let changes = &mut self.changes;
        let mut freed = 0;
        self.table.retain(|timer, mark| {
            freed += if *mark == Mark::Gone { 0 } else { cost(timer) };
            if tracked && *mark == Mark::Known {
                *mark = Mark::Gone;
                changes.push(timer.clone());
            }
            *mark == Mark::Gone
        });
        // The table's order differs between runs.
        changes.sort_unstable();
        freed
    }

    /// Forgets all changes.
    pub(super) fn forget_changes(&mut self) {
        self.changes = Vec::new();
        self.table.retain(|_, mark| *mark != Mark::Gone);
        self.table.values_mut().for_each(|mark| *mark = Mark::Known);
    }

    /// Adds the changes since they were last taken.
    pub(super) fn take_changes(&mut self, out: &mut Vec<TimerUpdate>) {
        out.reserve(self.changes.len());
        for timer in std::mem::take(&mut self.changes) {
            // A timer may have been set and deleted again, or be listed twice.
            let EntryRef::Occupied(mut entry) = self.table.entry_ref(&timer) else { continue };
            match entry.insert(Mark::Known) {
                Mark::New => out.push(TimerUpdate { timer, set: true }),
                Mark::Gone => {
                    entry.remove();
                    out.push(TimerUpdate { timer, set: false });
                }
                Mark::Known => {}
            }
        }
        // Releases the memory that the largest number of timers needed.
        if self.table.capacity() > 4 * self.table.len() + STALE_MAX {
            self.table.shrink_to(2 * self.table.len());
        }
    }

    /// Returns the timers that are set, in no particular order.
    pub(super) fn timers(&self) -> impl Iterator<Item = Timer> {
        let set = self.table.iter().filter(|(_, mark)| **mark != Mark::Gone);
        set.map(|(timer, _)| timer.clone())
    }
}
