//! Sends the requests that `object_store` has built, and repeats them by the rules in [`millrace_http::s3`].
//!
//! `object_store` has the same time limit for retries, so it finds that used up when a request fails here. Its own
//! retries only resume large downloads.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use futures::TryStreamExt;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, HeaderValue, IF_NONE_MATCH};
use http::{Response, StatusCode};
use http_body_util::BodyExt;
use millrace_http::s3::{
    Retries, Server, Setback, bucket_region, ends_upload, is_throttling, reads_object, wrong_region_advice,
};
use millrace_http::transfer::{self, Repeatable, Unanswered};
use millrace_http::{Proxies, SetupError, Tls};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use reqwest::redirect::Policy;
use tokio::sync::Semaphore;

use super::credentials::Credentials;
use super::new_names::{Abandoned, SendOnce};

/// Maximum time to open a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of concurrent requests of a process; others wait. A large download counts until its headers arrive.
const REQUESTS_MAX: usize = 64;

/// An object of more bytes is passed on while it arrives. All other responses are read here, so that their requests can
/// be repeated if they break off.
const SMALL_OBJECT_BYTES_MAX: u64 = 1024 * 1024;

/// Maximum length of those other responses, in bytes. The longest is a listing of 1,000 keys.
const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// S3 Express One Zone signs with the keys of a session, which only `object_store` has.
const SESSION_TOKEN: &str = "x-amz-s3session-token";

/// What the clients of a process share: the limit [`REQUESTS_MAX`], and when S3 last asked for fewer requests.
#[derive(Debug, Clone)]
pub(crate) struct Requests {
    permits: Arc<Semaphore>,
    throttled_at: Arc<Mutex<Option<Instant>>>,
}

impl Default for Requests {
    fn default() -> Self {
        Self { permits: Arc::new(Semaphore::new(REQUESTS_MAX)), throttled_at: Arc::default() }
    }
}

impl Requests {
    pub(crate) fn was_throttled_within(&self, period: Duration) -> bool {
        let throttled_at = self.throttled_at.lock().unwrap_or_else(PoisonError::into_inner);
        throttled_at.is_some_and(|at| at.elapsed() <= period)
    }

    fn note_throttling(&self, response: &Response<Bytes>) {
        if is_throttling(response.status(), response.body()) {
            *self.throttled_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        }
    }
}

/// The settings of one bucket's requests.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    pub(super) requests: Requests,
    pub(super) credentials: Credentials,
    pub(super) region: String,
    pub(super) retry_timeout: Duration,
    /// `BUCKET.HOST` of a custom endpoint. Most self-hosted servers have no such DNS name.
    pub(super) bucket_host: Option<String>,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp).is_some_and(|allows| allows == "true");
        let failed = |error: SetupError| object_store::Error::Generic { store: "S3", source: error.into() };
        let client = Mutex::new(http_client(allows_http).map_err(failed)?);
        Ok(HttpClient::new(Transport { settings: self.clone(), allows_http, client, server: Server::default() }))
    }
}

fn http_client(allows_http: bool) -> Result<reqwest::Client, SetupError> {
    let builder = millrace_http::client(Tls::default(), &Proxies::from_environment())?
        .user_agent(concat!("millrace/", env!("CARGO_PKG_VERSION")))
        .redirect(Policy::default())
        .https_only(!allows_http)
        .connect_timeout(CONNECT_TIMEOUT);
    Ok(builder.build()?)
}

#[derive(Debug)]
struct Transport {
    settings: Connector,
    allows_http: bool,
    /// Has the idle connections.
    client: Mutex<reqwest::Client>,
    server: Server,
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let mut request = Repeatable::from_parts(head, body.into_data_stream().try_collect().await?);
        if ends_upload(&request) {
            request.headers_mut().insert(IF_NONE_MATCH, HeaderValue::from_static("*"));
        }

