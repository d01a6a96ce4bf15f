//! The streaming operators that run SQL.
//!
//! A node of the job's graph is a head, which takes batches and may have state, and a tree of stateless [`steps`] behind it.
//!
//! Invariants:
//! - An operator deletes a row under the key under which it inserted it, and rows travel by hash or forward. So a delete
//!   never overtakes its insert.
//! - A delete may be of an unknown row: its state has expired, or the operator is newer than the row. Every operator that
//!   takes deletes knows its rows, drops such a delete, and counts it.

pub mod aggregates;
pub mod changelog;
mod codec;
mod counters;
mod held_timers;
pub mod joins;
pub mod keyed;
pub mod ordering;
pub mod relay;
pub mod remote;
mod row_key;
pub mod single_row;
mod skipping;
mod sort_key;
mod state;
pub mod stateless;
pub mod steps;
pub mod temporal_filter;
pub mod time;

pub use counters::add_count;
pub use row_key::RowKey;
pub use sort_key::SortKey;

/// Part of every state's fingerprint. It has to rise when an operator changes what it stores.
pub const STATE_VERSION: u32 = 1;
