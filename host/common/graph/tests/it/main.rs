//! Tests of the graph crate through its public API.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

mod builder;
mod chaining;
mod code;
mod digest;
mod layout;
mod naming;
mod properties;
mod scaling;
mod sizes;
mod slots;
mod validation;
mod watermarks;
