//! The state of a task at a barrier, on its way to durable storage. `S` is a sealed segment of keyed state: only the
//! shell can encode it.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_protocol::{Note, ReaderSnapshot, Rerouting, SnapshotStats};
use millrace_types::{Barrier, Failure, Timestamp};

/// An operator's part of a snapshot.
#[derive(Debug)]
pub struct OperatorParts<S> {
    /// Changes of keyed state and timers since the last barrier. Holds the full state if changes are not tracked.
    pub sealed: Vec<S>,
    /// All keyed state and timers, if they are on disk. That backend merges its own files, so they replace the chain.
    pub on_disk: Option<S>,
    /// Fingerprints of the operator's states, by name.
    pub fingerprints: BTreeMap<String, String>,
    /// A full copy of the operator's list, union and broadcast states.
    pub operator_state: Option<Bytes>,
    /// Position of a source's reader.
    pub reader: Option<ReaderSnapshot>,
    /// Prepared and uncommitted transactions of a sink.
    pub committables: Vec<Bytes>,
}

impl<S> Default for OperatorParts<S> {
    fn default() -> Self {
        let (sealed, fingerprints, committables) = Default::default();
        Self { sealed, on_disk: None, fingerprints, operator_state: None, reader: None, committables }
    }
}

impl<S> OperatorParts<S> {
    /// Returns the part of a sink.
    pub fn of_sink(committables: Vec<Bytes>, lineage: Option<String>) -> Self {
        let mut fingerprints = BTreeMap::new();
        if let Some(lineage) = lineage {
            Note::Lineage.write(&mut fingerprints, lineage);
        }
        Self { committables, fingerprints, ..Self::default() }
    }
}

/// Records that the barrier overtook.
#[derive(Debug, Clone)]
pub struct OvertakenRecords {
    pub target_uid: String,
    pub target_port: u32,
    pub target_subtask: u32,
    pub rerouting: Rerouting,
    pub batches: Vec<Bytes>,
}

/// A task's part of a checkpoint.
#[derive(Debug)]
pub struct Snapshot<S> {
    pub barrier: Barrier,
    /// The snapshot was taken after the end of all input, so the task only has to commit.
    pub finished: bool,
    /// By operator uid.
    pub operators: BTreeMap<String, OperatorParts<S>>,
    pub overtaken: Vec<OvertakenRecords>,
    /// Why the checkpoint cannot be completed. The state changes are written all the same, since the next checkpoint
    /// builds on them.
    pub refused: Option<Failure>,
    /// Figures known so far.
    pub stats: SnapshotStats,
    /// When the operators resumed.
    pub taken_at: Timestamp,
}
