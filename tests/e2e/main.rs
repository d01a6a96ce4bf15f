//! End-to-end tests against real processes, and tests of the repository itself. One binary: linking is slow.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout, reason = "tests")]

mod chaos;
mod cli;
mod cluster;
mod connectors;
mod failed_records;
mod hosting;
mod jobs;
mod kafka;
mod lake;
mod languages;
mod parsers;
mod programs;
mod repository;
mod rest;
mod scale;
mod sql;
mod state;
mod streams;
mod suites;
