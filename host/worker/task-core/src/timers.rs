//! The timers of one subtask. Flink's `InternalTimerService`.
//!
//! A timer is identified by operator, clock, key, namespace and timestamp, so setting it twice has no effect. Due
//! timers are taken out in chunks. Timers that a callback sets or deletes affect the next chunk; within the chunk that
//! is being delivered, the SDK applies them.
//!
//! These timers are in memory. The disk backend takes them over when they or the state have grown large.

mod queue;

use std::collections::{BTreeMap, BTreeSet};

use millrace_types::{EventTime, NodeId, Timer, TimerClock, TimerUpdate};

use crate::error::TimerError;
use queue::{Queue, cost};

/// Maximum total size of the keys and namespaces in one chunk of due timers, in bytes, unless a single timer exceeds
/// it.
pub const TIMER_CHUNK_BYTES_MAX: usize = 1024 * 1024;

/// Limits on the timers of one subtask.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimerLimits {
    /// Maximum total size, in bytes: keys and namespaces, and about 80 bytes per timer.
    pub bytes_max: u64,
}

impl Default for TimerLimits {
    fn default() -> Self {
        Self { bytes_max: 1024 * 1024 * 1024 }
    }
}

/// The timers of all operators of one subtask.
#[derive(Debug)]
pub struct TimerService {
    limits: TimerLimits,
    queues: BTreeMap<(NodeId, TimerClock), Queue>,
    /// Operators that have finished. Their timers never fire.
    closed: BTreeSet<NodeId>,
    bytes: u64,
    /// Whether changes are tracked.
    tracking: bool,
}

impl TimerService {
    /// Returns a service without timers.
    pub fn new(limits: TimerLimits) -> Self {
        Self { limits, queues: BTreeMap::new(), closed: BTreeSet::new(), bytes: 0, tracking: false }
    }

    /// Returns the number of timers that are set.
    pub fn len(&self) -> usize {
        self.queues.values().map(Queue::len).sum()
    }

    /// Returns the memory that the timers take, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns whether no timer is set.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Sets a timer. If it is due already, it fires with the next watermark, or immediately for processing time. Has no
    /// effect if it is already set or the operator has finished.
    pub fn set(
        &mut self,
        node: NodeId,
        clock: TimerClock,
        timestamp: EventTime,
        key: &[u8],
        namespace: &[u8],
    ) -> Result<(), TimerError> {
        if self.closed.contains(&node) {
            return Ok(());
        }
        let tracking = self.tracking;
        let cost = self.queue(node, clock).set(timestamp, key, namespace, tracking);
        self.grow(node, cost)
    }

    /// Sets a timer from a snapshot, like [`Self::set`], but does not track it as a change.
    pub fn restore(&mut self, node: NodeId, timer: &Timer) -> Result<(), TimerError> {
        let queue = self.queue(node, timer.clock());
        let cost = queue.set(timer.timestamp(), timer.key(), timer.namespace(), false);
        self.grow(node, cost)
    }

    fn queue(&mut self, node: NodeId, clock: TimerClock) -> &mut Queue {
        self.queues.entry((node, clock)).or_insert_with(|| Queue::new(clock))
    }

    fn grow(&mut self, node: NodeId, cost: Option<u64>) -> Result<(), TimerError> {
        self.bytes += cost.unwrap_or_default();
        if cost.is_some() && self.bytes > self.limits.bytes_max {
            return Err(TimerError::TooLarge { node, max: self.limits.bytes_max });
        }
        Ok(())
    }

    /// Deletes a timer. Has no effect if it is not set.
    pub fn delete(&mut self, node: NodeId, clock: TimerClock, timestamp: EventTime, key: &[u8], namespace: &[u8]) {
        let queue = self.queues.get_mut(&(node, clock));
        if let Some(timer) = queue.and_then(|queue| queue.delete(timestamp, key, namespace, self.tracking)) {
            self.bytes -= cost(&timer);
        }
    }

