//! Lists all options, and declares those that the binary reads by key.
//!
//! An option that only sets a field of a JobManager, a TaskManager or a job is declared beside that field.

use std::path::PathBuf;
use std::sync::LazyLock;

use millrace_jobmanager::{
    AUTOSCALER_OPTIONS, AutoscalerOptions, CHECKPOINT_OPTIONS, CheckpointOptions, JobManagerOptions, RESTART_OPTIONS,
    RestartOptions, SCHEDULER_OPTIONS, SchedulerOptions, WORKER_OPTIONS, WorkerOptions, inline_bytes, state_backend,
};
use millrace_taskmanager::TaskManagerOptions;
use millrace_types::{OptionError, Setting, TaskManagerId};

use super::lists::origins;
use super::{checks, native, platforms, sandbox, security, tls};

pub(crate) const REST_ADDRESS: &str = "rest.address";
pub(crate) const REST_PORT: &str = "rest.port";
pub(crate) const RPC_ADDRESS: &str = "jobmanager.rpc.address";
pub(crate) const RPC_PORT: &str = "jobmanager.rpc.port";
pub(crate) const DATA_ADDRESS: &str = "taskmanager.host";
pub(crate) const DATA_PORT: &str = "taskmanager.data.port";
pub(crate) const ADVERTISED_ADDRESS: &str = "taskmanager.advertised-address";
pub(crate) const RESOURCE_ID: &str = "taskmanager.resource-id";
pub(crate) const REGISTRATION_TIMEOUT: &str = "taskmanager.registration.timeout";
pub(crate) const DRAIN_TIMEOUT: &str = "taskmanager.drain.timeout";
pub(crate) const REPLACEMENT_TIMEOUT: &str = "taskmanager.drain.replacement-timeout";
pub(crate) const ORPHAN_TIMEOUT: &str = "taskmanager.leader-loss.timeout";
pub(crate) const ADOPTION_TIMEOUT: &str = "jobmanager.adoption.timeout";
pub(crate) const RPC_PEERS: &str = "jobmanager.rpc.peers";
pub(crate) const RAFT_ID: &str = "high-availability.raft.id";
pub(crate) const RAFT_PEERS: &str = "high-availability.raft.peers";
pub(crate) const RAFT_ELECTION_TIMEOUT: &str = "high-availability.raft.election-timeout";
pub(crate) const RAFT_HEARTBEAT_INTERVAL: &str = "high-availability.raft.heartbeat-interval";
pub(crate) const RAFT_FOLLOW_PEERS: &str = "high-availability.raft.follow-peers";
pub(crate) const RAFT_JOIN: &str = "high-availability.raft.join";
pub(crate) const SKIPPED_ENTRIES: &str = millrace_metadata::SKIPPED_ENTRIES_OPTION;
pub(crate) const HA_STORAGE_DIR: &str = "high-availability.storageDir";
pub(crate) const SLOTS: &str = "taskmanager.numberOfTaskSlots";
pub(crate) const NAMED_JOB_SLOTS: &str = "taskmanager.named-job-slots";
pub(crate) const PARALLELISM: &str = "parallelism.default";
pub(crate) const HEARTBEAT_INTERVAL: &str = "heartbeat.interval";
pub(crate) const HEARTBEAT_TIMEOUT: &str = "heartbeat.timeout";
pub(crate) const NETWORK_MEMORY: &str = "taskmanager.memory.network.max";
pub(crate) const DATA_DIR: &str = "data.dir";
pub(crate) const FILE_ROOTS: &str = "file.roots";
pub(crate) const HTTP_ORIGINS: &str = "http.allowed-origins";
pub(crate) const KAFKA_BROKERS: &str = "kafka.allowed-brokers";
pub(crate) const SECRETS_DIR: &str = "secrets.dir";
pub(crate) const POSTGRES_LISTEN: &str = "postgres.listen";
pub(crate) const REST_PREFIX: &str = "rest.path-prefix";
pub(crate) const REST_ORIGINS: &str = "rest.allowed-origins";
pub(crate) const STREAM_ORIGINS: &str = "rest.streams.allowed-origins";
pub(crate) const BUNDLE_MAX: &str = "rest.upload.size-max";

