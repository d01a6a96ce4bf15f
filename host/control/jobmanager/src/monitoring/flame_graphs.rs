//! Flame graphs: what the tasks of a vertex are doing, sampled on request.
//!
//! Invariants, as in Flink:
//! - No request waits for samples. The first request gets a "waiting" answer; later requests get the newest samples.
//! - A vertex is sampled by one request at a time, and not again while its newest samples are fresh.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use millrace_protocol::{Answer, FlameKind, FlameRequest, FlameSamples, Question};
use millrace_types::{JobId, TaskManagerId, Timestamp, VertexId};
use tokio::time::Instant;

use crate::clock;
use crate::resources::gateway::Gateways;

/// Maximum number of vertices whose samples are kept.
const GRAPHS_MAX: usize = 100;

/// How much longer than the sampling itself a TaskManager may take to answer.
const ANSWER_SLACK: Duration = Duration::from_secs(5);

/// Options of flame graphs: Flink's `rest.flamegraph.*`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FlameOptions {
    /// Whether flame graphs are available: `rest.flamegraph.enabled`.
    pub enabled: bool,
    /// Number of samples of each task: `rest.flamegraph.num-samples`.
    pub samples: u32,
    /// Time between two samples, in milliseconds: `rest.flamegraph.delay-between-samples`.
    pub delay_ms: u64,
    /// How long samples are fresh, in milliseconds: `rest.flamegraph.refresh-interval`.
    pub refresh_ms: u64,
    /// How long samples are kept without a request, in milliseconds: `rest.flamegraph.cleanup-interval`.
    pub cleanup_ms: u64,
    /// Maximum number of frames in a stack: `rest.flamegraph.stack-depth`.
    pub depth_max: u32,
}

/// An activity of a task, and how often it was sampled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlameSample {
    pub kind: FlameKind,
    /// The guest's functions on the stack, outermost first.
    pub functions: Vec<Arc<str>>,
    pub count: u32,
}

/// The samples of each subtask.
pub type SubtaskSamples = BTreeMap<u32, Vec<FlameSample>>;

/// The state of a flame graph.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FlameGraph {
    /// Flame graphs are turned off.
    Disabled,
    /// No task of the vertex runs.
    Terminated,
    /// The first samples are being taken: ask again.
    Waiting,
    Ready {
        /// When the last sample was taken.
        at: Timestamp,
        subtasks: Arc<SubtaskSamples>,
    },
}

/// With the time of the submission, since a job's id may be used again, also by another tenant.
type Key = (JobId, Timestamp, VertexId);

/// The samples of one vertex.
struct Entry {
    asked: Instant,
    sampling: bool,
    taken: Option<(Instant, Timestamp, Arc<SubtaskSamples>)>,
}

/// The samples of all vertices; cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct FlameGraphs(Arc<Mutex<BTreeMap<Key, Entry>>>);

impl FlameGraphs {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the newest samples, and whether the caller has to take new ones.
    pub(crate) fn look(&self, key: Key, options: &FlameOptions) -> (FlameGraph, bool) {
        let mut graphs = self.lock();
        let kept = Duration::from_millis(options.cleanup_ms);
        graphs.retain(|_, entry| entry.sampling || entry.asked.elapsed() < kept);
        if graphs.len() >= GRAPHS_MAX && !graphs.contains_key(&key) {
            let idle = graphs.iter().filter(|(_, entry)| !entry.sampling).min_by_key(|(_, entry)| entry.asked);
            match idle.map(|(key, _)| *key) {
                Some(oldest) => drop(graphs.remove(&oldest)),
                None => return (FlameGraph::Waiting, false),
            }
        }
        let new = || Entry { asked: Instant::now(), sampling: false, taken: None };
        let entry = graphs.entry(key).or_insert_with(new);
        entry.asked = Instant::now();
        let fresh = Duration::from_millis(options.refresh_ms);
        let is_fresh = entry.taken.as_ref().is_some_and(|(taken, _, _)| taken.elapsed() < fresh);
        let begin = !is_fresh && !std::mem::replace(&mut entry.sampling, true);
        let graph = match &entry.taken {
            Some((_, at, subtasks)) => FlameGraph::Ready { at: *at, subtasks: Arc::clone(subtasks) },
            None => FlameGraph::Waiting,
        };
        (graph, begin)
    }

