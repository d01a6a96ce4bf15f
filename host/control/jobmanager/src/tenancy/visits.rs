//! Tells a background loop which tenants have changed or are due, so that it never has to look at all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use millrace_metadata_core::MetadataState;
use millrace_types::TenantId;
use tokio::time::Instant;

/// Longer delays are shortened to this. They derive from users' retention times, and could overflow an [`Instant`].
const DELAY_MAX: Duration = Duration::from_secs(30 * 86_400);

/// The time at which each tenant is next due.
#[derive(Default)]
pub(crate) struct Schedule {
    by_tenant: BTreeMap<TenantId, Instant>,
    by_time: BTreeSet<(Instant, TenantId)>,
}

impl Schedule {
    /// Makes a tenant due after a delay, unless it is due earlier.
    pub(crate) fn add(&mut self, tenant: &TenantId, delay: Duration) {
        let at = Instant::now() + delay.min(DELAY_MAX);
        if self.by_tenant.get(tenant).is_some_and(|known| *known <= at) {
            return;
        }

        if let Some(later) = self.by_tenant.insert(tenant.clone(), at) {
            self.by_time.remove(&(later, tenant.clone()));
        }
        self.by_time.insert((at, tenant.clone()));
    }

    /// Removes the tenant that has been due for the longest time.
    pub(crate) fn pop_due(&mut self) -> Option<TenantId> {
        if self.by_time.first()?.0 > Instant::now() {
            return None;
        }

        let (_, tenant) = self.by_time.pop_first()?;
        self.by_tenant.remove(&tenant);
        Some(tenant)
    }
}

/// The tenants that one loop has to visit.
#[derive(Default)]
pub(crate) struct Visits {
    seen: Option<Arc<MetadataState>>,
    schedule: Schedule,
}

impl Visits {
    /// Returns the tenants that are due or have changed since the last call. The first call returns all tenants.
    pub(crate) fn take(&mut self, state: &Arc<MetadataState>) -> BTreeSet<TenantId> {
        let mut tenants = match self.seen.replace(Arc::clone(state)) {
            Some(earlier) => state.changed_tenants(&earlier),
            None => state.all_tenants(),
        };
        while let Some(tenant) = self.schedule.pop_due() {
            tenants.insert(tenant);
        }
        tenants
    }

    /// Asks for another visit, even if the tenant does not change.
    pub(crate) fn again_in(&mut self, tenant: &TenantId, delay: Duration) {
        self.schedule.add(tenant, delay);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_unchanged_tenant_is_visited_at_the_start_and_at_its_earliest_deadline() {
        let state = Arc::default();
        let mut visits = Visits::default();
        for seconds in [u64::MAX, 4, 2, 3] {
            visits.again_in(&TenantId::default_tenant(), Duration::from_secs(seconds));
        }

        for expected in [1, 0, 1, 0, 0] {
            assert_eq!(visits.take(&state).len(), expected);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
    }
}
