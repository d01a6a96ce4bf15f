//! Logs and failures that outlive their jobs. Millrace extensions.

use std::cmp::Reverse;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager::TenantNamedJobs;
use millrace_metadata_core::FailureRecord;
use millrace_rest_api::{ClusterFailures, DeploymentLog, JobFailure};
use millrace_types::TenantId;

use crate::deployment_name::Named;
use crate::error::RestError;
use crate::openapi::get;
use crate::paging::PageQuery;
use crate::path::Query;
use crate::state::RestState;
use crate::tenant::{ADMIN, Tenant, VIEWER};

/// Number of the cluster's failures that are listed unless the client sets a limit.
const FAILURES_LISTED: usize = 100;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/deployments/{deployment}/logs", get(VIEWER, of_deployment, "Get a named job's log and failures"))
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
    Tenant(tenant): Tenant,
    Tenant(named_jobs): Tenant<TenantNamedJobs>,
    Named(name): Named,
) -> Result<Json<DeploymentLog>, RestError> {
    let log = tenant.log_of_name(&name).await?;
    let failures = tenant.failures_of_name(&name);
    if log.is_empty() && failures.is_empty() {
        // A misspelt name must not look like a quiet job.
        named_jobs.deployment(&name).await?;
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
