//! `/secrets`: a Millrace extension. No route returns a value.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{TenantNamedJobs, TenantSecrets};
use millrace_metadata_core::limits::SECRET_BYTES_MAX;
use millrace_rest_api::{DeploymentName, Empty, SecretInfo, SecretList, SecretStored};

use crate::error::RestError;
use crate::openapi::{delete, get, put};
use crate::path::Path;
use crate::payload::Payload;
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/secrets", get(VIEWER, list, "List the names of the secrets"))
        .api_route("/secrets/{secret}", put(DEVELOPER, set, "Set a secret's value"))
        .api_route("/secrets/{secret}", delete(DEVELOPER, remove, "Remove a secret"))
}

/// `GET /secrets`.
async fn list(Tenant(tenant): Tenant<TenantSecrets>) -> Json<SecretList> {
    let secrets = tenant.secrets().into_iter().map(|(name, at)| SecretInfo { name, updated_at: at.0 });
    Json(SecretList { secrets: secrets.collect(), enabled: tenant.stores_secrets() })
}

/// `PUT /secrets/:secret`.
async fn set(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantSecrets>,
    Tenant(named_jobs): Tenant<TenantNamedJobs>,
    Path(name): Path<String>,
    body: Payload,
) -> Result<Json<SecretStored>, RestError> {
    let body = body.at_most(SECRET_BYTES_MAX as u64, "use a shorter secret")?;
    let (value, _memory) = body.whole(&state.limits.body_bytes, tenant.tenant(), tenant.mandate()).await?;
    if matches!(&value[..], b"" | b"\n" | b"\r\n") {
        return Err(RestError::bad_request("The body is empty: send the secret's value, or DELETE the secret"));
    }
    tenant.set_secret(&name, &value).await?;

    let outdated = named_jobs.deployments_with_outdated(&name).into_iter();
    let names = outdated.map(|name| DeploymentName { owner: name.stated_owner().map(str::to_owned), name: name.name });
    Ok(Json(SecretStored { outdated_deployments: names.collect() }))
}

/// `DELETE /secrets/:secret`.
async fn remove(Tenant(tenant): Tenant<TenantSecrets>, Path(name): Path<String>) -> Result<Json<Empty>, RestError> {
    tenant.remove_secret(&name).await?;
    Ok(Json(Empty {}))
}
