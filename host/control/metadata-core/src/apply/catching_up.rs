//! Brings a state that was restored from a backup up to date.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_types::{TenantId, Timestamp};

use super::bundles::check_bundle;
use crate::command::{Applied, CatchUp};
use crate::limits::{
    BUNDLES_PER_TENANT_MAX, CATALOG_BYTES_MAX, JOB_BYTES_MAX, STREAMS_MAX, UNFINISHED_BYTES_PER_TENANT_MAX,
    UNFINISHED_JOBS_PER_TENANT_MAX,
};
use crate::record::{BundleRecord, JobRecord, blobs_of};
use crate::rejection::{Rejection, check_at_most, check_size};
use crate::state::MetadataState;

impl MetadataState {
    pub(super) fn catch_up(&mut self, step: CatchUp) -> Result<Applied, Rejection> {
        match step {
            CatchUp::Job { tenant, record } => self.replace_job(&tenant, *record),
            CatchUp::Tenant { tenant, added_at, is_suspended, streams, bundles } => {
                // Changes a copy, so that a refusal leaves the state as it was.
                let mut state = self.clone();
                if state.find_tenant(&tenant, added_at)? {
                    check_at_most("the number of streams", streams.len(), STREAMS_MAX)?;
                    let record = state.record_mut(tenant.clone())?;
                    record.streams = streams;
                    record.is_suspended |= is_suspended;
                    state.list_bundles(&tenant, bundles)?;
                }
                *self = state;
                Ok(Applied::done())
            }
            CatchUp::Catalog { tenant, catalog } => self.change_record(tenant, |record| {
                check_size("the catalog", catalog.json.len() as u64, CATALOG_BYTES_MAX)?;
                if catalog.revision > record.catalog.revision {
                    record.catalog = catalog;
                }
                Ok(())
            }),
            CatchUp::Epoch(epoch) if epoch <= self.epoch => Ok(Applied::nothing()),
            CatchUp::Epoch(epoch) => {
                self.epoch = epoch;
                Ok(Applied::done())
            }
            CatchUp::Revision(revision) if revision <= self.revision => Ok(Applied::nothing()),
            CatchUp::Revision(revision) => {
                self.revision = revision;
                Ok(Applied::done())
            }
        }
    }

    /// Returns whether the tenant that was added at that time is now in the state.
    fn find_tenant(&mut self, tenant: &TenantId, added_at: Timestamp) -> Result<bool, Rejection> {
        match self.tenant(tenant) {
            _ if *tenant == TenantId::default_tenant() => return Ok(true),
            Some(own) if own.added_at >= added_at => return Ok(own.added_at == added_at),
            Some(_) => {
                // The purge has deleted its blobs.
                let purged = self.tenants.remove(tenant).unwrap_or_default();
                for job in purged.jobs.keys() {
                    self.owners.remove(&(*job, tenant.clone()));
                }
                let _ = self.remove_tenant(tenant.clone(), Some(added_at))?;
            }
            None if self.removed.iter().any(|removed| removed.name == *tenant && removed.removed_at >= added_at) => {
                return Ok(false);
            }
            None => {}
        }
        // The name was free again, so an earlier tenant had been purged.
        if self.has_leftovers(tenant) {
            let _ = self.change_removed(tenant.clone(), |removed| removed.is_purged = true)?;
        }
        let _ = self.add_tenant(tenant.clone(), added_at, BTreeMap::new())?;
        self.record_mut(tenant.clone())?.is_suspended = true;
        Ok(true)
    }

    /// Adds bundles whose blobs are stored already, as many as a tenant can have.
    fn list_bundles(&mut self, tenant: &TenantId, bundles: Vec<Arc<BundleRecord>>) -> Result<(), Rejection> {
        for bundle in bundles {
            check_bundle(&bundle)?;
            let state = Arc::make_mut(self.tenants.get_or_default(tenant));
            if state.bundles.len() < BUNDLES_PER_TENANT_MAX {
                blobs_of(tenant, &bundle.id, &bundle.components).for_each(|blob| _ = state.condemned.remove(&blob));
                state.bundles.entry(bundle.id.clone()).or_insert(bundle);
            }
        }
        check_at_most("the number of tenants", self.tenants.len(), self.tenants_max())
    }

    /// Quotas and suspensions do not apply: the job was accepted before.
    fn replace_job(&mut self, tenant: &TenantId, record: JobRecord) -> Result<Applied, Rejection> {
        let id = record.submission.id;
        if !self.knows_tenant(tenant) {
            return Err(Rejection::NoSuchTenant(tenant.clone()));
        }
        if record.status.is_terminal() || record.details.is_some() {
            return Err(Rejection::JobEnded { job: id, status: record.status });
        }
        let is_whole = record.checkpoints_hold() && record.status_times.contains_key(&record.status);
        if !is_whole || self.owner_of(id).is_some_and(|owner| owner != tenant) {
            return Err(Rejection::JobExists(id));
        }
        check_size("the job's arguments, settings and graphs", record.bytes(), JOB_BYTES_MAX)?;
        let tenants = self.tenants.len() + usize::from(!self.tenants.contains_key(tenant));
        check_at_most("the number of tenants", tenants, self.tenants_max())?;

        // Changes a copy, so that a refusal leaves the state as it was.
        let mut state = self.tenants.get(tenant).map(|state| (**state).clone()).unwrap_or_default();
        let mut unused = Vec::new();
        match state.jobs.remove(&id) {
            // A later job has the id of one that had ended.
            Some(old) if old.status.is_terminal() => {
                state.history.retain(|_, ended| *ended != id);
                state.history_bytes -= old.bytes();
            }
            Some(old) => {
                state.unfinished_bytes -= old.bytes();
                unused.extend(blobs_of(tenant, &old.submission.bundle, &old.components));
            }
            None => {}
        }
        // A blob that was about to be deleted at the time of the backup may have been uploaded again.
        for blob in blobs_of(tenant, &record.submission.bundle, &record.components) {
            state.condemned.remove(&blob);
        }
        state.unfinished_bytes += record.bytes();
        state.jobs.insert(id, Arc::new(record));
        check_size("all jobs that have not ended", state.unfinished_bytes, UNFINISHED_BYTES_PER_TENANT_MAX)?;
        check_at_most("the number of unfinished jobs", state.unfinished_count(), UNFINISHED_JOBS_PER_TENANT_MAX)?;
        let condemned = state.release(tenant, unused);
        self.tenants.insert(tenant.clone(), Arc::new(state));
        self.owners.insert((id, tenant.clone()), ());
        Ok(Applied { condemned, ..Applied::done() })
    }
}
