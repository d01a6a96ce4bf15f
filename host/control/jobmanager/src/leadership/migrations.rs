//! Conversions at a leader's start, of what earlier releases have stored.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use millrace_metadata_core::Command;
use millrace_types::{JobId, TenantId};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::error::DispatcherError;
use crate::mirrors::adopting::unnamed_mirror_jobs;
use crate::mirrors::service::TenantMirrors;
use crate::named_jobs::service::NamedJobs;
use crate::records::Records;
use crate::scoped::Scoped;
use crate::services::Services;
use crate::tenancy::visits::Visits;

/// How long a new leader waits for the adoption of mirrors before it serves clients anyway.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(3);

/// How often the leader looks for plain jobs of mirrors that have begun or ended.
const ADOPTION_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a failed adoption.
const RETRY_DELAY: Duration = Duration::from_secs(5);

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

/// Keeps the jobs of the tenants whose mirrors have to be adopted. Call this before any job can end, because that starts
/// an expiry, and only a job's record knows what a stopped mirror excludes.
pub(super) fn postpone_expiry(records: &Records) {
    let state = records.state();
    for tenant in state.tenants().filter(|tenant| unnamed_mirror_jobs(&state, tenant).next().is_some()) {
        records.spare_jobs(tenant, state.jobs(tenant).map(|job| job.submission.id).collect());
    }
}

/// Starts to adopt the mirrors that run as plain jobs, and waits for those of earlier leaders.
pub(super) async fn adopt_mirrors(services: &Services) {
    let records = &services.jobs.records;
    let (has_begun, mut beginning) = watch::channel(false);
    tokio::spawn(keep_adopting(services.named_jobs.clone(), records.clone(), has_begun));

    if records.state().tenants().any(|tenant| !plain_jobs(records, tenant).is_empty()) {
        let _is_late = timeout(ADOPTION_TIMEOUT, beginning.wait_for(|has_begun| *has_begun)).await.is_err();
    }
}

/// Adopts a tenant's mirrors whenever one of their plain jobs begins or ends. Such a job does not name its declaration,
/// so nothing else would store the position at which it ends.
async fn keep_adopting(named_jobs: Arc<NamedJobs>, records: Records, has_begun: watch::Sender<bool>) {
    // Old metadata could replace a mirror's settings with earlier ones.
    records.ledger.compared_at_last().await;

    let mut visits = Visits::default();
    let mut adopted = BTreeMap::<TenantId, PlainJobs>::new();
    loop {
        for tenant in visits.take(&records.state()) {
            let jobs = plain_jobs(&records, &tenant);
            if adopted.remove(&tenant).unwrap_or_default() != jobs
                && let Err(error) = adopt(&named_jobs, &records, &tenant, &jobs).await
            {
                tracing::warn!(%tenant, %error, "a mirror could not be adopted, so its tenant's ended jobs do not expire yet");
                visits.again_in(&tenant, RETRY_DELAY);
            } else if !jobs.is_empty() {
                adopted.insert(tenant, jobs);
            }
        }
        has_begun.send_replace(true);
        sleep(ADOPTION_INTERVAL).await;
    }
}

/// Afterwards, only the jobs that still run are kept from expiring.
async fn adopt(
    named_jobs: &Arc<NamedJobs>,
    records: &Records,
    tenant: &TenantId,
    jobs: &PlainJobs,
) -> Result<(), DispatcherError> {
    records.spare_jobs(tenant, records.state().jobs(tenant).map(|job| job.submission.id).collect());
    let named_jobs = Scoped::read_only(named_jobs, tenant);
    named_jobs.detached(|named_jobs| async move { TenantMirrors::new(named_jobs).adopt_mirrors().await }).await?;

    records.spare_jobs(tenant, jobs.iter().filter(|(_, has_ended)| !**has_ended).map(|(job, _)| *job).collect());
    Ok(())
}

/// The plain jobs of a tenant's mirrors, and whether each has ended.
type PlainJobs = BTreeMap<JobId, bool>;

fn plain_jobs(records: &Records, tenant: &TenantId) -> PlainJobs {
    unnamed_mirror_jobs(&records.state(), tenant).map(|job| (job.submission.id, job.status.is_terminal())).collect()
}
