//! Tests the engine natively, on tables in memory. No server is needed.
#![allow(clippy::unwrap_used, reason = "tests")]

mod recorded;
mod requests;
mod support;
