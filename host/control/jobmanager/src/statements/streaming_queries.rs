//! Serves the changes of SQL queries, and cancels the queries that nobody reads.
//!
//! Invariant: a reader gets each change once, or an error. A `collect` sink repeats rows after a restart and loses rows
//! with a leader, and either would make a table of changes wrong. So only the first attempt under the first leader is
//! served, and the end is reported only for a job that has finished.

use std::sync::Arc;
use std::time::Duration;

use millrace_types::{FailureKind, JobId, JobStatus, SnapshotKind};

use super::service::{Statements, TenantStatements};
use crate::error::DispatcherError;
use crate::job::interface::Interface;
use crate::job::results::ResultRows;
use crate::mandates::Mandate;
use crate::planning::sql::idle_timeout;

const WATCH_INTERVAL: Duration = Duration::from_secs(1);

impl TenantStatements {
    /// Returns a query's changes from a position on; waits up to `wait_ms` for the first one.
    ///
    /// # Errors
    /// [`DispatcherError::Conflict`] if the query was interrupted, and running it again may succeed.
    pub async fn changes(&self, job: JobId, from: u64, wait_ms: u64) -> Result<ResultRows, DispatcherError> {
        self.check_undisturbed(job)?;
        let found = self.dispatcher().collected(job, from, wait_ms).await;
        if found.as_ref().is_ok_and(|found| found.end) {
            self.dispatcher().wait_until_ended(job).await?;
        }
        self.check_undisturbed(job)?;
        found
    }

    fn check_undisturbed(&self, job: JobId) -> Result<(), DispatcherError> {
        let info = self.dispatcher().job(job)?;
        let interrupted = |why: &str| {
            Err(DispatcherError::Conflict(format!(
                "the query was interrupted: {why}; discard its rows and run it again"
            )))
        };
        if matches!(info.record.status, JobStatus::Cancelling | JobStatus::Canceled) {
            return Err(DispatcherError::Gone(format!(
                "job {job} was cancelled, by a user or because nobody read its rows: its result is incomplete"
            )));
        }
        // A job that is stopped counts as finished, although it has not read all its input.
        let savepoint = info.view.checkpoints.latest_savepoint.as_ref();
        if savepoint.is_some_and(|savepoint| savepoint.kind == SnapshotKind::Savepoint { stop: true }) {
            return Err(DispatcherError::Gone(format!("job {job} was stopped: its result is incomplete")));
        }
        if info.record.submission.submitted_in != self.service.records.epoch {
            return interrupted("the cluster has a new leader");
        }
        if info.record.status == JobStatus::Failed {
            return match &info.record.failure {
                Some(failure) if failure.kind == FailureKind::TaskManagerLost => interrupted(&failure.message),
                Some(failure) => {
                    let failure = Interface::Sql.adapt(failure);
                    Err(DispatcherError::Invalid(format!("job {job} failed: {failure}")))
                }
                None => Err(DispatcherError::Invalid(format!("job {job} failed"))),
            };
        }
        if self.service.registry.get(job).is_some_and(|entry| entry.results.has_restarted()) {
            return interrupted(&format!("job {job} has restarted"));
        }
        Ok(())
    }
}

impl Statements {
    pub(crate) async fn cancel_unread_queries(self: Arc<Self>) {
        loop {
            tokio::time::sleep(WATCH_INTERVAL).await;
            let state = self.records.state();
            let unread = self.registry.running(|job, entry| {
                let record = state.job(&entry.tenant, job).filter(|record| record.status != JobStatus::Cancelling);
                let timeout = record.and_then(|record| idle_timeout(&record.submission.args));
                timeout.is_some_and(|timeout| entry.results.unread_for() > timeout)
            });

            for (job, entry) in unread {
                match self.dispatcher.as_tenant(entry.tenant, &Mandate::CLUSTER).cancel(job).await {
                    Ok(()) => tracing::info!(%job, "a query that nobody reads was cancelled"),
                    Err(error) => tracing::warn!(%job, %error, "a query that nobody reads could not be cancelled"),
                }
            }
        }
    }
}
