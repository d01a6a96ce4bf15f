//! The query engine of the PostgreSQL port: parses, plans and runs one statement on stored tables. `README.md` has an
//! overview, and [`answer`] is the entry point.
//!
//! It runs in the sandbox, which limits its memory and time. The leader reuses an instance for later statements of the
//! same tenant, so the engine must keep no state between calls.
//!
//! Invariant: a query returns the rows, column names and types that PostgreSQL 15 would, or an error.

mod bind;
mod catalog;
mod context;
mod error;
mod functions;
mod plan;
mod pushdown;
mod reply;
mod run;
mod settings;
mod storage;
mod syntax;
mod values;

pub use reply::answer;
pub use storage::{PrimaryKey, Storage};
