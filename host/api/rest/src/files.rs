//! `/files`: the tenant's own folder, a Millrace extension.

use aide::axum::ApiRouter;
use aide::generate::GenContext;
use aide::openapi::{Operation, Response as Described};
use aide::{OperationOutput, UseApi};
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use millrace_jobmanager::{FileEntry, ListOptions, OpenedPath, TenantFiles};
use millrace_rest_api::{Empty, FileInfo, FileList};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::answer;
use crate::download::Download;
use crate::error::RestError;
use crate::openapi::{delete, get, put};
use crate::path::{Path, Query};
use crate::payload::Payload;
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    let own_folder = || get(VIEWER, list, "List the tenant's directory");
    ApiRouter::new()
        .api_route("/files", own_folder())
        .route("/files/", own_folder())
        .api_route("/files/{*path}", get(VIEWER, read, "Download a file, or list a directory"))
        .api_route("/files/{*path}", put(DEVELOPER, write, "Upload a file"))
        .api_route("/files/{*path}", delete(DEVELOPER, remove, "Delete a file or a directory"))
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ListQuery {
    /// Lists the files at any depth, instead of the folder's own entries.
    recursive: bool,
    /// Also lists names that begin with a dot.
    hidden: bool,
    /// Lists only paths after this one.
    after: String,
}

/// A file's content, or a folder's entries.
struct FileOrList(Response);

impl IntoResponse for FileOrList {
    fn into_response(self) -> Response {
        self.0
    }
}

impl OperationOutput for FileOrList {
    type Inner = FileList;

    fn inferred_responses(context: &mut GenContext, operation: &mut Operation) -> Vec<(Option<u16>, Described)> {
        let file = Download::inferred_responses(context, operation);
        answer::either(file, Json::<FileList>::inferred_responses(context, operation))
    }
}

fn info(FileEntry { path, is_folder, bytes, modified_at }: FileEntry) -> FileInfo {
    FileInfo { path, is_folder, bytes, modified_at: modified_at.0 }
}

/// `GET /files`.
async fn list(
    state: State<RestState>,
    tenant: Tenant<TenantFiles>,
    query: Query<ListQuery>,
) -> Result<UseApi<FileOrList, Json<FileList>>, RestError> {
    read(state, tenant, HeaderMap::new(), Path(String::new()), query).await.map(UseApi::from)
}

/// `GET /files/*path`.
async fn read(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantFiles>,
    headers: HeaderMap,
    Path(path): Path<String>,
    Query(ListQuery { recursive, hidden, after }): Query<ListQuery>,
) -> Result<FileOrList, RestError> {
    let share = state.limits.file_transfers.take(tenant.tenant(), tenant.mandate(), 1).await?;
    Ok(FileOrList(match tenant.open_path(&path, ListOptions { recursive, hidden, after }).await? {
        OpenedPath::File(file) => Download::new(file, path.rsplit('/').next().unwrap_or_default(), &headers, share)?.0,
        OpenedPath::Folder(listing) => {
            Json(FileList { files: listing.entries.into_iter().map(info).collect(), more: listing.more })
                .into_response()
        }
    }))
}

/// `PUT /files/*path`.
async fn write(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantFiles>,
    Path(path): Path<String>,
    mut body: Payload,
) -> Result<Json<FileInfo>, RestError> {
    let _share = state.limits.file_transfers.take(tenant.tenant(), tenant.mandate(), 1).await?;
    let mut upload = tenant.begin_upload(&path, body.length).await?;
    while let Some(chunk) = body.chunk().await? {
        upload.write(&chunk).await?;
    }
    Ok(Json(info(upload.finish().await?)))
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RemoveQuery {
    /// Deletes a folder with all that it has.
    recursive: bool,
}

/// `DELETE /files/*path`.
async fn remove(
    Tenant(tenant): Tenant<TenantFiles>,
    Path(path): Path<String>,
    Query(query): Query<RemoveQuery>,
) -> Result<Json<Empty>, RestError> {
    tenant.delete_path(&path, query.recursive).await?;
    Ok(Json(Empty {}))
}
