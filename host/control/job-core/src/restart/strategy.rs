//! Restart strategies, and Flink's descriptions of them.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::decimal::Decimal;

/// Strategy that decides whether a failed job runs again. Created from [`super::RestartOptions`], which check the
/// numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum RestartStrategy {
    /// Never restarts: Flink's default without checkpoints.
    #[default]
    None,
    /// Restarts a limited number of times.
    FixedDelay {
        /// Maximum number of restarts in the life of the job.
        attempts: u32,
        /// Delay before each restart, in milliseconds.
        delay_ms: u64,
    },
    /// Restarts as long as failures are not too frequent.
    FailureRate {
        /// Maximum number of failures within the interval.
        failures_max: u32,
        /// Interval in milliseconds.
        interval_ms: u64,
        /// Delay before each restart, in milliseconds.
        delay_ms: u64,
    },
    /// Restarts after delays that grow with each failure.
    ExponentialDelay(ExponentialDelay),
}

/// Delays that grow with each failure, and reset after a long enough time without failures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExponentialDelay {
    /// First and shortest delay, in milliseconds.
    pub backoff_ms_initial: u64,
    /// Longest delay, in milliseconds.
    pub backoff_ms_max: u64,
    /// Ratio of each delay to the one before.
    pub multiplier: Decimal,
    /// Time without a failure after which the backoff resets, in milliseconds.
    pub reset_threshold_ms: u64,
    /// Fraction by which a delay is randomly lengthened or shortened, so that jobs that failed together do not restart
    /// together.
    pub jitter_factor: Decimal,
    /// Maximum number of restarts between two resets of the backoff.
    pub attempts_max: u32,
}

impl fmt::Display for RestartStrategy {
    /// Prints Flink's description, as `/jobs/:id/config` shows it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("Restart deactivated."),
            Self::FixedDelay { attempts, delay_ms } => {
                write!(f, "Restart with fixed delay ({}). #{attempts} restart attempts.", Iso(*delay_ms))
            }
            Self::FailureRate { failures_max, interval_ms, delay_ms } => write!(
                f,
                "Failure rate restart with maximum of {failures_max} failures within interval {} and fixed delay {}.",
                Iso(*interval_ms),
                Iso(*delay_ms)
            ),
            Self::ExponentialDelay(delay) => write!(
                f,
                "Restart with exponential delay: starting at {}, increasing by {}, with maximum {}. Delay resets after \
                 {} with jitter {}",
                Iso(delay.backoff_ms_initial),
                delay.multiplier,
                Iso(delay.backoff_ms_max),
                Iso(delay.reset_threshold_ms),
                delay.jitter_factor
            ),
        }
    }
}

/// A duration in milliseconds, printed in the ISO 8601 notation that Java uses: `PT1M30.5S`.
struct Iso(u64);

impl fmt::Display for Iso {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hours = self.0 / 3_600_000;
        let minutes = self.0 / 60_000 % 60;
        let seconds = self.0 / 1_000 % 60;
        let millis = self.0 % 1_000;
        f.write_str("PT")?;
        if hours > 0 {
            write!(f, "{hours}H")?;
        }
        if minutes > 0 {
            write!(f, "{minutes}M")?;
        }
        if millis > 0 {
            let fraction = format!("{millis:03}");
            write!(f, "{seconds}.{}S", fraction.trim_end_matches('0'))?;
        } else if seconds > 0 || self.0 == 0 {
            write!(f, "{seconds}S")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strategies_are_described_as_flink_describes_them() {
        let described = |strategy: RestartStrategy| strategy.to_string();
        assert_eq!(described(RestartStrategy::None), "Restart deactivated.");
        assert_eq!(
            described(RestartStrategy::FixedDelay { attempts: 5, delay_ms: 1_000 }),
            "Restart with fixed delay (PT1S). #5 restart attempts."
        );
        assert_eq!(
            described(RestartStrategy::FailureRate { failures_max: 5, interval_ms: 60_000, delay_ms: 15_000 }),
            "Failure rate restart with maximum of 5 failures within interval PT1M and fixed delay PT15S."
        );
        let exponential = ExponentialDelay {
            backoff_ms_initial: 1_000,
            backoff_ms_max: 60_000,
            multiplier: Decimal::from_millionths(1_500_000),
            reset_threshold_ms: 3_600_000,
            jitter_factor: Decimal::from_millionths(100_000),
            attempts_max: 3,
        };
        assert_eq!(
            described(RestartStrategy::ExponentialDelay(exponential)),
            "Restart with exponential delay: starting at PT1S, increasing by 1.500000, with maximum PT1M. Delay resets \
             after PT1H with jitter 0.100000"
        );
    }

    #[test]
    fn spans_of_time_are_written_as_java_writes_them() {
        let spans = [(0, "PT0S"), (500, "PT0.5S"), (90_500, "PT1M30.5S"), (3_600_000, "PT1H"), (86_400_000, "PT24H")];
        for (ms, expected) in spans {
            assert_eq!(Iso(ms).to_string(), expected);
        }
        assert_eq!(Iso(3_600_001).to_string(), "PT1H0.001S");
    }
}
