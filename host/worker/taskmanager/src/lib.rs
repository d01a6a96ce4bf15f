//! One TaskManager: its slots, the tasks that run in them, their logs and metrics.
//!
//! Invariants:
//! - Control never waits for data. The control loop receives messages and sends heartbeats, and never blocks on
//!   sending. Tasks run on a separate runtime.
//! - Stale messages are dropped and counted by reason. A message is stale if it comes from an older leader, or names an
//!   outdated slot grant or an unknown attempt.
//! - A task's end is reported once, after all its resources are released.
//! - A guest's fault fails its task's attempt and affects no other.
//!
//! [`TaskManager::start`] takes [`TaskManagerOptions`] and returns a [`TaskManagerHandle`].

mod allowance;
mod components;
mod detailed_counts;
mod drain;
mod error;
mod flame;
mod gauges;
mod handle;
mod inquiry;
mod leaders;
mod log;
mod memory_meter;
mod metrics;
mod open_instances;
mod options;
mod peek;
mod prefetch;
mod probes;
mod rates;
mod recent_input;
mod remote;
mod run;
mod sampler;
mod service;
mod table_reports;
mod task_table;
mod threads;
mod time_account;
mod usage;

pub use components::ComponentSource;
pub use drain::{DrainOptions, DrainSwitch, StopRequest};
pub use error::TaskManagerError;
pub use gauges::TaskManagerStats;
pub use handle::TaskManagerHandle;
pub use log::{LOG_FILE_BYTES_MAX, LOG_JOBS_MAX};
pub use millrace_network::DataPlaneOptions;
pub use options::{RemoteOptions, TaskManagerOptions};
pub use remote::{OnRegistered, serve};
pub use service::TaskManager;
