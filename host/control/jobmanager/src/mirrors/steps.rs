//! What mirrors contribute to the changes that the service for named jobs carries out.

use async_trait::async_trait;
use millrace_job_core::CompletedCheckpoint;
use millrace_job_core::declared::Declaration;

use super::service::TenantMirrors;
use super::stored::Mirror;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::named_jobs::service::{MirrorSteps, TenantNamedJobs};

pub(crate) struct Steps;

#[async_trait]
impl MirrorSteps for Steps {
    /// The mirror's source checks later that no other job has advanced the slot since.
    async fn state(
        &self,
        jobs: &TenantNamedJobs,
        name: &DeclaredName,
        from: &str,
    ) -> Result<CompletedCheckpoint, DispatcherError> {
        match jobs.dispatcher().read_state(from).await {
            Ok((_, state)) => Ok(state),
            Err(DispatcherError::Invalid(why)) => Err(DispatcherError::Conflict(format!(
                "the mirror has lost its position: {why}\nTo copy all tables again, run `millrace mirror alter {} \
                 --overwrite`.",
                name.name
            ))),
            Err(error) => Err(error),
        }
    }

    async fn release(
        &self,
        jobs: &TenantNamedJobs,
        name: &DeclaredName,
        declaration: &Declaration,
    ) -> Result<Vec<String>, DispatcherError> {
        let Some(mirror) = Mirror::of(name.clone(), declaration.clone())? else { return Ok(Vec::new()) };
        let mirrors = TenantMirrors::new(jobs.clone());
        let warnings = mirrors.release_mirror(&mirror).await?;
        mirrors.delete_mirror_state(&mirror).await?;
        Ok(warnings)
    }

    async fn resume(
        &self,
        jobs: &TenantNamedJobs,
        name: &DeclaredName,
        declaration: Declaration,
    ) -> Result<(), DispatcherError> {
        let Some(mirror) = Mirror::of(name.clone(), declaration)? else {
            return Err(DispatcherError::Internal(format!("the mirror {} has no definition", name.name)));
        };
        TenantMirrors::new(jobs.clone()).restart_mirror(&mirror, None).await.map(drop)
    }
}
