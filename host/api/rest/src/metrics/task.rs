//! The metrics of a task and of its operators, under Flink's names. Sandbox metrics begin with `sandbox.`.

use std::collections::BTreeMap;

use millrace_graph::{JobGraph, JobVertex, NodeKind, StreamNode};
use millrace_job_core::{SplitProgress, SubtaskView, pending_records};
use millrace_jobmanager::input_watermark;
use millrace_protocol::{Counts, OperatorCounter, OperatorDetail, TaskCounter, TaskDetail, TaskGauge, TaskStats};
use millrace_types::{Accumulated, Accumulators, AttemptId, Failure, FailureKind, NodeId};

use super::value::{Metrics, Value, scope_name};

/// A subtask and the data for its metrics.
pub(crate) struct Subject<'a> {
    pub graph: &'a JobGraph,
    pub splits: &'a BTreeMap<NodeId, SplitProgress>,
    /// The index of the vertex.
    pub vertex: usize,
    pub subtask: &'a SubtaskView,
    pub attempt: AttemptId,
    /// The task's last report, if it is running.
    pub detail: Option<&'a TaskDetail>,
}

fn put(metrics: &mut Metrics, name: impl Into<String>, value: Value) {
    metrics.insert(name.into(), value);
}

/// Metrics of an instance or its component, reported with the first operator of the instance.
const OF_INSTANCE: [(&str, OperatorCounter); 4] = [
    ("sandbox.compileTimeMs", OperatorCounter::CompileMs),
    ("sandbox.instantiateTimeMs", OperatorCounter::InstantiateMs),
    ("sandbox.cacheHits", OperatorCounter::CacheHits),
    ("sandbox.cacheMisses", OperatorCounter::CacheMisses),
];

/// Returns the description of a sandbox metric; `None` if the name is self-explanatory.
pub(crate) fn meaning(metric: &str) -> Option<&'static str> {
    let meaning = match metric {
        "sandbox.cpuTimeMs" | "sandbox.cpuTimeMsPerSecond" | "sandbox.calls" => {
            "covers the operator's calls, including operators fused with it"
        }
        "sandbox.linearMemory" => {
            "memory of the Wasm instance in bytes, reported for the first operator that runs in it"
        }
        "sandbox.compileTimeMs" | "sandbox.cacheHits" | "sandbox.cacheMisses" => {
            "covers the component of an instance, reported for the first operator that runs in it"
        }
        "sandbox.instantiateTimeMs" => "covers an instance, reported for the first operator that runs in it",
        "sandbox.flushBytes" => "bytes of the operator's state that its instance flushed to the host",
        "sandbox.stateReads" => "keys of the operator whose state was not cached in its instance",
        "sandbox.traps" | "sandbox.deadlinesExceeded" => {
            "retained attempts that failed this way in the operator; instance-wide calls count for the first operator"
        }
        _ => return None,
    };
    Some(meaning)
}

fn put_faults(metrics: &mut Metrics, [traps, deadlines]: [u64; 2]) {
    put(metrics, "sandbox.traps", Value::count(traps));
    put(metrics, "sandbox.deadlinesExceeded", Value::count(deadlines));
}

/// Adds a counter and its rate per second.
fn put_counter(metrics: &mut Metrics, name: &str, counts: &Counts, counter: impl Into<usize>) {
    let counter = counter.into();
    put(metrics, name, Value::count(counts.total(counter)));
    put(metrics, format!("{name}PerSecond"), Value::Real(counts.per_second(counter)));
}

