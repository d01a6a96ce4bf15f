//! `/runtimes`: the cluster's interpreters for Python and JavaScript, a Millrace extension.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::{DefaultBodyLimit, State};
use millrace_rest_api::{RuntimeInfo, RuntimeList};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::audit::Audit;
use crate::error::RestError;
use crate::form::Form;
use crate::openapi::{get, post};
use crate::path::{Path, Query};
use crate::state::RestState;
use crate::tenant::{ADMIN, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new().api_route("/runtimes", get(VIEWER, list, "List the runtimes for Python and JavaScript")).api_route(
        "/runtimes/{language}",
        // The handler has the limits.
        post(ADMIN, install, "Install the current runtime of a language").layer(DefaultBodyLimit::disable()),
    )
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", default)]
struct InstallQuery {
    /// The release that has built the runtime, such as `0.6`. Defaults to the JobManager's release.
    sdk_version: Option<String>,
}

/// `GET /runtimes`.
async fn list(State(state): State<RestState>) -> Result<Json<RuntimeList>, RestError> {
    Ok(Json(RuntimeList { runtimes: state.services.dispatcher.runtimes().await? }))
}

/// `POST /runtimes/:language`: a multipart form with the runtime's component.
async fn install(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    audit: Audit,
    Path(language): Path<String>,
    Query(query): Query<InstallQuery>,
    form: Form,
) -> Result<Json<RuntimeInfo>, RestError> {
    let upload = state.uploads.receive(tenant.tenant(), tenant.mandate(), None, form).await?;
    if !upload.content.attached.is_empty() {
        return Err(RestError::bad_request("The upload has several files: send only the runtime's component"));
    }

    let dispatcher = &state.services.dispatcher;
    let runtime = dispatcher.install_runtime(&language, query.sdk_version.as_deref(), upload.content.bytes).await?;
    audit.name("runtime", [&runtime.digest]);
    Ok(Json(runtime))
}
