//! All options: their names, the kind of their values, and their defaults.
//!
//! An option that only sets a field of a JobManager or TaskManager is declared beside that field, as a [`Setting`].

use std::sync::LazyLock;

use millrace_jobmanager::{CHECKPOINT_OPTIONS, JobManagerOptions, NamedOption, RESTART_OPTIONS, SCHEDULER_OPTIONS};
use millrace_taskmanager::TaskManagerOptions;
use millrace_types::{Setter, Setting};

use super::{native, sandbox, security, tls};

/// The kind of an option's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    /// A value that must never be shown.
    Secret,
    Count,
    Memory,
    Duration,
    /// A duration in which a bare number means seconds.
    Seconds,
    /// Origins of web pages.
    Origins,
    /// Validated by `RestartOptions`.
    Restart,
    /// Validated by `SchedulerOptions`.
    Scheduler,
    /// Validated by `CheckpointOptions`.
    Checkpoints,
    /// Validated by `WorkerOptions`.
    Workers,
    /// The driver that starts TaskManagers.
    Driver,
    /// Maximum size of state that is stored in a checkpoint's metadata.
    Inline,
    /// The name of a state backend.
    Backend,
    /// `true` or `false`; empty: not set.
    Flag,
}

#[derive(Clone, Copy)]
pub(crate) struct OptionSpec {
    pub(crate) key: &'static str,
    pub(super) kind: Kind,
    pub(super) default: &'static str,
    pub(crate) description: &'static str,
}

pub(super) const fn option(
    key: &'static str,
    kind: Kind,
    default: &'static str,
    description: &'static str,
) -> OptionSpec {
    OptionSpec { key, kind, default, description }
}

pub(crate) const REST_ADDRESS: &str = "rest.address";
pub(crate) const REST_PORT: &str = "rest.port";
pub(crate) const RPC_ADDRESS: &str = "jobmanager.rpc.address";
pub(crate) const RPC_PORT: &str = "jobmanager.rpc.port";
pub(crate) const DATA_ADDRESS: &str = "taskmanager.host";
pub(crate) const DATA_PORT: &str = "taskmanager.data.port";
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

const REST_OPTIONS: &[OptionSpec] = &[
    option(REST_ADDRESS, Kind::Text, "127.0.0.1", "address of the REST API"),
    option(REST_PORT, Kind::Count, "8081", "port of the REST API; 0 selects a free one"),
    option(
        REST_ORIGINS,
        Kind::Origins,
        "",
        "comma-separated additional web origins (https://HOST) that may call the REST API, such as a reverse proxy's",
    ),
];

const PROCESS_OPTIONS: &[OptionSpec] = &[
    option(BUNDLE_MAX, Kind::Memory, "128 mb", "maximum size of an uploaded bundle with its files, up to 1 gb"),
    option(DATA_DIR, Kind::Text, "millrace-data", "directory for bundles, jobs and logs"),
    option(
        FILE_ROOTS,
        Kind::Text,
        "",
        "colon-separated directories that connectors and savepoints may use; s3://bucket/prefix is also valid for \
         savepoints",
    ),
    option(
        POSTGRES_LISTEN,
        Kind::Text,
        "",
        "HOST:PORT on which PostgreSQL clients can query stored tables; disabled by default",
    ),
    option(
        REST_PREFIX,
        Kind::Text,
        "",
        "URL path prefix, such as /millrace, for use behind a reverse proxy that does not strip the prefix",
    ),
    option(HTTP_ORIGINS, Kind::Text, "", "comma-separated origins (http://HOST:PORT) that HTTP connectors may access"),
    option(
        KAFKA_BROKERS,
        Kind::Text,
        "",
        "comma-separated bootstrap brokers (HOST:PORT) that Kafka connectors may use",
    ),
    option(SECRETS_DIR, Kind::Text, "", "directory of connector secrets, with one file per secret"),
    option(RPC_ADDRESS, Kind::Text, "127.0.0.1", "JobManager RPC address that TaskManagers connect to"),
    option(RPC_PORT, Kind::Count, "6123", "JobManager RPC port; 0 selects a free port"),
    option(DATA_ADDRESS, Kind::Text, "127.0.0.1", "TaskManager address for data exchange with other TaskManagers"),
    option(DATA_PORT, Kind::Count, "0", "TaskManager port for data exchange; 0 selects a free port"),
    option(RESOURCE_ID, Kind::Text, "", "prefix of the TaskManager's id; defaults to the host name and process id"),
    option(
        RPC_PEERS,
        Kind::Text,
        "",
        "comma-separated RPC addresses (HOST:PORT) of all JobManagers; defaults to jobmanager.rpc.address",
    ),
    option(RAFT_ID, Kind::Text, "", "member id of this JobManager in its Raft group; 1 for a single JobManager"),
    option(
        RAFT_PEERS,
        Kind::Text,
        "",
        "comma-separated initial members (ID=HOST:RPC_PORT:REST_PORT) of the JobManager group",
    ),
    option(RAFT_JOIN, Kind::Flag, "", "whether a JobManager waits to be added to an existing group"),
    option(
        RAFT_ELECTION_TIMEOUT,
        Kind::Duration,
        "2 s",
        "time without heartbeats from the leader after which the JobManagers elect a new one",
    ),
    option(
        RAFT_HEARTBEAT_INTERVAL,
        Kind::Duration,
        "0 ms",
        "interval between the leader's heartbeats to other JobManagers; 0 means one eighth of the election timeout",
    ),
    option(
        RAFT_FOLLOW_PEERS,
        Kind::Flag,
        "false",
        "whether members are added and removed to match high-availability.raft.peers, as when a StatefulSet is scaled",
    ),
    option(SKIPPED_ENTRIES, Kind::Text, "", "indexes of unreadable entries to skip in the metadata log"),
    option(REGISTRATION_TIMEOUT, Kind::Duration, "5 min", "how long a TaskManager tries to register before it exits"),
    option(
        DRAIN_TIMEOUT,
        Kind::Duration,
        "25 s",
        "how long a TaskManager waits after SIGTERM for its tasks to move to other TaskManagers",
    ),
    option(
        REPLACEMENT_TIMEOUT,
        Kind::Duration,
        "0 s",
        "how long jobs keep running on a terminating TaskManager while they wait for replacement slots; at most half \
         of taskmanager.drain.timeout",
    ),
    option(ORPHAN_TIMEOUT, Kind::Duration, "30 s", "how long tasks keep running while no JobManager is the leader"),
    option(
        ADOPTION_TIMEOUT,
        Kind::Duration,
        "3 s",
        "how long a new leader waits for TaskManagers to report the tasks that are still running",
    ),
];

