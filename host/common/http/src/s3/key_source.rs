//! Asks for the temporary keys of an IAM role: by web identity, from a container's agent, or from instance metadata.
//!
//! Invariant: no error contains a token or a key.

use std::time::Duration;

use chrono::{DateTime, Utc};
use hyper::body::Bytes;
use hyper::{Method, Request, Response, StatusCode};
use reqwest::Url;
use serde::Deserialize;

use super::retries::{Setback, error_codes};
use super::server::time_of;
use super::signature::Keys;
use crate::transfer::{self, Patience, Unanswered};

/// The variable that replaces the address of the instance metadata service.
pub const METADATA_ENDPOINT: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";

const INSTANCE_METADATA: &str = "http://169.254.169.254";
const ECS_AGENT: &str = "http://169.254.170.2";

/// Maximum length of a response, in bytes.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;

/// Where a process gets the keys of its role.
#[derive(Debug)]
pub enum KeySource {
    WebIdentity { endpoint: String, token_file: String, role: String, session: String },
    Container { url: String, token_file: Option<String> },
    Instance { endpoint: String, allows_version_1: bool },
}

/// Why a source has given no keys.
pub(super) struct NoKeys {
    pub(super) reason: String,
    /// `None` if asking again at once would not help.
    pub(super) setback: Option<Setback>,
}

impl From<String> for NoKeys {
    fn from(reason: String) -> Self {
        Self { reason, setback: None }
    }
}

impl From<Unanswered> for NoKeys {
    fn from(unanswered: Unanswered) -> Self {
        Self { reason: unanswered.to_string(), setback: Setback::of_unanswered(&unanswered) }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Issued {
    access_key_id: String,
    secret_access_key: String,
    #[serde(alias = "SessionToken")]
    token: String,
    expiration: String,
}

#[derive(Deserialize)]
struct AssumeRoleResponse {
    #[serde(rename = "AssumeRoleWithWebIdentityResult")]
    result: AssumeRoleResult,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AssumeRoleResult {
    credentials: Issued,
}

impl KeySource {
    /// Returns the source that Amazon's environment variables name.
    pub fn from_variables(lookup: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |name| lookup(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty());
        let endpoint = |name| variable(name).map(|url| url.trim_end_matches('/').to_owned());

        if let Some((token_file, role)) = variable("AWS_WEB_IDENTITY_TOKEN_FILE").zip(variable("AWS_ROLE_ARN")) {
            let region = variable("AWS_REGION").unwrap_or_else(|| "us-east-1".to_owned());
            let amazon = format!("https://sts.{region}.amazonaws.com");
            let session = variable("AWS_ROLE_SESSION_NAME").unwrap_or_else(|| "WebIdentitySession".to_owned());
            let endpoint = endpoint("AWS_ENDPOINT_URL_STS").unwrap_or(amazon);
            return Self::WebIdentity { endpoint, token_file, role, session };
        }
        if let Some(path) = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
            return Self::Container { url: format!("{ECS_AGENT}{path}"), token_file: None };
        }

        let token_file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
        if let Some(url) = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI").filter(|_| token_file.is_some()) {
            return Self::Container { url, token_file };
        }

        let is_true = |value: String| matches!(&*value.to_ascii_lowercase(), "1" | "true" | "on" | "yes" | "y");
        Self::Instance {
            endpoint: endpoint(METADATA_ENDPOINT).unwrap_or_else(|| INSTANCE_METADATA.to_owned()),
            allows_version_1: variable("AWS_IMDSV1_FALLBACK").is_some_and(is_true),
        }
    }

    /// Returns what messages call the source.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::WebIdentity { .. } => "AWS STS",
            Self::Container { .. } => "the container's credential agent",
            Self::Instance { .. } => "the instance metadata service",
        }
    }

    /// Asks once. Returns the keys, and for how long they are valid.
    pub(super) async fn ask(&self, client: &reqwest::Client, patience: Patience) -> Result<(Keys, Duration), NoKeys> {
        let caller = Caller { client, patience };
        let response = match self {
            Self::WebIdentity { endpoint, token_file, role, session } => {
                let token = read_token(token_file).await?;
                let query = [
                    ("Action", "AssumeRoleWithWebIdentity"),
                    ("DurationSeconds", "3600"),
                    ("RoleArn", role),
                    ("RoleSessionName", session),
                    ("Version", "2011-06-15"),
                    ("WebIdentityToken", &token),
                ];
                let url = Url::parse_with_params(endpoint, query).map_err(|error| format!("invalid URL: {error}"))?;
                caller.call(Method::POST, url.as_str(), None).await?
            }
            Self::Container { url, token_file: Some(file) } => {
                caller.call(Method::GET, url, Some(("authorization", &read_token(file).await?))).await?
            }
            Self::Container { url, token_file: None } => caller.call(Method::GET, url, None).await?,
            Self::Instance { endpoint, allows_version_1 } => caller.ask_instance(endpoint, *allows_version_1).await?,
        };

        let text = successful_text(&response)?;
        let issued = match self {
            Self::WebIdentity { .. } => {
                quick_xml::de::from_str(&text).ok().map(|answer: AssumeRoleResponse| answer.result.credentials)
            }
            _ => serde_json::from_str::<Issued>(&text).ok(),
        };
        let issued = issued.ok_or_else(|| "its response contains no keys".to_owned())?;
        let expiration = DateTime::parse_from_rfc3339(&issued.expiration);
        let expiration = expiration.map_err(|error| format!("the keys have an invalid expiration: {error}"))?;

        // This machine's clock may be wrong.
        let now = time_of(&response).unwrap_or_else(Utc::now);
        let lifetime = (expiration.to_utc() - now).to_std().unwrap_or_default();
        let keys = Keys { id: issued.access_key_id, secret: issued.secret_access_key, token: Some(issued.token) };
        Ok((keys.checked()?, lifetime))
    }
}

