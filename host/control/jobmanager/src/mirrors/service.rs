//! The handle for one tenant's mirrors. They keep nothing of their own, so it wraps the tenant's named jobs.

use crate::dispatcher::TenantDispatcher;
use crate::named_jobs::service::TenantNamedJobs;

/// One tenant's mirrors; cheap to clone.
#[derive(Clone)]
pub struct TenantMirrors(TenantNamedJobs);

impl TenantMirrors {
    pub fn new(named_jobs: TenantNamedJobs) -> Self {
        Self(named_jobs)
    }

    /// Returns the named jobs, among which the mirrors are stored.
    pub fn named_jobs(&self) -> &TenantNamedJobs {
        &self.0
    }

    pub(super) fn dispatcher(&self) -> TenantDispatcher {
        self.0.dispatcher()
    }
}
