//! The connectors for PostgreSQL 15 and newer (`docs/connect/postgres.md`, `docs/decisions/073-postgres.md`).
//!
//! Invariants:
//! - Names reach the server as quoted identifiers, and values as parameters.
//! - Values travel in PostgreSQL's text form, in transactions that all have the same settings.

mod catalog;
mod client;
mod error;
mod from_json;
mod lookup;
mod names;
mod oids;
mod sink;
mod source;
mod standby;
mod survey;
mod to_json;
mod types;

use millrace_connector_api::{Connectors, Entry};

pub use self::sink::PostgresSink;
pub use self::source::{PostgresSource, selects_table};
pub use self::survey::{Slot, Survey};

/// The connectors of this crate.
pub const CONNECTORS: Connectors = Connectors {
    sources: &[Entry::new::<source::Options>("postgres", |text| Ok(Box::new(source::PostgresSource::parse(text)?)))],
    operators: &[Entry::new::<lookup::Options>("postgres-lookup", |text| Ok(Box::new(lookup::Options::parse(text)?)))],
    sinks: &[Entry::new::<sink::Options>("postgres", |text| Ok(Box::new(sink::PostgresSink::parse(text)?)))],
};
