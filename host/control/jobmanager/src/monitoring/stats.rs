//! The metrics of all tasks, requested from the TaskManagers only on demand.
//!
//! Invariants:
//! - A request waits a limited time. A TaskManager that does not answer is shown with its last metrics for a while.
//! - Each TaskManager is asked at most once per [`FRESH`], however many requests come.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use millrace_graph::NodeKind;
use millrace_job_core::JobView;
use millrace_protocol::{Answer, Question, TableState, TableStatus, TaskDetail};
use millrace_types::{AttemptId, JobId, TaskManagerId, Timestamp, VertexId};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::clock;
use crate::resources::gateway::Gateways;

/// How long cached metrics are used before new ones are requested.
const FRESH: Duration = Duration::from_millis(400);

/// The same for callers that ask often, and do not need current rates.
const RECENT: Duration = Duration::from_secs(3);

/// A refresh costs in proportion to the tasks of all tenants. So clients get metrics that may be this much older for each
/// task, up to a limit.
const AGE_PER_TASK: Duration = Duration::from_millis(5);
const AGE_MAX: Duration = Duration::from_secs(5);

/// How long a TaskManager may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// How long an unresponsive TaskManager's last metrics stay visible.
const KEPT: Duration = Duration::from_secs(10);

/// The metrics of all tasks at a moment.
#[derive(Debug, Clone, Default)]
pub struct ClusterStats {
    pub at: Timestamp,
    asked: Option<Instant>,
    tasks: BTreeMap<AttemptId, Arc<TaskDetail>>,
}

impl ClusterStats {
    /// Returns the metrics of a running task.
    pub fn task(&self, attempt: AttemptId) -> Option<&TaskDetail> {
        self.tasks.get(&attempt).map(Arc::as_ref)
    }

    /// Returns whether a job has closed all of its Wasm instances because it is idle.
    pub fn is_resting(&self, job: JobId) -> bool {
        let first = AttemptId { job, vertex: VertexId::from_bytes([0; 16]), subtask: 0, attempt: 0 };
        let tasks = || self.tasks.range(first..).take_while(|(attempt, _)| attempt.job == job).map(|(_, task)| task);
        tasks().any(|task| task.is_resting()) && !tasks().any(|task| task.has_instance())
    }

    /// Returns the tables that a job replicates, each with the greatest state that an operator reports.
    pub fn tables(&self, job: &JobView) -> BTreeMap<&str, TableStatus> {
        let mut tables = BTreeMap::new();
        let mut sink_reports = Vec::new();
        for (vertex, tasks) in job.graph.vertices.iter().zip(&job.vertices) {
            let source = vertex.nodes.iter().find(|(_, node)| matches!(node.kind, NodeKind::NativeSource(_)));
            for (subtask, task) in (0..).zip(&tasks.subtasks).filter(|(_, task)| !task.state.is_terminal()) {
                let attempt = AttemptId { job: job.job, vertex: vertex.id, subtask, attempt: task.attempt };
                for operator in self.task(attempt).into_iter().flat_map(|detail| &detail.operators) {
                    let reports = operator.tables.iter().map(|(name, status)| (name.as_str(), status.clone()));
                    if source.is_some_and(|(id, _)| *id == operator.node) {
                        tables.extend(reports);
                    } else {
                        sink_reports.extend(reports);
                    }
                }
            }
        }

        // A sink does not learn that a table was dropped or excluded, so only the source decides which tables exist.
        for (name, status) in sink_reports {
            let Some(known) = tables.get_mut(name) else { continue };
            let is_warning = status.state == TableState::Streaming && !status.detail.is_empty();

            if status.state > known.state || status.state == known.state && known.detail.is_empty() {
                *known = status;
            } else if is_warning && known.state == TableState::Streaming && !known.detail.contains(&status.detail) {
                known.detail = format!("{}; {}", known.detail, status.detail);
            }
        }
        tables
    }

    pub fn paused_tables(&self, job: &JobView) -> BTreeMap<&str, TableStatus> {
        let mut tables = self.tables(job);
        tables.retain(|_, status| status.state == TableState::Paused);
        tables
    }
}

/// The last answer of a TaskManager.
struct LastAnswer {
    at: Instant,
    tasks: Vec<Arc<TaskDetail>>,
}

struct Shared {
    gateways: Gateways,
    /// A query asks from a runtime of its own, which may end before the TaskManagers have answered.
    runtime: Handle,
    answers: Mutex<BTreeMap<TaskManagerId, LastAnswer>>,
    /// Whether a request to the TaskManagers is under way.
    is_asking: AtomicBool,
    current: watch::Sender<Arc<ClusterStats>>,
}

