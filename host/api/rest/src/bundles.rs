//! `/jars`.

use std::collections::BTreeMap;

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::HeaderMap;
use millrace_jobmanager::{
    AskedCapability, Binding, RECOVERY_PATH, RunRequest as Run, TenantDispatcher, TenantNamedJobs, recovery_options,
    split_arguments,
};
use millrace_metadata_core::BundleRecord;
use millrace_rest_api::{
    ApplicationRunResponse, BundleFile, BundleList, BundleManifest, BundleUploaded, Empty, EntryPoint,
    ManifestComponent, PlanRequest, PlanResponse, RunRequest, RunResponse, UploadQuery,
};
use millrace_types::{BundleId, Digest, JobId, Quota, Warning, WarningCode};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::answer::Accepted;
use crate::audit::Audit;
use crate::body::Body;
use crate::client::Client;
use crate::error::RestError;
use crate::form::Form;
use crate::openapi::{delete, get, post};
use crate::path::{Path, Query, path_parameter, query_parameter};
use crate::plan::plan_of;
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant, VIEWER};

pub(crate) fn routes() -> ApiRouter<RestState> {
    ApiRouter::new()
        .api_route("/jars", get(VIEWER, list, "List the uploaded bundles"))
        .api_route("/jars/{jarid}", delete(DEVELOPER, remove, "Delete a bundle"))
        .api_route("/jars/{jarid}/plan", get(VIEWER, plan_get, "Get the job plan of a bundle"))
        .api_route(
            "/jars/{jarid}/plan",
            post(VIEWER, plan_post, "Get the job plan of a bundle, with arguments in the body"),
        )
        .api_route("/jars/{jarid}/manifest", get(VIEWER, manifest, "Get a bundle's manifest"))
        .api_route("/jars/{jarid}/run", post(DEVELOPER, run, "Run a bundle"))
        .api_route(
            "/jars/{jarid}/run-application",
            post(DEVELOPER, run_application, "Run a bundle and return its application"),
        )
        .api_route(
            "/jars/upload",
            // The handler has the limits.
            post(DEVELOPER, upload, "Upload a bundle").layer(DefaultBodyLimit::disable()),
        )
}

type Answer<T> = Result<Json<T>, RestError>;

/// `GET /jars`.
async fn list(State(state): State<RestState>, Tenant(tenant): Tenant, headers: HeaderMap) -> Json<BundleList> {
    let host = headers.get("host").and_then(|host| host.to_str().ok()).map(str::to_owned);
    let address = format!("{}://{}", state.options.tls.scheme(), host.unwrap_or_else(|| state.address.to_string()));

    let mut users = BTreeMap::<BundleId, Vec<String>>::new();
    for job in tenant.job_records().iter().filter(|job| !job.status.is_terminal()) {
        users.entry(job.submission.bundle.clone()).or_default().push(job.submission.id.to_string());
    }

    let mut files = Vec::new();
    for bundle in tenant.bundles().into_iter().filter(|bundle| !bundle.is_hidden) {
        files.push(BundleFile {
            id: bundle.id.to_string(),
            name: bundle.id.file_name().to_owned(),
            uploaded: bundle.uploaded_at.0,
            entry: entry_points(&bundle),
            jobs: users.remove(&bundle.id).unwrap_or_default(),
        });
    }
    Json(BundleList { address, files })
}

fn entry_points(bundle: &BundleRecord) -> Vec<EntryPoint> {
    let description = Some(format!("{} {}", bundle.name, bundle.version));
    bundle.entry.iter().map(|name| EntryPoint { name: name.clone(), description: description.clone() }).collect()
}

/// `POST /jars/upload`: a multipart form with a bundle, and any files to attach to it.
async fn upload(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    audit: Audit,
    Query(query): Query<UploadQuery>,
    form: Form,
) -> Answer<BundleUploaded> {
    let binding = match query.job {
        _ if query.rebind => Binding::Current,
        Some(job) => Binding::AsInJob(query_parameter("job", &job)?),
        None => Binding::Keep,
    };

    let quota = tenant.quotas().quota(Quota::Uploads);
    let upload = state.uploads.receive(tenant.tenant(), tenant.mandate(), quota, form).await?;
    let (id, mut warnings) = tenant.upload_bundle_with(upload.content, binding).await?;
    audit.name("bundle", [&id]);

    warnings.splice(..0, upload.warning.map(|text| WarningCode::UploadedFiles.warning(text)));
    Ok(Json(BundleUploaded {
        filename: format!("/bundles/{}/{id}", tenant.tenant()),
        status: "success".to_owned(),
        warnings: Warning::texts(&warnings),
        warning_codes: Warning::codes(&warnings),
    }))
}

