//! The options of one run, from a request's `flinkConfiguration` or `-D` of `millrace run`.

use std::collections::BTreeMap;
use std::str::FromStr;

use chrono::DateTime;
use millrace_graph::{GraphLimits, JobGraph};
use millrace_job_core::{
    AutoscalerOptions, CHECKPOINT_OPTIONS, CheckpointOptions, JobOptions, RESTART_OPTIONS, RestartOptions,
    SchedulerOptions, counted,
};
use millrace_protocol::{
    CheckpointSettings, FAILED_COUNT_OPTION, FAILED_PERCENT_OPTION, FUTURE_TIMESTAMP_OPTION, RESTORED_WATERMARK_OPTION,
    TaskSettings, WatermarkSettings,
};
use millrace_storage::StorageLocation;
use millrace_types::{
    OptionValue, SAVEPOINT_FOLDER_BYTES_MAX, Setting, StateBackendKind, VertexId, parse_bytes, suggestion,
};

use crate::error::DispatcherError;
use crate::job::failed_record_options::{self as failed, FailedRecordOptions};
use crate::job::runtime_mode::{RUNTIME_MODE, RuntimeMode};
use crate::options::JobManagerOptions;

const NAME: &str = "pipeline.name";
/// The option that marks the jobs of a declaration.
pub(crate) const DECLARATION: &str = "pipeline.declaration";
pub(crate) const RETENTION: &str = "execution.checkpointing.externalized-checkpoint-retention";
const PARALLELISM: &str = "parallelism.default";
const PARALLELISM_OVERRIDES: &str = "pipeline.jobvertex-parallelism-overrides";
const BUFFER_TIMEOUT: &str = "execution.buffer-timeout.interval";
const WATERMARK_INTERVAL: &str = "pipeline.auto-watermark-interval";
const WIDE_WATERMARK_INTERVAL: &str = "pipeline.wide-exchange.watermark-interval";
const DISCARD_SEED: &str = "sandbox.discard-instances.seed";

pub(crate) const CHECKPOINT_DIR: &str = "execution.checkpointing.dir";
pub(crate) const SAVEPOINT_DIR: &str = "execution.checkpointing.savepoint-dir";
const INLINE_MAX: &str = "execution.checkpointing.data-inline-threshold";
const STATE_BACKEND: &str = StateBackendKind::OPTION;
const LOCAL_BACKUP: &str = "execution.checkpointing.local-backup.enabled";
const FROM_LOCAL: &str = "execution.state-recovery.from-local";
/// The option that names the savepoint or retained checkpoint that a run starts from.
pub const RECOVERY_PATH: &str = "execution.state-recovery.path";
const RECOVERY_CLAIM: &str = "execution.state-recovery.claim-mode";
pub(crate) const RECOVERY_SKIP: &str = "execution.state-recovery.ignore-unclaimed-state";

/// Maximum length of an option's value, such as the job's name, in bytes.
const OPTION_BYTES_MAX: usize = 512;

/// Maximum length of the parallelism overrides, in bytes: enough for more than a thousand vertices.
const OVERRIDES_BYTES_MAX: usize = 64 * 1024;

/// Upper limit for the size of state within a checkpoint's metadata, in bytes, as in Flink.
const INLINE_BYTES_MAX: u64 = 1024 * 1024;