pub(crate) const CHECKPOINT_DIR: &str = "execution.checkpointing.dir";
pub(crate) const SAVEPOINT_DIR: &str = "execution.checkpointing.savepoint-dir";
pub(crate) const INLINE_MAX: &str = "execution.checkpointing.data-inline-threshold";
pub(crate) const S3_ENDPOINT: &str = "s3.endpoint";
pub(crate) const S3_REGION: &str = "s3.region";
pub(crate) const S3_ACCESS_KEY: &str = "s3.access-key";
pub(crate) const S3_SECRET_KEY: &str = "s3.secret-key";
pub(crate) const S3_PATH_STYLE: &str = "s3.path.style.access";
pub(crate) const S3_RETRY_TIMEOUT: &str = "s3.retry-timeout";
pub(crate) const STATE_BACKEND: &str = "state.backend.type";
pub(crate) const LOCAL_DIRS: &str = "execution.checkpointing.local-backup.dirs";
pub(crate) const LOCAL_MAX: &str = "execution.checkpointing.local-backup.size-max";

const REST_OPTIONS: &[Setting<()>] = &[
    Setting::new(REST_ADDRESS, "127.0.0.1", "address of the REST API", checks::TEXT),
    Setting::new(REST_PORT, "8081", "port of the REST API; 0 selects a free one", checks::COUNT),
    Setting::new(
        REST_ORIGINS,
        "",
        "comma-separated additional web origins (https://HOST) that may call the REST API, such as a reverse proxy's",
        |(), value| origins(value.0).map(drop).map_err(|error| format!("{error:#}")),
    ),
    Setting::new(
        STREAM_ORIGINS,
        "",
        "comma-separated web origins (https://HOST) whose pages may call /streams with a token",
        |(), value| {
            if value.0.contains('*') {
                return Err("wildcards are not supported: list each origin".to_owned());
            }
            origins(value.0).map(drop).map_err(|error| format!("{error:#}"))
        },
    ),
];

