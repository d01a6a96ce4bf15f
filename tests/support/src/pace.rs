//! Input that lasts until a test has finished with it.
//!
//! On a busy machine, a job with a fixed end may finish before the test acts on it. So the examples' sources start
//! without an end, at a fixed rate. When the test is done, the job stops with a savepoint, and another one reads at
//! full speed up to an end beyond all records read so far. So the expected rows are known, and no test waits longer
//! than necessary.

use std::time::{Duration, Instant};

/// Input lengths are rounded up to a multiple of this duration, so that most tests can reuse cached expected rows.
const STEP_SECONDS: u64 = 10;

/// Maximum lead of the machine's wall clock, which the sources use, over the monotonic clock.
const CLOCK_AHEAD_MAX: Duration = Duration::from_secs(1);

/// A fixed rate of records since a start time.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    pub per_second: u64,
    began: Instant,
}

impl Pace {
    /// Starts the clock. Call it before submitting the job that keeps this pace.
    pub fn begin(per_second: u64) -> Self {
        Self { per_second, began: Instant::now() }
    }

    /// Returns an input length that exceeds the number of records due so far.
    pub fn end(&self) -> u64 {
        let passed = self.began.elapsed() + CLOCK_AHEAD_MAX;
        (passed.as_secs() / STEP_SECONDS + 1) * STEP_SECONDS * self.per_second
    }
}
