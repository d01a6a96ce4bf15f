//! Cleans and measures a tenant's storage after it has changed, or when something in it expires.
//!
//! Measurements and deadlines are kept in memory, so a new leader first visits every tenant.

use std::sync::Arc;
use std::time::Duration;

use millrace_graph::NodeKind;
use millrace_job_core::JobView;
use millrace_metadata_core::{CheckpointPointer, JobRecord, MetadataState};
use millrace_types::TenantId;
use tokio::time::sleep;

use super::queue::{NextVisit, VisitQueue};
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::scoped::Scoped;
use crate::services::Services;
use crate::tenancy::folders;

/// The storage has enough to do while jobs resume.
const FIRST_PASS_DELAY: Duration = Duration::from_secs(10);

/// The bounds of the time between a change and its visit. Further changes in that time share the visit.
const DELAY_MIN: Duration = Duration::from_millis(500);
const DELAY_MAX: Duration = Duration::from_secs(60);

/// The connectors that can write to a tenant's local folders.
const FILE_SINKS: [&str; 2] = ["file", "iceberg"];

/// Runs until the tenure ends.
pub(super) async fn maintain(services: Arc<Services>) {
    let records = &services.jobs.records;
    let delay = visit_delay(&services.jobs.options);

    // Old metadata would take what it lacks for leftovers.
    records.ledger.compared_at_last().await;
    sleep(delay.min(FIRST_PASS_DELAY)).await;

    let mut seen = records.state();
    let mut queue = VisitQueue::with_first_pass(first_pass(&seen));
    loop {
        let state = records.state();
        let mut changed = state.changed_tenants(&seen);
        changed.retain(|tenant| affects_storage(&services.jobs.options, &seen, &state, tenant));
        changed.extend(records.take_touched());
        seen = state;

        for tenant in changed {
            queue.add(&tenant, delay);
        }
        queue.run_round(|tenant| records.writes.of(&tenant, None).count(visit(&services, tenant))).await;
    }
}

/// The kept checkpoints of an ended job have to be noted before they or the job's record expire.
fn visit_delay(options: &JobManagerOptions) -> Duration {
    let shortest_ms = options.kept_checkpoint_ms.min(options.retention.expiration_ms);
    Duration::from_millis(shortest_ms / 2).clamp(DELAY_MIN, DELAY_MAX)
}

/// Returns all tenants, beginning with those that have jobs.
fn first_pass(state: &MetadataState) -> Vec<TenantId> {
    let mut tenants = Vec::from_iter(state.all_tenants());
    tenants.sort_by_cached_key(|tenant| state.jobs(tenant).next().is_none());
    tenants
}

fn affects_storage(
    options: &JobManagerOptions,
    earlier: &MetadataState,
    state: &MetadataState,
    tenant: &TenantId,
) -> bool {
    let has_files = !folders::file_folders(options, tenant).is_empty();
    let is_unchanged = |job: &Arc<JobRecord>| {
        let Some(before) = earlier.job(tenant, job.submission.id) else { return false };
        // A running job's checkpoints are not measured here, but they may commit files.
        let is_routine = !has_files && runs_on_own_checkpoints(before) && runs_on_own_checkpoints(job);
        before.status_times == job.status_times && (is_routine || before.checkpoints == job.checkpoints)
    };

    earlier.is_suspended(tenant) != state.is_suspended(tenant)
        || earlier.jobs(tenant).count() != state.jobs(tenant).count()
        || !state.jobs(tenant).all(is_unchanged)
}

/// Returns whether a job is unfinished, and no longer holds on to any state that it started from.
fn runs_on_own_checkpoints(job: &JobRecord) -> bool {
    let id = job.submission.id.to_string();
    let is_own = |pointer: &CheckpointPointer| !pointer.kind.is_savepoint() && pointer.folder.contains(&id);
    !job.status.is_terminal() && !job.checkpoints.is_empty() && job.checkpoints.iter().all(is_own)
}

async fn visit(services: &Services, tenant: TenantId) -> NextVisit {
    let jobs = &services.jobs;
    if !jobs.records.state().knows_tenant(&tenant) {
        return None;
    }

    let mut delays = Vec::new();
    let retry_delay = visit_delay(&jobs.options);
    match services.dispatcher.as_tenant(tenant.clone(), &Mandate::CLUSTER).collect_leftovers().await {
        Ok(next) => delays.extend(next),
        Err(error) => {
            tracing::warn!(%tenant, %error, "the leftover files of ended jobs could not be deleted");
            delays.push(retry_delay);
        }
    }
    let named_jobs = Scoped::new(&services.named_jobs, &tenant, &Mandate::CLUSTER);
    if let Err(error) = named_jobs.forget_upgrades().await {
        tracing::warn!(%tenant, %error, "the upgrades of expired jobs could not be deleted");
        delays.push(retry_delay);
    }
    if let Err(error) = named_jobs.delete_unused_revisions(None).await {
        tracing::warn!(%tenant, %error, "the replaced revisions of declarations could not be deleted");
        delays.push(retry_delay);
    }
    if let Err(error) = jobs.calls.failed_records.clean_up(&tenant).await {
        tracing::warn!(%tenant, %error, "the failed records of expired jobs could not be deleted");
        delays.push(retry_delay);
    }

    Scoped::new(&services.accounting, &tenant, &Mandate::CLUSTER).measure_storage().await;
    if may_write_files_unnoticed(services, &tenant) {
        delays.push(DELAY_MAX);
    }
    delays.into_iter().min()
}

/// A job that takes no checkpoints writes its files without changing the metadata.
fn may_write_files_unnoticed(services: &Services, tenant: &TenantId) -> bool {
    let jobs = &services.jobs;
    if folders::file_folders(&jobs.options, tenant).is_empty() {
        return false;
    }

    for record in jobs.records.state().jobs(tenant).filter(|record| !record.status.is_terminal()) {
        let Some(entry) = jobs.registry.get(record.submission.id) else { continue };
        let view = entry.view.borrow();
        if view.checkpoints.options.interval_ms.is_none() && has_file_sink(&view) {
            return true;
        }
    }
    false
}

fn has_file_sink(view: &JobView) -> bool {
    let mut nodes = view.graph.vertices.iter().flat_map(|vertex| &vertex.nodes);
    nodes.any(
        |(_, node)| matches!(&node.kind, NodeKind::NativeSink(sink) if FILE_SINKS.contains(&sink.connector.as_str())),
    )
}
