//! Named jobs as `/deployments` offers them: an upload and a declaration in one request
//! (`docs/decisions/106-deployments.md`).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use millrace_job_core::declared::{Artifact, Declaration, Goal, Stage, Version};
use millrace_types::{BundleId, JobId, JobStatus, Warning, WarningCode};
use tokio::sync::broadcast::Receiver;
use tokio::time::{Instant, timeout_at};

use crate::clock;
use crate::error::DispatcherError;
use crate::job::declared_name::{DeclaredName, check_name};
use crate::mandates::Mandate;
use crate::named_jobs::declarations::{AcceptedChange, ChangeRequest};
use crate::named_jobs::service::TenantNamedJobs;
use crate::named_jobs::settings::VersionSettings;
use crate::planning::uploads::BundleUpload;
use crate::tenancy::access::Principal;

/// How long a request waits for the outcome of a change, unless it states a time.
pub const DEFAULT_WAIT: Duration = Duration::from_secs(120);

impl AcceptedChange {
    /// Waits until the change has ended, and updates the declaration. After `limit`, leaves it as it was accepted.
    pub async fn wait(&mut self, limit: Duration) {
        let Some(id) = self.id else { return };
        if let Some(declaration) = end_of(&self.mandate, id, &mut self.ends, limit).await {
            self.declaration = Arc::unwrap_or_clone(declaration);
        }
    }
}

/// Returns the declaration with which a change has ended; `None` if that takes too long, or the caller has lost its mandate.
async fn end_of(
    mandate: &Mandate,
    change: JobId,
    ends: &mut Receiver<Arc<Declaration>>,
    limit: Duration,
) -> Option<Arc<Declaration>> {
    let deadline = Instant::now() + limit;
    while let Ok(Ok(Ok(declaration))) = mandate.unless_revoked(timeout_at(deadline, ends.recv())).await {
        if declaration.concluded.as_ref().is_some_and(|(ended, _)| *ended == change) {
            return Some(declaration);
        }
    }
    None
}

fn existing(name: &DeclaredName, declaration: Declaration) -> Result<Declaration, DispatcherError> {
    if !declaration.is_empty() {
        return Ok(declaration);
    }
    Err(DispatcherError::NotFound(format!(
        "there is no deployment \"{}\": GET /deployments lists the names, and the owners of the jobs of `millrace apply`",
        name.name
    )))
}

impl TenantNamedJobs {
    /// Returns the summaries of an owner's named jobs, or of all, ordered by name.
    pub async fn deployments(&self, owner: Option<&str>) -> Result<Vec<(DeclaredName, Declaration)>, DispatcherError> {
        if let Some(owner) = owner {
            check_name("an owner", owner)?;
        }
        let is_listed = |name: &DeclaredName| {
            name.rules().is_listed_as_deployment && owner.is_none_or(|owner| name.owner() == owner)
        };

        let mut found = self.summaries(is_listed).await?;
        found.sort_by(|(a, _), (b, _)| a.name.cmp(&b.name));
        for (name, _) in found.iter().filter(|(_, declaration)| declaration.change.is_some()) {
            // Does nothing if the change is being carried out.
            self.settle(name.clone());
        }
        Ok(found)
    }

    /// Returns the summary of a named job.
    pub async fn deployment(&self, name: &DeclaredName) -> Result<Declaration, DispatcherError> {
        existing(name, self.current_declaration(name).await?)
    }

    /// Returns a named job with all versions of its history.
    pub async fn deployment_with_history(&self, name: &DeclaredName) -> Result<Declaration, DispatcherError> {
        let summary = self.deployment(name).await?;
        if summary.history.is_partial { existing(name, self.read_declaration(name).await?.1) } else { Ok(summary) }
    }

    /// Stores code, and accepts it as the next version of a named job. Also returns warnings about the upload.
    pub async fn deploy(
        &self,
        name: &DeclaredName,
        code: BundleUpload,
        settings: VersionSettings,
        by: &Principal,
    ) -> Result<(AcceptedChange, Vec<Warning>), DispatcherError> {
        let (_, declaration) = self.read_declaration(name).await?;

        let protection = self.protect_artifacts().await;
        let listed = self.dispatcher().bundles().into_iter().filter(|bundle| !bundle.is_hidden);
        let earlier: BTreeSet<BundleId> = listed.map(|bundle| bundle.id.clone()).collect();
        let (bundle, warnings) =
            Box::pin(self.dispatcher().upload_bundle_with(code, settings.binding(&declaration))).await?;
        let created = if earlier.contains(&bundle) { Vec::new() } else { vec![Artifact::Bundle(bundle.clone())] };

        let (cleans_up, refreshes_secrets) = (settings.cleanup, settings.refresh_secrets);
        let goal = Goal::Run(Box::new(self.version_of(bundle, settings)));
        let request = ChangeRequest {
            by: self.author(by),
            created,
            cleans_up: Some(cleans_up),
            refreshes_secrets,
            ..ChangeRequest::new(goal)
        };
        let accepted = self.request_change(name, &request).await;
        drop(protection);

        if cleans_up {
            self.delete_unused_upload(&request, &accepted).await;
        }
        Ok((accepted?, warnings))
    }

