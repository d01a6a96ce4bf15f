//! Sends requests to a bucket. The library only signs them: its own paths cannot have every key that S3 allows.
//!
//! Invariant: every request goes through the connectors' HTTP client, which checks its origin and follows no redirect.

use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Method, Response, StatusCode};
use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_connector_net::http_client::{HttpClient, NoResponse, escaped};
use millrace_connector_net::http_headers::Headers;
use millrace_http::s3::{
    CONTENT_MD5, Checksums, bucket_region, content_md5, needs_path_style, parse_url, wrong_region_advice,
};
use millrace_types::Backoff;
use object_store::client::HttpRequestBody;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::runtime::Handle;

use super::s3_key::Key;
use super::s3_options::{S3_SCHEME, S3Options};
use super::s3_response::is_success;

/// Maximum length of a response, in bytes.
pub const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Time limit of one request, including its body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);

/// The retries after a failed connection or a transient error. The task fails after that time.
const BACKOFF: Backoff = Backoff::from_ms(100, 5_000);
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum length of the server's words in an error, in characters.
const MESSAGE_CHARS_MAX: usize = 1_000;

const REMEDY: &str =
    "check the bucket name, the options s3.endpoint and s3.region, and the permissions of the access key or role";

const PATH_STYLE_ADVICE: &str =
    "if the server has no host name for each bucket, set s3.path-style (SQL: 's3.path.style.access') to true";

pub struct Client {
    pub bucket: String,
    /// Without a slash at its end.
    url: String,
    /// Whether the URL has the bucket in front of a custom endpoint. Most self-hosted servers have no such DNS name.
    has_bucket_host: bool,
    region: String,
    checksums: Checksums,
    key: Key,
    http: HttpClient,
    runtime: Handle,
}

#[derive(Default)]
pub struct Request<'a> {
    /// What an error says could not be done.
    pub action: &'a str,
    pub method: Method,
    pub key: &'a str,
    pub query: &'a [(&'a str, &'a str)],
    pub headers: &'a [(&'a str, &'a str)],
    pub body: Bytes,
}

/// The answer of a server that refuses.
pub struct Refusal {
    pub status: StatusCode,
    /// Such as `NoSuchKey`; empty if the answer has no body.
    pub code: String,
    pub error: ConnectorError,
}

