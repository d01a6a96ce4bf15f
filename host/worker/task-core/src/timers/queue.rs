//! The timers of one operator and clock.
//!
//! Windows set thousands of timers for few timestamps. Each timer is stored once, in a slot, and all other collections
//! hold slot numbers. The hash index is therefore small enough for the processor's cache, and only setting and removing
//! a timer use it. The timers of a timestamp are sorted when the first of them fires.
//!
//! Invariants:
//! - The index holds exactly the slots that have a timer.
//! - A slot is either free or in one [`Bucket`]. Deleting a timer empties its slot, which stays in the bucket.
//! - `added` lists exactly the slots that are marked `is_listed`, among them all slots with a new timer.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;

use hashbrown::hash_table::Entry;
use hashbrown::{DefaultHashBuilder, HashTable};
use millrace_types::{EventTime, Timer, TimerClock, TimerUpdate, key_head};

/// The queue is compacted when its deleted slots outnumber its timers by more than this.
const UNUSED_MAX: usize = 4096;

/// Approximate size of a timer's entries in the queue besides its key and namespace, in bytes.
const ENTRY_BYTES: usize = 80;

/// The slots and index entries of this many due timers are read together, so that their cache misses overlap.
const PRELOADED: usize = 32;

/// Returns the size of a timer, in bytes.
pub(super) fn cost(timer: &Timer) -> u64 {
    (timer.byte_len() + ENTRY_BYTES) as u64
}

#[derive(Debug, Default)]
struct Slot {
    timer: Option<Timer>,
    hash: u32,
    /// Whether the timer was set since changes were last taken.
    is_new: bool,
    is_listed: bool,
}

impl Slot {
    fn holds(&self, written: &[u8]) -> bool {
        self.timer.as_ref().map(Timer::bytes) == Some(written)
    }
}

/// Widens a slot's hash for the index, which uses the lowest and the highest bits.
fn index_hash(hash: u32) -> u64 {
    u64::from(hash) << u32::BITS | u64::from(hash)
}

/// The slots of the timers with one timestamp.
#[derive(Debug, Default)]
struct Bucket {
    numbers: Vec<u32>,
    /// Whether `numbers` is sorted, with the first timer at the end.
    is_sorted: bool,
    /// Timers that were set after the sort.
    late: BTreeSet<(Timer, u32)>,
}

impl Bucket {
    fn push(&mut self, number: u32, timer: &Timer) {
        if self.is_sorted {
            self.late.insert((timer.clone(), number));
        } else {
            self.numbers.push(number);
        }
    }

    /// Removes and returns the slot of the first timer, or an empty slot.
    fn pop_first(&mut self, slots: &[Slot]) -> Option<u32> {
        if !std::mem::replace(&mut self.is_sorted, true) && self.numbers.len() > 1 {
            sort_in_reverse(&mut self.numbers, slots);
        }
        match (self.numbers.last(), self.late.first()) {
            (Some(next), Some((late, _))) if Some(late) < slots[*next as usize].timer.as_ref() => self.pop_late(),
            _ => self.pop_any(),
        }
    }

    fn any(&self) -> Option<u32> {
        self.numbers.last().or(self.late.first().map(|(_, number)| number)).copied()
    }

    /// Removes the slot that [`Self::any`] returns.
    fn pop_any(&mut self) -> Option<u32> {
        self.numbers.pop().or_else(|| self.pop_late())
    }

    fn pop_late(&mut self) -> Option<u32> {
        self.late.pop_first().map(|(_, number)| number)
    }
}

/// Sorts the slots of one timestamp by their timers, in reverse order.
fn sort_in_reverse(numbers: &mut Vec<u32>, slots: &[Slot]) {
    // Plain integers sort fastest: the first bytes of the key, then the slot's number.
    let timer = |number: u32| slots[number as usize].timer.as_ref();
    let head = |number: u32| timer(number).map_or(0, |timer| key_head(timer.key()) >> u32::BITS);
    let mut words: Vec<u128> = numbers.drain(..).map(|number| head(number) << u32::BITS | u128::from(number)).collect();
    words.sort_unstable();
    for similar in words.chunk_by_mut(|one, other| (one ^ other) >> u32::BITS == 0) {
        similar.sort_unstable_by_key(|word| timer(*word as u32));
    }
    numbers.extend(words.iter().rev().map(|word| *word as u32));
}

#[derive(Debug)]
pub(super) struct Queue {
    clock: TimerClock,
    slots: Vec<Slot>,
    free: Vec<u32>,
    index: HashTable<u32>,
    hasher: DefaultHashBuilder,
    buckets: BTreeMap<EventTime, Bucket>,
    /// Slots that received a timer since changes were last taken.
    added: Vec<u32>,
    /// Removals of timers that already existed at the last call of `take_changes`.
    removed: Vec<TimerUpdate>,
    /// The bytes of the timer that is being looked up.
    wanted: Vec<u8>,
}

