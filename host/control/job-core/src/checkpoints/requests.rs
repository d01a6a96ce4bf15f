//! User requests: a checkpoint, a savepoint, or stopping the job with a savepoint.
//!
//! Invariant: each request is answered once. A request that stops the job is answered when the job has finished or the
//! stop has failed. After a failed stop, the job continues.

use millrace_protocol::TaskOrder;
use millrace_types::{Failure, FailureKind, SAVEPOINT_FOLDER_BYTES_MAX};

use super::coordinator::{Coordinator, Request, Stop};
use crate::event::{Command, RequestId, SnapshotLocation, StopMode};
use crate::job::Job;

/// Maximum number of waiting requests.
const REQUESTS_MAX: usize = 16;

impl Coordinator {
    pub(crate) fn checkpoint_requested(&mut self, job: &Job, id: RequestId, out: &mut Vec<Command>) {
        self.snapshot_requested(job, Request { id, folder: None, stop: None }, out);
    }

    pub(crate) fn savepoint_requested(
        &mut self,
        job: &Job,
        id: RequestId,
        folder: Box<str>,
        stop: Option<StopMode>,
        out: &mut Vec<Command>,
    ) {
        let same_everywhere = folder.starts_with('/') || folder.starts_with("s3://");
        let usable = same_everywhere && folder.len() <= SAVEPOINT_FOLDER_BYTES_MAX;
        let request = Request { id, folder: Some(folder), stop };
        if !usable {
            let why = format!(
                "its directory has to be an absolute path or s3://bucket/prefix, of at most \
                 {SAVEPOINT_FOLDER_BYTES_MAX} bytes"
            );
            return self.refuse(job, &request, &why, out);
        }
        self.snapshot_requested(job, request, out);
    }

    fn snapshot_requested(&mut self, job: &Job, request: Request, out: &mut Vec<Command>) {
        // A source may finish while the request is on its way. Once all tasks have ended, it is too late.
        let why = if !job.is_running() || job.unfinished == 0 {
            Some(job.why_no_snapshot())
        } else if self.stop.is_some() {
            Some("the job is being stopped".to_owned())
        } else if request.stop.is_some() && self.upgrade.is_some() {
            Some("the job is being upgraded: try again after the upgrade".to_owned())
        } else if self.requests.len() >= REQUESTS_MAX {
            Some(format!("{REQUESTS_MAX} requests are already waiting: try again later"))
        } else if !job.tasks_run() {
            Some("not all of the job's tasks are running yet, or some are about to stop: try again later".to_owned())
        } else {
            None
        };
        if let Some(why) = why {
            return self.refuse(job, &request, &why, out);
        }
        if request.stop.is_some() {
            self.stop = Some(Stop { request: request.id, drained: false, taken: None });
        }
        self.requests.push_back(request);
    }

    /// Tells the sources to end. Orders arrive in sequence, so the sources end before they see the savepoint's trigger.
    /// No other checkpoint starts afterwards, so a restart resumes from source positions before the drain.
    pub(crate) fn drain(&mut self, job: &Job, out: &mut Vec<Command>) {
        if let Some(stop) = &mut self.stop {
            stop.drained = true;
        }
        for task in job.unfinished_tasks().into_iter().filter(|task| job.is_source(*task)) {
            job.order(task, TaskOrder::DrainSource, out);
        }
    }

    /// Handles the completion of a requested snapshot. A request that stops the job is answered only when the job has
    /// stopped.
    pub(crate) fn taken(&mut self, job: &Job, request: &Request, at: SnapshotLocation, out: &mut Vec<Command>) {
        match &mut self.stop {
            Some(stop) if stop.request == request.id => {
                stop.taken = Some(at);
                if !job.is_running() {
                    self.not_stopped("a task failed, or the job was cancelled", out);
                }
            }
            _ => out.push(Command::SavepointEnded { request: request.id, result: Ok(at) }),
        }
    }

    /// Answers a request whose snapshot cannot be taken.
    pub(crate) fn refuse(&mut self, job: &Job, request: &Request, why: &str, out: &mut Vec<Command>) {
        let what = if request.folder.is_some() { "savepoint" } else { "checkpoint" };
        let failure = Failure::new(FailureKind::Checkpoint, format!("the {what} could not be taken: {why}"));
        let stop = self.stop.take_if(|stop| stop.request == request.id);
        // A restart in progress already includes all regions.
        if stop.is_some_and(|stop| stop.drained) && job.is_running() {
            self.undrain = Some(failure.clone());
        }
        out.push(Command::SavepointEnded { request: request.id, result: Err(failure) });
    }

    /// Answers the stop request after the savepoint is complete and the job has finished.
    pub(crate) fn stopped(&mut self, out: &mut Vec<Command>) {
        if let Some(Stop { request, taken: Some(at), .. }) = self.stop.take() {
            out.push(Command::SavepointEnded { request, result: Ok(at) });
        }
    }

    /// Answers the request to stop the job if its savepoint is complete but the job does not stop.
    pub(crate) fn not_stopped(&mut self, why: &str, out: &mut Vec<Command>) {
        let taken = |stop: &mut Stop| stop.taken.is_some();
        if let Some(Stop { request, taken: Some(at), .. }) = self.stop.take_if(taken) {
            let message = format!("the savepoint is complete, at {}, but the job did not stop: {why}", at.location);
            let failure = Failure::new(FailureKind::Checkpoint, message);
            out.push(Command::SavepointEnded { request, result: Err(failure) });
        }
    }

    /// Returns whether the job must wait before it ends: for a pointer's write, for a requested snapshot, or for the
    /// rollback after a failed savepoint.
    pub(crate) fn end_waits(&self, job: &Job) -> bool {
        let stops = self.stop.as_ref().is_some_and(|stop| stop.taken.is_none());
        let asked = stops || self.undrain.is_some() || self.pending.values().any(|pending| pending.request.is_some());
        self.unsettled().is_some() || (asked && job.is_ongoing())
    }
}
