//! Runs operators on the leader, without a job: for queries on stored tables, dry runs, upgrade trials and tests.
//!
//! Invariant: their state, timers and output exist only in memory, and are limited in size.

pub(crate) mod graph;
pub(crate) mod host;
pub(crate) mod memory;
pub(crate) mod specs;
