//! Closes the instance of an idle segment, and opens another one for its next call (`docs/decisions/125-resting-tasks.md`).
//!
//! Invariant: the host has all state and timers of a resting segment, so barriers pass it without a call.

use std::sync::Arc;

use millrace_protocol::TaskGauge;
use millrace_sandbox::OperatorInstance;
use rand::RngExt;
use tokio::time::Instant;

use super::GuestSegment;
use crate::log::Level;
use crate::open_instances::Opening;
use crate::run::host::SegmentHost;
use crate::run::shared::TaskError;

/// When `GuestPlan::discard` is set, the instance is discarded after one in this many calls, on average.
const DISCARD_ONE_IN: u32 = 3;

const FIRST_REST: &str = "the task is idle, so it rests: its Wasm instance is closed until the next record or timer. \
    State is kept, but ordinary variables start over";

/// Where the host side of a segment is.
pub(super) enum Body {
    Open(Box<OperatorInstance<SegmentHost>>),
    Resting {
        host: Box<SegmentHost>,
        /// The memory of the last instance.
        memory_bytes: u64,
    },
}

impl GuestSegment {
    pub(super) fn is_resting(&self) -> bool {
        matches!(self.body, Some(Body::Resting { .. }))
    }

    /// Returns when the segment should rest, unless it gets work before.
    pub(crate) fn rest_deadline(&self) -> Option<Instant> {
        self.plan.open_instances.rest_deadline(self.may_rest.as_ref()?)
    }

    /// Restarts the idle time.
    pub(super) fn note_use(&self) {
        if let (Some(entry), Some(Body::Open(instance))) = (&self.may_rest, &self.body) {
            entry.note_use(instance.memory_bytes());
        }
    }

    /// Closes the instance. The caller has to pass on what it has emitted on the way.
    pub(crate) async fn rest(&mut self) -> Result<(), TaskError> {
        if !std::mem::replace(&mut self.has_rested, true) {
            self.shared.line(Level::Info, "", FIRST_REST);
        }
        self.close_instance().await
    }

    async fn close_instance(&mut self) -> Result<(), TaskError> {
        self.pre_barrier().await?;
        self.flush().await?;

        let memory_bytes = self.instance().memory_bytes();
        self.body = Some(Body::Resting { host: self.take_host(), memory_bytes });
        self.may_rest = None;

        self.shared.metrics.adjust(TaskGauge::RestingInstances, 0, 1);
        // Memory is billed by this gauge.
        if let Some(operator) = self.first().and_then(|first| self.shared.metrics.operator(first)) {
            operator.memory(0);
        }
        Ok(())
    }

    /// Makes sure that the segment has an instance.
    pub(super) async fn wake(&mut self) -> Result<(), TaskError> {
        if self.is_resting() { Box::pin(self.reopen()).await } else { Ok(()) }
    }

    /// Opens another instance in place of the present one, which must have flushed, or of none.
    pub(super) async fn reopen(&mut self) -> Result<(), TaskError> {
        let Some(Body::Resting { memory_bytes, .. }) = self.body else {
            let host = self.take_host();
            return self.replace(host).await;
        };

        self.shared.metrics.adjust(TaskGauge::RestingInstances, 1, 0);
        let host = self.take_host();
        self.open_in_turn(host, Some(memory_bytes)).await
    }

    /// Opens an instance for a segment that holds no room for one.
    pub(super) async fn open_in_turn(
        &mut self,
        host: Box<SegmentHost>,
        earlier_memory_bytes: Option<u64>,
    ) -> Result<(), TaskError> {
        let open_instances = Arc::clone(&self.plan.open_instances);
        let tenant = self.plan.component.tenant().clone();
        let limits = self.plan.spec.limits.clone();
        let job = self.shared.attempt.job;
        let state_bytes = self.shared.allowance.state_memory_bytes();

        let opening = Opening { tenant: &tenant, job, limits: &limits, state_bytes, earlier_memory_bytes };
        open_instances.open_in_turn(opening, Box::pin(self.replace(host))).await?;
        self.offer_to_rest();
        Ok(())
    }

    /// Lets the instance rest from now on, if its code allows that.
    pub(super) fn offer_to_rest(&mut self) {
        // Without checkpoints, code may rely on its variables. `--resident` asks for a program that keeps running.
        let may_rest = self.plan.is_checkpointed && !self.plan.has_resident_program();
        let task = Arc::clone(&self.shared.asked_to_rest);
        self.may_rest =
            may_rest.then(|| self.plan.open_instances.add(self.plan.component.tenant(), self.shared.attempt.job, task));
        self.note_use();
    }

    /// Lets tests show that no result depends on an instance's memory, and that every call wakes a resting segment.
    pub(super) async fn discard_at_random(&mut self) -> Result<(), TaskError> {
        let is_chosen = self.plan.discard.as_mut().is_some_and(|rng| rng.random_ratio(1, DISCARD_ONE_IN));
        if is_chosen && !self.is_resting() { Box::pin(self.close_instance()).await } else { Ok(()) }
    }
}
