//! Keeps the jobs of stopped mirrors in the history.
//!
//! Until a mirror is adopted, only a job's record tells which mirror a savepoint belongs to, and which columns it has excluded.
//!
//! Invariant: a job counts as resumable until a listing of the storage shows otherwise, so neither a new leader nor an
//! outage of the storage makes it expire.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use millrace_metadata_core::{BundleRecord, JobRecord, MetadataState};
use millrace_types::{JobId, ProtocolVersion, TenantId};

use crate::mirrors::plan::{APPLICATION, GRAPH_NAME_PREFIX};

/// Maximum number of a tenant's ended jobs that are kept. The rest of the history remains for other jobs.
const KEPT_JOBS_MAX: usize = 200;

/// Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct StoppedMirrors {
    /// The ended jobs that had no checkpoint or savepoint in the latest listing.
    unsaved: Arc<Mutex<BTreeMap<TenantId, BTreeSet<JobId>>>>,
}

impl StoppedMirrors {
    /// Takes note of a listing of the tenant's storage, which must have begun after `state` was read.
    pub(crate) fn note_listing(&self, state: &MetadataState, tenant: &TenantId, is_saved: impl Fn(JobId) -> bool) {
        let ended = mirror_jobs(state, tenant).into_iter().filter(|job| job.status.is_terminal());
        let jobs = ended.map(|job| job.submission.id).filter(|job| !is_saved(*job)).collect();

        let mut unsaved = self.unsaved.lock().unwrap_or_else(PoisonError::into_inner);
        unsaved.insert(tenant.clone(), jobs);
        unsaved.retain(|tenant, jobs| !jobs.is_empty() && state.knows_tenant(tenant));
    }

    /// Returns a tenant's jobs that must not expire.
    pub(crate) fn needed_jobs(&self, state: &MetadataState, tenant: &TenantId) -> BTreeSet<JobId> {
        let mut needed = BTreeSet::new();
        if state.version() < ProtocolVersion::TABLES {
            return needed;
        }

        let unsaved = self.unsaved.lock().unwrap_or_else(PoisonError::into_inner);
        let mut ended_by_name: BTreeMap<&str, Vec<JobId>> = BTreeMap::new();
        for job in mirror_jobs(state, tenant) {
            if job.status.is_terminal() {
                ended_by_name.entry(&job.submission.name).or_default().push(job.submission.id);
            } else {
                // It may end before the expiry is applied.
                needed.insert(job.submission.id);
            }
        }

        let is_saved = |job: JobId| unsaved.get(tenant).is_none_or(|jobs| !jobs.contains(&job));
        needed.extend(jobs_to_keep(ended_by_name.into_values(), is_saved));
        needed
    }
}

pub(super) fn is_mirror_bundle(bundle: &BundleRecord) -> bool {
    bundle.name == APPLICATION && bundle.components.is_empty()
}

/// Returns the jobs of a tenant's mirrors, the newest first.
fn mirror_jobs<'a>(state: &'a MetadataState, tenant: &'a TenantId) -> Vec<&'a Arc<JobRecord>> {
    // A run may rename the job, and a user may delete the bundle.
    let is_mirror = |job: &&Arc<JobRecord>| match state.bundle(tenant, &job.submission.bundle) {
        Some(bundle) => is_mirror_bundle(bundle),
        None => job.submission.name.starts_with(GRAPH_NAME_PREFIX),
    };

    let mut jobs: Vec<_> = state.jobs(tenant).filter(is_mirror).collect();
    jobs.sort_by_key(|job| Reverse(job.submission.submitted_at));
    jobs
}

/// Chooses among the ended jobs of each mirror, which are given newest first.
fn jobs_to_keep(mirrors: impl Iterator<Item = Vec<JobId>>, is_saved: impl Fn(JobId) -> bool) -> Vec<JobId> {
    let mut ranked = Vec::new();
    for jobs in mirrors.filter(|jobs| jobs.iter().copied().any(&is_saved)) {
        // The newest job has the current exclusions, even if the mirror has to resume from an older one.
        let useful = jobs.iter().copied().filter(|job| jobs.first() == Some(job) || is_saved(*job));
        ranked.extend(useful.enumerate());
    }

    // A mirror that was often restarted must not displace the others.
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().take(KEPT_JOBS_MAX).map(|(_, job)| job).collect()
}
