//! Removes a mirror: its replication slot and publication, its ownership of the target's tables, and its state.
//!
//! Invariant: the declaration is deleted last, so an interrupted removal can be repeated.

use std::collections::BTreeSet;
use std::time::Duration;

use millrace_connector_api::{AccessPolicy, ConnectorError, Saved};
use millrace_job_core::declared::{Declaration, Goal};
use millrace_types::JobId;

use super::altering::explained;
use super::plan::{MirrorPlan, Snapshots};
use super::stored::Mirror;
use crate::checkpoints::description::saved_source;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mirrors::service::TenantMirrors;
use crate::named_jobs::declarations::{AcceptedChange, ChangeRequest};
use crate::tenancy::access::Principal;

/// How long the source and the target may each take to release a mirror.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(60);

impl TenantMirrors {
    /// Accepts the removal of a mirror.
    pub async fn remove_mirror(&self, name: &DeclaredName, by: &Principal) -> Result<AcceptedChange, DispatcherError> {
        self.mirror_to_change(name).await?;
        self.named_jobs().await_start_or_end_it(name).await?;
        self.named_jobs()
            .request_change(
                name,
                &ChangeRequest { by: self.named_jobs().author(by), ..ChangeRequest::new(Goal::Remove) },
            )
            .await
    }

    /// Removes a stopped mirror at once, which may be one of `millrace apply`. With `forget`, it contacts neither the
    /// source nor the target. Returns warnings.
    pub async fn remove_stopped_mirror(&self, mirror: &Mirror, forget: bool) -> Result<Vec<String>, DispatcherError> {
        check_stopped(mirror, &mirror.declaration)?;
        let mut warnings = Vec::new();
        if !forget {
            Box::pin(self.check_no_second_job(mirror)).await?;
            warnings = Box::pin(self.release_mirror(mirror)).await?;
        }

        // The declarations that this one has superseded would take its place.
        let mut others = self.applied_mirrors().await?;
        others.extend(self.stored_mirror(&mirror.name).await?);
        others.retain(|other| other.name == mirror.name && other.applied_as != mirror.applied_as);

        let plan = mirror.plan()?;
        for removed in others.iter().chain([mirror]) {
            if removed.plan()?.shares_slot_with(&plan) {
                let name = removed.applied_as.as_ref().unwrap_or(&removed.name);
                let (revision, declaration) = self.named_jobs().read_declaration(name).await?;
                check_stopped(removed, &declaration)?;
                self.delete_mirror_state(removed).await?;
                self.named_jobs().remove_declaration(name, revision).await?;
            }
        }
        Ok(warnings)
    }

    /// Releases what a mirror whose job has ended keeps in its source and its target. Returns warnings.
    pub(super) async fn release_mirror(&self, mirror: &Mirror) -> Result<Vec<String>, DispatcherError> {
        let plan = mirror.plan()?;
        let policy = self.dispatcher().access_policy();
        let name = &mirror.name.name;

        // Releasing the WAL comes first, because it must not depend on the target.
        let saved = self.saved_position(mirror).await?;
        let drop_slot = Self::drop_own_slot(&plan, saved, &policy);
        let warning = within_limit(drop_slot, &policy).await.map_err(|why| {
            DispatcherError::Conflict(format!(
                "the mirror has stopped, but its replication slot \"{}\" could not be dropped: {why}\n\
                 Fix the cause and remove the mirror again. If the database is gone, use `millrace mirror remove \
                 {name} --forget`.",
                plan.slot()
            ))
        })?;

        let release_tables = async {
            match millrace_connector_registry::sink(&plan.sink())?.mirror_target() {
                Some(target) => target.release(&policy).await,
                None => Ok(false),
            }
        };
        if let Err(why) = within_limit(release_tables, &policy).await {
            return Err(DispatcherError::Conflict(format!(
                "the mirror has given up its slot, so it cannot resume, but it still owns the target's tables: {why}\n\
                 Fix the cause and remove the mirror again. If the target is gone, use `millrace mirror remove \
                 {name} --forget`."
            )));
        }
        Ok(Vec::from_iter(warning))
    }

