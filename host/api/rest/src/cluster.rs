//! `/config`, `/connectors`, `/overview` and `/taskmanagers`.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_connector_registry::ConnectorDescription;
use millrace_resource_core::TaskManagerView;
use millrace_rest_api::{
    AllocatedSlot, ClusterConfig, ClusterOverview, Empty, Features, Hardware, MemoryConfiguration, Resource,
    TaskManagerDetails, TaskManagerFigures, TaskManagerInfo, TaskManagerList,
};
use millrace_types::{JobId, TaskManagerId};

use crate::error::RestError;
use crate::openapi::{delete, get, put};
use crate::path::Path;
use crate::process_health;
use crate::state::RestState;
use crate::tenant::{ADMIN, PUBLIC, Tenant, VIEWER};

/// The Flink version whose API this server implements.
const FLINK_VERSION: &str = "2.3.0";

/// How often a dashboard should refresh.
const REFRESH_INTERVAL_MS: u64 = 3_000;

const MIB: u64 = 1024 * 1024;

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/config", get(PUBLIC, config, "Get the settings of the dashboard"))
        .api_route("/connectors", get(VIEWER, connectors, "List the connectors and their options"))
        .api_route("/overview", get(VIEWER, overview, "Get the number of jobs, slots and TaskManagers"))
        .api_route("/taskmanagers", get(VIEWER, task_managers, "List the TaskManagers"))
        .api_route("/taskmanagers/{taskmanagerid}", get(VIEWER, task_manager, "Get a TaskManager"))
        .api_route("/taskmanagers/{taskmanagerid}/drain", put(ADMIN, drain, "Drain a TaskManager"))
        .api_route("/taskmanagers/{taskmanagerid}/drain", delete(ADMIN, undrain, "Stop draining a TaskManager"))
}

/// `PUT /taskmanagers/:id/drain`, a Millrace extension.
async fn drain(State(state): State<RestState>, Path(id): Path<String>) -> Result<Json<Empty>, RestError> {
    state.services.dispatcher.drain(&TaskManagerId(id), true).await?;
    Ok(Json(Empty {}))
}

/// `DELETE /taskmanagers/:id/drain`, a Millrace extension.
async fn undrain(State(state): State<RestState>, Path(id): Path<String>) -> Result<Json<Empty>, RestError> {
    state.services.dispatcher.drain(&TaskManagerId(id), false).await?;
    Ok(Json(Empty {}))
}

/// `GET /config`.
async fn config(State(state): State<RestState>) -> Json<ClusterConfig> {
    Json(ClusterConfig {
        refresh_interval: REFRESH_INTERVAL_MS,
        timezone_name: "Coordinated Universal Time".to_owned(),
        timezone_offset: 0,
        flink_version: FLINK_VERSION.to_owned(),
        flink_revision: format!("millrace {}", state.options.version),
        features: Features {
            web_submit: state.options.submissions,
            web_cancel: true,
            web_rescale: false,
            web_history: false,
        },
    })
}

/// `GET /connectors`.
async fn connectors() -> Json<Vec<ConnectorDescription>> {
    Json(millrace_connector_registry::connectors())
}

/// `GET /overview`.
pub(crate) async fn overview(State(state): State<RestState>, Tenant(tenant): Tenant) -> Json<ClusterOverview> {
    let overview = tenant.overview();
    Json(ClusterOverview {
        taskmanagers: overview.task_managers,
        slots_total: overview.slots_total,
        slots_available: overview.slots_available,
        jobs_running: overview.jobs_running,
        jobs_finished: overview.jobs_finished,
        jobs_cancelled: overview.jobs_cancelled,
        jobs_failed: overview.jobs_failed,
        flink_version: FLINK_VERSION.to_owned(),
        flink_commit: format!("millrace-{}", state.options.version),
    })
}

/// `GET /taskmanagers`.
pub(crate) async fn task_managers(State(state): State<RestState>, Tenant(_): Tenant) -> Json<TaskManagerList> {
    let task_counts = state.services.dispatcher.task_counts();
    let taskmanagers =
        state.services.dispatcher.task_managers().iter().map(|found| info_of(&state, found, &task_counts)).collect();
    Json(TaskManagerList { taskmanagers })
}

