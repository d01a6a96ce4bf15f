//! `/mirrors`: replicas of PostgreSQL databases. A Millrace extension.

mod views;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use millrace_jobmanager::{AcceptedChange, DeclaredName, Mirror, TenantMirrors, mirror_name};
use millrace_rest_api::{
    DeploymentStatus, MirrorChange, MirrorDefinition, MirrorInfo, MirrorList, MirrorResync, MirrorStart,
};
use millrace_types::{Warning, WarningCode};
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::Viewer;
use crate::body::Body;
use crate::client::Client;
use crate::deployments::outcome::{Changed, WaitQuery};
use crate::error::RestError;
use crate::openapi::{delete, get, patch, post};
use crate::path::{Path, Query};
use crate::state::RestState;
use crate::tenant::{Caller, DEVELOPER, OPERATOR, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/mirrors", get(VIEWER, list, "List the mirrors"))
        .api_route("/mirrors/{mirror}", get(VIEWER, status, "Get the status of a mirror"))
        .api_route("/mirrors/{mirror}", post(DEVELOPER, create, "Create a mirror"))
        .api_route("/mirrors/{mirror}", patch(DEVELOPER, alter, "Change some settings of a mirror"))
        .api_route("/mirrors/{mirror}", delete(DEVELOPER, remove, "Remove a mirror and its replication slot"))
        .api_route("/mirrors/{mirror}/stop", post(OPERATOR, stop, "Commit what a mirror has read, and stop it"))
        .api_route("/mirrors/{mirror}/pause", post(OPERATOR, pause, "Pause a mirror: the same as stopping it"))
        .api_route("/mirrors/{mirror}/resume", post(OPERATOR, resume, "Resume a stopped mirror"))
        .api_route("/mirrors/{mirror}/resync", post(DEVELOPER, resync, "Copy some tables of a mirror again"))
}

type Outcome = Result<Changed<MirrorInfo>, RestError>;

#[derive(Deserialize, JsonSchema)]
struct RemovalQuery {
    /// Whether to delete a stopped mirror without contacting its databases. Its replication slot then stays.
    #[serde(default)]
    forget: bool,
}

fn declared(name: &str) -> Result<DeclaredName, RestError> {
    Ok(DeclaredName::of_mirror(&mirror_name(name)?)?)
}

/// `GET /mirrors`.
async fn list(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantMirrors>,
    Caller(user): Caller,
    client: Client,
) -> Result<Json<MirrorList>, RestError> {
    let viewer = Viewer { state: &state, tenant: &tenant, role: user.role, client };
    let mut mirrors = Vec::new();
    for mirror in Box::pin(tenant.mirrors()).await? {
        mirrors.push(viewer.describe(mirror).await);
    }
    Ok(Json(MirrorList { mirrors }))
}

/// `GET /mirrors/:name`.
async fn status(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantMirrors>,
    Caller(user): Caller,
    client: Client,
    Path(name): Path<String>,
) -> Result<Json<MirrorInfo>, RestError> {
    let mirror = Box::pin(tenant.mirror(&declared(&name)?)).await?;
    Ok(Json(Viewer { state: &state, tenant: &tenant, role: user.role, client }.describe(mirror).await))
}

/// `POST /mirrors/:name`.
async fn create(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantMirrors>,
    Caller(user): Caller,
    client: Client,
    Path(name): Path<String>,
    Query(start): Query<MirrorStart>,
    Query(query): Query<WaitQuery>,
    Body(definition): Body<MirrorDefinition>,
) -> Outcome {
    let name = declared(&name)?;
    let change = Box::pin(tenant.create_mirror(&name, &definition, start, &user)).await?;
    outcome(Viewer { state: &state, tenant: &tenant, role: user.role, client }, name, change, &query).await
}

/// `PATCH /mirrors/:name`.
async fn alter(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantMirrors>,
    Caller(user): Caller,
    client: Client,
    Path(name): Path<String>,
    Query(query): Query<WaitQuery>,
    Body(request): Body<MirrorChange>,
) -> Outcome {
    let name = declared(&name)?;
    let change = Box::pin(tenant.alter_mirror(&name, &request, &user)).await?;
    outcome(Viewer { state: &state, tenant: &tenant, role: user.role, client }, name, change, &query).await
}

