//! Resumes the named jobs that the suspension of their tenant has stopped.

use std::time::Duration;

use millrace_job_core::CheckpointStatus;
use millrace_job_core::declared::Goal;
use millrace_types::{JobId, SnapshotKind, Timestamp};
use tokio::time::{Instant, timeout_at};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::declarations::ChangeRequest;
use crate::error::DispatcherError;
use crate::job::declaration_store::DeclaredName;

/// How long a request waits for jobs that are still stopping.
const STOPPING_WAIT_MAX: Duration = Duration::from_secs(30);

/// A job that ends this long after a suspension may still have been stopped by it, because its savepoint takes time.
const LATE_STOP_MS_MAX: u64 = 600_000;

impl TenantDispatcher {
    /// Accepts a change for each named job that the latest suspension has stopped, and returns whether it could. Paused
    /// jobs stay paused. Repeating the call is harmless.
    pub async fn resume_named_jobs(&self) -> Result<Vec<(DeclaredName, Result<(), DispatcherError>)>, DispatcherError> {
        let state = self.services.records.state();
        let Some(suspension) = state.tenant(&self.tenant).and_then(|record| record.suspensions.last_ended()) else {
            return Ok(Vec::new());
        };

        let deadline = Instant::now() + STOPPING_WAIT_MAX;
        let mut results = Vec::new();
        for name in self.named_jobs().await? {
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

        if let Some(job) = declaration.running().map(|run| run.job).filter(|job| self.is_stopping(*job)) {
            let late = |_| DispatcherError::Unavailable(format!("job {job} is still stopping: try again"));
            timeout_at(deadline, self.wait_until_ended(job)).await.map_err(late)??;
            self.update(name, &mut declaration);
        }

        if !declaration.was_interrupted_between(began, ended.plus_ms(LATE_STOP_MS_MAX)) {
            return Ok(false);
        }
        self.request_change(name, &ChangeRequest::new(Goal::Resume)).await?;
        Ok(true)
    }

    fn is_stopping(&self, job: JobId) -> bool {
        let Ok(info) = self.job(job) else { return false };
        let mut snapshots = info.view.checkpoints.history.iter();
        snapshots.any(|snapshot| {
            snapshot.kind == (SnapshotKind::Savepoint { stop: true }) && snapshot.status != CheckpointStatus::Failed
        })
    }
}
