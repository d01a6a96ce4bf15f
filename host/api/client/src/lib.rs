//! A typed client of the REST API, used by the command line and by the tests.
//!
//! Invariants:
//! - Every request has a deadline ([`ClientOptions`]). A transfer has one for each pause instead.
//! - An error status becomes a [`ClientError::Refused`] with the server's own messages.
//! - During a JobManager failover, the client retries requests that are safe to repeat (`transport.rs`).

mod access;
mod declarations;
mod deployments;
mod download;
mod draining;
mod error;
mod files;
mod inspection;
mod mirrors;
mod names;
mod savepoints;
mod secrets;
mod sql;
mod streams;
mod transport;
mod upload;

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
pub use deployments::VersionForm;
pub use error::ClientError;
pub use inspection::StateOf;
pub use millrace_rest_api as api;
pub use names::file_path;
use reqwest::{Method, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
pub use transport::fresh_id;
use transport::{Call, Transport};

/// Timeout of a request that makes the cluster compile a bundle's components. By default, the cluster stops a compiler
/// after ten minutes.
const COMPILED_WITHIN: Duration = Duration::from_secs(11 * 60);

/// Timeouts and credentials of a client.
#[derive(Debug, Clone)]
pub struct ClientOptions {
    pub connect_timeout_ms: u64,
    /// Timeout of a whole request. A request that compiles components may take longer. A transfer may take any time,
    /// but no pause in it may be longer.
    pub request_timeout_ms: u64,
    /// How long requests are retried while no JobManager leads.
    pub retry_timeout_ms: u64,
    /// Needed if the cluster requires tokens.
    pub token: Option<Token>,
    /// The tenant for which an admin acts; defaults to the token's own.
    pub tenant: Option<String>,
    /// A PEM file with the CA certificate of an HTTPS cluster; defaults to the system's trust store.
    pub certificate_authority: Option<PathBuf>,
}

/// A token. Its `Debug` output hides the text, so that logs do not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Token(String);

impl Token {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the secret text, to store or send it.
    pub fn text(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Token(…)")
    }
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            connect_timeout_ms: 3_000,
            request_timeout_ms: 120_000,
            retry_timeout_ms: 20_000,
            token: None,
            tenant: None,
            certificate_authority: None,
        }
    }
}

/// A bundle that the cluster has accepted.
#[derive(Debug, Clone)]
pub struct Uploaded {
    pub id: String,
    pub warnings: Vec<String>,
}

/// A client of one cluster; cheap to clone.
#[derive(Debug, Clone)]
pub struct Client {
    transport: Transport,
}

impl Client {
    /// Creates a client. `addresses` lists the cluster's JobManagers as `HOST:PORT` or `https://HOST:PORT`, separated
    /// by commas. One reachable address is enough.
    pub fn new(addresses: &str, options: &ClientOptions) -> Result<Self, ClientError> {
        Ok(Self { transport: Transport::new(addresses, options)? })
    }

    /// Returns the address of the JobManager that answered last, with `http://` or `https://`.
    pub fn base_url(&self) -> &str {
        self.transport.base()
    }

    /// `GET /config`.
    pub async fn config(&self) -> Result<api::ClusterConfig, ClientError> {
        self.transport.get("/config").await
    }

    /// `GET /session`: how the cluster identifies this client.
    pub async fn session(&self) -> Result<api::SessionInfo, ClientError> {
        self.transport.get("/session").await
    }

    /// `GET /overview`.
    pub async fn overview(&self) -> Result<api::ClusterOverview, ClientError> {
        self.transport.get("/overview").await
    }

    /// `GET /taskmanagers`.
    pub async fn task_managers(&self) -> Result<api::TaskManagerList, ClientError> {
        self.transport.get("/taskmanagers").await
    }

    /// `GET /jobs/:id/metrics`: the values of these metrics; metrics that the job lacks are left out.
    pub async fn job_metrics(&self, id: &str, names: &[&str]) -> Result<Vec<api::Metric>, ClientError> {
        self.transport.get(&format!("/jobs/{id}/metrics?get={}", names.join(","))).await
    }

    /// `GET /taskmanagers/:id/metrics`: the values of these metrics.
    pub async fn task_manager_metrics(&self, id: &str, names: &[&str]) -> Result<Vec<api::Metric>, ClientError> {
        self.transport.get(&format!("/taskmanagers/{id}/metrics?get={}", names.join(","))).await
    }

