//! `/jobmanager`, the logs of TaskManagers, and Flink's JVM endpoints. The JVM endpoints return empty responses in a
//! format that Flink's clients can read.
//!
//! A log consists of the newest lines that a process holds in memory. The process writes the whole log to standard
//! error.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use millrace_rest_api::{ConfigEntry, DataSets, EnvironmentInfo, JvmInfo, LogInfo, LogList, ThreadDump};
use millrace_types::{LOG_TAIL_BYTES_MAX, TaskManagerId};

use crate::answer::Text;
use crate::error::RestError;
use crate::jobs::job_of;
use crate::openapi::get;
use crate::path::Path;
use crate::state::RestState;
use crate::stats::millis;
use crate::tenant::{ADMIN, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/datasets", get(VIEWER, data_sets, "List cached results (always empty)"))
        .api_route(
            "/taskmanagers/{taskmanagerid}/logs",
            get(ADMIN, task_manager_logs, "List the log files of a TaskManager"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/logs/{filename}",
            get(ADMIN, task_manager_log_file, "Get a log file of a TaskManager"),
        )
        .api_route("/taskmanagers/{taskmanagerid}/log", get(ADMIN, task_manager_log, "Get the log of a TaskManager"))
        .api_route(
            "/taskmanagers/{taskmanagerid}/stdout",
            get(ADMIN, task_manager_stdout, "Get the standard output of a TaskManager, which is empty"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/thread-dump",
            get(ADMIN, task_manager_thread_dump, "Get a thread dump of a TaskManager, which is empty without a JVM"),
        )
        .api_route("/jobmanager/config", get(ADMIN, config, "List the cluster's options"))
        .api_route("/jobmanager/environment", get(ADMIN, environment, "Get the environment of the JobManager"))
        .api_route("/jobmanager/logs", get(ADMIN, logs, "List the log files of the JobManager"))
        .api_route("/jobmanager/logs/{filename}", get(ADMIN, log_file, "Get a log file of the JobManager"))
        .api_route("/jobmanager/log", get(ADMIN, log, "Get the log of the JobManager"))
        .api_route(
            "/jobmanager/stdout",
            get(ADMIN, stdout, "Get the standard output of the JobManager, which is empty"),
        )
        .api_route(
            "/jobmanager/thread-dump",
            get(ADMIN, thread_dump, "Get a thread dump of the JobManager, which is empty without a JVM"),
        )
        .api_route(
            "/jobs/{jobid}/jobmanager/config",
            get(ADMIN, job_config, "List the options of a job and its cluster"),
        )
        .api_route(
            "/jobs/{jobid}/jobmanager/environment",
            get(ADMIN, job_environment, "Get the environment of a job's JobManager"),
        )
}

type Answer<T> = Result<Json<T>, RestError>;

/// The names under which logs are listed and requested.
const JOB_MANAGER_LOG: &str = "jobmanager.log";
const TASK_MANAGER_LOG: &str = "taskmanager.log";

/// `GET /jobmanager/config`.
async fn config(State(state): State<RestState>, Tenant(_): Tenant) -> Json<Vec<ConfigEntry>> {
    Json(options(&state).collect())
}

fn options(state: &RestState) -> impl Iterator<Item = ConfigEntry> {
    state.options.configuration.iter().map(|(key, value)| ConfigEntry { key: key.clone(), value: value.clone() })
}

/// `GET /jobs/:id/jobmanager/config`: the cluster's options, overridden by those of the run.
pub(crate) async fn job_config(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
) -> Answer<Vec<ConfigEntry>> {
    let job = job_of(&tenant, &id)?;
    let settings = &job.record.submission.settings;
    let clusters = options(&state).filter(|entry| !settings.contains_key(&entry.key));
    let own = settings.iter().map(|(key, value)| ConfigEntry { key: key.clone(), value: value.clone() });
    Ok(Json(clusters.chain(own).collect()))
}

/// `GET /jobmanager/environment`.
async fn environment(State(state): State<RestState>, Tenant(_): Tenant) -> Json<EnvironmentInfo> {
    Json(environment_of(&state))
}

fn environment_of(state: &RestState) -> EnvironmentInfo {
    EnvironmentInfo {
        jvm: JvmInfo {
            version: format!("Millrace {}: no JVM", state.options.version),
            arch: std::env::consts::ARCH.to_owned(),
            options: Vec::new(),
        },
        classpath: Vec::new(),
    }
}

/// `GET /jobs/:id/jobmanager/environment`.
async fn job_environment(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
) -> Answer<EnvironmentInfo> {
    job_of(&tenant, &id)?;
    Ok(Json(environment_of(&state)))
}

/// `GET /jobmanager/logs`.
async fn logs(State(state): State<RestState>, Tenant(_): Tenant) -> Json<LogList> {
    let (size, at) = state.options.process_log.size();
    Json(LogList { logs: vec![LogInfo { name: JOB_MANAGER_LOG.to_owned(), size: size as u64, mtime: millis(at) }] })
}

/// `GET /jobmanager/log`.
async fn log(State(state): State<RestState>, Tenant(_): Tenant) -> Text {
    Text::plain(state.options.process_log.newest(LOG_TAIL_BYTES_MAX))
}

/// `GET /jobmanager/logs/:name`.
async fn log_file(
    State(state): State<RestState>,
    Tenant(_): Tenant,
    Path(name): Path<String>,
) -> Result<Text, RestError> {
    check_log(&name, JOB_MANAGER_LOG)?;
    Ok(Text::plain(state.options.process_log.newest(LOG_TAIL_BYTES_MAX)))
}

fn check_log(name: &str, known: &str) -> Result<(), RestError> {
    if name == known {
        return Ok(());
    }
    let name: String = name.chars().take(200).collect();
    Err(RestError::not_found(format!("The file {name} does not exist: the only log file is {known}")))
}

/// `GET /jobmanager/stdout`: empty, since a JobManager prints little more than its addresses.
async fn stdout(Tenant(_): Tenant) -> Text {
    Text::plain(String::new())
}

/// `GET /jobmanager/thread-dump`.
async fn thread_dump(Tenant(_): Tenant) -> Json<ThreadDump> {
    Json(ThreadDump { thread_infos: Vec::new() })
}

/// `GET /taskmanagers/:id/logs`.
async fn task_manager_logs(
    State(state): State<RestState>,
    Tenant(_): Tenant,
    Path(id): Path<String>,
) -> Answer<LogList> {
    let id = TaskManagerId(id);
    let found = state.services.dispatcher.task_manager(&id)?;
    let size = state.services.dispatcher.process_log(&id, LOG_TAIL_BYTES_MAX as u64).await?.len() as u64;
    // Use the time of the last heartbeat. The time of the last log line would have to be parsed from its text.
    let mtime = millis(found.last_heartbeat);
    Ok(Json(LogList { logs: vec![LogInfo { name: TASK_MANAGER_LOG.to_owned(), size, mtime }] }))
}

/// `GET /taskmanagers/:id/log`.
async fn task_manager_log(
    State(state): State<RestState>,
    Tenant(_): Tenant,
    Path(id): Path<String>,
) -> Result<Text, RestError> {
    Ok(Text::plain(state.services.dispatcher.process_log(&TaskManagerId(id), LOG_TAIL_BYTES_MAX as u64).await?))
}

/// `GET /taskmanagers/:id/logs/:name`.
async fn task_manager_log_file(
    state: State<RestState>,
    tenant: Tenant,
    Path((id, name)): Path<(String, String)>,
) -> Result<Text, RestError> {
    check_log(&name, TASK_MANAGER_LOG)?;
    task_manager_log(state, tenant, Path(id)).await
}

/// `GET /taskmanagers/:id/stdout`: empty, since the output of `print` sinks is in the logs of their tasks.
async fn task_manager_stdout(
    State(state): State<RestState>,
    Tenant(_): Tenant,
    Path(id): Path<String>,
) -> Result<Text, RestError> {
    state.services.dispatcher.task_manager(&TaskManagerId(id))?;
    Ok(Text::plain(String::new()))
}

/// `GET /taskmanagers/:id/thread-dump`.
async fn task_manager_thread_dump(
    State(state): State<RestState>,
    Tenant(_): Tenant,
    Path(id): Path<String>,
) -> Answer<ThreadDump> {
    state.services.dispatcher.task_manager(&TaskManagerId(id))?;
    Ok(Json(ThreadDump { thread_infos: Vec::new() }))
}

/// `GET /datasets`.
async fn data_sets(Tenant(_): Tenant) -> Json<DataSets> {
    Json(DataSets { data_sets: Vec::new() })
}
