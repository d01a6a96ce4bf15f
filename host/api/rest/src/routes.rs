//! All paths, with and without the version prefix.
//!
//! Each module of handlers lists its own routes: the path, the role that it requires, and a short summary. The types of
//! a handler describe its input and output.

use aide::axum::ApiRouter;
use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use millrace_rest_api::ErrorCode;
use tower_http::catch_panic::CatchPanicLayer;

use crate::body::JSON_BODY_BYTES_MAX;
use crate::error::RestError;
use crate::options::RestOptions;
use crate::state::RestState;
use crate::tenant::authenticate;
use crate::{
    access, accumulators, alerts, applications, backpressure, bundles, checkpoints, cluster, cluster_summary,
    deployments, events, failed_records, files, flame_graphs, formalities, group, jobs, logs, metrics, mirrors,
    operator_state, peek, previews, processes, prometheus, rescaling, results, runtimes, savepoints, secrets, sql,
    stored_savepoints, streams, tables, upgrades, usage, vertices,
};

pub(crate) fn router(state: RestState) -> Router {
    let api = Router::from(api(&state.options)).route_layer(from_fn_with_state(state.clone(), authenticate));
    Router::new()
        .merge(api.clone())
        .nest("/v1", api)
        .fallback(no_such_path)
        .method_not_allowed_fallback(no_such_method)
        .layer(DefaultBodyLimit::max(JSON_BODY_BYTES_MAX))
        .layer(CatchPanicLayer::custom(panicked))
        .with_state(state)
}

/// Returns all paths without their version prefix, with their descriptions.
pub(crate) fn api(options: &RestOptions) -> ApiRouter<RestState> {
    let code = bundles::routes().merge(upgrades::routes()).merge(sql::routes()).merge(runtimes::routes());
    let code = code.merge(deployments::routes()).merge(previews::routes()).merge(mirrors::routes());
    let code = if options.submissions { code } else { code.layer(from_fn(no_submissions)) };
    code.merge(cluster::routes())
        .merge(events::routes())
        .merge(group::routes())
        .merge(processes::routes())
        .merge(prometheus::routes())
        .merge(access::routes())
        .merge(usage::routes())
        .merge(cluster_summary::routes())
        .merge(logs::routes())
        .merge(streams::routes())
        .merge(tables::routes())
        .merge(files::routes())
        .merge(secrets::routes())
        .merge(stored_savepoints::routes())
        .merge(alerts::routes())
        .merge(metrics::routes())
        .merge(jobs::routes())
        .merge(results::routes())
        .merge(accumulators::routes())
        .merge(rescaling::routes())
        .merge(savepoints::routes())
        .merge(checkpoints::routes())
        .merge(vertices::routes())
        .merge(peek::routes())
        .merge(failed_records::routes())
        .merge(operator_state::routes())
        .merge(backpressure::routes())
        .merge(flame_graphs::routes())
        .merge(applications::routes())
        .merge(formalities::routes())
}

/// Refuses changes of code. A process that runs a single application accepts neither new applications nor upgrades.
async fn no_submissions(request: Request, next: Next) -> Response {
    if matches!(*request.method(), Method::GET | Method::HEAD) {
        return next.run(request).await;
    }
    let text = "this cluster runs a single application and accepts no other code: submit the job to a session cluster \
                started with `millrace jobmanager`";
    RestError::new(StatusCode::FORBIDDEN, text).into_response()
}

async fn no_such_path(request: Request) -> RestError {
    RestError::not_found(format!("Unable to load requested file {}.", request.uri().path()))
        .with_code(ErrorCode::NoSuchRoute)
}

/// Answers 404 for a wrong method, as Flink does.
async fn no_such_method(request: Request) -> RestError {
    RestError::not_found(format!("Not found: {}", request.uri().path())).with_code(ErrorCode::NoSuchRoute)
}

/// Answers 500 after a panic. A faulty handler ends only its own request; the cause is in the process's log.
fn panicked(_: Box<dyn std::any::Any + Send>) -> Response {
    RestError::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal server error.").into_response()
}
