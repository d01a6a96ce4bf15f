//! The replicated metadata of a cluster. A group of JobManagers agrees on commands by Raft, and each member keeps its
//! log in a redb file. `millrace-metadata-core` defines the commands.
//!
//! [`MetadataService`] is one member. It combines waiting commands into one log entry, waits until a quorum has written
//! it, applies it, and only then answers. A group of one runs the same code.
//!
//! Invariants:
//! - A command answered with success is on the disks of a quorum. Readers see committed commands only.
//! - Every log entry can be read back: a command that cannot be decoded is refused before it is proposed.
//! - Opening the file restores everything that was acknowledged, or fails and says why. Damage is skipped on request
//!   only, and never silently. Commits have two phases, so that a damaged newest commit is an error and not a silent
//!   rollback.
//! - After a failed write nothing more is written, committed or answered, since the state of the file is unknown.
//!   [`MetadataService::fatal`] returns the cause, and the process ends with it.
//! - A member with an empty file neither votes nor counts towards a quorum until it has the group's state.
//! - [`MetadataHandle::leadership`] and the [`Lease`] end a leader's tenure before a successor can act.
//! - A member raises its term only if a quorum has lost the leader too, or to end its own tenure.
//! - A majority whose members reach each other gets a leader, whatever happens to the other links.
//! - A command that is proposed in an epoch is refused once a later epoch has begun.
//! - Soon after a tenant's removal, each running member replaces its file with one that has none of the tenant's data.
//! - Log, queue, messages and snapshots have limits. Entries leave the log only when a snapshot on disk includes them.
//!
//! No public item mentions Raft's types: the choice of library stays inside this crate.
#![allow(clippy::result_large_err, reason = "openraft's errors are as large as they are")]

mod acks;
mod admission;
mod backup;
mod batcher;
mod changing;
mod disk;
mod elections;
mod erasing;
mod error;
mod founding;
mod group;
mod handle;
mod handover;
mod health;
mod health_checks;
mod last_of_two;
mod lead;
mod leadership;
mod log_storage;
mod machine;
mod membership;
mod options;
mod peers;
mod promise;
mod record;
mod replicas;
mod seeding;
mod service;
mod stepping_down;
mod storage_rule;
mod store;
#[cfg(test)]
mod tests;
mod types;
mod voter;

pub use backup::{Backup, restore_marker, seal, unseal};
pub use error::{MetadataError, SKIPPED_ENTRIES_OPTION};
pub use handle::{MetadataHandle, StateWatch};
pub use leadership::{Leadership, LeadershipWatch, Lease, Tenure};
pub use membership::{GroupStatus, MemberRole, MemberStatus};
pub use options::{Formation, MEMBERS_MAX, MetadataOptions, Timing};
pub use peers::{PEER_PATH, PeerEndpoint};
pub use service::MetadataService;
pub use types::{MemberAddresses, MemberId};
