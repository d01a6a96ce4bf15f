//! Options that choose a restart strategy, with Flink's names and defaults.

use millrace_types::{OptionError, OptionValue, Setting};

use super::decimal::Decimal;
use super::strategy::{ExponentialDelay, RestartStrategy};

const TYPE: &str = "restart-strategy.type";
const FIXED_ATTEMPTS: &str = "restart-strategy.fixed-delay.attempts";
const FIXED_DELAY: &str = "restart-strategy.fixed-delay.delay";
const RATE_FAILURES: &str = "restart-strategy.failure-rate.max-failures-per-interval";
const RATE_INTERVAL: &str = "restart-strategy.failure-rate.failure-rate-interval";
const RATE_DELAY: &str = "restart-strategy.failure-rate.delay";
const BACKOFF_INITIAL: &str = "restart-strategy.exponential-delay.initial-backoff";
const BACKOFF_MAX: &str = "restart-strategy.exponential-delay.max-backoff";
const BACKOFF_MULTIPLIER: &str = "restart-strategy.exponential-delay.backoff-multiplier";
const BACKOFF_RESET: &str = "restart-strategy.exponential-delay.reset-backoff-threshold";
const BACKOFF_JITTER: &str = "restart-strategy.exponential-delay.jitter-factor";
const BACKOFF_ATTEMPTS: &str = "restart-strategy.exponential-delay.attempts-before-reset-backoff";

/// Upper limit for the number of failures per interval. The policy keeps that many failures in memory.
const RATE_FAILURES_MAX: u32 = 10_000;

/// Java's `Integer.MAX_VALUE`, which stands for unlimited attempts.
const ATTEMPTS_MAX: u32 = i32::MAX as u32;

pub const RESTART_OPTIONS: &[Setting<RestartOptions>] = &[
    Setting::new(
        TYPE,
        "",
        "restart strategy: none, fixed-delay, failure-rate or exponential-delay; unless set, exponential-delay for jobs \
         with periodic checkpoints and none for others",
        |options, value| value.optional(kind).map(|it| options.kind = it),
    ),
    Setting::new(FIXED_ATTEMPTS, "1", "fixed-delay: maximum number of restarts", |options, value| {
        value.count_between(0, ATTEMPTS_MAX).map(|it| options.fixed_attempts = it)
    }),
    Setting::new(FIXED_DELAY, "1 s", "fixed-delay: delay before a restart", |options, value| {
        value.duration_ms().map(|it| options.fixed_delay_ms = it)
    }),
    Setting::new(
        RATE_FAILURES,
        "1",
        "failure-rate: maximum number of failures within the interval",
        |options, value| value.count_between(1, RATE_FAILURES_MAX).map(|it| options.rate_failures = it),
    ),
    Setting::new(RATE_INTERVAL, "1 min", "failure-rate: interval over which failures are counted", |options, value| {
        value.duration_ms_at_least(1).map(|it| options.rate_interval_ms = it)
    }),
    Setting::new(RATE_DELAY, "1 s", "failure-rate: delay before a restart", |options, value| {
        value.duration_ms().map(|it| options.rate_delay_ms = it)
    }),
    Setting::new(
        BACKOFF_INITIAL,
        "1 s",
        "exponential-delay: initial delay; the first restart is immediate",
        |options, value| value.duration_ms_at_least(1).map(|it| options.exponential.backoff_ms_initial = it),
    ),
    Setting::new(BACKOFF_MAX, "1 min", "exponential-delay: maximum delay", |options, value| {
        value.duration_ms_at_least(1).map(|it| options.exponential.backoff_ms_max = it)
    }),
    Setting::new(
        BACKOFF_MULTIPLIER,
        "1.5",
        "exponential-delay: factor by which the delay grows with each restart",
        |options, value| multiplier(value).map(|it| options.exponential.multiplier = it),
    ),
    Setting::new(
        BACKOFF_RESET,
        "1 h",
        "exponential-delay: time without a failure after which the delay is reset",
        |options, value| value.duration_ms_at_least(1).map(|it| options.exponential.reset_threshold_ms = it),
    ),
    Setting::new(
        BACKOFF_JITTER,
        "0.1",
        "exponential-delay: random part of the delay, as a fraction of it",
        |options, value| jitter_factor(value).map(|it| options.exponential.jitter_factor = it),
    ),
    Setting::new(
        BACKOFF_ATTEMPTS,
        "2147483647",
        "exponential-delay: maximum number of restarts since the delay was last reset",
        |options, value| value.count_between(1, ATTEMPTS_MAX).map(|it| options.exponential.attempts_max = it),
    ),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    None,
    FixedDelay,
    FailureRate,
    ExponentialDelay,
}

/// The values of all options, validated individually.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestartOptions {
    kind: Option<Kind>,
    fixed_attempts: u32,
    fixed_delay_ms: u64,
    rate_failures: u32,
    rate_interval_ms: u64,
    rate_delay_ms: u64,
    exponential: ExponentialDelay,
}

impl Default for RestartOptions {
    fn default() -> Self {
        let unset = Self {
            kind: None,
            fixed_attempts: 0,
            fixed_delay_ms: 0,
            rate_failures: 0,
            rate_interval_ms: 0,
            rate_delay_ms: 0,
            exponential: ExponentialDelay {
                backoff_ms_initial: 0,
                backoff_ms_max: 0,
                multiplier: Decimal::from_millionths(0),
                reset_threshold_ms: 0,
                jitter_factor: Decimal::from_millionths(0),
                attempts_max: 0,
            },
        };
        Setting::with_defaults(RESTART_OPTIONS, unset)
    }
}