    /// Uploads a bundle and returns its id.
    pub async fn upload(&self, path: &Path) -> Result<String, ClientError> {
        let local = |error: std::io::Error| ClientError::LocalFile { path: path.to_owned(), source: error };
        let bytes = tokio::fs::read(path).await.map_err(local)?;
        let name = path.file_name().map_or_else(|| "bundle.mrb".to_owned(), |name| name.to_string_lossy().into_owned());
        Ok(self.upload_bundle(&name, bytes.into()).await?.id)
    }

    /// `POST /jars/upload`.
    pub async fn upload_bundle(&self, file_name: &str, bytes: Bytes) -> Result<Uploaded, ClientError> {
        self.upload_bundle_with(file_name, bytes, &api::UploadQuery::default()).await
    }

    /// `POST /jars/upload`, with a choice of the runtime for source and thin bundles.
    pub async fn upload_bundle_with(
        &self,
        file_name: &str,
        bytes: Bytes,
        query: &api::UploadQuery,
    ) -> Result<Uploaded, ClientError> {
        let route = match &query.job {
            _ if query.rebind => "/jars/upload?rebind=true".to_owned(),
            Some(job) => format!("/jars/upload?job={job}"),
            None => "/jars/upload".to_owned(),
        };

        let uploaded: api::BundleUploaded = self.send_code(&route, file_name, bytes).await?;
        let id = uploaded.filename.rsplit('/').next().unwrap_or_default();
        Ok(Uploaded { id: id.to_owned(), warnings: uploaded.warnings })
    }

    /// `GET /runtimes`.
    pub async fn runtimes(&self) -> Result<api::RuntimeList, ClientError> {
        self.transport.get("/runtimes").await
    }

    /// `POST /runtimes/:language`, for a runtime that this release has built.
    pub async fn install_runtime(&self, language: &str, component: Bytes) -> Result<api::RuntimeInfo, ClientError> {
        let route = format!("/runtimes/{language}?sdk-version={}", env!("CARGO_PKG_VERSION"));
        self.send_code(&route, "runtime.wasm", component).await
    }

    /// Posts a file as a form, and waits while the server compiles it.
    async fn send_code<T: DeserializeOwned>(
        &self,
        route: &str,
        file_name: &str,
        bytes: Bytes,
    ) -> Result<T, ClientError> {
        let form = || {
            let part = reqwest::multipart::Part::stream_with_length(bytes.clone(), bytes.len() as u64);
            reqwest::multipart::Form::new().part("jarfile", part.file_name(file_name.to_owned()))
        };
        // Code is identified by its digest, so repeating is safe.
        let call = Call::keyed_post(route);
        self.transport.answer(&call, |request| request.multipart(form()).timeout(COMPILED_WITHIN)).await
    }

    /// `GET /jars`.
    pub async fn bundles(&self) -> Result<api::BundleList, ClientError> {
        self.transport.get("/jars").await
    }

    /// `DELETE /jars/:id`.
    pub async fn delete_bundle(&self, id: &str) -> Result<api::Empty, ClientError> {
        self.transport.answer(&Call::new(Method::DELETE, &format!("/jars/{id}")), |request| request).await
    }

    /// `POST /jars/:id/run`. Sets a job id if the request has none, so that a repeated request starts only one job.
    pub async fn run(&self, id: &str, request: &api::RunRequest) -> Result<api::RunResponse, ClientError> {
        let mut request = request.clone();
        request.job_id.get_or_insert_with(fresh_id);
        self.compiled(&format!("/jars/{id}/run"), &request).await
    }

    /// Sends a request that needs a bundle's compiled components.
    async fn compiled<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, ClientError> {
        let call = Call::keyed_post(path);
        self.transport.answer(&call, |request| request.json(body).timeout(COMPILED_WITHIN)).await
    }

    /// `GET /jobs/overview`.
    pub async fn jobs(&self) -> Result<api::JobsOverview, ClientError> {
        self.transport.get("/jobs/overview").await
    }

    /// `GET /cluster/jobs`: the jobs of all tenants, for an admin.
    pub async fn cluster_jobs(&self) -> Result<api::ClusterJobs, ClientError> {
        self.transport.get("/cluster/jobs").await
    }

    /// `GET /jobs/:id`.
    pub async fn job(&self, id: &str) -> Result<api::JobDetails, ClientError> {
        self.transport.get(&format!("/jobs/{id}")).await
    }

