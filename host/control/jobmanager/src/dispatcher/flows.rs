//! The throughput of a job's tasks, and how they spend their time.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_protocol::{TaskCounter, TaskDetail, TaskStats};
use millrace_types::{AttemptId, EventTime, JobId, MIN_EVENT_TIME, Timestamp, VertexId};

use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::DispatcherError;
use crate::monitoring::stats::ClusterStats;

/// The throughput of a vertex, and how its subtasks spend their time.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VertexFlow {
    /// Share of time that the busiest subtask works, 0 to 1.
    pub busy: f64,
    /// Share of time that the most backpressured subtask waits for output buffers, 0 to 1.
    pub backpressured: f64,
    /// Share of time that subtasks wait for input on average, 0 to 1.
    pub idle: f64,
    /// Records read from other tasks so far.
    pub records_in: u64,
    /// Records written to other tasks so far.
    pub records_out: u64,
    /// Bytes read from other tasks so far.
    pub bytes_in: u64,
    /// Bytes written to other tasks so far.
    pub bytes_out: u64,
    /// Records read per second.
    pub records_in_per_second: f64,
    /// Records read per second from each input vertex.
    pub records_in_per_second_from: BTreeMap<VertexId, f64>,
    /// Records written per second.
    pub records_out_per_second: f64,
    /// Bytes read per second.
    pub bytes_in_per_second: f64,
    /// Bytes written per second.
    pub bytes_out_per_second: f64,
    /// The lowest input watermark of the subtasks, in milliseconds since 1970. Sources use their output watermark.
    /// `None` before the first watermark.
    pub watermark: Option<EventTime>,
}

/// The throughput of a job's vertices.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct JobFlow {
    pub at: Timestamp,
    pub vertices: BTreeMap<VertexId, VertexFlow>,
}

impl Dispatcher {
    /// Returns the metrics of all tasks of all tenants. A tenant may see only those of its own jobs.
    pub async fn cluster_stats(&self) -> Arc<ClusterStats> {
        self.services.monitoring.stats.for_clients().await
    }

    /// As [`Self::cluster_stats`], for callers that ask often and accept metrics that are a few seconds old.
    pub async fn recent_stats(&self) -> Arc<ClusterStats> {
        self.services.monitoring.stats.recent().await
    }

    /// Returns the cached metrics without waiting, and starts a refresh if they are stale. `None` if the cache has
    /// expired.
    pub fn known_stats(&self) -> Option<Arc<ClusterStats>> {
        self.services.monitoring.stats.known()
    }
}

impl TenantDispatcher {
    /// Returns a job's current throughput. Tasks that are not running contribute their last reported totals.
    ///
    /// # Errors
    /// If there is no such job.
    pub async fn job_flow(&self, job: JobId) -> Result<JobFlow, DispatcherError> {
        // Checked first: a request for an unknown job must not query TaskManagers.
        self.job(job)?;
        let stats = self.services.monitoring.stats.for_clients().await;
        let view = self.job(job)?.view;
        let mut flow = JobFlow { at: stats.at, vertices: BTreeMap::new() };
        for (at, (vertex, tasks)) in view.graph.vertices.iter().zip(&view.vertices).enumerate() {
            let inputs = view.graph.edges.iter().filter(|edge| edge.target_vertex == at);
            // The producer of each input gate, in gate order.
            let producers: Vec<VertexId> = inputs.map(|edge| view.graph.vertices[edge.source_vertex].id).collect();
            let records_in_per_second_from = producers.iter().map(|producer| (*producer, 0.0)).collect();
            let mut of_vertex = VertexFlow { records_in_per_second_from, ..VertexFlow::default() };
            let mut running = 0;
            for (subtask, index) in tasks.subtasks.iter().zip(0..) {
                let attempt = AttemptId { job, vertex: vertex.id, subtask: index, attempt: subtask.attempt };
                // Metrics from just before the task's end are out of date.
                let detail = stats.task(attempt).filter(|_| !subtask.state.is_terminal());
                of_vertex.add_totals(&subtask.stats, detail);
                if let Some(detail) = detail {
                    running += 1;
                    of_vertex.add_rates(detail, &producers);
                    let watermark =
                        input_watermark(&view.graph, at, detail).unwrap_or_else(|| output_watermark(detail));
                    of_vertex.watermark = Some(of_vertex.watermark.map_or(watermark, |least| least.min(watermark)));
                }
            }
            of_vertex.idle /= f64::from(running.max(1));
            of_vertex.watermark = of_vertex.watermark.filter(|watermark| *watermark > MIN_EVENT_TIME);
            flow.vertices.insert(vertex.id, of_vertex);
        }
        Ok(flow)
    }
}

