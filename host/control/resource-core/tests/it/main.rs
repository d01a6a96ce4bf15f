//! Tests of the ResourceManager's core through its public API.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "tests")]

mod avoiding;
mod grants;
mod harness;
mod heartbeats;
mod membership;
mod placement;
mod properties;
mod replacements;
mod tables;
mod warming;
mod worker_properties;
mod workers;
