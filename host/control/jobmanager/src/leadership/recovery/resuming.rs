//! Resumes one unfinished job.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_graph::JobGraph;
use millrace_job_core::JobSpec;
use millrace_metadata::MetadataError;
use millrace_metadata_core::{Command, JobRecord};
use millrace_storage::{Manifest, StorageLocation};
use millrace_types::{BundleId, Failure, FailureKind, JobStatus, TenantId};
use tokio::sync::OnceCell;

use crate::checkpoints::source_starts::SourceStarts;
use crate::checkpoints::start::{self, ResumedFolder};
use crate::clock;
use crate::error::DispatcherError;
use crate::job::job_spec::{JobInputs, job_spec};
use crate::job::run_settings::RunSettings;
use crate::job_master::launcher::Launcher;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::planning::bundle_store::BundleStore;
use crate::planning::instance_quotas::InstanceQuotas;
use crate::planning::planner::Planner;
use crate::records::Records;
use crate::streams::Streams;

/// Number of jobs that are resumed concurrently.
pub(super) const RESUMED_AT_ONCE: usize = 32;

/// How long to wait before a failed write of a job's end is repeated.
const WRITE_RETRY_DELAY: Duration = Duration::from_millis(200);

/// The handles that turn a job's record into a running job.
pub(crate) struct Resumer {
    pub(crate) options: Arc<JobManagerOptions>,
    pub(crate) records: Records,
    pub(crate) bundles: BundleStore,
    pub(crate) planner: Planner,
    pub(crate) launcher: Arc<Launcher>,
    pub(crate) streams: Streams,
}

/// The result of reading a bundle once: all jobs that need it wait for the first read.
type BundleRead = Arc<OnceCell<Result<Arc<Manifest>, Failure>>>;

/// A cache of the manifests of bundles, since many jobs may run the same bundle.
#[derive(Default)]
pub(super) struct KnownManifests(Mutex<BTreeMap<(TenantId, BundleId), BundleRead>>);

impl KnownManifests {
    async fn of(&self, resumer: &Resumer, tenant: &TenantId, record: &JobRecord) -> Result<Arc<Manifest>, Failure> {
        let bundle = &record.submission.bundle;
        let cell = {
            let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            known.entry((tenant.clone(), bundle.clone())).or_default().clone()
        };
        cell.get_or_init(async || resumer.bundles.manifest(tenant, bundle).await.map(Arc::new)).await.clone()
    }
}

/// A job whose files have been read.
pub(super) struct ReadyJob {
    spec: JobSpec,
    starts: SourceStarts,
    manifest: Arc<Manifest>,
}

impl ReadyJob {
    pub(super) fn launch(self, resumer: &Resumer) {
        tracing::info!(job = %self.spec.job, name = %self.spec.name, "recovered an unfinished job");
        resumer.launcher.launch(self.spec, self.starts, self.manifest);
    }
}

/// Reads what a job needs to resume. Ends the job and returns `None` if it cannot run.
///
/// # Errors
/// If a temporary failure prevents both.
pub(super) async fn prepare(
    resumer: &Resumer,
    known: &KnownManifests,
    tenant: &TenantId,
    record: &JobRecord,
) -> Result<Option<ReadyJob>, Failure> {
    let job = record.submission.id;
    if record.status == JobStatus::Cancelling {
        end(&resumer.records, tenant, record, JobStatus::Canceled, None).await;
        return Ok(None);
    }
    resumer.records.ledger.compared().await?;
    match spec_of(resumer, known, tenant, record).await {
        Ok(ready) => Ok(Some(ready)),
        Err(failure) if is_temporary(&failure) => Err(failure),
        Err(failure) => {
            tracing::error!(%job, %failure, "an unfinished job cannot be recovered");
            end(&resumer.records, tenant, record, JobStatus::Failed, Some(failure)).await;
            Ok(None)
        }
    }
}

/// Returns whether a failure may be temporary. Missing or damaged data does not count as temporary.
fn is_temporary(failure: &Failure) -> bool {
    matches!(failure.kind, FailureKind::Storage | FailureKind::Checkpoint)
}

/// Writes the terminal status of a job that has no JobMaster.
pub(super) async fn end(
    records: &Records,
    tenant: &TenantId,
    record: &JobRecord,
    status: JobStatus,
    failure: Option<Failure>,
) {
    let job = record.submission.id;
    let command = Command::SetJobStatus { tenant: tenant.clone(), job, status, at: clock::now(), failure };
    // The loop ends with the tenure if the group does not recover.
    while let Err(error) = records.write(&Mandate::CLUSTER, command.clone()).await {
        tracing::error!(%job, %error, "a job's final status could not be stored");
        if matches!(error, MetadataError::Rejected(_)) {
            return;
        }
        tokio::time::sleep(WRITE_RETRY_DELAY).await;
    }
}

