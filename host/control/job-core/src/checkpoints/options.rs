//! Options for taking and keeping checkpoints, with Flink's names and defaults.

use millrace_types::{Alignment, JobStatus, OptionError, OptionValue, Setting, SnapshotKind};
use serde::{Deserialize, Serialize};

const INTERVAL: &str = "execution.checkpointing.interval";
const TIMEOUT: &str = "execution.checkpointing.timeout";
const MIN_PAUSE: &str = "execution.checkpointing.min-pause";
const CONCURRENT: &str = "execution.checkpointing.max-concurrent-checkpoints";
const TOLERABLE: &str = "execution.checkpointing.tolerable-failed-checkpoints";
const MODE: &str = "execution.checkpointing.mode";
const UNALIGNED: &str = "execution.checkpointing.unaligned.enabled";
const ALIGNED_TIMEOUT: &str = "execution.checkpointing.aligned-checkpoint-timeout";
const RETAINED: &str = "execution.checkpointing.num-retained";
const EXTERNALIZED: &str = "execution.checkpointing.externalized-checkpoint-retention";
const AFTER_FINISH: &str = "execution.checkpointing.checkpoints-after-tasks-finish";

/// Shortest interval in milliseconds, as in Flink.
const INTERVAL_MS_MIN: u64 = 10;

/// Shortest timeout in milliseconds, as in Flink.
const TIMEOUT_MS_MIN: u64 = 10;

/// Upper limit for `max_concurrent`.
const CONCURRENT_MAX: u32 = 16;

/// Upper limit for `retained_max`.
const RETAINED_MAX: u32 = 64;

pub const CHECKPOINT_OPTIONS: &[Setting<CheckpointOptions>] = &[
    Setting::new(
        INTERVAL,
        "",
        "checkpoint interval; periodic checkpoints are disabled if unset or 0",
        |options, value| interval_ms(value).map(|it| options.interval_ms = it),
    ),
    Setting::new(
        TIMEOUT,
        "10 min",
        "time limit for a checkpoint or savepoint; the default starts again while the tasks make progress",
        |options, value| value.duration_ms_at_least(TIMEOUT_MS_MIN).map(|it| options.timeout_ms = it),
    ),
    Setting::new(
        MIN_PAUSE,
        "0 ms",
        "minimum time between the end of a checkpoint and the start of the next one",
        |options, value| value.duration_ms().map(|it| options.min_pause_ms = it),
    ),
    Setting::new(CONCURRENT, "1", "maximum number of concurrent checkpoints", |options, value| {
        value.count_between(1, CONCURRENT_MAX).map(|it| options.max_concurrent = it)
    }),
    Setting::new(
        TOLERABLE,
        "0",
        "consecutive failed checkpoints that are tolerated before the job restarts",
        |options, value| value.count_between(0, i32::MAX as u32).map(|it| options.tolerable_failures = it),
    ),
    Setting::new(MODE, "EXACTLY_ONCE", "EXACTLY_ONCE or AT_LEAST_ONCE", |options, value| {
        mode(value).map(|it| options.mode = it)
    }),
    Setting::new(UNALIGNED, "false", "whether barriers may overtake records", |options, value| {
        value.flag().map(|it| options.unaligned = it)
    }),
    Setting::new(
        ALIGNED_TIMEOUT,
        "0 ms",
        "with unaligned checkpoints: how long barriers are aligned before they overtake records",
        |options, value| value.duration_ms().map(|it| options.aligned_timeout_ms = it),
    ),
    Setting::new(RETAINED, "1", "number of completed checkpoints to retain", |options, value| {
        value.count_between(1, RETAINED_MAX).map(|it| options.retained_max = it)
    }),
    Setting::new(
        EXTERNALIZED,
        "NO_EXTERNALIZED_CHECKPOINTS",
        "whether checkpoints are retained when the job ends: DELETE_ON_CANCELLATION (kept if it fails), \
         RETAIN_ON_CANCELLATION (kept if it fails or is cancelled) or NO_EXTERNALIZED_CHECKPOINTS",
        |options, value| retention(value).map(|it| options.retention = it),
    ),
    Setting::new(
        AFTER_FINISH,
        "true",
        "whether checkpoints continue after some tasks have finished",
        |options, value| value.flag().map(|it| options.after_tasks_finish = it),
    ),
];