    /// `GET /jobs/:id/config`.
    pub async fn job_config(&self, id: &str) -> Result<api::JobConfig, ClientError> {
        self.transport.get(&format!("/jobs/{id}/config")).await
    }

    /// `GET /jobs/:id/status`.
    pub async fn status(&self, id: &str) -> Result<api::JobStatusInfo, ClientError> {
        self.transport.get(&format!("/jobs/{id}/status")).await
    }

    /// `GET /jobs/:id/exceptions`.
    pub async fn exceptions(&self, id: &str) -> Result<api::JobExceptions, ClientError> {
        self.transport.get(&format!("/jobs/{id}/exceptions")).await
    }

    /// `GET /jobs/:id/accumulators`.
    pub async fn accumulators(&self, id: &str) -> Result<api::JobAccumulators, ClientError> {
        self.transport.get(&format!("/jobs/{id}/accumulators")).await
    }

    /// `GET /jobs/:id/vertices/:vertex`.
    pub async fn vertex(&self, id: &str, vertex: &str) -> Result<api::VertexDetails, ClientError> {
        self.transport.get(&format!("/jobs/{id}/vertices/{vertex}")).await
    }

    /// `PATCH /jobs/:id?mode=cancel`.
    pub async fn cancel(&self, id: &str) -> Result<api::Empty, ClientError> {
        self.transport.answer(&Call::new(Method::PATCH, &format!("/jobs/{id}?mode=cancel")), |request| request).await
    }

    /// `PATCH /jobs/:id?keep-checkpoints=true`: the job ends as failed, and leaves its checkpoints.
    pub async fn cancel_keeping_checkpoints(&self, id: &str) -> Result<api::Empty, ClientError> {
        let path = format!("/jobs/{id}?keep-checkpoints=true");
        self.transport.answer(&Call::new(Method::PATCH, &path), |request| request).await
    }

    /// `POST /jobs/:id/savepoints`.
    pub async fn savepoint(
        &self,
        id: &str,
        request: &api::SavepointTriggerRequest,
    ) -> Result<api::TriggerResponse, ClientError> {
        self.triggered(&format!("/jobs/{id}/savepoints"), request).await
    }

    /// `POST /jobs/:id/stop`: takes a savepoint and ends the job.
    pub async fn stop(&self, id: &str, request: &api::StopRequest) -> Result<api::TriggerResponse, ClientError> {
        self.triggered(&format!("/jobs/{id}/stop"), request).await
    }

    /// `GET /jobs/:id/savepoints/:trigger`.
    pub async fn savepoint_status(
        &self,
        id: &str,
        trigger: &str,
    ) -> Result<api::OperationStatus<api::SavepointOutcome>, ClientError> {
        self.transport.get(&format!("/jobs/{id}/savepoints/{trigger}")).await
    }

    /// `POST /jobs/:id/upgrade`: replaces the code of a running job.
    pub async fn upgrade(&self, id: &str, request: &api::UpgradeRequest) -> Result<api::TriggerResponse, ClientError> {
        self.triggered(&format!("/jobs/{id}/upgrade"), request).await
    }

    /// `GET /jobs/:id/upgrade/:trigger`.
    pub async fn upgrade_status(
        &self,
        id: &str,
        trigger: &str,
    ) -> Result<api::OperationStatus<api::UpgradeOutcome>, ClientError> {
        self.transport.get(&format!("/jobs/{id}/upgrade/{trigger}")).await
    }

    /// `POST /jobs/:id/checkpoints`: triggers a checkpoint now.
    pub async fn trigger_checkpoint(
        &self,
        id: &str,
        request: &api::CheckpointTriggerRequest,
    ) -> Result<api::TriggerResponse, ClientError> {
        self.triggered(&format!("/jobs/{id}/checkpoints"), request).await
    }

    /// `GET /jobs/:id/checkpoints/:trigger`.
    pub async fn checkpoint_status(
        &self,
        id: &str,
        trigger: &str,
    ) -> Result<api::OperationStatus<api::CheckpointOutcome>, ClientError> {
        self.transport.get(&format!("/jobs/{id}/checkpoints/{trigger}")).await
    }

    /// `GET /jobs/:id/checkpoints`.
    pub async fn checkpoints(&self, id: &str) -> Result<api::CheckpointStatistics, ClientError> {
        self.transport.get(&format!("/jobs/{id}/checkpoints")).await
    }

