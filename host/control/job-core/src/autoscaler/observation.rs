//! What the autoscaler knows of a job at one moment.

use std::sync::Arc;

use millrace_graph::{JobGraph, JobVertex, NodeKind};
use millrace_protocol::{OperatorCounter, PendingRecords, TaskCounter, TaskDetail};
use millrace_types::{AttemptId, ExecutionState, JobStatus};

use crate::requirements::ParallelismBounds;
use crate::split_assigner::SplitProgress;
use crate::view::JobView;

/// Counters of a running task since it began.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TaskSample {
    /// The task's own clock. Rates use it, so that a late report does not distort them.
    pub running_ms: u64,
    pub busy_ms: u64,
    pub backpressured_ms: u64,
    /// Records that its source has read.
    pub read: u64,
    /// Records that its source has yet to read, if it knows.
    pub pending: Option<u64>,
    /// Records received from each of the vertex's inputs, in the order of the graph's edges.
    pub received: Vec<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VertexSample {
    /// The attempt number of its subtasks. Their counters begin anew with each.
    pub attempt: u32,
    /// `None` for a subtask that has finished.
    pub tasks: Vec<Option<TaskSample>>,
    /// The splits of its source.
    pub splits: Option<SplitProgress>,
}

/// What the tenant's quotas leave to the job; `None`: no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ScalingQuota {
    pub parallelism: Option<u32>,
    /// The slots that the tenant's other jobs do not hold.
    pub slots: Option<u32>,
}

/// A job whose tasks all run or have finished. Lists are in the order of the graph.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observation {
    /// The graph at the parallelism that runs.
    pub graph: Arc<JobGraph>,
    /// The parallelism that the job asks for.
    pub bounds: Vec<ParallelismBounds>,
    pub vertices: Vec<VertexSample>,
    pub quota: ScalingQuota,
}

/// Returns the backlog of a source's subtask: its own, and its share of the splits that wait for a reader.
pub fn pending_records(pending: PendingRecords, splits: Option<&SplitProgress>, parallelism: u32) -> u64 {
    let waiting = pending.per_waiting_split.saturating_mul(splits.map_or(0, |splits| splits.waiting.into()));
    pending.records.saturating_add(waiting / u64::from(parallelism.max(1)))
}

impl Observation {
    /// Combines a job's view with its tasks' metrics. Returns `None` unless each task runs and has reported, or has
    /// finished.
    pub fn of<'a>(
        view: &JobView,
        quota: ScalingQuota,
        detail_of: impl Fn(AttemptId) -> Option<&'a TaskDetail>,
    ) -> Option<Self> {
        if view.status != JobStatus::Running {
            return None;
        }
        let (mut bounds, mut vertices) = (Vec::new(), Vec::new());
        for (at, (vertex, tasks)) in view.graph.vertices.iter().zip(&view.vertices).enumerate() {
            let stated = |numbers: &Option<Vec<u32>>| numbers.as_ref()?.get(at).copied();
            let upper = stated(&view.desired_parallelism).unwrap_or(vertex.parallelism);
            bounds.push(ParallelismBounds { lower: stated(&view.least_parallelism).unwrap_or(1), upper });
            let splits = vertex.nodes.iter().find_map(|(node, _)| view.splits.get(node));
            let attempt = tasks.subtasks.first()?.attempt;
            let samples = tasks.subtasks.iter().zip(0..).map(|(task, subtask)| match task.state {
                ExecutionState::Finished => Some(None),
                ExecutionState::Running => {
                    let id = AttemptId { job: view.job, vertex: vertex.id, subtask, attempt: task.attempt };
                    Some(Some(sample(vertex, splits, detail_of(id)?)))
                }
                _ => None,
            });
            vertices.push(VertexSample { attempt, tasks: samples.collect::<Option<_>>()?, splits: splits.copied() });
        }
        Some(Self { graph: Arc::clone(&view.graph), bounds, vertices, quota })
    }

    /// Returns whether the job has neither restarted nor asked for another parallelism since an earlier observation.
    pub(super) fn continues(&self, earlier: &Self) -> bool {
        let run = |vertex: &VertexSample| (vertex.attempt, vertex.tasks.len());
        self.bounds == earlier.bounds && self.vertices.iter().map(run).eq(earlier.vertices.iter().map(run))
    }
}

fn sample(vertex: &JobVertex, splits: Option<&SplitProgress>, detail: &TaskDetail) -> TaskSample {
    let [busy_ms, idle_ms, backpressured_ms] =
        [TaskCounter::BusyMs, TaskCounter::IdleMs, TaskCounter::BackpressuredMs].map(|of| detail.counts.total(of));
    let totals =
        |counter| vertex.nodes.iter().filter_map(move |(id, _)| Some(detail.operator(*id)?.counts.total(counter)));
    let read = match vertex.nodes.first().map(|(_, head)| &head.kind) {
        Some(NodeKind::NativeSource(_)) => totals(OperatorCounter::RecordsIn).next(),
        // The host sees the records of a guest's source where they first leave the guest.
        Some(NodeKind::Source(_)) => totals(OperatorCounter::RecordsOut).find(|records| *records > 0),
        _ => None,
    };
    let pending = detail.operators.iter().find_map(|operator| operator.pending);
    TaskSample {
        running_ms: busy_ms.saturating_add(idle_ms).saturating_add(backpressured_ms),
        busy_ms,
        backpressured_ms,
        read: read.unwrap_or(0),
        pending: pending.map(|pending| pending_records(pending, splits, vertex.parallelism)),
        received: detail.gates.totals.clone(),
    }
}
