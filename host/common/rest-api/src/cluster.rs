//! The cluster and its TaskManagers.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::health::ProcessHealth;

/// `GET /config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ClusterConfig {
    /// How often a dashboard should refresh, in milliseconds.
    pub refresh_interval: u64,
    /// The server's time zone.
    pub timezone_name: String,
    /// Offset of the time zone from UTC, in milliseconds.
    pub timezone_offset: i64,
    /// The Flink version whose API the server implements.
    pub flink_version: String,
    /// Millrace's version.
    pub flink_revision: String,
    /// Features that the dashboard may offer.
    pub features: Features,
}

/// Features that the dashboard may offer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct Features {
    /// Uploading and running bundles.
    pub web_submit: bool,
    /// Cancelling jobs.
    pub web_cancel: bool,
    /// Changing a job's parallelism.
    pub web_rescale: bool,
    /// Whether the dashboard shows finished jobs only.
    pub web_history: bool,
}

/// `GET /overview`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub struct ClusterOverview {
    /// Number of TaskManagers.
    pub taskmanagers: u32,
    /// Total number of slots.
    pub slots_total: u32,
    /// Number of free slots.
    pub slots_available: u32,
    /// Jobs that have not ended.
    pub jobs_running: u32,
    /// Jobs that have processed all their input.
    pub jobs_finished: u32,
    /// Jobs that were cancelled.
    pub jobs_cancelled: u32,
    /// Jobs that failed.
    pub jobs_failed: u32,
    /// The Flink version whose API the server implements.
    pub flink_version: String,
    /// Millrace's version.
    pub flink_commit: String,
}

/// `GET /taskmanagers`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TaskManagerList {
    /// The TaskManagers.
    pub taskmanagers: Vec<TaskManagerInfo>,
}

/// A TaskManager.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskManagerInfo {
    /// Its id.
    pub id: String,
    /// A URL that contains the TaskManager's id. Flink reports the RPC address here.
    pub path: String,
    /// The port where it receives records; 0 if the cluster is a single process.
    pub data_port: u16,
    /// Always -1: there is no JVM.
    pub jmx_port: i32,
    /// When its last heartbeat arrived, in milliseconds since 1970.
    pub time_since_last_heartbeat: i64,
    /// Number of its slots.
    pub slots_number: u32,
    /// Number of its free slots.
    pub free_slots: u32,
    /// Whether it takes no new tasks, and its jobs move away. A Millrace extension.
    #[serde(default)]
    pub draining: bool,
    /// Its storage, links and clock. A Millrace extension.
    #[serde(default)]
    pub health: Option<ProcessHealth>,
    /// Number of subtasks that run on it.
    pub assigned_tasks: u32,
    /// Its total resources.
    pub total_resource: Resource,
    /// Its free resources.
    pub free_resource: Resource,
    /// The hardware of its machine.
    pub hardware: Hardware,
    /// Flink's memory model, as far as it applies to Millrace.
    pub memory_configuration: MemoryConfiguration,
}

/// `GET /taskmanagers/:id`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskManagerDetails {
    /// The same fields as in the list.
    #[serde(flatten)]
    pub info: TaskManagerInfo,
    /// The slots that are in use.
    pub allocated_slots: Vec<AllocatedSlot>,
    /// Number of its slots that jobs of any tenant hold. A Millrace extension.
    #[serde(default)]
    pub used_slots: u32,
    /// Its metrics.
    pub metrics: TaskManagerFigures,
}

/// A slot in use.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AllocatedSlot {
    /// The job that uses it.
    pub job_id: String,
    /// The slot's share of the TaskManager's resources.
    pub resource: Resource,
    /// Number of subtasks that run in it.
    pub assigned_tasks: u32,
}

/// Resources of a TaskManager or slot; memory in MiB.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Resource {
    /// CPU cores.
    pub cpu_cores: f64,
    /// Linear memory of guest code.
    pub task_heap_memory: u64,
    /// Present for Flink compatibility; always 0.
    pub task_off_heap_memory: u64,
    /// Present for Flink compatibility; always 0.
    pub managed_memory: u64,
    /// Present for Flink compatibility; always 0.
    pub network_memory: u64,
    /// Always empty.
    pub extended_resources: BTreeMap<String, f64>,
}

/// The hardware of a machine; memory in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hardware {
    /// CPU cores.
    pub cpu_cores: u32,
    /// Memory.
    pub physical_memory: u64,
    /// Free memory.
    pub free_memory: u64,
    /// Present for Flink compatibility; always 0.
    pub managed_memory: u64,
}

/// Flink's memory model, in bytes. Fields that do not apply to Millrace are 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemoryConfiguration {
    pub framework_heap: u64,
    pub task_heap: u64,
    pub framework_off_heap: u64,
    pub task_off_heap: u64,
    pub network_memory: u64,
    pub managed_memory: u64,
    pub jvm_metaspace: u64,
    pub jvm_overhead: u64,
    pub total_flink_memory: u64,
    pub total_process_memory: u64,
}

/// Metrics of a TaskManager, by Flink's names. Fields that do not apply to Millrace are 0.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskManagerFigures {
    pub heap_used: u64,
    pub heap_committed: u64,
    pub heap_max: u64,
    pub non_heap_used: u64,
    pub non_heap_committed: u64,
    pub non_heap_max: u64,
    pub direct_count: u64,
    pub direct_used: u64,
    pub direct_max: u64,
    pub mapped_count: u64,
    pub mapped_used: u64,
    pub mapped_max: u64,
    pub netty_shuffle_memory_segments_available: u64,
    pub netty_shuffle_memory_segments_used: u64,
    pub netty_shuffle_memory_segments_total: u64,
    pub netty_shuffle_memory_available: u64,
    pub netty_shuffle_memory_used: u64,
    pub netty_shuffle_memory_total: u64,
    pub garbage_collectors: Vec<serde_json::Value>,
}

/// A metric, with its value if that was requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Metric {
    /// Its name.
    pub id: String,
    /// Its value, as text.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub value: Option<String>,
}
