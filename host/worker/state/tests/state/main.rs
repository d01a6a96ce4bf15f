//! Tests of the backends and their segments against models.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

mod common;
mod damage;
mod disk_job;
mod disk_model;
mod disk_rules;
mod expiry;
mod journal;
mod model;
mod operator_state;
mod refusals;
mod rules;
mod shared_storage;
mod snapshots;
mod time_to_live;
