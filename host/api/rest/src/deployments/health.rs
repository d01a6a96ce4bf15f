//! The warnings that belong beside a status. A job can be `running` while it skips every record, or commits nothing.

use millrace_job_core::JobView;
use millrace_job_core::declared::Declaration;
use millrace_jobmanager::{ClusterStats, JobInfo, Scoped, TenantDispatcher, TenantNamedJobs, now};
use millrace_rest_api::DataWarning;
use millrace_types::{Warning, WarningCode};

use crate::accumulators::data_warnings_of;
use crate::state::RestState;

/// Returns the warnings about the job that runs a deployment, or ran it last.
pub(crate) async fn of_deployment(
    state: &RestState,
    tenant: &TenantNamedJobs,
    declaration: &Declaration,
    stats: &ClusterStats,
) -> Vec<Warning> {
    match declaration.current.as_ref().and_then(|run| tenant.dispatcher().job(run.job).ok()) {
        Some(job) => of_job(state, tenant, &job, stats).await,
        None => Vec::new(),
    }
}

pub(crate) async fn of_job(
    state: &RestState,
    tenant: &TenantNamedJobs,
    job: &JobInfo,
    stats: &ClusterStats,
) -> Vec<Warning> {
    let mut warnings = of_data(&data_warnings_of(job, stats));
    warnings.extend(of_progress(state, &tenant.dispatcher(), &job.view).await);
    for secret in tenant.outdated_secrets(job.view.job) {
        let text = format!(
            "the secret \"{secret}\" has changed, and the job still uses its old value: deploy again with \
             --refresh-secrets, or pause and resume the job"
        );
        warnings.push(WarningCode::OutdatedSecret.warning(text));
    }
    for secret in tenant.removed_secrets(job) {
        warnings.push(WarningCode::MissingSecret.warning(format!(
            "the secret \"{secret}\" was removed, so the job cannot restart or resume: set it again, or deploy a version \
             without it"
        )));
    }
    warnings
}

pub(crate) fn of_data(warnings: &[DataWarning]) -> Vec<Warning> {
    warnings.iter().map(|warning| WarningCode::DroppedRecords.warning(warning.to_string())).collect()
}

/// Returns the warnings about a watermark or checkpoints that do not advance.
pub(crate) async fn of_progress(state: &RestState, tenant: &TenantDispatcher, view: &JobView) -> Vec<Warning> {
    let mut warnings = Vec::from_iter(tenant.watermark_warning(view).await);

    let alerts = Scoped::read_only(&state.services.alerting, tenant.tenant());
    if let Some(cause) = tenant.waits_for_checkpoint(view).or_else(|| tenant.storage_warning(view)) {
        warnings.push(WarningCode::StuckCheckpoints.warning(cause));
    } else if let Some(ms) = alerts.checkpoints_stalled_ms(view, now()) {
        warnings.push(WarningCode::StuckCheckpoints.warning(format!(
            "the job has completed no checkpoint for {} s, so it commits no output. `millrace checkpoints {}` shows why",
            ms / 1_000,
            view.job
        )));
    }
    warnings
}
