//! Finds the record on which a call fails, and does the rest of the call (`docs/decisions/078-failed-records.md`).
//!
//! A batch that fails is divided. A single record that fails, or a call without records, is then passed from operator
//! to operator, each in an instance of its own.
//!
//! Invariants:
//! - A record is blamed only if it fails alone, at one operator, in a new instance that has met no outage.
//! - Each operator gets its other records once, in their order.
//! - There is one instance at a time, so the search needs no more of a tenant's quotas than the job does.

use std::time::Duration;

use millrace_sandbox::Polled;
use millrace_types::{Failure, FailureKind, NodeId};
use millrace_wire::{BatchBuilder, BatchView};
use tokio::time::Instant;

use super::call::Call;
use super::capturing::Culprit;
use super::tentative::Undone;
use super::{GuestSegment, Source};
use crate::run::rejected::Rejected;
use crate::run::shared::{TaskError, wall_clock_ms};

/// A failure costs a new instance, and perhaps the whole deadline. So a batch is divided into as many parts as could
/// have been tried in that time, at about this cost each.
const PART_COST: Duration = Duration::from_micros(200);
const PARTS_MIN: usize = 16;

/// Part of the error of the SDKs for a row that is too long to emit.
const RECORD_TOO_LONG: &str = " bytes is longer than the limit of ";

/// A call that is still to be made.
struct Step {
    node: NodeId,
    call: Call,
    /// The row of the whole call that this one begins with, or that its rows were made from.
    input_row: usize,
}

/// A call from the chain, while it is under way.
struct Search<'a> {
    node: NodeId,
    call: Call,
    source: Source<'a>,
    /// The next step is the last.
    steps: Vec<Step>,
    rejected: Rejected,
    polled: Option<Polled>,
    /// What the steps have passed on to the chain, in bytes.
    output_bytes: u64,
    /// How operators last failed together.
    failure: Option<Failure>,
    /// The number of good records that were found waiting in windows.
    passed_in_windows: usize,
}

impl Search<'_> {
    fn divide(&mut self, step: &Step, cost: Duration) {
        let Call::Process { port, batch } = &step.call else { return };
        let size = batch.len().div_ceil(PARTS_MIN.max(cost.div_duration_f64(PART_COST) as usize));
        for first in (0..batch.len()).step_by(size).rev() {
            let mut part = BatchBuilder::new(batch.flags());
            (first..batch.len().min(first + size)).for_each(|row| part.push_encoded(batch.row(row).bytes));
            let input_row = step.input_row + if step.node == self.node { first } else { 0 };
            self.steps.push(Step {
                node: step.node,
                call: Call::Process { port: *port, batch: part.finish_view() },
                input_row,
            });
        }
    }
}

impl GuestSegment {
    pub(super) async fn call_carefully(
        &mut self,
        node: NodeId,
        call: Call,
        source: Source<'_>,
    ) -> Result<Option<Polled>, TaskError> {
        let steps = vec![Step { node, call: call.clone(), input_row: 0 }];
        let rejected = std::mem::take(&mut self.host().rejected);
        let mut search = Search {
            node,
            call,
            source,
            steps,
            rejected,
            polled: None,
            output_bytes: 0,
            failure: None,
            passed_in_windows: 0,
        };
        while let Some(step) = search.steps.pop() {
            let is_derived = step.node != node;
            let nodes = if is_derived { self.plan.downstream_from(step.node) } else { self.plan.nodes() };
            // A single record that was made from a suspect is one, too.
            if !is_derived || step.call.rows() > 1 {
                self.run_only(nodes.clone()).await?;
                let began = Instant::now();
                let Some(undone) = self.take_step(&step, false, &mut search).await? else { continue };
                search.failure = Some(undone.failure);
                if step.call.rows() > 1 {
                    self.run_only(nodes).await?;
                    search.divide(&step, began.elapsed());
                    continue;
                }
            }
            // A window of processing time must not change between tentative calls.
            self.host().frozen_ms = Some(wall_clock_ms());
            Box::pin(self.isolate(step, &mut search)).await?;
            self.host().frozen_ms = None;
        }
        if !self.reporter.settings.skips {
            search.failure.map_or(Ok(()), Err)?;
            if !self.plan.is_checkpointed {
                self.relax();
            }
        }
        self.run_only(self.plan.nodes()).await?;
        self.host().rejected = search.rejected;
        Ok(search.polled)
    }

