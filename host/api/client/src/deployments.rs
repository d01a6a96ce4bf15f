//! Named jobs. A request for a change returns its outcome, or the status `changing` if the change is still under way.

use bytes::Bytes;
use reqwest::Method;
use reqwest::multipart::{Form, Part};
use serde::de::DeserializeOwned;

use crate::api::{DeploymentChange, DeploymentName};
use crate::names::{encoded, route};
use crate::transport::Call;
use crate::{COMPILED_WITHIN, Client, ClientError, api};

/// Ends a request before a proxy would: most give up after a minute of silence. The caller then polls.
const SHORT_WAIT: &str = "max-wait=30s";

/// How often a version is sent again after a proxy has given up.
const GATEWAY_TIMEOUTS_MAX: u32 = 4;

/// The form that describes a version.
#[derive(Debug, Clone, Default)]
pub struct VersionForm {
    /// The file name, from which the cluster infers the language of source code.
    pub file_name: String,
    pub code: Bytes,
    /// The text fields, such as `arg` and `env`. A name may be repeated.
    pub fields: Vec<(&'static str, String)>,
    /// For a test: the sample records, by field name.
    pub inputs: Vec<(String, Bytes)>,
}

impl VersionForm {
    fn to_multipart(&self) -> Form {
        let file = |name: &str, bytes: &Bytes| {
            Part::stream_with_length(bytes.clone(), bytes.len() as u64).file_name(name.to_owned())
        };

        // The server does not decode percent-encoded field names.
        let mut form = Form::new().percent_encode_noop().part("code", file(&self.file_name, &self.code));
        for (name, value) in &self.fields {
            form = form.text(*name, value.clone());
        }
        for (name, records) in &self.inputs {
            form = form.part(name.clone(), file("input", records));
        }
        form
    }
}

/// Returns the route of a named job, followed by a suffix such as `/versions` or `?wait=false`.
fn named_route(name: &DeploymentName, suffix: &str) -> Result<String, ClientError> {
    let path = route("deployments", &name.name)? + suffix;
    let Some(owner) = &name.owner else { return Ok(path) };

    let separator = if suffix.contains('?') { '&' } else { '?' };
    Ok(format!("{path}{separator}owner={}", encoded(owner)))
}

impl Client {
    /// `GET /deployments`.
    pub async fn deployments(&self) -> Result<api::DeploymentList, ClientError> {
        self.transport.get("/deployments").await
    }

    /// `GET /cluster/deployments`: the page after a tenant's name, or the first one if that is empty.
    pub async fn all_deployments(&self, after: &str) -> Result<api::ClusterDeployments, ClientError> {
        self.transport.get(&format!("/cluster/deployments?after={}", encoded(after))).await
    }

    /// `GET /deployments/:name`.
    pub async fn deployment(&self, name: &DeploymentName) -> Result<api::DeploymentInfo, ClientError> {
        self.transport.get(&named_route(name, "")?).await
    }

    /// `GET /deployments/:name/versions`.
    pub async fn deployment_versions(&self, name: &DeploymentName) -> Result<api::DeploymentVersions, ClientError> {
        self.transport.get(&named_route(name, "/versions")?).await
    }

    /// `GET /deployments/:name/versions/:version`.
    pub async fn deployment_version(
        &self,
        name: &DeploymentName,
        version: u32,
    ) -> Result<api::DeploymentVersion, ClientError> {
        self.transport.get(&named_route(name, &format!("/versions/{version}"))?).await
    }

    /// `GET /deployments/:name/logs`.
    pub async fn deployment_log(&self, name: &DeploymentName) -> Result<api::DeploymentLog, ClientError> {
        self.transport.get(&named_route(name, "/logs")?).await
    }

    /// `POST /deployments/:name`.
    pub async fn deploy(
        &self,
        name: &DeploymentName,
        form: &VersionForm,
        wait: bool,
    ) -> Result<DeploymentChange, ClientError> {
        self.send_version(&named_route(name, &format!("?wait={wait}&{SHORT_WAIT}"))?, form).await
    }

    /// `POST /deployments/:name/test`.
    pub async fn test_version(
        &self,
        name: &DeploymentName,
        form: &VersionForm,
    ) -> Result<api::TestResult, ClientError> {
        self.send_version(&named_route(name, "/test")?, form).await
    }

    /// `POST /deployments/:name/preview`.
    pub async fn preview_version(
        &self,
        name: &DeploymentName,
        form: &VersionForm,
    ) -> Result<api::VersionPreview, ClientError> {
        self.send_version(&named_route(name, "/preview")?, form).await
    }

    /// `POST /deployments/:name/rollback`.
    pub async fn roll_back(
        &self,
        name: &DeploymentName,
        request: &api::RollbackRequest,
    ) -> Result<DeploymentChange, ClientError> {
        let path = named_route(name, &format!("/rollback?{SHORT_WAIT}"))?;
        // Without a version, a repeated request would roll back a second time.
        let call = Call { repeatable: request.version.is_some(), ..Call::new(Method::POST, &path) };
        self.transport.answer(&call, |call| call.json(request).timeout(COMPILED_WITHIN)).await
    }

    /// `POST /deployments/:name/pause`.
    pub async fn pause_deployment(&self, name: &DeploymentName) -> Result<DeploymentChange, ClientError> {
        self.change_deployment(Call::keyed_post(&named_route(name, &format!("/pause?{SHORT_WAIT}"))?)).await
    }

    /// `POST /deployments/:name/resume`.
    pub async fn resume_deployment(&self, name: &DeploymentName) -> Result<DeploymentChange, ClientError> {
        self.change_deployment(Call::keyed_post(&named_route(name, &format!("/resume?{SHORT_WAIT}"))?)).await
    }

    /// `DELETE /deployments/:name`. Waits for the end of the removal.
    pub async fn remove_deployment(&self, name: &DeploymentName) -> Result<DeploymentChange, ClientError> {
        let path = named_route(name, &format!("?{SHORT_WAIT}"))?;
        let mut change = self.change_deployment(Call::new(Method::DELETE, &path)).await?;

        // Only a request that waits for the removal learns where the state is. A repeated one joins the same removal.
        while change.status == api::DeploymentStatus::Changing {
            match self.change_deployment(Call::new(Method::DELETE, &path)).await {
                Err(error) if error.is_status(404) => break,
                later => change = later?,
            }
        }
        Ok(change)
    }

    async fn change_deployment(&self, call: Call<'_>) -> Result<DeploymentChange, ClientError> {
        self.transport.answer(&call, |request| request.timeout(COMPILED_WITHIN)).await
    }

    async fn send_version<T: DeserializeOwned>(&self, path: &str, form: &VersionForm) -> Result<T, ClientError> {
        // Sending the same version again changes nothing.
        let call = Call::keyed_post(path);
        let send =
            || self.transport.answer(&call, |request| request.multipart(form.to_multipart()).timeout(COMPILED_WITHIN));

        // A proxy may give up while the cluster compiles. The next request then finds the compiled code.
        let mut outcome = send().await;
        for _ in 0..GATEWAY_TIMEOUTS_MAX {
            if !outcome.as_ref().is_err_and(|error| error.is_status(504)) {
                break;
            }
            outcome = send().await;
        }
        outcome
    }
}
