//! The ledger: a copy of the records of jobs, named jobs, streams and bundles in the shared storage (`docs/decisions/065-backups.md`).
//!
//! Checkpoints and streams move on after a backup. The ledger lets a leader notice that its metadata is older than the
//! storage, and catch up before it resumes a job or deletes a file.
//!
//! Invariants:
//! - The ledger has only committed decisions, so it is never ahead of a log that has lost nothing.
//! - While the storage answers, a checkpoint is in the ledger before its output is committed, and nothing that the
//!   ledger needs is deleted.
//! - A leader neither writes the ledger nor resumes a job until it has compared the ledger with its metadata.
//! - Each file's name begins with the epoch of its writer, so a former leader overwrites nothing of its successor's.

pub(crate) mod beginning;
mod catching_up;
mod contents;
mod names;
pub(crate) mod progress;
mod writer;
