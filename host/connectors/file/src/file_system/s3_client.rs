//! Sends requests to a bucket. The paths of `object_store` cannot have every key that S3 allows.
//!
//! Invariant: every request goes through the connectors' HTTP client, which checks its origin and follows no redirect.

use std::time::Duration;

use bytes::Bytes;
use http::{Method, Response, StatusCode};
use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_connector_net::http_client::{HttpClient, escaped};
use millrace_connector_net::http_headers::Headers;
use millrace_http::s3::{Retries, Server, Setback, bucket_region, needs_path_style, parse_url, wrong_region_advice};
use millrace_http::transfer::{Repeatable, Unanswered};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::runtime::Handle;

use super::s3_key::Key;
use super::s3_options::{S3_SCHEME, S3Options};
use super::s3_response::is_success;

/// Maximum length of a response, in bytes.
pub const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// How long a request is repeated after failed connections and transient errors. The task fails after that time.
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
    server: Server,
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

/// The outcome of one attempt.
struct Outcome {
    answer: Result<Response<Bytes>, Unanswered>,
    /// Set if another attempt may succeed.
    setback: Option<Setback>,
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
            server: Server::default(),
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
        let mut built = self.build(request)?;
        let mut retries = Retries::new(RETRY_TIMEOUT);
        let answer = loop {
            let Outcome { answer, setback } = self.runtime.block_on(self.attempt(request, &mut built, &retries))?;
            let Some(pause) = setback.and_then(|setback| retries.pause_after(setback)) else { break answer };

            // The pause also ends with the runtime.
            self.runtime.block_on(async { tokio::time::sleep(pause).await });
        };

        match answer {
            Ok(response) if is_success(&request.method, request.key, &response) => Ok(Ok(response)),
            Ok(response) => Ok(Err(Box::new(self.refusal(request, &response)))),
            Err(error @ Unanswered::NotConnected(_)) if self.has_bucket_host => {
                Err(self.failed(request, &format!("{error}; {PATH_STYLE_ADVICE}")))
            }
            Err(error) => Err(self.failed(request, &error.to_string())),
        }
    }

    /// Sends a request once, with the current keys and time.
    async fn attempt(
        &self,
        request: &Request<'_>,
        built: &mut Repeatable,
        retries: &Retries,
    ) -> Result<Outcome, ConnectorError> {
        let keys = self.key.get().await?;
        let attempt = self.server.prepare(built, keys.as_deref(), &self.region, retries);
        let attempt = attempt.map_err(|error| self.failed(request, &error.to_string()))?;
        let answer = self.http.transfer(built, attempt.patience).await?;

        let setback = match &answer {
            Ok(response) => {
                let is_from_gateway = response.status().is_success()
                    && !is_success(&request.method, request.key, response)
                    && complaint_of(response).code.is_empty();
                self.server.judge(built, &attempt, response).or(is_from_gateway.then_some(Setback::Failed))
            }
            Err(unanswered) => Setback::of_unanswered(unanswered),
        };
        if setback == Some(Setback::Outdated) {
            self.key.renew_soon().await;
        }
        Ok(Outcome { answer, setback })
    }

    fn refusal(&self, request: &Request<'_>, response: &Response<Bytes>) -> Refusal {
        let Complaint { code, mut message, region } = complaint_of(response);
        let status = response.status();
        if status.is_success() && code.is_empty() {
            message = "but the response is not that of an S3 server".into();
        }

        let region = bucket_region(response).or(region.as_deref()).filter(|region| *region != self.region);
        if let Some(region) = region
            && (status.is_redirection() || status == StatusCode::BAD_REQUEST)
        {
            message = format!("{message} ({})", wrong_region_advice(region));
        }

        // Bad credentials have other codes. The answer to a HEAD request has none.
        let mut error = self.failed(request, format!("{status} {code} {message}").trim_end());
        if status == StatusCode::FORBIDDEN && matches!(code.as_str(), "AccessDenied" | "") {
            error = ConnectorError::Denied { message: error.to_string(), remedy: REMEDY };
        }
        Refusal { status, code, error }
    }

    fn build(&self, request: &Request<'_>) -> Result<Repeatable, ConnectorError> {
        let Request { method, key, query, headers, body, .. } = request;
        let query: Vec<_> = query.iter().map(|(name, value)| format!("{name}={}", escaped(value))).collect();
        let (slash, mark) = (if key.is_empty() { "" } else { "/" }, if query.is_empty() { "" } else { "?" });
        let url = format!("{}{slash}{}{mark}{}", self.url, escaped_key(key), query.join("&"));
        let mut builder = http::Request::builder().method(method).uri(url);
        if matches!(*method, Method::PUT | Method::POST) {
            builder = builder.header(http::header::CONTENT_LENGTH, body.len());
        }
        let builder = headers.iter().fold(builder, |builder, (name, value)| builder.header(*name, *value));
        builder.body(vec![body.clone()]).map_err(|error| self.failed(request, &error.to_string()))
    }
}

fn complaint_of(response: &Response<Bytes>) -> Complaint {
    quick_xml::de::from_reader(&response.body()[..]).unwrap_or_default()
}
