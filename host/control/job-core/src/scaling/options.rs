//! Options that choose the scheduler, with Flink's names and defaults.

use crate::autoscaler::options::{AUTOSCALER_OPTIONS, AutoscalerOptions};
use crate::named_options::{NamedOption, OptionError, Setting, option};

const SCHEDULER: &str = "jobmanager.scheduler";
pub(crate) const WAIT_TIMEOUT: &str = "jobmanager.adaptive-scheduler.submission.resource-wait-timeout";
const STABILIZATION: &str = "jobmanager.adaptive-scheduler.submission.resource-stabilization-timeout";
const EXECUTING_STABILIZATION: &str = "jobmanager.adaptive-scheduler.executing.resource-stabilization-timeout";
const COOLDOWN: &str = "jobmanager.adaptive-scheduler.executing.cooldown-after-rescaling";
const MAX_DELAY: &str = "jobmanager.adaptive-scheduler.rescale-trigger.max-delay";

/// The options of the scheduler, followed by those of the autoscaler.
pub const SCHEDULER_OPTIONS: [NamedOption; OWN_OPTIONS.len() + AUTOSCALER_OPTIONS.len()] = {
    let mut all = [OWN_OPTIONS[0]; OWN_OPTIONS.len() + AUTOSCALER_OPTIONS.len()];
    let (own, of_autoscaler) = all.split_at_mut(OWN_OPTIONS.len());
    own.copy_from_slice(&OWN_OPTIONS);
    of_autoscaler.copy_from_slice(&AUTOSCALER_OPTIONS);
    all
};

const OWN_OPTIONS: [NamedOption; 6] = [
    option(
        SCHEDULER,
        "default",
        "default: a job waits for all the slots it needs; adaptive: it runs at the parallelism that the free slots allow",
    ),
    option(
        WAIT_TIMEOUT,
        "5 min",
        "adaptive: how long a job waits for its minimum number of slots before it fails; forever if negative",
    ),
    option(
        STABILIZATION,
        "10 s",
        "adaptive: how long a job waits for more slots before it starts with fewer than requested",
    ),
    option(
        EXECUTING_STABILIZATION,
        "1 min",
        "adaptive: how long a running job waits for further slots after new ones have arrived, unless it has all it \
         requested",
    ),
    option(COOLDOWN, "30 s", "adaptive: minimum time between a start and the next rescale to more slots"),
    option(
        MAX_DELAY,
        "",
        "adaptive: how long a job waits for a checkpoint before it rescales to more slots; unless set, three checkpoint \
         intervals, or 0 without periodic checkpoints",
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
        Self {
            wait_timeout_ms: Some(300_000),
            stabilization_ms: 10_000,
            executing_stabilization_ms: 60_000,
            cooldown_ms: 30_000,
            max_delay_ms: None,
        }
    }
}

/// The values of all options, validated individually.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SchedulerOptions {
    is_adaptive: bool,
    adaptive: AdaptiveOptions,
    autoscaler: AutoscalerOptions,
}

impl SchedulerOptions {
    /// Returns whether an option has this name.
    pub fn is_option(key: &str) -> bool {
        SCHEDULER_OPTIONS.iter().any(|option| option.key == key)
    }

    /// Sets an option.
    ///
    /// # Errors
    /// The option does not exist, or its value is invalid; nothing is changed then.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), OptionError> {
        let setting = Setting::find(&SCHEDULER_OPTIONS, "the scheduler", key, value)?;
        match setting.option.key {
            WAIT_TIMEOUT => {
                self.adaptive.wait_timeout_ms = match setting.value.strip_prefix('-') {
                    // The text after the minus sign must still be a valid duration.
                    Some(negative) => Setting { value: negative, ..setting }.duration_ms(0).map(|_| None)?,
                    None => Some(setting.duration_ms(0)?),
                }
            }
            STABILIZATION => self.adaptive.stabilization_ms = setting.duration_ms(0)?,
            EXECUTING_STABILIZATION => self.adaptive.executing_stabilization_ms = setting.duration_ms(0)?,
            COOLDOWN => self.adaptive.cooldown_ms = setting.duration_ms(0)?,
            MAX_DELAY if setting.value.is_empty() => self.adaptive.max_delay_ms = None,
            MAX_DELAY => self.adaptive.max_delay_ms = Some(setting.duration_ms(0)?),
            SCHEDULER => {
                self.is_adaptive = match setting.value.to_ascii_lowercase().as_str() {
                    "default" => false,
                    "adaptive" => true,
                    _ => return Err(setting.wrong("write default or adaptive")),
                }
            }
            _ => self.autoscaler.set(key, value)?,
        }
        Ok(())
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_listed_defaults_are_the_defaults() {
        let mut options = SchedulerOptions::default();
        for option in SCHEDULER_OPTIONS {
            options.set(option.key, option.default).unwrap();
        }
        assert_eq!(options, SchedulerOptions::default());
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
