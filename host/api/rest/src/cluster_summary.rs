//! Summarises all tenants for the operator.

use std::cmp::Reverse;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_jobmanager::{Mandate, now};
use millrace_metadata_core::TenantUsage;
use millrace_rest_api::{ClusterSummary, DeploymentStatus, TenantLoad};
use millrace_types::{TenantId, Usage};

use crate::client::Client;
use crate::deployments::listing::of_tenants;
use crate::error::RestError;
use crate::openapi::get;
use crate::state::RestState;
use crate::tenant::ADMIN;
use crate::usage::amounts;

const UNHEALTHY_MAX: usize = 25;
const HEAVIEST_MAX: usize = 10;

/// Usage is kept by day. With the day before, the ranking does not start empty at midnight.
const LOAD_PERIOD_MS: u64 = 2 * 86_400_000;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new().api_route("/cluster/summary", get(ADMIN, summary, "Get the health and load of all tenants"))
}

/// `GET /cluster/summary`.
async fn summary(State(state): State<RestState>, client: Client) -> Result<Json<ClusterSummary>, RestError> {
    let tenants = state.services.tenants.all();
    let mut loads = Vec::new();
    for (tenant, record) in &tenants {
        let jobs = state.services.dispatcher.as_tenant(tenant.clone(), &Mandate::READ_ONLY).job_records();
        let unfinished = jobs.iter().filter(|job| !job.status.is_terminal()).count();
        loads.push((tenant.clone(), unfinished, recent_usage(&record.usage)));
    }

    let mut unhealthy = of_tenants(&state, client, tenants.into_keys().collect(), true).await?;
    unhealthy.sort_by_key(|found| found.deployment.status == DeploymentStatus::Failed);
    let unchecked = unhealthy.len().saturating_sub(UNHEALTHY_MAX);
    unhealthy.truncate(UNHEALTHY_MAX);

    let jobs = loads.iter().map(|(_, jobs, _)| jobs).sum();
    Ok(Json(ClusterSummary { tenants: loads.len(), jobs, unhealthy, unchecked, heaviest: heaviest(loads) }))
}

fn recent_usage(usage: &TenantUsage) -> Usage {
    let now = now();
    let days = usage.recent_days(now).filter(|(start, _)| now.since_ms(*start) < LOAD_PERIOD_MS);
    days.flat_map(|(_, names)| names).map(|(_, used)| *used).sum()
}

fn heaviest(mut loads: Vec<(TenantId, usize, Usage)>) -> Vec<TenantLoad> {
    loads.retain(|(_, jobs, used)| *jobs > 0 || *used != Usage::default());
    loads.sort_by_key(|(_, jobs, used)| Reverse((used.processor_us.saturating_add(used.host_processor_us), *jobs)));

    let described = |(tenant, jobs, used): (TenantId, usize, Usage)| TenantLoad {
        tenant: tenant.to_string(),
        jobs,
        used: amounts(used),
    };
    loads.into_iter().take(HEAVIEST_MAX).map(described).collect()
}
