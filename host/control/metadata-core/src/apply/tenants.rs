//! Adds and removes tenants, and sets their quotas.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_types::{ProtocolVersion, Quota, TenantId, Timestamp};

use crate::access::{RemovedTenant, TenantRecord};
use crate::command::Applied;
use crate::limits::{REMOVED_TENANTS_MAX, TENANTS_MAX};
use crate::named_jobs::NamedJobRecords;
use crate::rejection::{Rejection, check_count};
use crate::state::{MetadataState, higher};

impl MetadataState {
    pub(super) fn add_tenant(
        &mut self,
        tenant: TenantId,
        at: Timestamp,
        quotas: BTreeMap<Quota, u64>,
    ) -> Result<Applied, Rejection> {
        if self.knows_tenant(&tenant) {
            return Err(Rejection::TenantExists(tenant));
        }
        if self.has_leftovers(&tenant) {
            return Err(Rejection::TenantNotPurged(tenant));
        }
        // The default tenant gets a record whenever it needs one.
        let added = self.records.len() - usize::from(self.records.contains_key(&TenantId::default_tenant()));
        let remedy = if self.tenants_max() < TENANTS_MAX {
            "remove unused ones, or finish the cluster's upgrade, which raises the limit"
        } else {
            "remove unused ones"
        };
        check_count("tenants", added, self.tenants_max(), remedy)?;

        // A new tenant has no files to import.
        let changes = (self.version >= ProtocolVersion::NAMED_JOBS).then_some(0);
        let named_jobs = Arc::new(NamedJobRecords { changes, ..NamedJobRecords::default() });
        let record = TenantRecord { added_at: at, quotas, named_jobs, ..TenantRecord::default() };
        self.records.insert(tenant, Arc::new(record));
        Ok(Applied::done())
    }

    /// Removes a tenant and its tokens. Without a time nothing is kept of it, as older logs expect.
    pub(super) fn remove_tenant(&mut self, tenant: TenantId, at: Option<Timestamp>) -> Result<Applied, Rejection> {
        if tenant == TenantId::default_tenant() {
            return Err(Rejection::TenantStays(tenant));
        }
        let Some(usage) = self.records.get(&tenant).map(|record| record.usage.clone()) else {
            return Err(Rejection::NoSuchTenant(tenant));
        };
        let has_something =
            self.bundles(&tenant).next().is_some() || self.jobs(&tenant).any(|job| !job.status.is_terminal());
        if has_something {
            return Err(Rejection::TenantInUse(tenant));
        }
        if let Some(removed_at) = at {
            let remedy = "purge them and delete their usage";
            check_count("removed tenants", self.removed.len(), REMOVED_TENANTS_MAX, remedy)?;
            Arc::make_mut(&mut self.removed).push(RemovedTenant {
                name: tenant.clone(),
                removed_at,
                is_purged: false,
                usage,
            });
        }
        self.records.remove(&tenant);
        for digest in self.tokens.of_tenant(&tenant) {
            self.tokens.remove(digest);
        }
        // The next tenant of this name must not see the ended jobs.
        let expired = self.tenant_mut(&tenant).map_or_else(Vec::new, |state| state.forget_history(&tenant));
        self.forget_if_empty(&tenant);
        Ok(Applied { expired, ..Applied::done() })
    }

    /// Changes the removed tenants of a name, and forgets those of which nothing is left.
    pub(super) fn change_removed(
        &mut self,
        tenant: TenantId,
        change: impl Fn(&mut RemovedTenant),
    ) -> Result<Applied, Rejection> {
        let all = Arc::make_mut(&mut self.removed);
        if all.iter_mut().filter(|removed| removed.name == tenant).map(change).count() == 0 {
            return Err(Rejection::NoSuchRemovedTenant(tenant));
        }
        all.retain(|removed| !removed.is_purged || !removed.usage.months.is_empty());
        Ok(Applied::done())
    }

    /// Returns a tenant's record for a change that cannot fail.
    pub(super) fn record_mut(&mut self, tenant: TenantId) -> Result<&mut TenantRecord, Rejection> {
        if !self.knows_tenant(&tenant) {
            return Err(Rejection::NoSuchTenant(tenant));
        }
        Ok(Arc::make_mut(self.records.get_or_default(&tenant)))
    }

    pub(super) fn set_quotas(
        &mut self,
        tenant: TenantId,
        quotas: BTreeMap<Quota, Option<u64>>,
    ) -> Result<Applied, Rejection> {
        for (quota, limit) in quotas {
            let record = self.record_mut(tenant.clone())?;
            let before = match limit {
                Some(limit) => record.quotas.insert(quota, limit),
                None => record.quotas.remove(&quota),
            };
            if self.spares_jobs() && higher(before, limit) != limit {
                self.spare_jobs(&tenant, quota, before);
            }
        }
        self.record_mut(tenant).map(|_| Applied::done())
    }

    /// Lets a tenant's jobs keep a limit that is being lowered. Ended ones pass it on if they are being replaced.
    fn spare_jobs(&mut self, tenant: &TenantId, quota: Quota, limit: Option<u64>) {
        for job in self.tenant_mut(tenant).into_iter().flat_map(|state| state.jobs.values_mut()) {
            let spared = Arc::make_mut(job).spared.entry(quota).or_insert(limit);
            *spared = higher(*spared, limit);
        }
    }

    /// Fails if `count` has reached the tenant's quota.
    pub(super) fn check_quota(&self, tenant: &TenantId, quota: Quota, count: usize) -> Result<(), Rejection> {
        match self.quota(tenant, quota) {
            Some(limit) if count as u64 >= limit => Err(Rejection::OverQuota { quota, limit }),
            _ => Ok(()),
        }
    }

    /// Refuses new work of a tenant that is suspended, or was removed while its request was under way.
    pub(super) fn check_active(&self, tenant: &TenantId) -> Result<(), Rejection> {
        if self.is_suspended(tenant) {
            return Err(Rejection::TenantSuspended(tenant.clone()));
        }
        if self.has_leftovers(tenant) { Err(Rejection::NoSuchTenant(tenant.clone())) } else { Ok(()) }
    }
}
