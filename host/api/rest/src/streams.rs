//! `/streams`: a Millrace extension.

mod answering;
mod append;
mod matching;
mod read;
mod reader;
mod records;
mod settings;

use std::sync::Arc;

use aide::axum::ApiRouter;
use axum::Json;
use millrace_jobmanager::{DispatcherError, Stream, TenantStreams};
use millrace_metadata_core::{AppendRules, StreamRecord};
use millrace_rest_api::{Empty, StreamFormat, StreamInfo, StreamList, StreamSettings};
use millrace_types::StreamName;

use crate::body::Body;
use crate::error::RestError;
use crate::openapi::{delete, get, patch, post};
use crate::path::Path;
use crate::state::RestState;
use crate::tenant::{DEVELOPER, OPERATOR, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/streams", get(VIEWER, list, "List the streams"))
        .api_route(
            "/streams/{stream}",
            post(OPERATOR, append::append, "Append records, or post an event and wait for its answer"),
        )
        .api_route("/streams/{stream}", get(VIEWER, read::read, "Read or follow records, as lines or as events"))
        .api_route(
            "/streams/{stream}",
            patch(DEVELOPER, change, "Set a stream's retention period, and its rules for appends"),
        )
        .api_route("/streams/{stream}", delete(DEVELOPER, remove, "Delete a stream with its records"))
}

pub(crate) fn stream_name(text: &str) -> Result<StreamName, RestError> {
    text.parse::<StreamName>().map_err(|error| RestError::bad_request(error.to_string()))
}

fn info(name: &StreamName, record: &StreamRecord, opened: Result<Arc<Stream>, DispatcherError>) -> StreamInfo {
    let first = record.start.record;
    let (next, bytes) = opened.as_ref().map_or((first, 0), |stream| (stream.end().record, stream.bytes()));
    let (retention_ms, created_at) = (record.retention_ms, record.created_at.0);
    let error = opened.err().map(|error| error.to_string());
    let AppendRules { requires_json, headers, key_header } =
        record.append_rules.as_deref().cloned().unwrap_or_default();
    let format = if requires_json { StreamFormat::Json } else { StreamFormat::Text };
    StreamInfo {
        name: name.to_string(),
        first,
        next,
        bytes,
        retention_ms,
        format,
        headers,
        key_header,
        created_at,
        error,
    }
}

/// `GET /streams`.
async fn list(Tenant(tenant): Tenant<TenantStreams>) -> Json<StreamList> {
    let streams = tenant.streams().await.into_iter().map(|(name, record, opened)| info(&name, &record, opened));
    Json(StreamList { streams: streams.collect() })
}

/// `PATCH /streams/:stream`.
async fn change(
    Tenant(tenant): Tenant<TenantStreams>,
    Path(name): Path<String>,
    Body(settings): Body<StreamSettings>,
) -> Result<Json<StreamInfo>, RestError> {
    let name = stream_name(&name)?;
    settings::apply(&tenant, &name, settings).await?;
    let stream = tenant.stream_to_write(&name).await?;
    Ok(Json(info(&name, &stream.record()?, Ok(stream))))
}

/// `DELETE /streams/:stream`.
async fn remove(Tenant(tenant): Tenant<TenantStreams>, Path(name): Path<String>) -> Result<Json<Empty>, RestError> {
    tenant.delete_stream(&stream_name(&name)?).await?;
    Ok(Json(Empty {}))
}
