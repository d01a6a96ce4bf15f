//! The `http-poll` source: requests a document at an interval.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, StatusCode};
use millrace_connector_api::options::{ByteSize, Span, first_fault, parse_checked};
use millrace_connector_api::{
    AccessPolicy, ConnectorError, Listing, PollStatus, Polled, SourceConnector, SourceContext, SourceReader, now_ms,
};
use millrace_connector_net::http_client::HttpClient;
use millrace_connector_net::http_headers::Headers;
use millrace_connector_net::tls_options::TlsOptions;
use millrace_graph::Format;
use millrace_wire::{BatchBuilder, BatchFlags};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

/// Time limit for a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum wait that a reader reports, in milliseconds. A cancelled job may take that long to end.
const IDLE_MS_MAX: u32 = 1_000;

/// The only split.
const SPLIT: &[u8] = b"1";

/// Polls a URL at a fixed interval. Each response body that differs from the previous one becomes a record, timestamped
/// with its arrival time.
///
/// The cluster must allow access to the server: start it with `--http-origin https://HOST`, or grant one tenant access
/// with `millrace tenant allow`. If a request fails or its status is not 200, the job logs the failure and retries
/// after the interval. Redirects are not followed.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// The URL to poll, `https://HOST/…` or `http://HOST:PORT/…`.
    url: String,
    /// Interval between requests.
    #[serde(default = "Span::seconds::<60>")]
    interval: Span,
    /// Whether the response body must be valid JSON.
    #[serde(default)]
    json: bool,
    /// Maximum size of the response body.
    #[serde(default = "ByteSize::mebibytes::<1>")]
    body_max: ByteSize,
    /// Additional request headers, such as `{ Authorization = "Bearer ${secret:token}" }`.
    headers: Option<Headers>,
    /// TLS settings for `https://` URLs.
    tls: Option<TlsOptions>,
}

impl Options {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        parse_checked("source", "http-poll", text, |options: Self| {
            first_fault([
                (options.interval.0.is_zero(), "interval", "it must not be 0"),
                (
                    options.body_max.0 > millrace_types::RECORD_BYTES_MAX.into(),
                    "body-max",
                    "it must not exceed the record size limit of 16 MiB",
                ),
            ])?;
            Ok(options)
        })
    }

    fn client(&self, policy: &AccessPolicy) -> HttpClient {
        let headers = self.headers.clone().unwrap_or_default();
        HttpClient::new(policy, headers, self.tls.clone().unwrap_or_default(), self.body_max.0 as usize)
    }
}

#[async_trait]
impl SourceConnector for Options {
    fn format(&self) -> Format {
        if self.json { Format::Json } else { Format::Raw }
    }

    fn is_endless(&self) -> bool {
        true
    }

    async fn check(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        policy.endpoints.check_url(&self.url)
    }

    async fn probe(&self, policy: &AccessPolicy) -> Result<(), ConnectorError> {
        self.client(policy).check().await
    }

    async fn splits(
        &self,
        _seen: Option<&[u8]>,
        _readers: u32,
        _policy: &AccessPolicy,
    ) -> Result<Listing, ConnectorError> {
        Ok(vec![SPLIT.to_vec()].into())
    }

    fn reader(self: Box<Self>, context: SourceContext) -> Result<Box<dyn SourceReader>, ConnectorError> {
        context.policy.endpoints.check_url(&self.url)?;
        let requests = self.client(&context.policy);
        Ok(Box::new(Poller { options: *self, context, requests, due: Instant::now() }))
    }
}

struct Poller {
    options: Options,
    context: SourceContext,
    requests: HttpClient,
    due: Instant,
}

impl Poller {
    /// Requests the document. Returns `None` and logs the reason if there is none.
    async fn ask(&self) -> Option<Bytes> {
        let response =
            self.requests.send_within(Request::get(&self.options.url).body(Bytes::new()), REQUEST_TIMEOUT).await;
        let wrong = match response.map(|response| (response.status(), response.into_body())) {
            Ok((StatusCode::OK, body)) if self.options.json => match serde_json::from_slice::<IgnoredAny>(&body) {
                Ok(_) => return Some(body),
                Err(error) => format!("its response is not JSON: {error}"),
            },
            Ok((StatusCode::OK, body)) => return Some(body),
            Ok((status, _)) => format!("it responded with {status}"),
            Err(error) => error.to_string(),
        };
        self.context.log.line(&format!("polling {} failed and will be retried: {wrong}", self.options.url));
        None
    }
}

#[async_trait]
impl SourceReader for Poller {
    fn flags(&self) -> BatchFlags {
        BatchFlags { timestamped: true, keyed: false }
    }

    /// The offset is the checksum of the last document.
    async fn poll(
        &mut self,
        _split: &[u8],
        offset: &[u8],
        out: &mut BatchBuilder,
        _max_bytes: usize,
    ) -> Result<Polled, ConnectorError> {
        let mut offset = offset.to_vec();
        if Instant::now() >= self.due {
            let found = self.ask().await;
            self.due = Instant::now() + self.options.interval.0;
            if let Some(document) = found {
                let checksum = xxh3_64(&document).to_le_bytes();
                if offset != checksum {
                    out.push(Some(now_ms()), None, &document);
                    offset = checksum.to_vec();
                }
            }
        }
        let left = self.due.saturating_duration_since(Instant::now()).as_millis();
        let wait_ms = u32::try_from(left).unwrap_or(IDLE_MS_MAX).clamp(1, IDLE_MS_MAX);
        Ok(Polled { offset, status: PollStatus::Idle { wait_ms } })
    }
}

#[cfg(test)]
#[path = "http_poll_tests.rs"]
mod tests;
