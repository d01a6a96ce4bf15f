//! Explains to the owner of a job what the platform has done with its TaskManagers, and what is wrong with them.

use std::collections::BTreeSet;

use millrace_job_core::{CheckpointView, ExceptionEntry, JobView};
use millrace_types::{Failure, FailureKind, TaskManagerId};

use crate::JobInfo;
use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::job::interface::Interface;
use crate::job::views::live_tasks;

/// Maximum number of TaskManagers that an explanation names.
const NAMED_TASK_MANAGERS_MAX: usize = 3;

/// Returns the TaskManagers of the tasks that have not acknowledged a checkpoint.
fn awaited_task_managers<'a>(view: &'a JobView, checkpoint: &CheckpointView) -> BTreeSet<&'a TaskManagerId> {
    let mut awaited = BTreeSet::new();
    for (vertex, tasks) in view.graph.vertices.iter().zip(&view.vertices) {
        let stats = checkpoint.vertices.get(&vertex.id);
        for (subtask, task) in (0..).zip(&tasks.subtasks) {
            let has_acknowledged = stats.is_some_and(|stats| stats.subtasks.contains_key(&subtask));
            if !has_acknowledged && !task.state.is_terminal() {
                awaited.extend(&task.task_manager);
            }
        }
    }
    awaited
}

impl TenantDispatcher {
    /// Returns why a job that lacks slots gets none: the driver starts no TaskManager, or one lacks the job's storage.
    pub fn waits_for_task_managers(&self, view: &JobView) -> Option<String> {
        view.waiting.as_ref().filter(|waiting| waiting.slots_have < waiting.slots_needed)?;
        self.services.resources.notes.obstacle().or_else(|| self.lacks_storage(view, |_| true))
    }

    /// Explains a checkpoint of a running job that makes no progress.
    pub fn waits_for_checkpoint(&self, view: &JobView) -> Option<String> {
        let (checkpoint, silent_ms) = view.checkpoints.hanging(clock::now())?;
        let (id, silent_s) = (checkpoint.id, silent_ms / 1_000);
        let hangs = format!("checkpoint {id} has made no progress for {silent_s} s, so the job commits no output");

        let awaited = awaited_task_managers(view, checkpoint);
        if awaited.is_empty() {
            return Some(format!("{hangs}. The JobManager is waiting for the storage"));
        }
        if let Some(problem) = self.lacks_storage(view, |id| awaited.contains(id)) {
            return Some(format!("{hangs}. {problem}"));
        }

        let names: Vec<_> = awaited.iter().take(NAMED_TASK_MANAGERS_MAX).map(|id| id.0.as_str()).collect();
        Some(format!(
            "{hangs}. It waits for tasks on {}; `millrace checkpoints {}` shows which",
            names.join(", "),
            view.job
        ))
    }

    /// Names a TaskManager without the job's storage, if the job has tasks there or lacks slots.
    pub fn storage_warning(&self, view: &JobView) -> Option<String> {
        let lacks_slots = view.waiting.as_ref().is_some_and(|waiting| waiting.slots_have < waiting.slots_needed);
        self.lacks_storage(view, |id| lacks_slots || live_tasks(view).iter().any(|(_, host)| host == id))
    }

    /// Names the first of some TaskManagers that cannot use a job's storage.
    fn lacks_storage(&self, view: &JobView, is_meant: impl Fn(&TaskManagerId) -> bool) -> Option<String> {
        let (id, problem) = self.services.probes.problems_of(view.job).into_iter().find(|(id, _)| is_meant(id))?;
        Some(format!("TaskManager {id} cannot use the job's storage: {problem}"))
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