/// The options of a run besides those of restarts, the scheduler and checkpoints. They have no defaults of their own,
/// because most of them override an option of the cluster.
pub const RUN_OPTIONS: &[Setting<RunSettings>] = &[
    Setting::new(NAME, "", "the job's name", |run, value| {
        run.name = Some(value.0.to_owned());
        Ok(())
    }),
    Setting::new(DECLARATION, "", "set by `millrace apply`: the job's owner and name in its file", |_, _| Ok(())),
    Setting::new(PARALLELISM, "", "default parallelism of operators", |run, value| {
        value
            .0
            .parse()
            .map_err(|_| "write a whole number of at least 1".to_owned())
            .map(|it| run.parallelism = Some(it))
    }),
    Setting::new(
        PARALLELISM_OVERRIDES,
        "",
        "per-vertex parallelism, as VERTEX:NUMBER,VERTEX:NUMBER; overrides all other settings",
        |run, value| parallelism_overrides(value.0).map(|it| run.parallelism_overrides = it),
    ),
    Setting::new(
        RUNTIME_MODE,
        "",
        "streaming (the default), batch (for bounded input: no record is late) or automatic",
        |run, value| value.0.parse().map(|it| run.runtime_mode = it).map_err(str::to_owned),
    ),
    Setting::new(BUFFER_TIMEOUT, "", "how long a partly filled batch waits for more rows", |run, value| {
        value.duration_ms().map(|it| run.buffer_timeout_ms = Some(it))
    }),
    Setting::new(
        WATERMARK_INTERVAL,
        "",
        "interval at which time-dependent watermarks are emitted; 0 disables them",
        |run, value| value.duration_ms().map(|it| run.auto_watermark_interval_ms = Some(it)),
    ),
    Setting::new(
        WIDE_WATERMARK_INTERVAL,
        "",
        "limits the rate of watermarks on wide exchanges; 0 disables the limit",
        |run, value| value.duration_ms().map(|it| run.wide_watermark_interval_ms = Some(it)),
    ),
    Setting::new(
        FUTURE_TIMESTAMP_OPTION,
        "",
        "a timestamp further ahead of the clock than this does not advance the watermark",
        |run, value| value.duration_ms().map(|it| run.watermarks.future_ms_max = Some(it)),
    ),
    Setting::new(CHECKPOINT_DIR, "", "where the job's checkpoints are written, within file.roots", |run, value| {
        run.checkpoint_dir = non_empty(value);
        Ok(())
    }),
    Setting::new(SAVEPOINT_DIR, "", "where the job's savepoints are written, within file.roots", |run, value| {
        run.savepoint_dir = non_empty(value);
        Ok(())
    }),
    Setting::new(
        INLINE_MAX,
        "",
        "state up to this size is stored inline in the checkpoint's metadata",
        |run, value| inline_bytes(value.0).map(|it| run.inline_bytes_max = Some(it)),
    ),
    Setting::new(
        STATE_BACKEND,
        "",
        "backend of keyed state: hashmap (in memory) or disk; redb, rocksdb and forst also mean disk",
        |run, value| state_backend(value.0).map(|it| run.state_backend = Some(it)),
    ),
    Setting::new(LOCAL_BACKUP, "", "whether TaskManagers keep local copies of checkpointed state", |run, value| {
        value.flag().map(|it| run.local_backup = Some(it))
    }),
    Setting::new(FROM_LOCAL, "", "whether restarted tasks restore their state from local copies", |run, value| {
        value.flag().map(|it| run.from_local = Some(it))
    }),
    Setting::new(RECOVERY_PATH, "", "savepoint or retained checkpoint to restore from", |run, value| {
        run.recovery.path = non_empty(value);
        Ok(())
    }),
    Setting::new(
        RECOVERY_CLAIM,
        "",
        "claim mode of the restored snapshot: NO_CLAIM (never deleted) or CLAIM (the job deletes it)",
        |run, value| value.0.parse().map(|it| run.recovery.claim = it).map_err(str::to_owned),
    ),
    Setting::new(
        RESTORED_WATERMARK_OPTION,
        "",
        "sets restored watermarks back to this time, such as 2026-05-01T12:00:00Z",
        |run, value| event_time(value.0).map(|it| run.watermarks.restored_max = Some(it)),
    ),
    Setting::new(
        RECOVERY_SKIP,
        "",
        "whether to skip restored state that matches no operator of the application",
        |run, value| value.flag().map(|it| run.recovery.allow_non_restored_state = it),
    ),
    Setting::new(
        failed::MODE,
        "",
        "what to do when user code fails on a record: fail the job (fail, the default) or skip the record (skip)",
        |run, value| run.failed_records.set(failed::MODE, value.0),
    ),
    Setting::new(
        FAILED_COUNT_OPTION,
        "",
        "how many records the job may skip before it fails; 10000 by default",
        |run, value| run.failed_records.set(FAILED_COUNT_OPTION, value.0),
    ),
    Setting::new(
        FAILED_PERCENT_OPTION,
        "",
        "percentage of its last 1,000 records that a task may skip before the job fails; 10 by default",
        |run, value| run.failed_records.set(FAILED_PERCENT_OPTION, value.0),
    ),
    Setting::new(failed::STREAM, "", "dead-letter stream that receives the skipped records", |run, value| {
        run.failed_records.set(failed::STREAM, value.0)
    }),
    Setting::new(failed::TOPIC, "", "dead-letter Kafka topic that receives the skipped records", |run, value| {
        run.failed_records.set(failed::TOPIC, value.0)
    }),
    Setting::new(
        failed::BROKERS,
        "",
        "brokers of the dead-letter topic; by default, the properties of the job's first Kafka connector are used",
        |run, value| run.failed_records.set(failed::BROKERS, value.0),
    ),
    Setting::new(
        failed::CAREFUL_TIME,
        "",
        "how long after a failure a task can skip records without a restart; a duration (5 min by default) or always",
        |run, value| run.failed_records.set(failed::CAREFUL_TIME, value.0),
    ),
    Setting::new(DISCARD_SEED, "", "for tests: seed for discarding instances after random calls", |run, value| {
        value.0.parse().map_err(|_| "write a whole number".to_owned()).map(|it| run.discard_instances_seed = Some(it))
    }),
];

