//! Options of the autoscaler, with the names of Flink's.

use millrace_types::{MAX_PARALLELISM_PER_VERTEX, OptionError, OptionValue, Setting, VertexId};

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

pub const AUTOSCALER_OPTIONS: &[Setting<AutoscalerOptions>] = &[
    Setting::new(
        ENABLED,
        "false",
        "whether the autoscaler adjusts each vertex's parallelism to its load; implies the adaptive scheduler",
        |options, value| value.flag().map(|it| options.is_enabled = it),
    ),
    Setting::new(
        SCALING_ENABLED,
        "true",
        "autoscaler: whether to apply its recommendations; if false, they are only reported",
        |options, value| value.flag().map(|it| options.scales = it),
    ),
    Setting::new(WINDOW, "15 min", "autoscaler: time window over which the load is measured", |options, value| {
        value.duration_ms_at_least(1_000).map(|it| options.window_ms = it)
    }),
    Setting::new(
        STABILIZATION,
        "5 min",
        "autoscaler: stabilization period after tasks start, during which the load is ignored",
        |options, value| value.duration_ms().map(|it| options.stabilization_ms = it),
    ),
    Setting::new(
        TARGET,
        "0.7",
        "autoscaler: target utilization, as the fraction of time that a vertex's busiest subtask is busy",
        |options, value| Thousandths::read(value, 0.05, 0.9).map(|it| options.target = it),
    ),
    Setting::new(
        UTILIZATION_MIN,
        "",
        "autoscaler: utilization below which a vertex scales down; by default the target minus 0.3, but at least half \
         the target",
        |options, value| value.optional(share).map(|it| options.utilization_min = it),
    ),
    Setting::new(
        UTILIZATION_MAX,
        "",
        "autoscaler: utilization above which a vertex scales up; by default the target plus 0.3; at most 0.95",
        |options, value| value.optional(share).map(|it| options.utilization_max = it),
    ),
    Setting::new(
        DOWN_INTERVAL,
        "1 h",
        "autoscaler: how long a vertex must be underutilized before it scales down",
        |options, value| value.duration_ms().map(|it| options.down_interval_ms = it),
    ),
    Setting::new(
        DOWN_FACTOR,
        "0.6",
        "autoscaler: largest fraction of a vertex's subtasks to remove in one step",
        |options, value| share(value).map(|it| options.down_factor = it),
    ),
    Setting::new(
        UP_FACTOR,
        "100000",
        "autoscaler: most subtasks to add in one step, as a multiple of the current parallelism",
        |options, value| Thousandths::read(value, 0.0, 1_000_000.0).map(|it| options.up_factor = it),
    ),
    Setting::new(PARALLELISM_MIN, "1", "autoscaler: minimum parallelism of a vertex", |options, value| {
        value.count_between(1, MAX_PARALLELISM_PER_VERTEX).map(|it| options.parallelism_min = it)
    }),
    Setting::new(PARALLELISM_MAX, "200", "autoscaler: maximum parallelism of a vertex", |options, value| {
        value.count_between(1, MAX_PARALLELISM_PER_VERTEX).map(|it| options.parallelism_max = it)
    }),
    Setting::new(
        EXCLUDED,
        "",
        "autoscaler: ids of vertices to exclude from scaling, separated by semicolons",
        |options, value| vertex_ids(value).map(|it| options.excluded = it),
    ),
    Setting::new(
        CATCH_UP,
        "30 min",
        "autoscaler: target time for a job to catch up on its backlog; 0 for no limit",
        |options, value| value.duration_ms().map(|it| options.catch_up_ms = it),
    ),
    Setting::new(
        LAG,
        "5 min",
        "autoscaler: no vertex scales down while a source needs longer than this to read its backlog",
        |options, value| value.duration_ms().map(|it| options.lag_ms = it),
    ),
    Setting::new(
        DETECTION,
        "true",
        "autoscaler: whether to stop scaling a vertex up after an ineffective scale-up",
        |options, value| value.flag().map(|it| options.detects_ineffective = it),
    ),
    Setting::new(
        EFFECTIVENESS,
        "0.1",
        "autoscaler: fraction of the expected throughput gain below which a scale-up counts as ineffective",
        |options, value| share(value).map(|it| options.effectiveness = it),
    ),
    Setting::new(
        MEMORY,
        "1 d",
        "autoscaler: how long to remember a vertex's measured capacity and its ineffective scale-ups",
        |options, value| value.duration_ms().map(|it| options.memory_ms = it),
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

    fn read(value: OptionValue<'_>, min: f64, max: f64) -> Result<Self, String> {
        let read = value.trimmed().parse::<f64>().ok().filter(|number| (min..=max).contains(number));
        let read = read.ok_or_else(|| format!("write a number from {min} to {max}"))?;
        Ok(Self((read * 1_000.0).round() as u32))
    }
}

fn share(value: OptionValue<'_>) -> Result<Thousandths, String> {
    Thousandths::read(value, 0.0, 1.0)
}

fn vertex_ids(value: OptionValue<'_>) -> Result<Vec<VertexId>, String> {
    let ids = value.0.split(';').map(str::trim).filter(|id| !id.is_empty());
    ids.map(|id| id.parse().map_err(|_| "write ids of vertices, separated by semicolons".to_owned())).collect()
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
        let unset = Self {
            is_enabled: false,
            scales: false,
            window_ms: 0,
            stabilization_ms: 0,
            target: Thousandths(0),
            utilization_min: None,
            utilization_max: None,
            down_interval_ms: 0,
            down_factor: Thousandths(0),
            up_factor: Thousandths(0),
            parallelism_min: 0,
            parallelism_max: 0,
            excluded: Vec::new(),
            catch_up_ms: 0,
            lag_ms: 0,
            detects_ineffective: false,
            effectiveness: Thousandths(0),
            memory_ms: 0,
        };
        Setting::with_defaults(AUTOSCALER_OPTIONS, unset)
    }
}

impl AutoscalerOptions {
    /// Sets an option.
    ///
    /// # Errors
    /// The option does not exist, or its value is invalid; nothing is changed then.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), OptionError> {
        Setting::set_by_key(AUTOSCALER_OPTIONS, self, key, value)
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