/// Guarantee for state after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum CheckpointMode {
    /// State reflects each record once.
    #[default]
    ExactlyOnce,
    /// State may reflect a record more than once.
    AtLeastOnce,
}

/// Whether checkpoints outlive the job for good. A job that ends as FINISHED always deletes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Retention {
    /// Checkpoints are deleted, or expire if the job could not do without them.
    #[default]
    NoExternalized,
    /// Checkpoints are kept if the job fails.
    DeleteOnCancellation,
    /// Checkpoints are kept if the job fails or is cancelled.
    RetainOnCancellation,
}

impl Retention {
    /// Returns whether this asks to keep the checkpoints of a job that has ended so.
    pub fn keeps(self, status: JobStatus) -> bool {
        match self {
            Self::NoExternalized => false,
            Self::DeleteOnCancellation => status == JobStatus::Failed,
            Self::RetainOnCancellation => status != JobStatus::Finished,
        }
    }
}

/// Options for taking and keeping checkpoints.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointOptions {
    /// Interval between checkpoints, in milliseconds; `None`: they are taken only on request.
    pub interval_ms: Option<u64>,
    /// The cluster's shortest interval, which also holds for checkpoints that are taken early.
    #[serde(skip)]
    pub interval_ms_min: u64,
    /// Timeout of a checkpoint, in milliseconds.
    pub timeout_ms: u64,
    /// Whether the timeout starts again whenever a task finishes work that is ahead of the barrier.
    #[serde(skip)]
    pub progress_extends_timeout: bool,
    /// Minimum time from the end of a checkpoint to the start of the next, in milliseconds.
    pub min_pause_ms: u64,
    /// Maximum number of checkpoints in progress at a time.
    pub max_concurrent: u32,
    /// Number of consecutive failures that the job tolerates without a failover.
    pub tolerable_failures: u32,
    pub mode: CheckpointMode,
    /// Whether barriers may overtake records.
    pub unaligned: bool,
    /// Time that barriers wait before they overtake records, in milliseconds.
    pub aligned_timeout_ms: u64,
    /// Maximum number of retained checkpoints.
    pub retained_max: u32,
    pub retention: Retention,
    /// Whether checkpoints are taken after some tasks have finished.
    pub after_tasks_finish: bool,
    /// Number of checkpoints that stay visible: Flink's `web.checkpoints.history`.
    pub history_max: usize,
}

impl Default for CheckpointOptions {
    fn default() -> Self {
        let unset = Self {
            interval_ms: None,
            interval_ms_min: 0,
            timeout_ms: 0,
            progress_extends_timeout: false,
            min_pause_ms: 0,
            max_concurrent: 0,
            tolerable_failures: 0,
            mode: CheckpointMode::default(),
            unaligned: false,
            aligned_timeout_ms: 0,
            retained_max: 0,
            retention: Retention::default(),
            after_tasks_finish: false,
            history_max: 10,
        };
        Setting::with_defaults(CHECKPOINT_OPTIONS, unset)
    }
}

impl CheckpointOptions {
    /// Sets an option.
    ///
    /// # Errors
    /// The option does not exist, or its value is invalid; nothing is changed then.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), OptionError> {
        Setting::set_by_key(CHECKPOINT_OPTIONS, self, key, value)
    }

    /// Returns whether the timeout is the default one. `stated` has the options that the job sets itself.
    pub fn has_default_timeout<'a>(&self, mut stated: impl Iterator<Item = &'a str>) -> bool {
        self.timeout_ms == Self::default().timeout_ms && stated.all(|key| key != TIMEOUT)
    }

    /// Checks that the options are consistent.
    ///
    /// # Errors
    /// Two options contradict each other.
    pub fn check(&self) -> Result<(), OptionError> {
        let ordered = self.mode == CheckpointMode::ExactlyOnce && self.max_concurrent == 1;
        if !self.unaligned || ordered {
            return Ok(());
        }
        let why = format!("{UNALIGNED} needs {MODE} EXACTLY_ONCE and {CONCURRENT} 1: change one of them");
        Err(OptionError::Contradiction(why))
    }

    /// Returns how channels are aligned for this kind of snapshot.
    pub(crate) fn alignment(&self, kind: SnapshotKind) -> Alignment {
        match (kind, self.mode) {
            (SnapshotKind::Savepoint { .. } | SnapshotKind::Upgrade | SnapshotKind::Move, _) => Alignment::Aligned,
            (_, CheckpointMode::AtLeastOnce) => Alignment::None,
            _ if self.unaligned => Alignment::Unaligned { timeout_ms: self.aligned_timeout_ms },
            _ => Alignment::Aligned,
        }
    }
}

