//! `/jobs/:id/savepoints`, `/jobs/:id/stop`, requested checkpoints and `/savepoint-disposal`: each starts an operation
//! and returns an id to query its result with.

use aide::axum::ApiRouter;
use axum::Json;
use millrace_job_core::StopMode;
use millrace_jobmanager::{Outcome, SavepointRequest, TenantNamedJobs};
use millrace_rest_api::{
    CheckpointOutcome, CheckpointTriggerRequest, DisposalOutcome, DisposalRequest, FailureCause, OperationStatus,
    SavepointOutcome, SavepointTriggerRequest, StopRequest, TriggerResponse,
};
use millrace_types::{Failure, JobId, TriggerId};

use crate::answer::Accepted;
use crate::body::Body;
use crate::error::RestError;
use crate::openapi::{get, post};
use crate::path::{Path, path_parameter};
use crate::state::RestState;
use crate::tenant::{OPERATOR, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs/{jobid}/savepoints", post(OPERATOR, trigger, "Start a savepoint"))
        .api_route("/jobs/{jobid}/savepoints/{triggerid}", get(VIEWER, outcome, "Get the status of a savepoint"))
        .api_route("/jobs/{jobid}/stop", post(OPERATOR, stop, "Stop a job with a savepoint"))
        .api_route("/jobs/{jobid}/checkpoints", post(OPERATOR, trigger_checkpoint, "Start a checkpoint"))
        .api_route(
            "/jobs/{jobid}/checkpoints/{triggerid}",
            get(VIEWER, checkpoint_outcome, "Get the status of a requested checkpoint"),
        )
        .api_route("/savepoint-disposal", post(OPERATOR, dispose, "Trigger the deletion of a savepoint"))
        .api_route(
            "/savepoint-disposal/{triggerid}",
            get(VIEWER, disposal_outcome, "Get the status of the deletion of a savepoint"),
        )
}

pub(crate) type Answer<T> = Result<Json<T>, RestError>;
pub(crate) type Triggered = Result<Accepted<TriggerResponse>, RestError>;

/// `POST /jobs/:id/savepoints`.
async fn trigger(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Body(request): Body<SavepointTriggerRequest>,
) -> Triggered {
    let job: JobId = path_parameter("jobid", &id)?;
    check_format(request.format_type.as_deref())?;
    // Stop the job with the savepoint. If the job were cancelled after the savepoint, a restore would repeat the output
    // produced in between.
    let stop = request.cancel_job.unwrap_or(false).then_some(StopMode { drain: false });
    let trigger = trigger_of(request.trigger_id)?;
    let request = SavepointRequest { target: request.target_directory, trigger, stop };
    Ok(accepted(tenant.savepoint(job, request).await?))
}

/// `POST /jobs/:id/stop`.
async fn stop(Tenant(tenant): Tenant, Path(id): Path<String>, Body(request): Body<StopRequest>) -> Triggered {
    let job: JobId = path_parameter("jobid", &id)?;
    check_format(request.format_type.as_deref())?;
    let stop = Some(StopMode { drain: request.drain.unwrap_or(false) });
    let trigger = trigger_of(request.trigger_id)?;
    let request = SavepointRequest { target: request.target_directory, trigger, stop };
    Ok(accepted(tenant.savepoint(job, request).await?))
}

/// `GET /jobs/:id/savepoints/:trigger`.
async fn outcome(
    Tenant(tenant): Tenant,
    Path((id, trigger)): Path<(String, String)>,
) -> Answer<OperationStatus<SavepointOutcome>> {
    let job: JobId = path_parameter("jobid", &id)?;
    let trigger: TriggerId = path_parameter("triggerid", &trigger)?;
    let outcome = tenant.savepoint_outcome(job, trigger)?;
    Ok(Json(OperationStatus::of(outcome.map(|outcome| match outcome {
        Outcome::Savepoint { location } => SavepointOutcome { location: Some(location), failure_cause: None },
        other => SavepointOutcome { location: None, failure_cause: cause_of(&other) },
    }))))
}

/// `POST /jobs/:id/checkpoints`.
async fn trigger_checkpoint(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Body(request): Body<CheckpointTriggerRequest>,
) -> Triggered {
    let job: JobId = path_parameter("jobid", &id)?;
    check_one_of("checkpointType", request.checkpoint_type.as_deref(), &["CONFIGURED", "FULL", "INCREMENTAL"])?;
    let trigger = trigger_of(request.trigger_id)?;
    Ok(accepted(tenant.checkpoint(job, trigger).await?))
}

/// `GET /jobs/:id/checkpoints/:trigger`.
async fn checkpoint_outcome(
    Tenant(tenant): Tenant,
    Path((id, trigger)): Path<(String, String)>,
) -> Answer<OperationStatus<CheckpointOutcome>> {
    let job: JobId = path_parameter("jobid", &id)?;
    let trigger: TriggerId = path_parameter("triggerid", &trigger)?;
    let outcome = tenant.checkpoint_outcome(job, trigger)?;
    Ok(Json(OperationStatus::of(outcome.map(|outcome| match outcome {
        Outcome::Checkpoint { id } => CheckpointOutcome { checkpoint_id: Some(id), failure_cause: None },
        other => CheckpointOutcome { checkpoint_id: None, failure_cause: cause_of(&other) },
    }))))
}

/// `POST /savepoint-disposal`. Flink answers with 200 here, unlike for the other operations.
async fn dispose(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Body(request): Body<DisposalRequest>,
) -> Answer<TriggerResponse> {
    let trigger = tenant.dispose(request.savepoint_path)?;
    Ok(Json(TriggerResponse { request_id: trigger.to_string() }))
}

/// `GET /savepoint-disposal/:trigger`.
async fn disposal_outcome(
    Tenant(tenant): Tenant,
    Path(trigger): Path<String>,
) -> Answer<OperationStatus<DisposalOutcome>> {
    let trigger: TriggerId = path_parameter("triggerid", &trigger)?;
    let outcome = tenant.disposal_outcome(trigger)?;
    Ok(Json(OperationStatus::of(outcome.map(|outcome| DisposalOutcome { failure_cause: cause_of(&outcome) }))))
}

pub(crate) fn accepted(trigger: TriggerId) -> Accepted<TriggerResponse> {
    Accepted(TriggerResponse { request_id: trigger.to_string() })
}

pub(crate) fn trigger_of(stated: Option<String>) -> Result<Option<TriggerId>, RestError> {
    stated.map(|id| path_parameter("triggerId", &id)).transpose()
}

fn check_format(stated: Option<&str>) -> Result<(), RestError> {
    check_one_of("formatType", stated, &["CANONICAL", "NATIVE"])
}

fn check_one_of(field: &str, stated: Option<&str>, known: &[&str]) -> Result<(), RestError> {
    match stated {
        Some(stated) if !known.contains(&stated) => {
            Err(RestError::bad_request(format!("{field} is not one of {}", known.join(", "))))
        }
        _ => Ok(()),
    }
}

pub(crate) fn cause_of(outcome: &Outcome) -> Option<FailureCause> {
    let Outcome::Failed(failure) = outcome else { return None };
    let failure: &Failure = failure;
    Some(FailureCause { class: failure.kind.code().to_owned(), stack_trace: failure.to_string() })
}
