//! Decides which keys a language keeps decoded between calls, and when it has to encode their states (`PROTOCOL.md`).
//!
//! Keys are admitted until the cache is full. Other keys are then decoded and encoded within each call. When that has cost
//! several times as much as filling the cache, it is emptied, so that it follows the keys that are in use.
//!
//! All sizes are those of encoded text. Only the host sees how much memory the decoded values take, so it tells the cache
//! when to stop growing.
//!
//! Invariant: between two calls, `entries` mirrors the language's list.

use std::cell::Cell;
use std::collections::HashMap;
use std::rc::Rc;

use foldhash::fast::RandomState;

/// Decoded values take about this many times the size of their text.
const DECODED_FACTOR: usize = 8;

/// A capacity that needs no supervision by the host.
const SAFE_CAPACITY_BYTES: usize = 4 << 20;

/// The capacity for states with a time to live. Their entries stay until the cache is emptied, long after they have expired.
const EXPIRING_CAPACITY_BYTES: usize = 2 << 20;

/// The cache is emptied if its states grow this far beyond its capacity.
const OVERFLOW_BYTES_MAX: usize = 2 << 20;

/// The cache is emptied after keys of this many times its capacity have found no room.
const MISSED_FACTOR_MAX: usize = 8;

/// Added to the size of each entry and each event, so that tiny ones count too.
const OVERHEAD_BYTES: usize = 48;

/// The size of a decoded state is unknown, so states are encoded after an amount of input between these limits.
const INTERVAL_BYTES_MIN: usize = 16 << 10;
const INTERVAL_BYTES_MAX: usize = 16 << 20;

/// That interval is chosen so that the states grow by about this fraction of the capacity, at their recent rate.
const UNSEEN_GROWTH_DIVISOR: usize = 4;

/// Maximum factor between two consecutive intervals.
const INTERVAL_FACTOR_MAX: usize = 8;

/// One call saves states of about this size, because a reply is copied several times.
const SAVED_BYTES_PER_CALL: usize = 1 << 20;

thread_local! {
    /// The number of the last cache. Number 0 is for functions that cache nothing.
    static LAST_NUMBER: Cell<u64> = const { Cell::new(0) };
}

/// Returns the number of a new cache.
pub(super) fn next_number() -> u64 {
    LAST_NUMBER.set(LAST_NUMBER.get() + 1);
    LAST_NUMBER.get()
}

struct Entry {
    key: Rc<str>,
    /// The size of its state when that was last encoded, or 0 if it had none.
    state_bytes: usize,
    /// The size of its events since then.
    unsaved_bytes: usize,
}

/// The keys whose states a language holds for one operator.
#[derive(Default)]
pub(super) struct Decoded {
    pub number: u64,
    capacity_bytes: usize,
    /// Whether the capacity rests on the host's promise to report when memory gets scarce.
    pub is_growing: bool,
    entries: Vec<Entry>,
    places: HashMap<Rc<str>, usize, RandomState>,
    /// The size of the entries, without named states.
    entry_bytes: usize,
    /// The size of the named states, as the language last reported it.
    pub named_bytes: usize,
    missed_bytes: usize,
    /// The places of the entries that have had events since their states were encoded.
    unsaved: Vec<usize>,
    /// The size of those events.
    unsaved_bytes: usize,
    interval_bytes: usize,
}

impl Decoded {
    /// `memory_bytes` is what the host allows for caches, or 0 if it has not said so.
    pub fn new(memory_bytes: usize, expires: bool) -> Self {
        let allowed_bytes = if memory_bytes == 0 { SAFE_CAPACITY_BYTES } else { memory_bytes / DECODED_FACTOR };
        let capacity_bytes = if expires { allowed_bytes.min(EXPIRING_CAPACITY_BYTES) } else { allowed_bytes };
        Self {
            number: next_number(),
            capacity_bytes,
            is_growing: capacity_bytes > SAFE_CAPACITY_BYTES,
            interval_bytes: INTERVAL_BYTES_MIN,
            ..Self::default()
        }
    }

