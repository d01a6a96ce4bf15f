//! Queries on the view of a job.

use std::collections::BTreeMap;
use std::sync::Arc;

use millrace_graph::JobGraph;
use millrace_job_core::{
    CheckpointOptions, CheckpointsView, Dropped, ExceptionEntry, ExceptionHistory, JobView, RestartOptions,
    RestartStrategy,
};
use millrace_metadata_core::JobRecord;
use millrace_types::{AttemptId, Failure, JobStatus, TaskManagerId, TenantId};

use crate::job::archive;
use crate::job::registry::JobRegistry;
use crate::job::run_settings::RECOVERY_PATH;
use crate::job::unready_jobs::UnreadyJobs;

/// Returns the current state of a job: from its JobMaster, else from its archive, else from its record alone.
pub(crate) fn current_view(
    registry: &JobRegistry,
    unready: &UnreadyJobs,
    tenant: &TenantId,
    record: &JobRecord,
) -> JobView {
    let submission = &record.submission;
    let live = registry.of_tenant(tenant, submission.id).map(|entry| entry.view.borrow().clone());
    let archived = || record.details.as_ref().and_then(|details| archive::decode(details));
    let unready = if live.is_none() { unready.because(submission.id) } else { None };
    let mut view = live.or_else(archived).unwrap_or_else(|| view_of_record(tenant, record));
    if let Some(because) = unready {
        if view.status != JobStatus::Cancelling {
            view.status = JobStatus::Initializing;
        }
        note_earlier(&mut view, &because);
    }
    if let Some(failure) = &record.failure
        && !view.status.is_terminal()
    {
        note_earlier(&mut view, failure);
    }
    // A client that has seen the recorded end must not see the job running again.
    if record.status.is_terminal() && !view.status.is_terminal() {
        view.status = record.status;
        view.timestamps.extend(record.status_times.iter().map(|(status, at)| (*status, *at)));
    }
    view
}

/// Returns the tasks that have a TaskManager and have not ended.
pub(crate) fn live_tasks(view: &JobView) -> Vec<(AttemptId, TaskManagerId)> {
    let mut live = Vec::new();
    for (vertex, tasks) in view.graph.vertices.iter().zip(&view.vertices) {
        for (subtask, index) in tasks.subtasks.iter().zip(0..) {
            let attempt = AttemptId { job: view.job, vertex: vertex.id, subtask: index, attempt: subtask.attempt };
            match &subtask.task_manager {
                Some(task_manager) if !subtask.state.is_terminal() => live.push((attempt, task_manager.clone())),
                _ => (),
            }
        }
    }
    live
}

/// Returns the TaskManager of an attempt, if it is the subtask's current one.
pub(crate) fn task_manager_of(view: &JobView, attempt: AttemptId) -> Option<TaskManagerId> {
    let vertex = view.vertices.get(view.graph.vertex_index(attempt.vertex)?)?;
    let subtask = vertex.subtasks.get(attempt.subtask as usize)?;
    if subtask.attempt == attempt.attempt { subtask.task_manager.clone() } else { None }
}

/// Returns the root cause of the job's failure.
pub(crate) fn root_failure(view: &JobView) -> Option<Failure> {
    view.exceptions.entries.first().map(|entry| entry.failure.clone())
}

/// Adds a failure as the oldest entry of the exception history, unless the history already has it.
pub(crate) fn note_earlier(view: &mut JobView, failure: &Failure) {
    if view.exceptions.entries.iter().any(|known| known.failure == *failure) {
        return;
    }
    let at = view.started_at().unwrap_or_default();
    Arc::make_mut(&mut view.exceptions).entries.push(ExceptionEntry::of_job(failure.clone(), at));
}

/// Returns the restart strategy that a run stated; the cluster's default at that time is not recorded.
fn stated_strategy(record: &JobRecord) -> RestartStrategy {
    let mut options = RestartOptions::default();
    for (key, value) in &record.submission.settings {
        // Ignore errors: unrelated options are rejected here, and restart options were validated at submission.
        let _ = options.set(key, value);
    }
    options.strategy(false).unwrap_or_default()
}

/// Returns the checkpoint options that the run stated; the cluster's defaults at that time are not recorded.
fn checkpoints_of(record: &JobRecord) -> CheckpointsView {
    let mut options = CheckpointOptions::default();
    for (key, value) in &record.submission.settings {
        // Ignore errors: unrelated options are rejected here, and checkpoint options were validated at submission.
        let _ = options.set(key, value);
    }
    CheckpointsView::new(options)
}

/// Builds a view from the job's record alone, for a job that has neither a JobMaster nor a readable archive.
pub(crate) fn view_of_record(tenant: &TenantId, record: &JobRecord) -> JobView {
    let submission = &record.submission;
    let graph = postcard::from_bytes(&submission.job_graph).unwrap_or_else(|_| JobGraph {
        name: submission.name.clone(),
        vertices: Vec::new(),
        edges: Vec::new(),
    });
    let ended_at = record.ended_at().unwrap_or(submission.submitted_at);
    let entries = record.failure.iter().map(|failure| ExceptionEntry::of_job(failure.clone(), ended_at));
    let exceptions = ExceptionHistory { entries: entries.collect(), truncated: false };
    JobView {
        job: submission.id,
        tenant: tenant.clone(),
        name: submission.name.clone(),
        graph: Arc::new(graph),
        status: record.status,
        timestamps: record.status_times.clone(),
        waiting: None,
        vertices: Vec::new(),
        desired_parallelism: None,
        least_parallelism: None,
        rescales: Arc::default(),
        splits: BTreeMap::new(),
        restarts: 0,
        restart_strategy: stated_strategy(record),
        checkpoints: Arc::new(checkpoints_of(record)),
        exceptions: Arc::new(exceptions),
        takeovers: record.takeovers.clone(),
        dropped: Dropped::default(),
    }
}

/// Returns where a job would restart from.
pub(crate) fn last_state(record: &JobRecord) -> Option<String> {
    let newest = record.checkpoints.last().map(|pointer| &pointer.folder);
    newest.or(record.submission.settings.get(RECOVERY_PATH)).cloned()
}
