//! Reads the log of a job or a name: what TaskManagers still have, and what the cluster has kept.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use millrace_metadata_core::FailureRecord;
use millrace_protocol::{KEPT_LOG_BYTES_MAX, LogEntry, LogRequest};
use millrace_types::{JobId, Timestamp, VertexId};

use crate::clock::now;
use crate::dispatcher::TenantDispatcher;
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::monitoring::job_logs::entries::combine;
use crate::monitoring::job_logs::store::LogKey;

/// Maximum bytes of a job's log read from each TaskManager.
const LOG_BYTES_MAX: u64 = 1024 * 1024;

/// How long a reader waits for the storage.
const STORAGE_TIMEOUT: Duration = Duration::from_secs(5);

/// Number of a name's newest jobs that TaskManagers are asked about. A change that is rolled back involves three.
const LIVE_JOBS_MAX: usize = 3;

/// It omits the cause, which may name the cluster's storage.
const INCOMPLETE: &str =
    "millrace: older lines may be missing, because the stored log could not be read: try again later";

impl TenantDispatcher {
    /// Returns the newest log lines of a job's tasks: of all tasks, of one vertex, or of one subtask.
    pub async fn task_log(
        &self,
        job: JobId,
        vertex: Option<VertexId>,
        subtask: Option<u32>,
    ) -> Result<String, DispatcherError> {
        let key = LogKey::of_job(&self.job(job)?.record.submission);
        let kept = self.kept_log(&key).await;
        let wanted = LogRequest { tenant: self.tenant.clone(), job, vertex, subtask, bytes_max: LOG_BYTES_MAX };
        let mut live = self.live_logs(&wanted).await;

        let mut kept = kept_or_warning(kept, &mut live)?;
        kept.retain(|entry| {
            entry.job == job
                && vertex.is_none_or(|vertex| entry.vertex == vertex)
                && subtask.is_none_or(|subtask| entry.subtask == subtask)
        });
        Ok(combine(&kept, &live))
    }

    /// Returns the newest log lines of all jobs that have run under a name since some time.
    pub async fn log_of_name(&self, name: &DeclaredName, since: Timestamp) -> Result<String, DispatcherError> {
        let kept = self.kept_log(&LogKey::of_name(name)).await;

        let mut jobs = self.job_records();
        jobs.retain(|job| DeclaredName::of_job(&job.submission).as_ref() == Some(name));
        jobs.retain(|job| job.submission.submitted_at >= since);
        jobs.sort_by_key(|job| Reverse(job.submission.submitted_at));
        jobs.truncate(LIVE_JOBS_MAX);

        let mut live = Vec::new();
        for job in jobs {
            let wanted = LogRequest {
                tenant: self.tenant.clone(),
                job: job.submission.id,
                vertex: None,
                subtask: None,
                bytes_max: KEPT_LOG_BYTES_MAX as u64,
            };
            live.extend(self.live_logs(&wanted).await);
        }

        // An entry begins with its time, in a form that sorts chronologically.
        // A write for a purged tenant of the same name may have arrived late.
        let added_at = self.services.records.state().tenant(&self.tenant).map(|record| record.added_at);
        let since = since.max(added_at.unwrap_or_default()).rfc3339();
        let mut kept = kept_or_warning(kept, &mut live)?;
        kept.retain(|entry| entry.text >= since);
        Ok(combine(&kept, &live))
    }

    /// Returns the recent failures of all jobs that have run under a name since some time, newest first.
    pub fn failures_of_name(&self, name: &DeclaredName, since: Timestamp) -> Vec<Arc<FailureRecord>> {
        let declaration = Some(name.to_string());
        let state = self.services.records.state();
        let Some(tenant) = state.tenant(&self.tenant) else { return Vec::new() };
        let own = tenant.failures.iter().filter(|failure| failure.declaration == declaration && failure.at >= since);
        own.cloned().collect()
    }

    async fn kept_log(&self, key: &LogKey) -> Result<Vec<LogEntry>, DispatcherError> {
        let read = self.services.monitoring.logs.read(&self.tenant, key);
        let late = |_| DispatcherError::Unavailable("the storage did not return the log in time: try again".to_owned());
        tokio::time::timeout(STORAGE_TIMEOUT, read).await.map_err(late)?
    }

    /// Returns the log of each TaskManager that has one.
    async fn live_logs(&self, wanted: &LogRequest) -> Vec<String> {
        let gateways = self.services.gateways.all();
        let requests: Vec<_> = gateways.iter().map(|gateway| gateway.task_log(wanted)).collect();

        let mut logs = Vec::new();
        for answer in join_all(requests).await {
            match answer {
                Ok(log) if log.is_empty() => {}
                Ok(log) => logs.push(log),
                Err(error) => tracing::warn!(%error, "logs could not be fetched"),
            }
        }
        logs
    }
}

/// Users need a running job's log most when the storage fails, so that failure is an error only if there is nothing else to show.
/// Otherwise this adds a warning to `live`.
fn kept_or_warning(
    kept: Result<Vec<LogEntry>, DispatcherError>,
    live: &mut Vec<String>,
) -> Result<Vec<LogEntry>, DispatcherError> {
    match kept {
        Err(error) if !live.is_empty() => {
            tracing::warn!(%error, "a stored log could not be read");
            live.push(format!("{} WARN  {INCOMPLETE}\n", now().rfc3339()));
            Ok(Vec::new())
        }
        kept => kept,
    }
}