/// `POST /mirrors/:name/resync`.
async fn resync(
    state: State<RestState>,
    tenant: Tenant<TenantMirrors>,
    user: Caller,
    client: Client,
    name: Path<String>,
    query: Query<WaitQuery>,
    Body(MirrorResync { tables }): Body<MirrorResync>,
) -> Outcome {
    if tables.is_empty() {
        return Err(RestError::bad_request("\"tables\" is empty: name the tables to copy again, or use [\"*\"]"));
    }
    alter(state, tenant, user, client, name, query, Body(MirrorChange { resync: tables, ..MirrorChange::default() }))
        .await
}

/// `POST /mirrors/:name/stop`.
async fn stop(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantMirrors>,
    Caller(user): Caller,
    client: Client,
    Path(name): Path<String>,
    Query(query): Query<WaitQuery>,
) -> Outcome {
    let name = declared(&name)?;
    let change = Box::pin(tenant.stop_mirror(&name, &user)).await?;
    outcome(Viewer { state: &state, tenant: &tenant, role: user.role, client }, name, Some(change), &query).await
}

/// `POST /mirrors/:name/pause`.
async fn pause(
    state: State<RestState>,
    tenant: Tenant<TenantMirrors>,
    user: Caller,
    client: Client,
    name: Path<String>,
    query: Query<WaitQuery>,
) -> Outcome {
    stop(state, tenant, user, client, name, query).await
}

/// `POST /mirrors/:name/resume`.
async fn resume(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantMirrors>,
    Caller(user): Caller,
    client: Client,
    Path(name): Path<String>,
    Query(query): Query<WaitQuery>,
) -> Outcome {
    let name = declared(&name)?;
    let change = Box::pin(tenant.resume_mirror(&name, &user)).await?;
    outcome(Viewer { state: &state, tenant: &tenant, role: user.role, client }, name, change, &query).await
}

/// `DELETE /mirrors/:name`.
async fn remove(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantMirrors>,
    Caller(user): Caller,
    client: Client,
    Path(name): Path<String>,
    Query(removal): Query<RemovalQuery>,
    Query(query): Query<WaitQuery>,
) -> Outcome {
    let name = declared(&name)?;
    let viewer = Viewer { state: &state, tenant: &tenant, role: user.role, client };
    let mirror = Box::pin(tenant.mirror(&name)).await?;
    if removal.forget || mirror.applied_as.is_some() {
        let warnings = Box::pin(tenant.remove_stopped_mirror(&mirror, removal.forget)).await?;
        return Ok(removed(with_removal_warnings(viewer.describe(mirror).await, &warnings)));
    }

    let change = Box::pin(tenant.remove_mirror(&name, &user)).await?;
    let changed = outcome(viewer, name, Some(change), &query).await?;
    if changed.status == DeploymentStatus::Changing {
        return Ok(changed);
    }
    Ok(removed(changed.answer))
}

fn removed(last: MirrorInfo) -> Changed<MirrorInfo> {
    let status = DeploymentStatus::Removed;
    Changed { answer: MirrorInfo { status, savepoint: None, error: None, failure: None, ..last }, status }
}

/// Waits for a change unless the query says otherwise. A change that has failed is an error.
async fn outcome(viewer: Viewer<'_>, name: DeclaredName, change: Option<AcceptedChange>, query: &WaitQuery) -> Outcome {
    let mut accepted = None;
    let mut warnings = Vec::new();
    if let Some(mut change) = change {
        query.wait_for(&mut change).await;
        if let Some((ended, Some(error))) = &change.declaration.concluded
            && change.id == Some(*ended)
        {
            let error = viewer.client.advise(error, change.declaration.remedies);
            let text = format!("The change of the mirror {} has failed: {error}", name.name);
            return Err(RestError::new(StatusCode::UNPROCESSABLE_ENTITY, text));
        }
        warnings = std::mem::take(&mut change.declaration.removal_warnings);
        accepted = Mirror::of(name.clone(), change.declaration)?;
    }

    let mirror = match accepted {
        Some(mirror) => mirror,
        None => Box::pin(viewer.tenant.mirror(&name)).await?,
    };
    let answer = with_removal_warnings(viewer.describe(mirror).await, &warnings);
    Ok(Changed { status: answer.status, answer })
}

fn with_removal_warnings(mut answer: MirrorInfo, texts: &[String]) -> MirrorInfo {
    let warnings: Vec<Warning> = texts.iter().map(|text| WarningCode::SlotNotDropped.warning(text)).collect();
    answer.warnings.extend(Warning::texts(&warnings));
    answer.warning_codes.extend(Warning::codes(&warnings));
    answer
}