struct Caller<'a> {
    client: &'a reqwest::Client,
    patience: Patience,
}

impl Caller<'_> {
    async fn call(&self, method: Method, url: &str, header: Option<(&str, &str)>) -> Result<Response<Bytes>, NoKeys> {
        let mut builder = Request::builder().method(&method).uri(url);
        if let Some((name, value)) = header {
            builder = builder.header(name, value);
        }
        if method != Method::GET {
            builder = builder.header("content-length", 0);
        }
        let request = builder.body(Vec::new()).map_err(|error| format!("its URL or token is invalid: {error}"))?;

        let response = transfer::send(self.client, &request, self.patience).await?;
        Ok(transfer::read(response, RESPONSE_BYTES_MAX).await?)
    }

    /// Opens a session, asks for the role's name, and then for its keys.
    async fn ask_instance(&self, endpoint: &str, allows_version_1: bool) -> Result<Response<Bytes>, NoKeys> {
        let lifetime = Some(("x-aws-ec2-metadata-token-ttl-seconds", "600"));
        let session = self.call(Method::PUT, &format!("{endpoint}/latest/api/token"), lifetime).await?;
        let uses_version_1 = allows_version_1 && session.status() == StatusCode::FORBIDDEN;
        let token = if uses_version_1 { None } else { Some(successful_text(&session)?) };
        let header = token.as_deref().map(|token| ("x-aws-ec2-metadata-token", token));

        let roles = format!("{endpoint}/latest/meta-data/iam/security-credentials/");
        let role = successful_text(&self.call(Method::GET, &roles, header).await?)?;
        self.call(Method::GET, &format!("{roles}{role}"), header).await
    }
}

fn successful_text(response: &Response<Bytes>) -> Result<String, NoKeys> {
    let (status, text) = (response.status(), String::from_utf8_lossy(response.body()));
    if status.is_success() {
        return Ok(text.trim().to_owned());
    }

    // STS answers so while it cannot reach the identity provider's signing keys.
    let code = error_codes(&text).next().unwrap_or_default();
    let unverified = (code == "InvalidIdentityToken").then_some(Setback::Outdated);
    Err(NoKeys {
        reason: format!("it responded with {status} {code}").trim_end().to_owned(),
        setback: Setback::of_response(status, response.body()).or(unverified),
    })
}

/// Reads the file for each request, because its token is rotated. Editors and `echo` end a file with a line break.
async fn read_token(file: &str) -> Result<String, String> {
    let text = tokio::fs::read_to_string(file).await;
    Ok(text.map_err(|error| format!("cannot read the token file {file}: {error}"))?.trim().to_owned())
}
