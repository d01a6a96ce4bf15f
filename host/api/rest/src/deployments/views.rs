//! Describes named jobs and their versions to clients.

use millrace_job_core::declared::{Declaration, End, Entry, History, Stage, Verdict};
use millrace_job_core::replacing::Jobs;
use millrace_jobmanager::{ClusterStats, DeclaredName, TenantNamedJobs, now, visible_arguments};
use millrace_rest_api::{DeploymentInfo, DeploymentStatus, DeploymentVersion, VersionOutcome};
use millrace_types::{JobId, JobStatus, Role, Warning};

use crate::client::Client;

/// A job that has run this long since a failure counts as recovered, even without a checkpoint.
const RECOVERED_AFTER_MS: u64 = 60_000;

pub(crate) fn deployment(
    client: Client,
    tenant: &TenantNamedJobs,
    name: &DeclaredName,
    declaration: &Declaration,
    warnings: &[Warning],
    stats: &ClusterStats,
) -> DeploymentInfo {
    let run = declaration.current.as_ref();
    let job_status = run.and_then(|run| match &run.end {
        None => tenant.dispatcher().job(run.job).ok().map(|job| job.view.status),
        Some(End::Interrupted { status, .. }) => Some(*status),
        Some(End::Completed) => Some(JobStatus::Finished),
        Some(End::Unknown) => None,
    });

    let mut status = status_of(declaration, job_status);
    if status == DeploymentStatus::Running && run.is_some_and(|run| has_just_failed(tenant, run.job)) {
        status = DeploymentStatus::Restarting;
    }

    let troubled = match declaration.change.as_ref().map(|change| &change.stage) {
        Some(Stage::Trying(trial)) if run.is_none_or(|run| run.job != trial.job) => Some(trial),
        _ if matches!(status, DeploymentStatus::Restarting | DeploymentStatus::Failed) => run,
        _ => None,
    };
    let facts = troubled.and_then(|run| Jobs::job(tenant, run.job));
    let remedies = facts.as_ref().map(|job| job.remedies).unwrap_or_default();
    let failure = facts.and_then(|job| Some(client.advise(&job.trouble?, remedies)));
    let failure = failure.or_else(|| tenant.lacking_slots(declaration).map(|slots| format!("it waits for {slots}")));

    DeploymentInfo {
        name: name.name.clone(),
        owner: name.stated_owner().map(str::to_owned),
        status,
        resting: status == DeploymentStatus::Running && run.is_some_and(|run| stats.is_resting(run.job)),
        version: declaration.history.current,
        pending_version: declaration.history.pending().map(|entry| entry.number),
        job_id: run.map(|run| run.job.to_string()),
        job_status,
        jar_id: run.map(|run| run.version.bundle.to_string()),
        savepoint: run.and_then(|run| run.saved_state().cloned()),
        error: client.error_of(declaration),
        failure,
        remedy_codes: remedies.names(),
        waiting_for: tenant.waiting_for(declaration),
        warnings: client.warnings(warnings),
        warning_codes: Warning::codes(warnings),
        cleanup: declaration.history.cleans_up,
    }
}

/// A job that fails on some record runs for a moment after each restart, but completes no checkpoint.
fn has_just_failed(tenant: &TenantNamedJobs, job: JobId) -> bool {
    let Ok(job) = tenant.dispatcher().job(job) else { return false };
    let Some(failure) = job.view.exceptions.entries.first() else { return false };

    let has_checkpointed = job.record.checkpoints.last().is_some_and(|newest| newest.completed_at >= failure.at);
    !has_checkpointed && now().since_ms(failure.at) < RECOVERED_AFTER_MS
}

fn status_of(declaration: &Declaration, job_status: Option<JobStatus>) -> DeploymentStatus {
    if declaration.change.is_some() {
        return DeploymentStatus::Changing;
    }

    let Some(run) = &declaration.current else { return DeploymentStatus::Failed };
    match &run.end {
        None if job_status == Some(JobStatus::Running) => DeploymentStatus::Running,
        None if job_status == Some(JobStatus::Finished) => DeploymentStatus::Finished,
        None => DeploymentStatus::Restarting,
        Some(End::Completed) => DeploymentStatus::Finished,
        Some(End::Interrupted { .. }) if declaration.history.is_paused => DeploymentStatus::Paused,
        Some(End::Interrupted { status: JobStatus::Failed, .. } | End::Unknown) => DeploymentStatus::Failed,
        Some(End::Interrupted { .. }) => DeploymentStatus::Stopped,
    }
}

pub(super) fn version(
    client: Client,
    tenant: &TenantNamedJobs,
    history: &History,
    entry: &Entry,
    role: Role,
) -> DeploymentVersion {
    let outcome = match entry.verdict {
        Verdict::Pending => VersionOutcome::Pending,
        Verdict::Succeeded => VersionOutcome::Succeeded,
        Verdict::Rejected => VersionOutcome::Rejected,
        Verdict::RolledBack => VersionOutcome::RolledBack,
        Verdict::Failed => VersionOutcome::Failed,
    };

    let version = &entry.version;
    DeploymentVersion {
        version: entry.number,
        current: history.current == Some(entry.number),
        outcome,
        error: entry.error.as_ref().map(|error| client.advise(error, entry.remedies)),
        unverified: entry.unverified.clone(),
        deployed_by: entry.origin.by.clone(),
        deployed_at: entry.origin.at.or(entry.started_at).map(|at| at.0),
        rollback_to: entry.origin.rollback_to,
        jar_id: version.bundle.to_string(),
        jar_deleted: tenant.dispatcher().bundle(&version.bundle).is_err(),
        args: visible_arguments(&version.args, role),
        env: version.env.clone(),
        parallelism: version.parallelism,
        options: version.options.clone(),
        generation: version.generation,
        files: None,
        warnings: Vec::new(),
        warning_codes: Vec::new(),
        job_ids: entry.jobs.iter().map(ToString::to_string).collect(),
    }
}
