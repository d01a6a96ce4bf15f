//! Limits that apply unless others are configured.

use serde::{Deserialize, Serialize};

use crate::grants::Grants;

/// Target size of a batch, in bytes.
pub const BATCH_BYTES: u32 = 64 * 1024;

/// Minimum size of a poll of guest code. An SDK counts a batch's header, so a smaller poll might never return a record.
pub const GUEST_POLL_BYTES_MIN: usize = 64;

/// How long a partly filled batch waits for more rows: Flink's `execution.buffer-timeout`, with a shorter default.
pub const BUFFER_TIMEOUT_MS: u64 = 5;

/// Interval at which time-dependent watermarks are requested: Flink's `pipeline.auto-watermark-interval`.
pub const AUTO_WATERMARK_INTERVAL_MS: u64 = 200;

/// Maximum length of a row, in bytes.
pub const RECORD_BYTES_MAX: u32 = 16 * 1024 * 1024;

/// Maximum size of an instance's state cache, in bytes.
pub const STATE_CACHE_BYTES: u32 = 32 * 1024 * 1024;

/// The TaskManager option that limits the memory of a task's state in the `hashmap` backend. Error messages cite it.
pub const STATE_HEAP_OPTION: &str = "state.backend.hashmap.memory-per-task";

/// The option for the size of a task's state on disk.
pub const STATE_DISK_OPTION: &str = "state.backend.disk.disk-per-task";

/// The option for the memory of a task's timers.
pub const TIMERS_OPTION: &str = "state.timers.memory-per-task";

/// Maximum number of subtasks of one vertex.
pub const MAX_PARALLELISM_PER_VERTEX: u32 = 4096;

/// The limits of one guest instance. They apply to every instance by default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SandboxLimits {
    /// Linear memory, in bytes.
    pub memory_bytes_max: u64,
    /// Number of elements in all tables.
    pub table_elements_max: u32,
    /// Maximum duration of one call, in milliseconds of its own running time.
    pub call_deadline_ms: u64,
    /// Maximum output of one call, in bytes.
    pub output_bytes_per_call_max: u64,
    /// Log lines per second; more are counted and dropped.
    pub log_lines_per_second_max: u32,
    /// The tenant's share of the processors, relative to other tenants.
    pub processor_weight: u32,
    /// Maximum number of the tenant's instances in one process.
    pub tenant_instances_max: u32,
    /// Linear memory of all instances of the tenant in one process, in bytes.
    pub tenant_memory_bytes_max: u64,
    /// The external hosts and the environment variables that the instance may access.
    pub grants: Grants,
}

impl Default for SandboxLimits {
    fn default() -> Self {
        Self {
            memory_bytes_max: 256 * 1024 * 1024,
            table_elements_max: 100_000,
            call_deadline_ms: 10_000,
            output_bytes_per_call_max: 256 * 1024 * 1024,
            log_lines_per_second_max: 1_000,
            processor_weight: 1,
            tenant_instances_max: u32::MAX,
            tenant_memory_bytes_max: u64::MAX,
            grants: Grants::default(),
        }
    }
}
