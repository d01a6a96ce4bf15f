//! Sends requests to any of the cluster's JobManagers, and retries them if that is safe.
//!
//! Invariants:
//! - A request is retried only if it had no effect (no connection, 503, or a rate limit) or is idempotent.
//! - All attempts together take at most [`crate::ClientOptions::retry_timeout_ms`] longer than the request itself.
//! - If only one address is known and it has never answered, the error is reported at once.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use millrace_http::{Proxies, SetupError, Tls};
use millrace_types::Backoff;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue, USER_AGENT};
use reqwest::redirect::Policy;
use reqwest::{ClientBuilder, Method, RequestBuilder, Response, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::{ClientError, ClientOptions, api};

const PLAIN: &str = "http://";

/// Names the tenant for which an admin acts.
const TENANT: HeaderName = HeaderName::from_static("millrace-tenant");

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(50, 500);

/// A request that can be built again for each attempt.
pub(crate) struct Call<'a> {
    pub(crate) method: Method,
    /// Path after the API version.
    pub(crate) path: &'a str,
    /// Whether the request is idempotent.
    pub(crate) repeatable: bool,
    /// Whether the request is repeated after any 503, which may mean that its outcome is unknown.
    pub(crate) insists: bool,
    /// Whether the request may take any time. Its sender then limits the pauses.
    pub(crate) is_transfer: bool,
}

impl<'a> Call<'a> {
    pub(crate) fn new(method: Method, path: &'a str) -> Self {
        let repeatable = method != Method::POST;
        Self { method, path, repeatable, insists: false, is_transfer: false }
    }

    /// Creates an idempotent `POST`: it carries an id by which the server recognizes a repeated request.
    pub(crate) fn keyed_post(path: &'a str) -> Self {
        Self { repeatable: true, ..Self::new(Method::POST, path) }
    }
}

/// Sends requests to a cluster; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Transport {
    /// `http://HOST:PORT` or `https://HOST:PORT` of each known JobManager.
    bases: Arc<[String]>,
    /// Index of the JobManager to try first.
    preferred: Arc<AtomicUsize>,
    /// Whether any JobManager has ever answered.
    answered: Arc<AtomicBool>,
    request_timeout: Duration,
    retry_timeout: Duration,
    http: reqwest::Client,
}

impl Transport {
    pub(crate) fn new(addresses: &str, options: &ClientOptions) -> Result<Self, ClientError> {
        let bases: Vec<_> = addresses.split(',').map(|address| base_url(address.trim())).collect();
        let http = builder(addresses, options.certificate_authority.as_deref())?
            .redirect(Policy::default())
            .default_headers(headers(options)?)
            .connect_timeout(Duration::from_millis(options.connect_timeout_ms))
            .build()
            .map_err(|error| ClientError::unreachable(addresses, &error))?;
        Ok(Self {
            bases: bases.into(),
            preferred: Arc::default(),
            answered: Arc::default(),
            request_timeout: Duration::from_millis(options.request_timeout_ms),
            retry_timeout: Duration::from_millis(options.retry_timeout_ms),
            http,
        })
    }

    /// Returns the longest pause in a transfer.
    pub(crate) fn silence_max(&self) -> Duration {
        self.request_timeout
    }

    /// Returns the address of the JobManager to try first.
    pub(crate) fn base(&self) -> &str {
        let preferred = self.preferred.load(Ordering::Relaxed);
        self.bases.get(preferred).or(self.bases.first()).map_or("", String::as_str)
    }

    /// Sends a request until a JobManager answers it; `add` adds the body to each attempt.
    pub(crate) async fn send(
        &self,
        call: &Call<'_>,
        add: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, ClientError> {
        // It counts from the first answer, since a request may have waited long for a leader that then hands over.
        let mut retries_end = None;
        let mut backoff = BACKOFF;
        'attempts: loop {
            let mut last = None;
            for _ in 0..self.bases.len() {
                let at = self.preferred.load(Ordering::Relaxed);
                let base = self.base();
                let request = self.http.request(call.method.clone(), format!("{base}/v1{}", call.path));
                let request = if call.is_transfer { request } else { request.timeout(self.request_timeout) };
                let outcome = add(request).send().await;
                let deadline = *retries_end.get_or_insert_with(|| Instant::now() + self.retry_timeout);
                let retry = match &outcome {
                    Ok(response) => {
                        self.answered.store(true, Ordering::Relaxed);
                        if let Some(pause) = rate_limit_pause(response)
                            && pause < deadline.saturating_duration_since(Instant::now())
                        {
                            tokio::time::sleep(pause).await;
                            continue 'attempts;
                        }

                        match response.status() {
                            StatusCode::SERVICE_UNAVAILABLE => {
                                call.insists || response.headers().contains_key("retry-after")
                            }
                            StatusCode::BAD_GATEWAY => call.repeatable,
                            _ => false,
                        }
                    }
                    // A JobManager whose machine is gone never answers, but another one may.
                    Err(error) if error.is_timeout() && !error.is_connect() => call.repeatable && self.bases.len() > 1,
                    Err(error) => error.is_connect() || call.repeatable,
                };
                if !retry {
                    return outcome.map_err(|error| ClientError::unreachable(base, &error));
                }
                // A JobManager that answers says more about the cluster than one that is down.
                if outcome.is_ok() || !matches!(last, Some((_, Ok(_)))) {
                    last = Some((base.to_owned(), outcome));
                }
                let _ = self.preferred.compare_exchange(
                    at,
                    (at + 1) % self.bases.len(),
                    Ordering::Relaxed,
                    Ordering::Relaxed,
                );
            }
            let delay = backoff.pause();
            let never_reached = self.bases.len() == 1 && !self.answered.load(Ordering::Relaxed);
            if let Some((base, outcome)) = last
                && (never_reached || retries_end.is_some_and(|end| Instant::now() + delay > end))
            {
                return outcome.map_err(|error| ClientError::unreachable(&base, &error));
            }
            tokio::time::sleep(delay).await;
        }
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.answer(&Call::new(Method::GET, path), |request| request).await
    }

