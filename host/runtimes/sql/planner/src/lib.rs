//! Turns SQL statements into the graph of a job.
//!
//! The entry point is [`plan()`]. A statement passes through these modules:
//!
//! 1. `script` parses it. DDL changes the `catalog`, `SET` changes the `session`, and queries continue below.
//! 2. `bind` resolves names and types, and calls the constructors of the logical plan.
//! 3. `plan` has those constructors, which apply rewrites such as filter pushdown and decorrelation.
//! 4. `lower` prunes unused columns, chooses the operators, and derives their uids.
//!
//! Invariant: planning is deterministic, because every instance plans again and the host compares their graphs.

mod bind;
mod catalog;
mod error;
mod exprs;
mod lower;
mod plan;
mod script;
mod session;

pub use error::{File, SqlError};
pub use script::{
    CatalogChange, CatalogUse, Entry, InputColumns, Options, Outcome, Script, StoredColumns, TablePlan, plan,
};
pub use sql_syntax::ast::ObjectKind;
pub use sql_syntax::{Statements, statements, string_literals};
