//! `/jobs/:id/upgrade`: new code for a running job. A Millrace extension, with operations like those of savepoints.

mod declarations;

use aide::axum::ApiRouter;
use axum::Json;
use millrace_jobmanager::{Outcome, TenantNamedJobs, UpgradeRequest as Request};
use millrace_rest_api::{
    FailureCause, OperationStatus, UPGRADE_BY_RESTART, UPGRADED_AT_A_BARRIER, UpgradeOutcome, UpgradeRequest,
};
use millrace_types::{FailureDetail, JobId, RemedyCodes, TriggerId};

use crate::body::Body;
use crate::bundles::bundle_id;
use crate::client::Client;
use crate::error::RestError;
use crate::openapi::{get, post};
use crate::path::{Path, path_parameter};
use crate::savepoints::{Answer, Triggered, accepted, cause_of, trigger_of};
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs/{jobid}/upgrade", post(DEVELOPER, trigger, "Trigger an upgrade of a running job"))
        .api_route("/jobs/{jobid}/upgrade/{triggerid}", get(VIEWER, outcome, "Get the status of an upgrade"))
        .merge(declarations::routes())
}

/// `POST /jobs/:id/upgrade`.
async fn trigger(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Path(id): Path<String>,
    Body(request): Body<UpgradeRequest>,
) -> Triggered {
    let job: JobId = path_parameter("jobid", &id)?;
    let is_rescue = request.from_checkpoint.unwrap_or(false);
    if !is_rescue && request.flink_configuration.is_some() {
        return Err(RestError::bad_request("An upgrade can change options only with fromCheckpoint."));
    }
    let request = Request {
        from_checkpoint: is_rescue.then(|| request.flink_configuration.unwrap_or_default()),
        bundle: bundle_id(&request.jar_id)?,
        args: request.program_args_list,
        env: request.env,
        // The planner rejects an invalid parallelism, so that the error message is the same everywhere.
        parallelism: request.parallelism.map(|stated| u32::try_from(stated).unwrap_or(0)),
        allow_non_restored_state: request.allow_non_restored_state.unwrap_or(false),
        may_restart: request.may_restart.unwrap_or(false),
        target: request.target_directory,
        timeout_ms: request.timeout_ms,
        trigger: trigger_of(request.trigger_id)?,
    };
    Ok(accepted(tenant.upgrade(job, request).await?))
}

/// `GET /jobs/:id/upgrade/:trigger`.
async fn outcome(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    client: Client,
    Path((id, trigger)): Path<(String, String)>,
) -> Answer<OperationStatus<UpgradeOutcome>> {
    let job: JobId = path_parameter("jobid", &id)?;
    let trigger: TriggerId = path_parameter("triggerid", &trigger)?;
    let outcome = tenant.upgrade_outcome(job, trigger).await?;
    let remedies = match &outcome {
        Some(Outcome::Failed(failure) | Outcome::TakenBack { failure, .. }) => failure.remedy_codes,
        _ => RemedyCodes::default(),
    };
    let cause_of = |outcome: &Outcome| {
        cause_of(outcome)
            .map(|cause| FailureCause { stack_trace: client.advise(&cause.stack_trace, remedies), ..cause })
    };
    Ok(Json(OperationStatus::of(outcome.map(|outcome| match outcome {
        Outcome::Upgraded { checkpoint, unverified } => UpgradeOutcome {
            unverified,
            mode: Some(UPGRADED_AT_A_BARRIER.to_owned()),
            checkpoint_id: checkpoint,
            ..UpgradeOutcome::default()
        },
        Outcome::RestartNeeded { reason, unverified } => UpgradeOutcome {
            unverified,
            mode: Some(UPGRADE_BY_RESTART.to_owned()),
            reason: Some(reason),
            ..UpgradeOutcome::default()
        },
        Outcome::Replaced { reason, location, job, unverified } => UpgradeOutcome {
            unverified,
            mode: Some(UPGRADE_BY_RESTART.to_owned()),
            reason: Some(reason),
            location: Some(location),
            job_id: Some(job.to_string()),
            ..UpgradeOutcome::default()
        },
        Outcome::TakenBack { failure, job } => UpgradeOutcome {
            job_id: job.map(|job| job.to_string()),
            failure_cause: cause_of(&Outcome::Failed(failure)),
            ..UpgradeOutcome::default()
        },
        Outcome::Failed(failure) if failure.detail == Some(FailureDetail::UnrestoredState) => UpgradeOutcome {
            unrestored_state: Some(failure.message.clone()),
            failure_cause: cause_of(&Outcome::Failed(failure)),
            ..UpgradeOutcome::default()
        },
        other => UpgradeOutcome { failure_cause: cause_of(&other), ..UpgradeOutcome::default() },
    }))))
}
