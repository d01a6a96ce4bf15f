//! Options of the autoscaler, with the names of Flink's.

use millrace_types::{MAX_PARALLELISM_PER_VERTEX, VertexId};

use crate::named_options::{NamedOption, OptionError, Setting, option};

const ENABLED: &str = "job.autoscaler.enabled";
pub(super) const SCALING_ENABLED: &str = "job.autoscaler.scaling.enabled";
const WINDOW: &str = "job.autoscaler.metrics.window";
const STABILIZATION: &str = "job.autoscaler.stabilization.interval";
const TARGET: &str = "job.autoscaler.utilization.target";
const UTILIZATION_MIN: &str = "job.autoscaler.utilization.min";
const UTILIZATION_MAX: &str = "job.autoscaler.utilization.max";
const DOWN_INTERVAL: &str = "job.autoscaler.scale-down.interval";
const DOWN_FACTOR: &str = "job.autoscaler.scale-down.max-factor";
const UP_FACTOR: &str = "job.autoscaler.scale-up.max-factor";
pub(super) const PARALLELISM_MIN: &str = "job.autoscaler.vertex.min-parallelism";
pub(super) const PARALLELISM_MAX: &str = "job.autoscaler.vertex.max-parallelism";
pub(super) const EXCLUDED: &str = "job.autoscaler.vertex.exclude.ids";
const CATCH_UP: &str = "job.autoscaler.catch-up.duration";
const LAG: &str = "job.autoscaler.backlog-processing.lag-threshold";
const DETECTION: &str = "job.autoscaler.scaling.effectiveness.detection.enabled";
const EFFECTIVENESS: &str = "job.autoscaler.scaling.effectiveness.threshold";
const MEMORY: &str = "job.autoscaler.history.max.age";

pub(crate) const AUTOSCALER_OPTIONS: [NamedOption; 18] = [
    option(
        ENABLED,
        "false",
        "whether the autoscaler adjusts each vertex's parallelism to its load; implies the adaptive scheduler",
    ),
    option(
        SCALING_ENABLED,
        "true",
        "autoscaler: whether to apply its recommendations; if false, they are only reported",
    ),
    option(WINDOW, "15 min", "autoscaler: time window over which the load is measured"),
    option(
        STABILIZATION,
        "5 min",
        "autoscaler: stabilization period after tasks start, during which the load is ignored",
    ),
    option(
        TARGET,
        "0.7",
        "autoscaler: target utilization, as the fraction of time that a vertex's busiest subtask is busy",
    ),
    option(
        UTILIZATION_MIN,
        "",
        "autoscaler: utilization below which a vertex scales down; by default the target minus 0.3, but at least half \
         the target",
    ),
    option(
        UTILIZATION_MAX,
        "",
        "autoscaler: utilization above which a vertex scales up; by default the target plus 0.3; at most 0.95",
    ),
    option(DOWN_INTERVAL, "1 h", "autoscaler: how long a vertex must be underutilized before it scales down"),
    option(DOWN_FACTOR, "0.6", "autoscaler: largest fraction of a vertex's subtasks to remove in one step"),
    option(
        UP_FACTOR,
        "100000",
        "autoscaler: most subtasks to add in one step, as a multiple of the current parallelism",
    ),
    option(PARALLELISM_MIN, "1", "autoscaler: minimum parallelism of a vertex"),
    option(PARALLELISM_MAX, "200", "autoscaler: maximum parallelism of a vertex"),
    option(EXCLUDED, "", "autoscaler: ids of vertices to exclude from scaling, separated by semicolons"),
    option(CATCH_UP, "30 min", "autoscaler: target time for a job to catch up on its backlog; 0 for no limit"),
    option(LAG, "5 min", "autoscaler: no vertex scales down while a source needs longer than this to read its backlog"),
    option(DETECTION, "true", "autoscaler: whether to stop scaling a vertex up after an ineffective scale-up"),
    option(
        EFFECTIVENESS,
        "0.1",
        "autoscaler: fraction of the expected throughput gain below which a scale-up counts as ineffective",
    ),
    option(
        MEMORY,
        "1 d",
        "autoscaler: how long to remember a vertex's measured capacity and its ineffective scale-ups",
    ),
];

/// A subtask that is this busy has no time left. Measurements rarely reach 1.
const SATURATED: Thousandths = Thousandths(950);

/// Default distance of the bounds of utilization from its target.
const BOUNDARY: u32 = 300;

/// A decimal number with three places, so that options can be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Thousandths(u32);

impl Thousandths {
    pub fn get(self) -> f64 {
        f64::from(self.0) / 1_000.0
    }

    fn read(setting: Setting<'_>, min: f64, max: f64) -> Result<Self, OptionError> {
        let read = setting.value.parse::<f64>().ok().filter(|number| (min..=max).contains(number));
        let read = read.ok_or_else(|| setting.wrong(format!("write a number from {min} to {max}")))?;
        Ok(Self((read * 1_000.0).round() as u32))
    }
}

