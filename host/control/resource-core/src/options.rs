//! Options of the ResourceManager.

use crate::workers::WorkerOptions;

/// Default limit on the slots of one TaskManager.
pub const SLOTS_PER_TASK_MANAGER_MAX: u32 = 1_024;

/// Limit on the further slots that one TaskManager offers to named jobs.
pub const NAMED_JOB_SLOTS_MAX: u32 = 8_192;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResourceOptions {
    /// Longest silence of a TaskManager before it is declared lost, in milliseconds. Flink's `heartbeat.timeout`, with
    /// a shorter default.
    pub heartbeat_timeout_ms: u64,
    /// How long the ResourceManager waits for a TaskManager to offer or free a slot before it repeats the request, in
    /// milliseconds. Flink's `taskmanager.slot.timeout`.
    pub slot_timeout_ms: u64,
    /// Maximum number of requests for one slot before the ResourceManager chooses another slot.
    pub slot_request_attempts_max: u32,
    /// Maximum number of registered TaskManagers.
    pub task_managers_max: usize,
    /// Maximum number of slots of one TaskManager.
    pub slots_per_task_manager_max: u32,
    /// Native mode, which starts and stops TaskManagers as jobs need them.
    pub workers: Option<WorkerOptions>,
}

impl Default for ResourceOptions {
    fn default() -> Self {
        Self {
            heartbeat_timeout_ms: 3_000,
            slot_timeout_ms: 10_000,
            slot_request_attempts_max: 3,
            task_managers_max: 1_000,
            slots_per_task_manager_max: SLOTS_PER_TASK_MANAGER_MAX,
            workers: None,
        }
    }
}
