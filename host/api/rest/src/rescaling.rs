//! `/jobs/:id/resource-requirements` and `/jobs/:id/rescales`: the parallelism of jobs with the adaptive scheduler.
//!
//! If a job uses the default scheduler, a request for its requirements gets 409, where Flink returns 500. As in Flink,
//! such a job has no rescale history.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use millrace_job_core::{RESCALES_MAX, Rescale, RescaleEnd, RescaleHistory, Stats};
use millrace_jobmanager::{JobInfo, TenantDispatcher};
use millrace_rest_api::{
    AutoscaledVertex, AutoscalerInfo, Empty, LatestRescales, ParallelismRange, RescaleConfig, RescaleCounts,
    RescaleDetails, RescalesOverview, RescalesSummary, ResourceRequirements, Spread, VertexRequirements,
};
use millrace_types::{JobId, VertexId};

use crate::body::Body;
use crate::checkpoints::spread;
use crate::error::RestError;
use crate::jobs::job_of;
use crate::openapi::{get, put};
use crate::path::{Path, path_parameter};
use crate::rescale_stats::{details, number_of, terminal_state};
use crate::state::RestState;
use crate::tenant::{OPERATOR, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route(
            "/jobs/{jobid}/resource-requirements",
            get(VIEWER, requirements, "Get the requested parallelism of a job"),
        )
        .api_route(
            "/jobs/{jobid}/resource-requirements",
            put(OPERATOR, require, "Change the requested parallelism of a job"),
        )
        .api_route(
            "/jobs/{jobid}/autoscaler",
            get(VIEWER, autoscaler, "Get the autoscaler's decisions for a job, with their reasons"),
        )
        .api_route("/jobs/{jobid}/rescales/config", get(VIEWER, config, "Get the settings for rescaling a job"))
        .api_route(
            "/jobs/{jobid}/rescales/overview",
            get(VIEWER, overview, "Get the number of rescales of a job, and the latest ones"),
        )
        .api_route("/jobs/{jobid}/rescales/history", get(VIEWER, history, "List the rescales of a job"))
        .api_route("/jobs/{jobid}/rescales/summary", get(VIEWER, summary, "Get a summary of a job's rescales"))
        .api_route("/jobs/{jobid}/rescales/details/{rescaleuuid}", get(VIEWER, one, "Get a rescale"))
}

type Answer<T> = Result<Json<T>, RestError>;

/// Number of checkpoint intervals that a job waits for a checkpoint, if it sets no time limit.
const CHECKPOINTS_AWAITED: u64 = 3;

