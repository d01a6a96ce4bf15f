//! Options that choose the scheduler, with Flink's names and defaults.

use millrace_types::{OptionError, OptionValue, Setting};

use crate::autoscaler::options::{AUTOSCALER_OPTIONS, AutoscalerOptions};

const SCHEDULER: &str = "jobmanager.scheduler";
pub(crate) const WAIT_TIMEOUT: &str = "jobmanager.adaptive-scheduler.submission.resource-wait-timeout";
const STABILIZATION: &str = "jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout";
const EXECUTING_STABILIZATION: &str = "jobmanager.adaptive-scheduler.executing.resource-stabilization-timeout";
const COOLDOWN: &str = "jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling";
const MAX_DELAY: &str = "jobmanager.adaptive-scheduler.rescale-trigger.max-delay";

pub const SCHEDULER_OPTIONS: &[Setting<SchedulerOptions>] = &[
    Setting::new(
        SCHEDULER,
        "default",
        "default: a job waits for all the slots it needs; adaptive: it runs at the parallelism that the free slots allow",
        |options, value| is_adaptive(value).map(|it| options.is_adaptive = it),
    ),
    Setting::new(
        WAIT_TIMEOUT,
        "5 min",
        "adaptive: how long a job waits for its minimum number of slots before it fails; forever if negative",
        |options, value| wait_timeout_ms(value).map(|it| options.adaptive.wait_timeout_ms = it),
    ),
    Setting::new(
        STABILIZATION,
        "10 s",
        "adaptive: how long a job waits for more slots before it starts with fewer than requested",
        |options, value| value.duration_ms().map(|it| options.adaptive.stabilization_ms = it),
    ),
    Setting::new(
        EXECUTING_STABILIZATION,
        "1 min",
        "adaptive: how long a running job waits for further slots after new ones have arrived, unless it has all it \
         requested",
        |options, value| value.duration_ms().map(|it| options.adaptive.executing_stabilization_ms = it),
    ),
    Setting::new(
        COOLDOWN,
        "30 s",
        "adaptive: minimum time between a start and the next rescale to more slots",
        |options, value| value.duration_ms().map(|it| options.adaptive.cooldown_ms = it),
    ),
    Setting::new(
        MAX_DELAY,
        "",
        "adaptive: how long a job waits for a checkpoint before it rescales to more slots; unless set, three checkpoint \
         intervals, or 0 without periodic checkpoints",
        |options, value| value.optional(OptionValue::duration_ms).map(|it| options.adaptive.max_delay_ms = it),
    ),
];

/// Options of the adaptive scheduler for a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AdaptiveOptions {
    /// Time that a job waits for its minimum number of slots before it fails, in milliseconds; `None`: forever.
    pub wait_timeout_ms: Option<u64>,
    /// Time that a job with enough slots to run waits for all its desired slots, in milliseconds.
    pub stabilization_ms: u64,
    /// Time that a running job waits for further slots after new slots arrive, in milliseconds.
    pub executing_stabilization_ms: u64,
    /// Minimum time that a job runs before it scales up, in milliseconds.
    pub cooldown_ms: u64,
    /// Time that a scale-up waits for a checkpoint, in milliseconds; `None`: derived from the checkpoint interval.
    pub max_delay_ms: Option<u64>,
}

impl Default for AdaptiveOptions {
    fn default() -> Self {
        SchedulerOptions::default().adaptive
    }
}

/// The values of all options, validated individually.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchedulerOptions {
    is_adaptive: bool,
    adaptive: AdaptiveOptions,
    autoscaler: AutoscalerOptions,
}

impl Default for SchedulerOptions {
    fn default() -> Self {
        let adaptive = AdaptiveOptions {
            wait_timeout_ms: None,
            stabilization_ms: 0,
            executing_stabilization_ms: 0,
            cooldown_ms: 0,
            max_delay_ms: None,
        };
        let unset = Self { is_adaptive: false, adaptive, autoscaler: AutoscalerOptions::default() };
        Setting::with_defaults(SCHEDULER_OPTIONS, unset)
    }
}

impl SchedulerOptions {
    /// Returns the keys that [`Self::set`] accepts.
    pub fn keys() -> impl Iterator<Item = &'static str> {
        let own = SCHEDULER_OPTIONS.iter().map(|option| option.key);
        own.chain(AUTOSCALER_OPTIONS.iter().map(|option| option.key))
    }

    /// Sets an option of the scheduler or the autoscaler.
    ///
    /// # Errors
    /// The option does not exist, or its value is invalid; nothing is changed then.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), OptionError> {
        match Setting::find(SCHEDULER_OPTIONS, key) {
            Some(setting) => setting.set(self, value),
            None => self.autoscaler.set(key, value),
        }
    }

    /// Returns the options of the adaptive scheduler; `None`: the default scheduler is chosen.
    pub fn adaptive(&self) -> Option<AdaptiveOptions> {
        (self.is_adaptive || self.autoscaler().is_some_and(|options| options.scales)).then_some(self.adaptive)
    }

    /// Returns the options of the autoscaler; `None`: it is not enabled.
    pub fn autoscaler(&self) -> Option<&AutoscalerOptions> {
        Some(&self.autoscaler).filter(|options| options.is_enabled)
    }
}

fn is_adaptive(value: OptionValue<'_>) -> Result<bool, String> {
    match value.trimmed().to_ascii_lowercase().as_str() {
        "default" => Ok(false),
        "adaptive" => Ok(true),
        _ => Err("write default or adaptive".to_owned()),
    }
}

fn wait_timeout_ms(value: OptionValue<'_>) -> Result<Option<u64>, String> {
    match value.trimmed().strip_prefix('-') {
        // The text after the minus sign must still be a valid duration.
        Some(negative) => OptionValue(negative).duration_ms().map(|_| None),
        None => value.duration_ms().map(Some),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_adaptive_scheduler_is_used_only_on_request() {
        let mut options = SchedulerOptions::default();
        assert_eq!(options.adaptive(), None);
        options.set(SCHEDULER, "Adaptive").unwrap();
        assert_eq!(options.adaptive(), Some(AdaptiveOptions::default()));
    }

    #[test]
    fn each_option_is_read() {
        let mut options = SchedulerOptions::default();
        for (key, value) in [
            (SCHEDULER, "adaptive"),
            (WAIT_TIMEOUT, "1 s"),
            (STABILIZATION, "2 s"),
            (EXECUTING_STABILIZATION, "3 s"),
            (COOLDOWN, "4 s"),
            (MAX_DELAY, "5 s"),
        ] {
            options.set(key, value).unwrap();
        }
        let expected = AdaptiveOptions {
            wait_timeout_ms: Some(1_000),
            stabilization_ms: 2_000,
            executing_stabilization_ms: 3_000,
            cooldown_ms: 4_000,
            max_delay_ms: Some(5_000),
        };
        assert_eq!(options.adaptive(), Some(expected));
        options.set(WAIT_TIMEOUT, "-1 ms").unwrap();
        assert_eq!(options.adaptive().unwrap().wait_timeout_ms, None);
    }

    #[test]
    fn wrong_values_are_refused_by_name() {
        for (key, value) in [
            (SCHEDULER, "reactive"),
            (WAIT_TIMEOUT, "-"),
            (STABILIZATION, "-1"),
            (COOLDOWN, "soon"),
            (MAX_DELAY, "x"),
            ("jobmanager.adaptive-scheduler.min-parallelism-increase", "1"),
        ] {
            let error = SchedulerOptions::default().set(key, value).unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        }
    }
}
