//! `/jobs/:id/results`, `/jobs/:id/changes` and `/jobs/:id/log`: Millrace extensions.

use aide::axum::ApiRouter;
use axum::Json;
use millrace_jobmanager::TenantStatements;
use millrace_rest_api::{CollectedResults, JobLog, SqlChanges};
use millrace_types::{JobId, VertexId};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::error::RestError;
use crate::openapi::get;
use crate::path::{Path, Query, path_parameter, query_parameter};
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs/{jobid}/results", get(VIEWER, results, "Get the rows of a job's `collect` sink"))
        .api_route("/jobs/{jobid}/changes", get(DEVELOPER, changes, "Get the changelog of a SQL query's result"))
        .api_route("/jobs/{jobid}/log", get(VIEWER, log, "Get the log of a job's tasks"))
}

/// Query parameters for results.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", default)]
pub(crate) struct ResultsQuery {
    /// The position of the first row: `next` of the previous response.
    #[schemars(with = "Option<u64>")]
    from: Option<String>,
    /// For `/results`: whether to ignore `from`, and start at the oldest row that the cluster still has.
    oldest: bool,
    /// How long to wait if there are no rows yet, in milliseconds.
    #[schemars(with = "Option<u64>")]
    wait_ms: Option<String>,
}

/// `GET /jobs/:id/results?from=N&wait-ms=M`.
async fn results(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<ResultsQuery>,
) -> Result<Json<CollectedResults>, RestError> {
    let job: JobId = path_parameter("jobid", &id)?;
    let from = if query.oldest { None } else { Some(number("from", query.from)?) };
    let wait_ms = number("wait-ms", query.wait_ms)?;
    let found = tenant.results(job, from, wait_ms).await?;
    let rows = found.rows.iter().map(|row| String::from_utf8_lossy(row).into_owned()).collect();
    Ok(Json(CollectedResults { rows, next: found.next, end: found.end }))
}

/// `GET /jobs/:id/changes?from=N&wait-ms=M`.
async fn changes(
    Tenant(tenant): Tenant<TenantStatements>,
    Path(id): Path<String>,
    Query(query): Query<ResultsQuery>,
) -> Result<Json<SqlChanges>, RestError> {
    let job: JobId = path_parameter("jobid", &id)?;
    let found = tenant.changes(job, number("from", query.from)?, number("wait-ms", query.wait_ms)?).await?;
    let changes = found.rows.iter().map(|row| String::from_utf8_lossy(row).into_owned()).collect();
    Ok(Json(SqlChanges { changes, next: found.next, end: found.end }))
}

fn number(name: &str, text: Option<String>) -> Result<u64, RestError> {
    text.map_or(Ok(0), |text| query_parameter(name, &text))
}

/// Query parameters that select log lines.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct LogQuery {
    /// Only include lines of this vertex.
    #[schemars(with = "Option<VertexId>")]
    vertex: Option<String>,
    /// Only include lines of this subtask.
    #[schemars(with = "Option<u32>")]
    subtask: Option<String>,
}

/// `GET /jobs/:id/log?vertex=V&subtask=N`.
async fn log(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<LogQuery>,
) -> Result<Json<JobLog>, RestError> {
    let job: JobId = path_parameter("jobid", &id)?;
    let vertex: Option<VertexId> = query.vertex.map(|text| query_parameter("vertex", &text)).transpose()?;
    let subtask: Option<u32> = query.subtask.map(|text| query_parameter("subtask", &text)).transpose()?;
    Ok(Json(JobLog { log: tenant.task_log(job, vertex, subtask).await? }))
}
