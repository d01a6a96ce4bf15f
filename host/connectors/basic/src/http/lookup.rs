//! Sends the requests of the `http-lookup` operator.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE};
use http::{Method as HttpMethod, Request, Response, StatusCode};
use millrace_connector_api::{AccessPolicy, AsyncFunction, AsyncOperator, AsyncRow, ConnectorError, OperatorConnector};
use millrace_connector_net::http_client::{HttpClient, NoResponse, retry_after};
use millrace_graph::Format;
use millrace_types::{Backoff, RECORD_BYTES_MAX};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::body;
use super::options::{HttpLookupPlan, Method, OnFailure};
use super::record::{Record, RecordFormat};

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(50, 5_000);

/// How long a record without a timeout waits for a rate limit.
const RATE_LIMIT_WAIT_MAX: Duration = Duration::from_secs(3_600);

/// The requests that have waited for a rate limit resume within this time.
const RESUME_SPREAD: Duration = Duration::from_millis(500);

/// The status with which some language models say that they are overloaded.
const OVERLOADED: u16 = 529;

/// The status in the result of a request that got no usable response.
const NO_STATUS: u16 = 0;

/// A response that a test supplies.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PreparedAnswer {
    status: Option<u16>,
    /// A string is the text itself. Any other value stands for its JSON.
    #[serde(default)]
    body: Value,
}

impl OperatorConnector for HttpLookupPlan {
    fn accepts(&self) -> Format {
        match self.format {
            RecordFormat::Raw => Format::Raw,
            RecordFormat::Json => Format::Json,
            RecordFormat::Fields => Format::Fields,
        }
    }

    fn format(&self) -> Format {
        Format::Json
    }

    fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        policy.endpoints.check_origin(self.url.origin())
    }

    fn prepared_result(&self, record: &Bytes, answer: &[u8]) -> Result<Bytes, ConnectorError> {
        let PreparedAnswer { status, body } =
            serde_json::from_slice(answer).map_err(|error| ConnectorError::Service {
                message: format!("a prepared answer cannot be read: {error}"),
                remedy: r#"write one on each line, as in {"status": 200, "body": "text"}"#,
            })?;
        let body = match body {
            Value::Null => String::new(),
            Value::String(text) => text,
            json => json.to_string(),
        };

        let (_, input) = self.request(record)?;
        self.result(&input, status.unwrap_or(StatusCode::OK.as_u16()), &body)
    }

    fn open(self: Box<Self>, policy: &AccessPolicy) -> Result<AsyncOperator, ConnectorError> {
        self.check(policy)?;
        let settings = self.settings;
        Ok(AsyncOperator { function: Arc::new(HttpLookup::new(*self, policy)), settings })
    }
}

impl HttpLookupPlan {
    /// Returns the request for a record, and the record as JSON.
    fn request(&self, payload: &Bytes) -> Result<(Request<Bytes>, String), ConnectorError> {
        let build = || {
            let record = Record::parse(self.format, payload, self.url.fields().next().is_some())?;
            let request = Request::builder().uri(self.url.url(&record)?).header(ACCEPT_ENCODING, body::ACCEPTED);
            let request = match self.method {
                Method::Get => request.method(HttpMethod::GET).body(Bytes::new()),
                Method::Post => {
                    let (kind, body) = match (self.format, &self.body_field) {
                        (_, Some(field)) => ("application/json", record.member_json(field)?.into()),
                        (RecordFormat::Raw, None) => ("text/plain; charset=utf-8", payload.clone()),
                        (RecordFormat::Json, None) => ("application/json", payload.clone()),
                        (RecordFormat::Fields, None) => ("application/json", record.json().into()),
                    };
                    request.method(HttpMethod::POST).header(CONTENT_TYPE, kind).body(body)
                }
            };
            Ok((request.map_err(|error| error.to_string())?, record.json()))
        };
        build().map_err(|reason| self.bad_row(reason))
    }

    fn result(&self, input: &str, status: u16, body: &str) -> Result<Bytes, ConnectorError> {
        let result = format!("{{\"input\":{input},\"status\":{status},\"body\":{}}}", Value::from(body));
        if result.len() > RECORD_BYTES_MAX as usize {
            let bytes = result.len();
            let reason =
                format!("the record and its response total {bytes} bytes, which exceeds the record size limit");
            return Err(self.bad_row(reason));
        }
        Ok(result.into())
    }

    fn bad_row(&self, reason: String) -> ConnectorError {
        ConnectorError::BadRow { service: self.url.as_str().to_owned(), reason }
    }
}

/// The requests of one subtask, which share connections and the service's rate limit.
pub struct HttpLookup {
    plan: HttpLookupPlan,
    client: HttpClient,
    /// Until when the service has asked for no further requests.
    paused_until: Mutex<Instant>,
    /// The failures that were emitted as results, and are not counted yet.
    failures: AtomicU64,
}

impl HttpLookup {
    pub fn new(plan: HttpLookupPlan, policy: &AccessPolicy) -> Self {
        let client = HttpClient::new(policy, plan.headers.clone(), plan.tls.clone(), plan.body_bytes_max);
        Self { plan, client, paused_until: Mutex::new(Instant::now()), failures: AtomicU64::new(0) }
    }

