//! Tracks the batch size of each input of a segment, and tells the task how much input to read at a time.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_protocol::DataCounter;
use millrace_types::{Failure, NodeId};

use super::GuestSegment;
use super::batch_size::BatchSize;
use super::call::{Call, InputKind};
use crate::log::Level;

/// The usual number of timers in a call.
const TIMERS_PER_CALL: usize = 1024;

/// The number in an SDK's first call. Timers often fire after much state has built up, when a retry would need a restart.
const FIRST_TIMERS: usize = 32;

/// Limits of a gathered batch.
const GATHERED_TIMERS_MAX: usize = 64 * 1024;
const GATHERED_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// The adapter holds several copies of a batch, which may therefore take only this fraction of its memory.
const MEMORY_PER_GATHERED_BYTE: u64 = 32;

/// A few records say little about the time of many, so a batch exceeds the largest one so far by at most this factor.
const GROWTH_MAX: usize = 64;

/// A program's state is flushed before each call, which is costly unless the call takes about this long.
const STATEFUL_WORK_MIN: Duration = Duration::from_millis(5);

/// If a program takes this long to start, it is worth waiting for more input.
const SLOW_STARTUP: Duration = Duration::from_millis(30);

/// `--resident` is suggested when such starts add up to this.
const STARTUP_TOTAL_MAX: Duration = Duration::from_secs(1);

/// How much input a segment, or a whole chain, should get at a time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Demand {
    /// How much of a backlog is worth gathering.
    pub wanted_bytes: usize,
    /// More than this would keep a barrier waiting for too long.
    pub tolerable_bytes: usize,
    /// How long gathering may wait for input and hold back watermarks.
    pub wait_max: Duration,
}

impl Demand {
    pub(crate) const ANY: Self = Self { wanted_bytes: 0, tolerable_bytes: usize::MAX, wait_max: Duration::ZERO };

    /// Returns the size of a poll that would otherwise have `bytes`.
    pub(crate) fn poll_bytes(self, bytes: usize) -> usize {
        self.wanted_bytes.max(bytes).min(self.tolerable_bytes)
    }

    pub(crate) fn and(self, other: Self) -> Self {
        let tolerable_bytes = self.tolerable_bytes.min(other.tolerable_bytes);
        let wanted_bytes = self.wanted_bytes.max(other.wanted_bytes).min(tolerable_bytes);
        Self { wanted_bytes, tolerable_bytes, wait_max: self.wait_max.max(other.wait_max) }
    }
}

pub(super) struct Input {
    pub size: BatchSize,
    pub has_run_program: bool,
    /// The average size of the last batch's records, or 0 for other inputs.
    record_bytes: usize,
    largest_bytes: usize,
}

#[derive(Default)]
pub(super) struct Batching {
    pub inputs: BTreeMap<(NodeId, InputKind), Input>,
    /// How the last batch has failed.
    reason: String,
    has_reported_parts: bool,
    startup_total: Duration,
    has_suggested_resident: bool,
}

impl GuestSegment {
    pub(super) fn input(&mut self, node: NodeId, kind: InputKind) -> &mut Input {
        self.batching.inputs.entry((node, kind)).or_insert_with(|| {
            let limit = if kind == InputKind::Timers && !self.plan.is_program() { FIRST_TIMERS } else { usize::MAX };
            let size = BatchSize::new(limit, self.plan.deadline());
            Input { size, has_run_program: false, record_bytes: 0, largest_bytes: 0 }
        })
    }

    /// Returns how many timers a node should get in its next call.
    pub(crate) fn timers_per_call(&mut self, node: NodeId) -> usize {
        let size = &self.input(node, InputKind::Timers).size;
        size.wanted(Duration::ZERO).clamp(TIMERS_PER_CALL, GATHERED_TIMERS_MAX).min(size.limit()).min(size.tolerable())
    }

