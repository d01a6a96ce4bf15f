//! Not a fault: sends a request through `wasi:http` and reads the environment.

use wasip2::cli::environment::get_environment;
use wasip2::http::outgoing_handler::handle;
use wasip2::http::types::{ErrorCode, Fields, OutgoingRequest, Scheme};

/// Maximum size of one read from a response, in bytes.
const CHUNK_BYTES: u64 = 64 * 1024;

/// Returns the status and body of the response, or the error.
pub fn get(url: &str) -> String {
    match fetch(url) {
        Ok((status, body)) => format!("{status} {}", String::from_utf8_lossy(&body)),
        Err(code) => format!("{code:?}"),
    }
}

fn fetch(url: &str) -> Result<(u16, Vec<u8>), ErrorCode> {
    let invalid = |()| ErrorCode::HttpRequestUriInvalid;
    let (scheme, rest) = url.split_once("://").ok_or(ErrorCode::HttpRequestUriInvalid)?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let scheme = if scheme == "https" { Scheme::Https } else { Scheme::Http };
    let request = OutgoingRequest::new(Fields::new());
    request.set_scheme(Some(&scheme)).map_err(invalid)?;
    request.set_authority(Some(authority)).map_err(invalid)?;
    request.set_path_with_query(Some(path)).map_err(invalid)?;
    let answer = handle(request, None)?;
    answer.subscribe().block();
    let answer = answer.get().and_then(Result::ok).ok_or(ErrorCode::ConnectionTerminated)??;
    let status = answer.status();
    let body = answer.consume().map_err(invalid)?;
    let stream = body.stream().map_err(invalid)?;
    let mut read = Vec::new();
    // The stream reports the end of the body as an error.
    while let Ok(chunk) = stream.blocking_read(CHUNK_BYTES) {
        read.extend(chunk);
    }
    Ok((status, read))
}

pub fn variable(name: &str) -> Option<String> {
    get_environment().into_iter().find(|(known, _)| known == name).map(|(_, value)| value)
}
