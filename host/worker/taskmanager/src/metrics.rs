//! The metrics of a subtask, shared between the task and its reporters.
//!
//! Invariant: the task updates them once per batch or call, never per record, and waits for nobody.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use millrace_connector_api::Backlog;
use millrace_connector_api::UsedSecrets;
use millrace_formats::typed::Chunk;
use millrace_protocol::{
    Counts, DataCounter, DataCounts, OperatorCounter, OperatorDetail, TaskCounter, TaskDeployment, TaskDetail,
    TaskGauge, TaskStats, WatermarkStatus,
};
use millrace_types::{
    Accumulated, AccumulatorError, Accumulators, AttemptId, CheckpointId, EventTime, MIN_EVENT_TIME, NodeId,
    TaskAccumulators, Usage,
};
use millrace_wire::BatchView;

use crate::detailed_counts::DetailedCounts;
use crate::memory_meter::MemoryMeter;
use crate::peek::Peeks;
use crate::rates::Rates;
use crate::recent_input::RecentInput;
use crate::sampler::Sampler;
use crate::table_reports::TableReports;
use crate::time_account::{Activity, TimeAccount};

/// Returns the number of records that a batch counts as. A chunk of columns counts as its rows.
pub(crate) fn rows_in(batch: &BatchView) -> usize {
    if batch.rows().next().is_none_or(|first| Chunk::rows_of(first.payload).is_none()) {
        return batch.len();
    }
    // A row takes at least a bit.
    batch.rows().map(|it| Chunk::rows_of(it.payload).map_or(1, |rows| (rows as usize).min(8 * it.payload.len()))).sum()
}

/// Metrics of one operator of a task.
#[derive(Debug)]
pub(crate) struct OperatorMetrics {
    counters: [AtomicU64; OperatorCounter::COUNT],
    memory_bytes: AtomicU64,
    memory_meter: Mutex<MemoryMeter>,
    input_watermark: AtomicI64,
    output_watermark: AtomicI64,
    /// When the input watermark last advanced, counted from the start of the task.
    advanced_at_ms: AtomicU64,
    /// The latest event-time timer that the operator has set.
    latest_timer: AtomicI64,
    is_idle: AtomicBool,
    slowest_split: Mutex<Option<String>>,
    accumulators: Mutex<Accumulators>,
    detailed_counts: Mutex<DetailedCounts>,
    backlog: OnceLock<Arc<dyn Backlog>>,
    connector_gauges: Mutex<BTreeMap<&'static str, i64>>,
    pub tables: TableReports,
}

impl OperatorMetrics {
    fn new() -> Self {
        Self {
            counters: std::array::from_fn(|_| AtomicU64::new(0)),
            memory_bytes: AtomicU64::new(0),
            memory_meter: Mutex::new(MemoryMeter::new(Instant::now())),
            input_watermark: AtomicI64::new(MIN_EVENT_TIME),
            output_watermark: AtomicI64::new(MIN_EVENT_TIME),
            advanced_at_ms: AtomicU64::new(0),
            latest_timer: AtomicI64::new(MIN_EVENT_TIME),
            is_idle: AtomicBool::new(false),
            slowest_split: Mutex::default(),
            accumulators: Mutex::default(),
            detailed_counts: Mutex::default(),
            backlog: OnceLock::new(),
            connector_gauges: Mutex::default(),
            tables: TableReports::default(),
        }
    }

    pub(crate) fn add(&self, counter: OperatorCounter, more: u64) {
        self.counters[usize::from(counter)].fetch_add(more, Ordering::Relaxed);
    }

    pub(crate) fn total(&self, counter: OperatorCounter) -> u64 {
        self.counters[usize::from(counter)].load(Ordering::Relaxed)
    }

    pub(crate) fn memory(&self, bytes: u64) {
        if bytes != self.memory_bytes.load(Ordering::Relaxed) {
            let mut meter = self.memory_meter.lock().unwrap_or_else(PoisonError::into_inner);
            meter.count(self.memory_bytes.swap(bytes, Ordering::Relaxed), Instant::now());
        }
    }

    fn take_memory_kib_ms(&self) -> u64 {
        let mut meter = self.memory_meter.lock().unwrap_or_else(PoisonError::into_inner);
        meter.count(self.memory_bytes.load(Ordering::Relaxed), Instant::now());
        meter.take_kib_ms()
    }

