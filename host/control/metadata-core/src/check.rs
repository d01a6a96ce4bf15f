//! Checks the invariants of a state. Called on every state that is restored from a disk or a peer, and by the tests.

use std::collections::BTreeSet;

use millrace_types::{JobId, TenantId};

use crate::limits::{
    BUNDLES_PER_TENANT_MAX, HISTORY_BYTES_PER_TENANT_MAX, HISTORY_JOBS_PER_TENANT_MAX, TENANTS_MAX,
    UNFINISHED_BYTES_PER_TENANT_MAX, UNFINISHED_JOBS_PER_TENANT_MAX, UPLOADS_PER_TENANT_MAX,
};
use crate::state::{MetadataState, TenantState};

impl MetadataState {
    /// Checks the invariants.
    ///
    /// # Errors
    /// Which invariant is broken, and for which tenant.
    pub fn check(&self) -> Result<(), String> {
        if let Some((_, token)) = self.tokens().find(|(_, token)| !self.knows_tenant(&token.tenant)) {
            return Err(format!("a token of {}, a tenant that was not added", token.tenant));
        }
        if self.tenants.len() > TENANTS_MAX {
            return Err(format!("{} tenants", self.tenants.len()));
        }
        for (id, tenant) in self.tenants.iter() {
            tenant.check(id).map_err(|broken| format!("tenant {id}: {broken}"))?;
            if let Some((upload, _)) = tenant.uploads.last_key_value()
                && upload.0 >= self.next_upload
            {
                return Err(format!("tenant {id}: upload {upload} has an id that was never issued"));
            }
        }
        Ok(())
    }
}

impl TenantState {
    fn check(&self, tenant: &TenantId) -> Result<(), String> {
        let hold = |holds: bool, promise: &str| if holds { Ok(()) } else { Err(promise.to_owned()) };
        hold(!self.is_empty(), "it owns nothing")?;
        hold(self.bundles.iter().all(|(id, bundle)| *id == bundle.id), "a bundle is stored under the wrong id")?;
        hold(self.jobs.iter().all(|(id, job)| *id == job.submission.id), "a job is stored under the wrong id")?;
        hold(self.needed_blobs(tenant).is_disjoint(&self.condemned), "a condemned blob is needed")?;
        let blobs = self.uploads.values().flatten().chain(&self.condemned);
        hold(blobs.into_iter().all(|blob| blob.tenant == *tenant), "a blob of another tenant")?;

        let ended = self.jobs.values().filter(|job| job.status.is_terminal());
        let ended: BTreeSet<JobId> = ended.map(|job| job.submission.id).collect();
        let remembered: BTreeSet<JobId> = self.history.values().copied().collect();
        hold(ended == remembered && remembered.len() == self.history.len(), "the history and ended jobs differ")?;
        hold(self.history.keys().all(|place| *place < self.next_ended), "a history position was never issued")?;
        hold(self.jobs.values().all(|job| job.status_times.contains_key(&job.status)), "a job's status has no time")?;
        hold(
            self.jobs.values().all(|job| job.details.is_none() || job.status.is_terminal()),
            "a job was archived before it ended",
        )?;
        hold(self.jobs.values().all(|job| job.checkpoints_hold()), "a job's checkpoints are not in order")?;
        let bytes = |terminal: bool| -> u64 {
            self.jobs.values().filter(|job| job.status.is_terminal() == terminal).map(|job| job.bytes()).sum()
        };
        hold(bytes(false) == self.unfinished_bytes, "the unfinished jobs' bytes are miscounted")?;
        hold(bytes(true) == self.history_bytes, "the history's bytes are miscounted")?;

        hold(self.bundles.len() <= BUNDLES_PER_TENANT_MAX, "too many bundles")?;
        hold(self.uploads.len() <= UPLOADS_PER_TENANT_MAX, "too many uploads")?;
        hold(self.unfinished_count() <= UNFINISHED_JOBS_PER_TENANT_MAX, "too many unfinished jobs")?;
        hold(self.unfinished_bytes <= UNFINISHED_BYTES_PER_TENANT_MAX, "too large unfinished jobs")?;
        hold(self.history.len() <= HISTORY_JOBS_PER_TENANT_MAX, "too long a history")?;
        hold(self.history_bytes <= HISTORY_BYTES_PER_TENANT_MAX, "too large a history")
    }
}
