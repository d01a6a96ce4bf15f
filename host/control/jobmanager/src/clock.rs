//! The JobManager's clock, which never jumps: timeouts, pauses and heartbeats are measured with it.

use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use millrace_types::{SteadyClock, Timestamp};

static CLOCK: LazyLock<Mutex<SteadyClock>> = LazyLock::new(|| Mutex::new(SteadyClock::new(wall(), Instant::now())));

/// Returns the current time. All timestamps of this process come from this clock, so the difference between two
/// timestamps is the elapsed time.
pub fn now() -> Timestamp {
    // Read under the lock: a later caller must not see an earlier time.
    let mut clock = CLOCK.lock().unwrap_or_else(PoisonError::into_inner);
    clock.read(wall(), Instant::now())
}

#[allow(clippy::disallowed_methods, reason = "the clock that never jumps follows it")]
pub(crate) fn wall() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}
