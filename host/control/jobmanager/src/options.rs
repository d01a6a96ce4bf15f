//! The options of a JobManager, with their defaults.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use millrace_connector_api::AccessPolicy;
use millrace_graph::GraphLimits;
use millrace_job_core::{CheckpointOptions, RestartOptions, SchedulerOptions};
use millrace_metadata_core::JobRetention;
use millrace_protocol::CheckpointSettings;
use millrace_resource_core::ResourceOptions;
use millrace_storage::{BlobStore, BundleLimits, Runtime, S3Roots, StorageAccess, StorageLocation};
use millrace_tls::PeerTls;
use millrace_types::{CrashPoints, OptionValue, Quota, SandboxLimits, Setting, StateBackendKind, parse_quota};

use crate::admin_token::AdminToken;
use crate::monitoring::flame_graphs::FlameOptions;
use crate::monitoring::traces::TraceOptions;
use crate::mount_points::MountPoints;
use crate::resources::driver::{ResourceDriver, Supervisor};
use crate::secret_keys::SecretKeys;

#[derive(Debug, Clone)]
pub struct JobManagerOptions {
    /// An admin token chosen in the configuration.
    pub admin_token: Option<AdminToken>,
    /// How connections to TaskManagers and other JobManagers are secured.
    pub tls: PeerTls,
    /// The default parallelism of runs: Flink's `parallelism.default`.
    pub default_parallelism: u32,
    /// How long a partly filled batch waits for more rows, in milliseconds.
    pub buffer_timeout_ms: u64,
    /// Interval at which time-dependent watermarks are requested, in milliseconds; 0: never.
    pub auto_watermark_interval_ms: u64,
    /// Average time between two watermarks on a wide exchange, in milliseconds; 0: no limit.
    pub wide_watermark_interval_ms: u64,
    /// The default restart strategy: Flink's `restart-strategy.*`.
    pub restart: RestartOptions,
    /// The default scheduler, which decides how a job reacts to missing slots: Flink's `jobmanager.scheduler` and
    /// `jobmanager.adaptive-scheduler.*`.
    pub scheduler: SchedulerOptions,
    /// The default checkpoint options: Flink's `execution.checkpointing.*`.
    pub checkpoints: CheckpointOptions,
    /// Opens the folders of checkpoints and savepoints.
    pub storage: StorageAccess,
    /// The folder for checkpoints, which all processes share: Flink's `execution.checkpointing.dir`.
    pub checkpoint_dir: StorageLocation,
    /// Where the members of a group leave their notes in that folder, if it may have a mount of its own.
    pub checkpoint_landmark: Option<BlobStore>,
    /// The default of `checkpoint_dir` without shared storage, which lies in this process's data directory.
    pub private_checkpoint_dir: Option<StorageLocation>,
    /// Folders that running jobs still use, because they started before `checkpoint_dir` was changed.
    pub former_checkpoint_dirs: Arc<Mutex<Vec<StorageLocation>>>,
    /// The mounts of the configured folders.
    pub mount_points: Option<Arc<MountPoints>>,
    /// The folder with a subfolder for each tenant, for its streams, savepoints and perhaps files.
    pub tenants_dir: StorageLocation,
    /// The quotas that a new tenant gets, unless its request overrides them.
    pub default_quotas: BTreeMap<Quota, Option<u64>>,
    /// The shortest checkpoint interval that a job gets, in milliseconds.
    pub checkpoint_interval_ms_min: u64,
    /// Encrypts the secrets that tenants store.
    pub secret_keys: SecretKeys,
    /// How long a new stream keeps records, in milliseconds.
    pub stream_retention_ms: u64,
    /// Maximum size of a savepoint that is uploaded or downloaded, in bytes.
    pub archive_bytes_max: u64,
    /// Minimum time without a checkpoint before an alert, in milliseconds.
    pub checkpoint_alert_delay_ms: u64,
    /// The default folder for savepoints: Flink's `execution.checkpointing.savepoint-dir`.
    pub savepoint_dir: Option<StorageLocation>,
    /// Maximum size of state that is stored in a checkpoint's metadata instead of a file, in bytes: Flink's
    /// `execution.checkpointing.data-inline-threshold`.
    pub inline_bytes_max: u32,
    /// The backend of keyed state: Flink's `state.backend.type`.
    pub state_backend: StateBackendKind,
    /// Whether TaskManagers copy their state to their own disks: Flink's
    /// `execution.checkpointing.local-backup.enabled`; `None`: same as `from_local`.
    pub local_backup: Option<bool>,
    /// Whether restarted tasks are restored from such copies: Flink's `execution.state-recovery.from-local`.
    pub from_local: bool,
    /// The files and services that connectors may access.
    pub policy: AccessPolicy,
    /// Where in S3 clients may place and read checkpoints and savepoints.
    pub s3_roots: S3Roots,
    pub bundle_limits: BundleLimits,
    pub graph_limits: GraphLimits,
    /// Finds the runtime that came with this binary. Called on a blocking thread when a client first needs it.
    pub shipped_runtime: fn(Runtime) -> Option<PathBuf>,
    /// The default limits of instances. A manifest may set its own.
    pub sandbox_limits: SandboxLimits,
    /// How long ended jobs are kept.
    pub retention: JobRetention,
    /// The ResourceManager's limits and timeouts.
    pub resources: ResourceOptions,
    /// Starts and stops TaskManagers as `resources.workers` specifies; `None`: they are managed externally.
    pub driver: Option<Arc<dyn ResourceDriver>>,
    /// Restarts dead JobManagers on this machine; `None`: they are managed externally.
    pub supervisor: Option<Arc<dyn Supervisor>>,
    /// How long a new leader waits for reports of tasks that survived the previous leader, in milliseconds. `None` if
    /// no tasks survive, because TaskManagers end with their leader.
    pub adoption_timeout_ms: Option<u64>,
    /// How long all processes must be able to speak a newer protocol version before the cluster does, in milliseconds.
    pub version_delay_ms: u64,
    /// A file that exists from a restore of the metadata until a leader has caught up with the storage.
    pub restore_marker: Option<PathBuf>,
    /// Whether an empty cluster may serve on a storage that an earlier cluster has left in use.
    pub may_start_anew: bool,
    /// How long a checkpoint is kept that no option has asked to keep, in milliseconds.
    pub kept_checkpoint_ms: u64,
    /// Options of flame graphs: Flink's `rest.flamegraph.*`.
    pub flame_graphs: FlameOptions,
    /// Where traces are sent: Flink's `traces.reporter.*`.
    pub traces: TraceOptions,
    /// Size limit of each job's buffer for `collect` sinks, in bytes. A full buffer backpressures the job.
    pub results_bytes_max: usize,
    /// Points at which the process crashes on purpose, for recovery tests.
    pub crash_points: CrashPoints,
}