const PROCESS_OPTIONS: &[Setting<()>] = &[
    Setting::new(BUNDLE_MAX, "128 mb", "maximum size of an uploaded bundle with its files, up to 1 gb", checks::SIZE),
    Setting::new(DATA_DIR, "millrace-data", "directory for bundles, jobs and logs", checks::TEXT),
    Setting::new(
        FILE_ROOTS,
        "",
        "colon-separated directories that connectors and savepoints may use; s3://bucket/prefix is also valid for \
         savepoints",
        checks::TEXT,
    ),
    Setting::new(
        POSTGRES_LISTEN,
        "",
        "HOST:PORT on which PostgreSQL clients can query stored tables; disabled by default",
        checks::TEXT,
    ),
    Setting::new(
        REST_PREFIX,
        "",
        "URL path prefix, such as /millrace, for use behind a reverse proxy that does not strip the prefix",
        checks::TEXT,
    ),
    Setting::new(
        HTTP_ORIGINS,
        "",
        "comma-separated origins (http://HOST:PORT) that HTTP connectors may access",
        checks::TEXT,
    ),
    Setting::new(
        KAFKA_BROKERS,
        "",
        "comma-separated bootstrap brokers (HOST:PORT) that Kafka connectors may use",
        checks::TEXT,
    ),
    Setting::new(SECRETS_DIR, "", "directory of connector secrets, with one file per secret", checks::TEXT),
    Setting::new(RPC_ADDRESS, "127.0.0.1", "JobManager RPC address that TaskManagers connect to", checks::TEXT),
    Setting::new(RPC_PORT, "6123", "JobManager RPC port; 0 selects a free port", checks::COUNT),
    Setting::new(
        DATA_ADDRESS,
        "127.0.0.1",
        "TaskManager address for data exchange with other TaskManagers",
        checks::TEXT,
    ),
    Setting::new(DATA_PORT, "0", "TaskManager port for data exchange; 0 selects a free port", checks::COUNT),
    Setting::new(
        ADVERTISED_ADDRESS,
        "",
        "HOST or HOST:PORT at which other TaskManagers reach this one; defaults to the address that it listens on",
        checks::TEXT,
    ),
    Setting::new(
        RESOURCE_ID,
        "",
        "prefix of the TaskManager's id; defaults to the host name and process id",
        checks::TEXT,
    ),
    Setting::new(
        RPC_PEERS,
        "",
        "comma-separated RPC addresses (HOST:PORT) of all JobManagers; defaults to jobmanager.rpc.address",
        checks::TEXT,
    ),
    Setting::new(
        RAFT_ID,
        "",
        "member id of this JobManager in its Raft group; 1 for a single JobManager",
        checks::TEXT,
    ),
    Setting::new(
        RAFT_PEERS,
        "",
        "comma-separated initial members (ID=HOST:RPC_PORT:REST_PORT) of the JobManager group",
        checks::TEXT,
    ),
    Setting::new(RAFT_JOIN, "", "whether a JobManager waits to be added to an existing group", checks::FLAG),
    Setting::new(
        RAFT_ELECTION_TIMEOUT,
        "2 s",
        "time without heartbeats from the leader after which the JobManagers elect a new one",
        checks::DURATION,
    ),
    Setting::new(
        RAFT_HEARTBEAT_INTERVAL,
        "0 ms",
        "interval between the leader's heartbeats to other JobManagers; 0 means one eighth of the election timeout",
        checks::DURATION,
    ),
    Setting::new(
        RAFT_FOLLOW_PEERS,
        "false",
        "whether members are added and removed to match high-availability.raft.peers, as when a StatefulSet is scaled",
        checks::FLAG,
    ),
    Setting::new(SKIPPED_ENTRIES, "", "indexes of unreadable entries to skip in the metadata log", checks::TEXT),
    Setting::new(
        REGISTRATION_TIMEOUT,
        "5 min",
        "how long a TaskManager tries to register before it exits",
        checks::DURATION,
    ),
    Setting::new(
        DRAIN_TIMEOUT,
        "25 s",
        "how long a TaskManager waits after SIGTERM for its tasks to move to other TaskManagers",
        checks::DURATION,
    ),
    Setting::new(
        REPLACEMENT_TIMEOUT,
        "0 s",
        "how long jobs keep running on a terminating TaskManager while they wait for replacement slots; at most half \
         of taskmanager.drain.timeout",
        checks::DURATION,
    ),
    Setting::new(
        ORPHAN_TIMEOUT,
        "30 s",
        "how long tasks keep running while no JobManager is the leader",
        checks::DURATION,
    ),
    Setting::new(
        ADOPTION_TIMEOUT,
        "3 s",
        "how long a new leader waits for TaskManagers to report the tasks that are still running",
        checks::DURATION,
    ),
];

const TASK_OPTIONS: &[Setting<()>] = &[
    Setting::new(SLOTS, "0", "number of task slots per TaskManager; 0 means one per CPU core", checks::COUNT),
    Setting::new(
        NAMED_JOB_SLOTS,
        "0",
        "further slots that only deployments, mirrors and tables use; `millrace standalone` without --slots has 8192",
        checks::COUNT,
    ),
    Setting::new(PARALLELISM, "1", "default parallelism of operators and jobs", checks::COUNT),
    Setting::new(NETWORK_MEMORY, "64 mb", "memory for network buffers between tasks, per TaskManager", checks::SIZE),
    Setting::new(HEARTBEAT_INTERVAL, "500 ms", "interval between TaskManager heartbeats", checks::DURATION),
    Setting::new(
        HEARTBEAT_TIMEOUT,
        "3 s",
        "time without heartbeats after which a TaskManager is considered lost",
        checks::DURATION,
    ),
];

