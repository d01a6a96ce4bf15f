//! Checkpoints as the REST API shows them under `/jobs/:id/checkpoints`.
//!
//! Invariant: the size is bounded by the length of the history times the number of subtasks. Cloning is cheap, since
//! vertices are shared.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use millrace_protocol::SnapshotStats;
use millrace_types::{CheckpointId, SnapshotKind, Timestamp, VertexId};
use serde::{Deserialize, Serialize};

use super::completed::{CompletedCheckpoint, VertexStats};
use super::options::CheckpointOptions;
use super::summary::Stats;

/// How long a checkpoint makes no progress before users are told.
const HANGING_AFTER_MS: u64 = 25_000;

/// Status of a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum CheckpointStatus {
    /// Some of the checkpoint's data is not durable yet.
    InProgress,
    /// The checkpoint can be restored.
    Completed,
    /// The checkpoint failed or was aborted.
    Failed,
}

/// A checkpoint or savepoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointView {
    pub id: CheckpointId,
    pub kind: SnapshotKind,
    pub status: CheckpointStatus,
    /// Whether barriers may overtake records.
    pub unaligned: bool,
    pub triggered_at: Timestamp,
    /// Time of the newest acknowledgement.
    pub acknowledged_at: Option<Timestamp>,
    pub failed_at: Option<Timestamp>,
    pub failure: Option<Box<str>>,
    /// Location, once the checkpoint is stored. An unchanged checkpoint has that of an earlier one.
    pub location: Option<Box<str>>,
    /// Whether the checkpoint has been deleted.
    pub discarded: bool,
    /// Participating subtasks by vertex, with the statistics of those that have acknowledged. Empty if left out to save
    /// space.
    pub vertices: BTreeMap<VertexId, Arc<VertexStats>>,
    /// Number of participating subtasks.
    pub subtasks: u32,
    /// Number of subtasks that have acknowledged.
    pub acknowledged: u32,
    /// Sums of the subtasks' bytes, and their longest durations.
    #[serde(rename = "figures")]
    pub stats: SnapshotStats,
}

impl CheckpointView {
    /// Returns the time from the trigger to the last acknowledgement or the failure, in milliseconds; until `now` while
    /// the checkpoint is in progress.
    pub fn duration_ms(&self, now: Timestamp) -> u64 {
        let end = match self.status {
            CheckpointStatus::InProgress => now,
            CheckpointStatus::Failed => self.failed_at.unwrap_or(now),
            CheckpointStatus::Completed => self.acknowledged_at.unwrap_or(self.triggered_at),
        };
        end.since_ms(self.triggered_at)
    }

    pub(crate) fn acknowledge(&mut self, vertex: VertexId, subtask: u32, at: Timestamp, stats: &SnapshotStats) {
        let taken = Arc::make_mut(self.vertices.entry(vertex).or_default());
        if taken.subtasks.insert(subtask, (at, *stats)).is_none() {
            self.acknowledged += 1;
            self.stats = total(&self.stats, stats);
        }
        self.acknowledged_at = self.acknowledged_at.max(Some(at));
    }
}