impl From<Box<Refusal>> for ConnectorError {
    fn from(refusal: Box<Refusal>) -> Self {
        refusal.error
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Complaint {
    code: String,
    message: String,
    region: Option<String>,
}

pub fn escaped_key(key: &str) -> String {
    key.split('/').map(escaped).collect::<Vec<_>>().join("/")
}

impl Client {
    /// Returns the client of a bucket with a valid name, if its address is allowed. Sends no request.
    pub fn new(
        options: &S3Options,
        bucket: &str,
        policy: &AccessPolicy,
        runtime: Handle,
    ) -> Result<Self, ConnectorError> {
        let amazon = format!("https://s3.{}.amazonaws.com", options.region());
        let endpoint = options.endpoint.as_deref().unwrap_or(&amazon).trim_end_matches('/');
        let is_amazon = options.endpoint.is_none();
        let path_style = options.path_style.unwrap_or(!is_amazon) || needs_path_style(bucket, is_amazon);
        let url = match path_style {
            true => format!("{endpoint}/{bucket}"),
            false => endpoint.replacen("://", &format!("://{bucket}."), 1),
        };
        if parse_url(&url).is_none() {
            return Err(ConnectorError::Service {
                message: format!("the bucket {bucket} has the invalid URL {url}"),
                remedy: "correct s3.endpoint, or set s3.path-style (SQL: 's3.path.style.access') to true",
            });
        }

        let key = Key::new(options, &url, policy)?;
        let http =
            HttpClient::new(policy, Headers::default(), options.tls.clone().unwrap_or_default(), RESPONSE_BYTES_MAX);
        Ok(Self {
            bucket: bucket.to_owned(),
            url,
            has_bucket_host: !path_style && !is_amazon,
            region: options.region().to_owned(),
            checksums: Checksums::default(),
            key,
            http,
            runtime,
        })
    }

    pub fn failed(&self, request: &Request<'_>, words: &str) -> ConnectorError {
        let prefix = request.query.iter().find(|(name, _)| *name == "prefix").map_or("", |(_, prefix)| prefix);
        let words: String = words.chars().take(MESSAGE_CHARS_MAX).collect();
        ConnectorError::Service {
            message: format!(
                "cannot {} \"{S3_SCHEME}{}/{}{prefix}\": {words}",
                request.action, self.bucket, request.key
            ),
            remedy: REMEDY,
        }
    }

    /// Sends a request that answers with XML.
    pub fn ask<T: DeserializeOwned>(&self, request: &Request<'_>) -> Result<T, ConnectorError> {
        let body = self.send(request)??.into_body();
        quick_xml::de::from_reader(&body[..])
            .map_err(|error| self.failed(request, &format!("the response is malformed: {error}")))
    }

    /// Sends a request until it gets a final answer. Each may be repeated: at worst that begins an unused upload.
    pub fn send(&self, request: &Request<'_>) -> Result<Result<Response<Bytes>, Box<Refusal>>, ConnectorError> {
        let (began, mut backoff, mut is_first) = (Instant::now(), BACKOFF, true);
        loop {
            // A request that hangs takes all the time.
            let may_hang = std::mem::take(&mut is_first);
            let has_time = || may_hang || began.elapsed() < RETRY_TIMEOUT;
            let has_checksum = self.checksums.is_required(&request.method);
            match self.runtime.block_on(self.attempt(request, has_checksum))? {
                Ok(response) if is_success(&request.method, request.key, &response) => return Ok(Ok(response)),
                Ok(response) if !has_checksum && self.checksums.learn(&request.method, response.status()) => continue,
                Ok(response) => {
                    let Complaint { code, mut message, region } =
                        quick_xml::de::from_reader(&response.body()[..]).unwrap_or_default();
                    let status = response.status();
                    let is_from_gateway = status.is_success() && code.is_empty();
                    if is_from_gateway {
                        message = "but the response is not that of an S3 server".into();
                    }

                    let region = bucket_region(&response).or(region.as_deref()).filter(|region| *region != self.region);
                    if let Some(region) = region
                        && (status.is_redirection() || status == StatusCode::BAD_REQUEST)
                    {
                        message = format!("{message} ({})", wrong_region_advice(region));
                    }

                    let is_transient = is_from_gateway
                        || status.is_server_error()
                        || matches!(status.as_u16(), 408 | 429)
                        || matches!(code.as_str(), "InternalError" | "SlowDown" | "RequestTimeout");
                    if !is_transient || !has_time() {
                        let mut error = self.failed(request, format!("{status} {code} {message}").trim_end());

                        // Bad credentials have other codes. The answer to a HEAD request has none.
                        if status == StatusCode::FORBIDDEN && matches!(code.as_str(), "AccessDenied" | "") {
                            error = ConnectorError::Denied { message: error.to_string(), remedy: REMEDY };
                        }
                        return Ok(Err(Box::new(Refusal { status, code, error })));
                    }
                }
                Err(NoResponse::Unreached(_)) if has_time() => {}
                Err(error @ NoResponse::Unreached(_)) if self.has_bucket_host => {
                    return Err(self.failed(request, &format!("{error}; {PATH_STYLE_ADVICE}")));
                }
                Err(error) => return Err(self.failed(request, &error.to_string())),
            }
            // The pause also ends with the runtime.
            self.runtime.block_on(async { tokio::time::sleep(backoff.pause()).await });
        }
    }

    async fn attempt(
        &self,
        request: &Request<'_>,
        has_checksum: bool,
    ) -> Result<Result<Response<Bytes>, NoResponse>, ConnectorError> {
        let Request { method, key, query, headers, body, .. } = request;
        let query: Vec<_> = query.iter().map(|(name, value)| format!("{name}={}", escaped(value))).collect();
        let (slash, mark) = (if key.is_empty() { "" } else { "/" }, if query.is_empty() { "" } else { "?" });
        let url = format!("{}{slash}{}{mark}{}", self.url, escaped_key(key), query.join("&"));
        let mut builder = http::Request::builder().method(method).uri(url);
        if matches!(*method, Method::PUT | Method::POST) {
            builder = builder.header(http::header::CONTENT_LENGTH, body.len());
        }
        if has_checksum {
            let checksum = content_md5(HttpRequestBody::from(body.clone())).await;
            builder = builder.header(CONTENT_MD5, checksum);
        }
        let builder = headers.iter().fold(builder, |builder, (name, value)| builder.header(*name, *value));
        let unsigned = builder.body(body.clone()).map_err(|error| self.failed(request, &error.to_string()))?;
        Ok(self.http.send_within(Ok(self.key.sign("s3", unsigned).await?), REQUEST_TIMEOUT).await)
    }
}
