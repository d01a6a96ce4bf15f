//! The resource usage of tenants.

use std::sync::Arc;
use std::time::Duration;

use millrace_metadata_core::TenantUsage;

use crate::dispatcher::{Dispatcher, TenantDispatcher};

/// How long a stopping process waits for the last write.
const LAST_WRITE_TIMEOUT: Duration = Duration::from_secs(2);

impl Dispatcher {
    /// Writes the usage that is not written yet. Call this before the process stops.
    pub async fn write_usage(&self) {
        if tokio::time::timeout(LAST_WRITE_TIMEOUT, self.services.monitoring.meters.write()).await.is_err() {
            tracing::warn!("the latest tenant usage could not be stored");
        }
    }
}

impl TenantDispatcher {
    /// Returns the tenant's usage as recorded in the metadata log.
    pub fn usage(&self) -> Arc<TenantUsage> {
        self.services.records.state().usage(&self.tenant).cloned().unwrap_or_default()
    }

    /// Returns the size of the state in the newest checkpoints of the tenant's unfinished jobs, in bytes. What
    /// ended jobs have kept counts with the savepoints.
    pub(crate) fn checkpoint_bytes(&self) -> u64 {
        let retaining = self
            .job_records()
            .into_iter()
            .filter(|record| !record.checkpoints.is_empty() && !record.status.is_terminal());
        let newest = retaining.filter_map(|record| {
            let entry = self.services.registry.of_tenant(&self.tenant, record.submission.id)?;
            entry.view.borrow().checkpoints.latest_completed.clone()
        });
        newest.map(|newest| newest.figures.state_bytes).sum()
    }
}
