//! Options for taking and keeping checkpoints, with Flink's names and defaults.

use millrace_types::{Alignment, JobStatus, SnapshotKind};
use serde::{Deserialize, Serialize};

use crate::named_options::{NamedOption, OptionError, Setting, option};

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

pub const CHECKPOINT_OPTIONS: [NamedOption; 11] = [
    option(INTERVAL, "", "checkpoint interval; periodic checkpoints are disabled if unset or 0"),
    option(TIMEOUT, "10 min", "time limit for a checkpoint or savepoint"),
    option(MIN_PAUSE, "0 ms", "minimum time between the end of a checkpoint and the start of the next one"),
    option(CONCURRENT, "1", "maximum number of concurrent checkpoints"),
    option(TOLERABLE, "0", "consecutive failed checkpoints that are tolerated before the job restarts"),
    option(MODE, "EXACTLY_ONCE", "EXACTLY_ONCE or AT_LEAST_ONCE"),
    option(UNALIGNED, "false", "whether barriers may overtake records"),
    option(
        ALIGNED_TIMEOUT,
        "0 ms",
        "with unaligned checkpoints: how long barriers are aligned before they overtake records",
    ),
    option(RETAINED, "1", "number of completed checkpoints to retain"),
    option(
        EXTERNALIZED,
        "NO_EXTERNALIZED_CHECKPOINTS",
        "whether checkpoints are retained when the job ends: DELETE_ON_CANCELLATION (kept if it fails), \
         RETAIN_ON_CANCELLATION (kept if it fails or is cancelled) or NO_EXTERNALIZED_CHECKPOINTS",
    ),
    option(AFTER_FINISH, "true", "whether checkpoints continue after some tasks have finished"),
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
    /// Timeout of a checkpoint, in milliseconds.
    pub timeout_ms: u64,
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
        Self {
            interval_ms: None,
            timeout_ms: 600_000,
            min_pause_ms: 0,
            max_concurrent: 1,
            tolerable_failures: 0,
            mode: CheckpointMode::ExactlyOnce,
            unaligned: false,
            aligned_timeout_ms: 0,
            retained_max: 1,
            retention: Retention::NoExternalized,
            after_tasks_finish: true,
            history_max: 10,
        }
    }
}

impl CheckpointOptions {
    /// Returns whether an option has this name.
    pub fn is_option(key: &str) -> bool {
        CHECKPOINT_OPTIONS.iter().any(|option| option.key == key)
    }

    /// Sets an option.
    ///
    /// # Errors
    /// The option does not exist, or its value is invalid; nothing is changed then.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), OptionError> {
        let setting = Setting::find(&CHECKPOINT_OPTIONS, "checkpoints", key, value)?;
        match setting.option.key {
            INTERVAL if setting.value.is_empty() || setting.duration_ms(0) == Ok(0) => self.interval_ms = None,
            INTERVAL => self.interval_ms = Some(setting.duration_ms(INTERVAL_MS_MIN)?),
            TIMEOUT => self.timeout_ms = setting.duration_ms(TIMEOUT_MS_MIN)?,
            MIN_PAUSE => self.min_pause_ms = setting.duration_ms(0)?,
            CONCURRENT => self.max_concurrent = setting.count(1, CONCURRENT_MAX)?,
            TOLERABLE => self.tolerable_failures = setting.count(0, i32::MAX as u32)?,
            UNALIGNED => self.unaligned = setting.truth()?,
            ALIGNED_TIMEOUT => self.aligned_timeout_ms = setting.duration_ms(0)?,
            RETAINED => self.retained_max = setting.count(1, RETAINED_MAX)?,
            EXTERNALIZED => self.retention = setting.named(retention)?,
            AFTER_FINISH => self.after_tasks_finish = setting.truth()?,
            _ => self.mode = setting.named(mode)?,
        }
        Ok(())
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

/// Converts a value to upper snake case, as in Flink's enum names.
fn normalized(value: &str) -> String {
    value.to_ascii_uppercase().replace('-', "_")
}

fn mode(value: &str) -> Option<CheckpointMode> {
    match normalized(value).as_str() {
        "EXACTLY_ONCE" => Some(CheckpointMode::ExactlyOnce),
        "AT_LEAST_ONCE" => Some(CheckpointMode::AtLeastOnce),
        _ => None,
    }
}

fn retention(value: &str) -> Option<Retention> {
    match normalized(value).as_str() {
        "NO_EXTERNALIZED_CHECKPOINTS" => Some(Retention::NoExternalized),
        "DELETE_ON_CANCELLATION" => Some(Retention::DeleteOnCancellation),
        "RETAIN_ON_CANCELLATION" => Some(Retention::RetainOnCancellation),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_listed_defaults_are_the_defaults() {
        let mut options = CheckpointOptions::default();
        for option in CHECKPOINT_OPTIONS {
            options.set(option.key, option.default).unwrap();
        }
        assert_eq!(options, CheckpointOptions::default());
        assert_eq!(options.check(), Ok(()));
    }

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
            timeout_ms: 60_000,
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