    /// `GET /jobs/:id/checkpoints/config`.
    pub async fn checkpoint_config(&self, id: &str) -> Result<api::CheckpointConfig, ClientError> {
        self.transport.get(&format!("/jobs/{id}/checkpoints/config")).await
    }

    /// `POST /savepoint-disposal`.
    pub async fn dispose(&self, request: &api::DisposalRequest) -> Result<api::TriggerResponse, ClientError> {
        self.transport.json(Call::new(Method::POST, "/savepoint-disposal"), request).await
    }

    /// `GET /savepoint-disposal/:trigger`.
    pub async fn disposal_status(
        &self,
        trigger: &str,
    ) -> Result<api::OperationStatus<api::DisposalOutcome>, ClientError> {
        self.transport.get(&format!("/savepoint-disposal/{trigger}")).await
    }

    /// Returns rows of a job's `collect` sinks, starting at position `from`. The server waits up to `wait_ms` for the
    /// first row.
    pub async fn results(&self, id: &str, from: u64, wait_ms: u64) -> Result<api::CollectedResults, ClientError> {
        self.transport.get(&format!("/jobs/{id}/results?from={from}&wait-ms={wait_ms}")).await
    }

    /// `GET /jobs/:id/log`: the log of the job's tasks, optionally filtered by vertex and subtask index.
    pub async fn log(&self, id: &str, vertex: Option<&str>, subtask: Option<u32>) -> Result<api::JobLog, ClientError> {
        let vertex = vertex.map(|vertex| format!("vertex={vertex}"));
        let subtask = subtask.map(|subtask| format!("subtask={subtask}"));
        let query: Vec<String> = vertex.into_iter().chain(subtask).collect();
        self.transport.get(&format!("/jobs/{id}/log?{}", query.join("&"))).await
    }

    /// Sends a request with an optional JSON body, for endpoints that have no method here. `path` is relative to `/v1`.
    pub async fn raw(
        &self,
        method: Method,
        path: &str,
        body: Option<String>,
    ) -> Result<(StatusCode, String), ClientError> {
        let call = Call::new(method, path);
        let add = |request: reqwest::RequestBuilder| match &body {
            Some(body) => request.header("content-type", "application/json").body(body.clone()),
            None => request,
        };
        let response = self.transport.send(&call, add).await?;
        let status = response.status();
        let text = response.text().await.map_err(|error| ClientError::unreachable(self.base_url(), &error))?;
        Ok((status, text))
    }

    /// `GET /cluster/members`.
    pub async fn members(&self) -> Result<api::GroupInfo, ClientError> {
        self.transport.get("/cluster/members").await
    }

    /// `GET /cluster/backup`: the contents of a backup file.
    pub async fn backup(&self) -> Result<Vec<u8>, ClientError> {
        download::Download::begin(&self.transport, "/cluster/backup").await?.into_memory().await
    }

    /// `POST /cluster/members`.
    pub async fn add_member(&self, member: &api::NewMember) -> Result<api::Empty, ClientError> {
        // The server does not add an existing member twice.
        self.transport.json(Call::keyed_post("/cluster/members"), member).await
    }

    /// `DELETE /cluster/members/:id`.
    pub async fn remove_member(&self, id: u64) -> Result<api::Empty, ClientError> {
        self.transport.answer(&Call::new(Method::DELETE, &format!("/cluster/members/{id}")), |request| request).await
    }

    /// `PUT /cluster/members/:id`.
    pub async fn readdress_member(&self, id: u64, to: &api::NewAddresses) -> Result<api::Empty, ClientError> {
        self.transport.json(Call::new(Method::PUT, &format!("/cluster/members/{id}")), to).await
    }

    /// Triggers an operation whose outcome is fetched later. The client chooses the trigger id, so that a retried
    /// request starts the operation only once.
    async fn triggered(&self, path: &str, request: &impl Serialize) -> Result<api::TriggerResponse, ClientError> {
        let unexpected = |reason: String| ClientError::UnexpectedAnswer { path: path.to_owned(), reason };
        let mut body = serde_json::to_value(request).map_err(|error| unexpected(error.to_string()))?;
        if let Some(fields) = body.as_object_mut() {
            fields.entry("triggerId").or_insert_with(|| fresh_id().into());
        }
        self.transport.json(Call::keyed_post(path), &body).await
    }
}
