//! `/jobs/:id/failed-records` and `/jobs/:id/capture`: records on which user code has failed, a Millrace extension.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_rest_api::FailedRecords;
use millrace_types::JobId;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::download::Download;
use crate::error::RestError;
use crate::openapi::get;
use crate::path::{Path, Query, path_parameter, query_parameter};
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

const RECORDS_MAX: usize = 1_000;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route(
            "/jobs/{jobid}/failed-records",
            get(VIEWER, list, "List the records that caused a job's code to fail"),
        )
        .api_route("/jobs/{jobid}/capture", get(DEVELOPER, capture, "Download a failed record with its state and code"))
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ListQuery {
    /// The number of records to leave out, from the oldest on.
    #[schemars(with = "Option<u32>")]
    from: Option<String>,
    /// Maximum number of records; 1,000 at most and by default.
    #[schemars(with = "Option<u32>")]
    limit: Option<String>,
}

async fn list(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<ListQuery>,
) -> Result<Json<FailedRecords>, RestError> {
    let job: JobId = path_parameter("jobid", &id)?;
    let from = query.from.map_or(Ok(0), |text| query_parameter("from", &text))?;
    let limit = query.limit.map_or(Ok(RECORDS_MAX), |text| query_parameter("limit", &text))?;
    let _share = state.limits.failed_records.take(tenant.tenant(), tenant.mandate(), 1).await?;
    Ok(Json(tenant.failed_records(job, from, limit.min(RECORDS_MAX)).await?))
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct CaptureQuery {
    /// The record's id, or its first characters; by default the newest record.
    record: Option<String>,
    /// Whether the file has the component; true by default.
    #[schemars(with = "Option<bool>")]
    component: Option<String>,
}

async fn capture(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<CaptureQuery>,
) -> Result<Download, RestError> {
    let job: JobId = path_parameter("jobid", &id)?;
    let has_component = query.component.map_or(Ok(true), |text| query_parameter("component", &text))?;
    let share = state.limits.failed_records.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let parts =
        tenant.capture(job, &query.record.unwrap_or_default(), has_component).await?.into_iter().map(move |part| {
            let _held = &share;
            Ok(part)
        });
    Ok(Download::streamed(futures::stream::iter(parts), &format!("{id:.8}.capture")))
}
