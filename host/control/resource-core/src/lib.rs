//! The ResourceManager as a pure state machine: the registered TaskManagers, and which job gets which of their slots.
//!
//! A job states how many slots it needs in total ([`Input::SlotsRequested`]). The ResourceManager chooses them
//! ([`solve`]), asks their TaskManagers to offer them to the job, and repeats requests that get no reaction. A slot is
//! free again once the job has released it and its TaskManager has freed it.
//!
//! Invariants:
//! - No IO, no clock, no random numbers: the same inputs give the same commands.
//! - No slot is under two grants at once; a grant's id is never used twice.
//! - A TaskManager that was declared lost stays lost: if it wakes up, it has to register under a new id.

mod allocation;
mod avoiding;
mod core;
mod draining;
mod dropped;
mod event;
mod health;
mod links;
mod membership;
mod options;
mod precedence;
mod provision;
mod reconcile;
mod registry;
mod replacements;
mod slot;
mod solve;
mod warming;
mod workers;

pub use crate::core::ResourceCore;
pub use dropped::{DropReason, Dropped};
pub use event::{Code, Command, Input, JobProfile, KeptSlots};
pub use health::{Health, ProbeOutcome, Storage};
pub use links::BrokenLinks;
pub use options::{NAMED_JOB_SLOTS_MAX, ResourceOptions, SLOTS_PER_TASK_MANAGER_MAX};
pub use registry::TaskManagerView;
pub use replacements::RESERVATION_MS_MAX;
pub use solve::{Assignment, Demand, Problem, SharedQuota, solve};
pub use workers::{WORKER_OPTIONS, WorkerId, WorkerOptions};