/// The checked options of a run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunSettings {
    name: Option<String>,
    parallelism: Option<u32>,
    parallelism_overrides: BTreeMap<VertexId, u32>,
    buffer_timeout_ms: Option<u64>,
    auto_watermark_interval_ms: Option<u64>,
    wide_watermark_interval_ms: Option<u64>,
    watermarks: WatermarkSettings,
    discard_instances_seed: Option<u64>,
    /// Options of the restart strategy, each checked on its own.
    restart: BTreeMap<String, String>,
    /// Options of the scheduler, each checked on its own.
    scheduler: BTreeMap<String, String>,
    /// Options of checkpoints, each checked on its own.
    checkpoints: BTreeMap<String, String>,
    checkpoint_dir: Option<String>,
    savepoint_dir: Option<String>,
    inline_bytes_max: Option<u32>,
    state_backend: Option<StateBackendKind>,
    local_backup: Option<bool>,
    from_local: Option<bool>,
    recovery: StateRecovery,
    pub(crate) runtime_mode: RuntimeMode,
    pub(crate) failed_records: FailedRecordOptions,
}

/// Who owns the savepoint that a job started from: Flink's claim mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ClaimMode {
    /// The previous owner keeps the savepoint: the job never deletes it.
    #[default]
    NoClaim,
    /// The job owns the savepoint, and deletes it after the job's first checkpoint.
    Claim,
}

impl FromStr for ClaimMode {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim().to_ascii_uppercase().replace('-', "_").as_str() {
            "NO_CLAIM" => Ok(Self::NoClaim),
            "CLAIM" => Ok(Self::Claim),
            "LEGACY" => Err("LEGACY does not define who deletes the savepoint: write CLAIM or NO_CLAIM"),
            _ => Err("write CLAIM or NO_CLAIM"),
        }
    }
}

/// The state that a run starts from.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct StateRecovery {
    pub(crate) path: Option<String>,
    pub(crate) claim: ClaimMode,
    pub(crate) allow_non_restored_state: bool,
}

/// Returns the maximum length of an option's value, in bytes.
pub(crate) fn option_bytes_max(key: &str) -> usize {
    match key {
        CHECKPOINT_DIR | SAVEPOINT_DIR | RECOVERY_PATH => SAVEPOINT_FOLDER_BYTES_MAX,
        PARALLELISM_OVERRIDES => OVERRIDES_BYTES_MAX,
        _ => OPTION_BYTES_MAX,
    }
}

/// Replaces the parallelism overrides in a run's options; `None` removes them.
pub(crate) fn with_overrides(
    mut options: BTreeMap<String, String>,
    overrides: Option<&BTreeMap<VertexId, u32>>,
) -> BTreeMap<String, String> {
    options.remove(PARALLELISM_OVERRIDES);
    if let Some(overrides) = overrides {
        let stated: Vec<String> = overrides.iter().map(|(vertex, subtasks)| format!("{vertex}:{subtasks}")).collect();
        options.insert(PARALLELISM_OVERRIDES.to_owned(), stated.join(","));
    }
    options
}

