//! Data for users and their tools: metrics, flame graphs, traces and usage.

pub(crate) mod flame_graphs;
pub(crate) mod metering;
pub(crate) mod stats;
pub(crate) mod traces;
