//! The planned work of a seed: what an operator does to a running cluster.

use crate::rng::Rng;

/// A piece of planned work. Several may overlap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// `millrace cluster drain`. Another TaskManager joins, and the drained one is stopped once it is empty.
    Drain,
    /// `millrace cluster drain`, and `--undo` after this many milliseconds.
    DrainAndUndo(u64),
    /// A new firewall rule makes the probes between one TaskManager and all others fail for a while.
    Isolate,
    /// SIGTERM to a TaskManager.
    Terminate,
    /// The user asks the adaptive scheduler for another parallelism.
    Rescale,
    /// All processes are replaced, one by one, by those of the next release.
    RollingUpgrade,
}

/// All planned work of a seed.
#[derive(Debug, Clone, Default)]
pub(crate) struct Plan {
    /// The work, with the times at which it begins.
    pub(crate) work: Vec<(u64, Work)>,
    /// Whether the input stays open until the work is done. The job then cannot free a TaskManager by ending.
    pub(crate) holds_input: bool,
    /// How long a TaskManager drains after SIGTERM before it exits with its tasks, in milliseconds.
    pub(crate) drain_timeout_ms: u64,
}

/// A drain timeout that a seed never reaches, in milliseconds.
pub(crate) const PATIENT_MS: u64 = 1_000_000;

impl Plan {
    /// Plans work that begins within this time.
    pub(crate) fn new(rng: &mut Rng, within_ms: u64, adaptive: bool) -> Self {
        let count = rng.one_of(&[1, 1, 2, 3]);
        let mut work: Vec<_> = (0..count).map(|_| (rng.between(10, within_ms), any_work(rng, adaptive))).collect();
        if rng.chance(100) {
            work = vec![(rng.between(10, within_ms / 2), Work::RollingUpgrade)];
        }
        let mut plan =
            Self { work, holds_input: rng.chance(400), drain_timeout_ms: rng.one_of(&[60, 400, PATIENT_MS]) };
        plan.holds_input |= plan.mixes_releases();
        plan
    }

    pub(crate) fn mixes_releases(&self) -> bool {
        self.work.iter().any(|(_, work)| *work == Work::RollingUpgrade)
    }
}

fn any_work(rng: &mut Rng, adaptive: bool) -> Work {
    match rng.below(7) {
        _ if adaptive && rng.chance(500) => Work::Rescale,
        0 | 1 => Work::Drain,
        2 => Work::DrainAndUndo(rng.below(60)),
        3 => Work::Isolate,
        _ => Work::Terminate,
    }
}
