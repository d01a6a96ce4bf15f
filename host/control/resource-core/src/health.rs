//! What the probes of a TaskManager have found: which storages and peers it reaches, and how far its clock is off.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_types::{TaskManagerId, Timestamp};

/// How long a TaskManager must have been unable to reach a storage that others reach, before its jobs leave it. One
/// failed probe is not enough, because an outage of the storage itself begins and ends between two probes.
const EVACUATION_DELAY_MS: u64 = 4_000;

/// A link counts as broken after this many failed probes in a row.
const FAILURES_OF_BROKEN_LINK: u32 = 2;

/// The location of a folder that holds the checkpoints of jobs.
pub type Storage = Arc<str>;

/// The result of a probe. The error says what has failed.
pub type ProbeOutcome = Result<(), String>;

#[derive(Debug, Clone, PartialEq, Eq)]
struct StorageProblem {
    reason: String,
    /// Since when other TaskManagers have reached the storage.
    alone_since: Option<Timestamp>,
    evacuates: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct LinkProblem {
    reason: String,
    failures: u32,
}

/// The health of one TaskManager.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Health {
    /// The storages that it has probed, each with its problem.
    storages: BTreeMap<Storage, Option<StorageProblem>>,
    /// The peers that its last probe has not reached.
    links: BTreeMap<TaskManagerId, LinkProblem>,
    /// Its clock minus the leader's, in milliseconds.
    pub clock_skew_ms: Option<i64>,
}

impl Health {
    /// Returns the storages that it cannot reach, each with the reason.
    pub fn storage_problems(&self) -> impl Iterator<Item = (&str, &str)> {
        self.storages.iter().filter_map(|(storage, problem)| Some((&**storage, problem.as_ref()?.reason.as_str())))
    }

    pub fn storage_problem(&self, storage: &str) -> Option<&str> {
        Some(&self.storages.get(storage)?.as_ref()?.reason)
    }

    /// Returns the peers that it cannot connect to, each with the reason.
    pub fn broken_links(&self) -> impl Iterator<Item = (&TaskManagerId, &str)> {
        let broken = self.links.iter().filter(|(_, problem)| problem.failures >= FAILURES_OF_BROKEN_LINK);
        broken.map(|(peer, problem)| (peer, problem.reason.as_str()))
    }

    /// Returns the peers whose last probe has failed. The next round has to include them.
    pub fn doubtful_peers(&self) -> impl Iterator<Item = &TaskManagerId> {
        self.links.keys()
    }

    /// Returns false before the first probe, so that a new TaskManager gets no task whose state it would miss.
    pub(crate) fn reaches(&self, storage: &str) -> bool {
        matches!(self.storages.get(storage), Some(None))
    }

    /// Returns whether the jobs that use a storage should leave this TaskManager.
    pub(crate) fn evacuates(&self, storage: &str) -> bool {
        matches!(self.storages.get(storage), Some(Some(problem)) if problem.evacuates)
    }

    pub(crate) fn evacuates_any(&self) -> bool {
        self.storages.values().flatten().any(|problem| problem.evacuates)
    }

    pub(crate) fn note_storage(&mut self, now: Timestamp, storage: &Storage, outcome: ProbeOutcome, is_alone: bool) {
        let earlier = self.storages.get(storage).and_then(|problem| problem.as_ref()?.alone_since);
        let problem = outcome.err().map(|reason| {
            let alone_since = is_alone.then(|| earlier.unwrap_or(now));
            let evacuates = alone_since.is_some_and(|since| now.since_ms(since) >= EVACUATION_DELAY_MS);
            StorageProblem { reason, alone_since, evacuates }
        });
        self.storages.insert(Arc::clone(storage), problem);
    }

    pub(crate) fn forget_storage(&mut self, storage: &str) {
        self.storages.remove(storage);
    }

    pub(crate) fn note_link(&mut self, peer: TaskManagerId, outcome: ProbeOutcome) {
        let earlier_failures = self.links.remove(&peer).map_or(0, |problem| problem.failures);
        if let Err(reason) = outcome {
            self.links.insert(peer, LinkProblem { reason, failures: earlier_failures.saturating_add(1) });
        }
    }

    pub(crate) fn forget_peer(&mut self, peer: &TaskManagerId) {
        self.links.remove(peer);
    }
}
