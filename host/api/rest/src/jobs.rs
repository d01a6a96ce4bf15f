//! `/jobs`.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::http::Method;
use millrace_graph::slot_sharing_group_id;
use millrace_job_core::{ExceptionEntry as Exception, JobView};
use millrace_jobmanager::{DeclaredName, JobInfo, TenantDispatcher, visible_arguments};
use millrace_rest_api::{
    DeploymentName, Empty, ExceptionEntry, ExceptionHistory, ExecutionConfig, JobConfig, JobDetails, JobExceptions,
    JobIdWithStatus, JobList, JobStatusInfo, JobSummary, JobsOverview, PlanResponse, TaskCounts, VertexSummary,
};
use millrace_types::{ExecutionState, JobId, JobStatus, Timestamp};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::answer::Accepted;
use crate::bundles::capability_names;
use crate::client::Client;
use crate::error::RestError;
use crate::openapi::{get, patch};
use crate::path::{Path, Query, cannot_resolve, path_parameter, query_parameter};
use crate::plan::plan_of;
use crate::state::RestState;
use crate::stats::{duration, io_stats, is_complete, millis, time_or_minus_one};
use crate::tenant::{Caller, OPERATOR, Tenant, VIEWER};
use millrace_jobmanager::now;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs", get(VIEWER, list, "List the jobs and their statuses"))
        .api_route("/jobs/overview", get(VIEWER, overview, "List the jobs with a summary of each"))
        .api_route("/jobs/{jobid}", get(VIEWER, details, "Get a job"))
        .api_route("/jobs/{jobid}", patch(OPERATOR, cancel, "Cancel a job"))
        .api_route("/jobs/{jobid}/status", get(VIEWER, status, "Get the status of a job"))
        .api_route("/jobs/{jobid}/plan", get(VIEWER, plan, "Get the plan of a job"))
        .api_route("/jobs/{jobid}/config", get(VIEWER, config, "Get the configuration of a job"))
        .api_route("/jobs/{jobid}/yarn-cancel", get(OPERATOR, cancel_by_get, "Cancel a job by a GET request"))
        .api_route("/jobs/{jobid}/exceptions", get(VIEWER, exceptions, "List the failures of a job"))
}

type Answer<T> = Result<Json<T>, RestError>;

/// Looks up a job by the id in the request's path.
pub(crate) fn job_of(tenant: &TenantDispatcher, id: &str) -> Result<JobInfo, RestError> {
    let job: JobId = path_parameter("jobid", id)?;
    Ok(tenant.job(job)?)
}

/// `GET /jobs`.
async fn list(Tenant(tenant): Tenant) -> Json<JobList> {
    let jobs = tenant.jobs();
    let jobs = jobs.iter().map(|job| JobIdWithStatus { id: job.view.job.to_string(), status: job.view.status });
    Json(JobList { jobs: jobs.collect() })
}

/// `GET /jobs/overview`.
async fn overview(Tenant(tenant): Tenant) -> Json<JobsOverview> {
    let now = now();
    Json(JobsOverview { jobs: tenant.jobs().iter().map(|job| summary(job, now)).collect() })
}

/// Returns a job's entry in the overview.
pub(crate) fn summary(job: &JobInfo, now: Timestamp) -> JobSummary {
    let view = &job.view;
    let start = Some(job.record.submission.submitted_at);
    let end = view.ended_at();
    let last = view.timestamps.values().max().copied();
    JobSummary {
        jid: view.job.to_string(),
        name: view.name.clone(),
        job_type: "STREAMING".to_owned(),
        scheduler_type: scheduler_type(view),
        start_time: time_or_minus_one(start),
        end_time: time_or_minus_one(end),
        duration: duration(start, end, now),
        state: view.status,
        ended_on_request: job.has_ended_on_request(),
        last_modification: time_or_minus_one(last.or(start)),
        tasks: task_counts(&view.task_counts()),
        pending_operators: 0,
    }
}

fn scheduler_type(view: &JobView) -> String {
    if view.desired_parallelism.is_some() { "Adaptive".to_owned() } else { "Default".to_owned() }
}

fn task_counts(counts: &BTreeMap<ExecutionState, u32>) -> TaskCounts {
    let of = |state| counts.get(&state).copied().unwrap_or(0);
    TaskCounts {
        running: of(ExecutionState::Running),
        canceling: of(ExecutionState::Canceling),
        canceled: of(ExecutionState::Canceled),
        total: counts.values().sum(),
        created: of(ExecutionState::Created),
        scheduled: of(ExecutionState::Scheduled),
        deploying: of(ExecutionState::Deploying),
        reconciling: of(ExecutionState::Reconciling),
        finished: of(ExecutionState::Finished),
        initializing: of(ExecutionState::Initializing),
        failed: of(ExecutionState::Failed),
    }
}

