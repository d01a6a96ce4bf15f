//! Jobs, from their acceptance to their end.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use millrace_types::{Failure, JobId, JobStatus, Quota, Takeover, TenantId, Timestamp};

use crate::command::Applied;
use crate::limits::{
    DETAILS_BYTES_MAX, FAILURE_LINE_BYTES_MAX, JOB_BYTES_MAX, NAME_BYTES_MAX, TAKEOVER_REASON_BYTES_MAX,
    UNFINISHED_BYTES_PER_TENANT_MAX, UNFINISHED_JOBS_PER_TENANT_MAX, VERTICES_PER_JOB_MAX,
};
use crate::record::{JobRecord, JobSubmission, blobs_of};
use crate::rejection::{Rejection, check_at_most, check_count, check_size};
use crate::state::MetadataState;

impl MetadataState {
    pub(super) fn add_job(&mut self, tenant: &TenantId, mut job: JobSubmission) -> Result<Applied, Rejection> {
        job.replaces = job.replaces.filter(|_| self.spares_jobs());
        self.check_active(tenant)?;
        let Some(bundle) = self.bundle(tenant, &job.bundle) else { return Err(Rejection::NoSuchBundle(job.bundle)) };
        let components = bundle.components.clone();
        let runtimes = bundle.runtimes.clone();
        // Job ids are unique in the whole cluster, since tasks and slots are identified by them.
        if self.owner_of(job.id).is_some() {
            return Err(Rejection::JobExists(job.id));
        }
        let Some(state) = self.tenants.get(tenant) else { return Err(Rejection::NoSuchBundle(job.bundle)) };
        // A successor has the place of the job that it replaces.
        if job.replaces.is_none() {
            self.check_quota(tenant, Quota::Jobs, state.unfinished_count())?;
        }
        check_size("the job's name", job.name.len() as u64, NAME_BYTES_MAX as u64)?;
        check_size("the job's arguments, settings and graphs", job.bytes(), JOB_BYTES_MAX)?;
        let unfinished = state.unfinished_count();
        let remedy = "wait for a job to finish, or cancel one";
        check_count("jobs that have not ended", unfinished, UNFINISHED_JOBS_PER_TENANT_MAX, remedy)?;
        let bytes = state.unfinished_bytes + job.bytes();
        check_size("all jobs that have not ended", bytes, UNFINISHED_BYTES_PER_TENANT_MAX)?;

        let Some(state) = self.tenant_mut(tenant) else { return Err(Rejection::NoSuchBundle(job.bundle)) };
        state.unfinished_bytes = bytes;
        let replaced = job.replaces.and_then(|replaced| state.jobs.get(&replaced));
        let record = JobRecord {
            spared: replaced.map(|replaced| replaced.spared.clone()).unwrap_or_default(),
            has_progressed: false,
            components,
            runtimes,
            highest_attempt: 0,
            attempts: Vec::new(),
            takeovers: Vec::new(),
            requirements: Vec::new(),
            status: JobStatus::Initializing,
            status_times: BTreeMap::from([(JobStatus::Initializing, job.submitted_at)]),
            failure: None,
            details: None,
            checkpoints: Vec::new(),
            highest_checkpoint: 0,
            submission: job,
        };
        let id = record.submission.id;
        state.jobs.insert(id, Arc::new(record));
        self.owners.insert((id, tenant.clone()), ());
        Ok(Applied::done())
    }

    pub(super) fn set_job_status(
        &mut self,
        tenant: &TenantId,
        id: JobId,
        status: JobStatus,
        at: Timestamp,
        failure: Option<Failure>,
    ) -> Result<Applied, Rejection> {
        let current = self.job(tenant, id).ok_or(Rejection::NoSuchJob(id))?.status;
        if current == status && current.is_terminal() {
            // The command is repeated if its first response was lost.
            return Ok(Applied::nothing());
        }
        if current.is_terminal() {
            return Err(Rejection::JobEnded { job: id, status: current });
        }
        if current == status && failure.is_none() {
            return Ok(Applied::nothing());
        }
        let Some(state) = self.tenant_mut(tenant) else { return Err(Rejection::NoSuchJob(id)) };
        let Some(job) = state.jobs.get_mut(&id).map(Arc::make_mut) else { return Err(Rejection::NoSuchJob(id)) };
        if current != status {
            job.status = status;
            job.status_times.insert(status, at);
        }
        if let Some(failure) = failure {
            job.failure = Some(clipped(failure));
        }
        if !status.is_terminal() {
            return Ok(Applied::done());
        }
        let bytes = job.bytes();
        let blobs: Vec<_> = blobs_of(tenant, &job.submission.bundle, &job.components).collect();
        state.unfinished_bytes -= bytes;
        state.remember(id, bytes);
        let condemned = state.release(tenant, blobs);
        let expired = state.trim_history(tenant);
        Ok(Applied { condemned, expired, ..Applied::done() })
    }