impl Queue {
    pub(super) fn new(clock: TimerClock) -> Self {
        Self {
            clock,
            slots: Vec::new(),
            free: Vec::new(),
            index: HashTable::new(),
            hasher: DefaultHashBuilder::default(),
            buckets: BTreeMap::new(),
            added: Vec::new(),
            removed: Vec::new(),
            wanted: Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.index.len()
    }

    /// Prepares the lookup of a timer, and returns its hash.
    fn want(&mut self, timestamp: EventTime, key: &[u8], namespace: &[u8]) -> u32 {
        Timer::write(self.clock, timestamp, key, namespace, &mut self.wanted);
        self.hasher.hash_one(&self.wanted) as u32
    }

    /// Sets a timer and returns its size; `None` if it is already set. It is tracked as a change if `is_new`.
    pub(super) fn set(&mut self, timestamp: EventTime, key: &[u8], namespace: &[u8], is_new: bool) -> Option<u64> {
        let hash = self.want(timestamp, key, namespace);
        let Self { slots, wanted, .. } = self;
        let is_wanted = |number: &u32| slots[*number as usize].holds(wanted);
        let rehash = |number: &u32| index_hash(slots[*number as usize].hash);
        let Entry::Vacant(entry) = self.index.entry(index_hash(hash), is_wanted, rehash) else { return None };
        let number = self.free.pop().unwrap_or_else(|| {
            slots.push(Slot::default());
            // The limit on the size of timers keeps their number far below 2^32.
            slots.len() as u32 - 1
        });
        entry.insert(number);
        let slot = &mut slots[number as usize];
        slot.hash = hash;
        slot.is_new = is_new;
        if is_new && !std::mem::replace(&mut slot.is_listed, true) {
            self.added.push(number);
        }
        let timer = slot.timer.insert(Timer::from_written(wanted));
        self.buckets.entry(timestamp).or_default().push(number, timer);
        Some(cost(timer))
    }

    /// Empties a slot, and returns its timer if it had one.
    fn take(&mut self, number: u32, tracked: bool) -> Option<Timer> {
        let slot = &mut self.slots[number as usize];
        let timer = slot.timer.take()?;
        if let Ok(entry) = self.index.find_entry(index_hash(slot.hash), |other| *other == number) {
            entry.remove();
        }
        if tracked && !slot.is_new {
            self.removed.push(TimerUpdate { timer: timer.clone(), set: false });
        }
        Some(timer)
    }

    /// Deletes and returns a timer; `None` if it is not set.
    pub(super) fn delete(
        &mut self,
        timestamp: EventTime,
        key: &[u8],
        namespace: &[u8],
        tracked: bool,
    ) -> Option<Timer> {
        let hash = self.want(timestamp, key, namespace);
        let number = *self.index.find(index_hash(hash), |number| self.slots[*number as usize].holds(&self.wanted))?;
        let timer = self.take(number, tracked);
        let deleted = self.slots.len() - self.free.len() - self.len();
        if deleted > self.len() + UNUSED_MAX {
            self.compact();
        }
        timer
    }

    /// Rebuilds the queue without its empty slots.
    fn compact(&mut self) {
        let old = std::mem::replace(self, Self::new(self.clock));
        self.removed = old.removed;
        self.index = HashTable::with_capacity(old.index.len());
        for slot in old.slots {
            if let Some(timer) = slot.timer {
                self.set(timer.timestamp(), timer.key(), timer.namespace(), slot.is_new);
            }
        }
    }

    /// Removes and returns the first due timer.
    pub(super) fn pop(&mut self, upto: EventTime, tracked: bool) -> Option<Timer> {
        loop {
            let mut first = self.buckets.first_entry().filter(|bucket| *bucket.key() <= upto)?;
            let Some(number) = first.get_mut().pop_first(&self.slots) else {
                first.remove();
                self.reset_if_empty();
                continue;
            };
            if first.get().numbers.len().is_multiple_of(PRELOADED)
                && let Some(next) = first.get().numbers.last_chunk::<PRELOADED>()
            {
                let hashes = next.map(|number| index_hash(self.slots[number as usize].hash));
                std::hint::black_box(hashes.map(|hash| self.index.find(hash, |_| true).copied()));
            }
            self.free.push(number);
            if let Some(timer) = self.take(number, tracked) {
                return Some(timer);
            }
        }
    }

    /// Resets an empty queue, so that new timers fill the slots sequentially. That is faster than using the free list.
    fn reset_if_empty(&mut self) {
        if self.buckets.is_empty() {
            self.slots.clear();
            self.free.clear();
            self.added.clear();
        }
    }

    /// Returns the earliest timestamp of a timer that is set.
    pub(super) fn first(&mut self) -> Option<EventTime> {
        loop {
            let mut first = self.buckets.first_entry()?;
            match first.get().any() {
                Some(number) if self.slots[number as usize].timer.is_some() => return Some(*first.key()),
                Some(_) => self.free.extend(first.get_mut().pop_any()),
                None => drop(first.remove()),
            }
        }
    }

    /// Deletes all timers. Returns their size.
    pub(super) fn close(&mut self, tracked: bool) -> u64 {
        let numbers = 0..self.slots.len() as u32;
        let freed = numbers.filter_map(|number| self.take(number, tracked)).map(|timer| cost(&timer)).sum();
        self.compact();
        freed
    }

    pub(super) fn forget_changes(&mut self) {
        self.take_changes();
    }

    /// Returns the changes since they were last taken. Removals come first, since a timer may have been set again.
    pub(super) fn take_changes(&mut self) -> Vec<TimerUpdate> {
        let mut changes = std::mem::take(&mut self.removed);
        changes.reserve_exact(self.added.len());
        for number in self.added.drain(..) {
            let slot = &mut self.slots[number as usize];
            slot.is_listed = false;
            if std::mem::take(&mut slot.is_new) {
                changes.extend(slot.timer.clone().map(|timer| TimerUpdate { timer, set: true }));
            }
        }
        // Releases the memory that an earlier peak needed.
        if self.slots.capacity() > 8 * self.len() + UNUSED_MAX {
            self.compact();
        }
        changes
    }

    /// Returns the timers that are set, in no particular order.
    pub(super) fn timers(&self) -> impl Iterator<Item = Timer> {
        self.slots.iter().filter_map(|slot| slot.timer.clone())
    }
}
