//! Ended jobs: how many are kept, and for how long.

use std::collections::BTreeSet;
use std::sync::Arc;

use millrace_types::{JobId, TenantId, Timestamp};

use crate::access::expired_until;
use crate::command::Applied;
use crate::limits::{HISTORY_BYTES_PER_TENANT_MAX, HISTORY_JOBS_PER_TENANT_MAX};
use crate::record::JobRetention;
use crate::state::{MetadataState, TenantState};

impl TenantState {
    /// Adds a job that has ended.
    pub(super) fn remember(&mut self, job: JobId, bytes: u64) {
        self.history.insert(self.next_ended, job);
        self.next_ended += 1;
        self.history_bytes += bytes;
    }

    fn move_to_end(&mut self, jobs: &BTreeSet<JobId>) {
        let moved: Vec<_> = self.history.extract_if(.., |_, job| jobs.contains(job)).collect();
        moved.into_iter().for_each(|(_, job)| self.remember(job, 0));
    }

    /// Removes the jobs that ended first until the history is within its limits.
    pub(super) fn trim_history(&mut self, tenant: &TenantId) -> Vec<(TenantId, JobId)> {
        let mut expired = Vec::new();
        while self.history.len() > HISTORY_JOBS_PER_TENANT_MAX || self.history_bytes > HISTORY_BYTES_PER_TENANT_MAX {
            let Some((&ended, _)) = self.history.first_key_value() else { break };
            expired.extend(self.forget(ended).map(|job| (tenant.clone(), job)));
        }
        expired
    }

    /// Removes all ended jobs.
    pub(super) fn forget_history(&mut self, tenant: &TenantId) -> Vec<(TenantId, JobId)> {
        let ended: Vec<u64> = self.history.keys().copied().collect();
        ended.into_iter().filter_map(|ended| self.forget(ended)).map(|job| (tenant.clone(), job)).collect()
    }

    fn forget(&mut self, ended: u64) -> Option<JobId> {
        let id = self.history.remove(&ended)?;
        if let Some(job) = self.jobs.remove(&id) {
            self.history_bytes -= job.bytes();
        }
        Some(id)
    }

    /// Returns the positions in the history of jobs that exceed the retention.
    fn beyond(&self, expired_until: Option<Timestamp>, retention: JobRetention) -> Vec<u64> {
        let excess = self.history.len().saturating_sub(retention.capacity_per_tenant as usize);
        let is_old = |id: &JobId| {
            let ended_at = self.jobs.get(id).and_then(|job| job.ended_at());
            ended_at.is_some_and(|at| Some(at) <= expired_until)
        };
        let history = self.history.iter().enumerate();
        history.filter(|(place, (_, id))| *place < excess || is_old(id)).map(|(_, (&ended, _))| ended).collect()
    }
}

impl MetadataState {
    pub(super) fn expire_jobs(
        &mut self,
        now: Timestamp,
        retention: JobRetention,
        needed: &BTreeSet<JobId>,
        only: Option<TenantId>,
    ) -> Applied {
        let tenants: Vec<TenantId> = match only {
            Some(tenant) => vec![tenant],
            None => {
                self.tenants.iter().filter(|(_, state)| !state.history.is_empty()).map(|(id, _)| id.clone()).collect()
            }
        };

        let mut expired = Vec::new();
        let has_clocks = self.spares_jobs();
        for id in &tenants {
            let Some(tenant) = self.tenants.get(id) else { continue };
            let record = self.records.get(id).filter(|_| has_clocks).map(Arc::as_ref);
            let beyond = tenant.beyond(expired_until(record, now, retention.expiration_ms), retention);

            let is_affected = !beyond.is_empty() || tenant.history.values().any(|job| needed.contains(job));
            if is_affected && let Some(tenant) = self.tenant_mut(id) {
                // Their new positions are not among those beyond the retention.
                tenant.move_to_end(needed);
                expired
                    .extend(beyond.into_iter().filter_map(|ended| tenant.forget(ended)).map(|job| (id.clone(), job)));
                self.forget_if_empty(id);
            }
        }

        if expired.is_empty() && needed.is_empty() {
            return Applied::nothing();
        }
        Applied { expired, ..Applied::done() }
    }
}
