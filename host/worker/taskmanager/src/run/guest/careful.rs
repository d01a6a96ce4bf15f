//! Finds the record on which a call fails, and does the rest of the call (`docs/decisions/078-failed-records.md`).
//!
//! A batch that fails is repeated in parts. A single record that fails, or a call without records, is then passed from operator
//! to operator, each in an instance of its own. The key selectors and formats of its output come last, one record at a time.
//!
//! Invariants:
//! - A record is blamed only if it fails alone, at one operator, in a new instance that has met no outage, and if the
//!   state is not at fault (`blame.rs`). A guest may instead leave out only what fails, or forbid the skip.
//! - Each operator gets its other records once, in their order.
//! - There is one instance at a time, so the search needs no more of a tenant's quotas than the job does.

use std::time::Duration;

use millrace_rest_api::RecordContent;
use millrace_sandbox::Polled;
use millrace_state::Journal;
use millrace_types::{Failure, FailureKind, NodeId};
use millrace_wire::BatchView;
use tokio::time::Instant;

use super::batch_size::part_size;
use super::call::{Call, InputKind, Outcome, part_of};
use super::capturing::Suspect;
use super::examples::{EXAMPLES_MAX, Example};
use super::tentative::Undone;
use super::{GuestSegment, Position};
use crate::run::failed_records::{Culprit, Verdict};
use crate::run::rejected::{Rejected, Skippable};
use crate::run::shared::{TaskError, wall_clock_ms};

/// Added to the number of a port for the records that it defers (`sdk/wit/diagnostics`).
const DEFERRED_PORTS: u32 = 1 << 31;

const REBUILD_FOR_WINDOWS: &str = "rebuild the application with the current SDK, and upgrade the job with \
    --from-checkpoint: the bundle's SDK is too old to find a bad record in a window";

/// A call that is still to be made.
#[derive(Clone)]
struct Step {
    node: NodeId,
    call: Call,
    /// Whether its rows were made by another step.
    is_derived: bool,
    /// The call that has deferred its rows.
    made_by: Option<Call>,
}

/// A call from the chain, while it is under way.
struct Search<'a> {
    node: NodeId,
    call: Call,
    position: Position<'a>,
    /// The next step is the last.
    steps: Vec<Step>,
    rejected: Rejected,
    polled: Option<Polled>,
    /// What the steps have passed on to the chain, in bytes.
    output_bytes: u64,
    /// How operators last failed together.
    failure: Option<Undone>,
    /// The number of good records that were found waiting in windows.
    passed_in_windows: usize,
    /// Whether the call has failed in a way that smaller parts might avoid.
    may_divide: bool,
    /// Whether the search has ended without any effect, so that the caller tries those parts.
    is_undone: bool,
}

impl Search<'_> {
    /// Repeats a failed step in parts. Its rows were all made from one record.
    fn divide(&mut self, step: &Step, cost: Duration) {
        let Some(batch) = step.call.batch() else { return };
        let size = part_size(batch.len(), cost);
        for first in (0..batch.len()).step_by(size).rev() {
            let part = part_of(batch, first..batch.len().min(first + size));
            self.steps.push(Step { call: step.call.with(part), ..step.clone() });
        }
    }

    /// Returns records that the operator of a step is still to get.
    fn upcoming(&self, step: &Step) -> Vec<Example> {
        let is_alike = |other: &&Step| {
            other.node == step.node
                && matches!((&other.call, &step.call), (Call::Process { port: a, .. }, Call::Process { port: b, .. }) if a == b)
        };
        if let Some(whole) = self.position.whole.filter(|_| !step.is_derived) {
            let later = whole.rows().skip(self.position.first_row + 1);
            return later.take(EXAMPLES_MAX).map(|row| Example::of(&row)).collect();
        }

        let batches = self.steps.iter().rev().filter(is_alike).filter_map(|other| other.call.batch());
        batches.flat_map(BatchView::rows).take(EXAMPLES_MAX).map(|row| Example::of(&row)).collect()
    }
}

