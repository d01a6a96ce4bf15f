//! Requests to a job whose outcome clients query later by trigger id: savepoints, checkpoints, upgrades.

use millrace_job_core::RequestId;
use millrace_types::{JobId, TriggerId};

use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::JobInfo;
use crate::error::DispatcherError;
use crate::job::operations::{Kind, OperationKey, Outcome};
use crate::job_master::inbox::MasterInput;

impl TenantDispatcher {
    /// Returns an unfinished job that has a JobMaster.
    pub(crate) fn running(&self, job: JobId) -> Result<JobInfo, DispatcherError> {
        let info = self.job(job)?;
        let status = info.record.status;
        if status.is_terminal() || self.services.registry.of_tenant(&self.tenant, job).is_none() {
            return Err(DispatcherError::Conflict(format!("job {job} is not running: it is {status}")));
        }
        Ok(info)
    }

    /// Sends a request to a job, unless one with the same id was sent before.
    pub(crate) async fn ask(
        &self,
        job: JobId,
        kind: Kind,
        trigger: Option<TriggerId>,
        input: impl FnOnce(RequestId) -> MasterInput,
    ) -> Result<TriggerId, DispatcherError> {
        let trigger = trigger.unwrap_or_else(|| TriggerId::from_bytes(rand::random()));
        let key = OperationKey { tenant: self.tenant.clone(), job: Some(job), trigger };
        if !self.services.operations.begin(key, kind)? {
            return Ok(trigger);
        }
        match self.services.registry.master(job) {
            Some(master) => {
                let request = RequestId(u128::from_be_bytes(*trigger.as_bytes()));
                if !master.deliver(input(request)).await {
                    self.services.operations.job_ended(&self.tenant, job);
                }
            }
            None => self.services.operations.job_ended(&self.tenant, job),
        }
        Ok(trigger)
    }

    /// Returns the outcome of a request; `None` while it is under way.
    pub(crate) fn outcome(
        &self,
        job: Option<JobId>,
        trigger: TriggerId,
        kind: Kind,
    ) -> Result<Option<Outcome>, DispatcherError> {
        self.services.operations.outcome(&OperationKey { tenant: self.tenant.clone(), job, trigger }, kind)
    }

    /// Returns whether this leader runs a job, or is about to.
    pub(crate) fn has_job_master(&self, job: JobId) -> bool {
        self.services.registry.get(job).is_some() || self.services.unready.because(job).is_some()
    }

    /// Waits for an operation, and returns its outcome unless that is a failure.
    pub(crate) async fn ended(&self, job: JobId, trigger: TriggerId, kind: Kind) -> Result<Outcome, DispatcherError> {
        let key = OperationKey { tenant: self.tenant.clone(), job: Some(job), trigger };
        match self.services.operations.ended(&key, kind).await? {
            Outcome::Failed(failure) => Err(DispatcherError::Application(failure)),
            outcome => Ok(outcome),
        }
    }
}