    pub(crate) async fn json<T: DeserializeOwned>(
        &self,
        call: Call<'_>,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.answer(&call, |request| request.json(body)).await
    }

    /// Sends a request and reads its response.
    pub(crate) async fn answer<T: DeserializeOwned>(
        &self,
        call: &Call<'_>,
        add: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<T, ClientError> {
        parsed(accepted(self.send(call, add).await?).await?).await
    }

    pub(crate) async fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.answer(&Call::new(Method::DELETE, path), |request| request).await
    }
}

/// Returns how long to wait if the tenant has exceeded its request rate. Other quotas send no `Retry-After`.
fn rate_limit_pause(response: &Response) -> Option<Duration> {
    if response.status() != StatusCode::TOO_MANY_REQUESTS {
        return None;
    }

    let seconds: u64 = response.headers().get("retry-after")?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_secs(seconds.max(1)))
}

/// Returns a response if its status is a success, and else the server's messages.
pub(crate) async fn accepted(response: Response) -> Result<Response, ClientError> {
    if response.status().is_success() { Ok(response) } else { Err(refused(response).await) }
}

/// Reads a response's JSON.
pub(crate) async fn parsed<T: DeserializeOwned>(response: Response) -> Result<T, ClientError> {
    let path = response.url().path().to_owned();
    response.json().await.map_err(|error| ClientError::UnexpectedAnswer { path, reason: error.to_string() })
}

/// Returns a JobManager's address with its scheme; `http://` is the default.
fn base_url(address: &str) -> String {
    let address = address.trim_end_matches('/');
    if address.starts_with("https://") || address.starts_with(PLAIN) {
        address.to_owned()
    } else {
        format!("{PLAIN}{address}")
    }
}

/// Returns the builder of a client that trusts the authorities in a PEM file, or else those of the machine.
fn builder(addresses: &str, authority: Option<&Path>) -> Result<ClientBuilder, ClientError> {
    let proxies = Proxies::from_environment();
    let Some(path) = authority else {
        let failed =
            |error: SetupError| ClientError::Unreachable { address: addresses.to_owned(), reason: error.to_string() };
        return millrace_http::client(Tls::default(), &proxies).map_err(failed);
    };
    let pem = std::fs::read(path).map_err(|source| ClientError::LocalFile { path: path.to_owned(), source })?;
    let builder = Tls::trusting(&pem).and_then(|tls| millrace_http::client(tls, &proxies));
    builder.map_err(|error| ClientError::Authority { path: path.to_owned(), reason: error.to_string() })
}

/// Returns the headers with the client's name, the token and the tenant.
fn headers(options: &ClientOptions) -> Result<HeaderMap, ClientError> {
    let mut headers = HeaderMap::new();
    headers.insert(USER_AGENT, HeaderValue::from_static(concat!("millrace/", env!("CARGO_PKG_VERSION"))));
    if let Some(token) = &options.token {
        let mut shown = HeaderValue::try_from(format!("Bearer {}", token.text())).map_err(|_| ClientError::NoToken)?;
        shown.set_sensitive(true);
        headers.insert(AUTHORIZATION, shown);
    }
    if let Some(tenant) = &options.tenant {
        let tenant = HeaderValue::try_from(tenant).map_err(|_| ClientError::NoTenant(tenant.clone()))?;
        headers.insert(TENANT, tenant);
    }
    Ok(headers)
}

async fn refused(response: Response) -> ClientError {
    let status = response.status();
    let text = response.text().await.ok().filter(|text| !text.is_empty()).unwrap_or_else(|| status.to_string());
    let errors = serde_json::from_str::<api::Errors>(&text).map(|body| body.errors);
    ClientError::Refused { status: status.as_u16(), errors: errors.unwrap_or_else(|_| vec![text]) }
}

/// Returns a random id in Flink's format.
pub fn fresh_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}