        let send_once = request.extensions().get::<SendOnce>().copied();
        let earlier = send_once.and_then(|SendOnce(earlier)| earlier);
        let mut retries = earlier.unwrap_or_else(|| Retries::new(self.settings.retry_timeout));
        loop {
            let (outcome, setback) = match self.attempt(&mut request, &retries).await {
                Ok((response, setback)) => (Ok(response), setback),
                Err(unanswered) => {
                    let setback = Setback::of_unanswered(&unanswered);
                    (Err(unanswered), setback)
                }
            };

            let Some(setback) = setback else { return self.conclude(&request, outcome) };
            match setback {
                Setback::Stalled => self.drop_idle_connections(),
                Setback::Outdated => self.settings.credentials.renew_soon(),
                Setback::Failed | Setback::Declined => {}
            }
            let Some(pause) = retries.pause_after(setback) else { return self.conclude(&request, outcome) };

            let reason = outcome.map_or_else(|error| error.to_string(), |response| response.status().to_string());
            tracing::info!(method = %request.method(), path = request.uri().path(), reason, "repeating a request to S3");
            tokio::time::sleep(pause).await;
            if send_once.is_some() && setback.may_take_effect() {
                return Err(HttpError::new(HttpErrorKind::Unknown, Abandoned(retries)));
            }
        }
    }
}

impl Transport {
    /// Sends a request once, with the current keys and time. Returns the response, and why it is not final.
    async fn attempt(
        &self,
        request: &mut Repeatable,
        retries: &Retries,
    ) -> Result<(HttpResponse, Option<Setback>), Unanswered> {
        let Connector { requests, credentials, region, .. } = &self.settings;
        let mut keys = None;
        if request.headers().contains_key(AUTHORIZATION) && !request.headers().contains_key(SESSION_TOKEN) {
            keys = Some(credentials.keys().await.map_err(Unanswered::NotConnected)?);
        }

        // The semaphore is never closed; if it were, no request would have to wait.
        let _permit = requests.permits.acquire().await.ok();
        let attempt = self.server.prepare(request, keys.as_deref(), region, retries)?;
        let client = self.client.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let response = transfer::send(&client, request, attempt.patience).await?;

        let length = response.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
        if response.status().is_success() && reads_object(request) && length > Some(SMALL_OBJECT_BYTES_MAX) {
            return Ok((response.map(|body| HttpResponseBody::new(body.map_err(http_error))), None));
        }

        let response = transfer::read(response, RESPONSE_BYTES_MAX).await?;
        requests.note_throttling(&response);
        let setback = self.server.judge(request, &attempt, &response);
        Ok((response.map(HttpResponseBody::from), setback))
    }

    fn drop_idle_connections(&self) {
        // The same setup has succeeded before. If it fails now, the old connections are better than none.
        if let Ok(client) = http_client(self.allows_http) {
            *self.client.lock().unwrap_or_else(PoisonError::into_inner) = client;
        }
    }

    /// Adds advice to the outcome of the last attempt.
    fn conclude(
        &self,
        request: &Repeatable,
        outcome: Result<HttpResponse, Unanswered>,
    ) -> Result<HttpResponse, HttpError> {
        let bucket_host = self.settings.bucket_host.as_deref().filter(|host| request.uri().host() == Some(*host));
        let response = outcome.map_err(|unanswered| match (unanswered, bucket_host) {
            (Unanswered::NotConnected(cause), Some(host)) => http_error(Unanswered::NotConnected(format!(
                "cannot connect to {host}: {cause}; if the server has no host name for each bucket, set \
                 s3.path.style.access=true"
            ))),
            (unanswered, _) => http_error(unanswered),
        })?;

        // `object_store` would report this redirect without its headers.
        match bucket_region(&response) {
            Some(region) if response.status() == StatusCode::MOVED_PERMANENTLY => {
                Err(HttpError::new_boxed(HttpErrorKind::Unknown, wrong_region_advice(region).into()))
            }
            _ => Ok(response),
        }
    }
}

fn http_error(unanswered: Unanswered) -> HttpError {
    let kind = match unanswered {
        Unanswered::NotConnected(_) => HttpErrorKind::Connect,
        Unanswered::Broken(_) => HttpErrorKind::Interrupted,
        Unanswered::Stalled(_) => HttpErrorKind::Timeout,
        Unanswered::TooLong(_) | Unanswered::Invalid(_) => HttpErrorKind::Unknown,
    };
    HttpError::new(kind, unanswered)
}
