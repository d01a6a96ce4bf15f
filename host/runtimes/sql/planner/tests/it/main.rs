//! Tests of whole scripts, without a cluster.

mod aggregates;
mod cases;
mod catalog;
mod changes;
mod engine;
mod errors;
mod expiry;
mod held;
mod idleness;
mod invalid_times;
mod large;
mod manual;
mod open_windows;
mod pitfalls;
mod scripts;
mod statements;
mod table_plans;
mod temporal_filters;
mod uids;
