//! Measures the load of each vertex between two observations.
//!
//! A vertex that is too slow, or that waits for one that is, does not show the job's real input. So each source
//! compares what has arrived with what it has read, and that ratio is passed downstream. Ratios need no count of the
//! records between fused operators, which the host does not have.

use millrace_graph::{JobEdge, Partitioning};

use super::observation::{Observation, TaskSample};
use super::options::AutoscalerOptions;

/// A source that is this many seconds behind has no reason to be idle. If it is, it waits for its service, and more
/// readers may help.
const NEVER_IDLE_S: f64 = 30.0;

#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(super) struct Load {
    /// The share of its time that the busiest subtask has worked.
    pub busy: f64,
    /// Records per second that all subtasks have processed.
    pub rate: f64,
    /// The multiple of `rate` that keeps up with the job's input.
    pub demand: f64,
    /// The further multiple of `rate` that works off the backlog in time.
    pub catch_up: f64,
    /// The backlog of its source.
    pub pending: Option<u64>,
    /// Whether that backlog exceeds the lag threshold.
    pub is_lagging: bool,
}

impl Load {
    /// Returns how busy the busiest subtask would be if it kept up with the input.
    pub fn utilization(&self) -> f64 {
        self.busy * self.demand
    }

    /// Returns by what factor the busiest subtask has too much to do, if the input may take this share of its time.
    pub fn pressure(&self, utilization: f64) -> f64 {
        self.busy * (self.demand / utilization + self.catch_up)
    }

    /// Returns the records per second at which the busiest subtask would have no time left.
    pub fn capacity(&self) -> Option<f64> {
        (self.rate > 0.0 && self.busy > 0.0).then(|| self.rate / self.busy)
    }

    /// Returns the load if only this share of the needed throughput can pass the job's narrowest vertex.
    pub fn throttled(self, passing: f64) -> Self {
        let needed = self.demand + self.catch_up;
        let possible = (needed * passing).max(needed.min(1.0));
        let demand = self.demand.min(possible);
        Self { demand, catch_up: possible - demand, ..self }
    }
}

/// A task at the two ends of a span of time.
struct Span<'a>(&'a TaskSample, &'a TaskSample);

impl Span<'_> {
    fn per_second(&self, counter: impl Fn(&TaskSample) -> u64) -> f64 {
        (counter(self.1) as f64 - counter(self.0) as f64) * 1_000.0 / (self.1.running_ms - self.0.running_ms) as f64
    }

    fn busy(&self) -> f64 {
        let sustained = self.0.pending.min(self.1.pending).unwrap_or(0) as f64;
        let rate = self.per_second(|task| task.read);
        let ms = if rate > 0.0 && sustained > NEVER_IDLE_S * rate {
            1_000.0 - self.per_second(|task| task.backpressured_ms)
        } else {
            self.per_second(|task| task.busy_ms)
        };
        (ms / 1_000.0).clamp(0.0, 1.0)
    }
}

/// Returns the load of each vertex. Returns `None` if a task has reported nothing new.
pub(super) fn measure(from: &Observation, to: &Observation, options: &AutoscalerOptions) -> Option<Vec<Load>> {
    let mut loads: Vec<Load> = Vec::new();
    for (at, (before, after)) in from.vertices.iter().zip(&to.vertices).enumerate() {
        let pairs = before.tasks.iter().zip(&after.tasks);
        let spans: Vec<_> = pairs.filter_map(|(before, after)| Some(Span(before.as_ref()?, after.as_ref()?))).collect();
        if spans.iter().any(|span| span.1.running_ms <= span.0.running_ms) {
            return None;
        }
        let inputs: Vec<_> = to.graph.edges.iter().filter(|edge| edge.target_vertex == at).collect();
        let load = if inputs.is_empty() { of_source(&spans, options) } else { of_consumer(&spans, &inputs, &loads) };
        loads.push(Load { busy: spans.iter().map(Span::busy).fold(0.0, f64::max), ..load });
    }
    Some(loads)
}

fn of_source(spans: &[Span<'_>], options: &AutoscalerOptions) -> Load {
    let rate: f64 = spans.iter().map(|span| span.per_second(|task| task.read)).sum();
    let known = spans.iter().filter(|span| span.0.pending.is_some() && span.1.pending.is_some());
    let growth: f64 = known.map(|span| span.per_second(|task| task.pending.unwrap_or(0))).sum();
    let pending = spans.iter().filter_map(|span| span.1.pending).reduce(u64::saturating_add);
    let backlog = pending.unwrap_or(0) as f64;
    let is_lagging = backlog > rate * options.lag_ms as f64 / 1_000.0;
    // A source that reads nothing does not show what its backlog would cost.
    if rate <= 0.0 {
        return Load { demand: 1.0, pending, is_lagging, ..Load::default() };
    }
    let catch_up = if options.catch_up_ms == 0 { 0.0 } else { backlog * 1_000.0 / options.catch_up_ms as f64 / rate };
    Load { busy: 0.0, rate, demand: (1.0 + growth / rate).max(0.0), catch_up, pending, is_lagging }
}

/// `earlier` has the loads of all producers, since vertices are in topological order.
fn of_consumer(spans: &[Span<'_>], inputs: &[&JobEdge], earlier: &[Load]) -> Load {
    let (mut rate, mut demand, mut catch_up) = (0.0, 0.0, 0.0);
    // More subtasks do not share a broadcast.
    for (gate, edge) in inputs.iter().enumerate().filter(|(_, edge)| edge.partitioning != Partitioning::Broadcast) {
        let received = |task: &TaskSample| task.received.get(gate).copied().unwrap_or(0);
        let of_gate: f64 = spans.iter().map(|span| span.per_second(received)).sum();
        let Some(producer) = earlier.get(edge.source_vertex) else { continue };
        rate += of_gate;
        demand += of_gate * producer.demand;
        catch_up += of_gate * producer.catch_up;
    }
    if rate <= 0.0 {
        return Load { demand: 1.0, ..Load::default() };
    }
    Load { rate, demand: demand / rate, catch_up: catch_up / rate, ..Load::default() }
}
