//! Timers set and deleted during a call. They go to the host in one batch when the call ends.

use std::collections::BTreeMap;

use super::backing::Backing;
use crate::host::Clock;

/// The owner of a timer within its key, as bytes: a window, for example. Empty for the timers of functions.
pub(crate) type Namespace = Vec<u8>;

/// Maximum number of timers that are both set and fired in one call. Timers that set further timers could otherwise
/// form a long chain.
const CHAINED_MAX: usize = 4096;

/// A timer: timestamp, slot and namespace.
pub(crate) type Timer = (i64, u32, Namespace);

/// The next timer to fire while due timers are delivered.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// A timer that was set during this call. Ask again after it has fired.
    Earlier(Timer),
    /// The timer that the host delivered.
    Due,
    /// No timer fires: the due timer was deleted during this call, or is deferred to a later call.
    Nothing,
}

/// Pending changes to one clock's timers. Maps each timer to `true` (set) or `false` (deleted).
#[derive(Default)]
pub(crate) struct PendingTimers {
    changes: BTreeMap<Timer, bool>,
    /// Number of fired timers that were set during this call.
    chained: usize,
}

impl PendingTimers {
    /// Sets or deletes a timer.
    pub fn change(&mut self, timestamp: i64, slot: u32, namespace: Namespace, is_set: bool) {
        self.changes.insert((timestamp, slot, namespace), is_set);
    }

    /// Returns the timer to fire next, given a due timer from the host. Earlier timers set during this call come first.
    /// If this call deleted the due timer, it does not fire. If this call set it again, it still fires only once.
    ///
    /// The host delivers timers in order and removes them on delivery. So changes to the due timer or to earlier timers
    /// need not be sent to the host.
    #[inline]
    pub fn next(&mut self, timestamp: i64, slot: u32, namespace: &[u8]) -> Next {
        if self.changes.is_empty() { Next::Due } else { self.next_of_changes(timestamp, slot, namespace) }
    }

    fn next_of_changes(&mut self, timestamp: i64, slot: u32, namespace: &[u8]) -> Next {
        while let Some(first) = self.changes.first_entry().filter(|first| first.key().0 < timestamp) {
            if *first.get() && self.chained >= CHAINED_MAX {
                // Send both timers to the host, which will deliver them in order.
                self.changes.entry((timestamp, slot, namespace.to_vec())).or_insert(true);
                return Next::Nothing;
            }
            if let (earlier, true) = first.remove_entry() {
                self.chained += 1;
                return Next::Earlier(earlier);
            }
        }
        match self.changes.remove(&(timestamp, slot, namespace.to_vec())) {
            Some(false) => Next::Nothing,
            Some(true) | None => Next::Due,
        }
    }

    /// Sends all changes to the host.
    pub fn send(&mut self, backing: &Backing, node: u32, clock: Clock) {
        self.chained = 0;
        if self.changes.is_empty() {
            return;
        }
        let mut batch = backing.batch(true);
        for ((timestamp, slot, namespace), is_set) in &self.changes {
            batch.begin_row(*timestamp);
            backing.with_key(*slot, |key| batch.key(|out| out.extend_from_slice(key)));
            batch.payload().push(u8::from(*is_set));
            batch.payload().extend_from_slice(namespace);
            batch.end_row();
        }
        backing.host.set_timers(node, clock, batch.finish());
        self.changes.clear();
    }
}
