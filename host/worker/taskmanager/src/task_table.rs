//! The running tasks of a TaskManager, for its control loop.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use millrace_graph::NodeKind;
use millrace_protocol::{SplitAssignment, TaskDeployment, TaskOrder, TaskStats};
use millrace_task_core::StaleReason;
use millrace_types::{
    AllocationId, AttemptId, ExecutionState, Failure, FailureKind, JobId, NodeId, TaskAccumulators, Usage,
};
use tokio::sync::{mpsc, watch};
use tokio::task::{Id, JoinError, JoinSet};

use crate::inquiry::LiveTasks;
use crate::log::TaskLogs;
use crate::metrics::TaskMetrics;
use crate::run::{
    ASSIGNMENTS_MAX, OrderBox, Stop, Stopper, TaskEnd, TaskEnvironment, TaskLinks, run_task, stop_signal,
};
use crate::threads::Threads;

/// A running task.
struct LiveTask {
    allocation: AllocationId,
    stopper: Stopper,
    metrics: Arc<TaskMetrics>,
    source: Option<NodeId>,
    assignments: mpsc::Sender<SplitAssignment>,
    acknowledgements: BTreeMap<NodeId, watch::Sender<u64>>,
    orders: OrderBox,
}

/// A task that has ended, with the slot grant that it ran in.
pub(crate) struct EndedTask {
    pub end: TaskEnd,
    pub allocation: AllocationId,
    pub stats: TaskStats,
    pub accumulators: TaskAccumulators,
    /// Usage since the last report.
    pub used: Usage,
}

/// All running tasks.
pub(crate) struct TaskTable {
    environment: Arc<TaskEnvironment>,
    logs: TaskLogs,
    tasks: BTreeMap<AttemptId, LiveTask>,
    futures: JoinSet<TaskEnd>,
    attempts: HashMap<Id, AttemptId>,
    /// The tasks' metrics, shared with readers outside the control loop.
    live: LiveTasks,
    /// Dropped last, so that the futures end before their threads.
    runtime: Threads,
}

