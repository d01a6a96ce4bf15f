//! Tests of the state machine with examples and with random histories.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

#[path = "core/access.rs"]
mod access;
#[path = "core/catching_up.rs"]
mod catching_up;
#[path = "core/commands.rs"]
mod commands;
#[path = "core/many_tenants.rs"]
mod many_tenants;
#[path = "core/named_jobs.rs"]
mod named_jobs;
#[path = "core/properties.rs"]
mod properties;
#[path = "core/sparing.rs"]
mod sparing;
#[path = "core/support.rs"]
mod support;
#[path = "core/usage.rs"]
mod usage;
