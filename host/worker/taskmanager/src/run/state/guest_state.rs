//! Passes the calls for timers to the service in memory, or to the disk store.
//!
//! Invariant: once the backend has spilled, the timer service is empty.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_state::{BackendOptions, Journal, KeyedBackend, SealedOperator, StateError, StateId, TimerKey};
use millrace_task_core::{TimerLimits, TimerService};
use millrace_types::{EventTime, Failure, NodeId, STATE_HEAP_OPTION, TIMERS_OPTION, Timer, TimerClock, format_bytes};
use millrace_wire::BatchView;

use crate::allowance::StateSize;
use crate::run::disk::TaskDisk;
use crate::run::snapshot::OperatorParts;

/// With the backend `hashmap`, state that waits for its first watermark gets this multiple of the memory of `disk`.
const BACKFILL_MEMORY_FACTOR: u64 = 2;

/// What to do about state that has taken half of its memory.
pub(crate) enum Overflow {
    Spill,
    Warn(String),
}

pub(crate) struct GuestState {
    pub backend: KeyedBackend,
    pub timers: TimerService,
    pub uids: BTreeMap<NodeId, String>,
    /// Set during a careful call.
    pub journal: Option<Journal>,
    /// `None` if the state must stay in memory.
    pub disk: Option<Arc<TaskDisk>>,
    /// The memory for state and for timers, in bytes; `None` after their overflow.
    room: Option<(u64, u64)>,
    /// The size at which state with timers moves to disk while no watermark has arrived, in bytes.
    backfill_bytes_max: Option<u64>,
}

impl GuestState {
    pub fn new(
        options: BackendOptions,
        limits: &TimerLimits,
        uids: BTreeMap<NodeId, String>,
        disk: Option<Arc<TaskDisk>>,
    ) -> Self {
        let memory = disk.as_ref().map_or(u64::MAX, |disk| disk.options.memory_bytes);
        let room = Some((memory.min(options.limits.total_bytes_max), memory.min(limits.bytes_max)));
        let timers =
            TimerService::new(if disk.is_some() { TimerLimits { bytes_max: u64::MAX } } else { limits.clone() });
        Self { backend: KeyedBackend::open(options), timers, uids, journal: None, disk, room, backfill_bytes_max: None }
    }

    /// Returns state of the backend `hashmap` whose watermark waits for unread splits. Its size depends on how long that
    /// takes, which the user cannot choose, so it moves to disk instead of failing. `quota_bytes` is the memory that the
    /// tenant's quota leaves for it.
    pub fn behind_held_watermark(
        mut options: BackendOptions,
        limits: &TimerLimits,
        uids: BTreeMap<NodeId, String>,
        disk: Arc<TaskDisk>,
        quota_bytes: u64,
    ) -> Self {
        let room = Some((options.limits.total_bytes_max.min(quota_bytes), limits.bytes_max.min(quota_bytes)));
        let backfill_bytes_max = Some(disk.options.memory_bytes.saturating_mul(BACKFILL_MEMORY_FACTOR));
        // The state moves only between two writes, so the last one may exceed a small limit.
        options.limits.total_bytes_max = options.limits.total_bytes_max.max(disk.options.memory_bytes);
        Self { room, backfill_bytes_max, ..Self::new(options, limits, uids, Some(disk)) }
    }

    fn is_large_backfill(&self) -> bool {
        let Some(bytes_max) = self.backfill_bytes_max else { return false };
        self.backend.total_bytes() + self.timers.bytes() > bytes_max
            && self.uids.keys().any(|node| self.timers.all(*node, TimerClock::EventTime).next().is_some())
    }

    pub fn get(&mut self, state: StateId, keys: &BatchView) -> Result<Bytes, StateError> {
        match &mut self.journal {
            Some(journal) => journal.get(&mut self.backend, state, keys),
            None => self.backend.get(state, keys),
        }
    }

    pub fn scan(
        &mut self,
        state: StateId,
        prefix: &[u8],
        after: Option<&[u8]>,
        bytes_max: u32,
    ) -> Result<Bytes, StateError> {
        match &mut self.journal {
            Some(journal) => journal.scan(&mut self.backend, state, (prefix, after), bytes_max),
            None => self.backend.scan(state, prefix, after, bytes_max),
        }
    }

    pub fn put(&mut self, state: StateId, changes: &BatchView) -> Result<(), StateError> {
        if let Some(journal) = &mut self.journal {
            journal.before_put(&mut self.backend, state, changes)?;
        }
        self.backend.put(state, changes)
    }

    pub fn size(&mut self) -> StateSize {
        let disk = self.backend.disk().map_or(0, |disk| disk.bytes());
        StateSize { memory: self.backend.total_bytes() + self.timers.bytes(), disk }
    }

    /// Returns whether files of this length are better read in place than loaded. Their entries take about four times
    /// as much in memory.
    pub fn is_large(&self, stored_bytes: u64) -> bool {
        self.disk.is_some() && self.room.is_none_or(|(bytes, _)| stored_bytes > bytes / 8)
    }