    /// Removes and returns the operator's timers with a timestamp of `upto` or less, ordered by timestamp, then by key:
    /// at most `count_max` of them and about [`TIMER_CHUNK_BYTES_MAX`], but at least one if any is due. An empty result
    /// means that there are no more.
    pub fn due(&mut self, node: NodeId, clock: TimerClock, upto: EventTime, count_max: usize) -> Vec<Timer> {
        let mut chunk = Vec::new();
        let Some(queue) = self.queues.get_mut(&(node, clock)) else {
            return chunk;
        };
        let mut chunk_bytes = 0;
        while chunk.len() < count_max.max(1) && chunk_bytes < TIMER_CHUNK_BYTES_MAX {
            let Some(timer) = queue.pop(upto, self.tracking) else { break };
            chunk_bytes += timer.byte_len();
            self.bytes -= cost(&timer);
            chunk.push(timer);
        }
        chunk
    }

    /// Turns change tracking on or off, and discards the changes tracked so far.
    pub fn set_tracking(&mut self, tracking: bool) {
        self.tracking = tracking;
        self.queues.values_mut().for_each(Queue::forget_changes);
    }

    /// Takes each operator's timer changes since the last call, or since tracking began. Omits timers that were both
    /// set and fired in that period.
    pub fn take_changes(&mut self) -> BTreeMap<NodeId, Vec<TimerUpdate>> {
        self.updates(Queue::take_changes)
    }

    /// Returns all timers by operator, for a full snapshot. Discards the tracked changes.
    pub fn take_all(&mut self) -> BTreeMap<NodeId, Vec<TimerUpdate>> {
        self.updates(|queue| {
            queue.forget_changes();
            queue.timers().map(|timer| TimerUpdate { timer, set: true }).collect()
        })
    }

    /// Returns an operator's timers of one clock, in any order.
    pub fn all(&self, node: NodeId, clock: TimerClock) -> impl Iterator<Item = Timer> {
        self.queues.get(&(node, clock)).into_iter().flat_map(Queue::timers)
    }

    fn updates(&mut self, mut take: impl FnMut(&mut Queue) -> Vec<TimerUpdate>) -> BTreeMap<NodeId, Vec<TimerUpdate>> {
        let mut updates = BTreeMap::<_, Vec<_>>::new();
        for ((node, _), queue) in &mut self.queues {
            let mut taken = take(queue);
            updates.entry(*node).and_modify(|earlier| earlier.append(&mut taken)).or_insert(taken);
        }
        updates.retain(|_, updates| !updates.is_empty());
        updates
    }

    /// Returns the operator with the earliest processing-time timer, and the timer's time. The first operator wins a
    /// tie.
    pub fn next_processing_time(&mut self) -> Option<(NodeId, EventTime)> {
        let queues = self.queues.iter_mut().filter(|((_, clock), _)| *clock == TimerClock::ProcessingTime);
        let firsts = queues.filter_map(|((node, _), queue)| Some((*node, queue.first()?)));
        firsts.min_by_key(|(_, timestamp)| *timestamp)
    }

    pub fn is_closed(&self, node: NodeId) -> bool {
        self.closed.contains(&node)
    }

    /// Removes and returns all timers, without tracking that.
    pub fn drain(&mut self) -> Vec<(NodeId, Timer)> {
        self.bytes = 0;
        let queues = std::mem::take(&mut self.queues);
        queues.iter().flat_map(|((node, _), queue)| queue.timers().map(|timer| (*node, timer))).collect()
    }

    /// Drops all timers of a finished operator, and ignores any timers that it sets later.
    pub fn close(&mut self, node: NodeId) {
        self.closed.insert(node);
        for clock in [TimerClock::EventTime, TimerClock::ProcessingTime] {
            if let Some(queue) = self.queues.get_mut(&(node, clock)) {
                self.bytes -= queue.close(self.tracking);
            }
        }
    }
}
