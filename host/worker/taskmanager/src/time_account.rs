//! Accounts for the time of a subtask. Pure: the caller passes the time.

use std::time::Duration;

/// What a subtask is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Activity {
    /// Working.
    Busy,
    /// Waiting for input or splits.
    Idle,
    /// Waiting for output buffers.
    Backpressured,
}

/// How long a switch of activity counts as recent. This is long enough for a guest to resume and read the clock, and
/// much shorter than a time slice.
const MOMENT: Duration = Duration::from_micros(20);

/// Time that a subtask has spent on each activity. Times count from any fixed point of a monotonic clock.
#[derive(Debug, Clone)]
pub(crate) struct TimeAccount {
    activity: Activity,
    before: Activity,
    since: Duration,
    totals: [Duration; 3],
}

impl TimeAccount {
    pub(crate) fn new(now: Duration, activity: Activity) -> Self {
        Self { activity, before: activity, since: now, totals: [Duration::ZERO; 3] }
    }

    /// Sets the current activity. Returns the previous one.
    pub(crate) fn switch(&mut self, now: Duration, activity: Activity) -> Activity {
        self.totals[self.activity as usize] += now.saturating_sub(self.since);
        self.since = now;
        self.before = std::mem::replace(&mut self.activity, activity);
        self.before
    }

    /// Returns the current activity.
    pub(crate) fn activity(&self) -> Activity {
        self.activity
    }

    /// Returns whether the subtask has only just changed from the activity `from` to another one.
    pub(crate) fn has_just_switched(&self, now: Duration, from: Activity) -> bool {
        self.activity != from && self.before == from && now.saturating_sub(self.since) < MOMENT
    }

    /// Returns the total time of an activity, including the current period, in milliseconds.
    pub(crate) fn total_ms(&self, now: Duration, activity: Activity) -> u64 {
        let current = if self.activity == activity { now.saturating_sub(self.since) } else { Duration::ZERO };
        u64::try_from((self.totals[activity as usize] + current).as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_moment_counts_once() {
        let ms = Duration::from_millis;
        let mut account = TimeAccount::new(ms(10), Activity::Busy);
        assert_eq!(account.switch(ms(15), Activity::Idle), Activity::Busy);
        assert_eq!(account.switch(ms(115), Activity::Backpressured), Activity::Idle);
        assert_eq!(account.switch(ms(120), Activity::Busy), Activity::Backpressured);
        let totals = |now| {
            [Activity::Busy, Activity::Idle, Activity::Backpressured]
                .map(|activity| account.total_ms(ms(now), activity))
        };
        assert_eq!(totals(120), [5, 100, 5]);
        assert_eq!(totals(127), [12, 100, 5], "what goes on counts at once");
    }

    #[test]
    fn what_was_done_until_now_is_known_for_a_moment() {
        let us = Duration::from_micros;
        let mut account = TimeAccount::new(us(0), Activity::Busy);
        assert!(!account.has_just_switched(us(5), Activity::Backpressured));
        account.switch(us(100), Activity::Backpressured);
        assert!(!account.has_just_switched(us(105), Activity::Backpressured), "it waits still");
        account.switch(us(900), Activity::Busy);
        assert!(account.has_just_switched(us(905), Activity::Backpressured));
        assert!(!account.has_just_switched(us(905), Activity::Idle));
        assert!(!account.has_just_switched(us(1000), Activity::Backpressured));
    }
}