/// `DELETE /jars/:id`.
async fn remove(Tenant(tenant): Tenant<TenantNamedJobs>, Path(id): Path<String>) -> Answer<Empty> {
    // Flink answers 400 if there is no such file.
    let missing = || RestError::bad_request(format!("File {id} does not exist: GET /jars lists the uploaded bundles"));
    let bundle: BundleId = id.parse().map_err(|_| missing())?;
    if !tenant.dispatcher().bundle(&bundle).is_ok_and(|record| !record.is_hidden) {
        return Err(missing());
    }

    tenant.delete_upload(&bundle).await?;
    Ok(Json(Empty {}))
}

/// `GET /jars/:id/manifest`.
async fn manifest(Tenant(tenant): Tenant, Path(id): Path<String>) -> Answer<BundleManifest> {
    let id = bundle_id(&id)?;
    let record = tenant.bundle(&id)?;
    let manifest = tenant.manifest(&id).await?;
    let application = manifest.application;
    let (capabilities, granted_capabilities) =
        capability_names(tenant.quotas().asked_capabilities(&manifest.capabilities));
    let options = application.parallelism.map(|count| ("parallelism.default".to_owned(), count.to_string()));
    let component = |(name, digest): (&String, &Digest)| {
        let limits = manifest.components.get(name).map(|component| &component.limits);
        let component = ManifestComponent {
            digest: digest.to_string(),
            memory_bytes: limits.and_then(|limits| limits.memory.as_ref()).map(|memory| memory.bytes()),
            call_deadline_ms: limits.and_then(|limits| limits.call_deadline.as_ref()).map(|span| span.ms()),
            runtime: record.runtimes.get(name).map(Digest::to_string),
        };
        (name.clone(), component)
    };
    Ok(Json(BundleManifest {
        program: tenant.runs_program(&id).await?,
        entries: entry_points(&record),
        name: application.name,
        version: application.version,
        capabilities,
        granted_capabilities,
        options: options.into_iter().collect(),
        components: record.components.iter().map(component).collect(),
    }))
}

/// Returns the names of all capabilities that a bundle requests, and of those that are granted.
pub(crate) fn capability_names(asked: Vec<AskedCapability>) -> (Vec<String>, Vec<String>) {
    let granted = asked.iter().filter(|capability| capability.is_granted).map(|capability| capability.name.clone());
    let granted = granted.collect();
    (asked.into_iter().map(|capability| capability.name).collect(), granted)
}

/// Query parameters of a run request. They are an alternative to the fields of the body.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", default)]
pub(crate) struct RunQuery {
    /// The component with the builder, if the bundle has several.
    entry_class: Option<String>,
    /// The parallelism of operators that do not set their own.
    #[schemars(with = "Option<u32>")]
    parallelism: Option<String>,
    /// The application's arguments as one string, split at white space outside of quotes.
    program_args: Option<String>,
    /// The application's arguments, separated by commas.
    #[serde(rename = "programArg")]
    program_arg: Option<String>,
    /// The savepoint to restore state from.
    #[serde(rename = "savepointPath")]
    savepoint_path: Option<String>,
    /// Whether to skip state that no operator claims.
    #[serde(rename = "allowNonRestoredState")]
    #[schemars(with = "Option<bool>")]
    allow_non_restored_state: Option<String>,
}

/// `GET /jars/:id/plan`.
async fn plan_get(tenant: Tenant, id: Path<String>, query: Query<RunQuery>) -> Answer<PlanResponse> {
    plan_post(tenant, id, query, Body(PlanRequest::default())).await
}

/// `POST /jars/:id/plan`.
async fn plan_post(
    Tenant(tenant): Tenant,
    Path(id): Path<String>,
    Query(query): Query<RunQuery>,
    Body(request): Body<PlanRequest>,
) -> Answer<PlanResponse> {
    let bundle = bundle_id(&id)?;
    let request = RunRequest {
        entry_class: request.entry_class,
        program_args: request.program_args,
        program_args_list: request.program_args_list,
        env: request.env,
        parallelism: request.parallelism,
        job_id: request.job_id,
        flink_configuration: request.flink_configuration,
        ..RunRequest::default()
    };
    let run = run_of(request, query)?;
    let job = run.job.unwrap_or_else(|| JobId::from_bytes([0; 16]));
    let plan = tenant.plan(&bundle, &run).await?;
    Ok(Json(PlanResponse { plan: plan_of(&plan.job_graph, job, &plan.stream_graph.name) }))
}

