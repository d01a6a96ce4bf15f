//! Restart strategies: whether a failed job runs again, and after what delay.
//!
//! Names, defaults and rules are Flink's, with one deviation: the first restart after a quiet time is immediate,
//! because an isolated failure is unlikely to recur at once. A job has had a quiet time if it has never failed, or if
//! its tasks were last deployed at least this long ago:
//! - fixed-delay: a minute, or the delay if that is longer;
//! - failure-rate: the interval of the rate;
//! - exponential-delay: the threshold that also resets the backoff.
//!
//! Invariant: pure. The same failures at the same times, and the same seed, give the same delays.

mod decimal;
mod options;
mod policy;
mod strategy;

pub use decimal::{Decimal, DecimalError};
pub use options::{RESTART_OPTIONS, RestartOptions};
pub(crate) use policy::RestartPolicy;
pub use strategy::{ExponentialDelay, RestartStrategy};