    /// Makes the current size the capacity. The states have to be saved first, so that their size is known.
    pub fn stop_growing(&mut self) {
        self.is_growing = false;
        self.capacity_bytes = self.capacity_bytes.min(self.bytes().max(SAFE_CAPACITY_BYTES));
        self.interval_bytes = INTERVAL_BYTES_MIN;
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub const fn bytes(&self) -> usize {
        self.entry_bytes + self.named_bytes
    }

    pub fn place_of(&self, key: &str) -> Option<usize> {
        self.places.get(key).copied()
    }

    pub fn key_at(&self, place: usize) -> Option<&str> {
        self.entries.get(place).map(|entry| &*entry.key)
    }

    /// Like [`Self::place_of`], for a key whose stored state is absent. If the language still has a state for it, that has
    /// expired. Its entry is then never used again, and the key needs a new one.
    pub fn place_without_state(&mut self, key: &str) -> Option<usize> {
        let place = self.place_of(key)?;
        if self.entries[place].state_bytes == 0 {
            return Some(place);
        }

        self.places.remove(key);
        None
    }

    /// Appends a key unless the cache is full. Once it has refused a key, it refuses the other keys of that call too.
    pub fn offer(&mut self, key: &str, state_bytes: usize) {
        let bytes = OVERHEAD_BYTES + key.len() + state_bytes;
        if self.bytes() >= self.capacity_bytes {
            self.missed_bytes += bytes;
            return;
        }

        let key: Rc<str> = key.into();
        self.places.insert(Rc::clone(&key), self.entries.len());
        self.entries.push(Entry { key, state_bytes, unsaved_bytes: 0 });
        self.entry_bytes += bytes;
    }

    /// Notes an event, which may change the state of its key.
    pub fn note_event(&mut self, place: usize, record_bytes: usize) {
        let Some(entry) = self.entries.get_mut(place) else { return };
        if entry.unsaved_bytes == 0 {
            self.unsaved.push(place);
        }

        entry.unsaved_bytes += OVERHEAD_BYTES + record_bytes;
        self.unsaved_bytes += OVERHEAD_BYTES + record_bytes;
    }

    pub const fn has_unsaved(&self) -> bool {
        self.unsaved_bytes > 0
    }

    /// Returns whether the states have to be encoded to learn their size.
    pub const fn needs_measuring(&self) -> bool {
        self.unsaved_bytes >= self.interval_bytes
    }

    pub const fn needs_emptying(&self) -> bool {
        self.bytes() > self.capacity_bytes + OVERFLOW_BYTES_MAX
            || self.missed_bytes / MISSED_FACTOR_MAX > self.capacity_bytes
    }

    /// Returns the `save` of each call that is needed to save all changes. They descend, and the last one is 0.
    pub fn plan_saves(&mut self) -> Vec<usize> {
        self.unsaved.sort_unstable();

        let mut firsts = Vec::new();
        let mut bytes = 0;
        for place in self.unsaved.drain(..).rev() {
            if bytes >= SAVED_BYTES_PER_CALL {
                firsts.push(place + 1);
                bytes = 0;
            }

            // A state may have kept its events.
            let entry = &mut self.entries[place];
            bytes += entry.state_bytes.max(std::mem::take(&mut entry.unsaved_bytes));
        }
        firsts.push(0);
        firsts
    }

    /// Notes the new size of a saved state, if its key was admitted.
    pub fn resize(&mut self, place: usize, state: &str) {
        let Some(entry) = self.entries.get_mut(place) else { return };
        let state_bytes = if state == "null" { 0 } else { state.len() };
        self.entry_bytes = self.entry_bytes - entry.state_bytes + state_bytes;
        entry.state_bytes = state_bytes;
    }

    /// Notes that all changes have been saved. `earlier_bytes` is the size that the cache seemed to have before.
    pub fn note_saved(&mut self, earlier_bytes: usize) {
        // A save for a checkpoint may come too early to say anything about the rate of growth.
        if self.needs_measuring() {
            let unseen_bytes = self.capacity_bytes / UNSEEN_GROWTH_DIVISOR;
            let growth = self.bytes().saturating_sub(earlier_bytes).max(unseen_bytes / INTERVAL_FACTOR_MAX + 1);
            let interval = self.unsaved_bytes as u64 * unseen_bytes as u64 / growth as u64;

            let interval_max = INTERVAL_BYTES_MAX.min(2 * self.capacity_bytes);
            self.interval_bytes = (interval.min(interval_max as u64) as usize).max(INTERVAL_BYTES_MIN);
        }
        self.unsaved_bytes = 0;
    }

    /// Forgets all entries, which must have been saved.
    pub fn clear(&mut self) {
        self.entries.clear();
        self.places.clear();
        self.entry_bytes = 0;
        self.named_bytes = 0;
        self.missed_bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// Offers keys whose states have 1 MiB each.
    fn offer(cache: &mut Decoded, keys: std::ops::Range<usize>) {
        for key in keys {
            cache.offer(&key.to_string(), MIB);
        }
    }

    #[test]
    fn the_capacity_follows_the_memory_of_the_instance() {
        for (memory_bytes, admitted) in [(0, 4), (16 * MIB, 2), (128 * MIB, 16)] {
            let mut cache = Decoded::new(memory_bytes, false);
            offer(&mut cache, 0..100);
            assert_eq!(cache.len(), admitted);
        }
    }

    #[test]
    fn a_cache_that_has_stopped_growing_keeps_its_size() {
        for (before, admitted) in [(1, 4), (9, 9)] {
            let mut cache = Decoded::new(128 * MIB, false);
            offer(&mut cache, 0..before);
            cache.stop_growing();

            offer(&mut cache, before..20);
            assert_eq!(cache.len(), admitted);
            assert!(!cache.needs_emptying());

            cache.clear();
            offer(&mut cache, 0..20);
            assert_eq!(cache.len(), admitted);
        }
    }

    #[test]
    fn large_changes_are_saved_in_several_calls() {
        let mut cache = Decoded::new(128 * MIB, false);
        offer(&mut cache, 0..10);
        for place in [5, 2, 9, 5] {
            cache.note_event(place, 10);
        }

        assert_eq!(cache.plan_saves(), [6, 3, 0]);
        assert_eq!(cache.plan_saves(), [0]);
    }
}
