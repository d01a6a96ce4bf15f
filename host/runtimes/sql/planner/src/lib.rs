//! Turns SQL statements into the graph of a job.
//!
//! `bind` resolves names and types, and builds a logical `plan`, whose constructors move filters toward the sources. `lower`
//! asks that plan for the columns that the sinks need, and adds the nodes that compute them.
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
pub use script::{CatalogChange, CatalogUse, Entry, Options, Outcome, Script, StoredColumns, plan};
pub use sql_syntax::ast::ObjectKind;
pub use sql_syntax::{Statements, statements, string_literals};
