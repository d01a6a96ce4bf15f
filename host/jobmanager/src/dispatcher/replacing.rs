//! Upgrades that need a restart: stops the job with a savepoint, and starts another one from it.
//!
//! Invariants:
//! - The job is stopped only after three checks. The new bundle was planned and opened in a dry run. All tasks have
//!   confirmed that their state fits the new code. The new graph can take all state of a fresh checkpoint, and its
//!   sources can continue from there.
//! - Once the job is stopped, every outcome names the savepoint.
//!
//! A new leader does not resume a replacement. If the leader dies after the stop but before it records the new job, the
//! old job stays FINISHED. The user then has to start a job from the savepoint.

use std::time::Duration;

use millrace_job_core::StopMode;
use millrace_types::{BundleId, Failure, FailureKind, JobId, JobStatus, TriggerId};

use crate::checkpoints::checkpoint_files;
use crate::checkpoints::source_starts::SourceStarts;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::RunRequest;
use crate::dispatcher::savepoints::SavepointRequest;
use crate::error::DispatcherError;
use crate::job::operations::{Kind, OperationKey, Outcome};
use crate::job::run_settings::begin_with;
use crate::job_master::inbox::PendingUpgrade;

/// Maximum number of tries to submit the new job while the cluster is unavailable, and the pause between tries.
const SUBMISSIONS_MAX: u32 = 10;
const SUBMISSION_RETRY: Duration = Duration::from_secs(1);

/// The job that replaces another one.
#[derive(Debug, Clone)]
pub(crate) struct Replacement {
    pub(crate) bundle: BundleId,
    /// The old job's run, with the changes for the new one.
    pub(crate) run: RunRequest,
    /// The parent folder of the savepoint.
    pub(crate) target: Option<String>,
    pub(crate) allow_non_restored_state: bool,
}

impl TenantDispatcher {
    /// Starts to replace a job. A repeated request with the same id does nothing.
    pub(crate) fn replace(
        &self,
        job: JobId,
        trigger: Option<TriggerId>,
        replacing: impl Future<Output = Result<Outcome, Failure>> + Send + 'static,
    ) -> Result<TriggerId, DispatcherError> {
        let trigger = trigger.unwrap_or_else(|| TriggerId::from_bytes(rand::random()));
        let key = OperationKey { tenant: self.tenant.clone(), job: Some(job), trigger };
        if self.services.operations.begin_detached(key.clone(), Kind::Upgrade)? {
            let dispatcher = self.clone();
            self.services.runtime.spawn(async move {
                let outcome = replacing.await.unwrap_or_else(|failure| Outcome::Failed(Box::new(failure)));
                dispatcher.services.operations.end(&key, |_| outcome);
            });
        }
        Ok(trigger)
    }

    /// Checks that new code can go on from a job's state. The outcome is [`Outcome::RestartNeeded`] if it can.
    pub(super) async fn check_replacement(
        &self,
        job: JobId,
        order: PendingUpgrade,
        allow_non_restored_state: bool,
    ) -> Result<Outcome, Failure> {
        // Take a checkpoint to find any state that the new graph would drop. The job may have no checkpoint yet.
        let taken = self.checkpoint(job, None).await.map_err(failure_of)?;
        if let Outcome::Failed(failure) = self.ended(job, taken, Kind::Checkpoint).await? {
            return Err(*failure);
        }
        self.check_sources(job, &order.code).await?;
        let input = order.asked(allow_non_restored_state);
        let asked = self.ask(job, Kind::Upgrade, None, input).await.map_err(failure_of)?;
        self.ended(job, asked, Kind::Upgrade).await
    }

