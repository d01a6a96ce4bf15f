//! The handler of each path, the role that it requires, and a short summary. Its types describe input and output.

use aide::axum::ApiRouter;
use axum::extract::DefaultBodyLimit;

use crate::openapi::{delete, get, patch, post, put};
use crate::state::RestState;
use crate::tenant::{ADMIN, DEVELOPER, OPERATOR, PUBLIC, VIEWER};
use crate::{
    access, accumulators, applications, backpressure, bundles, checkpoints, cluster, events, flame_graphs, formalities,
    group, jobs, metrics, peek, processes, prometheus, rescaling, results, savepoints, upgrades, usage, vertices,
};

/// Returns the routes that add code to the cluster or remove it.
pub(super) fn code(upload_bytes_max: usize) -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jars", get(VIEWER, bundles::list, "List the uploaded bundles"))
        .api_route("/jars/{jarid}", delete(DEVELOPER, bundles::remove, "Delete a bundle"))
        .api_route("/jars/{jarid}/plan", get(VIEWER, bundles::plan_get, "Get the plan of a run"))
        .api_route(
            "/jars/{jarid}/plan",
            post(VIEWER, bundles::plan_post, "Get the plan of a run that the body describes"),
        )
        .api_route("/jars/{jarid}/manifest", get(VIEWER, bundles::manifest, "Get a bundle's manifest"))
        .api_route("/jars/{jarid}/run", post(DEVELOPER, bundles::run, "Run a bundle"))
        .api_route(
            "/jars/{jarid}/run-application",
            post(DEVELOPER, bundles::run_application, "Run a bundle and return its application"),
        )
        .api_route(
            "/jars/upload",
            post(DEVELOPER, bundles::upload, "Upload a bundle").layer(DefaultBodyLimit::max(upload_bytes_max)),
        )
        .api_route(
            "/jobs/{jobid}/upgrade",
            post(DEVELOPER, upgrades::trigger, "Start to replace the code of a running job"),
        )
}

/// Returns all other routes.
pub(super) fn others() -> ApiRouter<RestState> {
    cluster_routes()
        .merge(access_routes())
        .merge(process_routes())
        .merge(job_routes())
        .merge(application_routes())
        .merge(state_routes())
        .merge(vertex_routes())
        .merge(formality_routes())
}

fn cluster_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/config", get(PUBLIC, cluster::config, "Get the settings of the dashboard"))
        .api_route("/connectors", get(VIEWER, cluster::connectors, "List the connectors and their options"))
        .api_route("/overview", get(VIEWER, cluster::overview, "Get the number of jobs, slots and TaskManagers"))
        .api_route("/events", get(VIEWER, events::cluster, "Stream changes of the cluster"))
        .api_route("/cluster/members", get(VIEWER, group::status, "Get the status of the group of JobManagers"))
        .api_route("/cluster/members", post(ADMIN, group::add, "Add a JobManager to the group"))
        .api_route("/cluster/members/{memberid}", put(ADMIN, group::readdress, "Change the address of a JobManager"))
        .api_route("/cluster/members/{memberid}", delete(ADMIN, group::remove, "Remove a JobManager from the group"))
        .api_route("/datasets", get(VIEWER, processes::data_sets, "List cached results (always empty)"))
        .api_route("/metrics", get(VIEWER, prometheus::exposition, "Get all metrics in Prometheus format"))
}

/// Returns the routes for tokens and tenants.
fn access_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/session", get(VIEWER, access::session, "Get the tenant and role of the caller"))
        .api_route("/session", post(PUBLIC, access::sign_in, "Sign a browser in"))
        .api_route("/session", delete(PUBLIC, access::sign_out, "Sign a browser out"))
        .api_route("/tokens", get(DEVELOPER, access::tokens, "List the tokens of the tenant"))
        .api_route("/tokens", post(DEVELOPER, access::create_token, "Create a token"))
        .api_route("/tokens/{tokenid}", delete(DEVELOPER, access::revoke_token, "Revoke a token"))
        .api_route("/tenants", get(ADMIN, access::tenants, "List the tenants and their quotas"))
        .api_route("/tenants", post(ADMIN, access::add_tenant, "Add a tenant"))
        .api_route(
            "/tenants/{tenant}",
            delete(ADMIN, access::remove_tenant, "Remove a tenant without bundles and running jobs"),
        )
        .api_route("/tenants/{tenant}/usage", get(VIEWER, usage::usage, "Get a tenant's usage by month and by job"))
        .api_route("/tenants/{tenant}/grants", put(ADMIN, access::set_grants, "Set what a tenant's code may reach"))
        .api_route("/tenants/{tenant}/quotas", patch(ADMIN, access::set_quotas, "Change the quotas of a tenant"))
}

