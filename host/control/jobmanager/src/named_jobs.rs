//! Named jobs: deployments, the jobs of `millrace apply`, mirrors, materialized tables and upgrades
//! (`docs/decisions/121-named-jobs.md`).
//!
//! Each is a stored declaration that the same core brings about. [`millrace_job_core::declared::Kind`] has the rules in which
//! they differ.
//!
//! Invariant: this service runs jobs through the Dispatcher, which never calls it.

mod change_markers;
mod changes;
mod cleanup;
pub(crate) mod declarations;
pub(crate) mod deployments;
pub(crate) mod importing;
pub(crate) mod kept_slots;
mod left_behind;
mod replacing;
mod resuming;
mod revisions;
mod runs;
mod secrets;
pub(crate) mod service;
pub(crate) mod settings;
mod store;
mod storing;
pub(crate) mod upgrades;
mod uploads;
mod waiting;
mod watching;
