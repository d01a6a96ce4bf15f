//! Makes a tentative call: it takes effect only if the caller says so.
//!
//! Invariant: before such a call, the host has all state, so the instance can be given up.

use millrace_sandbox::Polled;
use millrace_state::EntryKeys;
use millrace_types::{Failure, FailureKind, NodeId};
use tokio::time::Instant;

use super::GuestSegment;
use super::call::Call;
use crate::run::rejected::Skippable;
use crate::run::shared::TaskError;

/// A call that has failed in user code, and was undone.
pub(super) struct Undone {
    pub failure: Failure,
    /// Whether the instance had lacked a service or memory, so that its input may be innocent.
    pub has_met_outage: bool,
    /// Whether it has emitted too much, or too long a row.
    pub is_too_large: bool,
    /// The state that the call has read, if that was noted.
    pub read: EntryKeys,
    pub skippable: Skippable,
}

impl GuestSegment {
    /// Makes sure that a usable instance runs just these operators.
    pub(super) async fn run_only(&mut self, nodes: Vec<NodeId>) -> Result<(), TaskError> {
        if self.opened == nodes {
            return self.wake().await;
        }
        self.opened = nodes;
        Box::pin(self.reopen()).await
    }

    /// Like [`Self::run_only`], and the instance is new: no earlier call has left anything in its memory.
    pub(super) async fn run_anew(&mut self, nodes: Vec<NodeId>) -> Result<(), TaskError> {
        self.opened.clear();
        self.run_only(nodes).await
    }

    /// Makes a call while the host holds its effects back. If it succeeds, the caller has to release or undo them.
    pub(super) async fn try_call(
        &mut self,
        node: NodeId,
        call: &Call,
    ) -> Result<Result<Option<Polled>, Undone>, TaskError> {
        self.set_care().await?;
        let result = match self.make(node, call).await {
            // An operator may have put off some of the work.
            Ok(polled) => self.instance().pre_barrier().await.map(|()| polled),
            failed => failed,
        };
        self.count(Some(node));
        let skippable = std::mem::take(&mut self.host().rejected.on_failure);
        let is_too_long = match &result {
            Err(error) => self.instance().was_row_too_long(error).await,
            Ok(_) => false,
        };
        let mut failure = match result.map_err(|error| self.failed_in(error)) {
            Ok(polled) => return Ok(Ok(polled)),
            Err((TaskError::Failed(failure), true)) => failure,
            Err((error, _)) => return Err(error),
        };
        if let Some((_, reason)) = self.stopped_at() {
            failure.message = format!("the record cannot be decoded: {reason}");
        }
        let is_too_large = is_too_long || failure.kind == FailureKind::OutputLimit;
        self.careful_since = Some(Instant::now());
        let has_met_outage = self.instance().has_met_outage();
        let read = self.undo(&failure).await?;
        Ok(Err(Undone { failure, has_met_outage, is_too_large, read, skippable }))
    }

    /// Makes a call after [`SegmentHost::hold`], and undoes it. Returns how it has failed, if it has.
    ///
    /// [`SegmentHost::hold`]: crate::run::host::SegmentHost::hold
    pub(super) async fn experiment(
        &mut self,
        node: NodeId,
        call: &Call,
        first: &Failure,
    ) -> Result<Option<Failure>, TaskError> {
        match self.try_call(node, call).await? {
            Ok(_) => self.undo(first).await.map(|_| None),
            Err(undone) if undone.has_met_outage => Err(undone.failure.into()),
            Err(undone) => Ok(Some(undone.failure)),
        }
    }

    /// Undoes a call. If that is impossible, the task fails as `failure` says.
    pub(super) async fn undo(&mut self, failure: &Failure) -> Result<EntryKeys, TaskError> {
        self.opened.clear();
        let remedy =
            "fix the code: the record cannot be skipped, because the failed call changed too much state to be undone";
        let read = self.host().undo().await?.ok_or_else(|| failure.clone().with_remedy(remedy))?;
        self.shared.take_turns().await;
        Ok(read)
    }
}
