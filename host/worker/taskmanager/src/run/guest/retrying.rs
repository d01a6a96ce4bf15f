//! Makes a call so that a batch which fails can be repeated in parts, without a restart.
//!
//! Undoing a call needs a flush before it, which costs an SDK most of what its cache saves. So outside careful mode, only
//! calls that run a program or that risk a limit are undoable.

use std::sync::atomic::Ordering;

use millrace_sandbox::{GuestError, Polled};
use millrace_state::Journal;
use millrace_types::{EventTime, Failure, FailureKind, NodeId};
use tokio::time::Instant;

use super::GuestSegment;
use super::call::{Call, InputKind, Outcome};
use crate::run::shared::TaskError;

/// A flush counts as cheap after at most this many records and timers.
const CHEAP_FLUSH_ITEMS_MAX: usize = 10_000;

impl GuestSegment {
    /// Makes a call outside careful mode.
    pub(super) async fn call_normally(&mut self, node: NodeId, call: &Call) -> Result<Outcome, TaskError> {
        self.set_care().await?;
        if self.needs_undo(node, call) {
            return Box::pin(self.call_undoably(node, call)).await;
        }

        let result = self.make(node, call).await;
        self.count(Some(node));
        let polled = result.map_err(|error| {
            let (error, is_in_user_code) = self.failed_in(error);
            self.shared.suspects_record.store(is_in_user_code, Ordering::Relaxed);
            error
        })?;
        self.note_success(node, call);
        Ok(Outcome::Done(polled))
    }

    /// Calls the instance, and notes what that has cost.
    pub(super) async fn make(&mut self, node: NodeId, call: &Call) -> Result<Option<Polled>, GuestError> {
        let result = call.make(self.instance(), node).await;
        self.last_cost = self.instance().last_call_cost();
        self.unflushed_items += call.size().max(1);
        result
    }

    fn needs_undo(&mut self, node: NodeId, call: &Call) -> bool {
        let Some((kind, size)) = call.input() else { return false };
        let is_program = self.plan.is_program();
        let is_flush_cheap = self.unflushed_items <= CHEAP_FLUSH_ITEMS_MAX;
        let flush_ends_program = self.instance().has_resident_filter();
        let input = self.input(node, kind);

        let is_risky = input.size.is_reduced() || (is_flush_cheap && input.size.is_untried(size));
        if flush_ends_program {
            is_risky
        } else if is_program {
            input.has_run_program || input.size.is_untried(1)
        } else {
            size > 1 && (is_risky || input.size.is_slow())
        }
    }

    /// Returns whether a failed call might succeed in parts. Unlike a program, an SDK hides batches from user code.
    pub(super) fn may_pass_in_parts(&self, call: &Call, failure: &Failure) -> bool {
        let is_limit = matches!(failure.kind, FailureKind::Deadline | FailureKind::Memory | FailureKind::OutputLimit);
        call.size() > 1 && (is_limit || self.plan.is_program())
    }

    /// Returns whether a call would begin with a flush, so that it can be undone.
    pub(super) fn needs_flush_before(&mut self, node: NodeId, call: &Call) -> bool {
        self.careful_since.is_none() && self.unflushed_items > 0 && self.needs_undo(node, call)
    }

    pub(super) async fn flush_changes(&mut self) -> Result<(), TaskError> {
        if self.unflushed_items > 0 {
            self.pre_barrier().await?;
            self.flush().await?;
        }
        Ok(())
    }

    /// Takes over the timers that a guest holds, if firing them together is risky. The Rust SDK's windows keep theirs
    /// until a flush, and would all fire in the call that delivers the watermark, which cannot be divided.
    pub(crate) async fn collect_timers(&mut self, node: NodeId, upto: EventTime) -> Result<(), TaskError> {
        if !self.kept_watermarks.contains_key(&node) || self.plan.is_program() {
            return Ok(());
        }

        let is_cheap_and_last = upto == EventTime::MAX && self.unflushed_items <= CHEAP_FLUSH_ITEMS_MAX;
        let size = &self.input(node, InputKind::Timers).size;
        if size.is_reduced() || size.is_slow() || (is_cheap_and_last && size.is_untried(1)) {
            Box::pin(self.flush_changes()).await?;
        }
        Ok(())
    }

    async fn call_undoably(&mut self, node: NodeId, call: &Call) -> Result<Outcome, TaskError> {
        self.flush_changes().await?;
        self.host().hold(Journal::new(false));
        let result = self.make(node, call).await;
        self.count(Some(node));
        let polled = match result {
            Ok(polled) => polled,
            Err(error) => return Box::pin(self.prepare_retry(node, call, error)).await,
        };

        self.note_success(node, call);
        for (emitter, port, batch) in self.host().release().await? {
            let emitted = self.host().outlet.emit(emitter, port, batch).await;
            if let Err(TaskError::Failed(failure)) = emitted {
                return Err(failure.in_operator(&self.plan.operator(node).name).into());
            }
            emitted?;
        }
        Ok(Outcome::Done(polled))
    }

    /// Undoes a failed call if repeating it can help, and otherwise fails the task.
    async fn prepare_retry(&mut self, node: NodeId, call: &Call, error: GuestError) -> Result<Outcome, TaskError> {
        let (error, is_in_user_code) = self.failed_in(error);
        let TaskError::Failed(failure) = error else { return Err(error) };

        // The source explains a row that cannot be decoded. The host's limit on held effects depends on the batch, too.
        let is_undecodable = self.host().rejected.stopped_at.is_some();
        let depends_on_batch = (is_in_user_code && !is_undecodable) || failure.kind == FailureKind::OutputLimit;
        let is_retried = depends_on_batch && (self.plan.is_program() || self.may_pass_in_parts(call, &failure));
        if !is_retried {
            self.shared.suspects_record.store(is_in_user_code, Ordering::Relaxed);
            return Err(failure.into());
        }

        self.undo(&failure).await?;
        self.host().rejected.take();
        self.run_only(self.plan.nodes()).await?;

        if call.size() == 1 {
            self.careful_since = Some(Instant::now());
            // The search in a window compares it with other windows, so it needs several timers again.
            self.batching.inputs.remove(&(node, InputKind::Timers));
        }
        Ok(Outcome::Undone(Box::new(failure)))
    }
}
