//! Finds the declarations that need attention: those with an unfinished change, and those whose job has ended.
//!
//! Invariant: any other declaration causes no request to the storage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use millrace_types::{JobId, TenantId};
use tokio::time::sleep;

use crate::clock;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::named_jobs::change_markers::{self, Marker};
use crate::named_jobs::service::{NamedJobs, TenantNamedJobs};
use crate::scoped::Scoped;
use crate::tenancy::visits::Visits;

/// How often the leader looks for declared jobs that have ended.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// How often it looks for changes that nothing carries out, and how soon it does so again after an error.
const RESUME_INTERVAL: Duration = Duration::from_secs(600);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Age at which a marker without a change is deleted. The change of a newer one may be about to be stored.
const STALE_AFTER_MS: u64 = 3_600_000;

impl NamedJobs {
    /// Notes the ends of declared jobs before their records expire.
    pub(crate) async fn watch_declared_jobs(self: Arc<Self>) {
        let mut visits = Visits::default();
        let mut seen = BTreeMap::<TenantId, BTreeSet<JobId>>::new();
        loop {
            let state = self.records.state();
            for tenant in visits.take(&state) {
                let earlier = seen.remove(&tenant).unwrap_or_default();
                for record in state.jobs(&tenant).filter(|record| record.status.is_terminal()) {
                    let Some(name) = DeclaredName::of_job(&record.submission) else { continue };
                    if !earlier.contains(&record.submission.id) {
                        Scoped::new(&self, &tenant).settle(name);
                    }
                    seen.entry(tenant.clone()).or_default().insert(record.submission.id);
                }
            }
            sleep(WATCH_INTERVAL).await;
        }
    }

    /// Continues the changes that earlier leaders have left, or that a long outage has interrupted.
    pub(crate) async fn resume_changes(self: Arc<Self>) {
        let mut unmarked = Vec::new();
        if self.changes.may_lack_markers {
            unmarked.extend(self.records.state().tenants().cloned());
        }

        loop {
            for tenant in std::mem::take(&mut unmarked) {
                if let Err(error) = Scoped::new(&self, &tenant).mark_changes().await {
                    tracing::warn!(%tenant, %error, "declarations could not be read");
                    unmarked.push(tenant);
                }
            }

            let mut pause = if unmarked.is_empty() { RESUME_INTERVAL } else { RETRY_INTERVAL };
            match change_markers::list(&self.options).await {
                Ok(markers) => {
                    for marker in markers {
                        Scoped::new(&self, &marker.tenant).resume_marked(marker).await;
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "unfinished changes could not be listed");
                    pause = RETRY_INTERVAL;
                }
            }
            sleep(pause).await;
        }
    }
}

impl TenantNamedJobs {
    /// Writes the markers of the changes that release 0.5 has accepted.
    async fn mark_changes(&self) -> Result<(), DispatcherError> {
        let store = self.declaration_store();
        for name in store.all().await? {
            match store.read(&name).await.map(|(_, declaration)| declaration.change) {
                Ok(Some(change)) => {
                    change_markers::write(&self.service.options, change.id, &self.tenant, &name).await?
                }
                Ok(None) => {}
                Err(error) if error.is_retryable() => return Err(error),
                Err(error) => tracing::warn!(tenant = %self.tenant, %name, %error, "a declaration is damaged"),
            }
        }
        Ok(())
    }

    async fn resume_marked(&self, marker: Marker) {
        if clock::now().since_ms(marker.written_at) >= STALE_AFTER_MS
            && let Ok((_, declaration)) = self.declaration_store().read(&marker.name).await
            && declaration.change.is_none_or(|change| change.id != marker.change)
        {
            return self.delete_marker(marker.change).await;
        }
        self.settle(marker.name);
    }
}
