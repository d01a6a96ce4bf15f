//! Compares the metadata with the ledger, and takes over what has happened since a backup.
//!
//! Invariant: every step can be repeated, and the epoch is raised last. So the next leader completes what one has begun.

use millrace_graph::JobGraph;
use millrace_metadata::{MetadataError, MetadataHandle};
use millrace_metadata_core::{CatchUp, Command, JobRecord, MetadataState, TenantChange};
use millrace_storage::BlobStore;
use millrace_types::{BlobKey, BlobKind, Failure, FailureKind, JobStatus, ProtocolVersion, TenantId};

use super::contents::{self, Contents, Graphs, JobEntry, TenantEntry};
use super::names::Kind;
use crate::clock;
use crate::error::DispatcherError;
use crate::job::run_settings::{RECOVERY_PATH, keep_checkpoints};
use crate::mandates::Mandate;
use crate::named_jobs::importing::Import;
use crate::options::JobManagerOptions;

/// How many attempt numbers and checkpoint ids are skipped. They reach the ledger a moment after they are used, or later
/// if its storage was failing.
const SKIPPED_ATTEMPTS: u32 = 10_000;
const SKIPPED_CHECKPOINTS: u64 = 100_000;

/// Returns whether the ledger has a decision that the state lacks. The state's epoch has just begun.
pub(super) fn is_behind(state: &MetadataState, ledger: &Contents) -> bool {
    let mut entries = ledger.jobs.values().filter_map(|(_, entry)| entry.as_ref());
    let is_job_ahead = |entry: &JobEntry| {
        state.job(&entry.tenant, entry.record.submission.id).is_some_and(|own| is_ahead(&entry.record, own))
    };
    // A copy of a running member's file may be from the newest epoch.
    ledger.listing.newest_epoch() >= Some(state.epoch())
        || ledger.revision() > state.revision()
        || !ledger.newer_named_jobs(state).is_empty()
        || entries.any(is_job_ahead)
}

/// Returns whether a job's record in the ledger is newer than the one in the state.
fn is_ahead(stored: &JobRecord, own: &JobRecord) -> bool {
    let submitted = |record: &JobRecord| (record.submission.submitted_in, record.submission.submitted_at);
    if submitted(stored) != submitted(own) {
        // The id was used again after its job had expired.
        return submitted(stored) > submitted(own);
    }
    let newest = |record: &JobRecord| record.checkpoints.last().map(|pointer| pointer.id);
    let has_moved_on = stored.status.is_terminal()
        || (stored.status == JobStatus::Cancelling && own.status != JobStatus::Cancelling)
        || stored.highest_attempt > own.highest_attempt
        || stored.highest_checkpoint > own.highest_checkpoint
        || newest(stored) > newest(own);
    has_moved_on && !own.status.is_terminal()
}

/// Brings the tenants, streams, catalogs, bundles, named jobs and jobs of the state up to date.
pub(super) async fn run(
    options: &JobManagerOptions,
    metadata: &MetadataHandle,
    blobs: &BlobStore,
    ledger: &Contents,
) -> Result<(), DispatcherError> {
    // This makes room for the newer bundles. Some of those may have been deleted too.
    remove_deleted_bundles(metadata, blobs).await?;
    let before = metadata.state();
    for (tenant, (_, entry)) in &ledger.tenants {
        let Some(TenantEntry { added_at, is_suspended, streams, bundles, catalog, .. }) = entry.clone() else {
            continue;
        };
        let step = CatchUp::Tenant { tenant: tenant.clone(), added_at, is_suspended, streams, bundles };
        propose(metadata, Command::CatchUp(step)).await?;
        let has_it = |state: &MetadataState| state.knows_tenant(tenant) && !ledger.has_namesake(state, tenant);
        if catalog.revision > 0 && has_it(&metadata.state()) {
            propose(metadata, Command::CatchUp(CatchUp::Catalog { tenant: tenant.clone(), catalog })).await?;
        }
        if !has_it(&before) && has_it(&metadata.state()) {
            tracing::error!(%tenant, "this tenant is newer than the backup: it is suspended, without tokens, secrets, grants or quotas");
        }
    }
    // A ledger that is as new as the backup lacks only tenants of which nothing is left.
    let is_complete = ledger.revision() >= before.revision().max(1);
    for (tenant, _) in before.added_tenants().filter(|(tenant, _)| is_complete && !ledger.tenants.contains_key(tenant))
    {
        tracing::error!(%tenant, "this tenant was deleted after the backup, and is suspended: purge it again");
        let change = Box::new(TenantChange::SetSuspended(true));
        propose(metadata, Command::ChangeTenant { tenant: tenant.clone(), change, at: Some(clock::now()) }).await?;
    }
    for (tenant, named_jobs) in ledger.newer_named_jobs(&metadata.state()) {
        // The cluster had reached this version, even if the backup is older.
        propose(metadata, Command::RaiseVersion { version: ProtocolVersion::NAMED_JOBS }).await?;
        let import = Import::new(options, metadata, &Mandate::CLUSTER, tenant);
        match named_jobs {
            Some(stored) => import.after_restore(stored.revisions.clone(), stored.changes).await?,
            None => import.after_restore(import.newest_revisions().await?, 0).await?,
        }
    }
    take_jobs(metadata, blobs, ledger).await?;
    remove_deleted_bundles(metadata, blobs).await?;
    propose(metadata, Command::CatchUp(CatchUp::Revision(ledger.revision()))).await.map(drop)
}