/// `GET /taskmanagers/:id`.
async fn task_manager(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
) -> Result<Json<TaskManagerDetails>, RestError> {
    let found = state.services.dispatcher.task_manager(&TaskManagerId(id))?;
    let slots = found.general_slots.max(1);
    let mut resource = total_resource(&found);
    resource.cpu_cores /= f64::from(slots);
    resource.task_heap_memory /= u64::from(slots);
    let slot = |(job, tasks): (JobId, u32)| AllocatedSlot {
        job_id: job.to_string(),
        resource: resource.clone(),
        assigned_tasks: tasks,
    };
    let allocated_slots = tenant.slots_in_use(&found).into_iter().map(slot).collect();
    let used_slots = u32::try_from(found.slots.iter().flatten().count()).unwrap_or(u32::MAX);
    Ok(Json(TaskManagerDetails {
        info: info_of(&state, &found, &state.services.dispatcher.task_counts()),
        allocated_slots,
        used_slots,
        metrics: stats_of(&found.metrics),
    }))
}

/// Returns the metrics of a TaskManager from its newest heartbeat. Reports all its memory as Flink's heap.
fn stats_of(reported: &BTreeMap<String, u64>) -> TaskManagerFigures {
    let of = |name: &str| reported.get(name).copied().unwrap_or(0);
    TaskManagerFigures {
        heap_used: of("Status.JVM.Memory.Heap.Used"),
        heap_committed: of("Status.JVM.Memory.Heap.Committed"),
        heap_max: of("Status.JVM.Memory.Heap.Max"),
        netty_shuffle_memory_segments_available: of("Status.Shuffle.Netty.AvailableMemorySegments"),
        netty_shuffle_memory_segments_used: of("Status.Shuffle.Netty.UsedMemorySegments"),
        netty_shuffle_memory_segments_total: of("Status.Shuffle.Netty.TotalMemorySegments"),
        netty_shuffle_memory_available: of("Status.Shuffle.Netty.AvailableMemory"),
        netty_shuffle_memory_used: of("Status.Shuffle.Netty.UsedMemory"),
        netty_shuffle_memory_total: of("Status.Shuffle.Netty.TotalMemory"),
        ..TaskManagerFigures::default()
    }
}

fn total_resource(found: &TaskManagerView) -> Resource {
    Resource {
        cpu_cores: f64::from(found.registration.cpu_cores),
        task_heap_memory: found.registration.memory_bytes / MIB,
        extended_resources: BTreeMap::new(),
        ..Resource::default()
    }
}

/// Returns the port of `host:port`; 0 if the cluster is a single process.
fn data_port(address: Option<&str>) -> u16 {
    let port = address.and_then(|address| address.rsplit_once(':')).map(|(_, port)| port);
    port.and_then(|port| port.parse().ok()).unwrap_or(0)
}

fn info_of(state: &RestState, found: &TaskManagerView, task_counts: &BTreeMap<TaskManagerId, u32>) -> TaskManagerInfo {
    let registration = &found.registration;
    let total_resource = total_resource(found);
    let slots = found.general_slots.max(1);
    let share = f64::from(found.slots_free) / f64::from(slots);
    let free_resource = Resource {
        cpu_cores: total_resource.cpu_cores * share,
        task_heap_memory: (total_resource.task_heap_memory as f64 * share) as u64,
        ..Resource::default()
    };
    TaskManagerInfo {
        id: registration.id.to_string(),
        path: format!("millrace://{}", registration.id),
        data_port: data_port(registration.data_address.as_deref()),
        jmx_port: -1,
        time_since_last_heartbeat: i64::try_from(found.last_heartbeat.0).unwrap_or(i64::MAX),
        slots_number: found.general_slots,
        free_slots: found.slots_free,
        draining: found.is_draining,
        health: Some(process_health::of_task_manager(&found.health, &state.services.dispatcher.cluster_storage())),
        assigned_tasks: task_counts.get(&registration.id).copied().unwrap_or(0),
        total_resource,
        free_resource,
        hardware: Hardware {
            cpu_cores: registration.cpu_cores,
            physical_memory: registration.memory_bytes,
            free_memory: found.memory_free_bytes,
            managed_memory: 0,
        },
        memory_configuration: MemoryConfiguration {
            task_heap: registration.memory_bytes,
            total_flink_memory: registration.memory_bytes,
            total_process_memory: registration.memory_bytes,
            ..MemoryConfiguration::default()
        },
    }
}
