//! Sends requests to a schema registry, and retries them while it is unavailable.
//!
//! Invariant: only the registry's own error code says that something does not exist. The caller may drop a record
//! because of that answer, so a status from a proxy, an ingress or a wrong path must never pass for it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Request, Response, StatusCode};
use millrace_connector_api::{AccessPolicy, ConnectorError, Secrets};
use millrace_types::Backoff;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::registry_options::RegistryOptions;
use crate::http_client::{HttpClient, NoResponse, retry_after};
use crate::http_headers::confidential;
use crate::oauth::{ClientCredentials, Tokens};
use crate::tls_options::TlsOptions;

/// Maximum length of a response, in bytes, and of the registry's message in an error, in characters.
const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;
const MESSAGE_CHARS_MAX: usize = 500;

/// Time limit of one attempt.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(100, 5_000);

/// The registry's codes for a subject, a version and a schema that do not exist.
const NOT_FOUND: [i64; 3] = [40401, 40402, 40403];

pub struct RegistryClient {
    options: RegistryOptions,
    secrets: Secrets,
    http: HttpClient,
    tokens: Tokens,
    /// Number of failed attempts so far. It selects the address to use.
    failures: AtomicUsize,
}

/// The body of the registry's errors.
#[derive(Deserialize)]
struct Refusal {
    error_code: i64,
    message: Option<String>,
}

/// Why an attempt failed.
enum Failed {
    /// The service may be back later, but not before the time that it has asked for.
    ForNow(String, Option<Duration>),
    /// The credentials were refused.
    Unauthorized(String),
    /// The registry itself says that this user may not read the document.
    Forbidden(String),
    ForGood(ConnectorError),
}

impl From<ConnectorError> for Failed {
    fn from(error: ConnectorError) -> Self {
        Self::ForGood(error)
    }
}

impl RegistryClient {
    /// Checks the addresses, secrets and certificates. Sends no request.
    pub async fn open(options: &RegistryOptions, policy: &AccessPolicy) -> Result<Self, ConnectorError> {
        options.check_policy(policy)?;
        let headers = options.headers.clone().unwrap_or_default();
        let http = HttpClient::new(policy, headers, options.tls.clone().unwrap_or_default(), RESPONSE_BYTES_MAX);
        http.check().await?;
        let authorities = options.oauth.as_ref().and_then(|oauth| oauth.authorities.clone());
        let tokens = Tokens::new(policy, TlsOptions { authorities, ..TlsOptions::default() });
        Ok(Self { options: options.clone(), secrets: policy.secrets.clone(), http, tokens, failures: 0.into() })
    }