    pub(crate) fn taken(&self, key: Key, subtasks: SubtaskSamples) {
        if let Some(entry) = self.lock().get_mut(&key) {
            entry.sampling = false;
            entry.taken = Some((Instant::now(), clock::now(), Arc::new(subtasks)));
        }
    }
}

/// Samples the tasks of a vertex on all their TaskManagers.
pub(crate) async fn sample(
    gateways: &Gateways,
    options: FlameOptions,
    task_managers: &[TaskManagerId],
    job: JobId,
    vertex: VertexId,
) -> SubtaskSamples {
    let FlameOptions { samples, delay_ms, depth_max, .. } = options;
    let question = Question::Flame(FlameRequest { job, vertex, samples, delay_ms, depth_max });
    let timeout = Duration::from_millis(delay_ms.saturating_mul(u64::from(samples))) + ANSWER_SLACK;
    let gateways = gateways.by_id();
    let asking = task_managers.iter().filter_map(|id| gateways.get(id)).map(|gateway| gateway.ask(&question, timeout));
    let mut subtasks = SubtaskSamples::new();
    for answer in join_all(asking).await {
        match answer {
            Ok(Answer::Flame(found)) => add(&mut subtasks, found),
            Ok(_) => tracing::debug!("a TaskManager sent a response of the wrong type"),
            Err(error) => tracing::debug!(%error, "a TaskManager did not return stack samples"),
        }
    }
    subtasks
}

fn add(subtasks: &mut SubtaskSamples, found: FlameSamples) {
    let names: Vec<Arc<str>> = found.names.into_iter().map(Arc::from).collect();
    for (subtask, stacks) in found.subtasks {
        let samples = stacks.into_iter().map(|stack| FlameSample {
            kind: stack.kind,
            functions: stack.frames.iter().filter_map(|name| names.get(*name as usize)).cloned().collect(),
            count: stack.count,
        });
        subtasks.entry(subtask).or_default().extend(samples);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use millrace_types::VertexId;

    const OPTIONS: FlameOptions =
        FlameOptions { enabled: true, samples: 1, delay_ms: 1, refresh_ms: 1_000, cleanup_ms: 5_000, depth_max: 9 };

    fn key(vertex: u8) -> Key {
        (JobId::from_bytes([1; 16]), Timestamp(0), VertexId::from_bytes([vertex; 16]))
    }

    fn is_ready(graph: &FlameGraph) -> bool {
        matches!(graph, FlameGraph::Ready { .. })
    }

    #[tokio::test(start_paused = true)]
    async fn a_flame_graph_is_sampled_once_until_it_is_stale() {
        let graphs = FlameGraphs::default();
        assert_eq!(graphs.look(key(1), &OPTIONS), (FlameGraph::Waiting, true));
        assert_eq!(graphs.look(key(1), &OPTIONS), (FlameGraph::Waiting, false), "somebody does");
        graphs.taken(key(1), SubtaskSamples::new());
        let (graph, begin) = graphs.look(key(1), &OPTIONS);
        assert!(is_ready(&graph) && !begin, "fresh");
        tokio::time::advance(Duration::from_millis(1_500)).await;
        let (graph, begin) = graphs.look(key(1), &OPTIONS);
        assert!(is_ready(&graph) && begin, "old, shown, and taken anew");
        assert!(!graphs.look(key(1), &OPTIONS).1);
        graphs.taken(key(1), SubtaskSamples::new());
        tokio::time::advance(Duration::from_millis(5_500)).await;
        assert_eq!(graphs.look(key(1), &OPTIONS), (FlameGraph::Waiting, true), "nobody asked for long");
    }

    #[tokio::test(start_paused = true)]
    async fn the_number_of_cached_flame_graphs_is_limited() {
        let graphs = FlameGraphs::default();
        for vertex in 0..GRAPHS_MAX {
            graphs.look(key(u8::try_from(vertex).unwrap_or(0)), &OPTIONS);
        }
        assert_eq!(graphs.look(key(200), &OPTIONS), (FlameGraph::Waiting, false), "all are being sampled");
        graphs.taken(key(3), SubtaskSamples::new());
        assert!(graphs.look(key(200), &OPTIONS).1);
        assert_eq!(graphs.lock().len(), GRAPHS_MAX);
    }
}