impl JobManagerOptions {
    /// The process options that each map to one field.
    pub const SETTINGS: &[Setting<Self>] = &[
        Setting::new(
            "rest.flamegraph.enabled",
            "true",
            "enables flame graphs, which are sampled on request",
            |options, value| {
                value.optional(OptionValue::flag).map(|flag| options.flame_graphs.enabled = flag.unwrap_or_default())
            },
        ),
        Setting::new(
            "rest.flamegraph.num-samples",
            "100",
            "number of stack samples per task in a flame graph, at most 1000",
            |options, value| value.count().map(|count| options.flame_graphs.samples = count),
        ),
        Setting::new(
            "rest.flamegraph.delay-between-samples",
            "50 ms",
            "delay between flame graph samples, at most 1 s",
            |options, value| value.duration_ms().map(|ms| options.flame_graphs.delay_ms = ms),
        ),
        Setting::new(
            "rest.flamegraph.refresh-interval",
            "1 min",
            "age after which a cached flame graph is refreshed",
            |options, value| value.duration_ms().map(|ms| options.flame_graphs.refresh_ms = ms),
        ),
        Setting::new(
            "rest.flamegraph.cleanup-interval",
            "10 min",
            "how long an unused flame graph is kept",
            |options, value| value.duration_ms().map(|ms| options.flame_graphs.cleanup_ms = ms),
        ),
        Setting::new(
            "rest.flamegraph.stack-depth",
            "100",
            "maximum stack depth in a flame graph, counted from the innermost function; at most 128",
            |options, value| value.count().map(|count| options.flame_graphs.depth_max = count),
        ),
        Setting::new(
            "traces.reporter.otel.exporter.endpoint",
            "",
            "OTLP/HTTP endpoint for job traces, such as http://HOST:4318; if unset, tracing is disabled",
            |options, value| value.optional(OptionValue::http_url).map(|url| options.traces.endpoint = url),
        ),
        Setting::new(
            "traces.reporter.otel.exporter.timeout",
            "10 s",
            "time limit for a request to the trace collector",
            |options, value| value.duration_ms().map(|ms| options.traces.timeout_ms = ms),
        ),
        Setting::new("traces.reporter.otel.service.name", "millrace", "service name in traces", |options, value| {
            value.0.clone_into(&mut options.traces.service_name);
            Ok(())
        }),
        Setting::new(
            "tenants.default-quotas",
            "",
            "quotas of new tenants, such as jobs=10,memory=1gb; existing tenants keep theirs",
            |options, value| quotas(value).map(|quotas| options.default_quotas = quotas),
        ),
        Setting::new(
            "tenants.checkpoint-interval-min",
            "10 ms",
            "shortest checkpoint interval of any job; a job that asks for less gets this interval",
            |options, value| value.duration_ms().map(|ms| options.checkpoint_interval_ms_min = ms),
        ),
        Setting::new(
            "streams.retention",
            "7 d",
            "default retention period for the records of a new stream",
            |options, value| value.duration_ms().map(|ms| options.stream_retention_ms = ms),
        ),
        Setting::new(
            "execution.checkpointing.kept-time",
            "7 d",
            "how long the last checkpoint of a failed or cancelled job is kept, unless the job is \
                          configured to retain it indefinitely",
            |options, value| value.duration_ms().map(|ms| options.kept_checkpoint_ms = ms),
        ),
        Setting::new(
            "high-availability.start-anew",
            "false",
            "allows a cluster with no metadata to take over another cluster's storage; that cluster's \
                          jobs, streams and tenants are not recovered",
            |options, value| {
                value.optional(OptionValue::flag).map(|flag| options.may_start_anew = flag.unwrap_or_default())
            },
        ),
        Setting::new(
            "rest.savepoint-archive.size-max",
            "4 gb",
            "maximum size of an uploaded or downloaded savepoint archive, which is buffered in data.dir",
            |options, value| value.bytes().map(|bytes| options.archive_bytes_max = bytes),
        ),
        Setting::new(
            "alerts.checkpoint-delay",
            "5 min",
            "minimum time without a checkpoint before a job raises an alert",
            |options, value| value.duration_ms().map(|ms| options.checkpoint_alert_delay_ms = ms),
        ),
        Setting::new(
            "jobmanager.job.channels-max",
            "262144",
            "maximum number of channels of a job; a shuffle has one for each pair of subtasks",
            |options, value| value.count().map(|count| options.graph_limits.channels_max = count.into()),
        ),
        Setting::new(
            "jobstore.max-capacity",
            "1000",
            "maximum number of ended jobs kept for each tenant",
            |options, value| value.count().map(|count| options.retention.capacity_per_tenant = count),
        ),
        Setting::new(
            "jobstore.expiration-time",
            "1 h",
            "how long ended jobs are kept; a bare number is seconds",
            |options, value| value.seconds_ms().map(|ms| options.retention.expiration_ms = ms),
        ),
        Setting::new(
            "execution.buffer-timeout.interval",
            "5 ms",
            "maximum time that a partly filled batch is buffered before it is sent downstream",
            |options, value| value.duration_ms().map(|ms| options.buffer_timeout_ms = ms),
        ),
        Setting::new(
            "pipeline.auto-watermark-interval",
            "200 ms",
            "interval at which time-dependent watermarks are emitted; 0 disables them",
            |options, value| value.duration_ms().map(|ms| options.auto_watermark_interval_ms = ms),
        ),
        Setting::new(
            "pipeline.wide-exchange.watermark-interval",
            "200 ms",
            "limits a subtask that sends to more than 16 others to one watermark per interval; 0 \
                          disables the limit",
            |options, value| value.duration_ms().map(|ms| options.wide_watermark_interval_ms = ms),
        ),
        Setting::new(
            "cluster.version.raise-delay",
            "10 s",
            "delay between upgrading the last process and raising the cluster's protocol version; a \
                          rollback is possible until then",
            |options, value| value.duration_ms().map(|ms| options.version_delay_ms = ms),
        ),
        Setting::new(
            "execution.state-recovery.from-local",
            "false",
            "enables local recovery: restarted tasks restore their state from copies on the same machine",
            |options, value| {
                value.optional(OptionValue::flag).map(|flag| options.from_local = flag.unwrap_or_default())
            },
        ),
        Setting::new(
            "execution.checkpointing.local-backup.enabled",
            "",
            "whether local copies of state are written; defaults to execution.state-recovery.from-local",
            |options, value| value.optional(OptionValue::flag).map(|flag| options.local_backup = flag),
        ),
        Setting::new(
            "taskmanager.sandbox.memory",
            "256 mb",
            "maximum linear memory per Wasm instance; a bundle's manifest can set a lower limit",
            |options, value| value.bytes().map(|bytes| options.sandbox_limits.memory_bytes_max = bytes),
        ),
        Setting::new(
            "taskmanager.sandbox.call-deadline",
            "10 s",
            "time limit for a single call into user code",
            |options, value| value.duration_ms().map(|ms| options.sandbox_limits.call_deadline_ms = ms),
        ),
        Setting::new(
            "taskmanager.sandbox.output-per-call",
            "256 mb",
            "maximum output size of a single call into user code",
            |options, value| value.bytes().map(|bytes| options.sandbox_limits.output_bytes_per_call_max = bytes),
        ),
        Setting::new(
            "taskmanager.sandbox.log-lines-per-second",
            "1000",
            "maximum log lines per second for each Wasm instance; excess lines are dropped and counted",
            |options, value| value.count().map(|count| options.sandbox_limits.log_lines_per_second_max = count),
        ),
    ];
}

