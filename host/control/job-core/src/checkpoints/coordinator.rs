//! State of the checkpoint coordinator: checkpoints in progress, retained checkpoints, and requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_protocol::{SnapshotStats, SubtaskSnapshot};
use millrace_types::{AttemptId, Barrier, CheckpointId, Failure, SnapshotKind, TaskManagerId, Timestamp};

use super::completed::{CompletedCheckpoint, StoredCheckpoint};
use super::garbage::Garbage;
use super::id_block::IdBlock;
use super::pace::Pace;
use super::upgrade::Upgrade;
use crate::event::{RequestId, SnapshotLocation, StopMode, WriteId};
use crate::spec::JobSpec;
use crate::task::Task;

/// A request for a checkpoint or savepoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Request {
    pub id: RequestId,
    /// Folder of the savepoint; `None`: a checkpoint is requested.
    pub folder: Option<Box<str>>,
    pub stop: Option<StopMode>,
}

impl Request {
    pub fn kind(&self) -> SnapshotKind {
        match self.folder {
            Some(_) => SnapshotKind::Savepoint { stop: self.stop.is_some() },
            None => SnapshotKind::Checkpoint,
        }
    }
}

/// Acknowledgement of one task.
#[derive(Debug)]
pub(crate) struct Acknowledged {
    pub at: Timestamp,
    pub snapshot: SubtaskSnapshot,
    pub stats: SnapshotStats,
}

/// Progress of a checkpoint.
#[derive(Debug)]
pub(crate) enum Stage {
    /// Some tasks have not acknowledged it yet.
    Collecting,
    /// A savepoint waits for a later checkpoint: see [`Coordinator::store_held`].
    Held(Arc<CompletedCheckpoint>),
    Storing(Arc<CompletedCheckpoint>),
    /// The metadata is stored. The pointer waits until the write of another pointer is settled.
    Stored(StoredCheckpoint),
    Persisting(StoredCheckpoint, WriteId),
    /// The core is reading the pointer back. The timestamp, if any, is when it retries a failed read.
    Reading(StoredCheckpoint, Option<Timestamp>),
}

/// A checkpoint in progress.
#[derive(Debug)]
pub(crate) struct Pending {
    pub barrier: Barrier,
    pub stage: Stage,
    /// Tasks that have not acknowledged it yet.
    pub awaited: BTreeSet<Task>,
    pub acknowledged: BTreeMap<Task, Acknowledged>,
    /// Tasks that had finished when it was triggered.
    pub finished: BTreeSet<Task>,
    pub request: Option<Request>,
    /// Time at which the checkpoint is aborted, unless its pointer is being written.
    pub deadline: Timestamp,
}

impl Pending {
    /// Returns whether the outcome of the pointer's write is still unknown.
    pub fn is_unsettled(&self) -> bool {
        matches!(self.stage, Stage::Persisting(..) | Stage::Reading(..))
    }

    pub fn is_held(&self) -> bool {
        matches!(self.stage, Stage::Held(_))
    }

    /// Returns whether tasks switch to new code after this checkpoint.
    pub fn is_upgrade(&self) -> bool {
        self.barrier.kind == SnapshotKind::Upgrade
    }

    /// Returns whether this is a checkpoint, not a savepoint.
    pub fn is_checkpoint(&self) -> bool {
        !self.barrier.kind.is_savepoint()
    }
}

/// A complete checkpoint that is retained.
#[derive(Debug)]
pub(crate) struct Retained {
    pub stored: StoredCheckpoint,
    /// Regions that could not read it.
    pub unreadable: BTreeSet<usize>,
}

impl Retained {
    pub fn new(stored: StoredCheckpoint) -> Self {
        Self { stored, unreadable: BTreeSet::new() }
    }

    pub fn id(&self) -> CheckpointId {
        self.stored.checkpoint.id
    }
}

/// Progress of stopping the job with a savepoint.
#[derive(Debug)]
pub(crate) struct Stop {
    pub request: RequestId,
    /// Whether the sources were drained. If the savepoint then fails, they must restart from the last checkpoint.
    pub drained: bool,
    /// The savepoint, once it is complete: the tasks are then about to finish.
    pub taken: Option<SnapshotLocation>,
}

/// The checkpoint at which the tasks stop, to go on in other slots or at another parallelism.
#[derive(Debug, Default)]
pub(crate) struct Move {
    /// Whether the job wants one. No periodic checkpoint starts in the meantime.
    pub is_wanted: bool,
    /// Set when one is complete: the tasks commit it and end.
    pub is_complete: bool,
    /// When the last one failed, since the tasks were deployed.
    pub failed_at: Option<Timestamp>,
}

