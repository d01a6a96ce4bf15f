//! Orders the timers that the host has delivered together, so that a language can handle many in one call.
//!
//! A handler may delete a timer that is due, or set one before it. The language then ends its call early (`PROTOCOL.md`).
//!
//! Invariant: timers fire in the same order as if each had a call of its own.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::hash::Hash;

use foldhash::fast::RandomState;

/// Maximum number of timers in one call of a language.
const BATCH_TIMERS_MAX: usize = 256;

/// Calls get fewer timers if their replies exceed this size, since a timer may emit all that its key has collected.
const REPLY_BYTES: usize = 256 << 10;

/// Maximum number of timers that are both set and fired in one call of the host, which has a deadline.
const ADDED_MAX: usize = 4096;

/// A time and a key.
pub(super) type Timer<K> = (i64, K);

/// The timers of one clock that fire in the current call of the host.
pub(super) struct Due<K> {
    /// The host's timers that have not fired yet, in its order.
    delivered: VecDeque<Timer<K>>,
    /// For each of those, whether it is still set.
    is_set: HashMap<Timer<K>, bool, RandomState>,
    /// The timers that handlers have set before the last delivered one.
    added: BTreeSet<Timer<K>>,
    added_fired: usize,
}

impl<K: Copy + Ord + Hash> Due<K> {
    pub fn new(delivered: Vec<Timer<K>>) -> Self {
        let is_set = delivered.iter().map(|timer| (*timer, true)).collect();
        Self { delivered: delivered.into(), is_set, added: BTreeSet::new(), added_fired: 0 }
    }

    /// Returns the timers that fire next, unless their handlers change that.
    pub fn upcoming(&self, count_max: usize) -> Vec<Timer<K>> {
        let mut timers = Vec::new();
        let mut added = self.added.iter().peekable();
        let mut added_count = self.added_fired;
        let mut delivered = self.delivered.iter().peekable();

        while timers.len() < count_max
            && let Some(&&next) = delivered.peek()
        {
            if let Some(earlier) = added.next_if(|(time, _)| *time < next.0) {
                if added_count == ADDED_MAX {
                    break;
                }
                added_count += 1;
                timers.push(*earlier);
                continue;
            }

            delivered.next();
            if self.is_set.get(&next) != Some(&false) {
                timers.push(next);
            }
        }
        timers
    }

    /// Removes the first of the upcoming timers. Their handlers' changes have to follow this call.
    pub fn remove_fired(&mut self, fired: &[Timer<K>]) {
        for timer in fired {
            let was_added = self.added.remove(timer);
            self.added_fired += usize::from(was_added);

            // This also drops the deleted timers before it.
            while let Some(&passed) = self.delivered.front().filter(|(time, _)| *time <= timer.0) {
                self.delivered.pop_front();
                self.is_set.remove(&passed);
                if passed == *timer {
                    break;
                }
            }
        }
    }

    /// Sets or deletes a timer. Returns `false` if it does not fire in this call, so that the host has to be told.
    pub fn change(&mut self, timer: Timer<K>, is_set: bool) -> bool {
        if self.delivered.back().is_none_or(|(last, _)| timer.0 > *last) {
            self.added.remove(&timer);
            return false;
        }

        if let Some(known) = self.is_set.get_mut(&timer) {
            *known = is_set;
            return true;
        }

        if is_set {
            self.added.insert(timer);
        } else {
            self.added.remove(&timer);
        }
        is_set
    }

    /// Returns the timers that are set and have not fired. The host has to deliver them in a later call.
    pub fn into_remaining(self) -> impl Iterator<Item = Timer<K>> {
        self.is_set.into_iter().filter_map(|(timer, is_set)| is_set.then_some(timer)).chain(self.added)
    }
}

/// The number of timers for a language's next call.
#[derive(Clone, Copy)]
pub(super) struct BatchSize(pub usize);

impl BatchSize {
    pub const FIRST: Self = Self(1);

    /// Returns the size after a call. Timers that a language has left over were sent in vain, so that shrinks it too.
    pub fn after(self, sent: usize, handled: usize, reply_bytes: usize) -> Self {
        let wanted = if handled < sent { handled } else { self.0.max(2 * handled) };
        let fitting = handled * REPLY_BYTES / reply_bytes.max(1);
        Self(wanted.min(fitting).clamp(1, BATCH_TIMERS_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_grow_until_a_reply_is_large_or_a_call_ends_early() {
        let grown = (0..20).fold(BatchSize::FIRST, |size, _| size.after(size.0, size.0, 100 * size.0));
        assert_eq!(grown.0, BATCH_TIMERS_MAX);

        assert_eq!(grown.after(3, 3, 300).0, BATCH_TIMERS_MAX);
        assert_eq!(grown.after(200, 7, 700).0, 7);
        assert_eq!(grown.after(200, 200, 50 * REPLY_BYTES).0, 4);
        assert_eq!(grown.after(2, 2, 50 * REPLY_BYTES).0, 1);
    }
}
