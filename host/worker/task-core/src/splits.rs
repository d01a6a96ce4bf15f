//! The watermark of an operator whose records come from several splits: the minimum over the splits. Flink's
//! `WatermarkOutputMultiplexer`.
//!
//! Invariants:
//! - The operator's watermark never decreases. If a new or reactivated split has a lower watermark, the operator's
//!   watermark stays unchanged until that split has caught up.
//! - Idle splits hold nothing back, and ended splits are removed. The operator is idle while all its splits are idle.
//!   An operator without splits becomes idle after the idle timeout.
//! - When the last split becomes idle, the watermark rises to the minimum of the splits that have ever had one.
//! - A split becomes idle if reading it yields no output for the idle timeout. The timeout is paused while the split
//!   has more records but waits for its turn, and begins only when a read has found its source ready.
//!
//! Times are milliseconds of any monotonic clock.

use std::collections::BTreeMap;

use millrace_types::{EventTime, MIN_EVENT_TIME};

/// Effect of an event on the operator. Apply a change to active before the watermark, and a change to idle after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SplitProgress {
    /// The operator's watermark, if it has advanced.
    pub watermark: Option<EventTime>,
    /// Whether the operator is idle from now on, if that has changed.
    pub idle: Option<bool>,
}

/// Idle timeout of a silent split, or of an operator without splits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IdleTimer {
    /// It never becomes idle.
    Endless,
    /// It becomes idle at this time.
    Until(u64),
    /// The timeout is paused, with this much time left.
    Paused(u64),
    /// It is idle.
    Over,
}

#[derive(Debug, Clone)]
struct Split {
    watermark: EventTime,
    idle_timer: IdleTimer,
    was_ready: bool,
}

/// Combines the watermarks of an operator's splits.
#[derive(Debug, Clone)]
pub struct SplitWatermarks {
    splits: BTreeMap<u32, Split>,
    watermark: EventTime,
    idle: bool,
    idle_timeout_ms: Option<u64>,
    /// Applies while there are no splits.
    without_splits: IdleTimer,
    /// The highest watermark of the splits that have ended.
    highest_ended: EventTime,
}

impl SplitWatermarks {
    /// Returns the state of an operator without splits. `idle_timeout_ms` is the time without output after which a
    /// split is idle; `None` for never.
    pub fn new(idle_timeout_ms: Option<u64>, now_ms: u64) -> Self {
        let mut watermarks = Self {
            splits: BTreeMap::new(),
            watermark: MIN_EVENT_TIME,
            idle: false,
            idle_timeout_ms,
            without_splits: IdleTimer::Endless,
            highest_ended: MIN_EVENT_TIME,
        };
        watermarks.without_splits = watermarks.counting_from(now_ms);
        watermarks
    }

    /// Adds a split that has no watermark yet and waits for its first read. Has no effect on a known split.
    pub fn add(&mut self, split: u32) -> SplitProgress {
        let idle_timer = self.idle_timeout_ms.map_or(IdleTimer::Endless, IdleTimer::Paused);
        self.splits.entry(split).or_insert(Split { watermark: MIN_EVENT_TIME, idle_timer, was_ready: false });
        self.combine()
    }

    /// Removes a split that has ended.
    pub fn remove(&mut self, split: u32, now_ms: u64) -> SplitProgress {
        self.highest_ended = self.highest_ended.max(self.of_split(split));
        if self.splits.remove(&split).is_some() && self.splits.is_empty() {
            // An idle operator stays idle.
            self.without_splits = if self.idle { IdleTimer::Over } else { self.counting_from(now_ms) };
        }
        self.combine()
    }

    /// Marks the operator as idle at once if it has no splits, since it may never get any. A new split reactivates it.
    pub fn rest(&mut self) -> SplitProgress {
        if self.splits.is_empty() {
            self.without_splits = IdleTimer::Over;
        }
        self.combine()
    }

    /// Resumes a split's idle timeout, because the reader starts to read the split.
    pub fn read_begins(&mut self, split: u32, now_ms: u64) {
        if let Some(Split { idle_timer, .. }) = self.splits.get_mut(&split)
            && let IdleTimer::Paused(left_ms) = *idle_timer
        {
            *idle_timer = IdleTimer::Until(now_ms.saturating_add(left_ms));
        }
    }

    /// Begins a split's idle timeout again after each read, up to the first one that finds its source ready.
    pub fn polled(&mut self, split: u32, is_ready: bool, now_ms: u64) {
        if let (Some(split), Some(timeout_ms)) = (self.splits.get_mut(&split), self.idle_timeout_ms)
            && !split.was_ready
        {
            split.was_ready = is_ready;
            split.idle_timer = if is_ready {
                IdleTimer::Until(now_ms.saturating_add(timeout_ms))
            } else {
                IdleTimer::Paused(timeout_ms)
            };
        }
    }

