//! `/declarations`: jobs that the cluster keeps at a declared version. A Millrace extension.

use aide::axum::ApiRouter;
use axum::Json;
use millrace_job_core::declared::{Declaration, End, Version};
use millrace_jobmanager::TenantNamedJobs;
use millrace_rest_api::{DeclarationPlan, DeclarationRequest, DeclaredJob, DeclaredJobs, DeclaredVersion, Empty};
use millrace_types::{JobStatus, Warning};

use crate::body::Body;
use crate::client::Client;
use crate::error::RestError;
use crate::openapi::{delete, get, post, put};
use crate::path::Path;
use crate::state::RestState;
use crate::tenant::{Caller, DEVELOPER, Tenant, VIEWER};

pub(super) fn routes() -> ApiRouter<RestState> {
    const JOB: &str = "/declarations/{owner}/{declared}";
    ApiRouter::new()
        .api_route("/declarations/{owner}", get(VIEWER, list, "List the declared jobs of an owner"))
        .api_route(JOB, get(VIEWER, one, "Get a declared job"))
        .api_route(JOB, put(DEVELOPER, declare, "Start, upgrade or stop a declared job"))
        .api_route(JOB, delete(DEVELOPER, forget, "Remove the declaration of a job that has ended"))
        .api_route(
            "/declarations/{owner}/{declared}/preview",
            post(VIEWER, preview, "Preview a change to a declared job"),
        )
}

type Answer<T> = Result<Json<T>, RestError>;
type Named = Path<(String, String)>;

fn version_of(stated: DeclaredVersion) -> Result<Version, RestError> {
    let content = stated.content.map(|digest| digest.parse()).transpose();
    Ok(Version {
        bundle: stated.jar_id,
        content: content.map_err(|_| RestError::bad_request("content must be 64 hexadecimal digits"))?,
        rebinds: stated.rebind,
        args: stated.program_args_list,
        env: stated.env,
        parallelism: stated.parallelism,
        options: stated.flink_configuration,
        generation: stated.generation,
        start_from: stated.start_from,
        allow_non_restored_state: stated.allow_non_restored_state,
        timeout_ms: stated.timeout_ms,
        definition: None,
        deployed_at: None,
    })
}

fn described(client: Client, tenant: &TenantNamedJobs, name: String, declaration: Declaration) -> DeclaredJob {
    let run = declaration.current.as_ref();
    let (status, state) = match run.map(|run| (run.job, &run.end)) {
        Some((job, None)) => (tenant.dispatcher().job(job).ok().map(|job| job.view.status), None),
        Some((_, Some(End::Interrupted { status, state }))) => (Some(*status), state.clone()),
        Some((_, Some(End::Completed))) => (Some(JobStatus::Finished), None),
        Some((_, Some(End::Unknown))) | None => (None, None),
    };
    let error = client.error_of(&declaration);
    DeclaredJob {
        name,
        job_id: run.map(|run| run.job.to_string()),
        jar_id: run.map(|run| run.version.bundle.clone()),
        status,
        state,
        change: declaration.change.map(|change| change.id.to_string()),
        last_change: declaration.concluded.map(|(id, _)| id.to_string()),
        error,
        unverified: declaration.unverified,
        warnings: Vec::new(),
        warning_codes: Vec::new(),
    }
}

/// `GET /declarations/:owner`.
async fn list(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    client: Client,
    Path(owner): Path<String>,
) -> Answer<DeclaredJobs> {
    let jobs = tenant.declarations(&owner).await?.into_iter();
    Ok(Json(DeclaredJobs {
        jobs: jobs.map(|(name, declaration)| described(client, &tenant, name, declaration)).collect(),
    }))
}

/// `GET /declarations/:owner/:name`.
async fn one(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    client: Client,
    Path((owner, name)): Named,
) -> Answer<DeclaredJob> {
    let declaration = tenant.declaration(&owner, &name).await?;
    if declaration.is_empty() {
        return Err(RestError::not_found(format!("{owner} has declared no job {name}")));
    }

    let running = declaration.running().map(|run| run.job);
    let last_change = declaration.concluded.as_ref().map(|(id, _)| *id);
    let mut warnings = Vec::new();
    // Clients poll during a change, and the warnings cost a read of the bundle.
    if let Some(job) = running.filter(|_| declaration.change.is_none()) {
        warnings = tenant.dispatcher().warnings_after_change(job, last_change).await.unwrap_or_default();
    }
    Ok(Json(DeclaredJob {
        warnings: Warning::texts(&warnings),
        warning_codes: Warning::codes(&warnings),
        ..described(client, &tenant, name, declaration)
    }))
}

/// `PUT /declarations/:owner/:name`.
async fn declare(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Caller(user): Caller,
    client: Client,
    Path((owner, name)): Named,
    Body(request): Body<DeclarationRequest>,
) -> Answer<DeclaredJob> {
    let change = tenant.declare(&owner, &name, request.version.map(version_of).transpose()?, &user).await?;
    let declaration = tenant.declaration(&owner, &name).await?;
    Ok(Json(DeclaredJob {
        change: change.id.map(|id| id.to_string()),
        warnings: Warning::texts(&change.warnings),
        warning_codes: Warning::codes(&change.warnings),
        ..described(client, &tenant, name, declaration)
    }))
}

/// `DELETE /declarations/:owner/:name`.
async fn forget(Tenant(tenant): Tenant<TenantNamedJobs>, Path((owner, name)): Named) -> Answer<Empty> {
    tenant.forget_declaration(&owner, &name).await?;
    Ok(Json(Empty {}))
}

/// `POST /declarations/:owner/:name/preview`.
async fn preview(
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Path((owner, name)): Named,
    Body(request): Body<DeclarationRequest>,
) -> Answer<DeclarationPlan> {
    let version = request.version.map(version_of).transpose()?;
    let plan = tenant.preview(&owner, &name, version.as_ref()).await?;
    Ok(Json(DeclarationPlan { action: plan.action.name().to_owned(), differences: plan.differences, from: plan.from }))
}