async fn take_jobs(metadata: &MetadataHandle, blobs: &BlobStore, ledger: &Contents) -> Result<(), DispatcherError> {
    let state = metadata.state();
    for (tenant, own) in state.unfinished_jobs() {
        let job = own.submission.id;
        let is_covered = |epoch| epoch >= own.submission.submitted_in;
        let was_entered = ledger.listing.names.iter().any(|name| name.kind == Kind::Begun && is_covered(name.epoch));
        match ledger.jobs.get(&job).map(|(_, entry)| entry.as_ref().filter(|entry| entry.tenant == *tenant)) {
            Some(Some(entry)) if is_ahead(&entry.record, own) => take(metadata, blobs, entry, Some(own)).await?,
            Some(None) => {
                lose(metadata, tenant, own, "the job's recovery record in shared storage cannot be read").await?
            }
            None if was_entered => {
                lose(metadata, tenant, own, "the job ended after the backup, and its history has expired").await?
            }
            Some(Some(_)) | None => drop(replace(metadata, tenant, (**own).clone()).await?),
        }
    }
    for entry in ledger.jobs.values().filter_map(|(_, entry)| entry.as_ref()) {
        let own = state.job(&entry.tenant, entry.record.submission.id);
        let is_new = own.is_none_or(|own| own.status.is_terminal() && is_ahead(&entry.record, own));
        if !is_new || !state.knows_tenant(&entry.tenant) || ledger.has_namesake(&state, &entry.tenant) {
            continue;
        }
        take(metadata, blobs, entry, None).await?;
        // Without its secrets and grants the job would fail, and without its quotas it must not run.
        if state.is_suspended(&entry.tenant) && !entry.record.status.is_terminal() {
            let message = "the cluster was restored from a backup in which the job's tenant is missing or suspended";
            let JobRecord { checkpoints, submission, .. } = &entry.record;
            let from = checkpoints.last().map(|newest| &newest.folder).or(submission.settings.get(RECOVERY_PATH));
            let from = from.map_or_else(String::new, |from| format!(" with -s {from}"));
            let failure = Failure::new(FailureKind::StateUnreadable, message).with_remedy(format!(
                "once the tenant has its secrets and grants and is resumed, run the job again{from}"
            ));
            fail(metadata, &entry.tenant, &entry.record, failure).await?;
        }
    }
    Ok(())
}

/// Takes a job from the ledger. `own` is its unfinished record in the state.
async fn take(
    metadata: &MetadataHandle,
    blobs: &BlobStore,
    entry: &JobEntry,
    own: Option<&JobRecord>,
) -> Result<(), DispatcherError> {
    let JobEntry { tenant, record: stored, .. } = entry;
    let graphs: Option<Graphs> = match entry.graphs_name() {
        Some(name) => contents::read(blobs, &name).await?,
        None => None,
    };
    let record = graphs.map(|Graphs { stream_graph, job_graph }| {
        let mut record = stored.clone();
        (record.submission.stream_graph, record.submission.job_graph) = (stream_graph, job_graph);
        record
    });
    if stored.status.is_terminal() {
        // A declaration that names the job may not have noted its end yet.
        return match own.cloned().or(record) {
            Some(record) => end(metadata, entry, record).await,
            None => Ok(()),
        };
    }
    if let Some(record) = record
        && replace(metadata, tenant, record).await?
    {
        return Ok(());
    }
    report_not_resumed(entry);
    match own {
        Some(own) => {
            lose(
                metadata,
                tenant,
                own,
                "the job changed after the backup, and its recovery record in shared storage is unusable",
            )
            .await
        }
        None => Ok(()),
    }
}

