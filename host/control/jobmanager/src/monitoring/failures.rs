//! Copies the failures of jobs into their tenants' records, where they outlive the jobs and the leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use millrace_metadata_core::{FailureRecord, JobRecord, MetadataState, TenantChange, add_failures};
use millrace_types::{Failure, JobId, JobStatus, TenantId, Timestamp};

use crate::job::declared_name::DeclaredName;
use crate::job::registry::JobRegistry;
use crate::mandates::Mandate;
use crate::records::Records;
use crate::tenancy::visits::Visits;

/// A tenant's failures cause at most one write in this time.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// Number of tenants whose failures are written at the same time. A lost TaskManager can affect hundreds.
const WRITES_MAX: usize = 32;

/// Maximum size of a recorded message, in bytes. Longer ones are cut.
const MESSAGE_BYTES_MAX: usize = 2_048;

/// For each of a tenant's jobs that has failed, the time of the newest failure that was recorded.
type Seen = BTreeMap<JobId, Timestamp>;

/// Runs until the tenure ends.
pub(crate) async fn record(records: Records, registry: JobRegistry) {
    let mut visits = Visits::default();
    let mut seen_by_tenant = BTreeMap::<TenantId, Seen>::new();
    loop {
        tokio::time::sleep(WATCH_INTERVAL).await;
        let state = records.state();

        let mut writes = Vec::new();
        for tenant in visits.take(&state) {
            // A running job can fail without a change of the metadata.
            if state.jobs(&tenant).any(|job| !job.status.is_terminal()) {
                visits.again_in(&tenant, Duration::ZERO);
            }

            let mut seen = seen_by_tenant.remove(&tenant).unwrap_or_default();
            let failures = new_failures(&state, &registry, &tenant, &mut seen);
            if !seen.is_empty() {
                seen_by_tenant.insert(tenant.clone(), seen);
            }
            if !failures.is_empty() {
                writes.push(write(records.clone(), tenant, failures));
            }
        }

        let mut outcomes = stream::iter(writes).buffer_unordered(WRITES_MAX);
        while let Some(outcome) = outcomes.next().await {
            if let Err(tenant) = outcome {
                seen_by_tenant.remove(&tenant);
                visits.again_in(&tenant, Duration::ZERO);
            }
        }
    }
}

/// Returns the tenant as the error if the write has to be repeated.
async fn write(records: Records, tenant: TenantId, failures: Vec<Arc<FailureRecord>>) -> Result<(), TenantId> {
    if let Err(error) = records.change_tenant(&Mandate::CLUSTER, &tenant, TenantChange::AddFailures(failures)).await {
        tracing::warn!(%tenant, %error, "the failures of jobs could not be recorded");
        return Err(tenant);
    }
    Ok(())
}

/// Returns the failures that the tenant's record lacks and has room for.
fn new_failures(
    state: &MetadataState,
    registry: &JobRegistry,
    tenant: &TenantId,
    seen: &mut Seen,
) -> Vec<Arc<FailureRecord>> {
    seen.retain(|job, _| state.job(tenant, *job).is_some());
    let mut found = Vec::new();
    for job in state.jobs(tenant) {
        let after = seen.get(&job.submission.id).copied().unwrap_or_default();
        let failures = failures_after(registry, tenant, job, after);
        if let Some(newest) = failures.iter().map(|failure| failure.at).max() {
            seen.insert(job.submission.id, newest);
        }
        found.extend(failures);
    }

    if found.is_empty() {
        return found;
    }

    let recorded = state.tenant(tenant).map(|record| record.failures.clone()).unwrap_or_default();
    let mut merged = recorded.clone();
    add_failures(&mut merged, found);
    merged.retain(|failure| !recorded.contains(failure));
    merged
}

/// Omits an end on request, which would hide the failure that the user is repairing.
fn failures_after(
    registry: &JobRegistry,
    tenant: &TenantId,
    job: &JobRecord,
    after: Timestamp,
) -> Vec<Arc<FailureRecord>> {
    let mut failures = Vec::new();
    if let Some(view) = registry.view(tenant, job.submission.id) {
        let history = view.borrow().exceptions.clone();
        for exception in history.entries.iter().filter(|exception| exception.at > after) {
            if !exception.failure.is_end_on_request() {
                failures.push(describe(job, &exception.failure, exception.at));
            }
        }
    }

    // The job may have failed under an earlier leader, or before it had a JobMaster.
    if job.status == JobStatus::Failed
        && let Some(failure) = &job.failure
        && !failure.is_end_on_request()
        && let Some(at) = job.ended_at().filter(|at| *at > after)
    {
        failures.push(describe(job, failure, at));
    }
    failures
}

fn describe(job: &JobRecord, failure: &Failure, at: Timestamp) -> Arc<FailureRecord> {
    let text = failure.to_string();
    let message = text.strip_prefix(&format!("{}: ", failure.kind.code())).unwrap_or(&text);
    Arc::new(FailureRecord {
        job: job.submission.id,
        job_name: job.submission.name.clone(),
        declaration: DeclaredName::of_job(&job.submission).map(|name| name.to_string()),
        kind: failure.kind,
        message: message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned(),
        at,
    })
}