    /// Drops a mirror's slot and publication. Returns a warning if it has not dropped the slot.
    async fn drop_own_slot(
        plan: &MirrorPlan,
        saved: Option<Saved>,
        policy: &AccessPolicy,
    ) -> Result<Option<String>, ConnectorError> {
        let source = millrace_connector_registry::source(&plan.source())?;
        let slot = plan.slot();

        // Once a mirror has lost its slot, a mirror of another tenant or cluster can create one with the same name.
        if let Some(saved) = saved
            && source.server_objects().is_taken_over(&saved, policy).await?
        {
            return Ok(Some(format!(
                "the replication slot \"{slot}\" was not dropped: it is ahead of this mirror, so another mirror has \
                 probably taken it over. If none has, it retains WAL until you run `{}`",
                plan.cleanup_sql()
            )));
        }

        if source.server_objects().remove(policy).await? {
            return Ok(None);
        }
        Ok(Some(format!(
            "the source had no replication slot \"{slot}\". If the mirror has used another server, drop the slot there"
        )))
    }

    /// Returns the state of a stopped mirror's source, if that tells where its slot should be.
    pub(super) async fn saved_position(&self, mirror: &Mirror) -> Result<Option<Saved>, DispatcherError> {
        // A job that was asked for snapshots may have moved the slot before its first checkpoint.
        if mirror.owed != Snapshots::default() {
            return Ok(None);
        }

        let Some(state) = mirror.declaration.current.as_ref().and_then(|run| run.saved_state()) else {
            return Ok(None);
        };
        match self.dispatcher().read_state(state).await {
            Ok((_, checkpoint)) => Ok(checkpoint.operators.values().find_map(saved_source)),
            Err(error @ DispatcherError::Unavailable(_)) => Err(error),
            // An interrupted removal may have deleted the state already.
            Err(_) => Ok(None),
        }
    }

    /// Deletes a mirror's savepoints, checkpoints and bundles.
    pub(super) async fn delete_mirror_state(&self, mirror: &Mirror) -> Result<(), DispatcherError> {
        let Declaration { current, history, .. } = &mirror.declaration;
        let mut jobs: BTreeSet<JobId> = BTreeSet::new();
        if mirror.applied_as.is_none() {
            jobs = Box::pin(self.jobs_of_mirror(&mirror.name)).await?;
        }
        jobs.extend(history.entries.iter().flat_map(|entry| &entry.jobs));
        jobs.extend(current.iter().map(|run| run.job));

        for savepoint in self.dispatcher().savepoints().await? {
            if savepoint.job.is_some_and(|job| jobs.contains(&job)) {
                unless_gone(self.named_jobs().remove_savepoint(&savepoint.id).await)?;
            }
        }

        let versions = history.entries.iter().map(|entry| &entry.version).chain(current.iter().map(|run| &run.version));
        for version in versions {
            unless_gone(self.dispatcher().delete_bundle(&version.bundle).await)?;
        }
        Ok(())
    }
}

fn check_stopped(mirror: &Mirror, declaration: &Declaration) -> Result<(), DispatcherError> {
    if declaration.running().is_none() && declaration.change.is_none() {
        return Ok(());
    }

    let remedy = match &mirror.applied_as {
        Some(job) => {
            format!("`millrace apply` manages it as {job}, so first delete that entry and apply the jobs file")
        }
        None => "stop it first".to_owned(),
    };
    Err(DispatcherError::Conflict(format!("the mirror {} has not stopped: {remedy}", mirror.name.name)))
}

fn unless_gone(outcome: Result<(), DispatcherError>) -> Result<(), DispatcherError> {
    match outcome {
        Err(DispatcherError::NotFound(_)) => Ok(()),
        other => other,
    }
}

async fn within_limit<T>(
    request: impl Future<Output = Result<T, ConnectorError>>,
    policy: &AccessPolicy,
) -> Result<T, String> {
    match tokio::time::timeout(RELEASE_TIMEOUT, Box::pin(request)).await {
        Ok(answer) => answer.map_err(|error| policy.secrets.used.hide(&explained(&error)).into_owned()),
        Err(_) => Err(format!("the server has not answered within {RELEASE_TIMEOUT:?}")),
    }
}