/// State of all checkpoints of a job.
#[derive(Debug)]
pub(crate) struct Coordinator {
    pub ids: IdBlock,
    pub pending: BTreeMap<CheckpointId, Pending>,
    /// Retained checkpoints, the newest last.
    pub retained: Vec<Retained>,
    /// The checkpoint that the job started from. Kept while a restart may still need it.
    pub start_from: Option<Retained>,
    /// Whether `start_from` is deleted once the job has a checkpoint of its own.
    pub claimed: bool,
    /// Waiting requests.
    pub requests: VecDeque<Request>,
    pub stop: Option<Stop>,
    /// Set if a savepoint failed after the sources were drained. The whole job then restarts from its last checkpoint.
    pub undrain: Option<Failure>,
    pub moving: Move,
    pub upgrade: Option<Upgrade>,
    /// Number of upgrades requested so far.
    pub upgrades: u64,
    /// Graph of the new code at the requested parallelism, until the scheduler takes it over.
    pub upgraded_to: Option<Arc<JobGraph>>,
    /// Set if an upgrade failed while tasks may already run the new code. All tasks then restart.
    pub undo: Option<Failure>,
    /// Time at which a checkpoint was last triggered, or tasks were last deployed.
    pub triggered_at: Timestamp,
    /// Time at which the last checkpoint ended.
    pub ended_at: Option<Timestamp>,
    /// Number of failures in a row.
    pub failures: u32,
    /// Number of checkpoints until the job has got over its last failure.
    pub until_recovered: u32,
    /// The TaskManager of the task that the last checkpoint has failed on, if it has failed.
    pub failed_on: Option<TaskManagerId>,
    /// The job's failure, set when too many checkpoints have failed in a row.
    pub exhausted: Option<Failure>,
    /// Whether a checkpoint is wanted without waiting for the interval.
    pub at_once: bool,
    /// Tasks that wait for a final checkpoint before they finish.
    pub awaiting: BTreeSet<AttemptId>,
    pub garbage: Garbage,
    /// Whether earlier attempts may have left untracked files in the job's folder.
    pub unlisted: bool,
    /// Checkpoints that were aborted during the write of their metadata. Each stays here until its write returns.
    pub abandoned: BTreeSet<CheckpointId>,
    /// Checkpoint that each region's tasks started from.
    pub restored_from: BTreeMap<usize, CheckpointId>,
    /// Number of consecutive checkpoints, up to the newest, that the running attempts have written with the same state.
    pub equal_copies: u32,
    pub pace: Pace,
    /// The source readers whose initial backlog the job's tables wait for.
    pub catching_up: BTreeSet<Task>,
}

impl Coordinator {
    pub fn new(spec: &JobSpec, now: Timestamp) -> Self {
        let mut restored: Vec<_> = spec.restored.iter().cloned().map(Retained::new).collect();
        restored.sort_by_key(Retained::id);
        let claimed = spec.start_from.as_ref().is_some_and(|start| start.claim);
        // A claimed checkpoint is deleted after the job's first own checkpoint.
        let start = spec.start_from.as_ref().filter(|_| !claimed || restored.is_empty());
        let start_from = start.map(|start| Retained::new(start.from.clone()));
        let used = restored.iter().chain(&start_from).map(|retained| retained.id().0).max().unwrap_or(0);
        Self {
            ids: IdBlock::new(spec.recorded_checkpoint, used),
            pending: BTreeMap::new(),
            // An earlier leader may have seen the job fail.
            failed_on: None,
            until_recovered: u32::from(!restored.is_empty()),
            retained: restored,
            claimed,
            start_from,
            requests: VecDeque::new(),
            stop: None,
            undrain: None,
            moving: Move::default(),
            upgrade: None,
            upgrades: 0,
            upgraded_to: None,
            undo: None,
            triggered_at: now,
            ended_at: None,
            failures: 0,
            exhausted: None,
            at_once: false,
            awaiting: BTreeSet::new(),
            garbage: Garbage::default(),
            unlisted: spec.first_attempt > 0,
            abandoned: BTreeSet::new(),
            restored_from: BTreeMap::new(),
            equal_copies: 0,
            pace: Pace::default(),
            catching_up: BTreeSet::new(),
        }
    }

    /// Notes that tasks are being deployed. Their first checkpoint is written whatever it contains.
    pub fn deployed(&mut self, now: Timestamp) {
        self.triggered_at = now;
        self.undo = None;
        self.moving.failed_at = None;
        self.equal_copies = 0;
        self.pace = Pace::default();
    }

    /// Returns the checkpoint whose pointer may or may not have been written.
    pub fn unsettled(&self) -> Option<CheckpointId> {
        self.pending.iter().find(|(_, pending)| pending.is_unsettled()).map(|(id, _)| *id)
    }

    /// Returns whether tasks were told to stop at the barrier of a move.
    pub fn is_moving(&self) -> bool {
        self.pending.values().any(|pending| pending.barrier.kind == SnapshotKind::Move)
    }

    /// Returns the checkpoints that a region may be restored from, oldest first. A job with checkpoints of its own
    /// never goes back to the savepoint that it started from, which may be months old.
    pub fn ladder(&self) -> impl DoubleEndedIterator<Item = &Retained> {
        self.start_from.iter().filter(|_| self.retained.is_empty()).chain(&self.retained)
    }

    /// Returns the newest checkpoint that a region can read.
    pub fn best(&self, region: usize) -> Option<&Retained> {
        self.ladder().rev().find(|retained| !retained.unreadable.contains(&region))
    }

    /// Returns whether there are checkpoints, but the region can read none of them.
    pub fn is_lost(&self, region: usize) -> bool {
        self.ladder().next().is_some() && self.best(region).is_none()
    }
}
