//! Flink's endpoints that have no function in Millrace. The responses let Flink's clients continue, or say what to do
//! instead.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use millrace_rest_api::{
    ClientHeartbeat, DisposalOutcome, Empty, LogUrl, OperationStatus, ProfileList, TriggerResponse,
};
use millrace_types::TaskManagerId;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::answer::Accepted;
use crate::body::Body;
use crate::error::RestError;
use crate::jobs::job_of;
use crate::openapi::{delete, get, patch, post};
use crate::path::{Path, Query, path_parameter};
use crate::state::RestState;
use crate::tenant::{ADMIN, OPERATOR, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/cluster", delete(ADMIN, shut_down, "Shut the cluster down (not supported)"))
        .api_route("/datasets/{datasetid}", delete(OPERATOR, delete_data_set, "Delete a cached result (never found)"))
        .api_route(
            "/datasets/delete/{triggerid}",
            get(VIEWER, data_set_deletion, "Get the status of the deletion of a cached result"),
        )
        .api_route(
            "/jobs/{jobid}/clientHeartbeat",
            patch(VIEWER, client_heartbeat, "Report that a job's client is alive, which has no effect"),
        )
        .api_route(
            "/jobs/{jobid}/rescaling",
            patch(
                OPERATOR,
                rescale,
                "Rescale a job with a savepoint (not supported): change its requested parallelism instead",
            ),
        )
        .api_route(
            "/jobs/{jobid}/rescaling/{triggerid}",
            get(VIEWER, rescaling_outcome, "Get the status of a rescale with a savepoint (not supported)"),
        )
        .api_route(
            "/jobs/{jobid}/jobmanager/log-url",
            get(VIEWER, job_manager_log_url, "Get the URL of the log of a job's JobManager"),
        )
        .api_route(
            "/jobs/{jobid}/taskmanagers/{taskmanagerid}/log-url",
            get(VIEWER, task_manager_log_url, "Get the URL of the log of a TaskManager"),
        )
        .api_route(
            "/jobmanager/profiler",
            get(ADMIN, job_manager_profiles, "List profiles of the JobManager (always empty, as there is no JVM)"),
        )
        .api_route("/jobmanager/profiler", post(ADMIN, profile_job_manager, "Profile the JobManager (not supported)"))
        .api_route(
            "/taskmanagers/{taskmanagerid}/profiler",
            get(ADMIN, task_manager_profiles, "List profiles of a TaskManager (always empty, as there is no JVM)"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/profiler",
            post(ADMIN, profile_task_manager, "Profile a TaskManager (not supported)"),
        )
}

type Answer<T> = Result<Json<T>, RestError>;

/// `DELETE /cluster`: refused. It would let any client end the jobs of all tenants, and a process supervisor would
/// restart the processes anyway.
async fn shut_down(Tenant(_): Tenant) -> RestError {
    RestError::new(
        StatusCode::FORBIDDEN,
        "The REST API cannot shut down a cluster: stop its processes with SIGTERM, systemctl or kubectl. To cancel a \
         job, use PATCH /jobs/:jobid",
    )
}

/// Parses an id in Flink's format: 32 hexadecimal digits.
fn hex_id(name: &str, text: &str) -> Result<String, RestError> {
    let id: millrace_types::JobId = path_parameter(name, text)?;
    Ok(id.to_string())
}

/// `DELETE /datasets/:id`: always succeeds, since there are no data sets. The operation has the id of the data set.
async fn delete_data_set(Tenant(_): Tenant, Path(id): Path<String>) -> Result<Accepted<TriggerResponse>, RestError> {
    let request_id = hex_id("datasetid", &id)?;
    Ok(Accepted(TriggerResponse { request_id }))
}

/// `GET /datasets/delete/:trigger`.
async fn data_set_deletion(Tenant(_): Tenant, Path(trigger): Path<String>) -> Answer<OperationStatus<DisposalOutcome>> {
    hex_id("triggerid", &trigger)?;
    Ok(Json(OperationStatus::of(Some(DisposalOutcome::default()))))
}

/// `PATCH /jobs/:id/clientHeartbeat`: a job does not end with its client.
async fn client_heartbeat(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Body(_): Body<ClientHeartbeat>,
) -> Result<Accepted<Empty>, RestError> {
    job_of(&tenant, &id)?;
    Ok(Accepted(Empty {}))
}

/// Query parameters of Flink's obsolete rescaling endpoint.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct RescaleQuery {
    /// The parallelism of all vertices.
    #[schemars(with = "Option<u32>")]
    #[serde(rename = "parallelism")]
    _parallelism: Option<String>,
}

/// `PATCH /jobs/:id/rescaling`, which Flink has disabled since 1.9.
async fn rescale(Tenant(tenant): Tenant, Path(id): Path<String>, _: Query<RescaleQuery>) -> RestError {
    match job_of(&tenant, &id) {
        Ok(_) => rescaling_disabled(),
        Err(unknown) => unknown,
    }
}

/// `GET /jobs/:id/rescaling/:trigger`.
async fn rescaling_outcome(tenant: Tenant, Path((id, _)): Path<(String, String)>) -> RestError {
    rescale(tenant, Path(id), Query::default()).await
}

fn rescaling_disabled() -> RestError {
    RestError::new(
        StatusCode::CONFLICT,
        "Rescaling through this endpoint is disabled, as it is in Flink (FLINK-12312): change the parallelism with \
         PUT /jobs/:jobid/resource-requirements",
    )
}

/// `GET /jobmanager/profiler`.
async fn job_manager_profiles(Tenant(_): Tenant) -> Json<ProfileList> {
    Json(ProfileList::default())
}

/// `GET /taskmanagers/:id/profiler`.
async fn task_manager_profiles(
    State(state): State<RestState>,
    Tenant(_): Tenant,
    Path(id): Path<String>,
) -> Answer<ProfileList> {
    state.services.dispatcher.task_manager(&TaskManagerId(id))?;
    Ok(Json(ProfileList::default()))
}

/// `POST /jobmanager/profiler`: answers like a Flink cluster whose profiler is disabled.
async fn profile_job_manager(Tenant(_): Tenant) -> RestError {
    no_profiler()
}

/// `POST /taskmanagers/:id/profiler`: answers like a Flink cluster whose profiler is disabled.
async fn profile_task_manager(Tenant(_): Tenant) -> RestError {
    no_profiler()
}

fn no_profiler() -> RestError {
    RestError::not_found(
        "There is no JVM to profile: use GET /jobs/:jobid/vertices/:vertexid/flamegraph to profile operators",
    )
}

/// `GET /jobs/:id/jobmanager/log-url`.
async fn job_manager_log_url(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<LogUrl> {
    job_of(&tenant, &id)?;
    Ok(Json(LogUrl { url: "/v1/jobmanager/log".to_owned() }))
}

/// `GET /jobs/:id/taskmanagers/:taskmanager/log-url`.
async fn task_manager_log_url(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path((id, task_manager)): Path<(String, String)>,
) -> Answer<LogUrl> {
    job_of(&tenant, &id)?;
    let found = state.services.dispatcher.task_manager(&TaskManagerId(task_manager))?;
    Ok(Json(LogUrl { url: format!("/v1/taskmanagers/{}/log", found.registration.id) }))
}
