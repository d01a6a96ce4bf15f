//! `/applications` and the results of jobs. An application has exactly one job, with the same id.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use axum::http::Method;
use millrace_jobmanager::JobInfo;
use millrace_rest_api::{
    ApplicationDetails, ApplicationException, ApplicationExceptionHistory, ApplicationExceptions, ApplicationSummary,
    ApplicationsOverview, ConfigEntry, Empty, ExecutionResult, FailureCause, JobResult, OperationState,
};
use millrace_types::{JobStatus, Timestamp};

use crate::accumulators;
use crate::answer::Accepted;
use crate::error::RestError;
use crate::jobs::{cancel_by_get, job_of, summary};
use crate::openapi::{get, post};
use crate::path::Path;
use crate::processes::job_config;
use crate::state::RestState;
use crate::stats::{duration, millis, time_or_minus_one};
use crate::tenant::{ADMIN, OPERATOR, Tenant, VIEWER};
use millrace_jobmanager::now;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/applications/overview", get(VIEWER, overview, "List the applications, each with one job"))
        .api_route("/applications/{applicationid}", get(VIEWER, details, "Get an application"))
        .api_route(
            "/applications/{applicationid}/exceptions",
            get(VIEWER, exceptions, "Get the failure that ended an application"),
        )
        .api_route(
            "/applications/{applicationid}/jobmanager/config",
            get(ADMIN, config, "List the options of an application and its cluster"),
        )
        .api_route("/applications/{applicationid}/cancel", post(OPERATOR, cancel, "Cancel an application"))
        .api_route("/jobs/{jobid}/execution-result", get(VIEWER, execution_result, "Get the result of a job"))
}

type Answer<T> = Result<Json<T>, RestError>;

/// All statuses that Flink has for applications.
const STATUSES: [&str; 7] = ["CREATED", "RUNNING", "FAILING", "FAILED", "CANCELING", "CANCELED", "FINISHED"];

/// Returns the status of an application. It is running from its submission on, even while its job waits.
fn status_of(job: JobStatus) -> &'static str {
    match job {
        JobStatus::Failing => "FAILING",
        JobStatus::Failed => "FAILED",
        JobStatus::Cancelling => "CANCELING",
        JobStatus::Canceled => "CANCELED",
        JobStatus::Finished => "FINISHED",
        _ => "RUNNING",
    }
}

/// `GET /applications/overview`.
async fn overview(Tenant(tenant): Tenant) -> Json<ApplicationsOverview> {
    let now = now();
    let application = |job: &JobInfo| {
        let job = summary(job, now);
        ApplicationSummary {
            id: job.jid,
            name: job.name,
            start_time: job.start_time,
            end_time: job.end_time,
            duration: job.duration,
            status: status_of(job.state).to_owned(),
            jobs: BTreeMap::from([(job.state, 1)]),
        }
    };
    Json(ApplicationsOverview { applications: tenant.jobs().iter().map(application).collect() })
}

/// `GET /applications/:id`.
async fn details(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<ApplicationDetails> {
    let job = job_of(&tenant, &id)?;
    let of_job = summary(&job, now());
    let status = status_of(job.view.status);
    let entered = |name: &str| match name {
        "CREATED" | "RUNNING" => of_job.start_time,
        _ if name == status => of_job.last_modification,
        _ => 0,
    };
    Ok(Json(ApplicationDetails {
        id: of_job.jid.clone(),
        name: of_job.name.clone(),
        status: status.to_owned(),
        start_time: of_job.start_time,
        end_time: of_job.end_time,
        duration: of_job.duration,
        timestamps: STATUSES.iter().map(|name| ((*name).to_owned(), entered(name))).collect(),
        jobs: vec![of_job],
    }))
}

/// Returns the failure that ended a job, and its time.
fn fatal(job: &JobInfo) -> Option<(FailureCause, Timestamp)> {
    let newest = job.view.exceptions.entries.first().filter(|_| job.view.status == JobStatus::Failed)?;
    let class = newest.failure.kind.code().to_owned();
    let stack_trace = newest.failure.to_string();
    Some((FailureCause { class, stack_trace }, newest.at))
}

/// `GET /applications/:id/exceptions`.
async fn exceptions(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<ApplicationExceptions> {
    let job = job_of(&tenant, &id)?;
    let entry = |(cause, at): (FailureCause, Timestamp)| ApplicationException {
        exception_name: cause.class,
        stacktrace: cause.stack_trace,
        timestamp: millis(at),
        job_id: job.view.job.to_string(),
    };
    let entries = fatal(&job).map(entry).into_iter().collect();
    Ok(Json(ApplicationExceptions { exception_history: ApplicationExceptionHistory { entries } }))
}

/// `GET /applications/:id/jobmanager/config`.
async fn config(state: State<RestState>, tenant: Tenant, id: Path<String>) -> Answer<Vec<ConfigEntry>> {
    job_config(state, tenant, id).await
}

/// `POST /applications/:id/cancel`.
async fn cancel(tenant: Tenant, id: Path<String>) -> Result<Accepted<Empty>, RestError> {
    cancel_by_get(Method::GET, tenant, id).await
}

/// `GET /jobs/:id/execution-result`.
async fn execution_result(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<ExecutionResult> {
    let job = job_of(&tenant, &id)?;
    let status = match job.view.status {
        JobStatus::Finished => "SUCCEEDED",
        JobStatus::Canceled => "CANCELED",
        JobStatus::Failed => "FAILED",
        _ => {
            let status = OperationState { id: "IN_PROGRESS".to_owned() };
            return Ok(Json(ExecutionResult { status, job_execution_result: None }));
        }
    };
    let start = Some(job.record.submission.submitted_at);
    let end = job.view.ended_at();
    let result = JobResult {
        id: job.view.job.to_string(),
        name: job.view.name.clone(),
        application_status: status.to_owned(),
        accumulator_results: accumulators::results(&job),
        net_runtime: duration(start, end, now()),
        failure_cause: fatal(&job).map(|(cause, _)| cause),
        application_id: job.view.job.to_string(),
        start_time: time_or_minus_one(start),
        end_time: time_or_minus_one(end),
    };
    let status = OperationState { id: "COMPLETED".to_owned() };
    Ok(Json(ExecutionResult { status, job_execution_result: Some(result) }))
}
