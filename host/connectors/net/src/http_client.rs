//! Sends the HTTP requests of connectors.
//!
//! Invariants:
//! - Each request is checked against the tenant's origins, also one that goes through a proxy. Redirects are not followed.
//! - The length of a response is limited before it is stored.
//! - A changed secret or certificate takes effect within [`SECRETS_CACHED_FOR`], and at once after a 401.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http::header::RETRY_AFTER;
use http::{HeaderMap, Request, Response, StatusCode};
use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_http::transfer::{self, Patience, Repeatable, Unanswered};
use millrace_http::{Proxies, explain};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::http_headers::Headers;
use crate::tls_options::{TlsFiles, TlsOptions, unusable};

/// How long secrets and certificates are used before they are read again.
const SECRETS_CACHED_FOR: Duration = Duration::from_secs(5);

/// Time limit for opening a connection, including the proxy's tunnel and TLS.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long an unused connection is kept.
const IDLE_CONNECTION: Duration = Duration::from_secs(30);

const PROXY_REFUSAL: &str = "the proxy requires credentials (407)";

/// A client of one service. Its requests share connections.
pub struct HttpClient {
    policy: AccessPolicy,
    headers: Headers,
    tls: TlsOptions,
    /// Maximum length of a response's body, in bytes.
    bytes_max: usize,
    prepared: Mutex<Option<Prepared>>,
}