/// Builds the specification for a JobMaster from the job's record, and finds where its sources begin.
async fn spec_of(
    resumer: &Resumer,
    known: &KnownManifests,
    tenant: &TenantId,
    record: &JobRecord,
) -> Result<ReadyJob, Failure> {
    let options = &resumer.options;
    let submission = &record.submission;
    let graph: JobGraph = postcard::from_bytes(&submission.job_graph).map_err(|error| {
        Failure::new(FailureKind::Internal, format!("the stored graph cannot be read: {error}"))
            .with_remedy("it was written by another version of Millrace: submit the job again")
    })?;
    let unusable = |error: DispatcherError| Failure::new(FailureKind::Internal, error.to_string());
    let unreadable = |error: DispatcherError| {
        Failure::new(FailureKind::StateUnreadable, error.to_string()).with_remedy(
            "the job had no checkpoint of its own yet: check the savepoint that it started from, and run it again",
        )
    };
    let settings = RunSettings::parse(&submission.settings).map_err(unusable)?;
    let ResumedFolder { location: folder, has_moved } =
        start::resumed_checkpoint_folder(options, &settings, tenant, record).await.map_err(unusable)?;
    let (restored, lost) = start::retained(&options.storage, record).await?;
    let start_from = match start::start_from(options, tenant, &settings).await {
        Err(DispatcherError::Unavailable(reason)) if restored.is_empty() => {
            return Err(Failure::new(FailureKind::Storage, reason));
        }
        Err(error) if restored.is_empty() => return Err(unreadable(error)),
        // The job needs its initial savepoint only until it has a checkpoint of its own.
        Err(error) => {
            tracing::debug!(job = %submission.id, %error, "the savepoint that the job started from cannot be read");
            None
        }
        Ok(start_from) => start_from,
    };
    let manifest = known.of(resumer, tenant, record).await?;
    let quotas = InstanceQuotas::of(&resumer.records.state(), tenant, Some(submission.id));
    let components = resumer.planner.component_refs(&manifest, &record.components, &quotas);
    let mut start_from = start_from.map(|(start, _)| start);
    if let Some(start) = start_from.as_mut().filter(|_| restored.is_empty()) {
        resumer.streams.drop_committed_output(tenant, Arc::make_mut(&mut start.from.checkpoint)).await;
    }
    let inputs = JobInputs { graph, components, folder: folder.clone(), start_from, restored, lost };
    let mut spec = job_spec(options, &resumer.records, (tenant, record), inputs).map_err(unusable)?;
    if has_moved {
        spec.adoption = None;
    }

    let starts = match starts_of(resumer, &spec, &folder).await {
        // As with the savepoint, the job needs these only until it has a checkpoint of its own.
        Err(failure) if !spec.restored.is_empty() => {
            tracing::info!(job = %spec.job, %failure, "the start positions of the job's sources cannot be read");
            spec.start_from = None;
            SourceStarts::default()
        }
        starts => starts?,
    };
    Ok(ReadyJob { spec, starts, manifest })
}

/// Reads where a job's sources begin. Decides it if the file is missing: an earlier release has accepted the job, or
/// the job takes no checkpoints and its leaders do not share a folder.
async fn starts_of(resumer: &Resumer, spec: &JobSpec, folder: &StorageLocation) -> Result<SourceStarts, Failure> {
    let storage = &resumer.options.storage;
    if !SourceStarts::may_exist(&spec.graph, spec.start_from.is_some()) {
        return Ok(SourceStarts::default());
    }
    let stored = SourceStarts::read(storage, folder).await?;
    if stored.is_some() || !spec.restored.is_empty() {
        return Ok(stored.unwrap_or_default());
    }
    let from = spec.start_from.as_ref().map(|start| &*start.from.checkpoint);
    let policy = resumer.launcher.splits.policy.of_tenant(&spec.tenant, &spec.settings.tenant, None);
    let code = resumer.bundles.code_of(spec);
    let starts = SourceStarts::decide(spec.job, &spec.graph, from, &policy, &code).await.map_err(|mut failure| {
        // The job waits for a service that is away.
        if matches!(failure.kind, FailureKind::Connector | FailureKind::GuestError) {
            failure.kind = FailureKind::Storage;
        }
        failure
    })?;
    starts.write(storage, folder, spec.checkpoints.interval_ms.is_some()).await?;
    Ok(starts)
}
