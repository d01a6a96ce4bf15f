//! The tenants' catalogs, and the tables that jobs keep in their checkpoints (`docs/decisions/088-stored-tables.md`).
//!
//! The decisions are in `millrace-table-core`. Its shell has two layers, because tables and jobs need each other:
//! - [`catalogs::Catalogs`] reads and writes catalogs. The Dispatcher uses it to admit a job that fills tables.
//! - [`service::Tables`] serves readers and statements. It uses the Dispatcher to run the jobs of materialized tables.
//!
//! Invariants:
//! - A reader sees one completed checkpoint, and none that is older than the one which an earlier reader saw.
//! - A read writes nothing to the metadata log, and starts no job.

mod admission;
mod altering;
mod capacity;
pub(crate) mod catalogs;
pub(crate) mod changes;
mod defining;
pub(crate) mod directory;
mod dropping;
pub(crate) mod entries;
mod executor;
pub(crate) mod health;
mod instance_room;
mod maintenance;
mod monitoring;
pub(crate) mod pinning;
pub(crate) mod readers;
mod reading;
mod reconfiguring;
mod resuming;
pub(crate) mod rows;
mod server_objects;
pub(crate) mod service;
mod showing;
pub(crate) mod snapshot;
pub(crate) mod sources;
mod status;
mod warnings;