impl VertexFlow {
    /// Adds the reported total or the live total, whichever is higher. A report may lag the live metrics, and a task
    /// that has ended has no live metrics.
    fn add_totals(&mut self, reported: &TaskStats, detail: Option<&TaskDetail>) {
        let newer = |reported: u64, counter| detail.map_or(reported, |now| now.counts.total(counter).max(reported));
        self.records_in += newer(reported.records_in, TaskCounter::RecordsIn);
        self.records_out += newer(reported.records_out, TaskCounter::RecordsOut);
        self.bytes_in += newer(reported.bytes_in, TaskCounter::BytesIn);
        self.bytes_out += newer(reported.bytes_out, TaskCounter::BytesOut);
    }

    fn add_rates(&mut self, detail: &TaskDetail, producers: &[VertexId]) {
        self.busy = self.busy.max(time_share(detail, TaskCounter::BusyMs));
        self.backpressured = self.backpressured.max(time_share(detail, TaskCounter::BackpressuredMs));
        self.idle += time_share(detail, TaskCounter::IdleMs);
        self.records_in_per_second += detail.counts.per_second(TaskCounter::RecordsIn);
        self.records_out_per_second += detail.counts.per_second(TaskCounter::RecordsOut);
        self.bytes_in_per_second += detail.counts.per_second(TaskCounter::BytesIn);
        self.bytes_out_per_second += detail.counts.per_second(TaskCounter::BytesOut);
        for (gate, producer) in producers.iter().enumerate() {
            *self.records_in_per_second_from.entry(*producer).or_default() += detail.gates.per_second(gate);
        }
    }
}

/// Returns the share of a task's time that the counter `of` measures, 0 to 1.
pub fn time_share(detail: &TaskDetail, of: TaskCounter) -> f64 {
    (detail.counts.per_second(of) / 1_000.0).min(1.0)
}

/// Returns the watermark of a task's input; `None` for sources, which have no input.
pub fn input_watermark(graph: &JobGraph, vertex: usize, detail: &TaskDetail) -> Option<EventTime> {
    let inputs = graph.edges.iter().filter(|edge| edge.target_vertex == vertex);
    inputs.filter_map(|edge| detail.operator(edge.target)).map(|operator| operator.input_watermark).min()
}

/// Returns the lowest watermark of the task's operators that have one.
fn output_watermark(detail: &TaskDetail) -> EventTime {
    let known = detail.operators.iter().map(|operator| operator.output_watermark);
    known.filter(|watermark| *watermark > MIN_EVENT_TIME).min().unwrap_or(MIN_EVENT_TIME)
}

#[cfg(test)]
mod tests {
    use millrace_protocol::Counts;

    use super::*;

    #[test]
    fn what_comes_in_through_each_gate_counts_for_its_producer() {
        let [one, other] = [1, 2].map(|id| VertexId::from_bytes([id; 16]));
        let attempt = AttemptId { job: JobId::from_bytes([0; 16]), vertex: one, subtask: 0, attempt: 0 };
        let detail = TaskDetail {
            attempt,
            counts: Counts::default(),
            gauges: Vec::new(),
            is_backpressured: false,
            operators: Vec::new(),
            gates: Counts { totals: vec![0; 3], rates_milli: vec![1_000, 20_000, 300_000] },
        };
        let mut flow = VertexFlow::default();
        // Two subtasks, whose first and last gates read from the same producer.
        flow.add_rates(&detail, &[one, other, one]);
        flow.add_rates(&detail, &[one, other, one]);
        assert_eq!(flow.records_in_per_second_from, BTreeMap::from([(one, 602.0), (other, 40.0)]));
    }
}
