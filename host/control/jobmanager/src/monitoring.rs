//! Data for users and their tools: metrics, flame graphs, traces, logs, failures and usage.

pub(crate) mod data_warnings;
pub(crate) mod failures;
pub(crate) mod flame_graphs;
pub(crate) mod job_logs;
pub(crate) mod metering;
pub(crate) mod stats;
pub(crate) mod traces;