impl RestartOptions {
    /// Sets an option.
    ///
    /// # Errors
    /// The option does not exist, or its value is invalid; nothing is changed then.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), OptionError> {
        Setting::set_by_key(RESTART_OPTIONS, self, key, value)
    }

    /// Returns the strategy that the options choose. `checkpointed`: the job takes checkpoints periodically.
    ///
    /// # Errors
    /// Two options contradict each other.
    pub fn strategy(&self, checkpointed: bool) -> Result<RestartStrategy, OptionError> {
        let default = if checkpointed { Kind::ExponentialDelay } else { Kind::None };
        Ok(match self.kind.unwrap_or(default) {
            Kind::None => RestartStrategy::None,
            Kind::FixedDelay => {
                RestartStrategy::FixedDelay { attempts: self.fixed_attempts, delay_ms: self.fixed_delay_ms }
            }
            Kind::FailureRate => RestartStrategy::FailureRate {
                failures_max: self.rate_failures,
                interval_ms: self.rate_interval_ms,
                delay_ms: self.rate_delay_ms,
            },
            Kind::ExponentialDelay if self.exponential.backoff_ms_initial > self.exponential.backoff_ms_max => {
                return Err(OptionError::Contradiction(format!(
                    "{BACKOFF_INITIAL} is longer than {BACKOFF_MAX}: lower the first or raise the second"
                )));
            }
            Kind::ExponentialDelay => RestartStrategy::ExponentialDelay(self.exponential),
        })
    }
}

/// Parses Flink's names of the strategies, in all spellings that Flink accepts.
fn kind(value: OptionValue<'_>) -> Result<Kind, String> {
    match value.trimmed().to_ascii_lowercase().as_str() {
        "none" | "off" | "disable" => Ok(Kind::None),
        "fixed-delay" | "fixeddelay" => Ok(Kind::FixedDelay),
        "failure-rate" | "failurerate" => Ok(Kind::FailureRate),
        "exponential-delay" | "exponentialdelay" => Ok(Kind::ExponentialDelay),
        _ => Err("write none, fixed-delay, failure-rate or exponential-delay".to_owned()),
    }
}

fn decimal(value: OptionValue<'_>) -> Result<Decimal, String> {
    value.trimmed().parse::<Decimal>().map_err(|error| error.to_string())
}

fn multiplier(value: OptionValue<'_>) -> Result<Decimal, String> {
    let multiplier = decimal(value)?;
    if multiplier <= Decimal::ONE {
        return Err("it has to be more than 1".to_owned());
    }
    Ok(multiplier)
}

fn jitter_factor(value: OptionValue<'_>) -> Result<Decimal, String> {
    let factor = decimal(value)?;
    if factor > Decimal::ONE {
        return Err("it may be at most 1".to_owned());
    }
    Ok(factor)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn with(values: &[(&str, &str)]) -> Result<RestartStrategy, OptionError> {
        let mut options = RestartOptions::default();
        values.iter().try_for_each(|(key, value)| options.set(key, value))?;
        options.strategy(false)
    }

    #[test]
    fn only_a_job_with_checkpoints_restarts_by_default() {
        let mut options = RestartOptions::default();
        assert_eq!(options.strategy(false), Ok(RestartStrategy::None));
        assert!(matches!(options.strategy(true), Ok(RestartStrategy::ExponentialDelay(_))));
        options.set(TYPE, "none").unwrap();
        assert_eq!(options.strategy(true), Ok(RestartStrategy::None));
    }

    #[test]
    fn each_strategy_has_its_options() {
        assert_eq!(
            with(&[(TYPE, "fixed-delay"), (FIXED_ATTEMPTS, "5"), (FIXED_DELAY, "20 s")]),
            Ok(RestartStrategy::FixedDelay { attempts: 5, delay_ms: 20_000 })
        );
        assert_eq!(
            with(&[(TYPE, "failurerate"), (RATE_FAILURES, "3"), (RATE_INTERVAL, "5 min"), (RATE_DELAY, "0")]),
            Ok(RestartStrategy::FailureRate { failures_max: 3, interval_ms: 300_000, delay_ms: 0 })
        );
        let exponential = with(&[(TYPE, "exponential-delay"), (BACKOFF_MULTIPLIER, "2"), (BACKOFF_JITTER, "0")]);
        let Ok(RestartStrategy::ExponentialDelay(delay)) = exponential else { panic!("{exponential:?}") };
        assert_eq!((delay.multiplier.times(10), delay.jitter_factor.times(10)), (20, 0));
        for off in ["none", "off", "disable"] {
            assert_eq!(with(&[(TYPE, "fixed-delay"), (TYPE, off)]), Ok(RestartStrategy::None));
        }
    }

    #[test]
    fn wrong_values_are_refused_by_name() {
        for (key, value) in [
            (TYPE, "sometimes"),
            (FIXED_ATTEMPTS, "-1"),
            (FIXED_DELAY, "soon"),
            (RATE_FAILURES, "0"),
            (RATE_FAILURES, "10001"),
            (RATE_INTERVAL, "0 s"),
            (BACKOFF_MULTIPLIER, "1"),
            (BACKOFF_JITTER, "1.1"),
            (BACKOFF_ATTEMPTS, "0"),
            ("restart-strategy.fixed-delay.atempts", "1"),
        ] {
            let error = with(&[(key, value)]).unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        }
        let contradiction = with(&[(TYPE, "exponential-delay"), (BACKOFF_INITIAL, "2 min")]);
        assert!(matches!(contradiction, Err(OptionError::Contradiction(why)) if why.contains(BACKOFF_MAX)));
    }
}
