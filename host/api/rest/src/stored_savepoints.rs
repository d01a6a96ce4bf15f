//! `/savepoints`: the savepoints that a tenant has stored, a Millrace extension.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use millrace_jobmanager::{StoredSavepoint, TenantDispatcher, TenantNamedJobs};
use millrace_rest_api::{Empty, SavepointInfo, SavepointList};

use crate::audit::Audit;
use crate::download::Download;
use crate::error::RestError;
use crate::openapi::{delete, get, post};
use crate::path::Path;
use crate::payload::Payload;
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/savepoints", get(VIEWER, list, "List savepoints and retained checkpoints"))
        .api_route("/savepoints", post(DEVELOPER, upload, "Upload a savepoint archive"))
        .api_route("/savepoints/{savepointid}", get(DEVELOPER, download, "Download a savepoint as a ZIP archive"))
        .api_route("/savepoints/{savepointid}", delete(DEVELOPER, remove, "Delete a savepoint"))
}

fn info(tenant: &TenantDispatcher, stored: StoredSavepoint) -> SavepointInfo {
    let StoredSavepoint { id, location, is_checkpoint, job, bytes, created_at, expires_at } = stored;
    let job_name = job.and_then(|job| tenant.job(job).ok()).map(|job| job.view.name);
    let job = job.map(|job| job.to_string());
    SavepointInfo {
        id,
        location: location.to_string(),
        is_checkpoint,
        job,
        job_name,
        bytes,
        created_at: created_at.0,
        expires_at: expires_at.map(|at| at.0),
    }
}

/// `GET /savepoints`.
async fn list(State(state): State<RestState>, Tenant(tenant): Tenant) -> Result<Json<SavepointList>, RestError> {
    let _share = state.limits.savepoint_lists.take(tenant.tenant(), tenant.mandate(), 1).await?;
    Ok(Json(SavepointList {
        savepoints: tenant.savepoints().await?.into_iter().map(|stored| info(&tenant, stored)).collect(),
    }))
}

/// `POST /savepoints`.
async fn upload(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    audit: Audit,
    body: Payload,
) -> Result<Json<SavepointInfo>, RestError> {
    let body = body.at_most(tenant.archive_bytes_max(), "ask an admin to raise rest.savepoint-archive.size-max")?;
    let _share = state.limits.archives.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let length = body.length;
    let chunks = futures::stream::try_unfold(body, |mut body| async move {
        Ok::<_, RestError>(body.chunk().await?.map(|chunk| (chunk, body)))
    });
    let stored = tenant.unpack_savepoint(length, Box::pin(chunks)).await?;
    audit.name("savepoint", [&stored.id]);
    Ok(Json(info(&tenant, stored)))
}

/// `GET /savepoints/:id`. Each request packs the archive anew, so it has no ranges.
async fn download(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
) -> Result<Download, RestError> {
    let share = state.limits.archives.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let mut download =
        Download::new(tenant.pack_savepoint(&id).await?, &format!("{id}.zip"), &HeaderMap::new(), share)?;
    download.0.headers_mut().remove(axum::http::header::ACCEPT_RANGES);
    Ok(download)
}

/// `DELETE /savepoints/:id`.
async fn remove(Tenant(tenant): Tenant<TenantNamedJobs>, Path(id): Path<String>) -> Result<Json<Empty>, RestError> {
    tenant.remove_savepoint(&id).await?;
    Ok(Json(Empty {}))
}
