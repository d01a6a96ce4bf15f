//! Shared code of the end-to-end tests: a real cluster in its own process, the bundles that `just bundles` builds, and
//! rows of files.
//!
//! A test starts its own cluster on a free port with its own data folder; when the test ends, the process is killed.

pub mod access;
pub mod answer;
mod cases;
pub mod chaos;
pub mod checkpoints;
pub mod clock;
pub mod cluster;
pub mod deployment;
pub mod events;
pub mod expected;
pub mod exposition;
pub mod flink;
pub mod follower;
pub mod fuzz_files;
pub mod fuzz_formats;
pub mod fuzz_jobs;
pub mod fuzz_records;
pub mod fuzz_targets;
pub mod hosted;
pub mod jobs;
pub mod kafka_broker;
pub mod kafka_client;
pub mod metrics;
pub mod native_bundle;
pub mod network;
pub mod pace;
pub mod process;
pub mod processes;
pub mod project;
pub mod python;
pub mod query;
pub mod raw_request;
pub mod repository;
pub mod rows;
pub mod seeds;
pub mod stories;
pub mod user;
pub mod wait;
pub mod workers;
