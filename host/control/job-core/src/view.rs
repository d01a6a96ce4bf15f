//! The public view of a job: for the REST API while the job runs, and for the metadata store once it has ended.
//!
//! Invariant: cloning is cheap, since vertices are shared. Readers get a snapshot and never wait for the core.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_types::{CheckpointId, ExecutionState, JobId, JobStatus, NodeId, Takeover, TenantId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::checkpoints::CheckpointsView;
use crate::counted::counted;
use crate::dropped::Dropped;
use crate::exceptions::ExceptionHistory;
use crate::rescales::RescaleHistory;
use crate::restart::RestartStrategy;
use crate::split_assigner::SplitProgress;
use crate::vertex_view::VertexView;

/// What a job waits for before it deploys its tasks, for the first time or again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiting {
    /// Number of slots that the job needs.
    pub slots_needed: u32,
    /// Number of slots that it holds.
    pub slots_have: u32,
    /// Free slots and all slots of the cluster, if the ResourceManager reported that they do not suffice.
    pub cluster_slots: Option<(u32, u32)>,
    /// Number of tasks that have to stop before they run again.
    pub tasks_stopping: u32,
    /// End of the delay before the restart, if it has not passed.
    pub restart_at: Option<Timestamp>,
    /// Sources whose splits are still being listed.
    pub sources: Vec<NodeId>,
    /// Attempt number that is still being recorded.
    pub unrecorded_attempt: Option<u32>,
    /// Checkpoint whose outcome is still unknown.
    pub unsettled_checkpoint: Option<CheckpointId>,
}

impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.slots_have < self.slots_needed {
            write!(f, "needs {} and has {}", counted(self.slots_needed, "slot"), self.slots_have)?;
            if let Some((free, total)) = self.cluster_slots {
                write!(f, "; {free} of the cluster's {total} are free")?;
            }
            Ok(())
        } else if self.tasks_stopping > 0 {
            let have = if self.tasks_stopping == 1 { "has" } else { "have" };
            write!(f, "waits until {} {have} stopped", counted(self.tasks_stopping, "task"))
        } else if self.restart_at.is_some() {
            f.write_str("waits until the delay before the restart is over")
        } else if !self.sources.is_empty() {
            write!(f, "lists the splits of {}", counted(self.sources.len(), "source"))
        } else if let Some(attempt) = self.unrecorded_attempt {
            write!(f, "records its attempt {attempt}")
        } else if let Some(checkpoint) = self.unsettled_checkpoint {
            write!(f, "waits for the end of checkpoint {checkpoint}")
        } else {
            f.write_str("waits for nothing")
        }
    }
}

/// A snapshot of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobView {
    pub job: JobId,
    /// Owner of the job.
    pub tenant: TenantId,
    pub name: String,
    /// Vertices and exchanges, from which the REST API creates the plan.
    pub graph: Arc<JobGraph>,
    pub status: JobStatus,
    /// Time at which the job entered each of its statuses.
    pub timestamps: BTreeMap<JobStatus, Timestamp>,
    /// What the job waits for while it is `CREATED` or `RESTARTING`.
    pub waiting: Option<Waiting>,
    /// Vertices, in the order of the graph.
    pub vertices: Vec<Arc<VertexView>>,
    /// With the adaptive scheduler: the desired parallelism of each vertex. `graph` has the current one.
    pub desired_parallelism: Option<Vec<u32>>,
    /// With the adaptive scheduler: the minimum parallelism of each vertex.
    pub least_parallelism: Option<Vec<u32>>,
    /// With the adaptive scheduler: the job's rescales.
    pub rescales: Arc<RescaleHistory>,
    /// Progress of the splits of each source whose splits are listed.
    pub splits: BTreeMap<NodeId, SplitProgress>,
    /// Number of restarts since the JobManager started: one per failure for which the restart strategy allowed a
    /// restart.
    pub restarts: u32,
    pub restart_strategy: RestartStrategy,
    pub exceptions: Arc<ExceptionHistory>,
    /// Takeovers of the job by leaders, the newest last, at most [`millrace_types::TAKEOVERS_MAX`].
    pub takeovers: Vec<Takeover>,
    /// Checkpoints and savepoints.
    pub checkpoints: Arc<CheckpointsView>,
    /// Messages that the JobMaster dropped.
    pub dropped: Dropped,
}

impl JobView {
    /// Returns when the job was accepted.
    pub fn started_at(&self) -> Option<Timestamp> {
        self.timestamps.get(&JobStatus::Initializing).copied()
    }

    /// Returns when the job ended.
    pub fn ended_at(&self) -> Option<Timestamp> {
        if self.status.is_terminal() { self.timestamps.get(&self.status).copied() } else { None }
    }

    /// Returns the view without earlier attempts and per-subtask checkpoint statistics. These parts are large and
    /// rarely needed.
    #[must_use]
    pub fn without_earlier_attempts(&self) -> Self {
        let mut view = self.clone();
        Arc::make_mut(&mut view.checkpoints).shorten();
        for vertex in
            view.vertices.iter_mut().filter(|vertex| vertex.subtasks.iter().any(|task| !task.earlier.is_empty()))
        {
            Arc::make_mut(vertex).subtasks.iter_mut().for_each(|task| task.earlier.clear());
        }
        view
    }

    /// Returns the number of subtasks in each state, including states with a count of zero.
    pub fn task_counts(&self) -> BTreeMap<ExecutionState, u32> {
        let mut counts: BTreeMap<ExecutionState, u32> = ExecutionState::ALL.iter().map(|state| (*state, 0)).collect();
        for (state, count) in self.vertices.iter().flat_map(|vertex| vertex.task_counts()) {
            *counts.entry(state).or_default() += count;
        }
        counts
    }

    pub(crate) fn enter(&mut self, status: JobStatus, now: Timestamp) {
        self.status = status;
        self.timestamps.insert(status, now);
    }
}
