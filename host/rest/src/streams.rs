//! `/streams`: a Millrace extension.

mod append;
mod read;

use aide::axum::ApiRouter;
use axum::Json;
use millrace_jobmanager::Stream;
use millrace_rest_api::{Empty, StreamInfo, StreamList, StreamSettings};
use millrace_types::StreamName;

use crate::body::Body;
use crate::error::RestError;
use crate::openapi::{delete, get, patch, post};
use crate::path::Path;
use crate::state::RestState;
use crate::tenant::{DEVELOPER, OPERATOR, Tenant, VIEWER};

/// The shortest retention. Zero means "for ever" in other systems, and must not delete everything here.
const RETENTION_MS_MIN: u64 = 1_000;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/streams", get(VIEWER, list, "List the streams"))
        .api_route(
            "/streams/{stream}",
            post(OPERATOR, append::append, "Append the lines of the body, or one JSON value"),
        )
        .api_route("/streams/{stream}", get(VIEWER, read::read, "Read or follow records, as lines or as events"))
        .api_route("/streams/{stream}", patch(DEVELOPER, change, "Set how long a stream keeps records"))
        .api_route("/streams/{stream}", delete(DEVELOPER, remove, "Delete a stream with its records"))
}

pub(crate) fn stream_name(text: &str) -> Result<StreamName, RestError> {
    text.parse::<StreamName>().map_err(|error| RestError::bad_request(error.to_string()))
}

fn info(name: &StreamName, stream: &Stream) -> Result<StreamInfo, RestError> {
    let record = stream.record()?;
    Ok(StreamInfo {
        name: name.to_string(),
        first: record.start.record,
        next: stream.end().record,
        bytes: stream.bytes(),
        retention_ms: record.retention_ms,
        created_at: record.created_at.0,
    })
}

/// `GET /streams`. Leaves out a stream that is deleted meanwhile.
async fn list(Tenant(tenant): Tenant) -> Result<Json<StreamList>, RestError> {
    let streams = tenant.streams().await?;
    Ok(Json(StreamList { streams: streams.iter().filter_map(|(name, stream)| info(name, stream).ok()).collect() }))
}

/// `PATCH /streams/:stream`.
async fn change(
    Tenant(tenant): Tenant,
    Path(name): Path<String>,
    Body(settings): Body<StreamSettings>,
) -> Result<Json<StreamInfo>, RestError> {
    let name = stream_name(&name)?;
    if settings.retention_ms < RETENTION_MS_MIN {
        let text =
            format!("retention-ms must be at least {RETENTION_MS_MIN}. To keep records for ever, state a large number");
        return Err(RestError::bad_request(text));
    }
    info(&name, &*tenant.set_retention(&name, settings.retention_ms).await?).map(Json)
}

/// `DELETE /streams/:stream`.
async fn remove(Tenant(tenant): Tenant, Path(name): Path<String>) -> Result<Json<Empty>, RestError> {
    tenant.delete_stream(&stream_name(&name)?).await?;
    Ok(Json(Empty {}))
}
