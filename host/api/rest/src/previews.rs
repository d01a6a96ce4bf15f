//! `/deployments/:name/test` and `/deployments/:name/preview`. Both run the caller's code, and store nothing.

use aide::axum::ApiRouter;
use axum::Json;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use millrace_job_core::declared::Run;
use millrace_jobmanager::{Binding, RunRequest, TenantNamedJobs, TenantPreviews, TestRequest, VersionSettings};
use millrace_rest_api::{TestResult, VersionPreview};
use millrace_types::JobStatus;

use crate::deployment_name::Named;
use crate::error::RestError;
use crate::openapi::post;
use crate::state::RestState;
use crate::tenant::{DEVELOPER, Tenant};
use crate::uploads::UploadPermit;
use crate::version_form::{SentVersion, VersionForm};

pub(crate) fn routes() -> ApiRouter<RestState> {
    // The form has its own limits.
    ApiRouter::new()
        .api_route(
            "/deployments/{deployment}/test",
            post(DEVELOPER, test, "Run code on sample records").layer(DefaultBodyLimit::disable()),
        )
        .api_route(
            "/deployments/{deployment}/preview",
            post(DEVELOPER, preview, "Compare the output of new code with that of the running version")
                .layer(DefaultBodyLimit::disable()),
        )
}

/// `POST /deployments/:name/test`. The name need not exist.
async fn test(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Tenant(previews): Tenant<TenantPreviews>,
    _: Named,
    form: VersionForm<true>,
) -> Result<Json<TestResult>, RestError> {
    let sent = form.receive(&state, &tenant).await?;
    let binding = if sent.settings.rebind { Binding::Current } else { Binding::Keep };

    let (request, _permit) = request_of(sent, binding);
    Ok(Json(previews.test(request).await?))
}

/// `POST /deployments/:name/preview`.
async fn preview(
    State(state): State<RestState>,
    Tenant(tenant): Tenant,
    Tenant(previews): Tenant<TenantPreviews>,
    Tenant(named_jobs): Tenant<TenantNamedJobs>,
    Named(name): Named,
    form: VersionForm<true>,
) -> Result<Json<VersionPreview>, RestError> {
    let sent = form.receive(&state, &tenant).await?;
    let declaration = named_jobs.deployment(&name).await?;
    let has_failed = |run: &&Run| tenant.job(run.job).is_ok_and(|job| job.record.status == JobStatus::Failed);
    let Some(running) = declaration.running().or_else(|| declaration.current.as_ref().filter(has_failed)) else {
        let name = &name.name;
        let text =
            format!("{name} has no running version to compare with: resume it, or test the code on sample records");
        return Err(RestError::new(StatusCode::CONFLICT, text));
    };

    let binding = sent.settings.binding(&declaration);
    let (request, _permit) = request_of(sent, binding);
    Ok(Json(previews.preview(running.job, request).await?))
}

/// Holding the permit limits how many tests a tenant runs at a time.
fn request_of(sent: SentVersion, binding: Binding) -> (TestRequest, UploadPermit) {
    let VersionSettings { args, env, options, parallelism, .. } = sent.settings;
    let run = RunRequest { args, env, parallelism, options, ..RunRequest::default() };
    (TestRequest { code: sent.code, binding, run, inputs: sent.inputs, answers: sent.answers }, sent.permit)
}