    pub(crate) fn note_event_timer(&self, at: EventTime) {
        self.latest_timer.fetch_max(at, Ordering::Relaxed);
    }

    pub(crate) fn set_idle(&self, is_idle: bool) {
        self.is_idle.store(is_idle, Ordering::Relaxed);
    }

    pub(crate) fn set_slowest_split(&self, name: Option<String>) {
        *self.slowest_split.lock().unwrap_or_else(PoisonError::into_inner) = name;
    }

    fn watermark_status(&self, now_ms: u64) -> WatermarkStatus {
        WatermarkStatus {
            unchanged_ms: now_ms.saturating_sub(self.advanced_at_ms.load(Ordering::Relaxed)),
            awaits_timer: self.latest_timer.load(Ordering::Relaxed) > self.input_watermark.load(Ordering::Relaxed),
            is_idle: self.is_idle.load(Ordering::Relaxed),
            slowest_split: self.slowest_split.lock().unwrap_or_else(PoisonError::into_inner).clone(),
        }
    }

    /// Reports this backlog of a source from now on.
    pub(crate) fn watch(&self, backlog: Arc<dyn Backlog>) {
        self.backlog.get_or_init(|| backlog);
    }

    /// Sets a gauge of a native connector.
    pub(crate) fn set_gauge(&self, name: &'static str, value: i64) {
        self.connector_gauges.lock().unwrap_or_else(PoisonError::into_inner).insert(name, value);
    }

    /// Adds to an accumulator that the operator maintains.
    pub(crate) fn accumulate(&self, name: &str, added: Accumulated) -> Result<(), AccumulatorError> {
        if let Accumulated::LongCounter(count @ 0..) = added
            && let Some((counter, detail)) = DataCounter::parse(name)
            && !detail.is_empty()
        {
            self.detailed_counts.lock().unwrap_or_else(PoisonError::into_inner).add(
                counter,
                name,
                count.unsigned_abs(),
            );
            return Ok(());
        }
        self.accumulators.lock().unwrap_or_else(PoisonError::into_inner).add(name, added)
    }

    fn accumulators(&self) -> Accumulators {
        let mut accumulators = self.accumulators.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let mut gauges = self.connector_gauges.lock().unwrap_or_else(PoisonError::into_inner).clone();
        gauges.extend(self.backlog.get().into_iter().flat_map(|backlog| backlog.gauges()));
        for (name, value) in gauges {
            // A native connector has no accumulators of its own, so there is room.
            let _ = accumulators.add(name, Accumulated::LongCounter(value));
        }
        self.detailed_counts.lock().unwrap_or_else(PoisonError::into_inner).report(&mut accumulators);
        accumulators
    }

    fn totals(&self) -> impl Iterator<Item = u64> {
        self.counters.iter().map(|counter| counter.load(Ordering::Relaxed))
    }
}

/// Metrics of one attempt. The task's own records and bytes are counted only where they enter and leave the task.
#[derive(Debug)]
pub(crate) struct TaskMetrics {
    began: Instant,
    /// `None` before the task runs: initialization does not count as busy time.
    time: Mutex<Option<TimeAccount>>,
    counters: [AtomicU64; TaskCounter::COUNT],
    gauges: [AtomicU64; TaskGauge::COUNT],
    operators: BTreeMap<NodeId, OperatorMetrics>,
    /// Records received by each gate, in the order of the deployment.
    gates: Vec<AtomicU64>,
    /// The node of the task's source, if it has one.
    source: Option<NodeId>,
    /// Processor time inside and outside the task's guests.
    guest_ns: AtomicU64,
    host_ns: AtomicU64,
    storage_writes: AtomicU64,
    finished_calls: AtomicU64,
    /// Counts the HTTP requests that the task has waited for. Its guests share it.
    pub finished_requests: Arc<AtomicU64>,
    last_barrier: AtomicU64,
    rates: Mutex<Rates>,
    /// Time of the last usage reading, and the cumulative values at that time.
    used: Mutex<(Duration, Usage)>,
    /// Requests stack samples from the task's guests.
    pub sampler: Sampler,
    /// Active requests to sample the records that the task sends.
    pub peeks: Arc<Peeks>,
    pub recent_input: RecentInput,
    /// The secrets that the task has read, which samples of its input must not reveal.
    pub secrets: UsedSecrets,
}