impl Subject<'_> {
    fn of_vertex(&self) -> &JobVertex {
        &self.graph.vertices[self.vertex]
    }

    /// Returns the task's metrics. Ended tasks have totals only, and tasks that never ran have none.
    pub(crate) fn task_metrics(&self) -> Metrics {
        let mut metrics = Metrics::new();
        match self.detail {
            Some(detail) => self.put_task(&mut metrics, detail),
            None if self.subtask.stats != TaskStats::default() => {
                self.put_task(&mut metrics, &ended(self.attempt, &self.subtask.stats));
            }
            None => {}
        }
        metrics
    }

    fn put_task(&self, metrics: &mut Metrics, detail: &TaskDetail) {
        use TaskCounter as C;
        let counters = [
            ("numRecordsIn", C::RecordsIn),
            ("numRecordsOut", C::RecordsOut),
            ("numBytesIn", C::BytesIn),
            ("numBytesOut", C::BytesOut),
            ("numBuffersOut", C::BuffersOut),
            ("numBuffersInLocal", C::BuffersInLocal),
            ("numBuffersInRemote", C::BuffersInRemote),
            ("numBytesInLocal", C::BytesInLocal),
            ("numBytesInRemote", C::BytesInRemote),
            ("Shuffle.Netty.Input.numBuffersInLocal", C::BuffersInLocal),
            ("Shuffle.Netty.Input.numBuffersInRemote", C::BuffersInRemote),
            ("Shuffle.Netty.Input.numBytesInLocal", C::BytesInLocal),
            ("Shuffle.Netty.Input.numBytesInRemote", C::BytesInRemote),
            ("numFiredTimers", C::FiredTimers),
        ];
        for (name, counter) in counters {
            put_counter(metrics, name, &detail.counts, counter);
        }
        self.put_time(metrics, &detail.counts);
        put(metrics, "isBackPressured", Value::Flag(detail.is_backpressured));
        self.put_queues(metrics, detail);
        let gauge = |gauge| Value::count(detail.gauge(gauge));
        put(metrics, "checkpointStartDelayNanos", gauge(TaskGauge::StartDelayNs));
        if self.graph.edges.iter().any(|edge| edge.target_vertex == self.vertex) {
            put(metrics, "checkpointAlignmentTime", gauge(TaskGauge::AlignmentNs));
        }
        if let Some(watermark) = input_watermark(self.graph, self.vertex, detail) {
            put(metrics, "currentInputWatermark", Value::Whole(watermark));
        }
        if self.of_vertex().segments.iter().any(|segment| segment.component.is_some()) {
            put(metrics, "isResting", Value::Flag(detail.is_resting()));
            self.put_sandbox(metrics, detail);
        }
    }

    fn put_time(&self, metrics: &mut Metrics, counts: &Counts) {
        // The timers are read one after the other, so a value may slightly exceed 1,000 ms per second.
        let rate = |counter| counts.per_second(counter).min(1_000.0);
        let whole = |counter| Value::Whole(rate(counter).round() as i64);
        put(metrics, "busyTimeMsPerSecond", Value::Real(rate(TaskCounter::BusyMs)));
        put(metrics, "idleTimeMsPerSecond", whole(TaskCounter::IdleMs));
        put(metrics, "backPressuredTimeMsPerSecond", whole(TaskCounter::BackpressuredMs));
        // A task waits for buffers only between two batches, never within one. Flink calls this soft backpressure.
        put(metrics, "softBackPressuredTimeMsPerSecond", whole(TaskCounter::BackpressuredMs));
        put(metrics, "hardBackPressuredTimeMsPerSecond", Value::Whole(0));
        put(metrics, "accumulateBusyTimeMs", Value::Real(counts.total(TaskCounter::BusyMs) as f64));
        put(metrics, "accumulateIdleTimeMs", Value::count(counts.total(TaskCounter::IdleMs)));
        put(metrics, "accumulateBackPressuredTimeMs", Value::count(counts.total(TaskCounter::BackpressuredMs)));
    }

    fn put_queues(&self, metrics: &mut Metrics, detail: &TaskDetail) {
        let queued = detail.gauge(TaskGauge::InputQueue);
        let queued_max = detail.gauge(TaskGauge::InputQueueMax);
        let usage = if queued_max == 0 { 0.0 } else { (queued as f64 / queued_max as f64).min(1.0) };
        put(metrics, "Shuffle.Netty.Input.Buffers.inputQueueLength", Value::count(queued));
        put(metrics, "Shuffle.Netty.Input.Buffers.inPoolUsage", Value::Real(usage));
        let waiting = detail.gauge(TaskGauge::OutputQueue);
        put(metrics, "Shuffle.Netty.Output.Buffers.outputQueueLength", Value::count(waiting));
        let usage = f64::from(u8::from(detail.is_backpressured));
        put(metrics, "Shuffle.Netty.Output.Buffers.outPoolUsage", Value::Real(usage));
    }

    fn put_sandbox(&self, metrics: &mut Metrics, detail: &TaskDetail) {
        let sum = |of: fn(&OperatorDetail) -> u64| Value::count(detail.operators.iter().map(of).sum());
        let cpu_ns: f64 =
            detail.operators.iter().map(|operator| operator.counts.per_second(OperatorCounter::CpuNs)).sum();
        put(metrics, "sandbox.cpuTimeMs", sum(|operator| operator.counts.total(OperatorCounter::CpuNs) / 1_000_000));
        put(metrics, "sandbox.cpuTimeMsPerSecond", Value::Real(cpu_ns / 1_000_000.0));
        put(metrics, "sandbox.calls", sum(|operator| operator.counts.total(OperatorCounter::Calls)));
        put(metrics, "sandbox.flushBytes", sum(|operator| operator.counts.total(OperatorCounter::FlushBytes)));
        put(metrics, "sandbox.stateReads", sum(|operator| operator.counts.total(OperatorCounter::StateReads)));
        put(metrics, "sandbox.linearMemory", sum(|operator| operator.memory_bytes));
        for (name, counter) in OF_INSTANCE {
            let of_operators = detail.operators.iter().map(|operator| operator.counts.total(counter));
            put(metrics, name, Value::count(of_operators.sum()));
        }
        put_faults(metrics, faults(self.subtask, |_| true));
    }

    /// Returns the metrics of each operator that has a report or caused an attempt to fail. The host cannot count
    /// records within an instance. So the first fused operator reports the input, and the last reports the output.
    pub(crate) fn operator_metrics(&self) -> Vec<(NodeId, &str, Metrics)> {
        let of_node = self.of_vertex().nodes.iter().map(|(id, node)| {
            let mut metrics = Metrics::new();
            let reported = self.detail.and_then(|detail| detail.operator(*id));
            if let Some(reported) = reported {
                self.put_operator(&mut metrics, *id, node, reported);
            }
            if node.kind.guest_code().is_some() {
                let faults = faults(self.subtask, |failure| self.failed_at(failure) == Some(*id));
                if reported.is_some() || faults != [0, 0] {
                    put_faults(&mut metrics, faults);
                }
            }
            (*id, node.name.as_str(), metrics)
        });
        of_node.filter(|(_, _, metrics)| !metrics.is_empty()).collect()
    }

    /// Returns whether an attempt was ended by a trap or a deadline.
    pub(crate) fn has_faults(&self) -> bool {
        faults(self.subtask, |_| true) != [0, 0]
    }

    /// Returns the operator that failed. A failure has no operator id, so the first guest operator with a matching name
    /// is used. A failed call for a whole instance names no operator and is attributed to the first guest operator.
    fn failed_at(&self, failure: &Failure) -> Option<NodeId> {
        let mut guests = self.of_vertex().nodes.iter().filter(|(_, node)| node.kind.guest_code().is_some());
        let found = guests.find(|(_, node)| failure.operator.as_ref().is_none_or(|name| *name == node.name));
        found.map(|(id, _)| *id)
    }

    fn put_operator(&self, metrics: &mut Metrics, id: NodeId, node: &StreamNode, reported: &OperatorDetail) {
        let is_source = matches!(node.kind, NodeKind::NativeSource(_));
        if is_source || self.receives_from_host(id) {
            put_counter(metrics, "numRecordsIn", &reported.counts, OperatorCounter::RecordsIn);
            put_counter(metrics, "numBytesIn", &reported.counts, OperatorCounter::BytesIn);
        }
        if is_source {
            put(metrics, "numRecordsInErrors", Value::count(reported.counts.total(OperatorCounter::RecordsInErrors)));
        }
        if let failed @ 1.. = reported.counts.total(OperatorCounter::RecordsFailed) {
            put(metrics, "numRecordsFailed", Value::count(failed));
        }
        if let Some(pending) = reported.pending {
            let records = pending_records(pending, self.splits.get(&id), self.of_vertex().parallelism);
            put(metrics, "pendingRecords", Value::count(records));
        }
        if self.emits_to_host(id) {
            put_counter(metrics, "numRecordsOut", &reported.counts, OperatorCounter::RecordsOut);
            put_counter(metrics, "numBytesOut", &reported.counts, OperatorCounter::BytesOut);
        }
        if matches!(node.kind, NodeKind::NativeSink(_)) {
            put(metrics, "numRecordsSend", Value::count(reported.counts.total(OperatorCounter::RecordsIn)));
            put(metrics, "numBytesSend", Value::count(reported.counts.total(OperatorCounter::BytesIn)));
        }
        if !node.kind.is_source() {
            put(metrics, "currentInputWatermark", Value::Whole(reported.input_watermark));
        }
        put(metrics, "currentOutputWatermark", Value::Whole(reported.output_watermark));
        put_accumulators(metrics, &reported.accumulators);
        if node.kind.guest_code().is_some() {
            self.put_operator_sandbox(metrics, id, reported);
        }
    }

    fn put_operator_sandbox(&self, metrics: &mut Metrics, id: NodeId, reported: &OperatorDetail) {
        let total = |counter| Value::count(reported.counts.total(counter));
        let cpu_ms = reported.counts.total(OperatorCounter::CpuNs) / 1_000_000;
        put(metrics, "sandbox.cpuTimeMs", Value::count(cpu_ms));
        let per_second = reported.counts.per_second(OperatorCounter::CpuNs) / 1_000_000.0;
        put(metrics, "sandbox.cpuTimeMsPerSecond", Value::Real(per_second));
        put(metrics, "sandbox.calls", total(OperatorCounter::Calls));
        put(metrics, "sandbox.flushBytes", total(OperatorCounter::FlushBytes));
        put(metrics, "sandbox.stateReads", total(OperatorCounter::StateReads));
        // Metrics of the instance are reported with its first operator.
        let is_first = |segment: &millrace_graph::Segment| segment.nodes.iter().min() == Some(&id);
        if self.of_vertex().segments.iter().any(is_first) {
            put(metrics, "sandbox.linearMemory", Value::count(reported.memory_bytes));
            for (name, counter) in OF_INSTANCE {
                put(metrics, name, total(counter));
            }
        }
    }

    /// Returns the records per second that the task reads from outside of the job; `None` if the task is not running or
    /// has no source. The host cannot count records that a guest source passes on within its instance, so it uses the
    /// instance's output instead.
    pub(crate) fn records_read_per_second(&self) -> Option<f64> {
        let detail = self.detail?;
        let rate = |node: NodeId, counter: OperatorCounter| {
            detail.operator(node).map_or(0.0, |reported| reported.counts.per_second(counter))
        };
        let sources = self.of_vertex().nodes.iter().filter(|(_, node)| node.kind.is_source());
        let rates = sources.map(|(id, node)| match (&node.kind, self.segment_of(*id)) {
            (NodeKind::NativeSource(_), _) => rate(*id, OperatorCounter::RecordsIn),
            (_, Some(segment)) if !self.emits_to_host(*id) => {
                let fused = &self.of_vertex().segments[segment].nodes;
                fused.iter().map(|node| rate(*node, OperatorCounter::RecordsOut)).sum()
            }
            _ => rate(*id, OperatorCounter::RecordsOut),
        });
        rates.reduce(|sum, rate| sum + rate)
    }

    fn segment_of(&self, node: NodeId) -> Option<usize> {
        self.of_vertex().segments.iter().position(|segment| segment.nodes.contains(&node))
    }

    /// Returns whether the host passes records to the operator: they come from another task or instance.
    fn receives_from_host(&self, node: NodeId) -> bool {
        let here = self.segment_of(node);
        let mut chained = self.of_vertex().chained_edges.iter().filter(|edge| edge.target == node);
        self.graph.edges.iter().any(|edge| edge.target_vertex == self.vertex && edge.target == node)
            || chained.any(|edge| self.segment_of(edge.source) != here)
    }

    /// Returns whether the host receives records from the operator.
    fn emits_to_host(&self, node: NodeId) -> bool {
        let here = self.segment_of(node);
        let mut chained = self.of_vertex().chained_edges.iter().filter(|edge| edge.source == node);
        self.graph.edges.iter().any(|edge| edge.source_vertex == self.vertex && edge.source == node)
            || chained.any(|edge| self.segment_of(edge.target) != here)
    }

    /// Returns the task's metrics, and those of its operators with the operator's name as prefix.
    pub(crate) fn all_metrics(&self) -> Metrics {
        let mut metrics = self.task_metrics();
        for (_, name, of_operator) in self.operator_metrics() {
            let scope = scope_name(name);
            metrics.extend(of_operator.into_iter().map(|(name, value)| (format!("{scope}.{name}"), value)));
        }
        metrics
    }
}

