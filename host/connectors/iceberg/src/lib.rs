//! The sink `iceberg`: appends to a table of Apache Iceberg, through a REST catalog.
//!
//! The subtasks write Parquet files, and hand their descriptions to one committer when the files roll. The committer
//! appends them in one snapshot when their checkpoint is complete.

mod append;
mod catalog;
mod committer;
mod connector;
mod data_file;
mod manifest;
mod marks;
mod options;
mod table;
mod transform;
mod types;

use millrace_connector_api::{Connectors, Entry};

/// The connectors of this crate.
pub const CONNECTORS: Connectors =
    Connectors { sources: &[], operators: &[], sinks: &[Entry::new::<options::Options>("iceberg", connector::parse)] };