/// What has been read from secrets and files, and the client that uses it.
struct Prepared {
    client: reqwest::Client,
    headers: HeaderMap,
    files: TlsFiles,
    read_at: Instant,
}

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub enum NoResponse {
    /// The connection, the proxy or the handshake failed, or the time ran out. A retry may succeed.
    #[error("{0}")]
    Unreached(String),
    #[error("its response has more than {0} bytes")]
    TooLong(usize),
    /// The origin is not allowed, or a secret or certificate cannot be used.
    #[error(transparent)]
    NotSent(#[from] ConnectorError),
}

impl HttpClient {
    pub fn new(policy: &AccessPolicy, headers: Headers, tls: TlsOptions, bytes_max: usize) -> Self {
        Self { policy: policy.clone(), headers, tls, bytes_max, prepared: Mutex::default() }
    }

    /// Checks that the secrets and certificates can be used.
    pub async fn check(&self) -> Result<(), ConnectorError> {
        self.prepare(Duration::ZERO).await.map(drop)
    }

    /// Like [`Self::send`], with a time limit. Takes the result of a request's builder.
    pub async fn send_within(
        &self,
        request: http::Result<Request<Bytes>>,
        limit: Duration,
    ) -> Result<Response<Bytes>, NoResponse> {
        let request = request.map_err(|error| malformed(&error))?;
        let late = |_| NoResponse::Unreached(format!("no response within {} s", limit.as_secs()));
        tokio::time::timeout(limit, self.send(&request)).await.map_err(late)?
    }

    /// Sends a request with the configured headers, and reads the whole response. The caller limits the time.
    pub async fn send(&self, request: &Request<Bytes>) -> Result<Response<Bytes>, NoResponse> {
        let url = request.uri().to_string();
        self.policy.endpoints.check_url(&url)?;
        let (client, headers) = self.prepare(SECRETS_CACHED_FOR).await?;
        let response = self.exchange(&client, &url, request, &headers).await?;
        if response.status() != StatusCode::UNAUTHORIZED || headers.is_empty() {
            return Ok(response);
        }
        // A refused request has had no effect, so even a POST may be sent again.
        let (client, current) = self.prepare(Duration::ZERO).await?;
        if current == headers { Ok(response) } else { self.exchange(&client, &url, request, &current).await }
    }

    /// Sends a request once, without the configured headers, and waits for as long as it makes progress.
    ///
    /// # Errors
    /// If the origin is not allowed, or a certificate cannot be used.
    pub async fn transfer(
        &self,
        request: &Repeatable,
        patience: Patience,
    ) -> Result<Result<Response<Bytes>, Unanswered>, ConnectorError> {
        self.policy.endpoints.check_url(&request.uri().to_string())?;
        let (client, _) = self.prepare(SECRETS_CACHED_FOR).await?;
        let exchange = async {
            let response = transfer::send(&client, request, patience).await?;
            if response.status() == StatusCode::PROXY_AUTHENTICATION_REQUIRED {
                return Err(Unanswered::NotConnected(PROXY_REFUSAL.to_owned()));
            }
            transfer::read(response, self.bytes_max).await
        };

        let outcome = exchange.await;
        if matches!(outcome, Err(Unanswered::Stalled(_))) {
            // The idle connections may be just as dead.
            *self.prepared.lock().await = None;
        }
        Ok(outcome)
    }

    async fn exchange(
        &self,
        client: &reqwest::Client,
        url: &str,
        request: &Request<Bytes>,
        configured: &HeaderMap,
    ) -> Result<Response<Bytes>, NoResponse> {
        let builder = client.request(request.method().clone(), url).headers(request.headers().clone());
        let mut builder = builder.headers(configured.clone());
        if request.method() != http::Method::GET {
            builder = builder.body(request.body().clone());
        }
        let failed = |error: reqwest::Error| NoResponse::Unreached(explain(&error));
        let mut arriving = builder.send().await.map_err(failed)?;
        if arriving.status() == StatusCode::PROXY_AUTHENTICATION_REQUIRED {
            return Err(NoResponse::Unreached(PROXY_REFUSAL.to_owned()));
        }
        let mut body = BytesMut::new();
        while let Some(chunk) = arriving.chunk().await.map_err(failed)? {
            if body.len() + chunk.len() > self.bytes_max {
                return Err(NoResponse::TooLong(self.bytes_max));
            }
            body.extend_from_slice(&chunk);
        }
        let mut response = Response::new(body.freeze());
        *response.status_mut() = arriving.status();
        *response.headers_mut() = std::mem::take(arriving.headers_mut());
        Ok(response)
    }

    /// Returns the client and the configured headers, from secrets that were read less than `age_max` ago.
    async fn prepare(&self, age_max: Duration) -> Result<(reqwest::Client, HeaderMap), ConnectorError> {
        let mut prepared = self.prepared.lock().await;
        if let Some(fresh) = prepared.as_ref().filter(|prepared| prepared.read_at.elapsed() < age_max) {
            return Ok((fresh.client.clone(), fresh.headers.clone()));
        }
        let headers = self.headers.read(&self.policy.secrets).await?;
        let files = self.tls.read(&self.policy).await?;
        let client = match prepared.as_ref().filter(|prepared| prepared.files == files) {
            // This keeps the open connections.
            Some(unchanged) => unchanged.client.clone(),
            None => millrace_http::client(files.clone().decode().await?, &Proxies::from_environment())
                .map_err(|error| unusable(&error))?
                .user_agent(concat!("millrace/", env!("CARGO_PKG_VERSION")))
                .connect_timeout(CONNECT_TIMEOUT)
                .pool_idle_timeout(IDLE_CONNECTION)
                .build()
                .map_err(|error| unusable(&error))?,
        };
        *prepared = Some(Prepared { client: client.clone(), headers: headers.clone(), files, read_at: Instant::now() });
        Ok((client, headers))
    }
}

/// Returns how long a response asks its client to wait.
pub fn retry_after(response: &Response<Bytes>) -> Option<Duration> {
    let text = response.headers().get(RETRY_AFTER)?.to_str().ok()?.trim();
    let until_date = || {
        let date = chrono::DateTime::parse_from_rfc2822(text).ok()?;
        u32::try_from(date.timestamp() - millrace_connector_api::now_ms() / 1_000).ok()
    };
    let seconds = text.parse().ok().or_else(until_date)?;
    Some(Duration::from_secs(seconds.into()))
}

/// Escapes a text for use in a path, a query or a form: everything but letters, digits and `-._~`.
pub fn escaped(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn malformed(error: &http::Error) -> ConnectorError {
    ConnectorError::Service { message: format!("cannot build the request: {error}"), remedy: "correct the URL" }
}

#[cfg(test)]
#[path = "http_client_tests.rs"]
mod tests;