    fn paused_until(&self) -> MutexGuard<'_, Instant> {
        self.paused_until.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a request, and retries after transient failures up to the retry limit. The last response counts.
    async fn ask(&self, request: &Request<Bytes>) -> Result<Response<Bytes>, NoResponse> {
        // Waiting for a rate limit must leave time for the attempt after it. Otherwise the record would time out, although
        // there is a response for it.
        let patience = self.plan.settings.timeout.map_or(RATE_LIMIT_WAIT_MAX, |timeout| timeout / 2);
        let wait_until = Instant::now() + patience;

        let mut backoff = BACKOFF;
        let mut retries_left = self.plan.retries;
        loop {
            self.await_rate_limit(wait_until).await;
            let outcome = self.client.send(request).await;

            let pause = with_jitter(backoff.pause());
            let wait = match &outcome {
                Ok(response) => {
                    let wait = retry_after(response).unwrap_or_default().max(pause);
                    let is_limited = response.status() == StatusCode::TOO_MANY_REQUESTS;
                    if is_limited {
                        let mut paused_until = self.paused_until();
                        *paused_until = paused_until.max(Instant::now() + wait.min(patience));
                    }

                    match (is_unavailable(response.status()), Instant::now() + wait < wait_until) {
                        (true, true) => wait,
                        (true, false) => pause,
                        (false, true) if is_limited => wait,
                        (false, _) => return outcome,
                    }
                }
                Err(NoResponse::Unreached(_)) => pause,
                Err(_) => return outcome,
            };

            if retries_left == 0 {
                return outcome;
            }
            retries_left -= 1;
            sleep(wait).await;
        }
    }

    /// Waits while the service has asked for a pause, which other responses may extend.
    async fn await_rate_limit(&self, wait_until: Instant) {
        loop {
            let wait = self.paused_until().min(wait_until).saturating_duration_since(Instant::now());
            if wait.is_zero() {
                return;
            }
            // The waiting requests would otherwise all arrive in the same moment.
            sleep(wait + with_jitter(RESUME_SPREAD.min(wait))).await;
        }
    }

    /// Returns the status and the text of a request's response.
    async fn answer(&self, request: &Request<Bytes>) -> Result<(u16, String), ConnectorError> {
        let failed = |reason| ConnectorError::Request { service: self.service().to_owned(), reason };
        let response = self.ask(request).await.map_err(|error| match error {
            NoResponse::Unreached(reason) => failed(reason),
            NoResponse::TooLong(bytes_max) => failed(body::too_long(bytes_max)),
            NoResponse::NotSent(error) => error,
        })?;

        let status = response.status().as_u16();
        let encodings = response.headers().get_all(CONTENT_ENCODING).iter();
        let encoding = encodings.filter_map(|value| value.to_str().ok()).collect::<Vec<_>>().join(",");
        let body = body::decode(response.into_body(), &encoding, self.plan.body_bytes_max).map_err(failed)?;
        Ok((status, String::from_utf8_lossy(&body).into_owned()))
    }

    /// Returns the result for a request without a usable response, if the user wants one.
    fn failure(&self, input: &str, reason: &str, error: ConnectorError) -> Result<Vec<Bytes>, ConnectorError> {
        if self.plan.on_failure == OnFailure::Fail {
            return Err(error);
        }
        self.failures.fetch_add(1, Ordering::Relaxed);
        Ok(vec![self.plan.result(input, NO_STATUS, reason)?])
    }
}

/// Returns whether a status means that the service is temporarily unavailable.
fn is_unavailable(status: StatusCode) -> bool {
    matches!(status, StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT)
        || status.as_u16() == OVERLOADED
}

/// Returns a random time between half of a pause and all of it, so that requests that have failed together spread out.
fn with_jitter(pause: Duration) -> Duration {
    let random = RandomState::new().hash_one(());
    pause.mul_f64(0.5 + 0.5 * random as f64 / u64::MAX as f64)
}

#[async_trait]
impl AsyncFunction for HttpLookup {
    fn service(&self) -> &str {
        self.plan.url.as_str()
    }

    async fn invoke(&self, row: AsyncRow) -> Result<Vec<Bytes>, ConnectorError> {
        let (request, input) = self.plan.request(&row.payload)?;
        match self.answer(&request).await {
            Ok((status, body)) => Ok(vec![self.plan.result(&input, status, &body)?]),
            Err(ConnectorError::Request { service, reason }) => {
                self.failure(&input, &reason.clone(), ConnectorError::Request { service, reason })
            }
            // A missing grant or secret would fail every record.
            Err(error) => Err(error),
        }
    }

    fn timed_out(&self, row: AsyncRow, after: Duration) -> Result<Vec<Bytes>, ConnectorError> {
        let (_, input) = self.plan.request(&row.payload)?;
        let reason = format!("no response within {} ms", after.as_millis());
        self.failure(&input, &reason, ConnectorError::Timeout { service: self.service().to_owned(), after })
    }

    fn take_failures(&self) -> u64 {
        self.failures.swap(0, Ordering::Relaxed)
    }
}

#[cfg(test)]
#[path = "lookup_tests.rs"]
mod tests;
