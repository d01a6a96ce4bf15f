//! Ends a job that cannot take a savepoint, without losing its state.

use std::time::Duration;

use millrace_job_core::Input;
use millrace_types::{Failure, FailureDetail, FailureKind, JobId};

use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;

/// How long a client waits for the job to end.
const END_TIMEOUT: Duration = Duration::from_secs(20);

/// How often the request is repeated meanwhile.
const ASK_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the failure with which a job ends if it has to keep its checkpoints.
fn abandonment(why: &str) -> Failure {
    Failure::new(FailureKind::Checkpoint, why).with_remedy(
        "check `millrace list` for a job that an upgrade or `apply` started in its place. If there is none, resume \
         from this job's last checkpoint, if `millrace savepoints list` shows one",
    )
}

impl TenantDispatcher {
    /// Tells a job to fail and to keep its checkpoints. The request is not durable, and a job that a new leader is
    /// adopting ignores it.
    pub(crate) async fn ask_to_abandon(&self, job: JobId, why: &str) {
        self.send_abandonment(job, abandonment(why)).await;
    }

    async fn send_abandonment(&self, job: JobId, failure: Failure) {
        if let Some(master) = self.services.registry.master(job) {
            master.apply(Input::Abandon(failure)).await;
        }
    }

    /// Ends a job as failed, and keeps its checkpoints.
    ///
    /// # Errors
    /// [`DispatcherError::Unavailable`] unless it has ended.
    pub async fn abandon(&self, job: JobId) -> Result<(), DispatcherError> {
        self.job(job)?;
        let mut failure = abandonment("the job was ended on request, and has kept its checkpoints");
        failure.detail = Some(FailureDetail::EndedOnRequest);

        let asking = async {
            loop {
                self.send_abandonment(job, failure.clone()).await;
                if let Ok(ended) = tokio::time::timeout(ASK_INTERVAL, self.wait_until_ended(job)).await {
                    return ended;
                }
            }
        };
        let late = |_| DispatcherError::Unavailable(format!("job {job} has not ended yet: try again"));
        tokio::time::timeout(END_TIMEOUT, asking).await.map_err(late)?.map(drop)
    }
}