const TASK_OPTIONS: &[OptionSpec] = &[
    option(SLOTS, Kind::Count, "0", "number of task slots per TaskManager; 0 means one per CPU core"),
    option(PARALLELISM, Kind::Count, "1", "default parallelism of operators and jobs"),
    option(NETWORK_MEMORY, Kind::Memory, "64 mb", "memory for network buffers between tasks, per TaskManager"),
    option(HEARTBEAT_INTERVAL, Kind::Duration, "500 ms", "interval between TaskManager heartbeats"),
    option(
        HEARTBEAT_TIMEOUT,
        Kind::Duration,
        "3 s",
        "time without heartbeats after which a TaskManager is considered lost",
    ),
];

const STATE_OPTIONS: &[OptionSpec] = &[
    option(
        CHECKPOINT_DIR,
        Kind::Text,
        "",
        "checkpoint location: a directory shared by all processes, or s3://bucket/prefix; defaults to the \
         subdirectory checkpoints of high-availability.storageDir, or else of data.dir",
    ),
    option(
        SAVEPOINT_DIR,
        Kind::Text,
        "",
        "default savepoint directory; if unset, each tenant uses its own directory in the cluster's storage",
    ),
    option(
        HA_STORAGE_DIR,
        Kind::Text,
        "",
        "storage for bundles and, by default, checkpoints: a directory shared by all JobManagers, or \
         s3://bucket/prefix; defaults to data.dir",
    ),
    option(S3_ENDPOINT, Kind::Text, "", "endpoint URL of an S3-compatible service; leave unset for Amazon S3"),
    option(S3_REGION, Kind::Text, "", "S3 region; defaults to AWS_REGION"),
    option(
        S3_ACCESS_KEY,
        Kind::Secret,
        "",
        "S3 access key id; if unset, credentials are looked up in the same way as by the AWS tools",
    ),
    option(
        S3_SECRET_KEY,
        Kind::Secret,
        "",
        "S3 secret access key; prefer the configuration file, MILLRACE_S3_SECRET_KEY or AWS_SECRET_ACCESS_KEY to the \
         command line",
    ),
    option(
        S3_PATH_STYLE,
        Kind::Flag,
        "false",
        "whether S3 requests use path-style URLs, with the bucket in the path instead of the host name",
    ),
    option(S3_RETRY_TIMEOUT, Kind::Duration, "60 s", "how long a request is retried while S3 is unavailable"),
    option(INLINE_MAX, Kind::Inline, "20 kb", "state up to this size is stored in the checkpoint's metadata file"),
    option(
        LOCAL_DIRS,
        Kind::Text,
        "",
        "directories for the state copies used in local recovery, separated by ',' or ':'; defaults to the \
         subdirectory local-state of data.dir",
    ),
    option(
        LOCAL_MAX,
        Kind::Memory,
        "10 gb",
        "maximum size of the state copies used in local recovery, per TaskManager",
    ),
    option(
        STATE_BACKEND,
        Kind::Backend,
        "hashmap",
        "keyed state backend: hashmap (in memory) or disk; redb, rocksdb and forst are aliases for disk",
    ),
];

fn listed(kind: Kind, options: &[NamedOption]) -> Vec<OptionSpec> {
    options.iter().map(|&NamedOption { key, default, description }| option(key, kind, default, description)).collect()
}

fn declared<T>(settings: &[Setting<T>]) -> Vec<OptionSpec> {
    let kind = |setter: &Setter<T>| match setter {
        Setter::Flag(_) => Kind::Flag,
        Setter::Count(_) => Kind::Count,
        Setter::Memory(_) => Kind::Memory,
        Setter::Duration(_) => Kind::Duration,
        Setter::Seconds(_) => Kind::Seconds,
        Setter::Text(_) | Setter::Url(_) | Setter::Quotas(_) => Kind::Text,
    };
    settings.iter().map(|one| option(one.key, kind(&one.setter), one.default, one.description)).collect()
}

/// All options, in the order in which they are printed.
pub(crate) static OPTIONS: LazyLock<Vec<OptionSpec>> = LazyLock::new(|| {
    [
        REST_OPTIONS.to_vec(),
        security::OPTIONS.to_vec(),
        tls::OPTIONS.to_vec(),
        PROCESS_OPTIONS.to_vec(),
        native::OPTIONS.to_vec(),
        TASK_OPTIONS.to_vec(),
        declared(JobManagerOptions::SETTINGS),
        sandbox::OPTIONS.to_vec(),
        listed(Kind::Restart, &RESTART_OPTIONS),
        listed(Kind::Scheduler, &SCHEDULER_OPTIONS),
        listed(Kind::Checkpoints, &CHECKPOINT_OPTIONS),
        STATE_OPTIONS.to_vec(),
        declared(TaskManagerOptions::SETTINGS),
    ]
    .concat()
});
