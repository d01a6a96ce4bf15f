//! Limits the rate of a subtask's watermarks on a wide exchange. Each watermark goes to every channel, so their cost
//! grows with the square of the parallelism.
//!
//! Invariants:
//! - A watermark is held for at most one interval, and only a newer one replaces it.
//! - Holding a watermark never lets a consumer's watermark advance further, so it makes no row late.

use std::time::Duration;

use millrace_types::EventTime;
use tokio::time::Instant;

/// An exchange is wide if a producing subtask has more channels than this.
pub(crate) const NARROW_CHANNELS_MAX: usize = 16;

/// Number of watermarks that may follow each other without delay after a pause. Sparse input comes in small groups.
pub(crate) const BURST_MAX: u32 = 3;

/// Longer intervals are shortened to this.
const INTERVAL_MAX: Duration = Duration::from_hours(1);

#[derive(Debug)]
pub(crate) struct WatermarkLimit {
    /// Zero if there is no limit.
    interval: Duration,
    /// When a whole burst is allowed again. Each watermark adds an interval; `None` before the first one.
    recovers_at: Option<Instant>,
    /// The newest watermark that was not sent, and when it is due.
    held: Option<(EventTime, Instant)>,
}

impl WatermarkLimit {
    pub(crate) fn new(channels: usize, interval: Duration) -> Self {
        let interval = if channels > NARROW_CHANNELS_MAX { interval.min(INTERVAL_MAX) } else { Duration::ZERO };
        Self { interval, recovers_at: None, held: None }
    }

    /// Returns whether to send a watermark now. Otherwise holds it.
    pub(crate) fn admit(&mut self, watermark: EventTime, now: Instant) -> bool {
        if self.interval.is_zero() {
            return true;
        }

        let debt = self.recovers_at.map_or(Duration::ZERO, |at| at.saturating_duration_since(now));
        let wait = debt.saturating_sub(self.interval * (BURST_MAX - 1));
        if !wait.is_zero() {
            self.held = Some((watermark, now + wait));
            return false;
        }

        self.held = None;
        self.recovers_at = Some(now + debt + self.interval);
        true
    }

    /// Returns when the held watermark is due.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.held.map(|(_, due)| due)
    }

    /// Takes the held watermark if it is due.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<EventTime> {
        let (watermark, _) = self.held?;
        self.admit(watermark, now).then_some(watermark)
    }

    /// Takes the held watermark, due or not.
    pub(crate) fn take(&mut self) -> Option<EventTime> {
        self.held.take().map(|(watermark, _)| watermark)
    }

    /// Ends the limit for an output that becomes idle after its first watermark. Consumers ignore such a channel until
    /// its watermark has caught up with theirs, which the producer cannot see. If that watermark were held, they could
    /// advance past the rows that follow it.
    pub(crate) fn note_idle(&mut self) {
        if self.recovers_at.is_some() {
            self.interval = Duration::ZERO;
        }
    }
}