/// `GET /jobs/:id/status`.
async fn status(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<JobStatusInfo> {
    Ok(Json(JobStatusInfo { status: job_of(&tenant, &id)?.view.status }))
}

/// `GET /jobs/:id`.
pub(crate) async fn details(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<JobDetails> {
    let job = job_of(&tenant, &id)?;
    let view = &job.view;
    let now = now();
    let start = Some(job.record.submission.submitted_at);
    let end = view.ended_at();
    let vertices: Vec<_> = (0..view.vertices.len()).filter_map(|index| vertex_summary(&job, index, now)).collect();
    let mut status_counts: BTreeMap<_, u32> = ExecutionState::ALL.iter().map(|state| (*state, 0)).collect();
    for vertex in &vertices {
        *status_counts.entry(vertex.status).or_default() += 1;
    }
    let timestamp = |status: JobStatus| view.timestamps.get(&status).copied().map_or(0, millis);
    let waits = matches!(view.status, JobStatus::Created | JobStatus::Restarting);
    let obstacle = || tenant.quotas().waits_for_quota(view).or_else(|| tenant.waits_for_task_managers(view));
    let waiting_for = view.waiting.as_ref().filter(|_| waits).map(|waiting| match obstacle() {
        Some(obstacle) => format!("{waiting}; {obstacle}"),
        None => waiting.to_string(),
    });
    let waiting_for = match tenant.waits_for_checkpoint(view).or_else(|| tenant.storage_warning(view)) {
        _ if waits => waiting_for,
        Some(cause) => Some(cause),
        None => tenant.waits_for_watermark(view).await,
    };
    let named = DeclaredName::of_job(&job.record.submission).filter(|name| name.rules().is_listed_as_deployment);
    Ok(Json(JobDetails {
        jid: view.job.to_string(),
        application_id: view.job.to_string(),
        name: view.name.clone(),
        is_stoppable: false,
        state: view.status,
        ended_on_request: job.has_ended_on_request(),
        job_type: "STREAMING".to_owned(),
        scheduler_type: scheduler_type(view),
        start_time: time_or_minus_one(start),
        end_time: time_or_minus_one(end),
        duration: duration(start, end, now),
        max_parallelism: -1,
        now: millis(now),
        timestamps: JobStatus::ALL.iter().map(|status| (*status, timestamp(*status))).collect(),
        vertices,
        status_counts,
        plan: plan_of(&view.graph, view.job, &view.name),
        pending_operators: 0,
        waiting_for,
        jar_id: Some(job.record.submission.bundle.to_string()),
        deployment: named.map(|name| DeploymentName { owner: name.stated_owner().map(str::to_owned), name: name.name }),
    }))
}

fn vertex_summary(job: &JobInfo, index: usize, now: Timestamp) -> Option<VertexSummary> {
    let vertex = job.view.graph.vertices.get(index)?;
    let tasks = job.view.vertices.get(index)?;
    let start = tasks.started_at();
    let end = tasks.ended_at();
    Some(VertexSummary {
        id: vertex.id.to_string(),
        slot_sharing_group_id: slot_sharing_group_id(&vertex.slot_sharing_group),
        name: vertex.name.clone(),
        max_parallelism: vertex.max_parallelism,
        parallelism: vertex.parallelism,
        desired_parallelism: job.view.desired_parallelism.as_ref().and_then(|desired| desired.get(index).copied()),
        status: tasks.aggregate_state(),
        start_time: time_or_minus_one(start),
        end_time: time_or_minus_one(end),
        duration: duration(start, end, now),
        tasks: tasks.task_counts(),
        metrics: io_stats(&tasks.stats(), is_complete(tasks)),
    })
}

/// `GET /jobs/:id/plan`.
async fn plan(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<PlanResponse> {
    let job = job_of(&tenant, &id)?;
    Ok(Json(PlanResponse { plan: plan_of(&job.view.graph, job.view.job, &job.view.name) }))
}

/// `GET /jobs/:id/config`.
async fn config(Tenant(tenant): Tenant, Caller(caller): Caller, Path(id): Path<String>) -> Answer<JobConfig> {
    let job = job_of(&tenant, &id)?;
    let submission = &job.record.submission;
    let program_args_list = visible_arguments(&submission.args, caller.role);
    let mut user_config = submission.settings.clone();
    if !submission.args.is_empty() {
        user_config.insert("program-args".to_owned(), program_args_list.join(" "));
    }
    let execution_config = ExecutionConfig {
        restart_strategy: job.view.restart_strategy.to_string(),
        job_parallelism: submission.default_parallelism,
        object_reuse_mode: true,
        user_config,
    };
    let jid = submission.id.to_string();
    let name = submission.name.clone();
    // The bundle of an ended job may have been deleted.
    let manifest = tenant.manifest(&submission.bundle).await.ok();
    let graph_name = manifest.as_ref().and_then(|manifest| manifest.graph.as_ref()?.name.clone());
    let asked = manifest.map(|manifest| tenant.quotas().asked_capabilities(&manifest.capabilities));
    let (capabilities, granted_capabilities) = capability_names(asked.unwrap_or_default());
    Ok(Json(JobConfig {
        jid,
        name,
        graph_name,
        execution_config,
        program_args_list,
        env: submission.env.variables.clone(),
        capabilities,
        granted_capabilities,
    }))
}

/// `GET /jobs/:id/exceptions`.
pub(crate) async fn exceptions(
    Tenant(tenant): Tenant,
    client: Client,
    Path(id): Path<String>,
    Query(query): Query<ExceptionsQuery>,
) -> Answer<JobExceptions> {
    let max = query.max_exceptions.map_or(Ok(usize::MAX), |text| query_parameter("maxExceptions", &text))?;
    // Flink's filter has the form `KEY:VALUE,…`. Millrace's failures have no labels, so no failure matches a filter.
    let labels = query.failure_label_filter.unwrap_or_default();
    let asks_for_labels = labels.split(',').any(|label| !label.trim().is_empty());
    let job = job_of(&tenant, &id)?;
    let history = &job.view.exceptions;
    let all = history.entries.iter().filter(|_| !asks_for_labels);
    let truncated = history.truncated || all.clone().count() > max;
    let entries = all.take(max).map(|entry| exception(&tenant, client.for_job(&job), &job, entry)).collect();
    Ok(Json(JobExceptions { exception_history: ExceptionHistory { entries, truncated } }))
}

/// Query parameters for failures.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ExceptionsQuery {
    /// Maximum number of failures.
    #[schemars(with = "Option<u32>")]
    max_exceptions: Option<String>,
    /// Only include failures with these labels, as `KEY:VALUE,…`.
    failure_label_filter: Option<String>,
}

fn exception(tenant: &TenantDispatcher, client: Client, job: &JobInfo, entry: &Exception) -> ExceptionEntry {
    ExceptionEntry {
        exception_name: entry.failure.kind.code().to_owned(),
        stacktrace: client.advise(&tenant.explained_failure(job, entry).to_string(), entry.failure.remedy_codes),
        remedy_codes: entry.failure.remedy_codes.names(),
        timestamp: millis(entry.at),
        first_timestamp: millis(entry.first_at()),
        occurrences: u64::from(entry.repeats.count) + 1,
        failure_labels: BTreeMap::new(),
        task_name: entry.execution_name(),
        endpoint: entry.task_manager.as_ref().map(ToString::to_string),
        task_manager_id: entry.task_manager.as_ref().map(ToString::to_string),
        concurrent_exceptions: entry.concurrent.iter().map(|entry| exception(tenant, client, job, entry)).collect(),
    }
}

/// Query parameters for cancelling a job.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", default)]
pub(crate) struct CancelQuery {
    /// `cancel`, which is also the default.
    mode: Option<String>,
    /// Ends the job as FAILED, and keeps its checkpoints whatever its options say.
    keep_checkpoints: bool,
}

/// `PATCH /jobs/:id?mode=cancel`.
async fn cancel(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<CancelQuery>,
) -> Result<Accepted<Empty>, RestError> {
    let job: JobId = path_parameter("jobid", &id)?;
    match query.mode.as_deref().unwrap_or("cancel") {
        "cancel" if query.keep_checkpoints => tenant.abandon(job).await?,
        "cancel" => tenant.cancel(job).await?,
        "stop" => {
            return Err(RestError::bad_request(
                "The termination mode \"stop\" has been removed from Flink too: use mode=cancel",
            ));
        }
        other => return Err(cannot_resolve("query", "mode", other)),
    }
    Ok(Accepted(Empty {}))
}

/// `GET /jobs/:id/yarn-cancel`, for tools that support only GET.
pub(crate) async fn cancel_by_get(
    method: Method,
    tenant: Tenant,
    id: Path<String>,
) -> Result<Accepted<Empty>, RestError> {
    // Every `GET` route also gets `HEAD` requests, whose senders expect no effect.
    if method == Method::HEAD {
        return Err(RestError::bad_request("HEAD does not cancel a job: use GET"));
    }
    cancel(tenant, id, Query(CancelQuery::default())).await
}