    pub(super) fn record_attempts(
        &mut self,
        tenant: &TenantId,
        id: JobId,
        attempts: Vec<u32>,
    ) -> Result<Applied, Rejection> {
        check_at_most("the number of the job's vertices", attempts.len(), VERTICES_PER_JOB_MAX)?;
        let is_noted = self.spares_jobs();
        let job = self.unfinished_job(tenant, id)?;
        if job.attempts == attempts {
            return Ok(Applied::nothing());
        }
        job.highest_attempt = attempts.iter().copied().max().unwrap_or(0).max(job.highest_attempt);
        job.attempts = attempts;
        job.has_progressed = is_noted;
        Ok(Applied::done())
    }

    pub(super) fn record_requirements(
        &mut self,
        tenant: &TenantId,
        id: JobId,
        requirements: Vec<(u32, u32)>,
    ) -> Result<Applied, Rejection> {
        check_at_most("the number of the job's vertices", requirements.len(), VERTICES_PER_JOB_MAX)?;
        let job = self.unfinished_job(tenant, id)?;
        if job.requirements == requirements {
            return Ok(Applied::nothing());
        }
        job.requirements = requirements;
        Ok(Applied::done())
    }

    pub(super) fn record_takeover(
        &mut self,
        tenant: &TenantId,
        id: JobId,
        takeover: Takeover,
    ) -> Result<Applied, Rejection> {
        let has_progressed = takeover.adopted && self.spares_jobs();
        let job = self.unfinished_job(tenant, id)?;
        job.has_progressed |= has_progressed;
        let mut reason = String::from(takeover.reason);
        clip(&mut reason, TAKEOVER_REASON_BYTES_MAX);
        Takeover { reason: reason.into(), ..takeover }.remember(&mut job.takeovers);
        Ok(Applied::done())
    }

    /// Takes each job that was deployed before the metadata kept track of progress to have made some.
    pub(super) fn note_deployed_jobs(&mut self) {
        for (tenant, before) in self.clone().unfinished_jobs() {
            if !before.attempts.is_empty()
                && let Ok(job) = self.unfinished_job(tenant, before.submission.id)
            {
                job.has_progressed = true;
            }
        }
    }

    /// Returns the mutable record of an unfinished job.
    fn unfinished_job(&mut self, tenant: &TenantId, id: JobId) -> Result<&mut JobRecord, Rejection> {
        let job = self.tenant_mut(tenant).and_then(|state| state.jobs.get_mut(&id)).ok_or(Rejection::NoSuchJob(id))?;
        if job.status.is_terminal() {
            return Err(Rejection::JobEnded { job: id, status: job.status });
        }
        Ok(Arc::make_mut(job))
    }

    pub(super) fn archive_job(&mut self, tenant: &TenantId, id: JobId, details: &Bytes) -> Result<Applied, Rejection> {
        let job = self.job(tenant, id).ok_or(Rejection::NoSuchJob(id))?;
        if !job.status.is_terminal() {
            return Err(Rejection::JobNotEnded { job: id, status: job.status });
        }
        check_size("the job's details", details.len() as u64, DETAILS_BYTES_MAX as u64)?;
        if job.details.as_ref() == Some(details) {
            return Ok(Applied::nothing());
        }
        let Some(state) = self.tenant_mut(tenant) else { return Err(Rejection::NoSuchJob(id)) };
        let Some(job) = state.jobs.get_mut(&id).map(Arc::make_mut) else { return Err(Rejection::NoSuchJob(id)) };
        let before = job.bytes();
        // Copy the details: they may be a slice that keeps a larger buffer alive.
        job.details = Some(Bytes::copy_from_slice(details));
        state.history_bytes = state.history_bytes - before + job.bytes();
        let expired = state.trim_history(tenant);
        Ok(Applied { expired, ..Applied::done() })
    }
}

/// Truncates long lines of a failure. Parts of the text come from a guest and may have any length.
fn clipped(mut failure: Failure) -> Failure {
    clip(&mut failure.message, Failure::MESSAGE_BYTES_MAX + '…'.len_utf8());
    failure.backtrace.truncate(Failure::BACKTRACE_FRAMES_MAX);
    let lines = failure.backtrace.iter_mut().chain(failure.operator.as_mut()).chain(failure.remedy.as_mut());
    lines.for_each(|line| clip(line, FAILURE_LINE_BYTES_MAX));
    failure
}

fn clip(text: &mut String, bytes_max: usize) {
    text.truncate(text.floor_char_boundary(bytes_max));
}
