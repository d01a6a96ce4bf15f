//! The timers of windows that share panes.

use std::collections::BTreeMap;

use crate::data::Data;
use crate::host::Clock;
use crate::state::slots::sort_and_dedup;
use crate::state::store::KeyedStore;

/// Target size of a batch of timers, in bytes.
const BATCH_BYTES: usize = 64 * 1024;
/// Maximum number of timers held back from the host. Each takes about four bytes.
const HELD_MAX: usize = 1 << 18;

/// Event-time timers without namespaces. They stay in the guest until a flush or until a size limit is reached. Most
/// have fired by then. A timer that is set twice may fire twice.
#[derive(Default)]
pub(crate) struct HeldTimers {
    slots: BTreeMap<i64, Vec<u32>>,
    /// The most recently set timestamp and its key slots. Consecutive keys often set the same timestamp.
    last: (i64, Vec<u32>),
    count: usize,
    /// Whether timers are held only until the end of a call.
    is_eager: bool,
}

impl HeldTimers {
    pub fn new(is_eager: bool) -> Self {
        Self { is_eager, ..Self::default() }
    }

    #[inline]
    pub fn set(&mut self, timestamp: i64, slot: u32) {
        if self.last.0 != timestamp {
            self.put_last_away();
            self.last.0 = timestamp;
        }
        self.last.1.push(slot);
        self.count += 1;
    }

    #[inline(never)]
    fn put_last_away(&mut self) {
        let (timestamp, slots) = &mut self.last;
        if !slots.is_empty() {
            self.slots.entry(*timestamp).or_default().append(slots);
        }
    }

    /// Takes the earliest timers, if they are at or before a timestamp.
    pub fn take_first(&mut self, up_to: i64) -> Option<(i64, Vec<u32>)> {
        self.put_last_away();
        let first = self.slots.first_entry().filter(|first| *first.key() <= up_to)?;
        let (timestamp, mut slots) = first.remove_entry();
        self.count -= slots.len();
        sort_and_dedup(&mut slots);
        Some((timestamp, slots))
    }

    /// Returns whether the timers have to be sent to the host.
    pub fn is_full(&self) -> bool {
        self.count > HELD_MAX || (self.is_eager && self.count > 0)
    }

    /// Sends all timers to the host and forgets them.
    pub fn send<K: Data>(&mut self, store: &KeyedStore<K>, node: u32) {
        let backing = store.backing();
        let mut batch = backing.batch(true);
        while let Some((timestamp, slots)) = self.take_first(i64::MAX) {
            // Skip removed keys. A key may be gone if the host has already delivered a duplicate of its timer.
            for slot in slots.into_iter().filter(|slot| store.key_of(*slot).is_some()) {
                backing.with_key(slot, |key| batch.row(timestamp, key, &[1]));
                if batch.size_bytes() >= BATCH_BYTES {
                    backing.host.set_timers(node, Clock::EventTime, batch.finish());
                    batch.clear();
                }
            }
        }
        if !batch.is_empty() {
            backing.host.set_timers(node, Clock::EventTime, batch.finish());
        }
    }
}
