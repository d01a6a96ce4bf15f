//! Sends a request by `wasi:http`, and waits for the whole response. The host limits its size and time.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use url::{Position, Url};
use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    ErrorCode, Fields, IncomingResponse, Method, OutgoingBody, OutgoingRequest, RequestOptions, Scheme,
};
use wasip2::io::streams::{OutputStream, StreamError};

/// The most that `blocking-write-and-flush` takes.
const WRITE_BYTES: usize = 4096;
const READ_BYTES: u64 = 64 * 1024;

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

pub fn decoded(base64: &str) -> Result<Vec<u8>> {
    BASE64.decode(base64).map_err(Error::msg)
}

pub fn write_all(stream: &OutputStream, bytes: &[u8]) -> Result<()> {
    bytes.chunks(WRITE_BYTES).try_for_each(|bytes| stream.blocking_write_and_flush(bytes)).map_err(broken)
}

fn broken(error: StreamError) -> Error {
    match error {
        StreamError::LastOperationFailed(error) => Error::msg(error.to_debug_string()),
        StreamError::Closed => Error::msg("the connection was closed"),
    }
}

pub fn send(request: &Request) -> Result<Value> {
    let url = Url::parse(&request.url)?;
    let origin = url.origin().ascii_serialization();
    let failed = |code| match code {
        ErrorCode::HttpRequestDenied | ErrorCode::DestinationIpProhibited => Error::msg(format_args!(
            "the job may not send requests to {origin}: list the host under `[capabilities] http` in millrace.toml, and have \
             it granted (docs/languages.md). A builder may send none"
        )),
        ErrorCode::ConnectionReadTimeout | ErrorCode::ConnectionWriteTimeout => {
            Error::msg(format_args!("the request to {origin} timed out"))
        }
        code => Error::msg(format_args!("the request to {origin} failed: {code:?}")),
    };
    let invalid = |()| Error::msg(format_args!("{} {origin} is not a valid request", request.method));
    let outgoing = OutgoingRequest::new(headers(&request.headers)?);
    outgoing.set_method(&Method::Other(request.method.clone())).map_err(invalid)?;
    let scheme = match url.scheme() {
        "http" => Scheme::Http,
        "https" => Scheme::Https,
        _ => return Err(invalid(())),
    };
    outgoing.set_scheme(Some(&scheme)).map_err(invalid)?;
    outgoing.set_authority(Some(&url[Position::BeforeHost..Position::AfterPort])).map_err(invalid)?;
    outgoing.set_path_with_query(Some(&url[Position::BeforePath..Position::AfterQuery])).map_err(invalid)?;
    let options = RequestOptions::new();
    options.set_first_byte_timeout(request.timeout_ms.map(|ms| ms.saturating_mul(1_000_000))).map_err(invalid)?;

    let body = outgoing.body().map_err(invalid)?;
    let pending = outgoing_handler::handle(outgoing, Some(options)).map_err(failed)?;
    // If the host has refused the request, the response says why.
    let _ = write_all(&body.write().map_err(invalid)?, &decoded(&request.body)?);
    let _ = OutgoingBody::finish(body, None);
    pending.subscribe().block();
    read(&pending.get().unwrap_or(Err(())).map_err(invalid)?.map_err(failed)?)
}

fn headers(given: &[(String, String)]) -> Result<Fields> {
    let headers = Fields::new();
    for (name, value) in given {
        let bytes = value.chars().map(u8::try_from).collect::<Result<Vec<_>, _>>().ok();
        match bytes.map(|bytes| headers.append(name, &bytes)) {
            // The host sets `Host`, `Connection` and the like itself.
            Some(Ok(()) | Err(wasip2::http::types::HeaderError::Forbidden)) => {}
            _ => return Err(Error::msg(format_args!("the header \"{name}\" is not valid"))),
        }
    }
    Ok(headers)
}

fn read(response: &IncomingResponse) -> Result<Value> {
    let latin1 = |bytes: Vec<u8>| bytes.into_iter().map(char::from).collect::<String>();
    let headers: Vec<_> = response.headers().entries().into_iter().map(|(name, value)| (name, latin1(value))).collect();
    let taken = |()| Error::msg("the response was read twice");
    let body = response.consume().map_err(taken)?;
    let stream = body.stream().map_err(taken)?;
    let mut bytes = Vec::new();
    loop {
        match stream.blocking_read(READ_BYTES) {
            Ok(more) => bytes.extend(more),
            Err(StreamError::Closed) => break,
            Err(error) => return Err(broken(error)),
        }
    }
    Ok(json!({ "status": response.status(), "headers": headers, "body": BASE64.encode(bytes) }))
}
