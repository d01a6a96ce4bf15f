//! Lists the named jobs of one tenant, or of all.

use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{Scoped, TenantNamedJobs};
use millrace_rest_api::{ClusterDeployments, DeploymentInfo, DeploymentList, TenantDeployment};
use millrace_types::TenantId;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{health, views};
use crate::client::Client;
use crate::deployment_name::OwnerQuery;
use crate::error::RestError;
use crate::path::Query;
use crate::state::RestState;
use crate::tenant::Tenant;

/// Number of tenants on a page.
const TENANTS_PER_PAGE: usize = 100;

#[derive(Deserialize, JsonSchema)]
pub(super) struct HealthQuery {
    /// Whether to list only those that are restarting, have failed, wait for slots or have warnings.
    #[serde(default)]
    unhealthy: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct AfterQuery {
    /// Only include tenants whose names sort after this one: the `next` of the previous page.
    #[serde(default)]
    after: String,
}

async fn described(
    state: &RestState,
    client: Client,
    tenant: &TenantNamedJobs,
    owner: Option<&str>,
    only_unhealthy: bool,
) -> Result<Vec<DeploymentInfo>, RestError> {
    let found = tenant.deployments(owner).await?;
    if found.is_empty() {
        return Ok(Vec::new());
    }

    let stats = state.services.dispatcher.recent_stats().await;
    let mut deployments = Vec::new();
    for (name, declaration) in found {
        let warnings = health::of_deployment(state, tenant, &declaration, &stats).await;
        deployments.push(views::deployment(client, tenant, &name, &declaration, &warnings, &stats));
    }

    deployments.retain(|info| !only_unhealthy || info.is_unhealthy());
    Ok(deployments)
}

/// `GET /deployments`.
pub(super) async fn of_tenant(
    State(state): State<RestState>,
    client: Client,
    Tenant(tenant): Tenant<TenantNamedJobs>,
    Query(query): Query<OwnerQuery>,
    Query(filter): Query<HealthQuery>,
) -> Result<Json<DeploymentList>, RestError> {
    Ok(Json(DeploymentList {
        deployments: described(&state, client, &tenant, query.owner.as_deref(), filter.unhealthy).await?,
    }))
}

/// `GET /cluster/deployments`.
pub(super) async fn of_cluster(
    State(state): State<RestState>,
    client: Client,
    Query(filter): Query<HealthQuery>,
    Query(page): Query<AfterQuery>,
) -> Result<Json<ClusterDeployments>, RestError> {
    let later = state.services.tenants.all().into_keys().filter(|tenant| *tenant.as_str() > *page.after);
    let tenants: Vec<TenantId> = later.take(TENANTS_PER_PAGE).collect();
    let next = tenants.last().filter(|_| tenants.len() == TENANTS_PER_PAGE).map(TenantId::to_string);

    Ok(Json(ClusterDeployments { deployments: of_tenants(&state, client, tenants, filter.unhealthy).await?, next }))
}

pub(crate) async fn of_tenants(
    state: &RestState,
    client: Client,
    tenants: Vec<TenantId>,
    only_unhealthy: bool,
) -> Result<Vec<TenantDeployment>, RestError> {
    let mut deployments = Vec::new();
    for tenant in tenants {
        let named_jobs = Scoped::read_only(&state.services.named_jobs, &tenant);
        for deployment in described(state, client, &named_jobs, None, only_unhealthy).await? {
            deployments.push(TenantDeployment { tenant: tenant.to_string(), deployment });
        }
        // Checkpoints and heartbeats need this thread too.
        tokio::task::consume_budget().await;
    }
    Ok(deployments)
}
