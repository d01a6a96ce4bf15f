//! The shell around the core that replaces jobs ([`millrace_job_core::replacing`]): it stores each stage, and carries
//! out the steps. Any leader goes on with a replacement that an earlier one has begun.

mod checks;

use std::time::Duration;

use millrace_job_core::StopMode;
use millrace_job_core::declared::{Declaration, Stage};
use millrace_job_core::replacing::{Refusal, Replacer, Step};
use millrace_resource_core::Input as ResourceInput;
use millrace_types::{Failure, FailureKind, JobId, JobStatus};
use tokio::time::sleep;

use crate::clock;
use crate::dispatcher::savepoints::SavepointRequest;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::job::operations::Kind;
use crate::job::registry::ChangeClaim;
use crate::job_master::inbox::PendingUpgrade;
use crate::named_jobs::service::TenantNamedJobs;
use crate::named_jobs::{change_markers, kept_slots};

const POLL: Duration = Duration::from_millis(50);

/// Maximum number of tries while the cluster is unavailable, and the pause between them. After that, the next request
/// for the declaration tries again.
const TRIES_MAX: u32 = 600;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// How long a removal waits for a savepoint. The request's default wait is twice as long.
const REMOVAL_SAVEPOINT_WAIT: Duration = Duration::from_secs(60);

impl TenantNamedJobs {
    /// Stores a declaration with a new change, and begins to carry that out. `order` is the planned code of an upgrade
    /// that keeps its job, which saves planning it again.
    pub(super) async fn start_change(
        &self,
        name: &DeclaredName,
        revision: u64,
        declaration: &Declaration,
        order: Option<PendingUpgrade>,
    ) -> Result<(), DispatcherError> {
        self.mandate.check()?;
        if let Some(change) = &declaration.change
            && self.declaration_store().in_log().is_none()
        {
            change_markers::write(&self.service.options, change.id, &self.tenant, name).await?;
        }

        let mut outcome = self.store_declaration(name, revision, declaration).await;
        if outcome.is_ok()
            && let Some(order) = order
        {
            outcome = self.send_upgrade(declaration, order).await;
        }

        // After an error it may be stored all the same.
        self.settle(name.clone());
        outcome
    }

    /// Brings a declaration up to date in the background: completes its change, or notes the end of its job.
    pub(super) fn settle(&self, name: DeclaredName) {
        let settling = self.detached(|jobs| async move { jobs.settle_with_retries(&name).await });
        self.service.runtime.spawn(settling);
    }

    async fn settle_with_retries(&self, name: &DeclaredName) {
        let (mut tries, mut claim) = (1, None);
        while let Err(error) = Box::pin(self.try_to_settle(name, &mut claim)).await {
            tracing::warn!(tenant = %self.tenant, %name, %error, "a job replacement could not continue");
            if tries == TRIES_MAX || !error.is_retryable() || self.mandate.check().is_err() {
                return;
            }
            tries += 1;
            sleep(RETRY_DELAY).await;
        }
    }

    async fn try_to_settle(&self, name: &DeclaredName, claim: &mut Option<ChangeClaim>) -> Result<(), DispatcherError> {
        loop {
            // Each request for a job's status comes here during a change.
            let summary = self.declaration_store().summary(name).await?;
            if claim.is_none() && summary.change.is_some_and(|change| self.service.registry.is_claimed(change.id)) {
                return Ok(());
            }

            let (revision, stored) = self.declaration_store().read(name).await?;
            let mut declaration = stored.clone();
            self.update(name, &mut declaration);
            match &declaration.change {
                None if declaration == stored => return Ok(()),
                None => self.store_declaration(name, revision, &declaration).await?,
                // The stage is read again under the claim, since its last holder may have gone on meanwhile.
                Some(change) if claim.as_ref().is_none_or(|claim| claim.change != change.id) => {
                    let replaced = declaration.replaced_run();
                    let place = replaced.map(|run| (self.tenant.clone(), [run.job, change.id, change.spare]));
                    *claim = self.service.registry.claim_change(change.id, place);
                    if claim.is_none() {
                        return Ok(());
                    }
                    let service = &self.service;
                    kept_slots::keep(
                        &service.options,
                        &service.records,
                        &service.resources,
                        &self.tenant,
                        name,
                        &declaration,
                    )
                    .await;
                }
                Some(_) => self.advance(name, revision, declaration).await?,
            }
        }
    }

