//! Sends HTTP requests for languages whose runtimes have no `wasi:http`.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::{Error, Result, http};
use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;

/// A request. The answer has `status`, `headers` and `body`. Bodies are base64, and headers are Latin-1.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    method: String,
    url: String,
    headers: Vec<(String, String)>,
    body: String,
    timeout_ms: Option<u64>,
}

pub fn send(request: Request) -> Result<Value> {
    let Request { method, url, headers, body, timeout_ms } = request;
    let header = |(name, value): (String, String)| match value.chars().map(u8::try_from).collect() {
        Ok(bytes) => Ok((name, bytes)),
        Err(_) => Err(Error::msg(format_args!("the header \"{name}\" is not valid"))),
    };
    let http::Response { status, headers, body } = http::send(&http::Request {
        headers: headers.into_iter().map(header).collect::<Result<_>>()?,
        timeout: timeout_ms.map(Duration::from_millis),
        ..http::Request::new(method, Url::parse(&url)?, BASE64.decode(body).map_err(Error::msg)?)
    })?;
    let latin1 = |bytes: Vec<u8>| bytes.into_iter().map(char::from).collect::<String>();
    let headers: Vec<_> = headers.into_iter().map(|(name, value)| (name, latin1(value))).collect();
    Ok(json!({ "status": status, "headers": headers, "body": BASE64.encode(body) }))
}

#[derive(Deserialize)]
pub enum Step {}

pub fn advance(step: Step) -> Result<Value> {
    match step {}
}
