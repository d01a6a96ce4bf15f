//! Decides how much of one input a guest gets in a call (`docs/decisions/103-batch-sizes.md`). A size counts records,
//! timers, or the bytes of a poll.
//!
//! The limit drops after a failure, and doubles once successful calls have taken long enough to pay for another failure.
//!
//! Invariant: each failure lowers the limit below the size that has failed, so retries end at a single item.

use std::time::Duration;

use millrace_sandbox::CallCost;

/// A failure costs a new instance, and perhaps the whole deadline. So a batch is divided into as many parts as could
/// have been tried in that time, at about this cost each.
const PART_COST: Duration = Duration::from_micros(200);
const PARTS_MIN: usize = 16;

/// Below a size that has failed, the limit doubles this many times in the time that the failure took.
const DOUBLINGS_PER_FAILURE: u32 = 8;

/// A size that has failed is tried again after this multiple of the failure's time. Each repetition doubles the multiple.
const PATIENCE_MIN: u32 = 32;
const PATIENCE_MAX: u32 = 32 * 1024;

/// A call is slow if it takes this share of its deadline.
const SLOW_SHARE: f64 = 0.05;

/// A larger batch should take at most this share of the deadline.
const SAFE_SHARE: f64 = 0.6;

/// A barrier waits for a whole batch, whose parts should together take at most this many deadlines.
const DEADLINES_PER_BATCH: u32 = 2;

/// A program should work this many times as long as it takes to start.
const WORK_PER_STARTUP: u32 = 4;

/// Returns the size of the parts in which to retry a batch whose failure has taken this long.
pub(super) fn part_size(size: usize, failure_time: Duration) -> usize {
    size.div_ceil(PARTS_MIN.max(failure_time.div_duration_f64(PART_COST) as usize))
}

#[derive(Clone, Copy)]
struct LastFailure {
    size: usize,
    time: Duration,
    patience: u32,
}

/// A failed batch whose parts have not all been processed yet.
#[derive(Clone, Copy)]
struct Retry {
    remaining: usize,
    has_bad_record: bool,
    /// The limit and its cause before the batch failed.
    before: (usize, Option<LastFailure>),
}

pub(super) struct BatchSize {
    deadline: Duration,
    limit: usize,
    /// The largest size that has succeeded since the last failure.
    proven: usize,
    /// The time of the calls that have reached the current limit.
    time_at_limit: Duration,
    failure: Option<LastFailure>,
    retry: Option<Retry>,
    /// The size of the last successful call, or 0.
    last_size: usize,
    pub last_cost: CallCost,
}

impl BatchSize {
    pub fn new(limit: usize, deadline: Duration) -> Self {
        let (time_at_limit, last_cost) = Default::default();
        Self { deadline, limit, proven: 0, time_at_limit, failure: None, retry: None, last_size: 0, last_cost }
    }

    pub fn limit(&self) -> usize {
        self.limit
    }

    pub fn is_reduced(&self) -> bool {
        self.failure.is_some()
    }

    /// Returns whether a size exceeds all that have succeeded by more than a quarter.
    pub fn is_untried(&self, size: usize) -> bool {
        size > self.proven + self.proven / 4
    }

    pub fn is_slow(&self) -> bool {
        self.last_cost.time.div_duration_f64(self.deadline) >= SLOW_SHARE
    }

    /// Notes that a call with several items has failed, and will be repeated in parts.
    pub fn failed(&mut self, size: usize, time: Duration) {
        let before = (self.limit, self.failure);
        let retry = self.retry.get_or_insert(Retry { remaining: 0, has_bad_record: false, before });
        retry.remaining = retry.remaining.max(size);

        let has_just_grown = self.is_reduced() && (size.div_ceil(2)..size).contains(&self.proven);
        self.limit = if has_just_grown { self.proven } else { part_size(size, time) };

        let repeated = self.failure.filter(|last| size >= last.size);
        let patience = repeated.map_or(PATIENCE_MIN, |last| PATIENCE_MAX.min(last.patience * 2));
        self.failure = Some(LastFailure { size, time, patience });
        self.proven = 0;
        self.time_at_limit = Duration::ZERO;
    }

    /// Notes that a call has ended after a search for a bad record. That record explains why its batch has failed.
    pub fn searched(&mut self, size: usize) {
        if let (Some(retry), Some(failure)) = (&mut self.retry, &mut self.failure) {
            retry.has_bad_record = true;
            failure.size = usize::MAX;
        }
        self.advance_retry(size);
    }

    /// Notes a successful call. Returns whether all parts of a failed batch have now succeeded.
    pub fn succeeded(&mut self, size: usize, cost: CallCost) -> bool {
        self.last_size = size;
        self.last_cost = cost;
        self.proven = self.proven.max(size);
        if self.retry.is_none() {
            self.failure.take_if(|failure| size >= failure.size);
        }

        if size >= self.limit {
            self.time_at_limit += cost.time.max(PART_COST);
            if self.may_double() {
                self.limit = self.limit.saturating_mul(2);
                self.time_at_limit = Duration::ZERO;
            }
        }
        self.advance_retry(size)
    }

    fn may_double(&self) -> bool {
        let CallCost { time, startup, .. } = self.last_cost;
        let has_time = (time * 2).saturating_sub(startup) <= self.deadline.mul_f64(SAFE_SHARE);
        let Some(failure) = self.failure else { return has_time };

        let is_promising = has_time && self.limit * 2 < failure.size;
        let wait = if is_promising { failure.time / DOUBLINGS_PER_FAILURE } else { failure.time * failure.patience };
        self.time_at_limit >= wait
    }

    fn advance_retry(&mut self, size: usize) -> bool {
        let Some(retry) = &mut self.retry else { return false };
        retry.remaining = retry.remaining.saturating_sub(size);
        let Some(ended) = self.retry.take_if(|retry| retry.remaining == 0) else { return false };

        if ended.has_bad_record {
            (self.limit, self.failure) = ended.before;
        }
        !ended.has_bad_record
    }

    /// Returns the time that the last call took regardless of its size, and its seconds for each item.
    fn rates(&self) -> (Duration, f64) {
        let CallCost { time, startup, runs, .. } = self.last_cost;
        // With several runs in a call, as under --batch-size, a larger batch only means more starts.
        let fixed = if runs == 1 { startup } else { Duration::ZERO };
        let work = time.saturating_sub(fixed).max(Duration::from_micros(1));
        (fixed, work.as_secs_f64() / self.last_size.max(1) as f64)
    }

    /// Returns the size that is worth gathering from a backlog, so that a program works for at least `work_min`, and
    /// much longer than it takes to start.
    pub fn wanted(&self, work_min: Duration) -> usize {
        if self.last_cost.runs != 1 {
            return 0;
        }

        let (startup, item_seconds) = self.rates();
        let repeated_startup = if self.last_cost.is_resident { Duration::ZERO } else { startup };
        let time_left = self.deadline.saturating_sub(startup).mul_f64(SAFE_SHARE);
        let work = work_min.max(repeated_startup * WORK_PER_STARTUP).min(time_left);
        self.limit.min((work.as_secs_f64() / item_seconds) as usize)
    }

    /// Returns the largest batch for which a barrier can be expected to wait.
    pub fn tolerable(&self) -> usize {
        let (startup, item_seconds) = self.rates();
        let item_seconds = item_seconds + startup.as_secs_f64() / self.limit as f64;
        ((self.deadline * DEADLINES_PER_BATCH).as_secs_f64() / item_seconds).ceil() as usize
    }
}

#[cfg(test)]
mod tests;
