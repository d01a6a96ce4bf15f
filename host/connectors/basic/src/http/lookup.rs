//! Sends the requests of the `http-lookup` operator.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE};
use http::{Method as HttpMethod, Request, Response, StatusCode, Uri};
use millrace_connector_api::{AccessPolicy, AsyncFunction, AsyncOperator, AsyncRow, ConnectorError, OperatorConnector};
use millrace_connector_net::http_client::{HttpClient, NoResponse, retry_after};
use millrace_graph::Format;
use millrace_types::Backoff;
use tokio::time::Instant;

use super::body;
use super::options::{HttpLookupPlan, Method};
use super::record::{Record, RecordFormat};

/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::from_ms(50, 5_000);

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

    fn open(self: Box<Self>, policy: &AccessPolicy) -> Result<AsyncOperator, ConnectorError> {
        self.check(policy)?;
        let settings = self.settings;
        Ok(AsyncOperator { function: Arc::new(HttpLookup::new(*self, policy)), settings })
    }
}

/// The requests of one subtask, which share connections.
pub struct HttpLookup {
    plan: HttpLookupPlan,
    client: HttpClient,
}

impl HttpLookup {
    pub fn new(plan: HttpLookupPlan, policy: &AccessPolicy) -> Self {
        let client = HttpClient::new(policy, plan.headers.clone(), plan.tls.clone(), plan.body_bytes_max);
        Self { plan, client }
    }

    fn request(&self, uri: Uri, payload: &Bytes, record: &Record<'_>) -> Result<Request<Bytes>, String> {
        let request = Request::builder().uri(uri).header(ACCEPT_ENCODING, body::ACCEPTED);
        let request = match self.plan.method {
            Method::Get => request.method(HttpMethod::GET).body(Bytes::new()),
            Method::Post => {
                let (kind, body) = match self.plan.format {
                    RecordFormat::Raw => ("text/plain; charset=utf-8", payload.clone()),
                    RecordFormat::Json => ("application/json", payload.clone()),
                    RecordFormat::Fields => ("application/json", Bytes::from(record.json())),
                };
                request.method(HttpMethod::POST).header(CONTENT_TYPE, kind).body(body)
            }
        };
        request.map_err(|error| error.to_string())
    }

    /// Sends a request, and retries after transient failures up to the retry limit. The last response counts.
    async fn ask(&self, request: &Request<Bytes>) -> Result<Response<Bytes>, NoResponse> {
        let began = Instant::now();
        // Waiting for a rate limit must leave time for the attempt after it. Otherwise the record would time out and fail
        // the job, although there is a response for it.
        let has_time =
            |wait: Duration| self.plan.settings.timeout.is_none_or(|limit| began.elapsed() + wait < limit / 2);
        let mut backoff = BACKOFF;
        for _ in 0..self.plan.retries {
            let pause = backoff.pause();
            let wait = match self.client.send(request).await {
                Ok(response) => {
                    let wait = retry_after(&response).unwrap_or_default().max(pause);
                    let is_limited = response.status() == StatusCode::TOO_MANY_REQUESTS;
                    match (is_unavailable(response.status()), has_time(wait)) {
                        (true, true) => wait,
                        (true, false) => pause,
                        (false, true) if is_limited => wait,
                        (false, _) => return Ok(response),
                    }
                }
                Err(NoResponse::Unreached(_)) => pause,
                Err(error) => return Err(error),
            };
            tokio::time::sleep(wait).await;
        }
        self.client.send(request).await
    }
}

/// Returns whether a status means that the service is temporarily unavailable.
fn is_unavailable(status: StatusCode) -> bool {
    matches!(status, StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT)
}

#[async_trait]
impl AsyncFunction for HttpLookup {
    fn service(&self) -> &str {
        self.plan.url.as_str()
    }

    async fn invoke(&self, row: AsyncRow) -> Result<Vec<Bytes>, ConnectorError> {
        let bad = |reason| ConnectorError::BadRow { service: self.service().to_owned(), reason };
        let members = self.plan.url.fields().next().is_some();
        let (request, input) = {
            let record = Record::parse(self.plan.format, &row.payload, members).map_err(bad)?;
            let uri = self.plan.url.url(&record).map_err(bad)?;
            (self.request(uri, &row.payload, &record).map_err(bad)?, record.json())
        };
        let failed = |reason| ConnectorError::Request { service: self.service().to_owned(), reason };
        let response = self.ask(&request).await.map_err(|error| match error {
            NoResponse::Unreached(reason) => failed(reason),
            NoResponse::TooLong(bytes_max) => failed(body::too_long(bytes_max)),
            NoResponse::NotSent(error) => error,
        })?;
        let status = response.status();
        let encodings = response.headers().get_all(CONTENT_ENCODING).iter();
        let encoding = encodings.filter_map(|value| value.to_str().ok()).collect::<Vec<_>>().join(",");
        let body = body::decode(response.into_body(), &encoding, self.plan.body_bytes_max).map_err(failed)?;
        let body = serde_json::Value::from(String::from_utf8_lossy(&body)).to_string();
        let result = format!("{{\"input\":{input},\"status\":{},\"body\":{body}}}", status.as_u16());
        if result.len() > millrace_types::RECORD_BYTES_MAX as usize {
            return Err(bad(format!(
                "the record and its response total {} bytes, which exceeds the record size limit",
                result.len()
            )));
        }
        Ok(vec![Bytes::from(result)])
    }
}

#[cfg(test)]
#[path = "lookup_tests.rs"]
mod tests;
