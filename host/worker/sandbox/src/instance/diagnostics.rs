//! The optional interfaces of an instance that runs operators (`sdk/wit/diagnostics`).

use millrace_types::{NodeId, SandboxLimits};

use super::{Care, OperatorInstance, failures};
use crate::bindings::diagnostics::exports::millrace::diagnostics::caches;
use crate::error::{GuestError, GuestErrorKind};
use crate::host::OperatorHost;
use crate::stored_state::StoredState;

/// Above this, a cache's own index would not find room in 32 bits of addresses.
const CACHE_BYTES_MAX: u64 = 1 << 30;
/// What a small instance keeps for its batches and results.
const WORKING_BYTES: u64 = 48 << 20;

/// The bridge's cache stops growing when the instance has used this fraction of its memory.
const GROWING_MEMORY_DIVISOR: u64 = 3;

/// A cache of the bridge, which cannot see how much memory its decoded values take.
pub(super) struct GrowingCache {
    exports: caches::Guest,
    memory_bytes_max: u64,
}

/// Returns up to half of an instance's memory. If its tenant has a limit, that could be the memory of other instances, and so
/// it is at most the `usual` size.
fn cache_bytes(limits: &SandboxLimits, usual: u32) -> u32 {
    let memory = limits.memory_bytes_max;
    let most = if limits.tenant_memory_bytes_max < u64::MAX { usual.into() } else { CACHE_BYTES_MAX };
    memory.saturating_sub(WORKING_BYTES).clamp(memory / 8, memory / 2).min(most) as u32
}

impl<H: OperatorHost> OperatorInstance<H> {
    pub(super) async fn limit_caches(
        &mut self,
        caches: caches::Guest,
        limits: &SandboxLimits,
        usual_bytes: u32,
    ) -> Result<(), GuestError> {
        self.set_cache_limit(&caches, cache_bytes(limits, usual_bytes)).await?;
        if self.stored_state.is_some() {
            let memory_bytes_max = limits.memory_bytes_max / GROWING_MEMORY_DIVISOR;
            self.growing_cache = Some(GrowingCache { exports: caches, memory_bytes_max });
        }
        Ok(())
    }

    /// Tells the bridge, once, that its cache has to stop growing.
    pub(super) async fn watch_cache(&mut self) -> Result<(), GuestError> {
        let memory_bytes = self.memory_bytes();
        match self.growing_cache.take_if(|cache| memory_bytes > cache.memory_bytes_max) {
            Some(cache) => self.set_cache_limit(&cache.exports, 0).await,
            None => Ok(()),
        }
    }

    async fn set_cache_limit(&mut self, caches: &caches::Guest, bytes: u32) -> Result<(), GuestError> {
        let started = self.guest.begin("set-limit", None)?;
        let outcome = started.run_boxed(Box::pin(caches.call_set_limit(&mut self.guest.store, bytes))).await;
        self.end(outcome.map(|done| done.map(Ok)))
    }

    /// Tells the operators how much care to take, if they can be told.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn set_care(&mut self, care: Care) -> Result<(), GuestError> {
        let Some(failures) = self.failures.as_ref().filter(|_| care != self.care) else { return Ok(()) };
        self.care = care;
        let started = self.guest.begin("set-care", None)?;
        let outcome = started.run_boxed(Box::pin(failures.call_set_care(&mut self.guest.store, care))).await;
        self.end(outcome.map(|done| done.map(Ok)))
    }

    /// Gives a node the records back that one of its ports has deferred.
    ///
    /// # Errors
    /// See [`OperatorInstance::process`].
    pub async fn complete_rows(&mut self, node: NodeId, port: u32, batch: &[u8]) -> Result<(), GuestError> {
        let Some(failures) = &self.failures else {
            return Err(self
                .guest
                .reject(GuestErrorKind::Contract, format!("node {node} has emitted on an unknown port")));
        };
        let started = self.guest.begin("complete-rows", Some(node))?;
        let outcome =
            started.run_boxed(Box::pin(failures.call_complete_rows(&mut self.guest.store, node.0, port, batch))).await;
        self.end(outcome)
    }

    /// Returns whether the guest says that the last call has failed for the length of a row.
    pub async fn was_row_too_long(&mut self, error: &GuestError) -> bool {
        let Some(failures) = self.failures.as_ref().filter(|_| error.kind == GuestErrorKind::Returned) else {
            return false;
        };
        self.guest.revive();
        let Ok(started) = self.guest.begin("last-cause", None) else { return false };
        // Without `end`, the instance stays discarded.
        let cause = started.run_boxed(Box::pin(failures.call_last_cause(&mut self.guest.store))).await;
        matches!(cause, Ok(Ok(failures::Cause::RowTooLong)))
    }

    /// Returns the interface `stored-state`, if the component has it.
    pub fn stored_state(&mut self) -> Option<StoredState<'_>> {
        Some(StoredState { guest: &mut self.guest, exports: self.stored_state.as_ref()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caches_leave_room_for_batches_and_for_other_instances() {
        for (memory, tenant, expected) in
            [(32, u64::MAX, 4), (64, u64::MAX, 16), (256, u64::MAX, 128), (256, 1 << 30, 32)]
        {
            let limits = SandboxLimits {
                memory_bytes_max: memory << 20,
                tenant_memory_bytes_max: tenant,
                ..SandboxLimits::default()
            };
            assert_eq!(cache_bytes(&limits, 32 << 20), expected << 20);
        }
    }
}