fn interval_ms(value: OptionValue<'_>) -> Result<Option<u64>, String> {
    if value.duration_ms() == Ok(0) {
        return Ok(None);
    }
    value.optional(|value| value.duration_ms_at_least(INTERVAL_MS_MIN))
}

/// Converts a value to upper snake case, as in Flink's enum names.
fn normalized(value: OptionValue<'_>) -> String {
    value.trimmed().to_ascii_uppercase().replace('-', "_")
}

fn mode(value: OptionValue<'_>) -> Result<CheckpointMode, String> {
    match normalized(value).as_str() {
        "EXACTLY_ONCE" => Ok(CheckpointMode::ExactlyOnce),
        "AT_LEAST_ONCE" => Ok(CheckpointMode::AtLeastOnce),
        _ => Err("write EXACTLY_ONCE or AT_LEAST_ONCE".to_owned()),
    }
}

fn retention(value: OptionValue<'_>) -> Result<Retention, String> {
    match normalized(value).as_str() {
        "NO_EXTERNALIZED_CHECKPOINTS" => Ok(Retention::NoExternalized),
        "DELETE_ON_CANCELLATION" => Ok(Retention::DeleteOnCancellation),
        "RETAIN_ON_CANCELLATION" => Ok(Retention::RetainOnCancellation),
        _ => Err("write DELETE_ON_CANCELLATION, RETAIN_ON_CANCELLATION or NO_EXTERNALIZED_CHECKPOINTS".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn each_option_is_read() {
        let mut options = CheckpointOptions::default();
        for (key, value) in [
            (INTERVAL, "1 s"),
            (TIMEOUT, "1 min"),
            (MIN_PAUSE, "5 s"),
            (CONCURRENT, "2"),
            (TOLERABLE, "3"),
            (MODE, "at-least-once"),
            (UNALIGNED, "TRUE"),
            (ALIGNED_TIMEOUT, "30 s"),
            (RETAINED, "4"),
            (EXTERNALIZED, "retain_on_cancellation"),
            (AFTER_FINISH, "false"),
        ] {
            options.set(key, value).unwrap();
        }
        let expected = CheckpointOptions {
            interval_ms: Some(1_000),
            interval_ms_min: 0,
            timeout_ms: 60_000,
            progress_extends_timeout: false,
            min_pause_ms: 5_000,
            max_concurrent: 2,
            tolerable_failures: 3,
            mode: CheckpointMode::AtLeastOnce,
            unaligned: true,
            aligned_timeout_ms: 30_000,
            retained_max: 4,
            retention: Retention::RetainOnCancellation,
            after_tasks_finish: false,
            history_max: 10,
        };
        assert_eq!(options, expected);
        assert!(matches!(options.check(), Err(OptionError::Contradiction(why)) if why.contains(UNALIGNED)));
        options.set(INTERVAL, "0").unwrap();
        assert_eq!(options.interval_ms, None);
    }

    #[test]
    fn wrong_values_are_refused_by_name() {
        for (key, value) in [
            (INTERVAL, "5 ms"),
            (INTERVAL, "often"),
            (TIMEOUT, "0 s"),
            (MIN_PAUSE, "-1"),
            (CONCURRENT, "0"),
            (TOLERABLE, "many"),
            (MODE, "twice"),
            (UNALIGNED, "perhaps"),
            (RETAINED, "0"),
            (EXTERNALIZED, "sometimes"),
            ("execution.checkpointing.intervall", "1 s"),
        ] {
            let error = CheckpointOptions::default().set(key, value).unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        }
    }
}
