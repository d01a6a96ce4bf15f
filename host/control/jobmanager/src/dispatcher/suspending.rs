//! Stops the jobs of suspended tenants.
//!
//! Invariant: every such job ends, whatever its options and its code do to savepoints.

use std::collections::BTreeMap;
use std::time::Duration;

use millrace_job_core::StopMode;
use millrace_types::{JobId, JobStatus, TriggerId};
use tokio::time::{Instant, sleep};

use crate::dispatcher::savepoints::SavepointRequest;
use crate::dispatcher::{Dispatcher, TenantDispatcher};
use crate::error::DispatcherError;
use crate::job::declared_name::DeclaredName;
use crate::mandates::Mandate;
use crate::tenancy::visits::Visits;

const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after an attempt to stop a job.
const STOP_INTERVAL: Duration = Duration::from_secs(15);

/// How often a job is asked for a savepoint, and how long one may take.
const ATTEMPTS_MAX: u32 = 4;
const SAVEPOINT_TIMEOUT: Duration = Duration::from_secs(600);

/// The attempts to stop a job with a savepoint.
struct Attempts {
    left: u32,
    newest: Option<TriggerId>,
    /// The time of the newest, or of the suspension.
    at: Instant,
}

impl Dispatcher {
    /// Stops them with savepoints. A job that cannot take one ends with its checkpoints.
    pub(crate) async fn stop_suspended_jobs(self) {
        let mut attempts = BTreeMap::<JobId, Attempts>::new();
        let mut visits = Visits::default();
        loop {
            sleep(WATCH_INTERVAL).await;
            let state = self.services.records.state();
            let tenants = visits.take(&state);

            let mut jobs = Vec::new();
            for tenant in tenants.iter().filter(|tenant| state.is_suspended(tenant)) {
                for record in state.jobs(tenant).filter(|record| !record.status.is_terminal()) {
                    jobs.push((tenant, record));
                    visits.again_in(tenant, Duration::ZERO);
                }
            }

            attempts.retain(|job, _| jobs.iter().any(|(_, record)| record.submission.id == *job));
            for (tenant, record) in jobs {
                let (tenant, job) = (self.as_tenant(tenant.clone(), &Mandate::CLUSTER), record.submission.id);
                let attempts =
                    attempts.entry(job).or_insert(Attempts { left: ATTEMPTS_MAX, newest: None, at: Instant::now() });

                let view = tenant.job_of(record).view;
                let lacks_slots = view.waiting.as_ref().is_some_and(|it| it.slots_have < it.slots_needed);
                let name = DeclaredName::of_job(&record.submission);
                let resumes_later = name.is_some_and(|name| name.rules().resumes_after_suspension);
                if resumes_later && lacks_slots && view.status == JobStatus::Created && record.checkpoints.is_empty() {
                    // It would start in the slot of a job that stops, and compete with that job after the suspension.
                    tenant.ask_to_abandon(job, "the tenant was suspended while the job waited for slots").await;
                } else {
                    tenant.try_to_stop(job, view.status, attempts).await;
                }
            }
        }
    }
}

impl TenantDispatcher {
    async fn try_to_stop(&self, job: JobId, status: JobStatus, attempts: &mut Attempts) {
        let is_pending =
            attempts.newest.is_some_and(|trigger| matches!(self.savepoint_outcome(job, trigger), Ok(None)));
        let is_due = attempts.at.elapsed() >= if is_pending { SAVEPOINT_TIMEOUT } else { STOP_INTERVAL };
        let may_ask = status == JobStatus::Running && attempts.left > 0 && !is_pending;
        if may_ask && (is_due || attempts.left == ATTEMPTS_MAX) {
            let request = SavepointRequest { stop: Some(StopMode { drain: false }), ..SavepointRequest::default() };
            (attempts.left, attempts.at) = (attempts.left - 1, Instant::now());
            match self.savepoint(job, request).await {
                Ok(trigger) => attempts.newest = Some(trigger),
                // The job's options name a folder that it may not use.
                Err(error @ DispatcherError::Invalid(_)) => {
                    self.ask_to_abandon(
                        job,
                        &format!("the tenant was suspended, and the job cannot take a savepoint: {error}"),
                    )
                    .await;
                }
                Err(error) => tracing::warn!(%job, %error, "a suspended tenant's job cannot be stopped yet"),
            }
        } else if is_due {
            self.ask_to_abandon(job, "the tenant was suspended, and the job could not take a savepoint").await;
        }
    }
}
