//! The replicated state machine of the cluster's metadata: tenants, bundles, named jobs, jobs and their checkpoints.
//!
//! Invariants:
//! - Pure: no IO, no clock, no random numbers. The same commands in the same order give the same state on every
//!   replica.
//! - A rejected command changes nothing; a command whose [`Applied::changed`] is false changed nothing either.
//! - Every record belongs to a tenant. No command of one tenant reads or changes records of another.
//! - A blob is never marked for deletion while a bundle, an unfinished job or an upload needs it. A marked blob cannot
//!   be used before its deletion is confirmed. Blobs are written before a command names them, and deleted after a
//!   command has marked them.
//! - Checkpoint ids are used once. A retained checkpoint is removed by a command first, and its files are deleted after
//!   that. Leaders of earlier epochs can neither reserve ids nor remove checkpoints.
//! - A command that is proposed in an epoch is refused once a later epoch has begun.
//! - The status of a job that has ended is final.
//! - Every collection has a named limit in [`limits`].
//!
//! This crate knows nothing of Raft, logs or disks. `millrace-metadata` runs the state machine.

mod access;
mod alert;
mod apply;
mod blobs;
mod check;
mod command;
mod failures;
pub mod legacy;
pub mod limits;
mod named_jobs;
mod record;
mod rejection;
mod shared_map;
mod state;
mod stream;
mod suspensions;
mod tokens;
mod usage;

pub use access::{CatalogRecord, Creator, RemovedTenant, SealedSecret, TenantRecord, TokenRecord, TokenScope};
pub use alert::{Alert, AlertKind, Delivery, Webhook};
pub use command::{Applied, CatchUp, Command, Response, TenantChange, UploadId};
pub use failures::{FailureRecord, add_failures};
pub use named_jobs::{NamedJobRecord, NamedJobRecords};
pub use record::{BundleRecord, CheckpointPointer, JobCode, JobRecord, JobRetention, JobSubmission};
pub use rejection::Rejection;
pub use state::MetadataState;
pub use stream::{AppendRules, StreamPosition, StreamRecord};
pub use suspensions::Suspensions;
pub use usage::{TenantUsage, UsageByName};
