//! Enforces the quota `requests`. A tenant can save up the requests of one second, and a rejected request costs nothing.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use millrace_types::TenantId;

const PERIOD: Duration = Duration::from_secs(1);

/// For each tenant with a quota, the time at which that has paid for its requests so far.
#[derive(Default)]
pub(crate) struct RequestRates(Mutex<BTreeMap<TenantId, Instant>>);

impl RequestRates {
    /// Counts a request, unless it exceeds the rate.
    pub(crate) fn admit(&self, tenant: &TenantId, per_second: u64, now: Instant) -> bool {
        let Some(cost) = PERIOD.checked_div(u32::try_from(per_second).unwrap_or(u32::MAX)) else { return false };

        let mut tenants = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let paid_at = tenants.entry(tenant.clone()).or_insert(now);
        let next = now.max(*paid_at) + cost;
        if next > now + PERIOD {
            return false;
        }

        *paid_at = next;
        true
    }

    pub(crate) fn forget(&self, tenant: &TenantId) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(tenant);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn each_tenant_gets_its_rate_and_saves_up_at_most_one_second() {
        let rates = RequestRates::default();
        let start = Instant::now();
        let admitted = |tenant: &str, per_second, at_ms| {
            let tenant = TenantId::new(tenant).unwrap();
            (0..100).filter(|_| rates.admit(&tenant, per_second, start + Duration::from_millis(at_ms))).count()
        };

        assert_eq!(admitted("a", 10, 0), 10);
        assert_eq!(admitted("a", 10, 350), 3);
        assert_eq!(admitted("a", 10, 60_000), 10);
        assert_eq!(admitted("b", 1, 0), 1);
        assert_eq!(admitted("b", 1, 1_000), 1);
        assert_eq!(admitted("c", 0, 0), 0);
        assert_eq!(admitted("d", u64::MAX, 0), 100);
    }
}