/// Stores a record as unfinished, and ends the job as the ledger says.
async fn end(metadata: &MetadataHandle, entry: &JobEntry, mut record: JobRecord) -> Result<(), DispatcherError> {
    let JobEntry { tenant, record: stored, .. } = entry;
    (record.checkpoints, record.highest_checkpoint) = (stored.checkpoints.clone(), stored.highest_checkpoint);
    record.status = JobStatus::Initializing;
    replace(metadata, tenant, record).await?;
    let (job, status, failure) = (stored.submission.id, stored.status, stored.failure.clone());
    let at = stored.ended_at().unwrap_or_else(clock::now);
    propose(metadata, Command::SetJobStatus { tenant: tenant.clone(), job, status, at, failure }).await.map(drop)
}

fn report_not_resumed(JobEntry { tenant, record, .. }: &JobEntry) {
    let checkpoint = record.checkpoints.last().map(|pointer| pointer.folder.as_str());
    let submission = &record.submission;
    tracing::error!(%tenant, job = %submission.id, name = submission.name, checkpoint, "a job is not resumed after the restore");
}

/// Stores a job's record with numbers that it has never used. No task that still runs has such an attempt number, so
/// none is adopted. Returns whether the state has accepted the record.
async fn replace(metadata: &MetadataHandle, tenant: &TenantId, mut record: JobRecord) -> Result<bool, DispatcherError> {
    let graph = postcard::from_bytes::<JobGraph>(&record.submission.job_graph);
    // The backup may lack a secret or a grant that the job needs. Its failure must not cost its state.
    keep_checkpoints(&mut record.submission.settings);
    record.highest_attempt = record.highest_attempt.saturating_add(SKIPPED_ATTEMPTS);
    record.attempts = vec![record.highest_attempt; graph.map_or(0, |graph| graph.vertices.len())];
    record.highest_checkpoint = record.highest_checkpoint.saturating_add(SKIPPED_CHECKPOINTS);
    propose(metadata, Command::CatchUp(CatchUp::Job { tenant: tenant.clone(), record: Box::new(record) })).await
}

/// Fails a job whose newest state is unknown. From the backup's checkpoint it would repeat its output.
async fn lose(metadata: &MetadataHandle, tenant: &TenantId, own: &JobRecord, why: &str) -> Result<(), DispatcherError> {
    let message = format!("the job was unfinished in the backup that the cluster was restored from, but {why}");
    let remedy = "if it should still run, start it with -s and its newest checkpoint or savepoint";
    fail(metadata, tenant, own, Failure::new(FailureKind::StateUnreadable, message).with_remedy(remedy)).await
}

/// Ends a job, and leaves its checkpoints in the storage.
async fn fail(
    metadata: &MetadataHandle,
    tenant: &TenantId,
    record: &JobRecord,
    failure: Failure,
) -> Result<(), DispatcherError> {
    let (tenant, job, status) = (tenant.clone(), record.submission.id, JobStatus::Failed);
    let command = Command::SetJobStatus { tenant, job, status, at: clock::now(), failure: Some(failure) };
    propose(metadata, command).await.map(drop)
}

async fn remove_deleted_bundles(metadata: &MetadataHandle, blobs: &BlobStore) -> Result<(), DispatcherError> {
    let state = metadata.state();
    for tenant in state.tenants() {
        let stored = blobs.list(tenant, BlobKind::Bundle).await?;
        for bundle in state.bundles(tenant) {
            let key = BlobKey { tenant: tenant.clone(), kind: BlobKind::Bundle, digest: bundle.id.digest() };
            if stored.binary_search(&key).is_err() {
                tracing::info!(%tenant, bundle = %bundle.id, "a bundle was deleted after the backup");
                propose(metadata, Command::RemoveBundle { tenant: tenant.clone(), bundle: bundle.id.clone() }).await?;
            }
        }
    }
    Ok(())
}

/// Returns whether the state has accepted the command. It refuses, for example, what belongs to a later tenant.
async fn propose(metadata: &MetadataHandle, command: Command) -> Result<bool, DispatcherError> {
    match metadata.propose(command).await {
        Ok(_) => Ok(true),
        Err(error @ MetadataError::Rejected(_)) if !error.is_fenced() => {
            tracing::error!(%error, "a recovery record in shared storage conflicts with the restored metadata");
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}