    /// Makes a call with at most one record for its operator alone, and blames the record if that fails.
    async fn isolate(&mut self, step: Step, search: &mut Search<'_>) -> Result<(), TaskError> {
        self.run_anew(self.plan.with_window_function(step.node)).await?;
        let Some(undone) = self.take_step(&step, true, search).await? else { return Ok(()) };
        if undone.has_met_outage {
            return Err(undone.failure.into());
        }
        // Rows between fused operators have no limit. Here they pass the host.
        let is_too_much =
            |failure: &Failure| failure.kind == FailureKind::OutputLimit || failure.message.contains(RECORD_TOO_LONG);
        if let Some(failure) = search.failure.take_if(|fused| !is_too_much(fused) && is_too_much(&undone.failure)) {
            return Err(failure.into());
        }
        if Box::pin(self.skip_waiting_record(step.node, &step.call, &undone, &mut search.passed_in_windows)).await? {
            search.steps.push(step);
            return Ok(());
        }
        let Some((port, row)) = step.call.row(0) else { return Err(undone.failure.into()) };
        let input = search.call.row(step.input_row).filter(|_| step.node != search.node);
        let culprit = Culprit {
            content: self.plan.show(step.node, port, &row),
            key: row.key,
            timestamp: row.timestamp,
            input: input.map(|(port, row)| self.plan.show(search.node, port, &row)),
            origin: search.source.as_mut().and_then(|reader| reader.origin(step.input_row as u32)),
        };
        self.set_aside(step.node, &step.call, &undone, culprit).await
    }

    /// Makes a call, and lets it take effect unless it fails.
    async fn take_step(
        &mut self,
        step: &Step,
        notes_reads: bool,
        search: &mut Search<'_>,
    ) -> Result<Option<Undone>, TaskError> {
        if step.node == search.node && search.rejected.is_allowed() {
            self.host().rejected.allow(step.call.rows());
        }
        self.host().hold(notes_reads);
        let tried = self.try_call(step.node, &step.call).await?;
        let rejected = self.host().rejected.take();
        match tried {
            Ok(polled) => search.polled = search.polled.take().or(polled),
            Err(undone) => return Ok(Some(undone)),
        }
        search.rejected.add_part(step.input_row as u32, rejected);
        self.note_watermark(step.node, &step.call);
        let output = self.host().release().await?;
        self.flush().await?;
        self.pass_on(step, output, search).await.map(|()| None)
    }

    /// Sends a step's output to the chain, and makes further steps of what the segment's other operators have to get.
    async fn pass_on(
        &mut self,
        step: &Step,
        output: Vec<(NodeId, u32, BatchView)>,
        search: &mut Search<'_>,
    ) -> Result<(), TaskError> {
        let mut next = Vec::new();
        let mut emitted = 0;
        for (node, port, batch) in output.into_iter().filter(|(.., batch)| !batch.is_empty()) {
            let known = next.len();
            let edges = self.plan.edges.iter().filter(|edge| edge.source == node && edge.source_port == port);
            next.extend(edges.filter(|edge| !self.opened.contains(&edge.target)).map(|edge| Step {
                node: edge.target,
                call: Call::Process { port: edge.target_port, batch: batch.clone() },
                input_row: step.input_row,
            }));
            if next.len() == known || self.host().outlet.has_route(node, port) {
                emitted += batch.len();
                search.output_bytes += batch.byte_len() as u64;
                self.host().outlet.emit(node, port, batch).await?;
            }
        }
        // Records count where their way through the segment ends. Of a source's or a timer's, only the output is seen.
        if next.is_empty() {
            self.reporter.seen += if step.call.rows() > 0 { step.call.rows() } else { emitted } as u64;
        }
        search.steps.extend(next.into_iter().rev());
        // The chain queues all of it until the whole call has ended.
        let limit = self.plan.spec.limits.output_bytes_per_call_max;
        if search.output_bytes > limit {
            let message = format!("the records of one call output {} bytes, limit {limit}", search.output_bytes);
            let remedy = "emit less for one input, or raise taskmanager.sandbox.output-per-call";
            return Err(Failure::new(FailureKind::OutputLimit, message).with_remedy(remedy).into());
        }
        Ok(())
    }
}