fn quotas(value: OptionValue<'_>) -> Result<BTreeMap<Quota, Option<u64>>, String> {
    let items = value.0.split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(parse_quota).collect()
}

impl Default for JobManagerOptions {
    fn default() -> Self {
        let unset = Self {
            admin_token: None,
            tls: PeerTls::default(),
            default_parallelism: 1,
            buffer_timeout_ms: 0,
            auto_watermark_interval_ms: 0,
            wide_watermark_interval_ms: 0,
            restart: RestartOptions::default(),
            scheduler: SchedulerOptions::default(),
            checkpoints: CheckpointOptions::default(),
            local_backup: None,
            from_local: false,
            storage: StorageAccess::default(),
            checkpoint_dir: StorageLocation::Local("/var/lib/millrace/checkpoints".into()),
            checkpoint_landmark: None,
            private_checkpoint_dir: None,
            former_checkpoint_dirs: Arc::default(),
            mount_points: None,
            tenants_dir: StorageLocation::Local("/var/lib/millrace/_tenants".into()),
            default_quotas: BTreeMap::new(),
            checkpoint_interval_ms_min: 0,
            secret_keys: SecretKeys::default(),
            stream_retention_ms: 0,
            archive_bytes_max: 0,
            checkpoint_alert_delay_ms: 0,
            savepoint_dir: None,
            inline_bytes_max: CheckpointSettings::default().inline_bytes_max,
            state_backend: StateBackendKind::default(),
            policy: AccessPolicy::none(),
            s3_roots: S3Roots::default(),
            bundle_limits: BundleLimits::default(),
            graph_limits: GraphLimits::default(),
            shipped_runtime: |_| None,
            sandbox_limits: SandboxLimits::default(),
            retention: JobRetention::default(),
            resources: ResourceOptions::default(),
            driver: None,
            supervisor: None,
            adoption_timeout_ms: None,
            version_delay_ms: 0,
            restore_marker: None,
            may_start_anew: false,
            kept_checkpoint_ms: 0,
            flame_graphs: FlameOptions::default(),
            traces: TraceOptions::default(),
            results_bytes_max: 8 * 1024 * 1024,
            crash_points: CrashPoints::default(),
        };
        Setting::with_defaults(Self::SETTINGS, unset)
    }
}
