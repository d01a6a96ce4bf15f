//! Changes the parallelism of running jobs: Flink's resource requirements.

use std::collections::BTreeMap;

use millrace_job_core::{AdaptiveOptions, Input, check_requirements};
use millrace_metadata_core::Command;
use millrace_types::{JobId, VertexId};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::JobInfo;
use crate::error::DispatcherError;
use crate::job::run_settings::RunSettings;
use crate::planning::instance_quotas::check_parallelism;

impl TenantDispatcher {
    /// Sets the minimum and desired parallelism of each vertex. The job must use the adaptive scheduler. The request is
    /// durable when this returns. The job then rescales after a checkpoint.
    pub async fn require_parallelism(
        &self,
        job: JobId,
        stated: &BTreeMap<VertexId, (i64, i64)>,
    ) -> Result<(), DispatcherError> {
        let info = self.running(job)?;
        self.adaptive_options(&info)?;
        let bounds = check_requirements(&info.view.graph, stated);
        let bounds = bounds.map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        let desired = info.view.graph.resized(|vertex| bounds[vertex].upper);
        let limits = &self.services.options.graph_limits;
        desired.check_size(limits).map_err(|error| DispatcherError::Invalid(error.to_string()))?;
        let widest = bounds.iter().map(|bounds| bounds.upper).max();
        check_parallelism(&self.services.records.state(), &self.tenant, widest.unwrap_or_default())?;
        let requirements = bounds.iter().map(|bounds| (bounds.lower, bounds.upper)).collect();
        let command = Command::RecordRequirements { tenant: self.tenant.clone(), job, requirements };
        self.services.records.write(&self.mandate, command).await?;
        let gone = || DispatcherError::Conflict(format!("job {job} has ended"));
        let master = self.services.registry.master(job).ok_or_else(gone)?;
        if master.apply(Input::RequirementsChanged { bounds }).await { Ok(()) } else { Err(gone()) }
    }

    /// Returns the adaptive scheduler's options for a job.
    pub fn adaptive_options(&self, job: &JobInfo) -> Result<AdaptiveOptions, DispatcherError> {
        let options = RunSettings::parse(&job.record.submission.settings)?.job_options(&self.services.options)?;
        options.adaptive.ok_or_else(|| {
            DispatcherError::Conflict(format!(
                "job {} runs under the default scheduler, which cannot change its parallelism: run it with \
                 jobmanager.scheduler set to adaptive, or stop it with a savepoint and resume it with the new \
                 parallelism",
                job.view.job
            ))
        })
    }
}
