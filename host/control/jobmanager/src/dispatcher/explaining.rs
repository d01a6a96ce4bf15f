//! Explains to the owner of a job what the platform has done with its TaskManagers.

use millrace_job_core::{ExceptionEntry, JobView};
use millrace_types::{Failure, FailureKind};

use crate::JobInfo;
use crate::dispatcher::TenantDispatcher;
use crate::job::interface::Interface;

impl TenantDispatcher {
    /// Returns why a job that lacks slots gets no new TaskManager, if the driver knows.
    pub fn waits_for_task_managers(&self, view: &JobView) -> Option<String> {
        view.waiting.as_ref().filter(|waiting| waiting.slots_have < waiting.slots_needed)?;
        self.services.resources.notes.obstacle()
    }

    /// Returns an exception's failure, with a remedy for the job's interface. For a lost TaskManager, adds why it ended.
    pub fn explained_failure(&self, job: &JobInfo, entry: &ExceptionEntry) -> Failure {
        let mut failure = Interface::of(&job.record.submission).adapt(&entry.failure);
        let lost = entry.task_manager.as_ref().filter(|_| failure.kind == FailureKind::TaskManagerLost);
        if let Some(reason) = lost.and_then(|id| self.services.resources.notes.end_of(id)) {
            failure.message = format!("{}; {reason}", failure.message);
            // The usual remedy is to restart the TaskManager, which the driver has done.
            failure.remedy = None;
        }
        failure
    }
}
