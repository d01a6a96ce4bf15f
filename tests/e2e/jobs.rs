//! The life of a job: scheduling, scaling, metrics, upgrades, and code that misbehaves.

mod accumulators;
mod adaptive;
mod apply;
mod autoscaling;
mod bad_bundles;
mod bad_guests;
mod clock;
mod deployment_changes;
mod deployment_status;
mod deployments;
mod examples;
mod leaks;
mod lifecycle;
mod metrics;
mod nexmark;
mod peek;
mod recovery;
mod resting;
mod returned_memory;
mod slow_calls;
mod slow_consumer;
mod source_environment;
mod spans;
mod stated_graphs;
pub(crate) mod upgrades;
mod warnings;