/// Adds the operator's own accumulators under their names. If a name is taken, the existing metric is kept.
fn put_accumulators(metrics: &mut Metrics, accumulators: &Accumulators) {
    for (name, value) in accumulators.iter() {
        let value = match value {
            Accumulated::LongCounter(sum) => Value::Whole(sum),
            Accumulated::DoubleCounter(number)
            | Accumulated::DoubleMinimum(number)
            | Accumulated::DoubleMaximum(number) => Value::Real(number),
            Accumulated::Average { sum, count } => Value::Real(sum / count.max(1) as f64),
        };
        // The minimum of no values is infinite and cannot be charted.
        if value.number().is_some_and(f64::is_finite) {
            metrics.entry(scope_name(name)).or_insert(value);
        }
    }
}

/// Returns the details of an ended task: its totals.
fn ended(attempt: AttemptId, stats: &TaskStats) -> TaskDetail {
    let mut totals = vec![0; TaskCounter::COUNT];
    let known = [
        (TaskCounter::RecordsIn, stats.records_in),
        (TaskCounter::RecordsOut, stats.records_out),
        (TaskCounter::BytesIn, stats.bytes_in),
        (TaskCounter::BytesOut, stats.bytes_out),
        (TaskCounter::BusyMs, stats.busy_ms),
        (TaskCounter::IdleMs, stats.idle_ms),
        (TaskCounter::BackpressuredMs, stats.backpressured_ms),
    ];
    for (counter, value) in known {
        totals[usize::from(counter)] = value;
    }
    TaskDetail {
        attempt,
        counts: Counts { totals, rates_milli: Vec::new() },
        gauges: Vec::new(),
        is_backpressured: false,
        operators: Vec::new(),
        gates: Counts::default(),
    }
}

/// Returns how many retained attempts of a subtask ended with a trap, and how many exceeded a deadline. `counts`
/// selects the failures to include.
fn faults(subtask: &SubtaskView, counts: impl Fn(&Failure) -> bool) -> [u64; 2] {
    let attempts = subtask.earlier.iter().map(AsRef::as_ref).chain([subtask]);
    let failures = attempts.filter_map(|attempt| attempt.failure.as_ref()).filter(|failure| counts(failure));
    let kinds: Vec<_> = failures.map(|failure| failure.kind).collect();
    let count = |of: &[FailureKind]| kinds.iter().filter(|kind| of.contains(kind)).count() as u64;
    [count(&[FailureKind::Trap, FailureKind::Memory]), count(&[FailureKind::Deadline])]
}