/// Sums the byte counts and takes the maximum of each duration.
pub(crate) fn total(one: &SnapshotStats, other: &SnapshotStats) -> SnapshotStats {
    SnapshotStats {
        start_delay_ms: one.start_delay_ms.max(other.start_delay_ms),
        alignment_ms: one.alignment_ms.max(other.alignment_ms),
        sync_ms: one.sync_ms.max(other.sync_ms),
        async_ms: one.async_ms.max(other.async_ms),
        checkpointed_bytes: one.checkpointed_bytes.saturating_add(other.checkpointed_bytes),
        state_bytes: one.state_bytes.saturating_add(other.state_bytes),
        processed_bytes: one.processed_bytes.saturating_add(other.processed_bytes),
        persisted_bytes: one.persisted_bytes.saturating_add(other.persisted_bytes),
        unaligned: one.unaligned || other.unaligned,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CheckpointCounts {
    /// Number of times that tasks were restored from a checkpoint.
    pub restored: u64,
    /// Number of checkpoints triggered.
    pub total: u64,
    pub in_progress: u64,
    pub completed: u64,
    pub failed: u64,
}

/// Statistics over all completed checkpoints.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CheckpointSummary {
    /// Data written for a checkpoint, in bytes.
    pub checkpointed_bytes: Stats,
    /// Data that a checkpoint refers to, in bytes.
    pub state_bytes: Stats,
    /// Time from the trigger to the last acknowledgement, in milliseconds.
    pub duration_ms: Stats,
    /// Bytes of records that arrived during alignment.
    pub processed_bytes: Stats,
    /// Bytes of in-flight records stored in the checkpoint.
    pub persisted_bytes: Stats,
    /// The longest alignment of a subtask, in milliseconds.
    pub alignment_ms: Stats,
}

/// The checkpoint that tasks were last restored from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredView {
    pub id: CheckpointId,
    pub kind: SnapshotKind,
    pub at: Timestamp,
    pub location: Box<str>,
}

/// How far a job with tables has read the backlog that its sources had when they were deployed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Backfill {
    /// This leader knows of no backlog.
    #[default]
    None,
    Reading,
    /// All checkpoints after this one contain the backlog.
    ReadAfter(CheckpointId),
}

impl Backfill {
    /// Returns whether a checkpoint contains the whole backlog.
    pub fn is_covered_by(self, checkpoint: CheckpointId) -> bool {
        match self {
            Self::None => true,
            Self::Reading => false,
            Self::ReadAfter(last_partial) => checkpoint > last_partial,
        }
    }
}

/// All checkpoints of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckpointsView {
    pub options: CheckpointOptions,
    pub counts: CheckpointCounts,
    /// Statistics over all completed checkpoints.
    pub summary: Arc<CheckpointSummary>,
    /// Most recent checkpoints, newest first.
    pub history: VecDeque<Arc<CheckpointView>>,
    pub latest_completed: Option<Arc<CheckpointView>>,
    pub latest_savepoint: Option<Arc<CheckpointView>>,
    pub latest_failed: Option<Arc<CheckpointView>>,
    /// Checkpoint that tasks were last restored from.
    pub latest_restored: Option<RestoredView>,
    /// Not archived with an ended job.
    #[serde(skip)]
    pub backfill: Backfill,
    /// When a task last finished work that a checkpoint or an upgrade was waiting for.
    #[serde(skip)]
    pub progressed_at: Option<Timestamp>,
}

impl CheckpointsView {
    /// Creates the view of a job that has taken no checkpoints.
    pub fn new(options: CheckpointOptions) -> Self {
        Self {
            options,
            counts: CheckpointCounts::default(),
            summary: Arc::default(),
            history: VecDeque::new(),
            latest_completed: None,
            latest_savepoint: None,
            latest_failed: None,
            latest_restored: None,
            progressed_at: None,
            backfill: Backfill::None,
        }
    }

    /// Returns the oldest checkpoint in progress if it hangs, with the milliseconds since its last progress. A job with
    /// large state gets more time, as far as its last checkpoint has shown the need.
    pub fn hanging(&self, now: Timestamp) -> Option<(&CheckpointView, u64)> {
        let oldest = self.history.iter().rev().find(|view| view.status == CheckpointStatus::InProgress)?;
        let progressed_at = oldest.acknowledged_at.max(self.progressed_at).unwrap_or_default().max(oldest.triggered_at);

        let usual_ms = self.latest_completed.as_ref().map_or(0, |latest| latest.duration_ms(now));
        let silent_ms = now.since_ms(progressed_at);
        (silent_ms >= HANGING_AFTER_MS.max(usual_ms.saturating_mul(2))).then_some((oldest, silent_ms))
    }

