//! `/deployments`: named jobs with a history of versions. A Millrace extension.

pub(crate) mod health;
pub(crate) mod listing;
pub(crate) mod outcome;
pub(crate) mod views;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::{DefaultBodyLimit, State};
use millrace_job_core::declared::{Entry, Goal, History, VERSIONS_KEPT};
use millrace_jobmanager::TenantNamedJobs;
use millrace_rest_api::{
    DeploymentInfo, DeploymentVersion, DeploymentVersions, RollbackRequest, VersionCode, VersionOutcome,
};
use millrace_types::Warning;

use self::outcome::{Changed, WaitQuery};
use crate::audit::Audit;
use crate::body::Body;
use crate::client::Client;
use crate::deployment_name::Named;
use crate::error::RestError;
use crate::openapi::{delete, get, post};
use crate::path::{Path, Query, path_parameter};
use crate::state::RestState;
use crate::tenant::{ADMIN, Caller, DEVELOPER, OPERATOR, Tenant, VIEWER};
use crate::version_form::VersionForm;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/deployments", get(VIEWER, listing::of_tenant, "List the named jobs"))
        .api_route("/cluster/deployments", get(ADMIN, listing::of_cluster, "List the named jobs of all tenants"))
        .api_route("/deployments/{deployment}", get(VIEWER, details, "Get a named job"))
        .api_route(
            "/deployments/{deployment}",
            // The form has the limits.
            post(DEVELOPER, deploy, "Create or upgrade a named job").layer(DefaultBodyLimit::disable()),
        )
        .api_route("/deployments/{deployment}", delete(DEVELOPER, remove, "Stop a named job and forget its name"))
        .api_route("/deployments/{deployment}/versions", get(VIEWER, versions, "List the versions of a named job"))
        .api_route("/deployments/{deployment}/versions/{version}", get(VIEWER, version, "Get a version of a named job"))
        .api_route("/deployments/{deployment}/versions/{version}/code", get(DEVELOPER, code, "Get a version's files"))
        .api_route("/deployments/{deployment}/rollback", post(DEVELOPER, rollback, "Return to an earlier version"))
        .api_route("/deployments/{deployment}/pause", post(OPERATOR, pause, "Stop a named job with a savepoint"))
        .api_route("/deployments/{deployment}/resume", post(OPERATOR, resume, "Resume a named job from its state"))
}

type Answer<T> = Result<Json<T>, RestError>;

/// `GET /deployments/:name`.
async fn details(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    client: Client,
    Named(name): Named,
) -> Answer<DeploymentInfo> {
    let declaration = tenant.deployment(&name).await?;
    let stats = state.services.dispatcher.recent_stats().await;

    let warnings = health::of_deployment(&state, &tenant, &declaration, &stats).await;
    Ok(Json(views::deployment(client, &tenant, &name, &declaration, &warnings, &stats)))
}

/// `GET /deployments/:name/versions`.
async fn versions(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    client: Client,
    Named(name): Named,
) -> Answer<DeploymentVersions> {
    let history = tenant.deployment_with_history(&name).await?.history;
    let versions =
        history.entries.iter().rev().map(|entry| views::version(client, &tenant, &history, entry, user.role));
    Ok(Json(DeploymentVersions { versions: versions.collect() }))
}

/// `GET /deployments/:name/versions/:version`.
async fn version(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    client: Client,
    Named(name): Named,
    Path((_, number)): Path<(String, String)>,
) -> Answer<DeploymentVersion> {
    let number: u32 = path_parameter("version", &number)?;
    let declaration = tenant.deployment_with_history(&name).await?;
    let history = &declaration.history;
    let entry = entry_of(history, &name.name, number)?;

    let mut version = views::version(client, &tenant, history, entry, user.role);
    if version.outcome == VersionOutcome::Pending {
        // Clients poll this, and the rest costs reads of the bundle.
        return Ok(Json(version));
    }

    let dispatcher = tenant.dispatcher();
    version.files = dispatcher.files_of(&entry.version.bundle).await.ok();
    if let Some(run) = declaration.running().filter(|_| version.current) {
        let warnings = dispatcher.warnings_after_change(run.job, entry.change).await.unwrap_or_default();
        version.warnings = client.warnings(&warnings);
        version.warning_codes = Warning::codes(&warnings);
    }
    Ok(Json(version))
}

/// `GET /deployments/:name/versions/:version/code`.
async fn code(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Named(name): Named,
    Path((_, number)): Path<(String, String)>,
) -> Answer<VersionCode> {
    let number: u32 = path_parameter("version", &number)?;
    let history = tenant.deployment_with_history(&name).await?.history;
    let upload = &entry_of(&history, &name.name, number)?.version.bundle;

    let dispatcher = tenant.dispatcher();
    if dispatcher.bundle(upload).is_err() {
        return Err(RestError::not_found(format!("The upload of version {number} of {} was deleted", name.name)));
    }

    let _share = state.limits.code_readers.take(dispatcher.tenant(), dispatcher.mandate(), 1).await?;
    Ok(Json(dispatcher.code_of(upload).await?))
}

fn entry_of<'a>(history: &'a History, name: &str, number: u32) -> Result<&'a Entry, RestError> {
    history.entry(number).ok_or_else(|| {
        RestError::not_found(format!("{name} has no version {number}: at most {VERSIONS_KEPT} versions are kept"))
    })
}

/// `POST /deployments/:name`.
async fn deploy(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    audit: Audit,
    client: Client,
    Named(name): Named,
    Query(query): Query<WaitQuery>,
    form: VersionForm,
) -> Result<Changed, RestError> {
    let sent = form.receive(&state, &tenant.dispatcher()).await?;
    let (mut change, warnings) = Box::pin(tenant.deploy(&name, sent.code, sent.settings, &user)).await?;
    // Other uploads need not wait for the outcome.
    drop(sent.permit);
    audit.name("bundle", change.declaration.history.pending().map(|entry| &entry.version.bundle));

    change.warnings.extend(warnings);
    Changed::of(&state, client, &tenant, &name, change, query).await
}

/// `POST /deployments/:name/rollback`.
async fn rollback(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    client: Client,
    Named(name): Named,
    Query(query): Query<WaitQuery>,
    Body(request): Body<RollbackRequest>,
) -> Result<Changed, RestError> {
    let allow_non_restored_state = request.allow_non_restored_state.unwrap_or(false);
    let goal = Goal::RollBack { number: request.version, allow_non_restored_state };
    let change = tenant.change_deployment(&name, goal, &user).await?;
    Changed::of(&state, client, &tenant, &name, change, query).await
}

/// `POST /deployments/:name/pause`.
async fn pause(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    client: Client,
    Named(name): Named,
    Query(query): Query<WaitQuery>,
) -> Result<Changed, RestError> {
    let change = tenant.change_deployment(&name, Goal::Pause, &user).await?;
    Changed::of(&state, client, &tenant, &name, change, query).await
}

/// `POST /deployments/:name/resume`.
async fn resume(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    client: Client,
    Named(name): Named,
    Query(query): Query<WaitQuery>,
) -> Result<Changed, RestError> {
    let change = tenant.change_deployment(&name, Goal::Resume, &user).await?;
    Changed::of(&state, client, &tenant, &name, change, query).await
}

/// `DELETE /deployments/:name`.
async fn remove(
    State(state): State<RestState>,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    client: Client,
    Named(name): Named,
    Query(query): Query<WaitQuery>,
) -> Result<Changed, RestError> {
    let change = tenant.change_deployment(&name, Goal::Remove, &user).await?;
    Changed::of(&state, client, &tenant, &name, change, query).await
}