    /// Requests a document. Returns `None` if the registry says that it does not exist.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, ConnectorError> {
        self.request(path, None, false).await
    }

    /// Like [`get`](Self::get), but also returns `None` if the user may not read the document.
    pub async fn get_if_allowed<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, ConnectorError> {
        self.request(path, None, true).await
    }

    /// Sends a document. The request is repeated like any other, so it must be idempotent.
    pub async fn post<T: DeserializeOwned>(&self, path: &str, document: Bytes) -> Result<Option<T>, ConnectorError> {
        self.request(path, Some(document), false).await
    }

    async fn request<T: DeserializeOwned>(
        &self,
        path: &str,
        body: Option<Bytes>,
        is_optional: bool,
    ) -> Result<Option<T>, ConnectorError> {
        let limit = self.options.retry_timeout.0;
        let deadline = Instant::now() + limit;
        let urls: Vec<&str> = self.options.urls().collect();
        let mut backoff = BACKOFF;
        let mut was_refused = false;
        loop {
            let url = urls[self.failures.load(Ordering::Relaxed) % urls.len()];
            let (reason, wanted) = match self.attempt(url, path, body.clone()).await {
                Ok(found) => return Ok(found),
                Err(Failed::ForGood(error)) => return Err(error),
                Err(Failed::Forbidden(_)) if is_optional => return Ok(None),
                Err(Failed::Forbidden(reason)) => return Err(refused(url, &reason)),
                Err(Failed::Unauthorized(reason)) if was_refused => return Err(refused(url, &reason)),
                // The token may have been revoked, or the secret replaced just now.
                Err(Failed::Unauthorized(_)) => {
                    was_refused = true;
                    self.tokens.discard().await;
                    continue;
                }
                Err(Failed::ForNow(reason, wanted)) => (reason, wanted),
            };
            self.failures.fetch_add(1, Ordering::Relaxed);
            if Instant::now() >= deadline {
                return Err(ConnectorError::Service {
                    message: format!("the schema registry {url} was unavailable for {} s: {reason}", limit.as_secs()),
                    remedy: "check the registry, its URL, and its CA certificate in schema-registry.tls (SQL: the \
                             format's 'ssl.*' options). The job resumes from its last checkpoint; an application can \
                             raise \"retry-timeout\" to wait longer",
                });
            }
            tokio::time::sleep_until(deadline.min(Instant::now() + backoff.pause().max(wanted.unwrap_or_default())))
                .await;
        }
    }

    async fn attempt<T: DeserializeOwned>(
        &self,
        url: &str,
        path: &str,
        body: Option<Bytes>,
    ) -> Result<Option<T>, Failed> {
        let mut request = Request::get(format!("{url}{path}"))
            .header(ACCEPT, "application/vnd.schemaregistry.v1+json, application/json, */*;q=0.1");
        if body.is_some() {
            request = request.method(Method::POST).header(CONTENT_TYPE, "application/vnd.schemaregistry.v1+json");
        }
        if let Some(authorization) = self.authorization().await? {
            request = request.header(AUTHORIZATION, confidential(&AUTHORIZATION, &authorization)?);
        }
        match self.http.send_within(request.body(body.unwrap_or_default()), REQUEST_TIMEOUT).await {
            Ok(response) => judge(url, &response),
            Err(NoResponse::Unreached(reason)) => Err(Failed::ForNow(reason, None)),
            Err(NoResponse::NotSent(error)) => Err(error.into()),
            Err(error @ NoResponse::TooLong(_)) => Err(refused(url, &error.to_string()).into()),
        }
    }

    /// Returns the value of `Authorization`, from the secrets as they are now.
    async fn authorization(&self) -> Result<Option<String>, Failed> {
        let secrets = &self.secrets;
        let basic = |user_info: String| format!("Basic {}", STANDARD.encode(user_info));
        Ok(Some(match &self.options {
            RegistryOptions { username: Some(username), password: Some(password), .. } => {
                basic(format!("{}:{}", username.read(secrets).await?, secrets.get(password).await?))
            }
            RegistryOptions { user_info: Some(user_info), .. } => basic(user_info.read(secrets).await?),
            RegistryOptions { token: Some(token), .. } => format!("Bearer {}", secrets.get(token).await?),
            RegistryOptions { oauth: Some(oauth), .. } => {
                let credentials = ClientCredentials {
                    url: oauth.url.clone(),
                    id: oauth.client_id.read(secrets).await?,
                    secret: secrets.get(&oauth.client_secret).await?,
                    scope: oauth.scope.clone(),
                };
                match self.tokens.get(&credentials).await {
                    Ok(token) => format!("Bearer {token}"),
                    Err(failure) if failure.is_transient => return Err(Failed::ForNow(failure.message, None)),
                    Err(failure) => {
                        let remedy = "check schema-registry.oauth (SQL: the format's 'bearer-auth.*' options) and the \
                                      client secret";
                        return Err(ConnectorError::Service { message: failure.message, remedy }.into());
                    }
                }
            }
            _ => return Ok(None),
        }))
    }
}

fn judge<T: DeserializeOwned>(url: &str, response: &Response<Bytes>) -> Result<Option<T>, Failed> {
    let status = response.status();
    if status == StatusCode::OK
        && let Ok(found) = serde_json::from_slice(response.body())
    {
        return Ok(Some(found));
    }
    let refusal = serde_json::from_slice::<Refusal>(response.body()).ok();
    let reason = match &refusal {
        Some(Refusal { error_code, message }) => {
            let message: String = message.as_deref().unwrap_or_default().chars().take(MESSAGE_CHARS_MAX).collect();
            format!("it responded with {status} (error {error_code}: {message})")
        }
        None => format!("it responded with {status}, but the body is not a schema registry response"),
    };
    match (status, refusal) {
        (StatusCode::NOT_FOUND, Some(refusal)) if NOT_FOUND.contains(&refusal.error_code) => Ok(None),
        (StatusCode::UNAUTHORIZED, _) => Err(Failed::Unauthorized(reason)),
        (StatusCode::FORBIDDEN, Some(_)) => Err(Failed::Forbidden(reason)),
        (StatusCode::BAD_REQUEST | StatusCode::CONFLICT | StatusCode::UNPROCESSABLE_ENTITY, Some(_)) => {
            Err(refused(url, &reason).into())
        }
        _ => Err(Failed::ForNow(reason, retry_after(response))),
    }
}

fn refused(url: &str, reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("a request to the schema registry {url} failed: {reason}"),
        remedy: "check the credentials in \"schema-registry\" (SQL: the format's 'basic-auth.*' or 'bearer-auth.*' \
                 options), and the user's permissions in the registry",
    }
}

#[cfg(test)]
#[path = "registry_client_tests.rs"]
mod tests;
