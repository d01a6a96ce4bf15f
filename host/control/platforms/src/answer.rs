//! Sends a request to a platform, and reads its JSON.

use std::time::Duration;

use millrace_http::{Proxies, Tls};
use millrace_jobmanager::DriverError;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde_json::Value;

/// Maximum size of an answer, in bytes. A page of pods has about a megabyte.
const ANSWER_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Maximum length of a platform's text in our messages, in characters.
const TEXT_CHARS_MAX: usize = 600;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(crate) struct Answer {
    pub status: StatusCode,
    /// `Null` if the body is not JSON.
    pub body: Value,
}

/// Returns a client for a platform. That is in the cluster's own network, so it uses no proxy.
pub(crate) fn client(tls: Tls) -> Result<Client, DriverError> {
    let built = millrace_http::client(tls, &Proxies::none())
        .and_then(|builder| Ok(builder.connect_timeout(CONNECT_TIMEOUT).build()?));
    built.map_err(|error| DriverError(error.to_string()))
}

/// Sends a request. An error says why there is no answer.
pub(crate) async fn send(request: RequestBuilder) -> Result<Answer, String> {
    let explain = |error: reqwest::Error| millrace_http::explain(&error);
    let mut response = request.send().await.map_err(explain)?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(explain)? {
        if body.len() + chunk.len() > ANSWER_BYTES_MAX {
            return Err(format!("the response exceeds {ANSWER_BYTES_MAX} bytes"));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Answer { status: response.status(), body: serde_json::from_slice(&body).unwrap_or_default() })
}

impl Answer {
    /// Returns the platform's explanation, which is in this field, or else the status.
    pub(crate) fn refusal(&self, field: &str) -> String {
        self.body[field].as_str().map_or_else(|| format!("status {}", self.status), one_line)
    }
}

/// Returns a platform's text as one line of limited length.
pub(crate) fn one_line(text: &str) -> String {
    let words: Vec<&str> =
        text.split(|c: char| c.is_whitespace() || c.is_control()).filter(|w| !w.is_empty()).collect();
    words.join(" ").chars().take(TEXT_CHARS_MAX).collect()
}

/// Returns the elements of a JSON array; none if the value is missing.
pub(crate) fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