/// `POST /jars/:id/run`.
async fn run(
    Tenant(tenant): Tenant,
    client: Client,
    audit: Audit,
    Path(id): Path<String>,
    Query(query): Query<RunQuery>,
    Body(request): Body<RunRequest>,
) -> Answer<RunResponse> {
    let bundle = listed_bundle(&tenant, &id)?;
    let run = run_of(request, query)?;
    let millrace_jobmanager::Submitted { job, notes } = tenant.run(&bundle, run).await?;
    audit.name("job", [job]);
    let warnings = [tenant.warnings(job).await?, notes].concat();
    Ok(Json(RunResponse {
        jobid: job.to_string(),
        application_id: job.to_string(),
        warnings: client.warnings(&warnings),
        warning_codes: Warning::codes(&warnings),
    }))
}

/// `POST /jars/:id/run-application`: the same as `run`. Flink's endpoint runs the application's code in the cluster,
/// and Millrace always runs it there.
async fn run_application(
    Tenant(tenant): Tenant,
    audit: Audit,
    Path(id): Path<String>,
    Query(query): Query<RunQuery>,
    Body(request): Body<RunRequest>,
) -> Result<Accepted<ApplicationRunResponse>, RestError> {
    let bundle = listed_bundle(&tenant, &id)?;
    let job = tenant.run(&bundle, run_of(request, query)?).await?.job;
    audit.name("job", [job]);
    Ok(Accepted(ApplicationRunResponse { applicationid: job.to_string() }))
}

pub(crate) fn bundle_id(id: &str) -> Result<BundleId, RestError> {
    id.parse().map_err(|_| no_such_bundle(id))
}

/// Rejects a deleted bundle whose code is only kept for a named job.
fn listed_bundle(tenant: &TenantDispatcher, id: &str) -> Result<BundleId, RestError> {
    let bundle = bundle_id(id)?;
    if tenant.bundle(&bundle).is_ok_and(|record| record.is_hidden) {
        return Err(no_such_bundle(id));
    }
    Ok(bundle)
}

fn no_such_bundle(id: &str) -> RestError {
    RestError::not_found(format!("Bundle {id} does not exist: GET /jars lists the uploaded bundles"))
}

/// Returns the options of a run. Restore settings such as `savepointPath` override the equivalent options.
fn options_of(request: &RunRequest, query: &RunQuery) -> Result<BTreeMap<String, String>, RestError> {
    let mut options = request.flink_configuration.clone().unwrap_or_default();
    let path = request.savepoint_path.as_ref().or(query.savepoint_path.as_ref()).filter(|path| !path.is_empty());
    if path.is_some() || options.contains_key(RECOVERY_PATH) {
        let in_query = query.allow_non_restored_state.as_ref().map(|text| text.to_ascii_lowercase());
        let in_query = in_query.map(|text| query_parameter("allowNonRestoredState", &text)).transpose()?;
        let claim = request.claim_mode.as_ref().or(request.restore_mode.as_ref());
        let skip = request.allow_non_restored_state.or(in_query);
        options.extend(recovery_options(path.cloned(), claim.cloned(), skip));
    }
    Ok(options)
}

/// Converts a request for the Dispatcher. The body overrides the query.
fn run_of(request: RunRequest, query: RunQuery) -> Result<Run, RestError> {
    let options = options_of(&request, &query)?;
    let parallelism = match (request.parallelism, query.parallelism) {
        (Some(stated), _) => Some(stated),
        (None, Some(text)) => Some(query_parameter("parallelism", &text)?),
        (None, None) => None,
    };
    let args = match (request.program_args_list, request.program_args, query.program_arg, query.program_args) {
        (Some(list), ..) => list,
        (None, None, Some(listed), _) => listed.split(',').map(str::to_owned).collect(),
        (None, Some(text), ..) | (None, None, None, Some(text)) => split_arguments(&text).map_err(|reason| {
            RestError::bad_request(format!("programArgs: {reason}: close it, or use programArgsList"))
        })?,
        (None, None, None, None) => Vec::new(),
    };
    let job = request.job_id.map(|id| path_parameter("jobId", &id)).transpose()?;
    let application = request.application_id.map(|id| path_parameter("applicationId", &id)).transpose()?;
    if job.is_some() && application.is_some() && job != application {
        return Err(RestError::bad_request(
            "An application and its job share one id: specify either jobId or applicationId",
        ));
    }
    Ok(Run {
        job: job.or(application),
        entry: request.entry_class.or(query.entry_class).filter(|entry| !entry.is_empty()),
        args,
        env: request.env,
        deployed_at: None,
        // The planner rejects an invalid parallelism, so that the error message is the same everywhere.
        parallelism: parallelism.map(|stated: i64| u32::try_from(stated).unwrap_or(0)),
        replaces: None,
        options,
    })
}
