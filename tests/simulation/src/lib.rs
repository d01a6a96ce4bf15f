//! Deterministic simulation of a cluster around the production cores. This crate's README says what it does, what it
//! checks and which bugs it has found.
//!
//! `JobCore`, `ResourceCore` and `MetadataState` run unchanged, as do `TaskProtocol`, `Gates`, `ChainProgress`,
//! `TimerService`, `UploadCore`, `SlotTable`, `SplitQueue` and `PresenceTracker` from `task-core`.
//! The network, the blob store, the output and the tasks are simulated. Tasks are small interpreters.
//!
//! Invariants:
//! - A seed decides everything: no clock, no threads, no iteration over hash maps.
//! - A violation panics, here as in the cores' own assertions; [`run`] reports it with its seed.
//! - After the last fault the job ends within a bounded time: a job that stalls fails its seed.

mod crashes;
mod graph;
mod ledger;
mod milestone;
mod next_release;
mod oracle;
mod output;
mod plane;
mod rng;
mod rows;
mod scenario;
mod store;
mod task;
mod task_manager;
mod trace;
mod traffic;
mod work;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

pub use crashes::Crash;
pub use milestone::Milestone;
pub use oracle::{Doubt, Takeover};
use rng::Rng;
pub use scenario::Protocol;
use scenario::Scenario;
use trace::Trace;
pub use traffic::Traffic;
use world::World;

/// A seed that violated an invariant.
#[derive(Debug)]
pub struct Failed {
    pub seed: u64,
    /// Description of the violation.
    pub what: String,
    /// Events that led to the violation, newest last; empty unless a trace was requested.
    pub trace: Vec<String>,
}

/// The result of a seed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ran {
    pub events: u64,
    /// How successive leaders took jobs over.
    pub takeovers: Vec<Takeover>,
    pub milestones: std::collections::BTreeSet<Milestone>,
    /// Names of the leaders' steps, if requested.
    pub steps: Vec<String>,
    /// The traffic of each checkpoint, for [`run_wide`].
    pub traffic: Vec<Traffic>,
}

/// Runs a seed, with or without a trace.
///
/// # Errors
/// An invariant is violated, or the job does not end.
pub fn run(seed: u64, traced: bool) -> Result<Ran, Failed> {
    attempt(seed, traced, |rng, trace| World::new(Scenario::new(rng), rng.clone(), trace))
}

/// Runs a job in which only the leader fails, at chosen steps.
///
/// # Errors
/// As [`run`].
pub fn run_protocol(protocol: Protocol, seed: u64, crashes: &[Crash], traced: bool) -> Result<Ran, Failed> {
    attempt(seed, traced, |rng, trace| {
        let mut world = World::new(Scenario::of(protocol, rng), rng.clone(), trace);
        world.plan(crashes);
        world
    })
}

/// Runs a job of this parallelism without faults, and measures its checkpoints.
///
/// # Errors
/// As [`run`].
pub fn run_wide(parallelism: u16) -> Result<Ran, Failed> {
    attempt(0, false, |rng, trace| World::new(Scenario::wide(parallelism, rng), rng.clone(), trace))
}

fn attempt(seed: u64, traced: bool, world: impl FnOnce(&mut Rng, Trace) -> World) -> Result<Ran, Failed> {
    let trace = if traced { Trace::on() } else { Trace::default() };
    let inner = trace.clone();
    inner.line(|| format!("seed {seed}"));
    let outcome = catch_unwind(AssertUnwindSafe(move || world(&mut Rng::new(seed), inner).run()));
    outcome.map_err(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let what = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        Failed { seed, what: what.unwrap_or_else(|| "a panic".to_owned()), trace: trace.lines() }
    })
}
