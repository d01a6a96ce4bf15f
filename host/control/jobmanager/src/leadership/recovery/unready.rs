//! Unfinished jobs that cannot run for now, since the storage of their bundles or checkpoints does not answer.
//!
//! Invariants:
//! - Such a job does not fail and is not forgotten. The leader retries until the job has a JobMaster, the job ends, or
//!   the tenure ends.
//! - It can be cancelled meanwhile.
//! - It leaves the list only when its JobMaster is in the registry or its end is written.

use futures::StreamExt;
use millrace_job_core::Input;
use millrace_types::Backoff;
use millrace_types::{Failure, JobId, JobStatus, TenantId};

use super::resuming::{KnownManifests, RESUMED_AT_ONCE, Resumer, end, prepare};
use crate::job::unready_jobs::UnreadyJobs;
use crate::records::Records;

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(1_000, 10_000);

/// A job, and the failure that keeps it from running.
#[derive(Debug, Clone)]
pub(super) struct UnreadyJob {
    pub(super) tenant: TenantId,
    pub(super) job: JobId,
    pub(super) because: Failure,
}

/// Keeps trying to resume these jobs in the background.
pub(super) fn resume_later(resumer: Resumer, list: UnreadyJobs, jobs: Vec<UnreadyJob>) {
    if jobs.is_empty() {
        return;
    }
    for UnreadyJob { job, because, .. } in &jobs {
        list.insert(*job, because.clone());
    }
    tokio::spawn(retry_until_ready(resumer, list, jobs));
}

async fn retry_until_ready(resumer: Resumer, list: UnreadyJobs, mut jobs: Vec<UnreadyJob>) {
    let mut backoff = BACKOFF;
    while let Some(UnreadyJob { job, because, .. }) = jobs.first() {
        let (jobs_waiting, pause) = (jobs.len(), backoff.pause());
        let pause_s = pause.as_secs();
        tracing::warn!(
            jobs_waiting, pause_s, %job, %because,
            "unfinished jobs cannot be recovered yet because their data cannot be read; retrying"
        );
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = one_is_cancelled(&resumer.records, &jobs) => {}
        }
        // A new cache, so that bundles that could not be read are read again.
        let known = KnownManifests::default();
        let attempts = jobs.iter().map(|unready| attempt(&resumer, &list, &known, unready));
        let failed = futures::stream::iter(attempts.collect::<Vec<_>>()).buffer_unordered(RESUMED_AT_ONCE);
        let still_unready: Vec<_> = failed.filter_map(std::future::ready).collect().await;
        jobs = still_unready;
    }
}

/// Tries again to resume a job. Returns the job if it is still not ready.
async fn attempt(
    resumer: &Resumer,
    list: &UnreadyJobs,
    known: &KnownManifests,
    unready: &UnreadyJob,
) -> Option<UnreadyJob> {
    let UnreadyJob { tenant, job, .. } = unready;
    let record = resumer.records.state().job(tenant, *job).cloned();
    if let Some(record) = record {
        let prepared = tokio::select! {
            prepared = prepare(resumer, known, tenant, &record) => prepared,
            () = one_is_cancelled(&resumer.records, std::slice::from_ref(unready)) => {
                end(&resumer.records, tenant, &record, JobStatus::Canceled, None).await;
                Ok(None)
            }
        };
        match prepared {
            Ok(Some(ready)) => ready.launch(resumer),
            Ok(None) => {}
            Err(because) => {
                list.insert(*job, because.clone());
                return Some(UnreadyJob { because, ..unready.clone() });
            }
        }
    }
    // The job may have been cancelled before its JobMaster existed to receive the request.
    if is_cancelled(&resumer.records, unready)
        && let Some(master) = resumer.launcher.registry.master(*job)
    {
        master.send(Input::CancelRequested).await;
    }
    list.remove(*job);
    None
}

/// Waits until the user cancels any of these jobs.
async fn one_is_cancelled(records: &Records, jobs: &[UnreadyJob]) {
    let mut state = records.watch();
    while !jobs.iter().any(|unready| is_cancelled(records, unready)) {
        if state.changed().await.is_none() {
            // The metadata store is closed, so no further cancellation can arrive.
            std::future::pending::<()>().await;
        }
    }
}

fn is_cancelled(records: &Records, unready: &UnreadyJob) -> bool {
    let state = records.state();
    state.job(&unready.tenant, unready.job).is_some_and(|record| record.status == JobStatus::Cancelling)
}
