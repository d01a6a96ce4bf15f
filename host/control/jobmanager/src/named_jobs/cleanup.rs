//! Deletes the uploads and savepoints of expired versions, if their deployment asks for that, and the savepoints that users
//! ask to delete.
//!
//! Invariant: nothing is deleted that an unfinished job or any of the tenant's declarations may still need.

use std::collections::BTreeSet;

use millrace_job_core::declared::{Artifact, Declaration};
use millrace_types::TriggerId;

use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::named_jobs::service::TenantNamedJobs;

impl TenantNamedJobs {
    /// Deletes a declaration's leftovers. Those that have to stay are tried again after its next change.
    pub(super) async fn clean_up(&self, name: &DeclaredName, declaration: &mut Declaration) {
        if declaration.history.cleans_up && !declaration.history.leftovers.is_empty() {
            let deleted = self.delete_unneeded(&declaration.history.leftovers, Some((name, declaration))).await;
            declaration.history.leftovers.retain(|artifact| !deleted.contains(artifact));
        }
    }

    /// Starts to delete a savepoint, or a checkpoint that no job retains any more.
    pub fn dispose(&self, path: String) -> Result<TriggerId, DispatcherError> {
        let deletion = self.detached(|jobs| async move { jobs.delete_unprotected(&path).await });
        self.dispatcher().begin_disposal(deletion)
    }

    /// Deletes a stored savepoint or checkpoint by its id.
    pub async fn remove_savepoint(&self, id: &str) -> Result<(), DispatcherError> {
        let stored = self.dispatcher().find_savepoint(id).await?;
        if self.dispatcher().remove_if_damaged(&stored).await? {
            return Ok(());
        }
        self.delete_unprotected(&stored.location.to_string()).await
    }

    async fn delete_unprotected(&self, path: &str) -> Result<(), DispatcherError> {
        Box::pin(self.check_no_deployment_needs(path)).await?;
        self.mandate.check()?;
        self.dispatcher().delete_savepoint(path).await
    }

    /// Fails if a deployment would resume from this savepoint or checkpoint.
    async fn check_no_deployment_needs(&self, path: &str) -> Result<(), DispatcherError> {
        let Some(wanted) = self.locate(&Artifact::State(path.to_owned())).await? else { return Ok(()) };

        for (name, declaration) in self.summaries(|name| name.rules().protects_saved_state).await? {
            let Some(state) = declaration.current.and_then(|run| run.saved_state().cloned()) else { continue };
            if self.locate(&Artifact::State(state)).await?.as_ref() == Some(&wanted) {
                return Err(DispatcherError::Conflict(format!(
                    "{path} is the only state of the deployment {}: resume or remove the deployment first",
                    name.name
                )));
            }
        }
        Ok(())
    }

    /// Returns the artifacts that are gone now. `newer` takes the place of a stored declaration.
    pub(super) async fn delete_unneeded(
        &self,
        artifacts: &[Artifact],
        newer: Option<(&DeclaredName, &Declaration)>,
    ) -> Vec<Artifact> {
        let Some(_cleaning) = self.service.changes.begin_cleanup(&self.tenant) else { return Vec::new() };
        let needed = match self.needed_artifacts(newer).await {
            Ok(needed) => needed,
            Err(error) => {
                tracing::warn!(tenant = %self.tenant, %error, "the cleanup after a deployment was skipped");
                return Vec::new();
            }
        };

        let mut deleted = Vec::new();
        for artifact in artifacts {
            match self.delete_artifact(artifact, &needed).await {
                Ok(true) => deleted.push(artifact.clone()),
                Ok(false) => {}
                Err(error) => {
                    tracing::info!(tenant = %self.tenant, ?artifact, %error, "a leftover cannot be deleted yet")
                }
            }
        }
        deleted
    }

    /// Returns whether the artifact is gone.
    async fn delete_artifact(&self, artifact: &Artifact, needed: &BTreeSet<Artifact>) -> Result<bool, DispatcherError> {
        let Some(artifact) = self.locate(artifact).await? else { return Ok(true) };
        if needed.contains(&artifact) {
            return Ok(false);
        }

        // These refuse a bundle with SQL functions, and state that a job or a table depends on.
        match &artifact {
            Artifact::Bundle(bundle) => self.dispatcher().delete_bundle(bundle).await?,
            Artifact::State(folder) => self.dispatcher().delete_savepoint(folder).await?,
        }
        Ok(true)
    }

    async fn needed_artifacts(
        &self,
        newer: Option<(&DeclaredName, &Declaration)>,
    ) -> Result<BTreeSet<Artifact>, DispatcherError> {
        let mut stated = BTreeSet::new();
        for (name, _) in self.summaries(|_| true).await? {
            match newer {
                Some((own, declaration)) if *own == name => stated.extend(declaration.needed_artifacts()),
                _ => stated.extend(self.read_declaration(&name).await?.1.needed_artifacts()),
            }
        }

        let mut needed = BTreeSet::new();
        for artifact in stated {
            needed.extend(self.locate(&artifact).await?);
        }
        for record in self.dispatcher().job_records().iter().filter(|record| !record.status.is_terminal()) {
            needed.insert(Artifact::Bundle(record.submission.bundle.clone()));
        }
        Ok(needed)
    }

    /// Returns an artifact in the form in which it is compared, since `start-from` may be an id or a path. `None` if it
    /// does not exist.
    async fn locate(&self, artifact: &Artifact) -> Result<Option<Artifact>, DispatcherError> {
        match artifact {
            Artifact::Bundle(bundle) => Ok(self.dispatcher().bundle(bundle).is_ok().then(|| artifact.clone())),
            Artifact::State(stated) => match self.dispatcher().read_state(stated).await {
                Ok((folder, _)) => Ok(Some(Artifact::State(folder.to_string()))),
                Err(DispatcherError::Invalid(_) | DispatcherError::NotFound(_)) => Ok(None),
                Err(error) => Err(error),
            },
        }
    }
}