/// Returns the routes for the cluster's processes.
fn process_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/taskmanagers", get(VIEWER, cluster::task_managers, "List the TaskManagers"))
        .api_route("/taskmanagers/{taskmanagerid}", get(VIEWER, cluster::task_manager, "Get a TaskManager"))
        .api_route(
            "/taskmanagers/{taskmanagerid}/metrics",
            get(VIEWER, metrics::task_manager, "Get metrics of a TaskManager"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/logs",
            get(ADMIN, processes::task_manager_logs, "List the log files of a TaskManager"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/logs/{filename}",
            get(ADMIN, processes::task_manager_log_file, "Get a log file of a TaskManager"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/log",
            get(ADMIN, processes::task_manager_log, "Get the log of a TaskManager"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/stdout",
            get(ADMIN, processes::task_manager_stdout, "Get the standard output of a TaskManager, which is empty"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/thread-dump",
            get(
                ADMIN,
                processes::task_manager_thread_dump,
                "Get a thread dump of a TaskManager, which is empty without a JVM",
            ),
        )
        .api_route("/jobmanager/metrics", get(VIEWER, metrics::job_manager, "Get metrics of the JobManager"))
        .api_route("/jobmanager/config", get(ADMIN, processes::config, "List the cluster's options"))
        .api_route(
            "/jobmanager/environment",
            get(ADMIN, processes::environment, "Get the environment of the JobManager"),
        )
        .api_route("/jobmanager/logs", get(ADMIN, processes::logs, "List the log files of the JobManager"))
        .api_route("/jobmanager/logs/{filename}", get(ADMIN, processes::log_file, "Get a log file of the JobManager"))
        .api_route("/jobmanager/log", get(ADMIN, processes::log, "Get the log of the JobManager"))
        .api_route(
            "/jobmanager/stdout",
            get(ADMIN, processes::stdout, "Get the standard output of the JobManager, which is empty"),
        )
        .api_route(
            "/jobmanager/thread-dump",
            get(ADMIN, processes::thread_dump, "Get a thread dump of the JobManager, which is empty without a JVM"),
        )
        .api_route(
            "/taskmanagers/metrics",
            get(VIEWER, metrics::task_managers, "Get metrics aggregated over TaskManagers"),
        )
}

fn job_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs", get(VIEWER, jobs::list, "List the jobs and their statuses"))
        .api_route("/jobs/overview", get(VIEWER, jobs::overview, "List the jobs with a summary of each"))
        .api_route("/jobs/{jobid}", get(VIEWER, jobs::details, "Get a job"))
        .api_route("/jobs/{jobid}", patch(OPERATOR, jobs::cancel, "Cancel a job"))
        .api_route("/jobs/{jobid}/status", get(VIEWER, jobs::status, "Get the status of a job"))
        .api_route("/jobs/{jobid}/events", get(VIEWER, events::job, "Stream changes of a job"))
        .api_route("/jobs/{jobid}/plan", get(VIEWER, jobs::plan, "Get the plan of a job"))
        .api_route("/jobs/{jobid}/config", get(VIEWER, jobs::config, "Get the configuration of a job"))
        .api_route("/jobs/{jobid}/yarn-cancel", get(OPERATOR, jobs::cancel_by_get, "Cancel a job by a GET request"))
        .api_route(
            "/jobs/{jobid}/jobmanager/config",
            get(ADMIN, processes::job_config, "List the options of a job and its cluster"),
        )
        .api_route(
            "/jobs/{jobid}/jobmanager/environment",
            get(ADMIN, processes::job_environment, "Get the environment of a job's JobManager"),
        )
        .api_route("/jobs/{jobid}/exceptions", get(VIEWER, jobs::exceptions, "List the failures of a job"))
        .api_route("/jobs/{jobid}/results", get(VIEWER, results::results, "Get the rows of a job's `collect` sink"))
        .api_route("/jobs/{jobid}/log", get(VIEWER, results::log, "Get the log of a job's tasks"))
        .api_route("/jobs/metrics", get(VIEWER, metrics::jobs, "Get metrics aggregated over jobs"))
        .api_route("/jobs/{jobid}/metrics", get(VIEWER, metrics::job, "Get metrics of a job"))
        .api_route("/jobs/{jobid}/accumulators", get(VIEWER, accumulators::job, "Get the accumulators of a job"))
}

/// Returns the routes for rescaling, savepoints and checkpoints of jobs.
fn state_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route(
            "/jobs/{jobid}/resource-requirements",
            get(VIEWER, rescaling::requirements, "Get the requested parallelism of a job"),
        )
        .api_route(
            "/jobs/{jobid}/resource-requirements",
            put(OPERATOR, rescaling::require, "Change the requested parallelism of a job"),
        )
        .api_route(
            "/jobs/{jobid}/rescales/config",
            get(VIEWER, rescaling::config, "Get the settings for rescaling a job"),
        )
        .api_route(
            "/jobs/{jobid}/rescales/overview",
            get(VIEWER, rescaling::overview, "Get the number of rescales of a job, and the latest ones"),
        )
        .api_route("/jobs/{jobid}/rescales/history", get(VIEWER, rescaling::history, "List the rescales of a job"))
        .api_route(
            "/jobs/{jobid}/rescales/summary",
            get(VIEWER, rescaling::summary, "Get a summary of a job's rescales"),
        )
        .api_route("/jobs/{jobid}/rescales/details/{rescaleuuid}", get(VIEWER, rescaling::one, "Get a rescale"))
        .api_route("/jobs/{jobid}/savepoints", post(OPERATOR, savepoints::trigger, "Start a savepoint"))
        .api_route(
            "/jobs/{jobid}/savepoints/{triggerid}",
            get(VIEWER, savepoints::outcome, "Get the status of a savepoint"),
        )
        .api_route("/jobs/{jobid}/stop", post(OPERATOR, savepoints::stop, "Stop a job with a savepoint"))
        .api_route("/jobs/{jobid}/upgrade/{triggerid}", get(VIEWER, upgrades::outcome, "Get the status of an upgrade"))
        .api_route(
            "/jobs/{jobid}/checkpoints",
            get(VIEWER, checkpoints::statistics, "Get statistics of a job's checkpoints"),
        )
        .api_route("/jobs/{jobid}/checkpoints", post(OPERATOR, savepoints::trigger_checkpoint, "Start a checkpoint"))
        .api_route(
            "/jobs/{jobid}/checkpoints/config",
            get(VIEWER, checkpoints::config, "Get the checkpoint settings of a job"),
        )
        .api_route(
            "/jobs/{jobid}/checkpoints/details/{checkpointid}",
            get(VIEWER, checkpoints::details, "Get a checkpoint"),
        )
        .api_route(
            "/jobs/{jobid}/checkpoints/details/{checkpointid}/subtasks/{vertexid}",
            get(VIEWER, checkpoints::subtasks, "Get a vertex's part in a checkpoint"),
        )
        .api_route(
            "/jobs/{jobid}/checkpoints/{triggerid}",
            get(VIEWER, savepoints::checkpoint_outcome, "Get the status of a requested checkpoint"),
        )
        .api_route("/savepoint-disposal", post(OPERATOR, savepoints::dispose, "Start to delete a savepoint"))
        .api_route(
            "/savepoint-disposal/{triggerid}",
            get(VIEWER, savepoints::disposal_outcome, "Get the status of the deletion of a savepoint"),
        )
}

/// Returns the routes for vertices and their subtasks.
fn vertex_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs/{jobid}/vertices/{vertexid}", get(VIEWER, vertices::details, "Get a vertex and its subtasks"))
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/peek",
            get(VIEWER, peek::peek, "Sample the records that a vertex sends"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasktimes",
            get(VIEWER, vertices::subtask_times, "Get the times at which subtasks changed their states"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/taskmanagers",
            get(VIEWER, vertices::task_managers, "List the subtasks of a vertex by TaskManager"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/{subtaskindex}",
            get(VIEWER, vertices::subtask, "Get the current attempt of a subtask"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/{subtaskindex}/attempts",
            get(VIEWER, vertices::attempts, "List the recorded attempts of a subtask"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/{subtaskindex}/attempts/{attempt}",
            get(VIEWER, vertices::attempt, "Get an attempt of a subtask"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/metrics",
            get(VIEWER, metrics::vertex, "Get metrics of a vertex's subtasks"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/metrics",
            get(VIEWER, metrics::subtasks, "Get metrics aggregated over subtasks"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/{subtaskindex}/metrics",
            get(VIEWER, metrics::subtask, "Get metrics of a subtask"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/jm-operator-metrics",
            get(VIEWER, metrics::coordinators, "Get metrics of a vertex's sources"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/watermarks",
            get(VIEWER, metrics::watermarks, "Get the watermarks of subtasks"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/backpressure",
            get(VIEWER, backpressure::backpressure, "Get the backpressure of a vertex"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/flamegraph",
            get(VIEWER, flame_graphs::flame_graph, "Get a flame graph of a vertex"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/accumulators",
            get(VIEWER, accumulators::vertex, "Get the accumulators of a vertex"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/accumulators",
            get(VIEWER, accumulators::subtasks, "Get the accumulators of each subtask"),
        )
        .api_route(
            "/jobs/{jobid}/vertices/{vertexid}/subtasks/{subtaskindex}/attempts/{attempt}/accumulators",
            get(VIEWER, accumulators::attempt, "Get the accumulators of an attempt of a subtask"),
        )
}

/// Returns the routes for applications and the results of jobs.
fn application_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route(
            "/applications/overview",
            get(VIEWER, applications::overview, "List the applications, each with one job"),
        )
        .api_route("/applications/{applicationid}", get(VIEWER, applications::details, "Get an application"))
        .api_route(
            "/applications/{applicationid}/exceptions",
            get(VIEWER, applications::exceptions, "Get the failure that ended an application"),
        )
        .api_route(
            "/applications/{applicationid}/jobmanager/config",
            get(ADMIN, applications::config, "List the options of an application and its cluster"),
        )
        .api_route(
            "/applications/{applicationid}/cancel",
            post(OPERATOR, applications::cancel, "Cancel an application"),
        )
        .api_route(
            "/jobs/{jobid}/execution-result",
            get(VIEWER, applications::execution_result, "Get the result of a job"),
        )
}

/// Returns the routes of Flink that have no function in Millrace.
fn formality_routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/cluster", delete(ADMIN, formalities::shut_down, "Shut the cluster down, which is refused"))
        .api_route(
            "/datasets/{datasetid}",
            delete(OPERATOR, formalities::delete_data_set, "Delete a cached result (never found)"),
        )
        .api_route(
            "/datasets/delete/{triggerid}",
            get(VIEWER, formalities::data_set_deletion, "Get the status of the deletion of a cached result"),
        )
        .api_route(
            "/jobs/{jobid}/clientHeartbeat",
            patch(VIEWER, formalities::client_heartbeat, "Report that a job's client is alive, which has no effect"),
        )
        .api_route(
            "/jobs/{jobid}/rescaling",
            patch(
                OPERATOR,
                formalities::rescale,
                "Rescale a job by a savepoint, which is refused: change its requested parallelism instead",
            ),
        )
        .api_route(
            "/jobs/{jobid}/rescaling/{triggerid}",
            get(VIEWER, formalities::rescaling_outcome, "Get the status of a rescale by a savepoint, which is refused"),
        )
        .api_route(
            "/jobs/{jobid}/jobmanager/log-url",
            get(VIEWER, formalities::job_manager_log_url, "Get the URL of the log of a job's JobManager"),
        )
        .api_route(
            "/jobs/{jobid}/taskmanagers/{taskmanagerid}/log-url",
            get(VIEWER, formalities::task_manager_log_url, "Get the URL of the log of a TaskManager"),
        )
        .api_route(
            "/jobmanager/profiler",
            get(
                ADMIN,
                formalities::job_manager_profiles,
                "List profiles of the JobManager (always empty, as there is no JVM)",
            ),
        )
        .api_route(
            "/jobmanager/profiler",
            post(ADMIN, formalities::profile_job_manager, "Profile the JobManager, which is refused"),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/profiler",
            get(
                ADMIN,
                formalities::task_manager_profiles,
                "List profiles of a TaskManager (always empty, as there is no JVM)",
            ),
        )
        .api_route(
            "/taskmanagers/{taskmanagerid}/profiler",
            post(ADMIN, formalities::profile_task_manager, "Profile a TaskManager, which is refused"),
        )
}
