//! Holds the tasks of a tenant on this TaskManager to its quotas of state, memory and processor time.
//!
//! Invariant: a task pauses only between two calls of its guests, when it holds no share of a processor.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use millrace_protocol::TenantSettings;
use millrace_sandbox::Sandbox;
use millrace_types::{Failure, FailureKind, Quota, RemedyCode, TenantId, format_bytes};
use tokio::time::Instant;

/// For how long a tenant can save up unused processor time.
const CREDIT_MAX: Duration = Duration::from_millis(500);

/// One call may add about so much state before a quota refuses it by name.
const RESTORED_BYTES_MIN: u64 = 64 * 1024 * 1024;

/// Longest pause. A task takes part in no checkpoint meanwhile.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// What all tasks of a tenant use on this TaskManager.
#[derive(Debug)]
struct Totals {
    state_memory_bytes: AtomicU64,
    state_disk_bytes: AtomicU64,
    /// When the quota will have made up for the processor time that was used.
    paid_at: Mutex<Instant>,
}

/// The totals of the tenants that have tasks here.
#[derive(Debug, Default)]
pub(crate) struct Allowances(Mutex<BTreeMap<TenantId, Weak<Totals>>>);

impl Allowances {
    /// Returns the allowance of a task.
    pub(crate) fn of(&self, tenant: &TenantId, settings: &TenantSettings, sandbox: &Sandbox) -> Allowance {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|_, totals| totals.strong_count() > 0);
        let totals = known.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| Allowance::default().totals);
        known.insert(tenant.clone(), Arc::downgrade(&totals));
        Allowance {
            totals,
            memory: settings.memory_bytes_max.map(|limit| (limit, tenant.clone(), sandbox.clone())),
            state_bytes_max: settings.state_bytes_max,
            processor_percent: settings.processor_percent,
        }
    }
}

/// The size of a segment's state and timers, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct StateSize {
    pub memory: u64,
    pub disk: u64,
}

/// The quotas of a task's tenant.
#[derive(Debug)]
pub(crate) struct Allowance {
    totals: Arc<Totals>,
    /// The quota `memory`, and where to find the memory of the tenant's guests.
    memory: Option<(u64, TenantId, Sandbox)>,
    state_bytes_max: Option<u64>,
    pub processor_percent: Option<u64>,
}

impl Default for Allowance {
    /// No quotas.
    fn default() -> Self {
        let (state_memory_bytes, state_disk_bytes) = Default::default();
        let totals = Totals { state_memory_bytes, state_disk_bytes, paid_at: Mutex::new(Instant::now()) };
        Self { totals: Arc::new(totals), memory: None, state_bytes_max: None, processor_percent: None }
    }
}

impl Allowance {
    pub(crate) fn resize(&self, before: StateSize, after: StateSize) {
        // Adding the wrapped difference subtracts where the size has shrunk.
        self.totals.state_memory_bytes.fetch_add(after.memory.wrapping_sub(before.memory), Ordering::Relaxed);
        self.totals.state_disk_bytes.fetch_add(after.disk.wrapping_sub(before.disk), Ordering::Relaxed);
    }

    /// Returns a bound for one backend in memory, well above the quotas. They are checked only after a restore.
    pub(crate) fn restored_bytes_max(&self) -> u64 {
        let quotas = self.state_bytes_max.into_iter().chain(self.memory.as_ref().map(|(limit, ..)| *limit));
        quotas.min().map_or(u64::MAX, |limit| limit.saturating_mul(2).max(RESTORED_BYTES_MIN))
    }

    /// Returns the size of the state that the tenant's tasks have in memory.
    pub(crate) fn state_memory_bytes(&self) -> u64 {
        self.totals.state_memory_bytes.load(Ordering::Relaxed)
    }

    /// Checks the tenant's state against its quotas. The error has the excess in bytes.
    pub(crate) fn check_state(&self) -> Result<(), (u64, Box<Failure>)> {
        let in_memory = self.state_memory_bytes();
        let state = in_memory + self.totals.state_disk_bytes.load(Ordering::Relaxed);
        let exceeded = |quota: Quota, limit: u64, used: u64, what: &str, remedy: &str| {
            let message = format!("{}: {what} take {} on this TaskManager", quota.reached(limit), format_bytes(used));
            let remedy = format!(
                "{remedy}give state a time to live, or ask an admin of the cluster to raise the quota and run the job \
                 again"
            );
            Failure::new(FailureKind::Quota, message).with_remedy(remedy)
        };
        if let Some(limit) = self.state_bytes_max.filter(|limit| state > *limit) {
            return Err((state - limit, Box::new(exceeded(Quota::StateBytes, limit, state, "state and timers", ""))));
        }
        let Some((limit, tenant, sandbox)) = &self.memory else { return Ok(()) };
        let used = in_memory + sandbox.memory_of(tenant);
        if used > *limit {
            let remedy = "keep state on disk with -D state.backend.type=disk, ";
            let failure = exceeded(Quota::Memory, *limit, used, "guests, state and timers", remedy);
            return Err((used - limit, Box::new(failure.recommending(RemedyCode::KeepStateOnDisk))));
        }
        Ok(())
    }

    fn paid_at(&self) -> MutexGuard<'_, Instant> {
        self.totals.paid_at.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn charge_processor(&self, ns: u64) {
        let Some(percent) = self.processor_percent else { return };
        let now = Instant::now();
        let mut paid_at = self.paid_at();
        let from = now.checked_sub(CREDIT_MAX).map_or(*paid_at, |earliest| earliest.max(*paid_at));
        *paid_at = (from + Duration::from_nanos(ns.saturating_mul(100) / percent.max(1))).min(now + PAUSE_MAX);
    }

    /// Returns until when the task has to pause, if it does.
    pub(crate) fn pause_until(&self) -> Option<Instant> {
        self.processor_percent?;
        Some(*self.paid_at()).filter(|paid_at| *paid_at > Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_tenant_pauses_in_proportion_to_the_time_that_it_has_used() {
        let allowance = Allowance { processor_percent: Some(25), ..Allowance::default() };
        tokio::time::advance(Duration::from_secs(3_600)).await;
        allowance.charge_processor(100_000_000);
        assert_eq!(allowance.pause_until(), None, "an idle tenant has some credit");
        allowance.charge_processor(100_000_000);
        assert_eq!(allowance.pause_until(), Some(Instant::now() + Duration::from_millis(300)));
    }
}