/// Returns the options that restore a run from a snapshot, in the form that [`RunSettings::parse`] reads.
pub fn recovery_options(
    path: impl Into<Option<String>>,
    claim: Option<String>,
    skip: Option<bool>,
) -> BTreeMap<String, String> {
    let path = path.into().map(|path| (RECOVERY_PATH.to_owned(), path));
    let claim = claim.map(|claim| (RECOVERY_CLAIM.to_owned(), claim));
    let skip = skip.map(|skip| (RECOVERY_SKIP.to_owned(), skip.to_string()));
    path.into_iter().chain(claim).chain(skip).collect()
}

/// Makes a run's options name this savepoint instead of the previous one.
pub(crate) fn begin_with(
    mut options: BTreeMap<String, String>,
    savepoint: &str,
    allow_non_restored_state: bool,
) -> BTreeMap<String, String> {
    options.retain(|key, _| ![RECOVERY_PATH, RECOVERY_CLAIM, RECOVERY_SKIP].contains(&key.as_str()));
    options.extend(recovery_options(savepoint.to_owned(), None, allow_non_restored_state.then_some(true)));
    options
}

/// Makes a job keep its checkpoints when it fails or is cancelled.
pub(crate) fn keep_checkpoints(options: &mut BTreeMap<String, String>) {
    options.insert(RETENTION.to_owned(), "RETAIN_ON_CANCELLATION".to_owned());
}

/// Completes the options of a declared job. Its checkpoints outlive it, since the next job resumes from them.
/// Without a `name`, the job is named like any other.
pub(crate) fn declared_options(
    mut options: BTreeMap<String, String>,
    name: Option<&str>,
    declaration: String,
) -> Result<BTreeMap<String, String>, DispatcherError> {
    let mut own = vec![(DECLARATION, declaration), (RETENTION, "RETAIN_ON_CANCELLATION".to_owned())];
    if let Some(name) = name.or(options.get(NAME).map(String::as_str)) {
        own.push((NAME, name.to_owned()));
    }

    let reserved = [
        (NAME, "a declared job takes its name from its declaration"),
        (DECLARATION, "the cluster sets it"),
        (RETENTION, "a declared job always keeps its checkpoints"),
        (RECOVERY_PATH, "use start-from"),
        (RECOVERY_CLAIM, "a declared job never deletes the state that it starts from"),
        (RECOVERY_SKIP, "use allow-non-restored-state"),
    ];
    let differs =
        |key: &str| options.get(key).is_some_and(|value| !own.iter().any(|own| own.0 == key && own.1 == *value));
    if let Some((key, why)) = reserved.iter().find(|(key, _)| differs(key)) {
        return Err(DispatcherError::Invalid(format!("leave out the option {key}: {why}")));
    }
    options.extend(own.into_iter().map(|(key, value)| (key.to_owned(), value)));
    Ok(options)
}

impl RunSettings {
    /// Parses and validates the options. If an option is unknown, the error names it.
    pub fn parse(options: &BTreeMap<String, String>) -> Result<Self, DispatcherError> {
        let mut settings = Self::default();
        for (key, value) in options {
            let outcome = if let Some(option) = Setting::find(RUN_OPTIONS, key) {
                option.set(&mut settings, value)
            } else if let Some(option) = Setting::find(RESTART_OPTIONS, key) {
                settings.restart.insert(key.clone(), value.clone());
                option.set(&mut RestartOptions::default(), value)
            } else if let Some(option) = Setting::find(CHECKPOINT_OPTIONS, key) {
                settings.checkpoints.insert(key.clone(), value.clone());
                option.set(&mut CheckpointOptions::default(), value)
            } else if SchedulerOptions::keys().any(|known| known == key) {
                settings.scheduler.insert(key.clone(), value.clone());
                SchedulerOptions::default().set(key, value)
            } else {
                return Err(no_such_option(key));
            };
            outcome.map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        }
        Ok(settings)
    }

    /// Returns the state that the run starts from.
    pub(crate) fn recovery(&self) -> &StateRecovery {
        &self.recovery
    }

    /// Returns the run's keyed state backend, if set.
    pub(crate) fn state_backend(&self) -> Option<StateBackendKind> {
        self.state_backend
    }

    pub(crate) fn checkpoint_dir(&self) -> Option<&str> {
        self.checkpoint_dir.as_deref()
    }

    pub(crate) fn savepoint_dir(&self) -> Option<&str> {
        self.savepoint_dir.as_deref()
    }