const STATE_OPTIONS: &[Setting<()>] = &[
    Setting::new(
        CHECKPOINT_DIR,
        "",
        "checkpoint location: a directory shared by all processes, or s3://bucket/prefix; defaults to the \
         subdirectory checkpoints of high-availability.storageDir, or else of data.dir",
        checks::TEXT,
    ),
    Setting::new(
        SAVEPOINT_DIR,
        "",
        "default savepoint directory; if unset, each tenant uses its own directory in the cluster's storage",
        checks::TEXT,
    ),
    Setting::new(
        HA_STORAGE_DIR,
        "",
        "storage for bundles and, by default, checkpoints: a directory shared by all JobManagers, or \
         s3://bucket/prefix; defaults to data.dir",
        checks::TEXT,
    ),
    Setting::new(S3_ENDPOINT, "", "endpoint URL of an S3-compatible service; leave unset for Amazon S3", checks::TEXT),
    Setting::new(S3_REGION, "", "S3 region; defaults to AWS_REGION", checks::TEXT),
    Setting::secret(
        S3_ACCESS_KEY,
        "S3 access key id; if unset, credentials are looked up in the same way as by the AWS tools",
    ),
    Setting::secret(
        S3_SECRET_KEY,
        "S3 secret access key; prefer the configuration file, MILLRACE_S3_SECRET_KEY or AWS_SECRET_ACCESS_KEY to the \
         command line",
    ),
    Setting::new(
        S3_PATH_STYLE,
        "false",
        "whether S3 requests use path-style URLs, with the bucket in the path instead of the host name",
        checks::FLAG,
    ),
    Setting::new(S3_RETRY_TIMEOUT, "60 s", "how long a request is retried while S3 is unavailable", checks::DURATION),
    Setting::new(
        INLINE_MAX,
        "20 kb",
        "state up to this size is stored in the checkpoint's metadata file",
        |(), value| inline_bytes(value.0).map(drop),
    ),
    Setting::new(
        LOCAL_DIRS,
        "",
        "directories for the state copies used in local recovery, separated by ',' or ':'; defaults to the \
         subdirectory local-state of data.dir",
        checks::TEXT,
    ),
    Setting::new(
        LOCAL_MAX,
        "10 gb",
        "maximum size of the state copies used in local recovery, per TaskManager",
        checks::SIZE,
    ),
    Setting::new(
        STATE_BACKEND,
        "hashmap",
        "keyed state backend: hashmap (in memory) or disk; redb, rocksdb and forst are aliases for disk",
        |(), value| state_backend(value.0).map(drop),
    ),
];

type Check = Box<dyn Fn(&str) -> Result<(), OptionError> + Send + Sync>;

/// A [`Setting`] without the type that it sets.
pub(crate) struct ListedOption {
    pub(crate) key: &'static str,
    pub(super) default: &'static str,
    pub(crate) description: &'static str,
    pub(super) is_secret: bool,
    pub(super) check: Check,
}

/// A value is checked by storing it in a new target, which is then dropped.
fn listed<T: 'static>(settings: &'static [Setting<T>], new_target: fn() -> T) -> Vec<ListedOption> {
    let list = |setting: &'static Setting<T>| ListedOption {
        key: setting.key,
        default: setting.default,
        description: setting.description,
        is_secret: setting.is_secret,
        check: Box::new(move |text| setting.set(&mut new_target(), text)),
    };
    settings.iter().map(list).collect()
}

/// All options, in the order in which they are printed.
pub(crate) static OPTIONS: LazyLock<Vec<ListedOption>> = LazyLock::new(|| {
    let by_key = |settings| listed(settings, || ());
    let task_manager = || TaskManagerOptions::new(TaskManagerId(String::new()), 1, PathBuf::new());
    let groups = [
        by_key(REST_OPTIONS),
        by_key(security::OPTIONS),
        by_key(tls::OPTIONS),
        by_key(PROCESS_OPTIONS),
        by_key(native::OPTIONS),
        listed(WORKER_OPTIONS, WorkerOptions::default),
        by_key(platforms::OPTIONS),
        by_key(TASK_OPTIONS),
        listed(JobManagerOptions::SETTINGS, JobManagerOptions::default),
        by_key(sandbox::OPTIONS),
        listed(RESTART_OPTIONS, RestartOptions::default),
        listed(SCHEDULER_OPTIONS, SchedulerOptions::default),
        listed(AUTOSCALER_OPTIONS, AutoscalerOptions::default),
        listed(CHECKPOINT_OPTIONS, CheckpointOptions::default),
        by_key(STATE_OPTIONS),
        listed(TaskManagerOptions::SETTINGS, task_manager),
    ];
    groups.into_iter().flatten().collect()
});