    pub fn overflow(&mut self) -> Option<Overflow> {
        if self.room.is_some() && self.is_large_backfill() {
            return Some(Overflow::Spill);
        }

        let (what, bytes, option) = match self.room? {
            (bytes, _) if self.backend.exceeds(bytes / 2) => ("state has", bytes, STATE_HEAP_OPTION),
            (_, bytes) if self.timers.bytes() > bytes / 2 => ("timers have", bytes, TIMERS_OPTION),
            _ => return None,
        };
        self.room = None;
        let warning = format!(
            "the task's {what} taken half of the {} at which the job fails: take a savepoint and run the job with \
             -D state.backend.type=disk, which keeps state and timers on disk, or raise {option}",
            format_bytes(bytes)
        );
        Some(if self.disk.is_some() { Overflow::Spill } else { Overflow::Warn(warning) })
    }

    /// Keeps keyed state and timers on disk from now on. Blocks.
    pub fn spill(&mut self) -> Result<(), Failure> {
        let Some(disk) = &self.disk else { return Ok(()) };
        self.room = None;
        self.backend.spill(&disk.options, Arc::clone(disk) as _)?;
        self.timers.drain().iter().try_for_each(|(node, timer)| self.change_timer(*node, TimerKey::of(timer), true))
    }

    #[inline]
    pub fn change_timer(&mut self, node: NodeId, timer: TimerKey<'_>, is_set: bool) -> Result<(), Failure> {
        let TimerKey { clock, timestamp, key, namespace } = timer;
        match self.backend.disk() {
            Some(_) if self.timers.is_closed(node) => {}
            Some(disk) => disk.change_timer(&self.uids[&node], timer, is_set)?,
            None if is_set => self.timers.set(node, clock, timestamp, key, namespace)?,
            None => self.timers.delete(node, clock, timestamp, key, namespace),
        }
        Ok(())
    }

    /// Returns false only if no timer is due.
    pub fn may_have_due(&mut self, node: NodeId, clock: TimerClock, upto: EventTime) -> bool {
        self.backend
            .disk()
            .is_none_or(|disk| disk.earliest_timer(&self.uids[&node], clock).is_some_and(|at| at <= upto))
    }

    pub fn due_timers(
        &mut self,
        node: NodeId,
        clock: TimerClock,
        upto: EventTime,
        count_max: usize,
    ) -> Result<Vec<Timer>, Failure> {
        if clock == TimerClock::EventTime {
            self.backfill_bytes_max = None;
        }
        match self.backend.disk() {
            Some(disk) => Ok(disk.due_timers(&self.uids[&node], clock, upto, count_max)?),
            None => Ok(self.timers.due(node, clock, upto, count_max)),
        }
    }

    /// Returns some timers of an operator, with a limit for each clock, and leaves them set.
    pub fn some_timers(&mut self, node: NodeId, count_max: usize) -> Result<Vec<Timer>, Failure> {
        let mut found = Vec::new();
        for clock in [TimerClock::EventTime, TimerClock::ProcessingTime] {
            if self.backend.disk().is_none() {
                found.extend(self.timers.all(node, clock).take(count_max));
                continue;
            }
            for timer in self.due_timers(node, clock, EventTime::MAX, count_max)? {
                self.change_timer(node, TimerKey::of(&timer), true)?;
                found.push(timer);
            }
        }
        Ok(found)
    }

    /// Returns when to ask for processing-time timers next, and of which operator.
    pub fn next_processing_time(&mut self) -> Option<(NodeId, EventTime)> {
        let Some(disk) = self.backend.disk() else { return self.timers.next_processing_time() };
        let earliest = self
            .uids
            .iter()
            .filter_map(|(node, uid)| Some((*node, disk.earliest_timer(uid, TimerClock::ProcessingTime)?)));
        earliest.min_by_key(|(_, at)| *at)
    }

    /// Drops the timers of a finished operator, and ignores its later ones.
    pub fn close_timers(&mut self, node: NodeId) {
        self.timers.close(node);
        if let Some(disk) = self.backend.disk() {
            disk.drop_timers(&self.uids[&node]);
        }
    }

    /// Returns the state of the operators at a barrier, by uid.
    pub fn seal(&mut self) -> Result<BTreeMap<String, OperatorParts>, Failure> {
        let timers = if self.backend.base_due() { self.timers.take_all() } else { self.timers.take_changes() };
        let timers = timers.into_iter().map(|(node, updates)| (self.uids[&node].clone(), updates));
        let parts = self.backend.seal(timers.collect())?.into_iter().map(|(uid, operator)| {
            let SealedOperator { mut segment, fingerprints, operator_state } = operator;
            let on_disk = segment.take_if(|segment| segment.files().is_some());
            (
                uid,
                OperatorParts {
                    sealed: Vec::from_iter(segment),
                    on_disk,
                    fingerprints,
                    operator_state,
                    ..OperatorParts::default()
                },
            )
        });
        Ok(parts.collect())
    }
}