    /// Returns the run's checkpoint options. The cluster's options provide the defaults.
    pub(crate) fn checkpoint_options(&self, options: &JobManagerOptions) -> Result<CheckpointOptions, DispatcherError> {
        let mut checkpoints = self.requested_checkpoint_options(options)?;
        // Rejecting a shorter interval would keep existing jobs from recovering once the operator has raised the minimum.
        checkpoints.interval_ms = checkpoints.interval_ms.map(|ms| ms.max(options.checkpoint_interval_ms_min));
        checkpoints.interval_ms_min = options.checkpoint_interval_ms_min;
        Ok(checkpoints)
    }

    /// As [`Self::checkpoint_options`], but without the cluster's shortest interval.
    pub(crate) fn requested_checkpoint_options(
        &self,
        options: &JobManagerOptions,
    ) -> Result<CheckpointOptions, DispatcherError> {
        let mut checkpoints = options.checkpoints.clone();
        let set = self.checkpoints.iter().try_for_each(|(key, value)| checkpoints.set(key, value));
        set.and_then(|()| checkpoints.check()).map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        checkpoints.progress_extends_timeout =
            checkpoints.has_default_timeout(self.checkpoints.keys().map(String::as_str));
        Ok(checkpoints)
    }

    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Returns the run's default parallelism, if set.
    pub fn parallelism(&self) -> Option<u32> {
        self.parallelism
    }

    /// Applies the run's parallelism overrides to a planned graph. Ignores overrides of unknown vertices, as Flink
    /// does, because the application may have changed.
    ///
    /// # Errors
    /// If an override exceeds the vertex's max parallelism, or the graph becomes too large.
    pub(crate) fn resize(&self, graph: JobGraph, limits: &GraphLimits) -> Result<JobGraph, DispatcherError> {
        if self.parallelism_overrides.is_empty() {
            return Ok(graph);
        }
        let stated = |vertex: &millrace_graph::JobVertex| self.parallelism_overrides.get(&vertex.id).copied();
        let too_many = |vertex: &&millrace_graph::JobVertex| stated(vertex) > Some(vertex.max_parallelism);
        if let Some(vertex) = graph.vertices.iter().find(too_many) {
            return Err(DispatcherError::Invalid(format!(
                "the option {PARALLELISM_OVERRIDES} requests more subtasks of vertex {} (\"{}\") than its {}",
                vertex.id,
                vertex.name,
                counted(vertex.max_parallelism, "key group")
            )));
        }
        let subtasks = |position: usize| {
            let vertex = &graph.vertices[position];
            stated(vertex).unwrap_or(vertex.parallelism)
        };
        let resized = graph.resized(subtasks);
        let too_large = |error| DispatcherError::Invalid(format!("with the option {PARALLELISM_OVERRIDES}, {error}"));
        resized.check_size(limits).map_err(too_large)?;
        Ok(resized)
    }

    /// Returns the restart strategy and scheduler of the run's job: the run's own options, else the cluster's.
    pub(crate) fn job_options(&self, options: &JobManagerOptions) -> Result<JobOptions, DispatcherError> {
        let checkpointed = self.checkpoint_options(options)?.interval_ms.is_some();
        let mut restart = options.restart.clone();
        let set = self.restart.iter().try_for_each(|(key, value)| restart.set(key, value));
        let strategy = set.and_then(|()| restart.strategy(checkpointed));
        let restart_strategy = strategy.map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        let adaptive = self.scheduler_options(options)?.adaptive();
        Ok(JobOptions { restart_strategy, adaptive, restart_seed: rand::random(), ..JobOptions::default() })
    }

    /// Returns the run's options of the scheduler and the autoscaler. The cluster's options provide the defaults.
    pub(crate) fn scheduler_options(&self, options: &JobManagerOptions) -> Result<SchedulerOptions, DispatcherError> {
        let mut scheduler = options.scheduler.clone();
        let set = self.scheduler.iter().try_for_each(|(key, value)| scheduler.set(key, value));
        let checked = set.and_then(|()| scheduler.autoscaler().map_or(Ok(()), AutoscalerOptions::check));
        checked.map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        Ok(scheduler)
    }