    /// Returns a checkpoint by its number, if it is still kept.
    pub fn checkpoint(&self, id: CheckpointId) -> Option<&Arc<CheckpointView>> {
        let latest = [&self.latest_completed, &self.latest_savepoint, &self.latest_failed];
        self.history.iter().chain(latest.into_iter().flatten()).find(|view| view.id == id)
    }

    /// Returns the newest completed checkpoint whose state is stored at a location, if it is still kept. While a job
    /// is idle, that is a later checkpoint than the one that was written there.
    pub fn newest_at(&self, location: &str) -> Option<&Arc<CheckpointView>> {
        self.latest_completed.iter().chain(&self.history).find(|view| view.location.as_deref() == Some(location))
    }

    pub(crate) fn begin(&mut self, view: CheckpointView) {
        self.counts.total += 1;
        self.counts.in_progress += 1;
        self.history.push_front(Arc::new(view));
        // Keep checkpoints that are in progress, so that their outcome can be shown.
        let mut kept = 0;
        let max = self.options.history_max;
        self.history.retain(|view| {
            kept += 1;
            kept <= max || view.status == CheckpointStatus::InProgress
        });
    }

    /// Updates a checkpoint of the history.
    pub(crate) fn update(&mut self, id: CheckpointId, change: impl FnOnce(&mut CheckpointView)) {
        if let Some(view) = self.history.iter_mut().find(|view| view.id == id) {
            change(Arc::make_mut(view));
        }
    }

    pub(crate) fn complete(&mut self, checkpoint: &CompletedCheckpoint, location: &str) {
        self.counts.in_progress -= 1;
        self.counts.completed += 1;
        self.update(checkpoint.id, |view| {
            view.status = CheckpointStatus::Completed;
            view.location = Some(location.into());
        });
        let Some(view) = self.checkpoint(checkpoint.id).cloned() else { return };
        let summary = Arc::make_mut(&mut self.summary);
        summary.checkpointed_bytes.add(view.stats.checkpointed_bytes);
        summary.state_bytes.add(view.stats.state_bytes);
        summary.duration_ms.add(checkpoint.completed_at.since_ms(checkpoint.triggered_at));
        summary.processed_bytes.add(view.stats.processed_bytes);
        summary.persisted_bytes.add(view.stats.persisted_bytes);
        summary.alignment_ms.add(view.stats.alignment_ms);
        match checkpoint.kind {
            SnapshotKind::Checkpoint | SnapshotKind::Upgrade | SnapshotKind::Move => self.latest_completed = Some(view),
            SnapshotKind::Savepoint { .. } => self.latest_savepoint = Some(view),
        }
    }

    pub(crate) fn fail(&mut self, id: CheckpointId, at: Timestamp, why: &str) {
        self.counts.in_progress -= 1;
        self.counts.failed += 1;
        self.update(id, |view| {
            view.status = CheckpointStatus::Failed;
            view.failed_at = Some(at);
            view.failure = Some(why.into());
        });
        self.latest_failed = self.checkpoint(id).cloned().or(self.latest_failed.take());
    }

    /// Marks the checkpoint at a location as deleted, together with the unchanged ones for which it stood.
    pub(crate) fn discarded(&mut self, location: &str) {
        let latest = [&mut self.latest_completed, &mut self.latest_savepoint];
        for view in self.history.iter_mut().chain(latest.into_iter().flatten()) {
            if view.location.as_deref() == Some(location) {
                Arc::make_mut(view).discarded = true;
            }
        }
    }

    /// Removes the statistics of individual subtasks.
    pub(crate) fn shorten(&mut self) {
        let latest = [&mut self.latest_completed, &mut self.latest_savepoint, &mut self.latest_failed];
        for view in self.history.iter_mut().chain(latest.into_iter().flatten()) {
            Arc::make_mut(view).vertices.clear();
        }
    }
}
