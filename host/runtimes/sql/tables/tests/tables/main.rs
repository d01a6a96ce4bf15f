//! Tests tables without a cluster. `tests/e2e/sql/tables` runs them against real servers.
#![allow(clippy::unwrap_used, reason = "tests")]

mod changes;
mod column_options;
mod formats;
mod harness;
mod inference;
mod missing_fields;
mod notations;
mod options;