    /// Returns the warning about a first version whose name a removed job has had.
    pub(super) fn reused_name_warning(&self, name: &DeclaredName, first: &Version) -> Option<Warning> {
        if !name.rules().is_listed_as_deployment || first.start_from.is_some() || !self.has_run_before(name) {
            return None;
        }
        Some(WarningCode::ReusedName.warning(format!(
            "a job has run as {} before, but this one starts without its state: it reads its input again, and may \
             repeat output. To continue instead, deploy with start-from and the savepoint of the removal",
            name.name
        )))
    }

    /// A removal leaves no declaration. But ended jobs are known for an hour, and their usage by name for weeks.
    fn has_run_before(&self, name: &DeclaredName) -> bool {
        let state = self.service.records.state();
        let mut jobs = state.jobs(&self.tenant);
        if jobs.any(|job| DeclaredName::of_job(&job.submission).as_ref() == Some(name)) {
            return true;
        }

        let mut days = state.usage(&self.tenant).into_iter().flat_map(|usage| usage.recent_days(clock::now()));
        days.any(|(_, names)| names.iter().any(|(used_by, _)| *used_by == name.name))
    }

    /// Deletes the upload of a request that has added no version, since no cleanup would ever find it.
    pub(crate) async fn delete_unused_upload(
        &self,
        request: &ChangeRequest,
        accepted: &Result<AcceptedChange, DispatcherError>,
    ) {
        let is_unused = match accepted {
            Ok(accepted) => accepted.id.is_none(),
            Err(error) => !error.is_retryable(),
        };
        if is_unused && !request.created.is_empty() {
            Box::pin(self.delete_unneeded(&request.created, None)).await;
        }
    }

    /// Accepts a rollback, pause, resumption or removal of a named job.
    pub async fn change_deployment(
        &self,
        name: &DeclaredName,
        goal: Goal,
        by: &Principal,
    ) -> Result<AcceptedChange, DispatcherError> {
        let declaration = self.deployment(name).await?;
        let mut warnings = Vec::new();
        match goal {
            Goal::Pause => self.end_waiting_trial(name).await?,
            Goal::Remove => {
                if let Some(run) = &declaration.current {
                    warnings = Box::pin(self.left_behind(name, run, None)).await;
                }
                self.interrupt_change(name).await?;
            }
            _ => {}
        }

        let request = ChangeRequest { by: self.author(by), ..ChangeRequest::new(goal) };
        let mut accepted = self.request_change(name, &request).await?;
        accepted.warnings.extend(warnings);
        Ok(accepted)
    }

    /// Ends the change that is under way, unless it is a removal itself.
    async fn interrupt_change(&self, name: &DeclaredName) -> Result<(), DispatcherError> {
        let mut ends = self.service.changes.subscribe();
        if let Some(change) = self.current_declaration(name).await?.change.filter(|change| !change.removes) {
            let _interruption = self.service.changes.interrupt(change.id);
            end_of(&self.mandate, change.id, &mut ends, DEFAULT_WAIT).await;
        }
        Ok(())
    }

    /// Ends a version that waits for slots or for a restart. It would keep the job from being stopped until its timeout.
    async fn end_waiting_trial(&self, name: &DeclaredName) -> Result<(), DispatcherError> {
        let mut ends = self.service.changes.subscribe();
        let Some(change) = self.current_declaration(name).await?.change else { return Ok(()) };

        if let Stage::Trying(trial) = &change.stage
            && self.dispatcher().job(trial.job).is_ok_and(|job| job.view.status != JobStatus::Running)
        {
            self.dispatcher().abandon(trial.job).await?;
        } else if !self.service.changes.abort_slot_wait(change.id) {
            return Ok(());
        }
        end_of(&self.mandate, change.id, &mut ends, DEFAULT_WAIT).await;
        Ok(())
    }

    /// Lets a change that starts a job come to its end, so that the job can be stopped.
    pub(crate) async fn await_start_or_end_it(&self, name: &DeclaredName) -> Result<(), DispatcherError> {
        self.end_waiting_trial(name).await?;

        let mut ends = self.service.changes.subscribe();
        if let Some(change) = self.current_declaration(name).await?.change
            && change.to.is_some()
        {
            end_of(&self.mandate, change.id, &mut ends, DEFAULT_WAIT).await;
        }
        Ok(())
    }
}