/// Options of the autoscaler for a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AutoscalerOptions {
    pub(crate) is_enabled: bool,
    pub(crate) scales: bool,
    pub(super) window_ms: u64,
    pub(super) stabilization_ms: u64,
    pub(super) target: Thousandths,
    utilization_min: Option<Thousandths>,
    utilization_max: Option<Thousandths>,
    pub(super) down_interval_ms: u64,
    pub(super) down_factor: Thousandths,
    pub(super) up_factor: Thousandths,
    pub(super) parallelism_min: u32,
    pub(super) parallelism_max: u32,
    pub(super) excluded: Vec<VertexId>,
    pub(super) catch_up_ms: u64,
    pub(super) lag_ms: u64,
    pub(super) detects_ineffective: bool,
    pub(super) effectiveness: Thousandths,
    pub(super) memory_ms: u64,
}

impl Default for AutoscalerOptions {
    fn default() -> Self {
        Self {
            is_enabled: false,
            scales: true,
            window_ms: 900_000,
            stabilization_ms: 300_000,
            target: Thousandths(700),
            utilization_min: None,
            utilization_max: None,
            down_interval_ms: 3_600_000,
            down_factor: Thousandths(600),
            up_factor: Thousandths(100_000_000),
            parallelism_min: 1,
            parallelism_max: 200,
            excluded: Vec::new(),
            catch_up_ms: 1_800_000,
            lag_ms: 300_000,
            detects_ineffective: true,
            effectiveness: Thousandths(100),
            memory_ms: 86_400_000,
        }
    }
}

impl AutoscalerOptions {
    /// Sets an option.
    ///
    /// # Errors
    /// The option does not exist, or its value is invalid; nothing is changed then.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), OptionError> {
        let setting = Setting::find(&AUTOSCALER_OPTIONS, "the autoscaler", key, value)?;
        let share = || Thousandths::read(setting, 0.0, 1.0);
        let optional_share = || (!setting.value.is_empty()).then(share).transpose();
        match setting.option.key {
            ENABLED => self.is_enabled = setting.truth()?,
            SCALING_ENABLED => self.scales = setting.truth()?,
            WINDOW => self.window_ms = setting.duration_ms(1_000)?,
            STABILIZATION => self.stabilization_ms = setting.duration_ms(0)?,
            TARGET => self.target = Thousandths::read(setting, 0.05, 0.9)?,
            UTILIZATION_MIN => self.utilization_min = optional_share()?,
            UTILIZATION_MAX => self.utilization_max = optional_share()?,
            DOWN_INTERVAL => self.down_interval_ms = setting.duration_ms(0)?,
            DOWN_FACTOR => self.down_factor = share()?,
            UP_FACTOR => self.up_factor = Thousandths::read(setting, 0.0, 1_000_000.0)?,
            PARALLELISM_MIN => self.parallelism_min = setting.count(1, MAX_PARALLELISM_PER_VERTEX)?,
            PARALLELISM_MAX => self.parallelism_max = setting.count(1, MAX_PARALLELISM_PER_VERTEX)?,
            EXCLUDED => {
                let ids = setting.value.split(';').map(str::trim).filter(|id| !id.is_empty());
                let ids: Result<_, _> = ids.map(str::parse).collect();
                self.excluded = ids.map_err(|_| setting.wrong("write ids of vertices, separated by semicolons"))?;
            }
            CATCH_UP => self.catch_up_ms = setting.duration_ms(0)?,
            LAG => self.lag_ms = setting.duration_ms(0)?,
            DETECTION => self.detects_ineffective = setting.truth()?,
            EFFECTIVENESS => self.effectiveness = share()?,
            _ => self.memory_ms = setting.duration_ms(0)?,
        }
        Ok(())
    }

    /// Checks that the options fit together.
    ///
    /// # Errors
    /// Two values contradict each other.
    pub fn check(&self) -> Result<(), OptionError> {
        let (min, target, max) = (self.utilization_min(), self.target.get(), self.utilization_max());
        let contradiction = if min >= target || target >= max {
            format!("{TARGET} ({target}) has to be above {UTILIZATION_MIN} ({min}) and below {UTILIZATION_MAX} ({max})")
        } else if self.parallelism_min > self.parallelism_max {
            let (min, max) = (self.parallelism_min, self.parallelism_max);
            format!("{PARALLELISM_MIN} ({min}) must not exceed {PARALLELISM_MAX} ({max})")
        } else {
            return Ok(());
        };
        Err(OptionError::Contradiction(contradiction))
    }

    pub(super) fn utilization_min(&self) -> f64 {
        let Thousandths(target) = self.target;
        self.utilization_min.unwrap_or(Thousandths(target.saturating_sub(BOUNDARY).max(target / 2))).get()
    }

    pub(super) fn utilization_max(&self) -> f64 {
        self.utilization_max.unwrap_or(Thousandths(self.target.0 + BOUNDARY)).min(SATURATED).get()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn wrong_values_and_contradictions_are_refused_by_name() {
        for (key, value) in [
            (TARGET, "70"),
            (TARGET, "NaN"),
            (WINDOW, "10 ms"),
            (EXCLUDED, "count"),
            (UTILIZATION_MIN, "0.7"),
            (UTILIZATION_MAX, "0.6"),
            (PARALLELISM_MIN, "201"),
        ] {
            let mut options = AutoscalerOptions::default();
            let error = options.set(key, value).and_then(|()| options.check()).unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        }
    }
}
