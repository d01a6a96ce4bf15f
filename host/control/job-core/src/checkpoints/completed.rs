//! Contents of a checkpoint, as stored in its `_metadata`.
//!
//! State is stored by operator uid, so that operators can be added, removed and chained differently before it is
//! restored. Invariant: paths are relative to [`CompletedCheckpoint::folder`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use millrace_protocol::{InFlight, OperatorSnapshot, SnapshotStats, SplitId, StateBlob};
use millrace_types::{CheckpointId, SnapshotKind, Timestamp, VertexId};
use serde::{Deserialize, Serialize};

/// A checkpoint or savepoint that every task has acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompletedCheckpoint {
    pub id: CheckpointId,
    pub kind: SnapshotKind,
    pub triggered_at: Timestamp,
    /// Time of the last task's acknowledgement.
    pub completed_at: Timestamp,
    /// Base folder of the paths; `None`: the job's checkpoint folder. A savepoint or another job's checkpoint may have
    /// been moved, so the code that reads one sets this field to the actual location.
    pub folder: Option<Box<str>>,
    /// Operators by uid, including those without state.
    pub operators: BTreeMap<String, OperatorState>,
    /// Records that unaligned barriers overtook.
    pub in_flight: Vec<InFlightState>,
    /// Statistics of each vertex.
    #[serde(rename = "figures")]
    pub stats: BTreeMap<VertexId, VertexStats>,
}

/// State of an operator.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OperatorState {
    /// Number of subtasks.
    pub parallelism: u32,
    /// Number of key groups.
    pub max_parallelism: u32,
    /// Snapshots of the subtasks that have any state, without the positions of sources.
    pub subtasks: BTreeMap<u32, OperatorSnapshot>,
    /// Subtasks that had finished.
    pub finished: BTreeSet<u32>,
    /// Splits, if the operator is a source.
    pub source: Option<SourceState>,
}

impl OperatorState {
    /// Returns whether all subtasks had finished.
    pub fn is_finished(&self) -> bool {
        self.finished.len() as u32 == self.parallelism
    }

    /// Returns whether there is no state that could be lost.
    pub fn is_empty(&self) -> bool {
        let nothing = |snapshot: &OperatorSnapshot| {
            snapshot.keyed.is_empty() && snapshot.operator_state.is_none() && snapshot.committables.is_empty()
        };
        self.subtasks.values().all(nothing) && self.source.as_ref().is_none_or(|source| source.splits.is_empty())
    }
}

/// The unfinished splits of a source, and the number of its finished splits.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SourceState {
    /// Number of splits that were read to the end.
    pub finished: u32,
    /// Splits that were not read to the end, by number.
    pub splits: Vec<SplitState>,
    /// Same as [`SplitListing::seen`](crate::SplitListing::seen). The JobManager stores this field separately, at the
    /// end of the file: see `SeenInput`.
    #[serde(skip)]
    pub seen: Option<Bytes>,
}

/// A split that was not read to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitState {
    pub id: SplitId,
    /// Description of the split, opaque to all but the source.
    pub split: Bytes,
    /// Position to resume from, opaque to all but the source; empty: the beginning of the split.
    pub offset: Bytes,
    /// Whether a reader had received the split.
    pub held: bool,
}

/// Records that an unaligned barrier overtook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InFlightState {
    /// Index of the consumer or producer subtask that stored the records.
    pub subtask: u32,
    /// Whether the consumer stored the records. Within a channel, the consumer's records precede the producer's.
    pub at_consumer: bool,
    pub records: InFlight,
}

/// Statistics of a vertex's subtasks in a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "VertexFigures")]
pub struct VertexStats {
    /// Number of subtasks.
    pub parallelism: u32,
    /// Acknowledgement time and statistics of each subtask that had not finished.
    pub subtasks: BTreeMap<u32, (Timestamp, SnapshotStats)>,
}

impl CompletedCheckpoint {
    /// Returns the files that the checkpoint refers to; a file may occur more than once.
    pub fn files(&self) -> impl Iterator<Item = &str> {
        self.blobs().filter_map(StateBlob::path)
    }

    /// Returns all its state, in files or inline.
    pub fn blobs(&self) -> impl Iterator<Item = &StateBlob> {
        let snapshots = self.operators.values().flat_map(|operator| operator.subtasks.values());
        let blobs = snapshots.flat_map(operator_blobs);
        blobs.chain(self.in_flight.iter().map(|in_flight| &in_flight.records.batches))
    }
}

/// Returns the blobs of an operator's snapshot.
pub(crate) fn operator_blobs(snapshot: &OperatorSnapshot) -> impl Iterator<Item = &StateBlob> {
    snapshot.keyed.iter().map(|segment| &segment.blob).chain(&snapshot.operator_state)
}

/// A checkpoint or savepoint, and the location of its `_metadata`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredCheckpoint {
    pub checkpoint: Arc<CompletedCheckpoint>,
    /// Folder, as reported by [`crate::Input::CheckpointStored`].
    pub location: Box<str>,
}

/// A savepoint, or a checkpoint of another job, that a job starts from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartFrom {
    /// Checkpoint to start from, with its folder set to where it was found.
    pub from: StoredCheckpoint,
    /// Whether state of operators that the job does not have is discarded; otherwise the job fails.
    pub allow_non_restored_state: bool,
    /// Flink's CLAIM mode: whether the job owns this checkpoint and deletes it after its first own checkpoint.
    pub claim: bool,
}
