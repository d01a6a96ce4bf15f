//! `/jobs/:id/checkpoints`: statistics, settings, single checkpoints and the parts of vertices.

use aide::axum::ApiRouter;
use axum::Json;
use millrace_job_core::{CheckpointMode, CheckpointView, Retention, Stats, VertexStats};
use millrace_rest_api::{
    CheckpointConfig, CheckpointCounts, CheckpointEntry, CheckpointStatistics, CheckpointsSummary, Externalization,
    LatestCheckpoints, Quantile, RestoredCheckpoint, Spread, VertexCheckpointDetails,
};
use millrace_types::{CheckpointId, StateBackendKind, VertexId};

use crate::checkpoint_stats::{entry, part_of, subtask_of, subtasks_summary, zeros};
use crate::error::RestError;
use crate::jobs::job_of;
use crate::openapi::get;
use crate::path::{Path, path_parameter};
use crate::state::RestState;
use crate::stats::millis;
use crate::tenant::{Tenant, VIEWER};
use millrace_jobmanager::now;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs/{jobid}/checkpoints", get(VIEWER, statistics, "Get statistics of a job's checkpoints"))
        .api_route("/jobs/{jobid}/checkpoints/config", get(VIEWER, config, "Get the checkpoint settings of a job"))
        .api_route("/jobs/{jobid}/checkpoints/details/{checkpointid}", get(VIEWER, details, "Get a checkpoint"))
        .api_route(
            "/jobs/{jobid}/checkpoints/details/{checkpointid}/subtasks/{vertexid}",
            get(VIEWER, subtasks, "Get the checkpoint statistics of a vertex"),
        )
}

type Answer<T> = Result<Json<T>, RestError>;

/// Flink's interval for a job without periodic checkpoints.
const NEVER: i64 = i64::MAX;

/// `GET /jobs/:id/checkpoints`.
pub(crate) async fn statistics(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<CheckpointStatistics> {
    let job = job_of(&tenant, &id)?;
    let view = &job.view.checkpoints;
    let now = now();
    let counts = view.counts;
    let summary = &view.summary;
    let latest = |found: &Option<std::sync::Arc<CheckpointView>>| found.as_ref().map(|found| entry(found, now, false));
    Ok(Json(CheckpointStatistics {
        counts: CheckpointCounts {
            restored: counts.restored,
            total: counts.total,
            in_progress: counts.in_progress,
            completed: counts.completed,
            failed: counts.failed,
        },
        summary: CheckpointsSummary {
            checkpointed_size: spread(&summary.checkpointed_bytes),
            state_size: spread(&summary.state_bytes),
            end_to_end_duration: spread(&summary.duration_ms),
            alignment_buffered: zeros(),
            processed_data: spread(&summary.processed_bytes),
            persisted_data: spread(&summary.persisted_bytes),
        },
        latest: LatestCheckpoints {
            completed: latest(&view.latest_completed),
            savepoint: latest(&view.latest_savepoint),
            failed: latest(&view.latest_failed),
            restored: view.latest_restored.as_ref().map(|restored| RestoredCheckpoint {
                id: restored.id.0,
                restore_timestamp: millis(restored.at),
                is_savepoint: restored.kind.is_savepoint(),
                external_path: Some(restored.location.to_string()),
            }),
        },
        history: view.history.iter().map(|found| entry(found, now, false)).collect(),
    }))
}

/// `GET /jobs/:id/checkpoints/config`.
async fn config(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<CheckpointConfig> {
    let job = job_of(&tenant, &id)?;
    let options = &job.view.checkpoints.options;
    let mode = match options.mode {
        CheckpointMode::ExactlyOnce => "exactly_once",
        CheckpointMode::AtLeastOnce => "at_least_once",
    };
    let state_backend = match tenant.state_backend(&job) {
        StateBackendKind::Hashmap => "HashMapStateBackend",
        StateBackendKind::Disk => "RedbStateBackend",
    };
    Ok(Json(CheckpointConfig {
        mode: mode.to_owned(),
        interval: options.interval_ms.map_or(NEVER, |ms| i64::try_from(ms).unwrap_or(NEVER)),
        timeout: options.timeout_ms,
        min_pause: options.min_pause_ms,
        max_concurrent: options.max_concurrent,
        externalization: Externalization {
            enabled: options.retention != Retention::NoExternalized,
            delete_on_cancellation: options.retention != Retention::RetainOnCancellation,
        },
        state_backend: state_backend.to_owned(),
        checkpoint_storage: "FileSystemCheckpointStorage".to_owned(),
        unaligned_checkpoints: options.unaligned,
        tolerable_failed_checkpoints: options.tolerable_failures,
        aligned_checkpoint_timeout: options.aligned_timeout_ms,
        checkpoints_after_tasks_finish: options.after_tasks_finish,
        state_changelog_enabled: true,
        changelog_periodic_materialization_interval: 0,
        changelog_storage: "filesystem".to_owned(),
    }))
}

/// `GET /jobs/:id/checkpoints/details/:checkpoint`.
async fn details(Tenant(tenant): Tenant, Path((id, checkpoint)): Path<(String, String)>) -> Answer<CheckpointEntry> {
    let job = job_of(&tenant, &id)?;
    Ok(Json(entry(found(&job, &checkpoint)?, now(), true)))
}

/// `GET /jobs/:id/checkpoints/details/:checkpoint/subtasks/:vertex`.
async fn subtasks(
    Tenant(tenant): Tenant,
    Path((id, checkpoint, vertex)): Path<(String, String, String)>,
) -> Answer<VertexCheckpointDetails> {
    let job = job_of(&tenant, &id)?;
    let view = found(&job, &checkpoint)?;
    let vertex: VertexId = path_parameter("vertexid", &vertex)?;
    let missing = || {
        RestError::not_found(format!("There is no checkpoint statistics for task {vertex} in checkpoint {}.", view.id))
    };
    let part: &VertexStats = view.vertices.get(&vertex).ok_or_else(missing)?;
    Ok(Json(VertexCheckpointDetails {
        vertex: part_of(view, part),
        summary: subtasks_summary(view, part),
        subtasks: (0..part.parallelism).map(|index| subtask_of(view, part, index)).collect(),
    }))
}

fn found<'a>(job: &'a millrace_jobmanager::JobInfo, id: &str) -> Result<&'a CheckpointView, RestError> {
    let id: u64 = path_parameter("checkpointid", id)?;
    let found = job.view.checkpoints.checkpoint(CheckpointId(id));
    found
        .map(|view| &**view)
        .ok_or_else(|| RestError::not_found(format!("Could not find checkpoint statistics for checkpoint {id}.")))
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

pub(crate) fn spread(stats: &Stats) -> Spread {
    let quantile = |percent: f64| match stats.percentile(percent) {
        Some(number) => Quantile::Number(number),
        None => Quantile::Text("NaN".to_owned()),
    };
    Spread {
        min: signed(stats.min()),
        max: signed(stats.max()),
        avg: signed(stats.average()),
        p50: quantile(50.0),
        p90: quantile(90.0),
        p95: quantile(95.0),
        p99: quantile(99.0),
        p999: quantile(99.9),
    }
}
