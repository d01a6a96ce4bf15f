//! Runs the connectors against a real server. `psql` writes their input and reads their output.
#![allow(clippy::unwrap_used, reason = "tests")]

mod postgres;
