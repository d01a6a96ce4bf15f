//! Conversions at a leader's start, of what earlier releases have stored.

use std::collections::BTreeSet;
use std::time::Duration;

use millrace_metadata_core::Command;
use millrace_types::{JobId, TenantId};
use tokio::time::{sleep, timeout};

use crate::error::DispatcherError;
use crate::mirrors::adopting::unnamed_mirror_jobs;
use crate::mirrors::service::TenantMirrors;
use crate::named_jobs::service::TenantNamedJobs;
use crate::records::Records;
use crate::scoped::Scoped;
use crate::services::Services;

/// How long a new leader waits for the adoption of mirrors before it serves clients anyway.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(3);

/// The pause after a failed adoption, and between two checks whether an adopted job has ended.
const ADOPTION_INTERVAL: Duration = Duration::from_secs(5);

/// Records this release's oldest protocol version in a new cluster, and after an offline upgrade that skips a release.
/// Call this before any other write, because no other code expects an older version. It needs no delay: processes that
/// cannot speak that version are refused already.
pub(super) async fn record_oldest_version(records: &Records) -> Result<(), DispatcherError> {
    let metadata = records.metadata();
    let version = metadata.versions().min;
    if records.state().version() < version {
        metadata.propose(Command::RaiseVersion { version }).await?;
        tracing::info!(%version, "the cluster speaks this protocol version from now on");
    }
    Ok(())
}

/// Keeps the jobs of the tenants whose mirrors have to be adopted, and returns those tenants. Call this before any job
/// can end, because that starts an expiry, and only a job's record knows what a stopped mirror excludes.
pub(super) fn postpone_expiry(records: &Records) -> Vec<TenantId> {
    let state = records.state();
    let has_mirrors = |tenant: &&TenantId| unnamed_mirror_jobs(&state, tenant).next().is_some();
    let tenants: Vec<TenantId> = state.tenants().filter(has_mirrors).cloned().collect();
    for tenant in &tenants {
        records.spare_jobs(tenant, state.jobs(tenant).map(|job| job.submission.id).collect());
    }
    tenants
}

/// Adopts the mirrors that were started as plain jobs, and lets their tenants' jobs expire again.
pub(super) async fn adopt_mirrors(services: &Services, tenants: Vec<TenantId>) {
    let adoptions = tenants.into_iter().map(|tenant| {
        let jobs = Scoped::read_only(&services.named_jobs, &tenant);
        let records = services.jobs.records.clone();
        tokio::spawn(async move {
            // Old metadata could replace a mirror's settings with earlier ones.
            records.ledger.compared_at_last().await;
            let running = adopt(&jobs, &records, &tenant).await;
            tokio::spawn(store_ends(jobs, records, tenant, running));
        })
    });
    let _is_late = timeout(ADOPTION_TIMEOUT, futures::future::join_all(adoptions)).await;
}

/// Tries until it succeeds or the tenure ends. Returns the adopted jobs that still run, which remain spared.
async fn adopt(jobs: &TenantNamedJobs, records: &Records, tenant: &TenantId) -> BTreeSet<JobId> {
    loop {
        let running = running_jobs(records, tenant);
        let adopting = jobs.detached(|jobs| async move { TenantMirrors::new(jobs).adopt_mirrors().await });
        let Err(error) = adopting.await else {
            records.spare_jobs(tenant, running.clone());
            return running;
        };
        tracing::warn!(%tenant, %error, "a mirror could not be adopted, so its tenant's ended jobs do not expire yet");
        sleep(ADOPTION_INTERVAL).await;
    }
}

/// An adopted job does not name its declaration, so nothing else would store the position at which it ends.
async fn store_ends(jobs: TenantNamedJobs, records: Records, tenant: TenantId, mut running: BTreeSet<JobId>) {
    while !running.is_empty() {
        sleep(ADOPTION_INTERVAL).await;
        if running != running_jobs(&records, &tenant) {
            running = adopt(&jobs, &records, &tenant).await;
        }
    }
}

fn running_jobs(records: &Records, tenant: &TenantId) -> BTreeSet<JobId> {
    let state = records.state();
    unnamed_mirror_jobs(&state, tenant).filter(|job| !job.status.is_terminal()).map(|job| job.submission.id).collect()
}