    pub(super) async fn replaced(
        &self,
        job: JobId,
        order: PendingUpgrade,
        replacement: Replacement,
    ) -> Result<Outcome, Failure> {
        let Replacement { bundle, run, target, allow_non_restored_state } = replacement;
        let reason = match self.check_replacement(job, order, allow_non_restored_state).await? {
            Outcome::RestartNeeded { reason } => reason,
            other => return Ok(other),
        };
        let location = self.stopped(job, target).await?;
        tracing::info!(tenant = %self.tenant, %job, location, "a job was stopped for an upgrade");
        let options = begin_with(run.options, &location, allow_non_restored_state);
        // With a fixed id the job is submitted once, however many attempts it takes.
        let run = RunRequest { job: Some(JobId::from_bytes(rand::random())), options, ..run };
        let successor = self.submitted(job, &bundle, run).await.map_err(|error| {
            let Failure { kind, message, .. } = failure_of(error);
            let message = format!(
                "job {job} was stopped with the savepoint {location}, and the new code could not be started: {message}"
            );
            let remedy =
                format!("`millrace run -s {location} BUNDLE` resumes where it stopped, with the old bundle or another");
            Failure::new(kind, message).with_remedy(remedy)
        })?;
        Ok(Outcome::Replaced { reason, location, job: successor })
    }

    /// Checks that the sources of a graph can continue from the job's newest checkpoint.
    pub(super) async fn check_sources(&self, job: JobId, new: &millrace_job_core::JobCode) -> Result<(), Failure> {
        let services = &self.services;
        let record = self.job(job).map_err(failure_of)?.record;
        let Some(pointer) = record.checkpoints.iter().max_by_key(|pointer| pointer.id) else { return Ok(()) };
        // A newer checkpoint may have replaced this one already. The submission of the new job checks again.
        let Ok(newest) = checkpoint_files::read_pointer(&services.options.storage, job, pointer).await else {
            return Ok(());
        };
        let reach = services.calls.reach_of(&self.tenant);
        let code = millrace_catalog::JobComponents {
            loader: &services.bundles,
            tenant: &self.tenant,
            settings: &services.calls.settings_of(&self.tenant),
            components: &new.components,
            args: &new.args,
            default_parallelism: new.default_parallelism,
            graph_digest: new.graph_digest,
        };
        SourceStarts::decide(job, &new.graph, Some(&newest.checkpoint), &reach, &code).await.map(drop)
    }

    /// Waits for an operation's outcome.
    pub(super) async fn ended(&self, job: JobId, trigger: TriggerId, kind: Kind) -> Result<Outcome, Failure> {
        let key = OperationKey { tenant: self.tenant.clone(), job: Some(job), trigger };
        self.services.operations.ended(&key, kind).await.map_err(failure_of)
    }

    /// Stops a job with a savepoint, and returns the savepoint's location.
    pub(super) async fn stopped(&self, job: JobId, target: Option<String>) -> Result<String, Failure> {
        let request = SavepointRequest { target, trigger: None, stop: Some(StopMode { drain: false }) };
        let trigger = self.savepoint(job, request).await.map_err(failure_of)?;
        let location = match self.ended(job, trigger, Kind::Savepoint).await? {
            Outcome::Savepoint { location } => location,
            Outcome::Failed(failure) => return Err(*failure),
            other => return Err(Failure::new(FailureKind::Internal, format!("a savepoint ended as {other:?}"))),
        };
        let why = match self.wait_until_ended(job).await {
            Ok(JobStatus::Finished) => return Ok(location),
            Ok(status) => format!("it is {status}"),
            Err(error) => error.to_string(),
        };
        let message = format!("the savepoint {location} is complete, but job {job} did not stop: {why}");
        let remedy = format!("`millrace run -s {location} BUNDLE` starts from the savepoint, once the job has ended");
        Err(Failure::new(FailureKind::Checkpoint, message).with_remedy(remedy))
    }

    /// Submits the job that continues from the savepoint.
    pub(super) async fn submitted(
        &self,
        replaced: JobId,
        bundle: &BundleId,
        run: RunRequest,
    ) -> Result<JobId, DispatcherError> {
        let mut submissions = 1;
        loop {
            match self.run(bundle, run.clone()).await.map(|submitted| submitted.job) {
                Err(DispatcherError::Unavailable(reason)) if submissions < SUBMISSIONS_MAX => {
                    tracing::warn!(tenant = %self.tenant, %replaced, reason, "cannot submit the replacement job yet");
                    submissions += 1;
                    tokio::time::sleep(SUBMISSION_RETRY).await;
                }
                submitted => return submitted,
            }
        }
    }
}

fn failure_of(error: DispatcherError) -> Failure {
    match error {
        DispatcherError::Application(failure) => *failure,
        other => Failure::new(FailureKind::Internal, other.to_string()),
    }
}
