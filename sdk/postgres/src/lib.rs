//! Answers a statement of the PostgreSQL port from stored tables (`docs/decisions/089-postgres-port.md`). It runs in the
//! sandbox, in a new instance for each statement, which limits its memory and its time.
//!
//! Invariant: a query gives the answer of PostgreSQL 15 on the same rows, with its types and names, or an error.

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
