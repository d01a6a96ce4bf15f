//! Summarises all tenants for the operator.
//!
//! A dashboard polls this. So the jobs say which names may be unhealthy, and only a few of those are described.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use futures::{StreamExt, TryStreamExt, stream};
use millrace_jobmanager::{ClusterStats, DeclaredName, DispatcherError, JobInfo, Scoped, TenantNamedJobs, now};
use millrace_metadata_core::TenantUsage;
use millrace_rest_api::{ClusterSummary, TenantDeployment, TenantLoad};
use millrace_types::{Failure, JobStatus, TenantId, Timestamp, Usage};

use crate::client::Client;
use crate::deployments::{health, views};
use crate::error::RestError;
use crate::openapi::get;
use crate::state::RestState;
use crate::tenant::ADMIN;
use crate::usage::amounts;

/// Maximum number of named jobs that one request describes.
const READS_MAX: usize = 25;

/// Number of named jobs that are read at once.
const READS_AT_ONCE: usize = 8;

const HEAVIEST_MAX: usize = 10;

/// Usage is kept by day. With the day before, the ranking does not start empty at midnight.
const LOAD_PERIOD_MS: u64 = 2 * 86_400_000;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new().api_route("/cluster/summary", get(ADMIN, summary, "Get the health and load of all tenants"))
}

/// A named job whose newest job looks unhealthy. Only its declaration tells whether it was since paused or removed.
struct Suspect {
    tenant: TenantId,
    name: DeclaredName,
    has_ended: bool,
    submitted_at: Timestamp,
}

/// `GET /cluster/summary`.
async fn summary(State(state): State<RestState>, client: Client) -> Result<Json<ClusterSummary>, RestError> {
    let stats = state.services.dispatcher.recent_stats().await;
    let mut suspects = Vec::new();
    let mut loads = Vec::new();
    for (tenant, record) in state.services.tenants.all() {
        // Checkpoints and heartbeats need this thread too.
        tokio::task::consume_budget().await;

        let named_jobs = Scoped::read_only(&state.services.named_jobs, &tenant);
        suspects.extend(suspects_of(&state, &named_jobs, &stats).await);

        let jobs = named_jobs.dispatcher().job_records().iter().filter(|job| !job.status.is_terminal()).count();
        loads.push((tenant, jobs, recent_usage(&record.usage)));
    }

    suspects.sort_by_key(|suspect| (suspect.has_ended, Reverse(suspect.submitted_at)));
    let unchecked = suspects.len().saturating_sub(READS_MAX);
    let reads = stream::iter(suspects).take(READS_MAX).map(|suspect| confirm(&state, client, suspect, &stats));
    let confirmed: Vec<_> = reads.buffered(READS_AT_ONCE).try_collect().await?;

    Ok(Json(ClusterSummary {
        tenants: loads.len(),
        jobs: loads.iter().map(|(_, jobs, _)| jobs).sum(),
        unhealthy: confirmed.into_iter().flatten().collect(),
        unchecked,
        heaviest: heaviest(loads),
    }))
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

async fn suspects_of(state: &RestState, tenant: &TenantNamedJobs, stats: &ClusterStats) -> Vec<Suspect> {
    let dispatcher = tenant.dispatcher();
    let mut records = dispatcher.job_records();
    records.sort_by_key(|record| Reverse(record.submission.submitted_at));

    let mut seen = BTreeSet::new();
    let mut suspects = Vec::new();
    for record in records {
        let Some(name) = DeclaredName::of_job(&record.submission) else { continue };
        if !name.rules().is_listed_as_deployment || !seen.insert(name.clone()) {
            continue;
        }

        if let Ok(job) = dispatcher.job(record.submission.id)
            && looks_unhealthy(state, tenant, &job, stats).await
        {
            suspects.push(Suspect {
                tenant: dispatcher.tenant().clone(),
                name,
                has_ended: job.view.status.is_terminal(),
                submitted_at: record.submission.submitted_at,
            });
        }
    }
    suspects
}

async fn looks_unhealthy(state: &RestState, tenant: &TenantNamedJobs, job: &JobInfo, stats: &ClusterStats) -> bool {
    match job.view.status {
        JobStatus::Failed => !job.record.failure.as_ref().is_some_and(Failure::is_end_on_request),
        status if status.is_terminal() => false,
        JobStatus::Running => {
            job.view.waiting.is_some()
                || views::has_just_failed(tenant, job.view.job)
                || !health::of_job(state, tenant, job, stats).await.is_empty()
        }
        _ => true,
    }
}

async fn confirm(
    state: &RestState,
    client: Client,
    Suspect { tenant, name, .. }: Suspect,
    stats: &ClusterStats,
) -> Result<Option<TenantDeployment>, RestError> {
    let named_jobs: TenantNamedJobs = Scoped::read_only(&state.services.named_jobs, &tenant);
    let declaration = match named_jobs.deployment(&name).await {
        Ok(declaration) => declaration,
        Err(DispatcherError::NotFound(_)) => return Ok(None),
        Err(error) => return Err(error.into()),
    };

    let warnings = health::of_deployment(state, &named_jobs, &declaration, stats).await;
    let deployment = views::deployment(client, &named_jobs, &name, &declaration, &warnings, stats);
    Ok(deployment.is_unhealthy().then(|| TenantDeployment { tenant: tenant.to_string(), deployment }))
}