    /// Pauses a split's idle timeout, because the reader stops reading although the split has more records.
    pub fn read_ends(&mut self, split: u32, now_ms: u64) {
        if let Some(Split { idle_timer, .. }) = self.splits.get_mut(&split)
            && let IdleTimer::Until(at_ms) = *idle_timer
        {
            *idle_timer = IdleTimer::Paused(at_ms.saturating_sub(now_ms));
        }
    }

    /// Notes that the operator emitted something for a split, which is therefore not idle. Output for an ended split
    /// counts only if no splits are left.
    pub fn note_activity(&mut self, split: Option<u32>, now_ms: u64) -> SplitProgress {
        let idle_timer = self.counting_from(now_ms);
        if self.splits.is_empty() {
            self.without_splits = idle_timer;
        } else if let Some(split) = split.and_then(|split| self.splits.get_mut(&split)) {
            split.idle_timer = idle_timer;
        }
        self.combine()
    }

    /// Applies a watermark that the operator emitted for a split, if it exceeds the split's last watermark. A watermark
    /// for an ended split counts only if no splits are left.
    pub fn emitted(&mut self, split: Option<u32>, watermark: EventTime) -> SplitProgress {
        if self.splits.is_empty() {
            let rises = watermark > self.watermark;
            self.watermark = self.watermark.max(watermark);
            return SplitProgress { watermark: rises.then_some(watermark), idle: None };
        }
        if let Some(split) = split.and_then(|split| self.splits.get_mut(&split)) {
            split.watermark = split.watermark.max(watermark);
        }
        self.combine()
    }

    /// Returns the highest watermark that any split has had.
    pub fn highest(&self) -> EventTime {
        self.splits.values().map(|split| split.watermark).fold(self.highest_ended, EventTime::max)
    }

    /// Returns when the next split, or the operator, becomes idle.
    pub fn next_deadline_ms(&self) -> Option<u64> {
        let until = |idle_timer: &IdleTimer| if let IdleTimer::Until(at_ms) = idle_timer { Some(*at_ms) } else { None };
        if self.splits.is_empty() {
            return until(&self.without_splits);
        }
        self.splits.values().filter_map(|split| until(&split.idle_timer)).min()
    }

    /// Marks each split as idle if its timeout has passed.
    pub fn on_time(&mut self, now_ms: u64) -> SplitProgress {
        let expire = |idle_timer: &mut IdleTimer| {
            if matches!(*idle_timer, IdleTimer::Until(at_ms) if at_ms <= now_ms) {
                *idle_timer = IdleTimer::Over;
            }
        };
        if self.splits.is_empty() {
            expire(&mut self.without_splits);
        }
        self.splits.values_mut().for_each(|split| expire(&mut split.idle_timer));
        self.combine()
    }

    /// Returns the splits that are not idle.
    pub fn active(&self) -> impl Iterator<Item = u32> {
        self.splits.iter().filter(|(_, split)| split.idle_timer != IdleTimer::Over).map(|(split, _)| *split)
    }

    /// Returns the split that determines the operator's watermark.
    pub fn slowest(&self) -> Option<u32> {
        let active = self.splits.iter().filter(|(_, split)| split.idle_timer != IdleTimer::Over);
        active.min_by_key(|(_, split)| split.watermark).map(|(id, _)| *id)
    }

    /// Returns the highest watermark of the splits that have ended.
    pub fn highest_ended(&self) -> EventTime {
        self.highest_ended
    }

    /// Returns the watermark of a split.
    pub fn of_split(&self, split: u32) -> EventTime {
        self.splits.get(&split).map_or(MIN_EVENT_TIME, |split| split.watermark)
    }

    fn counting_from(&self, now_ms: u64) -> IdleTimer {
        self.idle_timeout_ms
            .map_or(IdleTimer::Endless, |timeout_ms| IdleTimer::Until(now_ms.saturating_add(timeout_ms)))
    }

    fn combine(&mut self) -> SplitProgress {
        let active = self.splits.values().filter(|split| split.idle_timer != IdleTimer::Over);
        let mut least = active.map(|split| split.watermark).min();
        let idle = match least {
            Some(_) => false,
            None if self.splits.is_empty() => self.without_splits == IdleTimer::Over,
            None => true,
        };
        let changed = std::mem::replace(&mut self.idle, idle) != idle;

        // An empty split may become idle together with the others, and would then hold them back for good.
        if changed && idle {
            let watermarks = self.splits.values().map(|split| split.watermark);
            least = watermarks.filter(|watermark| *watermark > MIN_EVENT_TIME).min();
        }

        let watermark = least.filter(|least| *least > self.watermark);
        self.watermark = watermark.unwrap_or(self.watermark);
        SplitProgress { watermark, idle: changed.then_some(idle) }
    }
}
