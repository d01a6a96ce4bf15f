//! Options of native mode. They have Flink's names and, unless stated otherwise, Flink's defaults.

use millrace_types::{OptionError, OptionValue, Setting};

const SLOTS_MIN: &str = "slotmanager.number-of-slots.min";
const SLOTS_MAX: &str = "slotmanager.number-of-slots.max";
const REDUNDANT: &str = "slotmanager.redundant-taskmanager-num";
const IDLE_TIMEOUT: &str = "resourcemanager.taskmanager-timeout";
const REGISTRATION_TIMEOUT: &str = "resourcemanager.taskmanager-registration.timeout";
const FAILURE_RATE: &str = "resourcemanager.start-worker.max-failure-rate";
const RETRY_INTERVAL: &str = "resourcemanager.start-worker.retry-interval";

pub const WORKER_OPTIONS: &[Setting<WorkerOptions>] = &[
    Setting::new(
        SLOTS_MIN,
        "0",
        "on-demand TaskManagers: minimum number of slots, kept even if no job needs them",
        |options, value| value.count().map(|it| options.slots_min = it),
    ),
    // Flink has no limit. Here a mistyped parallelism does not fill the machine or the platform.
    Setting::new(SLOTS_MAX, "128", "on-demand TaskManagers: maximum total number of slots", |options, value| {
        value.count().map(|it| options.slots_max = it)
    }),
    Setting::new(
        REDUNDANT,
        "0",
        "on-demand TaskManagers: number of spare TaskManagers to keep while jobs run",
        |options, value| value.count().map(|it| options.redundant_workers = it),
    ),
    Setting::new(
        IDLE_TIMEOUT,
        "30 s",
        "on-demand TaskManagers: how long an idle TaskManager is kept",
        |options, value| value.duration_ms().map(|it| options.idle_timeout_ms = it),
    ),
    Setting::new(
        REGISTRATION_TIMEOUT,
        "5 min",
        "on-demand TaskManagers: time limit for a new TaskManager to register",
        |options, value| value.duration_ms().map(|it| options.registration_timeout_ms = it),
    ),
    Setting::new(
        FAILURE_RATE,
        "10.0",
        "on-demand TaskManagers: failed starts per minute after which each retry waits for the full retry interval",
        |options, value| failures_per_minute(value).map(|it| options.failures_per_minute_max = it),
    ),
    Setting::new(
        RETRY_INTERVAL,
        "3 s",
        "on-demand TaskManagers: maximum delay before retrying a failed start",
        |options, value| value.duration_ms().map(|it| options.retry_interval_ms = it),
    ),
];

fn failures_per_minute(value: OptionValue<'_>) -> Result<u32, String> {
    let rate = value.trimmed().parse::<f64>().ok().filter(|rate| *rate > 0.0 && *rate <= 1_000.0);
    rate.map(|rate| rate.ceil() as u32).ok_or_else(|| "write a number greater than 0 and at most 1000".to_owned())
}

/// Limits on the number and the idle time of workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WorkerOptions {
    pub slots_per_worker: u32,
    /// Minimum number of slots to keep, even if no job needs them.
    pub slots_min: u32,
    /// Maximum number of slots.
    pub slots_max: u32,
    /// Spare workers kept while jobs run.
    pub redundant_workers: u32,
    /// How long an idle worker is kept, in milliseconds.
    pub idle_timeout_ms: u64,
    /// Maximum time from the start of a worker to the registration of its TaskManager, in milliseconds.
    pub registration_timeout_ms: u64,
    /// After this many failed starts within a minute, every pause lasts the full `retry_interval_ms`.
    pub failures_per_minute_max: u32,
    /// Longest pause after a failed start, in milliseconds.
    pub retry_interval_ms: u64,
}

impl WorkerOptions {
    /// Checks that the options agree with each other.
    ///
    /// # Errors
    /// The minimum number of slots exceeds the maximum, or a single worker has more than the maximum.
    pub fn check(&self) -> Result<(), OptionError> {
        let max = self.slots_max;
        let value = self.slots_max.to_string();
        if self.slots_min > max {
            let what = format!("it is less than {SLOTS_MIN}, which is {}", self.slots_min);
            return Err(OptionError::Invalid { key: SLOTS_MAX, value, what });
        }
        if self.slots_per_worker > max {
            let what = format!("one TaskManager has {} slots, so none could be started", self.slots_per_worker);
            return Err(OptionError::Invalid { key: SLOTS_MAX, value, what });
        }
        Ok(())
    }
}

impl Default for WorkerOptions {
    fn default() -> Self {
        let unset = Self {
            slots_per_worker: 1,
            slots_min: 0,
            slots_max: 0,
            redundant_workers: 0,
            idle_timeout_ms: 0,
            registration_timeout_ms: 0,
            failures_per_minute_max: 0,
            retry_interval_ms: 0,
        };
        Setting::with_defaults(WORKER_OPTIONS, unset)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn each_option_is_read() {
        let mut options = WorkerOptions::default();
        for (key, value) in [
            (SLOTS_MIN, "1"),
            (SLOTS_MAX, "2"),
            (REDUNDANT, "3"),
            (IDLE_TIMEOUT, "4 s"),
            (REGISTRATION_TIMEOUT, "5 s"),
            (FAILURE_RATE, "5.5"),
            (RETRY_INTERVAL, "7 s"),
        ] {
            Setting::set_by_key(WORKER_OPTIONS, &mut options, key, value).unwrap();
        }
        let expected = WorkerOptions {
            slots_per_worker: 1,
            slots_min: 1,
            slots_max: 2,
            redundant_workers: 3,
            idle_timeout_ms: 4_000,
            registration_timeout_ms: 5_000,
            failures_per_minute_max: 6,
            retry_interval_ms: 7_000,
        };
        assert_eq!(options, expected);
    }

    #[test]
    fn wrong_values_are_refused_by_name() {
        for (key, value) in [
            (SLOTS_MAX, "-1"),
            (REDUNDANT, "x"),
            (IDLE_TIMEOUT, "soon"),
            (FAILURE_RATE, "0"),
            (FAILURE_RATE, "NaN"),
            ("slotmanager.max-total-resource.cpu", "1"),
        ] {
            let error =
                Setting::set_by_key(WORKER_OPTIONS, &mut WorkerOptions::default(), key, value).unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        }
        let too_many = WorkerOptions { slots_min: 200, ..WorkerOptions::default() };
        assert!(too_many.check().unwrap_err().to_string().contains(SLOTS_MIN));
        let too_large = WorkerOptions { slots_per_worker: 200, ..WorkerOptions::default() };
        assert!(too_large.check().unwrap_err().to_string().contains("200 slots"));
    }
}
