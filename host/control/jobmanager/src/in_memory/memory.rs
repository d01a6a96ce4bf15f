//! Counts the memory that runs take outside their instances: their state, and the rows between their operators.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use millrace_types::{TenantId, format_bytes};

/// The limit of one run.
const BYTES_MAX: u64 = 256 * 1024 * 1024;

/// The bytes that the running queries and tests of each tenant take.
#[derive(Default)]
pub(crate) struct TenantMemory(Mutex<BTreeMap<TenantId, Arc<AtomicU64>>>);

impl TenantMemory {
    pub(crate) fn for_run(&self, tenant: &TenantId, quota: Option<u64>) -> Arc<RunMemory> {
        let mut tenants = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tenants.retain(|_, bytes| Arc::strong_count(bytes) > 1);
        let tenant_bytes = Arc::clone(tenants.entry(tenant.clone()).or_default());
        Arc::new(RunMemory { own_bytes: AtomicU64::new(0), tenant_bytes, quota })
    }
}

pub(crate) struct RunMemory {
    own_bytes: AtomicU64,
    tenant_bytes: Arc<AtomicU64>,
    quota: Option<u64>,
}

impl RunMemory {
    /// Returns the account of a run that does not count against its tenant's quota.
    pub(crate) fn with_limit(bytes_max: u64) -> Arc<Self> {
        Arc::new(Self { own_bytes: AtomicU64::new(0), tenant_bytes: Arc::default(), quota: Some(bytes_max) })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.own_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add(&self, bytes: u64) {
        self.own_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.tenant_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn remove(&self, bytes: u64) {
        self.own_bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.tenant_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Describes the limit that is exceeded, if any.
    pub(crate) fn exceeded_limit(&self) -> Option<String> {
        let own_bytes_max = self.quota.unwrap_or(BYTES_MAX).min(BYTES_MAX);
        if self.bytes() > own_bytes_max {
            return Some(format_bytes(own_bytes_max));
        }

        let quota = self.quota?;
        let is_over_quota = self.tenant_bytes.load(Ordering::Relaxed) > quota;
        is_over_quota.then(|| format!("{}, together with the tenant's other queries", format_bytes(quota)))
    }
}

impl Drop for RunMemory {
    fn drop(&mut self) {
        self.remove(self.bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_running_queries_of_a_tenant_share_its_quota() {
        let memory = TenantMemory::default();
        let [first, second] = [(); 2].map(|()| memory.for_run(&TenantId::default_tenant(), Some(100)));
        first.add(60);
        second.add(60);
        assert!(second.exceeded_limit().is_some());

        drop(first);
        assert_eq!(second.exceeded_limit(), None);
    }
}
