//! The options of the `http-lookup` operator.

use std::num::NonZeroUsize;
use std::time::Duration;

use millrace_connector_api::options::{ByteSize, first_fault, parse_checked};
use millrace_connector_api::{AsyncSettings, ConnectorError, ResultOrder};
use millrace_connector_net::http_headers::Headers;
use millrace_connector_net::tls_options::TlsOptions;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::record::RecordFormat;
use super::template::UrlTemplate;

/// The connector's name.
pub const NAME: &str = "http-lookup";

/// Default maximum number of records in flight, as in Flink.
const CAPACITY: usize = 100;

/// Maximum capacity, since each request may hold a connection and a response.
const CAPACITY_MAX: usize = 10_000;

/// Default time limit of a request, in milliseconds.
const TIMEOUT_MS: u64 = 10_000;

/// Maximum time limit of a request, in milliseconds.
const TIMEOUT_MS_MAX: u64 = 3_600_000;

/// Default number of retries of a failed GET.
const GET_RETRIES: u32 = 2;

/// Maximum number of retries.
const RETRIES_MAX: u32 = 100;

/// Default maximum length of a response's body, in bytes.
const BODY_BYTES: u64 = 256 * 1024;

/// Highest body limit that a user can set, in bytes. The body has to fit into a record after JSON encoding.
const BODY_BYTES_MAX: u64 = 2 * 1024 * 1024;

/// HTTP method of the requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
pub enum Method {
    /// the record is used in the URL only
    #[default]
    #[serde(rename = "GET")]
    Get,
    /// the record is sent as the body
    #[serde(rename = "POST")]
    Post,
}

#[derive(Debug, Clone, Copy, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// results keep the order of the input records
    #[default]
    Ordered,
    /// results are emitted as they arrive, but never after a later watermark
    Unordered,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OnFailure {
    /// the task fails, and the restart repeats its pending requests
    #[default]
    Fail,
    /// the result has the status 0, and the reason as its body
    Emit,
}

/// Sends an HTTP request for each record, and emits the response as JSON: `{"input": …, "status": 200, "body": "…"}`.
///
/// The cluster must allow access to the service: start it with `--http-origin https://HOST`, or grant one tenant access
/// with `millrace tenant allow`. Responses may be compressed with gzip or deflate. Redirects are not followed.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Options {
    /// URL template, `https://HOST/…` or `http://HOST:PORT/…`. `{}` is replaced by the whole record, and `{name}` by
    /// the field of that name.
    url: String,
    /// HTTP method of the requests.
    #[serde(default)]
    method: Method,
    /// For a POST of JSON records: the field to send, instead of the whole record. The result's `input` is still the whole
    /// record.
    body: Option<String>,
    /// Format of the records.
    #[serde(default)]
    format: RecordFormat,
    /// Order of the results.
    #[serde(default)]
    mode: Mode,
    /// Maximum number of concurrent requests per subtask, up to 10000.
    #[schemars(extend("default" = CAPACITY))]
    capacity: Option<usize>,
    /// Timeout for one record, including retries, in milliseconds. At most one hour.
    #[schemars(extend("default" = TIMEOUT_MS))]
    timeout_ms: Option<u64>,
    /// How many times to retry if the service is unavailable or responds with 429, at most 100. A POST is retried only if
    /// this is set, since its first attempt may have taken effect.
    #[schemars(extend("default" = GET_RETRIES))]
    retries: Option<u32>,
    /// What to do if a request times out, cannot reach the service, or gets a response that is too large or unreadable.
    #[serde(default)]
    on_failure: OnFailure,
    /// Maximum size of a response's body after decompression, up to 2 MiB.
    #[schemars(extend("default" = ByteSize(BODY_BYTES)))]
    body_max: Option<ByteSize>,
    /// Additional request headers, such as `{ Authorization = "Bearer ${secret:token}" }`.
    headers: Option<Headers>,
    /// TLS settings for `https://` URLs.
    tls: Option<TlsOptions>,
}

/// A `http-lookup` operator with parsed options.
#[derive(Debug, Clone)]
pub struct HttpLookupPlan {
    pub(super) url: UrlTemplate,
    pub(super) method: Method,
    pub(super) format: RecordFormat,
    pub(super) body_field: Option<String>,
    pub(super) retries: u32,
    pub(super) on_failure: OnFailure,
    pub(super) body_bytes_max: usize,
    pub(super) headers: Headers,
    pub(super) tls: TlsOptions,
    pub(super) settings: AsyncSettings,
}

impl HttpLookupPlan {
    pub fn parse(text: &str) -> Result<Self, ConnectorError> {
        parse_checked("operator", NAME, text, Self::new)
    }

