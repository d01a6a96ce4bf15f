//! `…/state` of jobs and savepoints: the state of operators as JSON, a Millrace extension.

use std::io;
use std::time::Duration;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use futures::{StreamExt, stream};
use millrace_jobmanager::Inspection;
use millrace_rest_api::StateReport;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use crate::download::Download;
use crate::error::RestError;
use crate::limits::Share;
use crate::openapi::get;
use crate::path::{Path, Query, path_parameter, query_parameter};
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant};

const KEYS_DEFAULT: usize = 20;

/// The size of an export's chunks, in bytes, and how long each waits for the client.
const CHUNK_BYTES: usize = 64 * 1024;
const SEND_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jobs/{jobid}/state", get(DEVELOPER, of_job, "Show a key's state, or the largest keys"))
        .api_route(
            "/jobs/{jobid}/state/export",
            get(DEVELOPER, export_of_job, "Download an operator's state as JSON lines"),
        )
        .api_route(
            "/savepoints/{savepointid}/state",
            get(DEVELOPER, of_savepoint, "Show a key's state in a savepoint, or the largest keys"),
        )
        .api_route(
            "/savepoints/{savepointid}/state/export",
            get(DEVELOPER, export_of_savepoint, "Download an operator's state in a savepoint as JSON lines"),
        )
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct StateQuery {
    /// An operator's uid. Without it, the response lists the operators.
    operator: Option<String>,
    /// A key as JSON, or a string without its quotes. Without it, the response lists the largest keys.
    key: Option<String>,
    /// The number of those keys; 20 by default, and 1,000 at most.
    #[schemars(with = "Option<u32>")]
    limit: Option<String>,
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ExportQuery {
    /// An operator's uid.
    operator: String,
}

type Report = Result<Json<StateReport>, RestError>;

async fn of_job(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<StateQuery>,
) -> Report {
    let share = state.limits.inspections.take(tenant.tenant(), tenant.mandate(), 1).await?;
    report(tenant.inspect_job(path_parameter("jobid", &id)?, query.operator.as_deref()).await?, query, share).await
}

async fn of_savepoint(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<StateQuery>,
) -> Report {
    let share = state.limits.inspections.take(tenant.tenant(), tenant.mandate(), 1).await?;
    report(tenant.inspect_savepoint(&id, query.operator.as_deref()).await?, query, share).await
}

async fn export_of_job(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<ExportQuery>,
) -> Result<Download, RestError> {
    let share = state.limits.inspections.take(tenant.tenant(), tenant.mandate(), 1).await?;
    Ok(export(tenant.inspect_job(path_parameter("jobid", &id)?, Some(&query.operator)).await?, share))
}

async fn export_of_savepoint(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<ExportQuery>,
) -> Result<Download, RestError> {
    let share = state.limits.inspections.take(tenant.tenant(), tenant.mandate(), 1).await?;
    Ok(export(tenant.inspect_savepoint(&id, Some(&query.operator)).await?, share))
}

async fn report(inspection: Inspection, query: StateQuery, share: Share) -> Report {
    let keys_max = query.limit.map_or(Ok(KEYS_DEFAULT), |text| query_parameter("limit", &text))?;
    // The thread goes on if the client hangs up, so it is what holds the share.
    let reading = spawn_blocking(move || (inspection.report(query.key.as_deref(), keys_max), share).0);
    Ok(Json(reading.await.map_err(|error| RestError::try_again(error.to_string()))??))
}

fn export(inspection: Inspection, share: Share) -> Download {
    let (sender, mut chunks) = mpsc::channel(1);
    let reading = spawn_blocking(move || {
        let _held = share;
        let mut chunk = String::new();
        let mut sent = Ok(());
        let read = inspection.export(|line| {
            chunk.extend([&line, "\n"]);
            if chunk.len() >= CHUNK_BYTES {
                sent = Handle::current()
                    .block_on(sender.send_timeout(Bytes::from(std::mem::take(&mut chunk)), SEND_TIMEOUT));
            }
            sent.is_ok()
        });
        read.inspect_err(|error| tracing::warn!(%error, "a state export was aborted")).map_err(io::Error::other)?;
        sent.map(|()| Bytes::from(chunk)).map_err(io::Error::other)
    });
    let last = stream::once(async { reading.await? });
    Download::streamed(stream::poll_fn(move |context| chunks.poll_recv(context)).map(Ok).chain(last), "state.jsonl")
}