/// `GET /jobs/:id/resource-requirements`.
async fn requirements(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<ResourceRequirements> {
    let job = job_of(&tenant, &id)?;
    tenant.adaptive_options(&job)?;
    let view = &job.view;
    let desired = view.desired_parallelism.as_deref();
    let least = view.least_parallelism.as_deref();
    let of = |numbers: Option<&[u32]>, at: usize, otherwise: u32| {
        i64::from(numbers.and_then(|numbers| numbers.get(at).copied()).unwrap_or(otherwise))
    };
    let vertices = view.graph.vertices.iter().enumerate().map(|(at, vertex)| {
        let lower_bound = of(least, at, 1);
        let upper_bound = of(desired, at, vertex.parallelism);
        (vertex.id.to_string(), VertexRequirements { parallelism: ParallelismRange { lower_bound, upper_bound } })
    });
    Ok(Json(vertices.collect()))
}

/// `PUT /jobs/:id/resource-requirements`.
async fn require(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Body(stated): Body<ResourceRequirements>,
) -> Answer<Empty> {
    let job: JobId = path_parameter("jobid", &id)?;
    let mut bounds = BTreeMap::<VertexId, (i64, i64)>::new();
    for (vertex, wanted) in &stated {
        let range = wanted.parallelism;
        bounds.insert(path_parameter("jobvertexid", vertex)?, (range.lower_bound, range.upper_bound));
    }
    tenant.require_parallelism(job, &bounds).await?;
    Ok(Json(Empty {}))
}

/// `GET /jobs/:id/autoscaler`.
async fn autoscaler(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<AutoscalerInfo> {
    let job = job_of(&tenant, &id)?;
    let only =
        |enabled, status: &str| Ok(Json(AutoscalerInfo { enabled, status: status.to_owned(), ..Default::default() }));
    let report = match tenant.autoscaling(&job) {
        None => return only(false, "is off, since job.autoscaler.enabled is false"),
        Some(_) if job.view.status.is_terminal() => return only(true, "has ended with the job"),
        Some(report) if report.view.status.is_empty() => return only(true, "starts"),
        Some(report) => report,
    };
    let vertices = job.view.graph.vertices.iter().zip(report.view.vertices).map(|(vertex, advice)| AutoscaledVertex {
        id: vertex.id.to_string(),
        name: vertex.name.clone(),
        parallelism: vertex.parallelism,
        recommended_parallelism: advice.recommended,
        utilization: advice.utilization,
        pending_records: advice.pending_records,
        reason: advice.reason,
    });
    let (status, refusal) = (report.view.status, report.refusal);
    Ok(Json(AutoscalerInfo { enabled: true, status, refusal, vertices: vertices.collect() }))
}

/// Looks up a job. Fails with 404 unless the job uses the adaptive scheduler.
fn adaptive_job(tenant: &TenantDispatcher, id: &str) -> Result<JobInfo, RestError> {
    let job = job_of(tenant, id)?;
    if job.view.desired_parallelism.is_none() {
        return Err(RestError::not_found(format!(
            "The job `{id}` has not enabled the `Adaptive` scheduler (jobmanager.scheduler): it is never rescaled."
        )));
    }
    Ok(job)
}

/// `GET /jobs/:id/rescales/config`.
async fn config(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<RescaleConfig> {
    let job = adaptive_job(&tenant, &id)?;
    let options = tenant.adaptive_options(&job)?;
    let interval_ms = job.view.checkpoints.options.interval_ms.unwrap_or(0);
    let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
    Ok(Json(RescaleConfig {
        rescale_history_max: u32::try_from(RESCALES_MAX).unwrap_or(u32::MAX),
        scheduler_execution_mode: None,
        submission_resource_wait_timeout_in_millis: options.wait_timeout_ms.map_or(-1, signed),
        submission_resource_stabilization_timeout_in_millis: options.stabilization_ms,
        slot_idle_timeout_in_millis: None,
        executing_cooldown_timeout_in_millis: options.cooldown_ms,
        executing_resource_stabilization_timeout_in_millis: options.executing_stabilization_ms,
        maximum_delay_for_triggering_rescale_in_millis: options
            .max_delay_ms
            .unwrap_or_else(|| interval_ms.saturating_mul(CHECKPOINTS_AWAITED)),
        rescale_on_failed_checkpoint_count: None,
    }))
}

fn counts(history: &RescaleHistory) -> RescaleCounts {
    RescaleCounts {
        ignored: history.ignored,
        in_progress: u64::from(history.in_progress().is_some()),
        completed: history.completed,
        failed: history.failed,
    }
}

/// `GET /jobs/:id/rescales/overview`.
async fn overview(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<RescalesOverview> {
    let job = adaptive_job(&tenant, &id)?;
    let history = &job.view.rescales;
    let latest = |wanted: &str| {
        let ended = |rescale: &&Rescale| rescale.ended.is_some_and(|(_, end)| terminal_state(end) == wanted);
        history.entries.iter().find(ended).map(|rescale| details(&tenant, &job, rescale, false))
    };
    let latest =
        LatestRescales { completed: latest("COMPLETED"), failed: latest("FAILED"), ignored: latest("IGNORED") };
    Ok(Json(RescalesOverview { rescales_counts: counts(history), latest }))
}

/// `GET /jobs/:id/rescales/history`.
async fn history(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<Vec<RescaleDetails>> {
    let job = adaptive_job(&tenant, &id)?;
    Ok(Json(job.view.rescales.entries.iter().map(|rescale| details(&tenant, &job, rescale, false)).collect()))
}

/// `GET /jobs/:id/rescales/details/:rescale`.
async fn one(Tenant(tenant): Tenant, Path((id, rescale)): Path<(String, String)>) -> Answer<RescaleDetails> {
    let job = adaptive_job(&tenant, &id)?;
    let number = number_of(&job, &rescale)?;
    let found = number.and_then(|number| job.view.rescales.rescale(number));
    let found =
        found.ok_or_else(|| RestError::not_found(format!("Could not find rescale statistics for {rescale}.")))?;
    Ok(Json(details(&tenant, &job, found, true)))
}

/// `GET /jobs/:id/rescales/summary`.
async fn summary(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<RescalesSummary> {
    let job = adaptive_job(&tenant, &id)?;
    let history = &job.view.rescales;
    let durations = |wanted: fn(RescaleEnd) -> bool| -> Spread {
        let ended = history.entries.iter().filter_map(|rescale| Some((rescale.started_at, rescale.ended?)));
        let mut stats = Stats::default();
        for (started, (ended, _)) in ended.filter(|(_, (_, end))| wanted(*end)) {
            stats.add(ended.since_ms(started));
        }
        spread(&stats)
    };
    Ok(Json(RescalesSummary {
        rescales_counts: counts(history),
        rescales_duration_stats_in_millis: durations(|_| true),
        completed_rescales_duration_stats_in_millis: durations(|end| terminal_state(end) == "COMPLETED"),
        ignored_rescales_duration_stats_in_millis: durations(|end| terminal_state(end) == "IGNORED"),
        failed_rescales_duration_stats_in_millis: durations(|end| terminal_state(end) == "FAILED"),
    }))
}
