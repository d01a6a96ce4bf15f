//! Wall-clock time and event time.

use std::time::{Duration, Instant};

use chrono::{Datelike, NaiveDate};
use serde::{Deserialize, Serialize};

/// A point on the wall clock: milliseconds since 1970-01-01T00:00:00Z. Pure code receives it as an argument.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// Returns the milliseconds from `earlier` to this point; 0 if the clock went backwards.
    pub fn since_ms(self, earlier: Timestamp) -> u64 {
        self.0.saturating_sub(earlier.0)
    }

    #[must_use]
    pub fn plus_ms(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// Returns the time as `2026-01-02T03:04:05.678Z`.
    pub fn rfc3339(self) -> String {
        let (year, month, day) = self.date();
        let (seconds, millis) = (self.0 / 1_000, self.0 % 1_000);
        let (hour, minute, second) = (seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60);
        format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millis:03}Z")
    }

    /// Returns year, month and day in the Gregorian calendar, in UTC.
    pub fn date(self) -> (u64, u64, u64) {
        let days = i32::try_from(self.0 / 86_400_000).ok();
        let date = days.and_then(NaiveDate::from_epoch_days).unwrap_or(NaiveDate::MAX);
        (date.year().unsigned_abs().into(), date.month().into(), date.day().into())
    }
}

/// A clock that shows the time of day and also measures durations, since it never jumps.
///
/// It follows a monotonic clock. The wall clock may diverge if somebody sets it or the machine sleeps. This clock then
/// runs faster or slower by one part in [`SteadyClock::CORRECTION_DIVISOR`] until both agree. So no timeout is much
/// shorter or longer than stated.
#[derive(Debug, Clone)]
pub struct SteadyClock {
    /// The last time returned, since 1970.
    shown: Duration,
    /// Monotonic time of the last read.
    read_at: Instant,
}

impl SteadyClock {
    /// The clock corrects at most `1 / CORRECTION_DIVISOR` of the elapsed time.
    pub const CORRECTION_DIVISOR: u32 = 8;

    /// Creates a clock that starts with the wall clock's time, since 1970.
    pub fn new(wall: Duration, monotonic: Instant) -> Self {
        Self { shown: wall, read_at: monotonic }
    }

    /// Returns this clock's time, given the current wall-clock and monotonic times.
    pub fn read(&mut self, wall: Duration, monotonic: Instant) -> Timestamp {
        let elapsed = monotonic.saturating_duration_since(self.read_at);
        let correction = elapsed / Self::CORRECTION_DIVISOR;
        let shown = self.shown.saturating_add(elapsed);
        self.shown = wall.clamp(shown.saturating_sub(correction), shown.saturating_add(correction));
        self.read_at = self.read_at.max(monotonic);
        Timestamp(u64::try_from(self.shown.as_millis()).unwrap_or(u64::MAX))
    }
}

/// A record's time, or a watermark: milliseconds since 1970-01-01T00:00:00Z, signed.
pub type EventTime = i64;

/// The initial watermark of an input.
pub const MIN_EVENT_TIME: EventTime = i64::MIN;

/// The final watermark. Timers with this timestamp fire when a bounded input ends.
pub const MAX_EVENT_TIME: EventTime = i64::MAX;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    proptest! {
        /// The wall clock is set to arbitrary times.
        #[test]
        fn spans_do_not_depend_on_the_wall_clock(steps in prop::collection::vec((0u64..5_000, 0..2 * DAY_MS), 1..100)) {
            let began = Instant::now();
            let mut clock = SteadyClock::new(Duration::from_millis(DAY_MS), began);
            let mut passed = Duration::ZERO;
            let mut before = Timestamp(DAY_MS);
            for (span_ms, wall_ms) in steps {
                passed += Duration::from_millis(span_ms);
                let now = clock.read(Duration::from_millis(wall_ms), began + passed);
                let measured = now.since_ms(before);
                let tolerated = span_ms / u64::from(SteadyClock::CORRECTION_DIVISOR) + 1;
                prop_assert!(now >= before && measured.abs_diff(span_ms) <= tolerated, "{measured} for {span_ms} ms");
                before = now;
            }
        }
    }

    #[test]
    fn the_clock_comes_to_show_what_the_wall_clock_shows() {
        let began = Instant::now();
        let hour = Duration::from_secs(3_600);
        for set_to in [3 * hour, 5 * hour] {
            let mut clock = SteadyClock::new(4 * hour, began);
            let after = |passed: Duration| (set_to + passed, began + passed);
            let mut at = Duration::ZERO;
            while at < 8 * hour {
                at += Duration::from_secs(10);
                clock.read(after(at).0, after(at).1);
            }
            let expected = u64::try_from((set_to + at).as_millis()).unwrap_or_default();
            assert_eq!(clock.read(after(at).0, after(at).1), Timestamp(expected));
        }
    }

    #[test]
    fn known_moments_read_as_they_should() {
        for (ms, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_709_251_199_999, "2024-02-29T23:59:59.999Z"),
            (1_767_323_045_678, "2026-01-02T03:04:05.678Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
        ] {
            assert_eq!(Timestamp(ms).rfc3339(), text);
        }
    }
}
