//! Finds the declarations that need attention: those with an unfinished change, and those whose job has ended.
//!
//! Invariant: any other declaration causes no request to the storage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use millrace_metadata_core::MetadataState;
use millrace_types::{JobId, ProtocolVersion, TenantId};
use tokio::time::sleep;

use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mandates::Mandate;
use crate::named_jobs::change_markers;
use crate::named_jobs::service::NamedJobs;
use crate::named_jobs::store::records_in_force;
use crate::options::JobManagerOptions;
use crate::scoped::Scoped;
use crate::tenancy::visits::Visits;

/// How often the leader looks for declared jobs that have ended.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// How often it looks for changes that nothing carries out, and how soon it does so again after an error.
const RESUME_INTERVAL: Duration = Duration::from_secs(600);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Number of tenants whose declarations are imported concurrently.
const IMPORTS_AT_ONCE: usize = 8;

/// Returns the names that have a change under way.
pub(super) async fn unfinished_changes(
    options: &JobManagerOptions,
    state: &MetadataState,
) -> Result<Vec<(TenantId, DeclaredName)>, DispatcherError> {
    let mut found = Vec::new();
    for (tenant, record) in state.added_tenants() {
        let changing = record.named_jobs.by_name.iter().filter(|(_, record)| record.is_changing);
        found.extend(changing.filter_map(|(name, _)| Some((tenant.clone(), DeclaredName::parse(name)?))));
    }

    if !tenants_to_import(state).is_empty() {
        found.extend(change_markers::list(options).await?);
    }
    Ok(found)
}

fn tenants_to_import(state: &MetadataState) -> BTreeSet<TenantId> {
    let mut tenants = state.all_tenants();
    tenants.retain(|tenant| state.knows_tenant(tenant) && records_in_force(state, tenant).is_none());
    tenants
}

impl NamedJobs {
    /// Notes the ends of declared jobs before their records expire.
    pub(crate) async fn watch_declared_jobs(self: Arc<Self>) {
        // Old metadata may have declarations that were replaced since.
        self.records.ledger.compared_at_last().await;

        let mut visits = Visits::default();
        let mut seen = BTreeMap::<TenantId, BTreeSet<JobId>>::new();
        loop {
            let state = self.records.state();
            for tenant in visits.take(&state) {
                let earlier = seen.remove(&tenant).unwrap_or_default();
                for record in state.jobs(&tenant).filter(|record| record.status.is_terminal()) {
                    let Some(name) = DeclaredName::of_job(&record.submission) else { continue };
                    if !earlier.contains(&record.submission.id) {
                        Scoped::new(&self, &tenant, &Mandate::CLUSTER).settle(name);
                    }
                    seen.entry(tenant.clone()).or_default().insert(record.submission.id);
                }
            }
            sleep(WATCH_INTERVAL).await;
        }
    }

    /// Continues the changes that earlier leaders have left, or that a long outage has interrupted.
    pub(crate) async fn resume_changes(self: Arc<Self>) {
        self.records.ledger.compared_at_last().await;
        loop {
            let has_resumed = self.settle_unfinished().await;
            sleep(if has_resumed { RESUME_INTERVAL } else { RETRY_INTERVAL }).await;
        }
    }

    /// Returns whether the changes could be listed.
    async fn settle_unfinished(self: &Arc<Self>) -> bool {
        match unfinished_changes(&self.options, &self.records.state()).await {
            Ok(changes) => {
                for (tenant, name) in changes {
                    Scoped::new(self, &tenant, &Mandate::CLUSTER).settle(name);
                }
                true
            }
            Err(error) => {
                tracing::warn!(%error, "unfinished changes could not be listed");
                false
            }
        }
    }

    /// Imports each tenant's declarations, as soon as no leader of release 0.7 can follow.
    pub(crate) async fn import_declarations(self: Arc<Self>) {
        self.records.ledger.compared_at_last().await;
        let mut states = self.records.watch();
        while self.records.state().version() < ProtocolVersion::NAMED_JOBS {
            if states.changed().await.is_none() {
                return;
            }
        }

        let mut tenants = tenants_to_import(&self.records.state());
        while !tenants.is_empty() {
            // A purge has to wait for this, or a later tenant of the same name would get the declarations.
            let import = |tenant: TenantId| {
                Scoped::read_only(&self, &tenant).detached(|jobs| async move {
                    if let Err(error) = jobs.import_declarations().await {
                        tracing::error!(%tenant, %error, "declarations could not be moved into the metadata yet");
                    }
                })
            };
            stream::iter(tenants).for_each_concurrent(IMPORTS_AT_ONCE, import).await;

            // The changes of release 0.5 have no markers.
            self.settle_unfinished().await;
            tenants = tenants_to_import(&self.records.state());
            if !tenants.is_empty() {
                sleep(RETRY_INTERVAL).await;
            } else if let Err(error) = change_markers::delete_all(&self.options).await {
                tracing::warn!(%error, "the markers of changes could not be deleted");
            }
        }
    }
}
