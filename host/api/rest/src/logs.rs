//! Logs and failures that outlive their jobs. Millrace extensions.

use std::cmp::Reverse;
use std::time::Duration;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_job_core::declared::Declaration;
use millrace_jobmanager::{DeclaredName, DispatcherError, TenantMirrors, TenantNamedJobs, mirror_name};
use millrace_metadata_core::FailureRecord;
use millrace_rest_api::{ClusterFailures, DeploymentLog, JobFailure};
use millrace_types::TenantId;

use crate::deployment_name::Named;
use crate::error::RestError;
use crate::openapi::get;
use crate::paging::PageQuery;
use crate::path::{Path, Query};
use crate::state::RestState;
use crate::tenant::{ADMIN, Tenant, VIEWER};

/// Number of the cluster's failures that are listed unless the client sets a limit.
const FAILURES_LISTED: usize = 100;

/// How long a reader of a log waits for the declaration, which says when the name was last taken.
const DECLARATION_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/deployments/{deployment}/logs", get(VIEWER, of_deployment, "Get a named job's log and failures"))
        .api_route("/mirrors/{mirror}/logs", get(VIEWER, of_mirror, "Get a mirror's log and failures"))
        .api_route("/cluster/failures", get(ADMIN, all_failures, "List the recent failures of all tenants' jobs"))
}

fn described(tenant: &TenantId, failure: &FailureRecord) -> JobFailure {
    JobFailure {
        tenant: tenant.to_string(),
        jid: failure.job.to_string(),
        job_name: failure.job_name.clone(),
        code: failure.kind.code().to_owned(),
        message: failure.message.clone(),
        timestamp: failure.at.0,
    }
}

/// `GET /deployments/:deployment/logs`.
async fn of_deployment(
    Tenant(named_jobs): Tenant<TenantNamedJobs>,
    Named(name): Named,
) -> Result<Json<DeploymentLog>, RestError> {
    of_name(&named_jobs, &name, in_time(named_jobs.deployment(&name)).await).await
}

/// `GET /mirrors/:mirror/logs`.
async fn of_mirror(
    Tenant(mirrors): Tenant<TenantMirrors>,
    Path(name): Path<String>,
) -> Result<Json<DeploymentLog>, RestError> {
    let name = DeclaredName::of_mirror(&mirror_name(&name)?)?;
    let mirror = in_time(Box::pin(mirrors.mirror(&name))).await;
    let name = mirror.as_ref().ok().and_then(|mirror| mirror.applied_as.clone()).unwrap_or(name);
    of_name(mirrors.named_jobs(), &name, mirror.map(|mirror| mirror.declaration)).await
}

async fn in_time<T>(reading: impl Future<Output = Result<T, DispatcherError>>) -> Result<T, DispatcherError> {
    let late = |_| Err(DispatcherError::Unavailable("the storage did not answer in time: try again".to_owned()));
    tokio::time::timeout(DECLARATION_TIMEOUT, reading).await.unwrap_or_else(late)
}

/// A log stays readable after its name is removed, until that name is used again. It also outlasts a storage outage.
async fn of_name(
    named_jobs: &TenantNamedJobs,
    name: &DeclaredName,
    declaration: Result<Declaration, DispatcherError>,
) -> Result<Json<DeploymentLog>, RestError> {
    let tenant = named_jobs.dispatcher();
    let since = declaration.as_ref().ok().and_then(|declaration| declaration.history.began_at).unwrap_or_default();
    let log = tenant.log_of_name(name, since).await?;
    let failures = tenant.failures_of_name(name, since);
    if log.is_empty() && failures.is_empty() {
        // A misspelt name must not look like a quiet job.
        declaration?;
    }

    let failures = failures.iter().map(|failure| described(tenant.tenant(), failure)).collect();
    Ok(Json(DeploymentLog { log, failures }))
}

/// `GET /cluster/failures`.
async fn all_failures(State(state): State<RestState>, Query(mut query): Query<PageQuery>) -> Json<ClusterFailures> {
    let tenants = state.services.tenants.all();
    let mut failures = Vec::new();
    for (tenant, record) in &tenants {
        failures.extend(record.failures.iter().map(|failure| (tenant, failure)));
    }
    failures.sort_by_key(|(_, failure)| Reverse(failure.at));

    query.limit.get_or_insert(FAILURES_LISTED);
    let (page, _) = query.select(failures, |(tenant, _)| tenant);
    Json(ClusterFailures { failures: page.into_iter().map(|(tenant, failure)| described(tenant, failure)).collect() })
}
