//! Finds the jobs that still use the old value of a secret. Tasks read their variables only when they start or get new code.

use millrace_connector_registry::environment::secret_names;
use millrace_types::{JobId, Timestamp};

use crate::dispatcher::jobs::JobInfo;
use crate::job::declared_name::DeclaredName;
use crate::named_jobs::service::TenantNamedJobs;

/// Returns a time at or before which all of a job's tasks have read their variables. `None` if no task runs.
fn read_at(job: &JobInfo) -> Option<Timestamp> {
    let submission = &job.record.submission;
    let tasks = job.view.vertices.iter().flat_map(|vertex| &vertex.subtasks);
    let running = tasks.filter(|task| task.task_manager.is_some() && !task.state.is_terminal());

    // A new leader does not know when the tasks that it has adopted were started.
    let started_at = running.map(|task| task.started_at().unwrap_or(submission.submitted_at)).min()?;
    Some(started_at.max(submission.env.deployed_at.unwrap_or_default()))
}

impl TenantNamedJobs {
    /// Returns the secrets in a job's variables and arguments that were set after its tasks read them.
    pub fn outdated_secrets(&self, job: JobId) -> Vec<String> {
        let Ok(job) = self.dispatcher().job(job) else { return Vec::new() };
        let state = self.service.records.state();
        let (Some(tenant), Some(read_at)) = (state.tenant(&self.tenant), read_at(&job)) else { return Vec::new() };

        let used = secret_names(&job.record.submission.env);
        let names = used.iter().map(|name| name.as_str().to_owned());
        names.filter(|name| tenant.secrets.get(name).is_some_and(|secret| secret.updated_at > read_at)).collect()
    }

    /// Returns the secrets in a job's variables and arguments that the tenant no longer has.
    pub fn removed_secrets(&self, job: &JobInfo) -> Vec<String> {
        let state = self.service.records.state();
        let Some(tenant) = state.tenant(&self.tenant) else { return Vec::new() };

        let used = secret_names(&job.record.submission.env);
        used.iter().map(|name| name.as_str().to_owned()).filter(|name| !tenant.secrets.contains_key(name)).collect()
    }

    /// Returns the deployments that run with an earlier value of a secret.
    pub fn deployments_with_outdated(&self, secret: &str) -> Vec<DeclaredName> {
        let mut names = Vec::new();
        for record in self.dispatcher().job_records().iter().filter(|record| !record.status.is_terminal()) {
            let name = DeclaredName::of_job(&record.submission).filter(|name| name.rules().is_listed_as_deployment);
            if name.is_some() && self.outdated_secrets(record.submission.id).iter().any(|name| name == secret) {
                names.extend(name);
            }
        }
        names.sort();
        names
    }
}