impl GuestSegment {
    pub(super) async fn call_carefully(
        &mut self,
        node: NodeId,
        call: Call,
        position: Position<'_>,
    ) -> Result<Outcome, TaskError> {
        let steps = vec![Step { node, call: call.clone(), is_derived: false, made_by: None }];
        let rejected = std::mem::take(&mut self.host().rejected);
        let mut search = Search {
            node,
            call,
            position,
            steps,
            rejected,
            polled: None,
            output_bytes: 0,
            failure: None,
            passed_in_windows: 0,
            may_divide: false,
            is_undone: false,
        };
        while let Some(step) = search.steps.pop() {
            let is_derived = step.is_derived;
            let nodes = if is_derived { self.plan.downstream_from(step.node) } else { self.plan.nodes() };
            // A single record that was made from a suspect is one, too.
            if !is_derived || step.call.rows() > 1 {
                self.run_only(nodes.clone()).await?;
                let began = Instant::now();
                let Some(undone) = self.take_step(&step, false, &mut search).await? else { continue };
                if !is_derived {
                    search.may_divide = step.call.rows() > 1 || self.may_pass_in_parts(&step.call, &undone.failure);
                    search.is_undone = search.may_divide && !self.searches_windows_first(&step);
                }
                search.failure = Some(undone);
                if search.is_undone {
                    break;
                }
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

        let skips = self.reporter.settings.skips;
        let outcome = match search.failure {
            None => Outcome::Done(search.polled),
            Some(undone) if search.is_undone => Outcome::Undone(Box::new(undone.failure)),
            Some(_) if skips || search.may_divide => Outcome::Searched(search.polled),
            // A resident program may fail from what it has accumulated. The record has passed in a new process.
            Some(_) if self.plan.is_program() => Outcome::Searched(search.polled),
            Some(undone) => return Err(undone.failure.into()),
        };
        if !skips && !self.plan.is_checkpointed && matches!(outcome, Outcome::Done(_)) {
            self.relax();
        }

        self.run_only(self.plan.nodes()).await?;
        self.host().rejected = search.rejected;
        Ok(outcome)
    }

    /// Returns whether to search the windows of failed timers before dividing them. The search compares their records.
    fn searches_windows_first(&mut self, step: &Step) -> bool {
        matches!(step.call, Call::Timers { .. })
            && self.plan.window_functions.contains_key(&step.node)
            && !self.input(step.node, InputKind::Timers).size.is_reduced()
    }

    /// Makes a call with at most one record for its operator alone, and blames the record if that fails.
    async fn isolate(&mut self, step: Step, search: &mut Search<'_>) -> Result<(), TaskError> {
        let Some(undone) = Box::pin(self.take_step_alone(&step, search)).await? else { return Ok(()) };
        if undone.has_met_outage {
            return Err(undone.failure.into());
        }
        // Rows between fused operators have no limit. Here they pass the host.
        if let Some(fused) = search.failure.take_if(|fused| !fused.is_too_large && undone.is_too_large) {
            return Err(fused.failure.into());
        }
        match undone.skippable {
            Skippable::Record => {}
            Skippable::Part => return Box::pin(self.skip_part(&step, &undone, search)).await,
            Skippable::Nothing => return Box::pin(self.report(&step, &undone, Verdict::Required, search)).await,
        }

        let (node, call, mut examples) = (step.node, &step.call, search.upcoming(&step));
        examples.extend(self.examples.of(node, call));
        let is_to_blame = match Box::pin(self.search_windows(node, call, &undone, &mut examples)).await? {
            Some(found) if found.is_waiting() => {
                Box::pin(self.take_out(found, &mut search.passed_in_windows)).await?;
                search.steps.push(step);
                return Ok(());
            }
            Some(_) => true,
            None if search.may_divide && !step.is_derived => {
                search.is_undone = true;
                return Ok(());
            }
            None if self.plan.has_opaque_core() && self.plan.window_functions.contains_key(&node) => {
                return Err(undone.failure.with_remedy(REBUILD_FOR_WINDOWS).into());
            }
            None => Box::pin(self.is_to_blame(node, call, &undone, examples)).await?,
        };
        let verdict = if is_to_blame { Verdict::Skippable } else { Verdict::DependsOnState };
        Box::pin(self.report(&step, &undone, verdict, search)).await
    }

    /// Takes a step with as few operators as possible.
    ///
    /// The bridge's chained functions may pass each other objects that cannot be encoded, so an operator can fail merely
    /// because it runs alone. While the failure differs from that of the whole segment, the next operator joins it.
    async fn take_step_alone(&mut self, step: &Step, search: &mut Search<'_>) -> Result<Option<Undone>, TaskError> {
        let has_chains = self.plan.component.reads_stored_state() && !self.plan.is_program();
        self.isolated = self.plan.with_window_function(step.node);

        loop {
            self.run_anew(self.isolated.clone()).await?;
            let Some(undone) = self.take_step(step, true, search).await? else { return Ok(None) };

            let is_thrown = undone.failure.kind == FailureKind::GuestError && !undone.has_met_outage;
            let is_same = search.failure.as_ref().is_some_and(|fused| fused.failure.message == undone.failure.message);
            let next = self.isolated.last().and_then(|last| self.plan.only_reader_of(*last));
            match next {
                Some(next) if has_chains && is_thrown && !is_same && !undone.is_too_large => self.isolated.push(next),
                _ => return Ok(Some(undone)),
            }
        }
    }

    /// Lists a step's failure, and then repeats the step while the guest leaves out what fails.
    async fn skip_part(&mut self, step: &Step, undone: &Undone, search: &mut Search<'_>) -> Result<(), TaskError> {
        if step.call.rows() > 0 {
            self.report(step, undone, Verdict::Skippable, search).await?;
        } else {
            let content = RecordContent { record: "(a timer)".to_owned(), format: "text".to_owned(), printable: None };
            let culprit = Culprit { content, key: None, timestamp: None, input: None, origin: None };
            let suspect = Suspect { culprit, key: None, verdict: Verdict::Skippable };
            self.set_aside(step.node, &step.call, undone, suspect).await?;
        }

        self.run_anew(self.isolated.clone()).await?;
        self.host().rejected.allows_parts = true;
        match self.take_step(step, false, search).await? {
            Some(again) => Err(again.failure.into()),
            None => Ok(()),
        }
    }

    /// Reports the only record of a failed step. Fails unless the task may continue.
    async fn report(
        &mut self,
        step: &Step,
        undone: &Undone,
        verdict: Verdict,
        search: &mut Search<'_>,
    ) -> Result<(), TaskError> {
        let node = step.node;
        let call = &step.call;
        let Some(row) = call.row(0) else { return Err(undone.failure.clone().into()) };
        let input = search.call.row(0).filter(|_| step.is_derived);
        let (content, input) =
            (self.plan.show(node, call, &row), input.map(|row| self.plan.show(search.node, &search.call, &row)));
        let culprit = Culprit {
            input: input.filter(|input| *input != content || node != search.node),
            content,
            key: None,
            timestamp: row.timestamp,
            origin: search.position.origin(),
        };
        // The call that has made a deferred record fails in the same way, unless the operator's state has changed since.
        let has_state = self.host().declared.values().any(|state| state.node == node);
        let captured = step.made_by.as_ref().filter(|_| !has_state).unwrap_or(call);
        self.set_aside(node, captured, undone, Suspect { culprit, key: row.key, verdict }).await
    }

    /// Makes a call, and lets it take effect unless it fails.
    async fn take_step(
        &mut self,
        step: &Step,
        notes_reads: bool,
        search: &mut Search<'_>,
    ) -> Result<Option<Undone>, TaskError> {
        if !step.is_derived && search.rejected.is_allowed() {
            self.host().rejected.allow(step.call.rows());
        }
        self.host().hold(Journal::new(notes_reads));
        let tried = self.try_call(step.node, &step.call).await?;
        let rejected = self.host().rejected.take();
        match tried {
            Ok(polled) => search.polled = search.polled.take().or(polled),
            Err(undone) => return Ok(Some(undone)),
        }
        search.rejected.extend(rejected);
        self.note_success(step.node, &step.call);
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
        let (mut emitted, mut deferred_bytes) = (0, 0);
        for (node, port, batch) in output.into_iter().filter(|(.., batch)| !batch.is_empty()) {
            let known = next.len();
            if let Some(port) = port.checked_sub(DEFERRED_PORTS).filter(|_| self.host().frozen_ms.is_some()) {
                // Or a guest could keep the search going for ever.
                if matches!(step.call, Call::CompleteRows { .. }) && node == step.node {
                    let message = "the code has deferred records that it was asked to complete";
                    return Err(Failure::new(FailureKind::Contract, message).into());
                }
                deferred_bytes += batch.byte_len() as u64;
                let made_by = Some(step.call.clone()).filter(|_| node == step.node);
                next.push(Step { node, call: Call::CompleteRows { port, batch }, is_derived: true, made_by });
                continue;
            }
            let edges = self.plan.edges.iter().filter(|edge| edge.source == node && edge.source_port == port);
            next.extend(edges.filter(|edge| !self.opened.contains(&edge.target)).map(|edge| Step {
                node: edge.target,
                call: Call::Process { port: edge.target_port, batch: batch.clone() },
                is_derived: true,
                made_by: None,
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
        let bytes = search.output_bytes.max(deferred_bytes);
        if bytes > limit {
            let message = format!("the records of one call output {bytes} bytes, limit {limit}");
            let remedy = "emit less data per input record, or raise taskmanager.sandbox.output-per-call";
            return Err(Failure::new(FailureKind::OutputLimit, message).with_remedy(remedy).into());
        }
        Ok(())
    }
}
