//! Recovery at the start of a tenure: the new leader completes the unfinished work of earlier leaders.
//!
//! Invariant: a job does not fail if its bundle, checkpoints or initial savepoint are temporarily unreadable. Such a
//! job waits for its JobMaster ([`unready`]).

mod resuming;
mod unready;

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use millrace_types::{Failure, FailureKind, JobStatus};
use tokio::time::Instant;

use crate::checkpoints::start;
use crate::job::run_settings::RunSettings;
use crate::job::unready_jobs::UnreadyJobs;
use crate::job_master::checkpoints::delete_all;
use crate::options::JobManagerOptions;
use crate::planning::bundle_store::BundleStore;
use crate::records::Records;
use crate::tables::directory::fills_tables;
pub(crate) use resuming::Resumer;
use resuming::{KnownManifests, RESUMED_AT_ONCE, prepare};
use unready::UnreadyJob;

/// How long a new leader waits for its jobs to become ready before it starts anyway. This is shorter than
/// `taskmanager.leader-loss.timeout`, after which TaskManagers without a leader stop all tasks.
const READY_WITHIN: Duration = Duration::from_secs(15);

/// Deletes the leftovers of earlier leaders. Runs in the background, since storage may be slow to answer.
pub(crate) fn clean_up(options: Arc<JobManagerOptions>, records: Records, bundles: BundleStore) {
    tokio::spawn(async move {
        records.ledger.compared_at_last().await;
        records.delete_condemned().await;
        delete_leftovers(&options, &records).await;
        match bundles.remove_unfinished().await {
            Ok(0) => {}
            Ok(files) => tracing::info!(files, "removed blobs whose writers had been killed"),
            Err(error) => tracing::warn!(%error, "could not scan for incomplete blobs"),
        }
    });
}

/// Deletes the checkpoints of finished jobs. Those of other jobs may be the last copy of their state, and expire.
async fn delete_leftovers(options: &JobManagerOptions, records: &Records) {
    let state = records.state();
    for tenant in state.tenants() {
        let finished = state.jobs(tenant).filter(|it| it.status == JobStatus::Finished && !it.checkpoints.is_empty());
        // The last checkpoint of a job with tables has their rows.
        for record in finished.filter(|record| !fills_tables(record)) {
            let Ok(settings) = RunSettings::parse(&record.submission.settings) else { continue };
            let job = record.submission.id;
            if let Ok(folder) = start::checkpoint_folder(options, &settings, (tenant, job)).await {
                delete_all(&options.storage, records, (tenant, job), &folder).await;
            }
        }
    }
}

/// Resumes every unfinished job, from its newest checkpoint if it has any.
///
/// When this returns, every job whose storage answers has a JobMaster. That matters because the tasks of a job without
/// a JobMaster count as stray tasks. Clients wait meanwhile, so many jobs are resumed concurrently.
pub(crate) async fn resume_jobs(resumer: Resumer, list: UnreadyJobs) {
    let state = resumer.records.state();
    let known = Arc::new(KnownManifests::default());
    let deadline = Instant::now() + READY_WITHIN;
    let jobs = state.unfinished_jobs().map(|(tenant, record)| {
        let resumer = &resumer;
        let known = known.clone();
        let tenant = tenant.clone();
        let record = record.clone();
        async move {
            let job = record.submission.id;
            let prepared = tokio::time::timeout_at(deadline, prepare(resumer, &known, &tenant, &record)).await;
            let late = || {
                let message = format!("the job's files could not be read within {} s", READY_WITHIN.as_secs());
                Failure::new(FailureKind::Storage, message)
            };
            prepared.unwrap_or_else(|_| Err(late())).map_err(|because| UnreadyJob { tenant, job, because })
        }
    });
    let outcomes: Vec<_> =
        futures::stream::iter(jobs.collect::<Vec<_>>()).buffer_unordered(RESUMED_AT_ONCE).collect().await;

    // TaskManagers can report their tasks only after this function returns. A JobMaster that started while other jobs
    // were still being read would use up its time for adoption.
    let mut unready = Vec::new();
    for outcome in outcomes {
        match outcome {
            Ok(Some(ready)) => ready.launch(&resumer),
            Ok(None) => {}
            Err(job) => unready.push(job),
        }
    }
    unready::resume_later(resumer, list, unready);
}