    /// Returns the settings of the run's tasks, which write their checkpoints into `folder`.
    pub(crate) fn task_settings(
        &self,
        options: &JobManagerOptions,
        checkpoints: &CheckpointOptions,
        folder: &StorageLocation,
    ) -> TaskSettings {
        let from_local = self.from_local.unwrap_or(options.from_local);
        TaskSettings {
            state_backend: self.state_backend.unwrap_or(options.state_backend),
            checkpoints: CheckpointSettings {
                folder: folder.to_string(),
                inline_bytes_max: self.inline_bytes_max.unwrap_or(options.inline_bytes_max),
                periodic: checkpoints.interval_ms.is_some(),
                local_backup: self.local_backup.or(options.local_backup).unwrap_or(from_local),
                from_local,
            },
            buffer_timeout_ms: self.buffer_timeout_ms.unwrap_or(options.buffer_timeout_ms),
            auto_watermark_interval_ms: self.auto_watermark_interval_ms.unwrap_or(options.auto_watermark_interval_ms),
            wide_watermark_interval_ms: self.wide_watermark_interval_ms.unwrap_or(options.wide_watermark_interval_ms),
            watermarks: self.watermarks,
            discard_instances_seed: self.discard_instances_seed,
            ..TaskSettings::default()
        }
    }
}

/// Returns the keys of all options of a run.
pub fn run_option_keys() -> impl Iterator<Item = &'static str> {
    let own = RUN_OPTIONS.iter().map(|option| option.key);
    let restart = RESTART_OPTIONS.iter().map(|option| option.key);
    let checkpoints = CHECKPOINT_OPTIONS.iter().map(|option| option.key);
    own.chain(restart).chain(SchedulerOptions::keys()).chain(checkpoints)
}

fn no_such_option(key: &str) -> DispatcherError {
    let hint = match suggestion(key, run_option_keys()) {
        Some(meant) => format!("did you mean \"{meant}\"?"),
        None => "cluster options are set when the cluster starts;".to_owned(),
    };
    let key: String = key.chars().take(OPTION_BYTES_MAX).collect();
    DispatcherError::Invalid(format!(
        "\"{key}\" is not an option of a run; {hint} `millrace config --describe` lists them all"
    ))
}

/// Parses `VERTEX:NUMBER,VERTEX:NUMBER`.
fn parallelism_overrides(value: &str) -> Result<BTreeMap<VertexId, u32>, String> {
    let entries = value.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    let entries = entries.map(|entry| {
        let (vertex, subtasks) = entry.split_once(':')?;
        let subtasks = subtasks.trim().parse().ok().filter(|subtasks| *subtasks > 0)?;
        Some((vertex.trim().parse().ok()?, subtasks))
    });
    let read: Option<_> = entries.collect();
    read.ok_or_else(|| "write VERTEX:NUMBER,VERTEX:NUMBER, with ids of vertices and at least 1 subtask".to_owned())
}

/// Parses the maximum size of state within a checkpoint's metadata, in bytes.
pub fn inline_bytes(value: &str) -> Result<u32, String> {
    let bytes = parse_bytes(value).map_err(|error| error.to_string())?;
    let bytes = Some(bytes).filter(|bytes| *bytes <= INLINE_BYTES_MAX).and_then(|bytes| u32::try_from(bytes).ok());
    bytes.ok_or_else(|| format!("at most {} may be stored inline", millrace_types::format_bytes(INLINE_BYTES_MAX)))
}

/// Parses a time into milliseconds since 1970. A time without an offset is in UTC.
fn event_time(value: &str) -> Result<i64, String> {
    let value = value.trim();
    for missing_end in ["", "Z", "T00:00:00Z"] {
        if let Ok(time) = DateTime::parse_from_rfc3339(&format!("{value}{missing_end}")) {
            return Ok(time.timestamp_millis());
        }
    }

    value.parse().map_err(|_| "write a time such as 2026-05-01T12:00:00Z, or milliseconds since 1970".to_owned())
}

fn non_empty(value: OptionValue<'_>) -> Option<String> {
    Some(value.0.to_owned()).filter(|text| !text.is_empty())
}

pub fn state_backend(value: &str) -> Result<StateBackendKind, String> {
    StateBackendKind::named(value)
        .ok_or_else(|| "write hashmap for state in memory, or disk for state on disk".to_owned())
}

#[cfg(test)]
mod tests;