impl TaskMetrics {
    pub(crate) fn new(operators: impl IntoIterator<Item = NodeId>) -> Self {
        Self {
            began: Instant::now(),
            time: Mutex::new(None),
            counters: std::array::from_fn(|_| AtomicU64::new(0)),
            gauges: std::array::from_fn(|_| AtomicU64::new(0)),
            operators: operators.into_iter().map(|node| (node, OperatorMetrics::new())).collect(),
            gates: Vec::new(),
            source: None,
            guest_ns: AtomicU64::new(0),
            host_ns: AtomicU64::new(0),
            storage_writes: AtomicU64::new(0),
            finished_calls: AtomicU64::new(0),
            finished_requests: Arc::default(),
            last_barrier: AtomicU64::new(0),
            rates: Mutex::default(),
            used: Mutex::default(),
            sampler: Sampler::default(),
            peeks: Arc::default(),
            recent_input: RecentInput::default(),
            secrets: UsedSecrets::default(),
        }
    }

    /// Sets the number of gates.
    pub(crate) fn with_gates(mut self, gates: usize) -> Self {
        self.gates.resize_with(gates, AtomicU64::default);
        self
    }

    pub(crate) fn with_source(self, source: Option<NodeId>) -> Self {
        Self { source, ..self }
    }

    pub(crate) fn count_call(&self) {
        self.finished_calls.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_storage_write(&self) {
        self.storage_writes.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn barrier_passed(&self, checkpoint: CheckpointId) {
        self.last_barrier.fetch_max(checkpoint.0, Ordering::Relaxed);
    }

    pub(crate) fn add_processor_time(&self, guest_ns: u64, host_ns: u64) {
        self.guest_ns.fetch_add(guest_ns, Ordering::Relaxed);
        self.host_ns.fetch_add(host_ns, Ordering::Relaxed);
    }

    /// Changes a gauge that adds up several parts, by the change of one of them.
    pub(crate) fn adjust(&self, gauge: TaskGauge, before: u64, after: u64) {
        self.gauges[usize::from(gauge)].fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
    }

    /// Starts the time account: the task is running, and busy.
    pub(crate) fn begin_running(&self) {
        let account = TimeAccount::new(self.began.elapsed(), Activity::Busy);
        *self.lock_time() = Some(account);
        let now = self.began.elapsed();
        self.lock_rates().begin(now, &self.totals(now));
    }

    /// Sets the current activity. Returns the previous one.
    pub(crate) fn switch(&self, activity: Activity) -> Activity {
        let now = self.began.elapsed();
        self.lock_time().as_mut().map_or(Activity::Busy, |time| time.switch(now, activity))
    }

    /// Returns the current activity; `None` if the task does not run yet.
    pub(crate) fn activity(&self) -> Option<Activity> {
        self.lock_time().as_ref().map(TimeAccount::activity)
    }

    /// Returns whether the task was waiting for output buffers until just now.
    pub(crate) fn has_just_waited_for_room(&self) -> bool {
        let now = self.began.elapsed();
        self.lock_time().as_ref().is_some_and(|time| time.has_just_switched(now, Activity::Backpressured))
    }

    fn lock_time(&self) -> MutexGuard<'_, Option<TimeAccount>> {
        self.time.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_rates(&self) -> MutexGuard<'_, Rates> {
        self.rates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add(&self, counter: TaskCounter, more: u64) {
        self.counters[usize::from(counter)].fetch_add(more, Ordering::Relaxed);
    }

    pub(crate) fn set(&self, gauge: TaskGauge, value: u64) {
        self.gauges[usize::from(gauge)].store(value, Ordering::Relaxed);
    }

    /// Counts a batch from another task.
    pub(crate) fn count_in(&self, gate: usize, records: usize, bytes: usize, is_local: bool) {
        if let Some(gate) = self.gates.get(gate) {
            gate.fetch_add(records as u64, Ordering::Relaxed);
        }
        let (buffers_of, bytes_of) = if is_local {
            (TaskCounter::BuffersInLocal, TaskCounter::BytesInLocal)
        } else {
            (TaskCounter::BuffersInRemote, TaskCounter::BytesInRemote)
        };
        self.add(TaskCounter::RecordsIn, records as u64);
        self.add(TaskCounter::BytesIn, bytes as u64);
        self.add(buffers_of, 1);
        self.add(bytes_of, bytes as u64);
    }

    /// Returns the metrics of one of the task's operators.
    pub(crate) fn operator(&self, node: NodeId) -> Option<&OperatorMetrics> {
        self.operators.get(&node)
    }

    /// Returns the accumulators of the task's operators.
    pub(crate) fn accumulators(&self) -> TaskAccumulators {
        let all = self.operators.iter().map(|(node, operator)| (*node, operator.accumulators()));
        all.filter(|(_, accumulators)| !accumulators.is_empty()).collect()
    }

    /// Adds to a counter that the host maintains among an operator's accumulators.
    pub(crate) fn add_count(&self, node: NodeId, name: &str, count: u64) {
        if let Some(operator) = self.operators.get(&node) {
            let added = Accumulated::LongCounter(count.try_into().unwrap_or(i64::MAX));
            // A counter beyond the operator's limits is no reason to fail the job.
            let _ = operator.accumulate(name, added);
        }
    }

    /// Continues the counts of dropped rows that the task's checkpoint has.
    pub(crate) fn restore_counts(&self, task: &TaskDeployment) {
        let Some(restore) = &task.restore else { return };
        for (id, node) in &task.vertex.nodes {
            let Some(operator) = restore.operators.get(&node.uid) else { continue };
            let mut counts = DataCounts::default();
            counts.add_notes(&operator.fingerprints);
            for (name, count) in counts.iter() {
                if !DataCounter::parse(name).is_some_and(|(counter, _)| counter.is_raised_again()) {
                    self.add_count(*id, name, count);
                }
            }
        }
    }

    /// Counts a batch that an operator received.
    pub(crate) fn operator_in(&self, node: NodeId, records: usize, bytes: usize) {
        if let Some(operator) = self.operators.get(&node) {
            operator.add(OperatorCounter::RecordsIn, records as u64);
            operator.add(OperatorCounter::BytesIn, bytes as u64);
        }
    }

    /// Counts records that a source skipped because it could not read them.
    pub(crate) fn operator_errors(&self, node: NodeId, records: u64) {
        if let Some(operator) = self.operators.get(&node) {
            operator.add(OperatorCounter::RecordsInErrors, records);
        }
        self.add_count(node, DataCounter::UnreadableRecords.name(), records);
    }

    /// Counts a batch that an operator emitted.
    pub(crate) fn operator_out(&self, node: NodeId, records: usize, bytes: usize) {
        if let Some(operator) = self.operators.get(&node) {
            operator.add(OperatorCounter::RecordsOut, records as u64);
            operator.add(OperatorCounter::BytesOut, bytes as u64);
        }
    }

    /// Updates the watermark metrics. `of` returns an operator's input and output watermarks.
    pub(crate) fn watermarks(&self, of: impl Fn(NodeId) -> (Option<EventTime>, Option<EventTime>)) {
        let now_ms = self.age_ms();
        for (node, operator) in &self.operators {
            let (input, output) = of(*node);
            let input = input.unwrap_or(MIN_EVENT_TIME);
            if operator.input_watermark.swap(input, Ordering::Relaxed) != input {
                operator.advanced_at_ms.store(now_ms, Ordering::Relaxed);
            }
            operator.output_watermark.store(output.unwrap_or(MIN_EVENT_TIME), Ordering::Relaxed);
        }
    }

    fn age_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn time_ms(&self, now: Duration) -> [u64; 3] {
        let time = self.lock_time();
        let total_ms = |activity| time.as_ref().map_or(0, |time| time.total_ms(now, activity));
        [Activity::Busy, Activity::Idle, Activity::Backpressured].map(total_ms)
    }

    pub(crate) fn stats(&self) -> TaskStats {
        let [busy_ms, idle_ms, backpressured_ms] = self.time_ms(self.began.elapsed());
        let of = |counter| self.counters[usize::from(counter)].load(Ordering::Relaxed);
        TaskStats {
            records_in: of(TaskCounter::RecordsIn),
            bytes_in: of(TaskCounter::BytesIn),
            records_out: of(TaskCounter::RecordsOut),
            bytes_out: of(TaskCounter::BytesOut),
            busy_ms,
            idle_ms,
            backpressured_ms,
            work_done: self.finished_calls.load(Ordering::Relaxed) + self.finished_requests.load(Ordering::Relaxed),
            last_barrier: self.last_barrier.load(Ordering::Relaxed),
        }
    }

    /// Returns the task's resource usage since the last call.
    pub(crate) fn take_usage(&self) -> Usage {
        let now = self.began.elapsed();
        let mut used = self.used.lock().unwrap_or_else(PoisonError::into_inner);
        let (taken_at, before) = *used;
        let more = self.used_so_far() - before;
        used.0 = now;
        used.1 += more;

        let gauge = |gauge| self.gauges[usize::from(gauge)].load(Ordering::Relaxed);
        let state_bytes = gauge(TaskGauge::StateMemoryBytes) + gauge(TaskGauge::StateDiskBytes);
        let since_ms = u64::try_from(now.saturating_sub(taken_at).as_millis()).unwrap_or(u64::MAX);
        let memory_kib_ms = self.operators.values().map(OperatorMetrics::take_memory_kib_ms).sum();
        Usage { memory_kib_ms, live_state_kib_ms: Usage::kib_ms(state_bytes, since_ms), ..more }
    }

    fn used_so_far(&self) -> Usage {
        let of = |operator: &OperatorMetrics, counter| operator.counters[usize::from(counter)].load(Ordering::Relaxed);
        let processor_us = self.guest_ns.load(Ordering::Relaxed) / 1_000;
        let host_processor_us = self.host_ns.load(Ordering::Relaxed) / 1_000;

        // A record counts where it enters the job. The host does not see records between fused operators, so for a
        // source in a guest it counts those that first leave the guest.
        let chain =
            self.source.into_iter().flat_map(|source| self.operators.range(source..).map(|(_, metrics)| metrics));
        let mut emitted =
            chain.map(|operator| (of(operator, OperatorCounter::RecordsOut), of(operator, OperatorCounter::BytesOut)));
        let (records, bytes) = emitted.find(|(records, _)| *records > 0).unwrap_or_default();
        let storage_writes = self.storage_writes.load(Ordering::Relaxed);
        Usage { processor_us, host_processor_us, records, bytes, storage_writes, ..Usage::default() }
    }

    /// Returns all cumulative counters: those of the task, then of each operator, then of the gates.
    fn totals(&self, now: Duration) -> Vec<u64> {
        let mut totals: Vec<u64> = self.counters.iter().map(|counter| counter.load(Ordering::Relaxed)).collect();
        let of_time = [TaskCounter::BusyMs, TaskCounter::IdleMs, TaskCounter::BackpressuredMs];
        for (counter, ms) in of_time.into_iter().zip(self.time_ms(now)) {
            totals[usize::from(counter)] = ms;
        }
        totals.extend(self.operators.values().flat_map(OperatorMetrics::totals));
        totals.extend(self.gates.iter().map(|gate| gate.load(Ordering::Relaxed)));
        totals
    }

    /// Records a reading for the rates. Called about every second.
    pub(crate) fn note_rates(&self) {
        let now = self.began.elapsed();
        // There may be thousands of tasks: their counters are read only when needed.
        if self.lock_rates().is_due(now) {
            let totals = self.totals(now);
            self.lock_rates().note(now, &totals);
        }
    }

    /// Returns all metrics of the task.
    pub(crate) fn detail(&self, attempt: AttemptId) -> TaskDetail {
        let now = self.began.elapsed();
        let totals = self.totals(now);
        let rates = self.lock_rates().per_second_milli(now, &totals);
        let (task_totals, mut totals) = totals.split_at(TaskCounter::COUNT);
        let (task_rates, mut rates) = rates.split_at(TaskCounter::COUNT);
        let mut operators = Vec::with_capacity(self.operators.len());
        for (node, operator) in &self.operators {
            let (of_totals, of_rates);
            (of_totals, totals) = totals.split_at(OperatorCounter::COUNT);
            (of_rates, rates) = rates.split_at(OperatorCounter::COUNT);
            operators.push(OperatorDetail {
                node: *node,
                counts: Counts { totals: of_totals.to_vec(), rates_milli: of_rates.to_vec() },
                input_watermark: operator.input_watermark.load(Ordering::Relaxed),
                output_watermark: operator.output_watermark.load(Ordering::Relaxed),
                memory_bytes: operator.memory_bytes.load(Ordering::Relaxed),
                accumulators: operator.accumulators(),
                pending: operator.backlog.get().and_then(|backlog| backlog.pending()),
                watermark_status: operator.watermark_status(self.age_ms()),
                tables: operator.tables.all(),
            });
        }
        TaskDetail {
            attempt,
            counts: Counts { totals: task_totals.to_vec(), rates_milli: task_rates.to_vec() },
            gauges: self.gauges.iter().map(|gauge| gauge.load(Ordering::Relaxed)).collect(),
            is_backpressured: self.activity() == Some(Activity::Backpressured),
            operators,
            // The remaining values, after those of the operators.
            gates: Counts { totals: totals.to_vec(), rates_milli: rates.to_vec() },
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use millrace_types::{JobId, VertexId};

    use super::*;

    #[test]
    fn usage_is_told_once() {
        let metrics = TaskMetrics::new([NodeId(1), NodeId(2)]).with_source(Some(NodeId(1)));
        // A source hands three records to the next operator, which drops one.
        metrics.operator_out(NodeId(1), 3, 30);
        metrics.operator_in(NodeId(2), 3, 30);
        metrics.operator_out(NodeId(2), 2, 20);
        metrics.add_processor_time(5_000, 2_000);
        let used = metrics.take_usage();
        assert_eq!((used.records, used.bytes, used.processor_us), (3, 30, 5));
        assert_eq!(Usage { memory_kib_ms: 0, ..metrics.take_usage() }, Usage::default());
        // A long call is billed as guest time before it returns and its operator counts it.
        metrics.add_processor_time(10_000, 0);
        let more = metrics.take_usage();
        assert_eq!((used.host_processor_us, more.processor_us, more.host_processor_us), (2, 10, 0));
    }

    #[tokio::test]
    async fn memory_that_is_freed_between_two_reports_is_billed_once() {
        let metrics = TaskMetrics::new([NodeId(1)]);
        let operator = metrics.operator(NodeId(1)).unwrap();
        operator.memory(1024);
        tokio::time::sleep(Duration::from_millis(5)).await;
        operator.memory(0);

        assert!(metrics.take_usage().memory_kib_ms >= 5);
        assert_eq!(metrics.take_usage().memory_kib_ms, 0);
    }

    #[test]
    fn what_was_counted_is_told_for_the_task_and_for_each_operator() {
        let metrics = TaskMetrics::new([NodeId(3), NodeId(1)]).with_gates(2);
        metrics.begin_running();
        metrics.count_in(0, 10, 100, true);
        metrics.count_in(1, 1, 10, false);
        metrics.operator_in(NodeId(3), 7, 70);
        metrics.operator_out(NodeId(1), 2, 20);
        metrics.operator_out(NodeId(9), 2, 20);
        metrics.set(TaskGauge::InputQueue, 4);
        metrics.watermarks(|node| (Some(i64::from(node.0)), None));
        let job = JobId::from_bytes([1; 16]);
        let vertex = VertexId::from_bytes([2; 16]);
        let detail = metrics.detail(AttemptId { job, vertex, subtask: 0, attempt: 0 });
        let total = |counter| detail.counts.total(counter);
        assert_eq!((total(TaskCounter::RecordsIn), total(TaskCounter::BytesInRemote)), (11, 10));
        assert_eq!((total(TaskCounter::BuffersInLocal), total(TaskCounter::BytesInLocal)), (1, 100));
        assert_eq!(detail.gauge(TaskGauge::InputQueue), 4);
        let nodes: Vec<_> =
            detail.operators.iter().map(|operator| (operator.node.0, operator.input_watermark)).collect();
        assert_eq!(nodes, [(1, 1), (3, 3)]);
        assert_eq!(detail.operator(NodeId(1)).unwrap().counts.total(OperatorCounter::RecordsOut), 2);
        assert_eq!(detail.operator(NodeId(3)).unwrap().counts.total(OperatorCounter::BytesIn), 70);
        assert_eq!(detail.operator(NodeId(3)).unwrap().output_watermark, MIN_EVENT_TIME);
        assert_eq!(detail.counts.rates_milli.len(), TaskCounter::COUNT);
        assert_eq!((detail.gates.totals, detail.gates.rates_milli.len()), (vec![10, 1], 2));
    }
}
