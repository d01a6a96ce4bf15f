//! The tenants' catalogs, and the tables that jobs keep in their checkpoints (`docs/decisions/088-stored-tables.md`).
//!
//! Invariants:
//! - A reader sees one completed checkpoint, and none that is older than the one which an earlier reader saw.
//! - A read writes nothing to the metadata log, and starts no job.

pub(crate) mod catalog;
pub(crate) mod changes;
pub(crate) mod directory;
pub(crate) mod idle_instances;
pub(crate) mod postgres_host;
pub(crate) mod query;
pub(crate) mod readers;
pub(crate) mod rows;
pub(crate) mod service;
pub(crate) mod snapshot;
pub(crate) mod thread;