    fn new(options: Options) -> Result<Self, String> {
        let range = |max: u64| format!("it must be between 1 and {max}");
        let url = UrlTemplate::parse(&options.url).map_err(|reason| format!("option \"url\": {reason}"))?;
        if let Some(field) = url.fields().next().filter(|_| options.format == RecordFormat::Raw) {
            return Err(format!(
                "option \"url\": raw records have no field \"{field}\"; use {{}} to insert the whole record"
            ));
        }
        let capacity = NonZeroUsize::new(options.capacity.unwrap_or(CAPACITY)).filter(|at| at.get() <= CAPACITY_MAX);
        let capacity = capacity.ok_or_else(|| format!("option \"capacity\": {}", range(CAPACITY_MAX as u64)))?;
        let (timeout_ms, is_post) = (options.timeout_ms.unwrap_or(TIMEOUT_MS), options.method == Method::Post);
        let body_max = options.body_max.map_or(BODY_BYTES, |size| size.0);
        let retries = options.retries.unwrap_or(if is_post { 0 } else { GET_RETRIES });
        first_fault([
            (!(1..=TIMEOUT_MS_MAX).contains(&timeout_ms), "timeout-ms", &range(TIMEOUT_MS_MAX)),
            (body_max > BODY_BYTES_MAX, "body-max", &range(BODY_BYTES_MAX)),
            (options.body.is_some() && !is_post, "body", "only a POST has a body: set \"method\" to \"POST\""),
            (
                options.body.is_some() && options.format != RecordFormat::Json,
                "body",
                "it names a field of a JSON record: set \"format\" to \"json\" (Python and JavaScript: `records`)",
            ),
            (retries > RETRIES_MAX, "retries", &format!("at most {RETRIES_MAX} are allowed")),
        ])?;
        let order = match options.mode {
            Mode::Ordered => ResultOrder::Ordered,
            Mode::Unordered => ResultOrder::Unordered,
        };
        let settings = AsyncSettings { order, capacity, timeout: Some(Duration::from_millis(timeout_ms)) };
        let (headers, tls) = (options.headers.unwrap_or_default(), options.tls.unwrap_or_default());
        let Options { method, format, body: body_field, on_failure, .. } = options;
        let body_bytes_max = body_max as usize;
        Ok(Self { url, method, format, body_field, retries, on_failure, body_bytes_max, headers, tls, settings })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn what_is_not_stated_is_as_in_flink() {
        let plan = HttpLookupPlan::parse(r#"{"url": "http://a/{}"}"#).unwrap();
        assert_eq!((plan.method, plan.retries, plan.format), (Method::Get, GET_RETRIES, RecordFormat::Raw));
        let AsyncSettings { order, capacity, timeout } = plan.settings;
        assert_eq!((order, capacity.get(), timeout), (ResultOrder::Ordered, 100, Some(Duration::from_secs(10))));
        let plan = HttpLookupPlan::parse(
            r#"{"url": "http://a/{id}", "method": "POST", "format": "json", "mode": "unordered", "body-max": "1 kb"}"#,
        );
        let plan = plan.unwrap();
        assert_eq!((plan.retries, plan.settings.order, plan.body_bytes_max), (0, ResultOrder::Unordered, 1024));
    }

    #[test]
    fn wrong_options_are_named() {
        for (options, named) in [
            ("{}", "url"),
            (r#"{"url": "ftp://a"}"#, "https"),
            (r#"{"url": "http://a/{id}"}"#, "id"),
            (r#"{"url": "http://a", "capacity": 0}"#, "capacity"),
            (r#"{"url": "http://a", "capacity": 10001}"#, "capacity"),
            (r#"{"url": "http://a", "timeout-ms": 0}"#, "timeout-ms"),
            (r#"{"url": "http://a", "method": "PUT"}"#, "method"),
            (r#"{"url": "http://a", "mode": "any"}"#, "mode"),
            (r#"{"url": "http://a", "format": "json", "body": "prompt"}"#, "POST"),
            (r#"{"url": "http://a", "method": "POST", "body": "prompt"}"#, "json"),
            (r#"{"url": "http://a", "on-failure": "skip"}"#, "on-failure"),
            (r#"{"url": "http://a", "retries": 101}"#, "retries"),
            (r#"{"url": "http://a", "body-max": "1 gb"}"#, "body-max"),
            (r#"{"url": "http://a", "header": "x"}"#, "header"),
        ] {
            let error = HttpLookupPlan::parse(options).unwrap_err();
            assert!(matches!(error, ConnectorError::Options { .. }));
            assert!(error.to_string().contains(named), "{options}: {error}");
        }
    }
}