    /// Completes one stage of a change, and stores the result.
    async fn advance(
        &self,
        name: &DeclaredName,
        revision: u64,
        mut declaration: Declaration,
    ) -> Result<(), DispatcherError> {
        // Whatever a client is told of this change, a restored backup will at least know of it, and complete it.
        if declaration.change.as_ref().is_some_and(|change| change.stage == Stage::Accepted) {
            self.service.records.ledger.confirm().await?;
        }

        let last_step = self.complete_stage(name, &mut declaration).await?;
        let (None, Some((change, error))) = (&declaration.change, declaration.concluded.clone()) else {
            return self.store_declaration(name, revision, &declaration).await;
        };

        Box::pin(self.clean_up(name, &mut declaration)).await;
        if last_step == Step::Remove {
            self.remove_declaration(name, revision).await?;
        } else {
            self.store_declaration(name, revision, &declaration).await?;
        }

        tracing::info!(tenant = %self.tenant, %name, error, "a job replacement has ended");
        let running = declaration.running().map(|run| run.job);
        self.service.resources.send(ResourceInput::ChangeEnded { change, running }).await;
        Box::pin(self.release_deleted_uploads()).await;

        self.service.changes.announce_end(declaration);
        if self.declaration_store().in_log().is_none()
            && let Err(error) = change_markers::delete(&self.service.options, change).await
        {
            tracing::warn!(%change, %error, "the marker of a change could not be deleted yet");
        }
        Ok(())
    }

    /// Carries out steps until the declaration has to be stored or removed, and returns that step.
    async fn complete_stage(
        &self,
        name: &DeclaredName,
        declaration: &mut Declaration,
    ) -> Result<Step, DispatcherError> {
        let Some(change) = declaration.change.as_ref().map(|change| change.id) else { return Ok(Step::Store) };
        let changes = &self.service.changes;

        let (mut replacer, mut refusal) = (Replacer::default(), None);
        loop {
            self.mandate.check()?;
            if changes.is_interrupted(change) {
                replacer.interrupt();
            }

            let step = replacer.step(clock::now(), declaration, refusal, self);
            if matches!(step, Step::Store | Step::Remove) {
                return Ok(step);
            }

            // These steps wait for a barrier, which takes long in a slow job.
            let is_long = matches!(step, Step::Check { .. } | Step::Upgrade { .. } | Step::Stop(_));
            let outcome = tokio::select! {
                outcome = Box::pin(self.carry_out(name, step, declaration)) => outcome,
                () = changes.interruption_of(change), if is_long => {
                    replacer = Replacer::default();
                    Ok(())
                }
            };
            refusal = match outcome {
                Ok(()) => None,
                Err(error) if error.is_retryable() => return Err(error),
                Err(DispatcherError::Application(failure)) => {
                    Some(Refusal { why: failure.to_string(), failure: Some(*failure) })
                }
                Err(error) => Some(Refusal { why: error.to_string(), failure: None }),
            };
        }
    }

    async fn carry_out(
        &self,
        name: &DeclaredName,
        step: Step,
        declaration: &mut Declaration,
    ) -> Result<(), DispatcherError> {
        match step {
            Step::Store | Step::Remove => {}
            Step::Wait => sleep(POLL).await,
            Step::Check { change, job, to, handover } => {
                declaration.unverified = Box::pin(self.check_handover(name, change, job, &to, handover)).await?;
            }
            Step::Upgrade { job, to } => Box::pin(self.upgrade_in_place(name, job, &to, declaration)).await?,
            Step::Stop(job) if declaration.change.as_ref().is_some_and(|change| change.removes) => {
                self.stop_for_removal(job).await?;
            }
            Step::Stop(job) => self.stop(job, declaration.upgrade.as_ref().and_then(|it| it.target.clone())).await?,
            Step::Abandon(job) => self.dispatcher().abandon(job).await?,
            Step::Release => {
                declaration.removal_warnings = self.service.mirrors.release(self, name, declaration).await?
            }
            Step::Submit { run, replaces } => Box::pin(self.submit(name, &run, replaces)).await?,
            Step::Checkpoint(job) => drop(self.dispatcher().checkpoint(job, None).await?),
        }
        Ok(())
    }

    /// Like [`Self::stop`], but gives up early if the job has a checkpoint to keep instead.
    async fn stop_for_removal(&self, job: JobId) -> Result<(), DispatcherError> {
        if self.dispatcher().job(job)?.view.checkpoints.options.interval_ms.is_none() {
            return self.stop(job, None).await;
        }

        let late =
            |_| DispatcherError::Conflict(format!("job {job} has taken no savepoint in {REMOVAL_SAVEPOINT_WAIT:?}"));
        tokio::time::timeout(REMOVAL_SAVEPOINT_WAIT, self.stop(job, None)).await.map_err(late)?
    }

    /// Stops a job with a savepoint, and waits for its end.
    async fn stop(&self, job: JobId, target: Option<String>) -> Result<(), DispatcherError> {
        let request = SavepointRequest { target, trigger: None, stop: Some(StopMode { drain: false }) };
        self.dispatcher().ended(job, self.dispatcher().savepoint(job, request).await?, Kind::Savepoint).await?;
        match self.dispatcher().wait_until_ended(job).await? {
            JobStatus::Finished => Ok(()),
            status => Err(Failure::new(FailureKind::Checkpoint, format!("job {job} is {status}")).into()),
        }
    }
}