/// The metrics of all tasks; cheap to clone.
#[derive(Clone)]
pub(crate) struct StatsStore(Arc<Shared>);

impl StatsStore {
    pub(crate) fn new(gateways: Gateways) -> Self {
        let shared = Shared {
            gateways,
            runtime: Handle::current(),
            answers: Mutex::default(),
            is_asking: AtomicBool::new(false),
            current: watch::Sender::new(Arc::default()),
        };
        Self(Arc::new(shared))
    }

    /// Returns fresh metrics. Waits for a refresh if the cached metrics are stale.
    pub(crate) async fn latest(&self) -> Arc<ClusterStats> {
        self.not_older_than(FRESH).await
    }

    /// Like [`Self::latest`], but accepts older metrics on a cluster with many tasks.
    pub(crate) async fn for_clients(&self) -> Arc<ClusterStats> {
        self.not_older_than(self.age_for_clients()).await
    }

    fn age_for_clients(&self) -> Duration {
        let tasks = u32::try_from(self.0.current.borrow().tasks.len()).unwrap_or(u32::MAX);
        (AGE_PER_TASK * tasks).clamp(FRESH, AGE_MAX)
    }

    async fn not_older_than(&self, age: Duration) -> Arc<ClusterStats> {
        let mut current = self.0.current.subscribe();
        if self.refresh(age) {
            // This timeout is only a safeguard: each request to a TaskManager has its own shorter timeout.
            let _ = tokio::time::timeout(2 * ANSWER_TIMEOUT, current.changed()).await;
        }
        current.borrow().clone()
    }

    /// Like [`Self::latest`], but accepts metrics that are up to [`RECENT`] old.
    pub(crate) async fn recent(&self) -> Arc<ClusterStats> {
        self.not_older_than(RECENT).await
    }

    /// Returns the last metrics without waiting, and requests fresh ones if these are stale. `None` if they are older
    /// than [`KEPT`].
    pub(crate) fn known(&self) -> Option<Arc<ClusterStats>> {
        self.refresh(self.age_for_clients());
        let known = self.0.current.borrow().clone();
        known.asked.is_some_and(|asked| asked.elapsed() < KEPT).then_some(known)
    }

    /// Requests fresh metrics if the last ones are stale. Returns whether an update is coming.
    fn refresh(&self, age: Duration) -> bool {
        if self.0.current.borrow().asked.is_some_and(|asked| asked.elapsed() < age) {
            return false;
        }
        if !self.0.is_asking.swap(true, Ordering::AcqRel) {
            let store = self.clone();
            let asking = Asking(self.clone());
            self.0.runtime.spawn(async move {
                let stats = Arc::new(store.ask().await);
                // Clears the flag before publishing. Otherwise a caller could see a request under way and wait for an
                // update that was already published.
                drop(asking);
                store.0.current.send_replace(stats);
            });
        }
        true
    }

    async fn ask(&self) -> ClusterStats {
        let asked = Some(Instant::now());
        let present = self.0.gateways.by_id();
        let asking: FuturesUnordered<_> = present
            .iter()
            .map(|(id, gateway)| async move { (id, gateway.ask(&Question::Stats, ANSWER_TIMEOUT).await) })
            .collect();
        let answers: Vec<_> = asking.collect().await;
        let mut last = self.0.answers.lock().unwrap_or_else(PoisonError::into_inner);
        for (id, answer) in answers {
            match answer {
                Ok(Answer::Stats(tasks)) => {
                    let tasks = tasks.into_iter().map(Arc::new).collect();
                    last.insert(id.clone(), LastAnswer { at: Instant::now(), tasks });
                }
                Ok(_) => tracing::debug!(task_manager = %id, "it sent a response of the wrong type"),
                Err(error) => tracing::debug!(%error, "a TaskManager did not report its metrics"),
            }
        }
        last.retain(|id, answer| present.contains_key(id) && answer.at.elapsed() < KEPT);
        let tasks = last.values().flat_map(|answer| &answer.tasks);
        let tasks = tasks.map(|task| (task.attempt, Arc::clone(task))).collect();
        ClusterStats { at: clock::now(), asked, tasks }
    }
}

/// Clears `is_asking` on drop, so that the next request can start even if this one fails or is cancelled.
struct Asking(StatsStore);

impl Drop for Asking {
    fn drop(&mut self) {
        self.0.0.is_asking.store(false, Ordering::Release);
    }
}
