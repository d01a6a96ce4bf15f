//! Resumes the named jobs that the suspension of their tenant has stopped.

use std::time::Duration;

use millrace_job_core::CheckpointStatus;
use millrace_job_core::declared::{Goal, Kind};
use millrace_types::{JobId, SnapshotKind, Timestamp};
use tokio::time::{Instant, timeout_at};

use crate::clock;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::named_jobs::declarations::ChangeRequest;
use crate::named_jobs::service::TenantNamedJobs;

/// How long a request waits for jobs that are still stopping.
const STOPPING_WAIT_MAX: Duration = Duration::from_secs(30);

impl TenantNamedJobs {
    /// Accepts a change for each named job that the latest suspension has stopped, and returns whether it could. Paused
    /// jobs stay paused. Repeating the call is harmless.
    pub async fn resume_named_jobs(&self) -> Result<Vec<(DeclaredName, Result<(), DispatcherError>)>, DispatcherError> {
        let state = self.service.records.state();
        let Some(suspension) = state.tenant(&self.tenant).and_then(|record| record.suspensions.last_ended()) else {
            return Ok(Vec::new());
        };

        let deadline = Instant::now() + STOPPING_WAIT_MAX;
        let mut results = Vec::new();
        for (name, _) in self.summaries(|name| name.rules().resumes_after_suspension).await? {
            match Box::pin(self.resume_if_suspended(&name, suspension, deadline)).await {
                Ok(true) => results.push((name, Ok(()))),
                Ok(false) => {}
                Err(error) => results.push((name, Err(error))),
            }
        }
        Ok(results)
    }

    async fn resume_if_suspended(
        &self,
        name: &DeclaredName,
        (began, ended): (Timestamp, Timestamp),
        deadline: Instant,
    ) -> Result<bool, DispatcherError> {
        let (_, mut declaration) = self.read_declaration(name).await?;
        if declaration.change.is_some() {
            return Ok(false);
        }

        // A savepoint that the suspension asked for may complete after it.
        let mut until = ended;
        if let Some(job) = declaration.current.as_ref().map(|run| run.job)
            && self.was_asked_to_stop_by(job, ended)
        {
            let late = |_| DispatcherError::Unavailable(format!("job {job} is still stopping: try again"));
            timeout_at(deadline, self.dispatcher().wait_until_ended(job)).await.map_err(late)??;
            self.update(name, &mut declaration);
            until = clock::now();
        }

        if !declaration.was_interrupted_between(began, until) {
            return Ok(false);
        }

        if name.kind() == Kind::Mirror {
            self.service.mirrors.resume(self, name, declaration).await?;
        } else {
            self.request_change(name, &ChangeRequest::new(Goal::Resume)).await?;
        }
        Ok(true)
    }

    fn was_asked_to_stop_by(&self, job: JobId, time: Timestamp) -> bool {
        let Ok(info) = self.dispatcher().job(job) else { return false };
        let mut snapshots = info.view.checkpoints.history.iter().filter(|snapshot| snapshot.triggered_at <= time);
        snapshots.any(|snapshot| {
            snapshot.kind == (SnapshotKind::Savepoint { stop: true }) && snapshot.status != CheckpointStatus::Failed
        })
    }
}
