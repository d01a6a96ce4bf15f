//! The options of a TaskManager and their defaults.

use std::path::PathBuf;
use std::time::Duration;

use millrace_connector_api::AccessPolicy;
use millrace_network::{BufferBudget, CONNECT_TIMEOUT, DataPlaneOptions};
use millrace_storage::{LocalCopies, StorageAccess};
use millrace_tls::PeerTls;
use millrace_types::{
    CrashPoints, LogTail, STATE_DISK_OPTION, STATE_HEAP_OPTION, Setting, TIMERS_OPTION, TaskManagerId, VersionRange,
};

use crate::drain::{DrainOptions, DrainSwitch};

/// The options of a TaskManager.
#[derive(Debug, Clone)]
pub struct TaskManagerOptions {
    /// The TaskManager's id, unique to this run of the process.
    pub id: TaskManagerId,
    /// Number of slots.
    pub slots: u32,
    /// Number of further slots, which only named jobs may use.
    pub named_job_slots: u32,
    /// The idle time after which a task closes its Wasm instances; `None` to keep them until room runs short.
    pub rest_after: Option<Duration>,
    /// Number of threads that run tasks.
    pub cores: usize,
    /// Data folder of the process. Task logs go into its `logs` subfolder.
    pub data_dir: PathBuf,
    /// Files and hosts that native connectors may access.
    pub policy: AccessPolicy,
    /// Opens the folders of checkpoints and savepoints.
    pub storage: StorageAccess,
    /// Memory for batches between tasks, in bytes.
    pub buffer_bytes: u32,
    /// Maximum size of a chain's state in memory, in bytes, with `state.backend.type: hashmap`. With any backend it
    /// also limits the states without keys.
    pub state_heap_bytes_max: u64,
    /// Maximum size of a chain's timers in memory, in bytes.
    pub timer_bytes_max: u64,
    /// Memory for a chain's state that is kept on disk (`state.backend.type: disk`), in bytes.
    pub state_memory_bytes: u64,
    /// Maximum size of a chain's state on disk, in bytes.
    pub state_disk_bytes_max: u64,
    /// Size of a task's cache of state that is in S3, on this machine's disk, in bytes.
    pub state_cache_bytes: u64,
    /// Local copies of state, which survive restarts of the process; `None` to make none.
    pub local_state: Option<LocalCopies>,
    /// Interval between heartbeats.
    pub heartbeat_interval: Duration,
    /// Maximum time that a task waits for its producers and consumers to connect.
    pub connect_timeout: Duration,
    /// Options for exchanging records with other TaskManagers; `None` to exchange none.
    pub data: Option<DataPlaneOptions>,
    pub process_log: LogTail,
    pub drain: DrainSwitch,
    /// Points at which the process crashes, for tests of recovery.
    pub crash_points: CrashPoints,
}

impl TaskManagerOptions {
    /// The process-level configuration keys. Each key sets one field.
    pub const SETTINGS: &[Setting<Self>] = &[
        Setting::new(
            STATE_HEAP_OPTION,
            "2 gb",
            "memory limit per task for all state (hashmap backend) or for non-keyed state (disk backend)",
            |options, value| value.bytes().map(|bytes| options.state_heap_bytes_max = bytes),
        ),
        Setting::new(
            "state.backend.disk.memory-per-task",
            "64 mb",
            "memory for a task's keyed state with the disk backend",
            |options, value| value.bytes().map(|bytes| options.state_memory_bytes = bytes),
        ),
        Setting::new(STATE_DISK_OPTION, "256 gb", "maximum size of a task's keyed state on disk", |options, value| {
            value.bytes().map(|bytes| options.state_disk_bytes_max = bytes)
        }),
        Setting::new(
            "state.backend.disk.cache-size",
            "16 gb",
            "local disk space for caching state that is stored in S3, shared by all tasks of a TaskManager",
            |options, value| value.bytes().map(|bytes| options.state_cache_bytes = bytes),
        ),
        Setting::new(
            TIMERS_OPTION,
            "1 gb",
            "memory limit for a task's timers; the disk backend spills further timers to disk",
            |options, value| value.bytes().map(|bytes| options.timer_bytes_max = bytes),
        ),
        Setting::new(
            "taskmanager.sandbox.rest-after",
            "0",
            "idle time after which a task closes its Wasm instances; 0 means only when instances or memory run short",
            |options, value| {
                value.duration_ms().map(|ms| options.rest_after = (ms > 0).then(|| Duration::from_millis(ms)))
            },
        ),
    ];

    /// Returns the default options: one thread per core, and no access to folders or origins for native connectors.
    pub fn new(id: TaskManagerId, slots: u32, data_dir: PathBuf) -> Self {
        let unset = Self {
            id,
            slots,
            named_job_slots: 0,
            rest_after: None,
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            data_dir,
            policy: AccessPolicy::none(),
            storage: StorageAccess::default(),
            buffer_bytes: BufferBudget::DEFAULT_BYTES,
            state_heap_bytes_max: 0,
            timer_bytes_max: 0,
            state_memory_bytes: 0,
            state_disk_bytes_max: 0,
            state_cache_bytes: 0,
            local_state: None,
            heartbeat_interval: Duration::from_millis(500),
            connect_timeout: CONNECT_TIMEOUT,
            data: None,
            process_log: LogTail::default(),
            drain: DrainSwitch::default(),
            crash_points: CrashPoints::default(),
        };
        Setting::with_defaults(Self::SETTINGS, unset)
    }
}

/// Options for the connection to the JobManagers.
#[derive(Debug, Clone)]
pub struct RemoteOptions {
    /// The JobManagers' RPC addresses, as `HOST:PORT`.
    pub jobmanagers: Vec<String>,
    /// Timeout of one connection attempt.
    pub connect_timeout: Duration,
    /// Time without a heartbeat after which the JobManager counts as lost.
    pub heartbeat_timeout: Duration,
    /// Maximum time to look for a leader: Flink's `taskmanager.registration.timeout`.
    pub registration_timeout: Duration,
    /// Maximum time that tasks continue without a leader.
    pub orphan_timeout: Duration,
    pub drain: DrainOptions,
    /// The protocol versions of this release.
    pub versions: VersionRange,
    /// TLS settings for connections to JobManagers.
    pub tls: PeerTls,
}