impl TaskTable {
    /// Returns an empty table, which keeps `live` up to date with the running tasks.
    pub(crate) fn new(environment: Arc<TaskEnvironment>, logs: TaskLogs, runtime: Threads, live: LiveTasks) -> Self {
        Self {
            environment,
            logs,
            tasks: BTreeMap::new(),
            futures: JoinSet::new(),
            attempts: HashMap::new(),
            live,
            runtime,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    pub(crate) fn contains(&self, attempt: AttemptId) -> bool {
        self.tasks.contains_key(&attempt)
    }

    pub(crate) fn start(&mut self, task: TaskDeployment) -> Result<(), StaleReason> {
        let attempt = task.attempt;
        if self.contains(attempt) {
            return Err(StaleReason::DuplicateAttempt);
        }
        let Some(runtime) = self.runtime.handle() else {
            return Err(StaleReason::UnknownAllocation);
        };
        let metrics = TaskMetrics::new(task.vertex.nodes.iter().map(|(node, _)| *node));
        metrics.restore_counts(&task);
        let source = task.vertex.nodes.iter().find(|(_, node)| node.kind.is_source()).map(|(node, _)| *node);
        let metrics = Arc::new(metrics.with_gates(task.inputs.len()).with_source(source));
        let (stopper, stop) = stop_signal();
        let orders = OrderBox::default();
        let (assignments, receiver) = mpsc::channel(ASSIGNMENTS_MAX);
        let nodes = &task.vertex.nodes;
        let sinks = nodes.iter().filter(|(_, node)| matches!(node.kind, NodeKind::NativeSink(_)));
        let acknowledgements: BTreeMap<_, _> = sinks.map(|(node, _)| (*node, watch::Sender::new(0))).collect();
        let acknowledged = acknowledgements.iter().map(|(node, sender)| (*node, sender.subscribe())).collect();
        let live = LiveTask {
            allocation: task.allocation,
            stopper,
            metrics: Arc::clone(&metrics),
            source,
            assignments,
            acknowledgements,
            orders: orders.clone(),
        };
        let links = TaskLinks { stop, metrics, assignments: receiver, acknowledged, orders };
        let future = Box::pin(run_task(Arc::clone(&self.environment), self.logs.clone(), task, links));
        let id = self.futures.spawn_on(future, runtime).id();
        self.attempts.insert(id, attempt);
        self.live.insert(attempt, Arc::clone(&live.metrics));
        self.tasks.insert(attempt, live);
        Ok(())
    }

    /// Cancels a task.
    pub(crate) fn cancel(&self, attempt: AttemptId) -> Result<(), StaleReason> {
        let task = self.tasks.get(&attempt).ok_or(StaleReason::UnknownAttempt)?;
        task.stopper.stop(Stop::Cancel);
        Ok(())
    }

    /// Cancels all tasks of a slot grant, or all tasks. Returns whether there are any.
    pub(crate) fn cancel_all(&self, allocation: Option<AllocationId>) -> bool {
        let concerned = self.tasks.values().filter(|task| allocation.is_none_or(|of| task.allocation == of));
        concerned.map(|task| task.stopper.stop(Stop::Cancel)).count() > 0
    }

    /// Passes splits to a source.
    pub(crate) fn assign_splits(&self, assignment: SplitAssignment) -> Result<(), StaleReason> {
        let task = self.tasks.get(&assignment.attempt).ok_or(StaleReason::UnknownAttempt)?;
        if task.source != Some(assignment.node) {
            return Err(StaleReason::OtherSource);
        }
        if let Err(mpsc::error::TrySendError::Full(_)) = task.assignments.try_send(assignment) {
            // Dropping splits would lose records, so the task fails instead.
            let message =
                format!("the source got more than {ASSIGNMENTS_MAX} split assignments that it did not request");
            task.stopper.stop(Stop::Fail(Failure::new(FailureKind::Internal, message)));
        }
        Ok(())
    }

    /// Passes an order of the JobMaster to a task.
    pub(crate) fn order(&self, attempt: AttemptId, order: TaskOrder) -> Result<(), StaleReason> {
        let task = self.tasks.get(&attempt).ok_or(StaleReason::UnknownAttempt)?;
        task.orders.put(order);
        Ok(())
    }

    /// Passes the number of received rows to a sink.
    pub(crate) fn acknowledge(&self, attempt: AttemptId, node: NodeId, received: u64) -> Result<(), StaleReason> {
        let task = self.tasks.get(&attempt).ok_or(StaleReason::UnknownAttempt)?;
        let sender = task.acknowledgements.get(&node).ok_or(StaleReason::OtherSource)?;
        sender.send_if_modified(|arrived| {
            let is_new = received > *arrived;
            *arrived = received.max(*arrived);
            is_new
        });
        Ok(())
    }

    /// Returns the totals of all tasks.
    pub(crate) fn stats(&self) -> Vec<(AttemptId, TaskStats)> {
        self.tasks.iter().map(|(attempt, task)| (*attempt, task.metrics.stats())).collect()
    }

    /// Returns each task's resource usage since the last call.
    pub(crate) fn take_usage(&self) -> impl Iterator<Item = (JobId, Usage)> {
        self.tasks.iter().map(|(attempt, task)| (attempt.job, task.metrics.take_usage()))
    }

    /// Returns whether any task runs in the slot grant.
    pub(crate) fn uses(&self, allocation: AllocationId) -> bool {
        self.tasks.values().any(|task| task.allocation == allocation)
    }

    /// Returns the next task that ends; waits forever while there is none. Cancel-safe.
    pub(crate) async fn next_end(&mut self) -> EndedTask {
        loop {
            let Some(joined) = self.futures.join_next_with_id().await else {
                std::future::pending::<()>().await;
                continue;
            };
            let (id, end) = match joined {
                Ok((id, end)) => (id, Some(end)),
                Err(error) => (error.id(), self.attempts.get(&error.id()).map(|attempt| crashed(*attempt, &error))),
            };
            self.attempts.remove(&id);
            let Some(end) = end else { continue };
            if let Some(task) = self.tasks.remove(&end.attempt) {
                self.live.remove(end.attempt);
                let stats = task.metrics.stats();
                let accumulators = task.metrics.accumulators();
                let used = task.metrics.take_usage();
                return EndedTask { allocation: task.allocation, stats, accumulators, used, end };
            }
        }
    }
}

/// Returns the final state and failure of a task that panicked in the host's own code.
fn crashed(attempt: AttemptId, error: &JoinError) -> TaskEnd {
    let failure = Failure::new(FailureKind::Internal, format!("the task crashed: {error}"))
        .with_remedy("this is a bug in Millrace itself: report it with the process's log");
    TaskEnd {
        attempt,
        state: ExecutionState::Failed,
        failure: Some(failure),
        suspects_record: false,
        has_uncommitted: false,
        final_notes: BTreeMap::new(),
    }
}
