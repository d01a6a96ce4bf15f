//! The state of a task at a barrier, on its way to durable storage.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_protocol::{ReaderSnapshot, Rerouting, SnapshotFigures};
use millrace_state::SealedSegment;
use millrace_types::{Barrier, Failure};
use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct OperatorParts {
    /// Changes of keyed state and timers since the last barrier. Holds the full state if changes are not tracked.
    pub sealed: Vec<SealedSegment>,
    /// Fingerprints of the operator's states, by name.
    pub fingerprints: BTreeMap<String, String>,
    /// A full copy of the operator's list, union and broadcast states.
    pub operator_state: Option<Bytes>,
    /// Position of a source's reader.
    pub reader: Option<ReaderSnapshot>,
    /// Prepared and uncommitted transactions of a sink.
    pub committables: Vec<Bytes>,
}

/// The name of a sink's lineage among the fingerprints, which a restore gives to every subtask.
pub(crate) const LINEAGE: &str = "lineage";

impl OperatorParts {
    pub(crate) fn of_sink(committables: Vec<Bytes>, lineage: Option<String>) -> Self {
        let fingerprints = lineage.map(|lineage| (LINEAGE.to_owned(), lineage)).into_iter().collect();
        Self { committables, fingerprints, ..Self::default() }
    }
}

/// Records that the barrier overtook.
#[derive(Debug, Clone)]
pub(crate) struct OvertakenRecords {
    pub target_uid: String,
    pub target_port: u32,
    pub target_subtask: u32,
    pub rerouting: Rerouting,
    pub batches: Vec<Bytes>,
}

/// A task's part of a checkpoint.
#[derive(Debug)]
pub(crate) struct Snapshot {
    pub barrier: Barrier,
    /// The snapshot was taken after the end of all input, so the task only has to commit.
    pub finished: bool,
    /// By operator uid.
    pub operators: BTreeMap<String, OperatorParts>,
    pub overtaken: Vec<OvertakenRecords>,
    /// Why the checkpoint cannot be completed. The state changes are written all the same, since the next checkpoint
    /// builds on them.
    pub refused: Option<Failure>,
    /// Figures known so far.
    pub figures: SnapshotFigures,
    /// When the operators resumed.
    pub taken_at: Instant,
}