    pub(crate) fn demand(&mut self) -> Demand {
        let work_min = if self.host().declared.is_empty() { Duration::ZERO } else { STATEFUL_WORK_MIN };
        let memory_bytes = self.plan.spec.limits.memory_bytes_max;
        let gathered_max = GATHERED_BYTES_MAX.min(memory_bytes / MEMORY_PER_GATHERED_BYTE) as usize;

        let mut demand = Demand::ANY;
        for Input { size, record_bytes, largest_bytes, .. } in self.batching.inputs.values() {
            let cost = size.last_cost;
            let starts_slowly = cost.runs == 1 && !cost.is_resident && cost.startup >= SLOW_STARTUP;
            let wait_max = if starts_slowly { cost.startup } else { Duration::ZERO };

            if *record_bytes > 0 {
                let wanted_bytes = size.wanted(work_min).saturating_mul(*record_bytes);
                let wanted_bytes = wanted_bytes.min(largest_bytes * GROWTH_MAX).min(gathered_max);
                let tolerable_bytes = size.tolerable().saturating_mul(*record_bytes);
                demand = demand.and(Demand { wanted_bytes, tolerable_bytes, wait_max });
            } else if starts_slowly {
                // The program starts for timers. More input between two watermarks lets more of them fire together.
                demand = demand.and(Demand { wanted_bytes: gathered_max, wait_max, ..Demand::ANY });
            }
        }

        // Without a buffer timeout, results must not depend on what happens to be queued.
        if self.host().outlet.is_unbuffered() {
            demand.wanted_bytes = 0;
        }
        demand
    }

    /// Lowers the limit after a call with several items has failed. `time` includes opening a new instance.
    pub(super) fn note_failed_batch(&mut self, node: NodeId, call: &Call, failure: &Failure, time: Duration) {
        let Some((kind, size)) = call.input() else { return };
        self.input(node, kind).size.failed(size, time);
        failure.message.lines().next().unwrap_or_default().clone_into(&mut self.batching.reason);
    }

    /// Learns from a call that has just succeeded.
    pub(super) fn note_batch(&mut self, node: NodeId, call: &Call) {
        let Some((kind, size)) = call.input() else { return };
        let cost = self.last_cost;

        let input = self.input(node, kind);
        input.has_run_program |= cost.runs > 0;
        if let Some(batch) = call.batch() {
            input.record_bytes = batch.byte_len().div_ceil(size);
            input.largest_bytes = input.largest_bytes.max(batch.byte_len());
        }
        let has_passed_in_parts = input.size.succeeded(size, cost);
        let is_reduced = input.size.is_reduced();

        if has_passed_in_parts && !std::mem::replace(&mut self.batching.has_reported_parts, true) {
            let reason = &self.batching.reason;
            let text =
                format!("a batch failed and its parts succeeded, so the task now uses smaller batches: {reason}");
            self.notify(node, DataCounter::ReducedBatches, &text);
        }

        // A program that needs small batches often reads stdin to its end, and so cannot be resident.
        if size > 1 && cost.runs == 1 && !cost.is_resident && !is_reduced && cost.startup >= SLOW_STARTUP {
            self.note_slow_start(node, cost.startup);
        }
    }

    fn note_slow_start(&mut self, node: NodeId, startup: Duration) {
        let batching = &mut self.batching;
        let is_first = batching.startup_total.is_zero();
        batching.startup_total += startup;
        if is_first || batching.startup_total < STARTUP_TOTAL_MAX || batching.has_suggested_resident {
            return;
        }

        batching.has_suggested_resident = true;
        let startup_ms = startup.as_millis();
        let text =
            format!("the program takes {startup_ms} ms to start for each batch; --resident would keep it running");
        self.notify(node, DataCounter::SlowStarts, &text);
    }

    fn notify(&self, node: NodeId, counter: DataCounter, text: &str) {
        self.shared.metrics.add_count(node, counter.name(), 1);
        self.shared.line(Level::Warn, "", text);
    }
}
